//! State of the idempotent producers that wrote to a log, and the rules of KIP-98 on epochs and sequences.
//!
//! The rules are those of Kafka's ProducerStateManager and ProducerAppendInfo. This module does no I/O.
//! - A batch with the same sequences as one of the producer's last five is a duplicate. Its answer has the first
//!   offset.
//! - Unlike in Kafka, a batch of a transaction is no duplicate of one whose transaction has ended. Timeline of the loss
//!   otherwise, with librdkafka 2.16 and no epoch for each transaction: A leader stores a batch and dies before it
//!   answers. The client gives the batch up and aborts. Its next transaction uses the same sequences for other records,
//!   which get the answer of the aborted ones, and are committed without being stored.
//! - Unlike in Kafka, an older batch can be a duplicate, too: see [`ProducerStates::stored_before`].
//! - A batch with a smaller epoch than the last one seen is rejected.
//! - A new epoch starts at sequence 0. Within an epoch, sequences have no gap.
//! - An unknown producer may start at any sequence: its state expired, or retention removed its records.
//! - A follower or a recovery may still know such a producer. A batch that does not continue the sequence replaces the
//!   known ones. Otherwise a later batch could pass for a duplicate of one of them, and would not be stored.

use std::collections::{BTreeMap, VecDeque};

use hashbrown::HashMap;
use thiserror::Error;

use crate::batch::{BatchProducer, Origin};
use crate::format::AbortedTransaction;
use crate::planted::{self, Bug};
use types::{Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

/// Batches kept per producer: an idempotent client may have at most this many in flight.
pub const BATCHES_KEPT: usize = 5;
/// Half of all sequences. They wrap around, and one after a gap must not look like an earlier one.
const EARLIER_SEQUENCES_MAX: i32 = 1 << 30;
/// Producers remembered per log. A guess: at some 200 bytes each, a log needs at most 50 MiB. Beyond this number, the
/// producers that were silent longest expire early.
pub const PRODUCERS_MAX: usize = 1 << 18;

/// A batch that a producer wrote.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Default)]
pub struct WrittenBatch {
    pub last_sequence: Sequence,
    pub last_offset: Offset,
    /// Records minus one, including records that compaction removed later.
    pub offset_delta: i32,
    pub timestamp: Timestamp,
}

impl WrittenBatch {
    pub fn first_sequence(&self) -> Sequence {
        if self.last_sequence == Sequence::NONE {
            return Sequence::NONE;
        }
        self.last_sequence.advance(self.offset_delta.saturating_neg())
    }

    pub fn first_offset(&self) -> Offset {
        self.last_offset.saturating_add(-i64::from(self.offset_delta))
    }
}

/// One producer's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerEntry {
    pub epoch: ProducerEpoch,
    /// Epoch of the transaction coordinator that wrote the last marker.
    pub coordinator_epoch: i32,
    /// Timestamp of its last records, as the producer set it.
    pub last_timestamp: Timestamp,
    /// Time of its last write to this process, by our clock. Without it, a producer that copies old records would
    /// expire between two batches, and its retries would be stored twice.
    last_seen: Timestamp,
    pub current_transaction_start: Option<Offset>,
    /// Oldest first. Only the first `batch_count` are valid.
    batches: [WrittenBatch; BATCHES_KEPT],
    batch_count: u8,
    /// Number of sequences before `batches` that are known to be in the log, without a gap. Snapshots lack
    /// this number.
    earlier_sequences: i32,
}

impl ProducerEntry {
    pub fn new(epoch: ProducerEpoch) -> Self {
        ProducerEntry {
            epoch,
            coordinator_epoch: -1,
            last_timestamp: Timestamp::NONE,
            last_seen: Timestamp::NONE,
            current_transaction_start: None,
            batches: [WrittenBatch::default(); BATCHES_KEPT],
            batch_count: 0,
            earlier_sequences: 0,
        }
    }

    pub fn batches(&self) -> &[WrittenBatch] {
        self.batches
            .get(..usize::from(self.batch_count))
            .unwrap_or_default()
    }

