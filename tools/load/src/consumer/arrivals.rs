//! Times the records of this run's producers when they reach a consumer.

use std::rc::Rc;
use std::time::Duration;

use engine::batch::Batch;
use reactor::Instant;

use super::Reader;
use crate::payload;
use crate::run::Run;
use crate::schedule::Schedule;

/// How long after the last acknowledgement records may still arrive.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(10);
/// The records that do not arrive enter the histogram in at most so many steps.
const MISSING_STEPS: u64 = 1000;
const DECOMPRESSED_BYTES_MAX: usize = 1 << 30;

#[derive(Clone)]
pub struct Arrivals(pub Rc<Run>);

impl Reader for Arrivals {
    fn batch(&self, batch: Batch<'_>, now: Instant) {
        let run = &self.0;
        let records = match batch.records(DECOMPRESSED_BYTES_MAX) {
            Ok(records) => records,
            Err(error) => return run.fail(format!("an unreadable batch has arrived: {error}")),
        };
        let (mut tally, mut count) = (run.arrivals.borrow_mut(), 0);
        for record in records.iter().flatten() {
            if let Some(due) = payload::due_time(record.value.unwrap_or_default(), run.id) {
                count += 1;
                tally.waited(due, now, 1);
            }
        }
        if count > 0 {
            tally.arrived(now, count, batch.size_bytes() as u64);
        }
    }
}

impl Arrivals {
    /// Acknowledged records that have not arrived, for all subscriptions together.
    pub fn backlog(&self) -> u64 {
        let expected = self.0.tally.borrow().all_records() * self.0.subscriptions;
        expected.saturating_sub(self.0.arrivals.borrow().all_records())
    }

    /// After the producers have ended: waits for their last records, and counts those that do not come.
    pub async fn finish(&self, schedule: &Schedule) {
        let (run, ended) = (&self.0, reactor::now());
        let (mut backlog, mut moved_at) = (self.backlog(), ended);
        while backlog > 0 && reactor::now() < ended + ARRIVAL_TIMEOUT && !run.is_abandoned() {
            reactor::sleep(Duration::from_millis(5)).await;
            if std::mem::replace(&mut backlog, self.backlog()) != backlog {
                moved_at = reactor::now();
            }
        }
        let (now, mut tally) = (reactor::now(), run.arrivals.borrow_mut());
        // Those that are missing count as the newest ones, which gives a lower bound of their wait.
        let (acknowledged, subscriptions) = (run.tally.borrow().all_records(), run.subscriptions.max(1));
        let step = backlog.div_ceil(MISSING_STEPS).max(1);
        for newer in (0..backlog).step_by(step as usize) {
            let record = acknowledged.saturating_sub(newer / subscriptions + 1);
            let due = schedule.due_at(record / schedule.burst_records());
            tally.waited(due.unwrap_or(ended), now, step.min(backlog - newer));
        }
        // Consumers that were still reading are slow. Otherwise the records are lost.
        match moved_at + ARRIVAL_TIMEOUT / 2 <= now || run.has_failed() {
            true => tally.failed(backlog, || "acknowledged records did not arrive".to_owned()),
            false => tally.unsent(backlog),
        }
    }
}
