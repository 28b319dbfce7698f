//! Transactions as compaction sees them on its way through the log: which records were aborted, and which markers have
//! no batches left.
//!
//! Pass the batches in the order of the log. First add the aborted transactions of their segment.

use std::collections::BTreeMap;

use hashbrown::{HashMap, HashSet};

use crate::batch::{Batch, ControlRecordType};
use crate::format::{AbortedTransaction, Marker, marker};
use crate::planted::{self, Bug};
use types::{Offset, ProducerId};

/// Bounded by the producers that have a transaction open at the same offset, and by the aborted transactions of one
/// segment.
#[derive(Debug, Default)]
pub(super) struct Transactions {
    /// Producers with records of a transaction that was not aborted, and whose marker is still to come.
    committed: HashSet<ProducerId>,
    aborted: HashMap<ProducerId, Aborted>,
    /// Aborted transactions that begin later in the log.
    upcoming: BTreeMap<(Offset, ProducerId), AbortedTransaction>,
    /// Index of the segment that is being written: aborted transactions that still had records.
    index: Vec<AbortedTransaction>,
}

#[derive(Debug)]
struct Aborted {
    transaction: AbortedTransaction,
    has_records: bool,
}

impl Transactions {
    /// Adds the aborted transactions that touch the next segment. It is harmless to add one again.
    pub(super) fn add(&mut self, aborted: impl IntoIterator<Item = AbortedTransaction>) {
        for transaction in aborted {
            let key = (transaction.first_offset, transaction.producer_id);
            self.upcoming.insert(key, transaction);
        }
    }

    /// Whether a batch of records belongs to an aborted transaction.
    pub(super) fn is_aborted(&mut self, batch: &Batch<'_>) -> bool {
        self.move_to(batch.last_offset());
        let Some(producer) = batch.producer().filter(|_| batch.attributes().is_transactional()) else {
            return false;
        };
        match self.aborted.get_mut(&producer.id) {
            Some(aborted) => {
                aborted.has_records = true;
                true
            }
            None => {
                self.committed.insert(producer.id);
                false
            }
        }
    }

    /// Whether a control batch is the marker of a transaction without remaining batches, or is empty itself.
    pub(super) fn is_superfluous(&mut self, control: &Batch<'_>) -> bool {
        self.move_to(control.last_offset());
        let Some(producer) = control.producer() else {
            return false;
        };
        match marker(control) {
            Marker::Of(ControlRecordType::Abort) => match self.aborted.remove(&producer.id) {
                Some(aborted) if aborted.has_records => {
                    self.index.push(aborted.transaction);
                    false
                }
                _ => true,
            },
            Marker::Of(ControlRecordType::Commit) => {
                !self.committed.remove(&producer.id) || planted::is(Bug::MarkerBeforeBatches)
            }
            Marker::Emptied => true,
            Marker::Of(_) | Marker::Unreadable => false,
        }
    }

    /// The transaction index of the segment that was written since the last call.
    pub(super) fn take_index(&mut self) -> Vec<AbortedTransaction> {
        std::mem::take(&mut self.index)
    }

    fn move_to(&mut self, offset: Offset) {
        while let Some(first) = self.upcoming.first_entry()
            && first.key().0 <= offset
        {
            let transaction = first.remove();
            self.aborted.entry(transaction.producer_id).or_insert(Aborted {
                transaction,
                has_records: false,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;
    use crate::batch::{BatchBuilder, EndTransactionMarker};
    use crate::format::transaction_index::test_entry as aborted;
    use types::{ProducerEpoch, Sequence, Timestamp};

    fn records(offset: i64, producer: i64) -> BytesMut {
        let mut builder = BatchBuilder::new(Offset(offset))
            .producer(ProducerId(producer), ProducerEpoch(0), Sequence(0))
            .transactional();
        builder.append(Timestamp(1), Some(b"key"), Some(b"value"));
        builder.build().unwrap()
    }

    fn end(offset: i64, producer: i64, kind: ControlRecordType) -> BytesMut {
        let mut builder = BatchBuilder::new(Offset(offset))
            .producer(ProducerId(producer), ProducerEpoch(0), Sequence::NONE)
            .transactional()
            .control();
        let value = EndTransactionMarker { coordinator_epoch: 0 }.value();
        builder.append(Timestamp(1), Some(&kind.key()), Some(&value));
        builder.build().unwrap()
    }

    #[test]
    fn aborted_and_committed_transactions_of_one_producer_are_told_apart() {
        // If a committed transaction counted as aborted, its records would be lost.
        let mut transactions = Transactions::default();
        transactions.add([aborted(7, 2, 3), aborted(7, 2, 3)]);
        use ControlRecordType::{Abort, Commit};
        for (offset, kind) in [(0, Commit), (2, Abort), (4, Commit)] {
            let (batch, marker) = (records(offset, 7), end(offset + 1, 7, kind));
            let is_aborted = transactions.is_aborted(&Batch::only(&batch).unwrap());
            assert_eq!(is_aborted, kind == Abort, "offset {offset}");
            assert!(!transactions.is_superfluous(&Batch::only(&marker).unwrap()));
        }
        assert_eq!(transactions.take_index(), [aborted(7, 2, 3)]);
        assert!(transactions.take_index().is_empty());
    }

    #[test]
    fn markers_without_records_are_superfluous() {
        let mut transactions = Transactions::default();
        transactions.add([aborted(7, 0, 3)]);
        for (offset, kind) in [(3, ControlRecordType::Abort), (4, ControlRecordType::Commit)] {
            let marker = end(offset, 7, kind);
            assert!(transactions.is_superfluous(&Batch::only(&marker).unwrap()));
        }
        let other = end(5, 7, ControlRecordType::LeaderChange);
        assert!(!transactions.is_superfluous(&Batch::only(&other).unwrap()));
        assert!(transactions.take_index().is_empty());
    }
}
