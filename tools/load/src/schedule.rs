//! When the records of a run are due. With a rate, that does not depend on the broker.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use reactor::Instant;

/// The records are due in bursts, which are numbered from 0. The producers take turns.
#[derive(Debug)]
pub struct Schedule {
    burst_records: u64,
    records: u64,
    /// Empty without a rate: then a burst is due when a connection can send it.
    stages: RefCell<Vec<Stage>>,
    /// The bursts that have been taken without a rate.
    taken: Cell<u64>,
}

/// A time with one rate.
#[derive(Debug, Clone, Copy)]
struct Stage {
    first_burst: u64,
    start: Instant,
    interval_ns: f64,
}

impl Schedule {
    pub fn new(burst_records: u64, records: u64) -> Schedule {
        Schedule {
            burst_records: burst_records.max(1),
            records,
            stages: RefCell::default(),
            taken: Cell::new(0),
        }
    }

    /// Sets the records per second from `start` on. Records that were due before keep their times.
    pub fn set_rate(&self, start: Instant, rate: f64) {
        let stage = Stage {
            first_burst: self.bursts_before(start),
            start,
            interval_ns: 1e9 * self.burst_records as f64 / rate,
        };
        self.stages.borrow_mut().push(stage);
    }

    pub fn has_rate(&self) -> bool {
        !self.stages.borrow().is_empty()
    }

    pub fn burst_records(&self) -> u64 {
        self.burst_records
    }

    fn bursts(&self) -> u64 {
        self.records.div_ceil(self.burst_records)
    }

    /// The records of all bursts before this one. Only the last burst of a run can be smaller than the others.
    pub fn records_before(&self, burst: u64) -> u64 {
        burst.saturating_mul(self.burst_records).min(self.records)
    }

    pub fn records_of(&self, burst: u64) -> u64 {
        self.records_before(burst.saturating_add(1)) - self.records_before(burst)
    }

    /// `None` after the last burst, and without a rate.
    pub fn due_at(&self, burst: u64) -> Option<Instant> {
        let stages = self.stages.borrow();
        let stage = stages.iter().rfind(|stage| stage.first_burst <= burst)?;
        // from the start each time: a sum of intervals would accumulate rounding errors
        let since = (burst - stage.first_burst) as f64 * stage.interval_ns;
        (burst < self.bursts()).then(|| stage.start + Duration::from_nanos(since as u64))
    }

    /// The end of the last record's share of the time. `None` without a rate.
    pub fn end(&self) -> Option<Instant> {
        let stage = *self.stages.borrow().last()?;
        let bursts = self.records as f64 / self.burst_records as f64 - stage.first_burst as f64;
        Some(stage.start + Duration::from_nanos((bursts * stage.interval_ns) as u64))
    }

    /// The number of bursts that are due before this time.
    pub fn bursts_before(&self, time: Instant) -> u64 {
        let (mut low, mut high) = (0, self.bursts());
        while low < high {
            let middle = low + (high - low) / 2;
            match self.due_at(middle).is_some_and(|due| due < time) {
                true => low = middle + 1,
                false => high = middle,
            }
        }
        low
    }

    /// Without a rate: the records of the next burst, or 0 after the last.
    pub fn take(&self) -> u64 {
        self.records_of(self.taken.replace(self.taken.get().saturating_add(1)))
    }

    pub fn is_taken(&self) -> bool {
        self.taken.get() >= self.bursts()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Instant {
        Instant::default() + Duration::from_millis(ms)
    }

    #[test]
    fn a_run_has_exactly_its_records() {
        let schedule = Schedule::new(16, 40);
        assert_eq!([(); 4].map(|()| schedule.take()), [16, 16, 8, 0]);
        assert!(schedule.is_taken());
        schedule.set_rate(ms(1000), 1600.0);
        let due = [0, 1, 2, 3].map(|burst| schedule.due_at(burst));
        assert_eq!(due, [Some(ms(1000)), Some(ms(1010)), Some(ms(1020)), None]);
        assert_eq!(schedule.end(), Some(ms(1025)));
        assert_eq!(schedule.records_before(schedule.bursts_before(ms(1020))), 32);
        assert_eq!(schedule.records_before(schedule.bursts_before(ms(9000))), 40);
    }

    /// Breaks in production: a lower rate would forgive the broker the records that it has kept waiting.
    #[test]
    fn a_new_rate_leaves_earlier_records_their_times() {
        let schedule = Schedule::new(1, u64::MAX);
        schedule.set_rate(ms(0), 1000.0);
        schedule.set_rate(ms(100), 100.0);
        assert_eq!(schedule.due_at(99), Some(ms(99)));
        assert_eq!(schedule.due_at(101), Some(ms(110)));
        assert_eq!(schedule.bursts_before(ms(1100)), 200);
    }
}
