//! The outcome of a batch's transaction, as far as one fetch shows it.

use std::collections::{BTreeMap, BTreeSet};

use engine::batch::{Batch, BatchError, Batches, ControlRecordType};
use types::ProducerId;

use super::fetch::{AbortedTransaction, FetchedBatches, Isolation};

/// A marker has one record of a few bytes.
const MARKER_BYTES_MAX: usize = 1 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionOutcome {
    /// The batch belongs to no transaction.
    Plain,
    Committed,
    Aborted,
    /// No marker follows, up to the end of the partition.
    Open,
    /// The fetch ends before the transaction's marker, and before the end of the partition.
    Unknown,
    /// The batch is a marker, and has no records for a reader.
    Marker,
}

impl TransactionOutcome {
    /// The mark of a record that a consumer of committed records does not get, or not yet.
    pub fn mark(self) -> Option<&'static str> {
        match self {
            TransactionOutcome::Plain | TransactionOutcome::Committed | TransactionOutcome::Marker => None,
            TransactionOutcome::Aborted => Some("aborted"),
            TransactionOutcome::Open | TransactionOutcome::Unknown => Some("undecided"),
        }
    }
}

impl FetchedBatches {
    /// The whole batches with their outcomes. Their checksums are not verified.
    ///
    /// A fetch of committed records knows each outcome, because the broker sends the aborted batches, too, and names them. Behind the
    /// last stable offset only the markers tell.
    pub fn transaction_outcomes(&self) -> Result<Vec<(Batch<'_>, TransactionOutcome)>, BatchError> {
        let is_whole = |batch: &Result<_, _>| !matches!(batch, Err(BatchError::Truncated { .. }));
        let mut aborts = Aborts::of(self);
        let mut transaction_outcomes = Vec::new();
        for batch in Batches::new(&self.records).take_while(is_whole) {
            let batch = batch?;
            let outcome = match aborts.includes(&batch) {
                _ if batch.attributes().is_control() => TransactionOutcome::Marker,
                _ if transactional_producer(&batch).is_none() => TransactionOutcome::Plain,
                true => TransactionOutcome::Aborted,
                false => TransactionOutcome::Committed,
            };
            transaction_outcomes.push((batch, outcome));
        }
        if self.isolation == Isolation::ReadUncommitted {
            self.follow_markers(&mut transaction_outcomes);
        }
        Ok(transaction_outcomes)
    }

    /// From the end to the start: each batch shares the outcome of its producer's next marker.
    fn follow_markers(&self, transaction_outcomes: &mut [(Batch<'_>, TransactionOutcome)]) {
        let without_marker = match transaction_outcomes.last() {
            Some((last, _)) if last.next_offset().0 >= self.end => TransactionOutcome::Open,
            _ => TransactionOutcome::Unknown,
        };
        let mut next_markers = BTreeMap::new();
        for (batch, outcome) in transaction_outcomes.iter_mut().rev() {
            match (transactional_producer(batch), *outcome) {
                (None, _) => {}
                (Some(producer), TransactionOutcome::Marker) => {
                    next_markers.insert(producer, decision(batch).unwrap_or(TransactionOutcome::Unknown));
                }
                (Some(producer), _) => *outcome = *next_markers.get(&producer).unwrap_or(&without_marker),
            }
        }
    }
}

fn decision(marker: &Batch<'_>) -> Option<TransactionOutcome> {
    let records = marker.records(MARKER_BYTES_MAX).ok()?;
    match ControlRecordType::parse(records.iter().next()?.ok()?.key?).ok()? {
        ControlRecordType::Commit => Some(TransactionOutcome::Committed),
        ControlRecordType::Abort => Some(TransactionOutcome::Aborted),
        _ => None,
    }
}

fn transactional_producer(batch: &Batch<'_>) -> Option<ProducerId> {
    let producer = batch.producer().filter(|_| batch.attributes().is_transactional());
    producer.map(|producer| producer.id)
}

/// Follows the broker's list of aborted transactions through the batches of one fetch.
pub(crate) struct Aborts<'a> {
    ahead: &'a [AbortedTransaction],
    /// Producers whose current transaction will end with an abort.
    aborting: BTreeSet<ProducerId>,
}

impl<'a> Aborts<'a> {
    pub(crate) fn of(fetched: &'a FetchedBatches) -> Aborts<'a> {
        Aborts {
            ahead: &fetched.aborted,
            aborting: BTreeSet::new(),
        }
    }

    /// Must see each batch, in their order.
    pub(crate) fn includes(&mut self, batch: &Batch<'_>) -> bool {
        while let [transaction, rest @ ..] = self.ahead
            && transaction.first_offset < batch.next_offset().0
        {
            self.aborting.insert(transaction.producer_id);
            self.ahead = rest;
        }
        transactional_producer(batch).is_some_and(|producer| match batch.attributes().is_control() {
            true => self.aborting.remove(&producer),
            false => self.aborting.contains(&producer),
        })
    }
}

#[cfg(test)]
mod tests {
    use engine::batch::BatchBuilder;
    use types::{Offset, ProducerEpoch, Sequence, Timestamp};

    use super::*;

    /// Breaks in production: behind one hanging transaction, the console shows aborted records as committed ones.
    #[test]
    fn markers_tell_the_outcomes_behind_an_open_transaction() {
        let (abort, commit) = (Some(ControlRecordType::Abort), Some(ControlRecordType::Commit));
        let log = [(1, None), (2, None), (2, abort), (2, None), (2, commit)];
        let mut bytes = Vec::new();
        for (offset, (producer, marker)) in (0..).zip(log) {
            let batch = BatchBuilder::new(Offset(offset))
                .producer(ProducerId(producer), ProducerEpoch(0), Sequence(0))
                .transactional();
            let mut batch = if marker.is_some() { batch.control() } else { batch };
            let key = marker.map(ControlRecordType::key);
            batch.append(Timestamp(0), key.as_ref().map(|key| &key[..]), None);
            bytes.extend_from_slice(&batch.build().unwrap());
        }
        let transaction_outcomes = |bytes: &[u8]| {
            let fetched = FetchedBatches {
                topic: "t".to_owned(),
                partition: 0,
                isolation: Isolation::ReadUncommitted,
                end: 5,
                last_stable_offset: 0,
                records: bytes.to_vec().into(),
                aborted: Vec::new(),
                outcome: Ok(()),
            };
            Vec::from_iter(
                fetched
                    .transaction_outcomes()
                    .unwrap()
                    .into_iter()
                    .map(|(_, outcome)| outcome),
            )
        };
        use TransactionOutcome::{Aborted, Committed, Marker, Open, Unknown};
        assert_eq!(
            transaction_outcomes(&bytes),
            [Open, Aborted, Marker, Committed, Marker]
        );
        assert_eq!(
            transaction_outcomes(&bytes[..bytes.len() - 1]),
            [Unknown, Aborted, Marker, Unknown]
        );
    }
}
