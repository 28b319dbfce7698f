//! Reads a partition's log, for topics whose records the broker itself needs.

use bytes::BytesMut;
use engine::batch::{Batch, BatchError, Batches};
use engine::log::{Log, ReadError, ReadFrom, ReadSlice};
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

/// Reads whole batches from `from` on. Returns them, and the offset after the last one.
pub async fn read_chunk(log: &Log, from: Offset, end: Offset) -> Result<(BytesMut, Offset), WholeLogError> {
    let slice = read(log, from, end).await?;
    Ok((SendChunk::gather(&slice.pieces).await?, slice.next_offset))
}

/// Calls `visit` for every batch of the log, also above the high watermark. Those records can vanish only if
/// another broker becomes leader.
pub async fn each_batch(
    partition: &Partition,
    mut visit: impl FnMut(&Batch<'_>) -> Result<(), BatchError>,
) -> Result<(), WholeLogError> {
    let end = partition.log.end_offset();
    let mut next = partition.log.start_offset();
    while next < end {
        let (bytes, _) = read_chunk(&partition.log, next, end).await?;
        let before = next;
        for batch in Batches::new(&bytes) {
            // A read returns whole batches. Skipping a damaged rest would bring outdated records back into
            // effect.
            let damaged = |at, why| {
                partition.log.suspect(at);
                WholeLogError::Batch { at, why }
            };
            let batch = batch.map_err(|why| damaged(next, why))?;
            if batch.next_offset() <= next {
                continue;
            }
            visit(&batch).map_err(|why| damaged(batch.base_offset(), why))?;
            next = batch.next_offset();
        }
        if next == before {
            break;
        }
    }
    Ok(())
}
