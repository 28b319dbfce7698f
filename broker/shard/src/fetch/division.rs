//! Divides the `max_bytes` of a fetch between its partitions. Each was read with the full limit.
//!
//! The first partition with records is always served, and only its first batch may exceed the limit. Sessions and clients move served
//! partitions to the end, so each gets that turn. Local records come next, so that a replay does not delay them. They leave half of the
//! limit to remote records, so that these advance beside busy local partitions.

use engine::batch::Batches;
use reactor::SendChunk;

use super::read::PartitionRead;

/// Removes the records that do not fit. They wait for the next fetch.
pub fn divide(reads: &mut [PartitionRead], max_bytes: u32) {
    if reads.iter().map(|read| u64::from(read.bytes)).sum::<u64>() <= max_bytes.into() {
        return;
    }
    let bytes_of = |reads: &[PartitionRead], is_remote: bool| {
        let own = reads.iter().filter(|read| read.remote.is_some() == is_remote);
        own.fold(0, |sum: u32, read| sum.saturating_add(read.bytes))
    };
    let first = reads
        .iter()
        .position(|read| read.bytes > 0)
        .unwrap_or(reads.len());
    let Some((first, others)) = reads[first..].split_first_mut() else {
        return;
    };
    let mut remote_share = max_bytes / 2;
    if first.remote.is_some() {
        let room = max_bytes - bytes_of(others, false).min(max_bytes / 2);
        shorten(first, room, u32::MAX);
        remote_share = remote_share.saturating_sub(first.bytes);
    }
    let mut left = max_bytes.saturating_sub(first.bytes);
    let kept = bytes_of(others, true).min(remote_share);
    for read in others.iter_mut().filter(|read| read.remote.is_none()) {
        if read.bytes > left.saturating_sub(kept) {
            read.remove_records();
        }
        left -= read.bytes;
    }
    for read in others.iter_mut().filter(|read| read.remote.is_some()) {
        shorten(read, left, left);
        left -= read.bytes;
    }
}

/// Keeps the batches that fit into `max_bytes`. The first one may have `first_max_bytes`. Remote records are in memory, so this reads no
/// file.
fn shorten(read: &mut PartitionRead, max_bytes: u32, first_max_bytes: u32) {
    if read.bytes <= max_bytes {
        return;
    }
    let (mut kept_bytes, mut kept_count) = (0, 0);
    for piece in &mut read.records {
        let SendChunk::Bytes(piece) = piece else { break };
        let before = kept_bytes;
        for batch in Batches::new(piece).map_while(Result::ok) {
            let limit = if kept_bytes == 0 {
                first_max_bytes
            } else {
                max_bytes
            };
            if kept_bytes + batch.size_bytes() > limit as usize {
                break;
            }
            kept_bytes += batch.size_bytes();
        }
        kept_count += usize::from(kept_bytes > before);
        if kept_bytes - before < piece.len() {
            piece.truncate(kept_bytes - before);
            break;
        }
    }
    read.keep_chunks(kept_count);
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use engine::batch::BatchBuilder;
    use types::{ErrorCode, Offset, Timestamp};

    use super::*;
    use crate::fetch::read::RemoteState;

    /// The batches that each read keeps. A positive number stands for local batches, a negative one for remote batches.
    fn divided(counts: &[i32], max_count: u32) -> Vec<u32> {
        let mut batch = BatchBuilder::new(Offset(0));
        batch.append(Timestamp(1), None, Some(b"value"));
        let batch = batch.build().unwrap().to_vec();
        let size = batch.len() as u32;
        let read = |count: &i32| PartitionRead {
            records: vec![SendChunk::Bytes(Bytes::from(
                batch.repeat(count.unsigned_abs() as usize),
            ))],
            bytes: count.unsigned_abs() * size,
            remote: (*count < 0).then(|| RemoteState::Read {
                counters: Default::default(),
                needs_copy: false,
            }),
            ..PartitionRead::refused(ErrorCode::None)
        };
        let mut reads: Vec<_> = counts.iter().map(read).collect();
        divide(&mut reads, max_count * size);
        reads.iter().map(|read| read.bytes / size).collect()
    }

    /// Breaks in production: a response exceeds the client's buffer, or a large batch is never delivered.
    #[test]
    fn only_the_first_batch_exceeds_the_limit() {
        assert_eq!(divided(&[0, 6, 6, 4], 10), [0, 6, 0, 4]);
        assert_eq!(divided(&[0, 12, 1, -1], 10), [0, 12, 0, 0]);
        assert_eq!(divided(&[-1, -1, 1], 0), [1, 0, 0]);
        assert_eq!(divided(&[-6, -6, -6], 10), [6, 4, 0]);
    }

    /// Breaks in production: a replay delays the new records of the same consumer, or never advances beside them.
    #[test]
    fn both_tiers_get_their_share() {
        assert_eq!(divided(&[-10, -10, 1], 10), [9, 0, 1]);
        assert_eq!(divided(&[-3, -10, 1], 10), [3, 6, 1]);
        assert_eq!(divided(&[2, 2, 2, 2, 2, -10], 10), [2, 2, 0, 0, 0, 6]);
    }
}
