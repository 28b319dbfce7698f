//! The offsets that bound the readable records of a log.
//!
//! Invariant: log start <= local log start <= high watermark. The two starts differ only with tiered storage, and only a truncation, which
//! builds the offsets anew, lowers them.

use types::Offset;

#[derive(Debug)]
pub(crate) struct Offsets {
    log_start: Offset,
    local_start: Offset,
    high_watermark: Offset,
}

impl Offsets {
    pub(super) fn new(log_start: Offset, local_start: Offset) -> Offsets {
        Offsets {
            log_start,
            local_start,
            high_watermark: local_start,
        }
    }

    /// Start of the whole log, the remote log included.
    pub(crate) fn log_start(&self) -> Offset {
        self.log_start
    }

    /// The first offset that the disk has.
    pub(crate) fn local_start(&self) -> Offset {
        self.local_start
    }

    pub(crate) fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Returns whether the log start has risen.
    pub(super) fn raise_log_start(&mut self, to: Offset) -> bool {
        self.raise_local_start(to);
        let has_risen = to > self.log_start;
        self.log_start = self.log_start.max(to);
        has_risen
    }

    pub(crate) fn raise_local_start(&mut self, to: Offset) {
        self.local_start = self.local_start.max(to);
    }

    pub(super) fn move_high_watermark(&mut self, to: Offset) {
        self.high_watermark = to;
    }

    /// `first_unstable`: the start of the first transaction without a replicated marker.
    pub(super) fn last_stable(&self, first_unstable: Option<Offset>) -> Offset {
        first_unstable
            .map_or(self.high_watermark, |unstable| unstable.min(self.high_watermark))
            .max(self.log_start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a `read_committed` consumer waits at an offset that retention has deleted.
    #[test]
    fn the_starts_only_rise_and_bound_the_last_stable_offset() {
        let mut offsets = Offsets::new(Offset(0), Offset(10));
        offsets.move_high_watermark(Offset(30));
        assert!(offsets.raise_log_start(Offset(20)) && !offsets.raise_log_start(Offset(5)));
        assert_eq!(
            (offsets.log_start(), offsets.local_start()),
            (Offset(20), Offset(20))
        );
        let stable = [Some(3), Some(25), Some(40), None].map(|open| offsets.last_stable(open.map(Offset)).0);
        assert_eq!(stable, [20, 25, 30, 30]);
    }
}