    pub fn last_batch(&self) -> Option<&WrittenBatch> {
        self.batches().last()
    }

    pub fn last_sequence(&self) -> Sequence {
        self.last_batch()
            .map_or(Sequence::NONE, |batch| batch.last_sequence)
    }

    /// Whether the batch belongs to the open transaction.
    fn is_in_transaction(&self, batch: &WrittenBatch) -> bool {
        let start = self.current_transaction_start;
        start.is_some_and(|start| start <= batch.first_offset())
    }

    /// Adds a batch. If there are `BATCHES_KEPT` already, removes the oldest.
    pub fn push(&mut self, batch: WrittenBatch) {
        if self.batch_count == 0 {
            self.earlier_sequences = 0;
        } else if usize::from(self.batch_count) == BATCHES_KEPT {
            let oldest = &self.batches[0];
            self.earlier_sequences = match self.current_transaction_start {
                Some(_) if !self.is_in_transaction(oldest) => 0,
                Some(_) | None => (self.earlier_sequences + 1)
                    .saturating_add(oldest.offset_delta)
                    .min(EARLIER_SEQUENCES_MAX),
            };
            self.batches.rotate_left(1);
            self.batch_count -= 1;
        }
        if let Some(slot) = self.batches.get_mut(usize::from(self.batch_count)) {
            *slot = batch;
            self.batch_count += 1;
        }
    }

    fn move_to_epoch(&mut self, epoch: ProducerEpoch) {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.batch_count = 0;
        }
    }

    /// Time of the last known write.
    fn last_active(&self) -> Timestamp {
        self.last_timestamp.max(self.last_seen)
    }

    /// The timestamp for a snapshot, which has no field for `last_seen`. A producer that copies old records gets the time
    /// of its last write. Otherwise it would expire when the log opens again, and its retries would be stored twice.
    pub(super) fn timestamp_to_store(&self, expiration_ms: i64) -> Timestamp {
        let age_ms = self.last_seen.0.saturating_sub(self.last_timestamp.0);
        let is_copying = age_ms > expiration_ms / 2 && self.last_seen.is_some();
        match self.current_transaction_start {
            None if is_copying => self.last_seen,
            Some(_) | None => self.last_timestamp,
        }
    }

    /// Puts the batches of `earlier`, the previous entry of this producer in a snapshot, before its own.
    fn continue_from(&mut self, earlier: &ProducerEntry) {
        let Some((own, before)) = self.last_batch().copied().zip(earlier.last_batch()) else {
            return;
        };
        if earlier.epoch == self.epoch && own.first_sequence() == before.last_sequence.advance(1) {
            (self.batches, self.batch_count) = (earlier.batches, earlier.batch_count);
            self.push(own);
        }
    }

    fn is_expired(&self, now: Timestamp, expiration_ms: i64) -> bool {
        self.current_transaction_start.is_none()
            && now.0.saturating_sub(self.last_active().0) >= expiration_ms
    }
}

/// Reason to reject a producer's batch.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ProducerError {
    #[error("producer {producer} has epoch {found}, the last one seen is {expected}")]
    InvalidEpoch {
        producer: ProducerId,
        expected: ProducerEpoch,
        found: ProducerEpoch,
    },
    #[error("producer {producer} epoch {epoch}: sequence {found}, expected {expected}")]
    OutOfOrderSequence {
        producer: ProducerId,
        epoch: ProducerEpoch,
        expected: Sequence,
        found: Sequence,
    },
    #[error("producer {producer} writes outside its transaction, which is open since offset {since}")]
    TransactionOpen { producer: ProducerId, since: Offset },
}

/// Decision about a batch that is not rejected.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Append,
    /// The log already has the batch.
    Duplicate(WrittenBatch),
}

