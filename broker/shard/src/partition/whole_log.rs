//! Reads a partition's log, for topics whose records the broker itself needs.

use std::ops::Range;

use bytes::BytesMut;
use engine::batch::{Batch, BatchError, Batches};
use engine::cache::ReadSlice;
use engine::format::{Damage, DamageAt};
use engine::log::{Log, ReadError};
use engine::planted::{self, Bug};
use engine::segment::ReadFrom;
use engine::upkeep::LostMarkers;
use reactor::SendChunk;
use types::Offset;

use crate::partition::Partition;

/// Bytes per read. A guess: large enough to stream from the disk, small beside the memory budget of a shard.
pub const CHUNK_BYTES: u32 = 1 << 20;

/// Why a log could not be read to its end.
#[derive(Debug, thiserror::Error)]
pub enum WholeLogError {
    #[error("{0}")]
    Read(#[from] ReadError),
    #[error("{0}")]
    Io(#[from] std::io::Error),
    #[error("at offset {at}: {why}")]
    Batch { at: Offset, why: BatchError },
    #[error("at offset {at}: the base offset {found} does not fit between the neighbouring batches")]
    Misplaced { at: Offset, found: Offset },
}

/// Pages fetched for one chunk before the shard itself waits for the disk. More are needed only if the page
/// cache is too small.
const ABSENT_MAX: u32 = 32;

/// Reads without blocking: other clients of the shard need not wait for headers and indexes on disk.
async fn read(log: &Log, from: Offset, end: Offset) -> Result<ReadSlice, ReadError> {
    for _ in 0..ABSENT_MAX {
        match log.read_within(ReadFrom::Memory, from, CHUNK_BYTES, end, true) {
            Err(ReadError::Absent(absent)) => absent.fetch().await,
            read => return read,
        }
    }
    log.read(from, CHUNK_BYTES, end, true)
}

/// Reads whole, valid batches from `from` on. Returns them, and the offset after the last one. Ends before a damaged batch, and has its
/// segment verified. Fails if that batch is the first one.
pub async fn read_chunk(log: &Log, from: Offset, end: Offset) -> Result<(BytesMut, Offset), WholeLogError> {
    let slice = read(log, from, end).await?;
    let gathered = SendChunk::gather(&slice.pieces).await;
    let mut bytes = gathered.inspect_err(|_| log.suspect(from))?;
    let (mut valid_bytes, mut next) = (0, from);
    while let Some(rest) = bytes.get(valid_bytes..).filter(|rest| !rest.is_empty()) {
        match check_first(rest, next..slice.next_offset) {
            Ok(batch) => (valid_bytes, next) = (valid_bytes + batch.size_bytes(), batch.next_offset()),
            Err(error) => {
                log.suspect(next);
                bytes.truncate(valid_bytes);
                return if valid_bytes > 0 {
                    Ok((bytes, next))
                } else {
                    Err(error)
                };
            }
        }
    }
    Ok((bytes, slice.next_offset))
}

/// Checks the CRC of the first batch. That does not cover the base offset, so the batch must also end within `offsets`, and before the
/// next batch.
fn check_first(bytes: &[u8], offsets: Range<Offset>) -> Result<Batch<'_>, WholeLogError> {
    let at = offsets.start;
    let invalid = |why| WholeLogError::Batch { at, why };
    let (batch, rest) = Batch::split_first(bytes).map_err(invalid)?;
    if !planted::is(Bug::ReplayedCrcNotChecked) {
        batch.verify_crc().map_err(invalid)?;
    }
    if batch.overlaps_next(rest) || !offsets.contains(&batch.last_offset()) {
        let found = batch.base_offset();
        return Err(WholeLogError::Misplaced { at, found });
    }
    Ok(batch)
}

/// Calls `visit` for every batch of the log, also above the high watermark. Those records can vanish only if
/// another broker becomes leader.
///
/// Skipping a quarantined range brings outdated records back into effect. So it is an error, unless `is_lost` says that no replica has
/// the offset. `visit` then gets only the rebuilt transaction markers of that range.
pub async fn each_batch(
    partition: &Partition,
    is_lost: impl Fn(Offset) -> bool,
    mut visit: impl FnMut(&Batch<'_>) -> Result<(), BatchError>,
) -> Result<(), WholeLogError> {
    let end = partition.log.end_offset();
    let mut next = partition.log.start_offset();
    // The rebuilt markers, and the bad ranges that the log had then.
    let mut rebuilt = (LostMarkers::default(), Vec::new());
    while next < end {
        let (bytes, _) = match read_chunk(&partition.log, next, end).await {
            Err(WholeLogError::Read(ReadError::Damaged {
                offset,
                damage:
                    DamageAt {
                        damage: Damage::Quarantined { next_offset, .. },
                        ..
                    },
                ..
            })) if is_lost(offset) => {
                tracing::error!(topic = %partition.topic, partition = partition.id.partition.0, from = %offset, below = %next_offset,
                    "skipping records that no replica can read");
                let ranges = partition.log.bad_ranges();
                if ranges != rebuilt.1 && !planted::is(Bug::LostMarkersNotReplayed) {
                    rebuilt = (partition.log.lost_markers().await?, ranges);
                }
                for marker in rebuilt.0.within(offset..next_offset) {
                    let visited = Batch::only(marker).and_then(|marker| visit(&marker));
                    visited.map_err(|why| WholeLogError::Batch { at: offset, why })?;
                }
                next = next_offset;
                continue;
            }
            read => read?,
        };
        if bytes.is_empty() {
            break;
        }
        for batch in Batches::new(&bytes).map_while(Result::ok) {
            let at = batch.base_offset();
            visit(&batch).map_err(|why| WholeLogError::Batch { at, why })?;
            next = batch.next_offset();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use engine::batch::BatchBuilder;
    use types::Timestamp;

    use super::*;

    /// Breaks in production: a coordinator loads a wrong offset, or skips all commits up to a raised base offset.
    #[test]
    fn no_flipped_bit_of_the_offset_or_the_records_passes() {
        let [first, second] = [5, 6].map(|offset| {
            let mut batch = BatchBuilder::new(Offset(offset));
            batch.append(Timestamp(1), Some(b"key"), Some(b"value"));
            batch.build().unwrap().to_vec()
        });
        for (bytes, end) in [([&first[..], &second[..]].concat(), 1000), (first.clone(), 6)] {
            assert!(check_first(&bytes, Offset(5)..Offset(end)).is_ok());
            let leader_epoch = 12..16;
            for bit in (0..first.len() * 8).filter(|bit| !leader_epoch.contains(&(bit / 8))) {
                let mut flipped = bytes.clone();
                flipped[bit / 8] ^= 1 << (bit % 8);
                assert!(
                    check_first(&flipped, Offset(5)..Offset(end)).is_err(),
                    "bit {bit}"
                );
            }
        }
    }
}
