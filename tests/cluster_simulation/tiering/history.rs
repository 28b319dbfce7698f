//! The records that the logs of the tiered topic must contain, and which of them may be deleted.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use engine::batch::Batch;

use super::topic::{Retention, Topic};
use crate::invariants::{ALL_OR_NOTHING, COMMITTED, IN_A_TIER};
use crate::model::Model;
use crate::transactional_producer::{Outcomes, PARTITIONS};

/// The largest batch of one record that a client of the simulation writes.
const OFFSET_BYTES_MAX: u64 = 290;
/// A leader's log may have so many bytes that nobody has seen yet: a batch of each producer, and a marker.
const UNSEEN_BYTES_MAX: u64 = 2_200;

/// A batch that may never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Known {
    end: i64,
    leader_epoch: i32,
    crc: u32,
    size_bytes: u64,
    max_timestamp: i64,
}

#[derive(Default)]
struct Log {
    /// By base offset.
    batches: BTreeMap<i64, Known>,
    /// The operator has allowed the deletion of all records below.
    deleted_to: i64,
    tiered_end: i64,
    /// Tiered storage is being switched off and on. Each uploaded record may be deleted.
    is_switching: bool,
    /// The transactions that a consumer of committed records got (true) or skipped.
    transactions: BTreeMap<u64, bool>,
}

/// Shared by the clients and the audit. Violations go to the model.
#[derive(Clone)]
pub struct History {
    pub topic: Topic,
    pub outcomes: Outcomes,
    model: Model,
    logs: Rc<RefCell<[Log; PARTITIONS]>>,
}

impl History {
    pub fn new(topic: Topic, model: Model) -> History {
        History {
            topic,
            outcomes: Outcomes::default(),
            model,
            logs: Rc::default(),
        }
    }

    /// Counts a case that the seed has reached.
    pub fn reached(&self, case: &'static str) {
        self.model
            .with(|state| *state.figures.faults.entry(case).or_default() += 1);
    }

    /// A manifest names this batch, or a consumer got it. After an unclean election, only uploaded batches have to stay.
    pub fn saw(&self, partition: usize, batch: &Batch<'_>, is_uploaded: bool) {
        let (base, log) = (batch.base_offset().0, &mut self.logs.borrow_mut()[partition]);
        let seen = Known {
            end: batch.next_offset().0,
            leader_epoch: batch.leader_epoch().0,
            crc: batch.crc(),
            size_bytes: batch.size_bytes() as u64,
            max_timestamp: batch.max_timestamp().0,
        };
        match log.batches.range(..seen.end).next_back() {
            Some((other, known)) if known.end > base && (*other, *known) != (base, seen) => {
                let text =
                    format!("partition {partition}: {known:?} at {other} changed to {seen:?} at {base}");
                self.model.violate(COMMITTED, text);
            }
            _ if is_uploaded || !self.topic.is_unclean => drop(log.batches.insert(base, seen)),
            _ => {}
        }
    }

    /// The offset after the last batch that has to stay.
    pub fn end(&self, partition: usize) -> i64 {
        let logs = self.logs.borrow();
        logs[partition]
            .batches
            .last_key_value()
            .map_or(0, |(_, last)| last.end)
    }

    pub fn tiered_end(&self, partition: usize) -> i64 {
        self.logs.borrow()[partition].tiered_end
    }

    pub fn set_tiered_end(&self, partition: usize, end: i64) {
        let log = &mut self.logs.borrow_mut()[partition];
        log.tiered_end = end;
        if log.is_switching {
            log.deleted_to = log.deleted_to.max(end);
        }
    }

    pub fn begin_switch(&self) {
        for log in self.logs.borrow_mut().iter_mut() {
            (log.is_switching, log.deleted_to) = (true, log.deleted_to.max(log.tiered_end));
        }
    }

    pub fn end_switch(&self) {
        for log in self.logs.borrow_mut().iter_mut() {
            log.is_switching = false;
        }
    }

    /// Called before DeleteRecords is sent.
    pub fn allow_deletion(&self, partition: usize, to: i64) {
        let log = &mut self.logs.borrow_mut()[partition];
        log.deleted_to = log.deleted_to.max(to);
    }

    /// Whether DeleteRecords or the retention allows the deletion of all records below `start`.
    pub fn may_start_at(&self, partition: usize, start: i64, now_ms: i64) -> bool {
        let log = &self.logs.borrow()[partition];
        if start <= log.deleted_to {
            return true;
        }
        match self.topic.retention {
            Retention::Unlimited => false,
            Retention::Ms(ms) => {
                let mut deleted = log.batches.range(log.deleted_to..start);
                deleted.all(|(_, batch)| batch.max_timestamp + ms <= now_ms)
            }
            Retention::Bytes(bytes) => {
                let acknowledged_end = self.model.with(|state| state.acknowledged_end(partition));
                log.bytes_max(start, acknowledged_end) >= bytes
            }
        }
    }

    /// `source` says that the log starts at `start`.
    pub fn check_start(&self, partition: usize, start: i64, now_ms: i64, source: &str) {
        if !self.may_start_at(partition, start, now_ms) {
            let (end, retention) = (self.end(partition), self.topic.retention);
            let text = format!(
                "partition {partition}: {source} starts at {start}; end {end}, retention {retention:?}"
            );
            self.model.violate(IN_A_TIER, text);
        }
    }

    /// A random uploaded batch's greatest timestamp, and the end of the first batch that has it or a greater one.
    pub fn uploaded_time(&self, partition: usize) -> Option<(i64, i64)> {
        let log = &self.logs.borrow()[partition];
        let offset = reactor::random_u64().checked_rem(log.tiered_end as u64)? as i64;
        let time = log.batches.range(..=offset).next_back()?.1.max_timestamp;
        let first = log.batches.values().find(|batch| batch.max_timestamp >= time)?;
        Some((time, first.end))
    }

    /// A consumer of committed records got the record of a transaction, or was told to skip it.
    pub fn saw_transaction(&self, partition: usize, number: u64, is_committed: bool) {
        let before = self.logs.borrow_mut()[partition]
            .transactions
            .insert(number, is_committed);
        if before == Some(!is_committed) {
            let text =
                format!("partition {partition}: transaction {number} changed to committed: {is_committed}");
            self.model.violate(ALL_OR_NOTHING, text);
        }
    }

    /// Consumers must have seen each transaction as its producer was told.
    pub fn check_transactions(&self) {
        let outcomes = self.outcomes.borrow();
        for (partition, log) in self.logs.borrow().iter().enumerate() {
            for (number, is_committed) in &log.transactions {
                if outcomes.get(number) == Some(&Some(!is_committed)) {
                    let text = format!(
                        "partition {partition}: transaction {number} was read as committed: {is_committed}"
                    );
                    self.model.violate(ALL_OR_NOTHING, text);
                }
            }
        }
    }
}

impl Log {
    /// The most bytes that a leader can have from `start` on.
    fn bytes_max(&self, start: i64, acknowledged_end: i64) -> u64 {
        let (mut next, mut bytes) = (start, UNSEEN_BYTES_MAX);
        for (base, batch) in self.batches.range(start..) {
            bytes += (base - next) as u64 * OFFSET_BYTES_MAX + batch.size_bytes;
            next = batch.end;
        }
        bytes + (acknowledged_end - next).max(0) as u64 * OFFSET_BYTES_MAX
    }
}
