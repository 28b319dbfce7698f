//! A log entry: one byte for the layout, then the record batch in the format of all backends.

use engine::batch::Batch;
use types::Offset;

use crate::store::batch::LogBatch;
use crate::store::error::DecodeBatchError;

/// Largest batch or chunk of a snapshot that a broker writes. No store tells its clients its limit, and ZooKeeper only disconnects
/// those that exceed it. So values stay far below the usual megabyte: a limit of 128 KiB is enough, and so is a slow link. The largest
/// ACL, with three strings of 32 KiB, still fits.
pub(in crate::store) const VALUE_BYTES_MAX: usize = 100 << 10;

const LAYOUT: u8 = 1;
/// Minimum cost of replaying an entry, in bytes: it needs its own key, and takes part in listings and
/// watches. With the default of metadata.log.max.record.bytes.between.snapshots, a snapshot comes after 1,280
/// small entries, which keeps listings small. A guess.
const COST_MIN: u64 = 16 << 10;

/// Cost of replaying a value, in bytes.
pub(super) fn cost(value_bytes: usize) -> u64 {
    (value_bytes as u64).max(COST_MIN)
}

pub(super) fn encode(batch: &[u8]) -> Vec<u8> {
    let mut value = Vec::with_capacity(1 + batch.len());
    value.push(LAYOUT);
    value.extend_from_slice(batch);
    value
}

/// Decodes the entry with offset `base`.
pub(super) fn decode(base: Offset, value: &[u8]) -> Result<LogBatch, DecodeBatchError> {
    let bytes = match value.split_first() {
        Some((&LAYOUT, bytes)) => bytes,
        first => {
            return Err(DecodeBatchError::Entry {
                base,
                layout: first.map(|(layout, _)| *layout),
            });
        }
    };
    let (batch, behind) = Batch::split_first(bytes)?;
    let batch = LogBatch::decode(&batch)?;
    if batch.base_offset != base || batch.last_offset < base || !behind.is_empty() {
        return Err(DecodeBatchError::EntryOffset {
            base,
            found: batch.base_offset,
        });
    }
    Ok(batch)
}
