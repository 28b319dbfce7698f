//! Decides which records of a batch stay, by Kafka's rules (`Cleaner.cleanInto`). The parent module lists them.

use std::sync::Arc;

use hashbrown::HashMap;

use super::offset_map::OffsetMap;
use super::transactions::Transactions;
use crate::batch::{
    Batch, BatchBuilder, BatchError, BuildError, MAX_DECOMPRESSED_BYTES, Record, TimestampType,
};
use types::{Offset, ProducerEpoch, ProducerId, Timestamp};

/// The batch that must stay for a producer.
#[derive(Copy, Clone, Debug)]
pub(super) enum LastRecord {
    /// The batch that ends at this offset has the last sequence.
    Data(Offset),
    /// Only a marker is known. It has the last epoch.
    Marker(ProducerEpoch),
}

/// The rules of one compaction.
#[derive(Clone, Debug)]
pub(super) struct Filter {
    /// Delete horizons up to this time have passed. `None`: all tombstones and markers stay.
    pub(super) expired_to: Option<Timestamp>,
    /// The delete horizon of batches that need one and have none.
    pub(super) new_horizon: Timestamp,
    pub(super) last_records: Arc<HashMap<ProducerId, LastRecord>>,
}

/// Result for one batch.
pub(super) enum Verdict {
    AsItIs,
    Rewritten(Vec<u8>),
    Dropped,
}

/// Why a batch cannot be filtered. Its bytes are as they were written.
#[derive(Clone, Debug, thiserror::Error)]
pub enum FilterError {
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error(transparent)]
    Build(#[from] BuildError),
}

impl Filter {
    /// Decides which records of a batch stay. The last batch of a segment always stays, even if it is empty. Raises `purged_below`
    /// if a tombstone or a marker expires.
    pub(super) fn judge(
        &self,
        batch: &Batch<'_>,
        map: &OffsetMap,
        transactions: &mut Transactions,
        is_last_of_segment: bool,
        purged_below: &mut Option<Offset>,
    ) -> Result<Verdict, FilterError> {
        let is_control = batch.attributes().is_control();
        let horizon = batch.delete_horizon();
        let is_past_horizon = horizon.is_some_and(|horizon| self.expired_to >= Some(horizon));
        let (is_superfluous_marker, discards_records) = if is_control {
            let is_superfluous = transactions.is_superfluous(batch);
            (is_superfluous, is_superfluous && is_past_horizon)
        } else {
            (false, transactions.is_aborted(batch))
        };
        let stays_empty = is_last_of_segment || self.is_last_of_producer(batch);
        if batch.record_count() == 0 {
            // an earlier round emptied this batch; it stays as long as there is a reason
            return Ok(if stays_empty {
                Verdict::AsItIs
            } else {
                Verdict::Dropped
            });
        }
        if discards_records {
            if is_control {
                *purged_below = Some(batch.next_offset());
            }
            return if stays_empty {
                rewrite(batch, &[], None).map(Verdict::Rewritten)
            } else {
                Ok(Verdict::Dropped)
            };
        }

        let records = batch.records(MAX_DECOMPRESSED_BYTES)?;
        let mut kept: Vec<Record<'_>> = Vec::new();
        let mut needs_horizon = is_superfluous_marker;
        for record in &records {
            let record = record?;
            if is_control || keeps(&record, map, is_past_horizon) {
                needs_horizon |= record.value.is_none();
                kept.push(record);
            } else if is_past_horizon && record.value.is_none() {
                *purged_below = Some(batch.next_offset());
            }
        }
        needs_horizon &= horizon.is_none();
        if kept.len() as i64 == i64::from(batch.record_count()) && !needs_horizon {
            return Ok(Verdict::AsItIs);
        }
        if kept.is_empty() && !stays_empty {
            return Ok(Verdict::Dropped);
        }
        let new_horizon = needs_horizon.then_some(self.new_horizon);
        rewrite(batch, &kept, new_horizon).map(Verdict::Rewritten)
    }

    fn is_last_of_producer(&self, batch: &Batch<'_>) -> bool {
        let last = batch
            .producer()
            .and_then(|producer| self.last_records.get(&producer.id).copied().zip(Some(producer)));
        match last {
            Some((LastRecord::Data(offset), _)) => batch.last_offset() == offset,
            Some((LastRecord::Marker(epoch), producer)) => {
                batch.attributes().is_control() && producer.epoch == epoch
            }
            None => false,
        }
    }
}

/// Whether a committed record stays.
fn keeps(record: &Record<'_>, map: &OffsetMap, is_past_horizon: bool) -> bool {
    if record.offset >= map.end_offset() {
        return true;
    }
    let Some(key) = record.key else {
        return false;
    };
    if map.get(key).is_some_and(|last| last > record.offset) {
        return false;
    }
    record.value.is_some() || !is_past_horizon
}

/// Builds the batch with fewer records. Offsets, producer and codec stay the same.
fn rewrite(
    batch: &Batch<'_>,
    kept: &[Record<'_>],
    horizon: Option<Timestamp>,
) -> Result<Vec<u8>, FilterError> {
    let mut builder = BatchBuilder::new(batch.base_offset())
        .leader_epoch(batch.leader_epoch())
        .compression(batch.codec()?)
        .last_offset(batch.last_offset());
    if let Some(producer) = batch.producer() {
        builder = builder.producer(producer.id, producer.epoch, producer.base_sequence);
    }
    if batch.attributes().is_transactional() {
        builder = builder.transactional();
    }
    if batch.attributes().is_control() {
        builder = builder.control();
    }
    if batch.attributes().timestamp_type() == TimestampType::LogAppendTime {
        builder = builder.log_append_time(batch.max_timestamp());
    } else if kept.is_empty() {
        builder = builder.max_timestamp(batch.max_timestamp());
    }
    if let Some(horizon) = horizon.or(batch.delete_horizon()).filter(|_| !kept.is_empty()) {
        builder = builder.delete_horizon(horizon);
    }
    for record in kept {
        builder.append_record(record);
    }
    Ok(builder.build()?.to_vec())
}