/// A batch that the log has now: the input of [`ProducerStates::record`].
#[derive(Copy, Clone, Debug)]
pub struct ProducerBatch {
    pub producer: BatchProducer,
    pub base_offset: Offset,
    pub last_offset: Offset,
    pub max_timestamp: Timestamp,
    /// Our clock.
    pub now: Timestamp,
    pub is_transactional: bool,
    /// `Some` for a transaction marker, which ends the transaction. The inner value is the marker's coordinator epoch,
    /// if it is readable.
    pub marker: Option<Option<i32>>,
}

/// All producers of one log.
///
/// Invariants: `ended_transactions` is in the order of the markers; `open_transactions` has a transaction under its first offset exactly
/// while its producer's entry names it; all state comes from offsets below `end_offset`.
#[derive(Clone, Debug, Default)]
pub struct ProducerStates {
    producers: HashMap<ProducerId, ProducerEntry>,
    open_transactions: BTreeMap<Offset, ProducerId>,
    /// Transactions whose marker may not be on all replicas: the offset of the marker, and the first offset. Another
    /// leader may not know the outcome, so their records are not stable.
    ended_transactions: VecDeque<(Offset, Offset)>,
    end_offset: Offset,
}

impl ProducerStates {
    /// Knows no producer below `end_offset`.
    pub fn new(end_offset: Offset) -> Self {
        ProducerStates {
            end_offset,
            ..Default::default()
        }
    }

    /// The state from a snapshot, which covers all records below `end_offset`. A producer has an entry for each batch.
    pub fn from_entries(
        end_offset: Offset,
        entries: impl IntoIterator<Item = (ProducerId, ProducerEntry)>,
        now: Timestamp,
        expiration_ms: i64,
    ) -> Self {
        let mut states = ProducerStates::new(end_offset);
        for (id, mut entry) in entries {
            if let Some(earlier) = states.producers.get(&id) {
                entry.continue_from(earlier);
                if let Some(start) = earlier.current_transaction_start {
                    states.open_transactions.remove(&start);
                }
            }
            if let Some(start) = entry.current_transaction_start {
                states.open_transactions.insert(start, id);
            }
            states.producers.insert(id, entry);
        }
        states.expire(now, expiration_ms);
        states
    }

    pub fn len(&self) -> usize {
        self.producers.len()
    }

