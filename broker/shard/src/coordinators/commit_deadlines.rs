//! How long clients wait for the replication of a coordinator's records: `offsets.commit.timeout.ms`. A rule without a clock.

use std::collections::VecDeque;

use coordinator::{MonotonicMs, Ticket};

/// Deadlines of the appends that are not replicated yet. Tickets and deadlines ascend, since all appends have the same timeout.
#[derive(Debug)]
pub struct CommitDeadlines {
    timeout_ms: i64,
    pending: VecDeque<(Ticket, MonotonicMs)>,
}

impl CommitDeadlines {
    pub fn new(timeout_ms: u32) -> CommitDeadlines {
        CommitDeadlines {
            timeout_ms: i64::from(timeout_ms),
            pending: VecDeque::new(),
        }
    }

    pub fn appended(&mut self, now: MonotonicMs, ticket: Ticket) {
        self.pending.push_back((ticket, now.after_ms(self.timeout_ms)));
    }

    pub fn committed(&mut self, up_to: Ticket) {
        let committed = self.pending.partition_point(|(ticket, _)| *ticket <= up_to);
        self.pending.drain(..committed);
    }

    /// Removes and returns the next append whose deadline has passed.
    pub fn pop_expired(&mut self, now: MonotonicMs) -> Option<Ticket> {
        self.next_deadline().filter(|deadline| *deadline <= now)?;
        Some(self.pending.pop_front()?.0)
    }

    pub fn next_deadline(&self) -> Option<MonotonicMs> {
        self.pending.front().map(|(_, deadline)| *deadline)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a follower that hangs delays every commit of the groups until it leaves the ISR.
    #[test]
    fn deadlines_expire_in_order_unless_committed() {
        let mut deadlines = CommitDeadlines::new(100);
        for (now, ticket) in [(0, 1), (10, 2), (20, 3)] {
            deadlines.appended(MonotonicMs(now), Ticket(ticket));
        }
        deadlines.committed(Ticket(1));
        assert_eq!(deadlines.next_deadline(), Some(MonotonicMs(110)));
        assert_eq!(deadlines.pop_expired(MonotonicMs(109)), None);
        assert_eq!(deadlines.pop_expired(MonotonicMs(115)), Some(Ticket(2)));
        assert_eq!(deadlines.pop_expired(MonotonicMs(115)), None);
        deadlines.committed(Ticket(3));
        assert_eq!(deadlines.next_deadline(), None);
    }
}
