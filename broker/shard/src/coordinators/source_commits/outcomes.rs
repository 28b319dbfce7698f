//! The outcomes of the last transactions in one log, by the producer id and epoch of their records. No I/O.
//!
//! A marker alone proves nothing: it has the epoch of its records with transaction protocol 1, and the next one with protocol 2. The
//! version of EndTxn does not identify the protocol, because Flink repeats a commit with a new client that has negotiated none.

use std::collections::{BTreeMap, BTreeSet};

use engine::batch::{Batch, ControlRecordType};
use net::source_commit::Evidence;
use types::{ProducerEpoch, ProducerId};

/// A scan ends with this many transactions, of about 40 bytes each. A guess: a few checkpoints of a job with 1,000 subtasks.
const TRANSACTIONS_MAX: usize = 4_096;
/// Only a producer's last epochs are kept, so that one with many short transactions leaves room for the others. Kafka keeps one.
const EPOCHS_MAX: usize = 8;
/// A marker's record has 17 bytes.
const MARKER_BYTES_MAX: usize = 1 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Content {
    Records,
    Commit,
    Abort,
    /// Any other control batch, such as a marker that compaction has emptied.
    OtherControl,
}

#[derive(Clone, Copy)]
pub(super) struct TransactionalBatch {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
    content: Content,
}

impl TransactionalBatch {
    pub fn of(batch: &Batch<'_>) -> Option<TransactionalBatch> {
        let producer = batch
            .producer()
            .filter(|_| batch.attributes().is_transactional())?;
        let content = match batch.attributes().is_control().then(|| control_type(batch)) {
            None => Content::Records,
            Some(Some(ControlRecordType::Commit)) => Content::Commit,
            Some(Some(ControlRecordType::Abort)) => Content::Abort,
            Some(_) => Content::OtherControl,
        };
        Some(TransactionalBatch {
            id: producer.id,
            epoch: producer.epoch,
            content,
        })
    }

    pub fn has_records(&self) -> bool {
        self.content == Content::Records
    }
}

fn control_type(batch: &Batch<'_>) -> Option<ControlRecordType> {
    let records = batch.records(MARKER_BYTES_MAX).ok()?;
    let record = records.iter().next()?.ok()?;
    ControlRecordType::parse(record.key?).ok()
}

#[derive(Default)]
pub(super) struct Outcomes {
    is_failover: bool,
    aborted: BTreeSet<(ProducerId, ProducerEpoch)>,
    ended: BTreeMap<(ProducerId, ProducerEpoch), Evidence>,
    /// Markers whose records the scan has not reached yet.
    markers: BTreeMap<ProducerId, TransactionalBatch>,
}

impl Outcomes {
    pub fn new(aborted: Vec<(ProducerId, ProducerEpoch)>, is_failover: bool) -> Outcomes {
        let mut outcomes = Outcomes {
            is_failover,
            ..Outcomes::default()
        };
        outcomes.aborted.extend(aborted);
        outcomes
    }

    /// Takes the batches of the log from the newest to the oldest.
    pub fn prepend(&mut self, batch: TransactionalBatch) {
        let TransactionalBatch { id, epoch, content } = batch;
        if self.is_full() {
            return;
        }
        if content != Content::Records {
            self.markers.insert(id, batch);
            return;
        }
        let Some(marker) = self.markers.remove(&id) else {
            return;
        };
        let evidence = match (marker.content, i32::from(marker.epoch.0) - i32::from(epoch.0)) {
            // A partition that lagged may lack all records of this transaction. With protocol 1, the client may also mean a later
            // transaction of the same epoch, of which nothing was copied.
            (Content::Commit, 0 | 1) if self.is_failover => Evidence::Ambiguous,
            (Content::Commit, 0 | 1) => Evidence::Committed,
            (Content::Abort, _) => Evidence::Aborted,
            _ => Evidence::Absent,
        };
        if self
            .ended
            .range((id, epoch)..=(id, ProducerEpoch(i16::MAX)))
            .count()
            < EPOCHS_MAX
        {
            self.ended.entry((id, epoch)).or_insert(evidence);
        }
    }

