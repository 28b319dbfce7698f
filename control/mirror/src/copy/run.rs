//! Finds the batches of a response that can be appended. It reads only their headers; the log checks their CRCs.

use std::ops::Range;

use engine::batch::{Batch, BatchError};
use types::{LeaderEpoch, Offset, Timestamp};

/// One or more whole batches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BatchRun {
    pub bytes: Range<usize>,
    pub base_offset: Offset,
    /// The offset after the first batch.
    pub first_end: Offset,
    /// Compaction has removed records between the fetch offset and the end of the run.
    pub has_holes: bool,
    /// The timestamp of the last batch that begins before the first missing record. `NONE` without one.
    pub timestamp_before_holes: Timestamp,
    pub last_epoch: LeaderEpoch,
    pub last_timestamp: Timestamp,
}

/// Why the first batch cannot be appended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum UnusableBatch {
    /// The response has no whole batch at or after the fetch offset.
    NoBatch,
    OldFormat,
    Malformed(String),
    /// The batch has this epoch, which reaches that of the mirror's leader.
    EpochAhead(LeaderEpoch),
}

impl BatchRun {
    /// The run ends before an obstacle, which the next response then has first. Kafka ends a response with a part of a batch.
    pub fn find(records: &[u8], from: Offset, own_epoch: LeaderEpoch) -> Result<BatchRun, UnusableBatch> {
        let (mut run, mut at, mut next): (Option<BatchRun>, usize, Offset) = (None, 0, from);
        let unusable = loop {
            let batch = match Batch::split_first(&records[at..]) {
                Ok((batch, _)) => batch,
                Err(BatchError::Empty | BatchError::Truncated { .. }) => break UnusableBatch::NoBatch,
                Err(BatchError::Magic { magic: 0 | 1 }) => break UnusableBatch::OldFormat,
                Err(error) => break UnusableBatch::Malformed(error.to_string()),
            };
            let bytes = at..at + batch.size_bytes();
            at = bytes.end;
            if run.is_none() && batch.next_offset() <= from {
                continue;
            }
            if batch.leader_epoch() >= own_epoch {
                break UnusableBatch::EpochAhead(batch.leader_epoch());
            }
            // No CRC covers the base offset, and a negative one must not become the start of a log.
            if !batch.base_offset().is_some() {
                break UnusableBatch::Malformed(format!("base offset {}", batch.base_offset()));
            }
            let run = run.get_or_insert(BatchRun {
                bytes,
                base_offset: batch.base_offset(),
                first_end: batch.next_offset(),
                has_holes: false,
                timestamp_before_holes: Timestamp::NONE,
                last_epoch: LeaderEpoch::NONE,
                last_timestamp: Timestamp::NONE,
            });
            let lacks_records = batch.record_count() <= batch.header().last_offset_delta();
            run.has_holes |= batch.base_offset() > next;
            if !run.has_holes {
                run.timestamp_before_holes = batch.max_timestamp();
            }
            run.has_holes |= lacks_records;
            (run.bytes.end, next) = (at, batch.next_offset());
            (run.last_epoch, run.last_timestamp) = (batch.leader_epoch(), batch.max_timestamp());
        };
        run.ok_or(unusable)
    }
}
