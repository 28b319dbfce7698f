//! Decides when the broker counts as suspended. Pure: no clock.

/// Gets heartbeats and turns. Returns when to disconnect clients, and when to stop doing so.
#[derive(Debug, Default)]
pub struct Watch {
    /// Turns since the last heartbeat, or since the start: the broker has clients before it sends its first heartbeat.
    missed: u32,
    is_stalled: bool,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// The broker is suspended.
    Stalled,
    /// The broker runs again.
    Runs,
}

impl Watch {
    pub fn beat(&mut self) -> Option<Change> {
        self.missed = 0;
        std::mem::take(&mut self.is_stalled).then_some(Change::Runs)
    }

    /// The watchdog has made one turn without a heartbeat.
    pub fn turn(&mut self, turns_max: u32) -> Option<Change> {
        self.missed = self.missed.saturating_add(1);
        if self.missed < turns_max || self.is_stalled {
            return None;
        }
        self.is_stalled = true;
        Some(Change::Stalled)
    }

    pub fn is_stalled(&self) -> bool {
        self.is_stalled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_stalls_once_until_its_next_beat() {
        let mut watch = Watch::default();
        for _ in 0..2 {
            assert_eq!(watch.beat(), None);
            assert_eq!((watch.turn(3), watch.turn(3)), (None, None));
        }
        assert_eq!(watch.turn(3), Some(Change::Stalled));
        assert!(watch.is_stalled());
        assert_eq!(watch.turn(3), None, "it is known");
        assert_eq!(watch.beat(), Some(Change::Runs));
        assert!(!watch.is_stalled());
        assert_eq!(watch.beat(), None);
    }

    #[test]
    fn a_broker_stalls_before_its_first_beat() {
        // Its clients would wait for their own timeouts.
        let mut watch = Watch::default();
        assert_eq!((watch.turn(2), watch.turn(2)), (None, Some(Change::Stalled)));
    }
}