    pub fn is_empty(&self) -> bool {
        self.producers.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = (ProducerId, &ProducerEntry)> {
        self.producers.iter().map(|(id, entry)| (*id, entry))
    }

    pub fn get(&self, id: ProducerId) -> Option<&ProducerEntry> {
        self.producers.get(&id)
    }

    /// Offset after the last batch that this state covers.
    pub fn end_offset(&self) -> Offset {
        self.end_offset
    }

    /// Start of the first transaction that is open, or whose marker is not below `high_watermark`. No record from this
    /// offset on is stable.
    pub fn first_unstable_offset(&self, high_watermark: Offset) -> Option<Offset> {
        let mut starts = self.open_transactions.keys().copied();
        if planted::is(Bug::LastStableFromNewest) {
            return starts.next_back();
        }
        let ended = self.ended_transactions.iter();
        let undecided = ended
            .filter(|(marker, _)| *marker >= high_watermark && !planted::is(Bug::UnreplicatedMarkerCounts));
        undecided.map(|(_, first)| *first).chain(starts.next()).min()
    }

    /// Everything below `high_watermark` is on all replicas.
    pub fn replicated_to(&mut self, high_watermark: Offset) {
        let ended = &mut self.ended_transactions;
        ended.drain(..ended.partition_point(|(marker, _)| *marker < high_watermark));
    }

    /// Whether records of this producer and epoch belong to a transaction that is open here.
    pub fn has_open_transaction(&self, id: ProducerId, epoch: ProducerEpoch) -> bool {
        let entry = self.producers.get(&id);
        entry.is_some_and(|entry| entry.epoch == epoch && entry.current_transaction_start.is_some())
    }

    /// The offset at which the oldest open transaction begins.
    pub fn first_open_transaction(&self) -> Option<Offset> {
        self.open_transactions.keys().next().copied()
    }

    pub fn has_open_transactions(&self) -> bool {
        !self.open_transactions.is_empty()
    }

    /// The producers whose open transactions have no batch from `offset` on, oldest first.
    pub fn open_before(&self, offset: Offset) -> Vec<(ProducerId, ProducerEpoch)> {
        let open = self.open_transactions.values().filter_map(|id| {
            let entry = self.producers.get(id)?;
            let is_before = entry.last_batch().is_none_or(|batch| batch.last_offset < offset);
            is_before.then_some((*id, entry.epoch))
        });
        open.collect()
    }

    /// Whether a later coordinator has ended a transaction of this producer. The earlier one may not know that it was
    /// replaced, and must not end the transactions of its successor.
    pub fn had_later_coordinator(&self, producer: ProducerId, coordinator_epoch: i32) -> bool {
        let entry = self.producers.get(&producer);
        entry.is_some_and(|entry| coordinator_epoch < entry.coordinator_epoch)
    }

    /// The transaction that a producer's abort marker ends. The marker is at `last_offset` and not recorded yet.
    pub fn aborted_by(&self, id: ProducerId, last_offset: Offset) -> Option<AbortedTransaction> {
        let first_offset = self.producers.get(&id)?.current_transaction_start?;
        let mut others = self.open_transactions.keys().copied();
        Some(AbortedTransaction {
            producer_id: id,
            first_offset,
            last_offset,
            last_stable_offset: others
                .find(|other| *other != first_offset)
                .unwrap_or(last_offset.next()),
        })
    }

    /// Checks a batch before it is appended.
    pub fn check(
        &self,
        producer: &BatchProducer,
        is_transactional: bool,
        is_control: bool,
        origin: Origin,
    ) -> Result<Verdict, ProducerError> {
        let Some(entry) = self.producers.get(&producer.id) else {
            return Ok(Verdict::Append);
        };
        if origin == Origin::Client
            && entry.epoch == producer.epoch
            && let Some(batch) = entry.batches().iter().find(|batch| {
                batch.first_sequence() == producer.base_sequence
                    && batch.last_sequence == producer.last_sequence
            })
            && (!is_transactional
                || entry.is_in_transaction(batch)
                || planted::is(Bug::DuplicateOfEndedTransaction))
        {
            return Ok(Verdict::Duplicate(*batch));
        }
        // A follower accepts each batch that the leader accepted. The leader has checked it, and knew more.
        if origin == Origin::Replication {
            return Ok(Verdict::Append);
        }
        if producer.epoch < entry.epoch {
            return Err(ProducerError::InvalidEpoch {
                producer: producer.id,
                expected: entry.epoch,
                found: producer.epoch,
            });
        }
        if is_control {
            return Ok(Verdict::Append);
        }
        if origin == Origin::Client {
            let expected = if producer.epoch != entry.epoch {
                Sequence(0)
            } else {
                entry.last_sequence().advance(1)
            };
            if producer.base_sequence != expected {
                return Err(ProducerError::OutOfOrderSequence {
                    producer: producer.id,
                    epoch: producer.epoch,
                    expected,
                    found: producer.base_sequence,
                });
            }
        }
        match entry.current_transaction_start {
            Some(since) if !is_transactional && producer.epoch == entry.epoch => {
                Err(ProducerError::TransactionOpen {
                    producer: producer.id,
                    since,
                })
            }
            _ => Ok(Verdict::Append),
        }
    }

    /// For the retry of a batch that is older than the last five: an offset before which the log has it.
    ///
    /// Java's producer allows five requests for each connection. While a former leader holds one, it sends any number to the new leader.
    /// It would then retry the old batch until its delivery timeout, and send nothing else (KAFKA-9199).
    ///
    /// A faulty client may use old sequences for new records, which must not pass for stored. So the timestamp must be old, too.
    pub fn stored_before(
        &self,
        producer: &BatchProducer,
        is_transactional: bool,
        max_timestamp: Timestamp,
    ) -> Option<Offset> {
        let entry = self
            .producers
            .get(&producer.id)
            .filter(|entry| entry.epoch == producer.epoch)?;
        let oldest = entry.batches().first()?;
        let is_known = |sequence: Sequence| {
            let distance = oldest.first_sequence().0.wrapping_sub(sequence.0) & i32::MAX;
            (1..=entry.earlier_sequences).contains(&distance)
        };
        let is_stored = is_known(producer.base_sequence)
            && is_known(producer.last_sequence)
            && is_transactional == entry.is_in_transaction(oldest)
            && max_timestamp < entry.last_timestamp;
        is_stored.then(|| oldest.first_offset())
    }

    /// Records a batch that was appended, or that recovery found in the log.
    pub fn record(&mut self, batch: &ProducerBatch) {
        let producer = &batch.producer;
        let entry = self
            .producers
            .entry(producer.id)
            .or_insert_with(|| ProducerEntry::new(ProducerEpoch::NONE));
        entry.last_seen = entry.last_seen.max(batch.now);
        entry.last_timestamp = batch.max_timestamp;
        entry.move_to_epoch(producer.epoch);
        match batch.marker {
            Some(coordinator_epoch) => {
                entry.coordinator_epoch = coordinator_epoch.unwrap_or(entry.coordinator_epoch);
                if let Some(start) = entry.current_transaction_start.take() {
                    self.open_transactions.remove(&start);
                    self.ended_transactions.push_back((batch.last_offset, start));
                }
            }
            None => {
                if producer.base_sequence != entry.last_sequence().advance(1) {
                    entry.batch_count = 0;
                }
                entry.push(WrittenBatch {
                    last_sequence: producer.last_sequence,
                    last_offset: batch.last_offset,
                    offset_delta: i32::try_from(batch.last_offset.0.saturating_sub(batch.base_offset.0))
                        .unwrap_or(i32::MAX),
                    timestamp: batch.max_timestamp,
                });
                if batch.is_transactional && entry.current_transaction_start.is_none() {
                    entry.current_transaction_start = Some(batch.base_offset);
                    self.open_transactions.insert(batch.base_offset, producer.id);
                }
            }
        }
        self.advance_to(batch.last_offset.next());
        if self.producers.len() > PRODUCERS_MAX {
            self.forget_oldest();
        }
    }

    /// Records that the state covers everything below `end_offset`, including batches without a producer.
    pub fn advance_to(&mut self, end_offset: Offset) {
        self.end_offset = self.end_offset.max(end_offset);
    }

    /// Removes producers that have been silent for `expiration_ms`.
    pub fn expire(&mut self, now: Timestamp, expiration_ms: i64) {
        self.retain(|_, entry| !entry.is_expired(now, expiration_ms));
    }

    /// Removes the producers with an id below `id` that have no open transaction and no batch from `offset` on.
    pub fn forget_before(&mut self, id: ProducerId, offset: Offset) {
        self.retain(|known, entry| {
            *known >= id
                || entry.current_transaction_start.is_some()
                || entry
                    .last_batch()
                    .is_some_and(|batch| batch.last_offset >= offset)
        });
    }

    /// Removes the producers that `is_kept` rejects, and frees their memory. The table keeps room for as many
    /// again as remain.
    fn retain(&mut self, is_kept: impl FnMut(&ProducerId, &mut ProducerEntry) -> bool) {
        self.producers.retain(is_kept);
        self.producers.shrink_to(2 * self.producers.len());
    }

    /// Removes a quarter of the producers at once, so that the sort is rare.
    fn forget_oldest(&mut self) {
        let mut idle: Vec<(Timestamp, ProducerId)> = self
            .producers
            .iter()
            .filter(|(_, entry)| entry.current_transaction_start.is_none())
            .map(|(id, entry)| (entry.last_active(), *id))
            .collect();
        idle.sort_unstable();
        for (_, id) in idle.into_iter().take(PRODUCERS_MAX / 4) {
            self.producers.remove(&id);
        }
    }
}

#[cfg(test)]
mod tests;
