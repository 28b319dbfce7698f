//! Counts the rebalances of all groups that this shard has coordinated.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use coordinator::group::{Cause, RebalanceCounts};

use super::{Histogram, Snapshot};

const BOUNDS_US: [u64; RebalanceCounts::BOUNDS_MS.len()] = {
    let mut bounds = RebalanceCounts::BOUNDS_MS;
    let mut at = 0;
    while at < bounds.len() {
        bounds[at] *= 1000;
        at += 1;
    }
    bounds
};

#[derive(Debug)]
pub struct Rebalances {
    started: RefCell<BTreeMap<Cause, u64>>,
    durations: RefCell<Histogram>,
}

impl Default for Rebalances {
    fn default() -> Rebalances {
        Rebalances {
            started: RefCell::default(),
            durations: RefCell::new(Histogram::new(&BOUNDS_US)),
        }
    }
}

impl Rebalances {
    /// Adds what a coordinator has counted since it was asked last.
    pub fn add(&self, counts: &RebalanceCounts) {
        let mut started = self.started.borrow_mut();
        for (cause, count) in counts.started() {
            *started.entry(cause).or_default() += count;
        }
        let sum = Duration::from_millis(counts.durations_sum_ms());
        self.durations.borrow_mut().add(counts.durations(), sum);
    }

    pub fn collect(&self, out: &mut Snapshot) {
        let started = self.started.borrow();
        // Also causes that never occurred: otherwise Prometheus would miss the increase from nothing to 1.
        for cause in Cause::ALL {
            out.counter(
                "group_rebalances",
                "Rebalances of consumer groups that started, by cause.",
                &[("cause", cause.name())],
                started.get(&cause).copied().unwrap_or(0),
            );
        }
        out.histogram(
            "group_rebalance_seconds",
            "Time from the start of a rebalance until the group was stable.",
            &[],
            &self.durations.borrow(),
        );
    }
}