    pub fn evidence(&self, id: ProducerId, epoch: ProducerEpoch) -> Evidence {
        match self.aborted.contains(&(id, epoch)) {
            true => Evidence::Aborted,
            false => self.ended.get(&(id, epoch)).copied().unwrap_or_default(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.ended.is_empty() && self.markers.is_empty()
    }

    pub fn is_full(&self) -> bool {
        self.ended.len().max(self.markers.len()) >= TRANSACTIONS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::Content::{Abort, Commit, OtherControl, Records};
    use super::Evidence::{Aborted, Absent, Ambiguous, Committed};
    use super::*;

    const ID: ProducerId = ProducerId(7);

    fn prepend(outcomes: &mut Outcomes, id: ProducerId, log: &[(Content, i16)]) {
        for &(content, epoch) in log.iter().rev() {
            outcomes.prepend(TransactionalBatch {
                id,
                epoch: ProducerEpoch(epoch),
                content,
            });
        }
    }

    /// The evidence for the epochs 0 and 1.
    fn judged(mut outcomes: Outcomes, log: &[(Content, i16)]) -> [Evidence; 2] {
        prepend(&mut outcomes, ID, log);
        [0, 1].map(|epoch| outcomes.evidence(ID, ProducerEpoch(epoch)))
    }

    /// Breaks in production: a commit succeeds because of the marker of another transaction.
    #[test]
    fn only_records_with_their_commit_marker_are_a_proof() {
        let of = |log: &[(Content, i16)]| judged(Outcomes::default(), log);
        assert_eq!(of(&[(Records, 1), (Commit, 1)]), [Absent, Committed]);
        assert_eq!(of(&[(Records, 0), (Commit, 1)]), [Committed, Absent]);
        assert_eq!(
            of(&[(Records, 0), (Commit, 1), (Records, 1), (Abort, 2)]),
            [Committed, Aborted]
        );
        assert_eq!(
            of(&[(Records, 0), (Commit, 0), (Records, 0), (Abort, 1)]),
            [Aborted, Absent]
        );
        assert_eq!(of(&[(Records, 0), (Abort, 0), (Commit, 1)]), [Aborted, Absent]);
        assert_eq!(of(&[(Records, 0), (OtherControl, 0), (Commit, 0)]), [Absent; 2]);
        assert_eq!(of(&[(Records, 0), (Commit, 2)]), [Absent; 2]);
        assert_eq!(of(&[(Commit, 1), (Records, 1)]), [Absent; 2]);
    }

    /// Breaks in production: the commit of a transaction that a failover has lost or aborted succeeds.
    #[test]
    fn after_a_failover_a_commit_marker_is_no_proof() {
        let failover = |aborted| Outcomes::new(aborted, true);
        let same_epoch = [(Records, 0), (Commit, 0)];
        assert_eq!(judged(failover(vec![]), &same_epoch), [Ambiguous, Absent]);
        assert_eq!(
            judged(failover(vec![(ID, ProducerEpoch(0))]), &same_epoch),
            [Aborted, Absent]
        );
        assert_eq!(
            judged(failover(vec![]), &[(Records, 0), (Commit, 1)]),
            [Ambiguous, Absent]
        );
    }

    /// Breaks in production: a log of small transactions fills the broker's memory.
    #[test]
    fn only_the_newest_transactions_are_kept() {
        let mut outcomes = Outcomes::default();
        for epoch in (0..100).rev() {
            prepend(&mut outcomes, ID, &[(Records, epoch), (Commit, epoch + 1)]);
        }
        assert_eq!(outcomes.ended.len(), EPOCHS_MAX);
        for id in 100..10_000 {
            prepend(&mut outcomes, ProducerId(id), &[(Records, 0), (Commit, 0)]);
        }
        assert_eq!(outcomes.ended.len(), TRANSACTIONS_MAX);
        assert_eq!(outcomes.evidence(ID, ProducerEpoch(99)), Committed);
    }
}
