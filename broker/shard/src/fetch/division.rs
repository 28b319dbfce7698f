//! Divides the `max_bytes` of a fetch between its partitions. Each was read with the full limit.
//!
//! The first partition with records is always served, and only its first batch may exceed the limit. Sessions and clients move served
//! partitions to the end, so each gets that turn. Local records come next, so that a replay does not delay them. They leave half of the
//! limit to remote records, so that these advance beside busy local partitions.

use engine::batch::Batches;
use reactor::SendChunk;

use super::read::PartitionRead;

/// A local read that has lost its records. Only its shard can find the end of a batch in a file, so it reads again with this limit.
#[derive(Debug, PartialEq, Eq)]
pub struct Cut {
    pub position: usize,
    pub max_bytes: u32,
}

/// Removes the records that do not fit. They wait for the next fetch.
pub fn divide(reads: &mut [PartitionRead], max_bytes: u32) -> Option<Cut> {
    if reads.iter().map(|read| u64::from(read.bytes)).sum::<u64>() <= max_bytes.into() {
        return None;
    }
    let bytes_of = |reads: &[PartitionRead], is_remote: bool| {
        let own = reads.iter().filter(|read| read.remote.is_some() == is_remote);
        own.fold(0, |sum: u32, read| sum.saturating_add(read.bytes))
    };
    let first_position = reads.iter().position(|read| read.bytes > 0)?;
    let (first, others) = reads[first_position..].split_first_mut()?;
    let mut remote_share = max_bytes / 2;
    if first.remote.is_some() {
        let room = max_bytes - bytes_of(others, false).min(max_bytes / 2);
        shorten(first, room, u32::MAX);
        remote_share = remote_share.saturating_sub(first.bytes);
    }
    let mut left = max_bytes.saturating_sub(first.bytes);
    let kept = bytes_of(others, true).min(remote_share);
    let mut first_dropped = None;
    let local = (first_position + 1..)
        .zip(others.iter_mut())
        .filter(|(_, read)| read.remote.is_none());
    for (position, read) in local {
        if read.bytes > left.saturating_sub(kept) {
            read.remove_records();
            first_dropped.get_or_insert(position);
        }
        left -= read.bytes;
    }
    let max_bytes = left.saturating_sub(kept);
    let cut = first_dropped
        .filter(|_| max_bytes > 0)
        .map(|position| Cut { position, max_bytes });
    left -= cut.as_ref().map_or(0, |cut| cut.max_bytes);
    for read in others.iter_mut().filter(|read| read.remote.is_some()) {
        shorten(read, left, left);
        left -= read.bytes;
    }
    cut
}

/// Keeps the batches that fit into `max_bytes`. The first one may have `first_max_bytes`. Remote records are in memory, so this reads no
/// file.
fn shorten(read: &mut PartitionRead, max_bytes: u32, first_max_bytes: u32) {
    if read.bytes <= max_bytes {
        return;
    }
    let pieces = read.records.iter().map_while(|piece| match piece {
        SendChunk::Bytes(piece) => Some(Batches::new(piece)),
        SendChunk::File { .. } => None,
    });
    let mut kept_bytes = 0;
    for batch in pieces.flatten().map_while(Result::ok) {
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
    read.keep_bytes(kept_bytes as u32); // at most `read.bytes`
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
        if let Some(cut) = divide(&mut reads, max_count * size) {
            reads[cut.position].bytes = cut.max_bytes;
        }
        reads.iter().map(|read| read.bytes / size).collect()
    }

    /// Breaks in production: a response exceeds the client's buffer, or a large batch is never delivered.
    #[test]
    fn only_the_first_batch_exceeds_the_limit() {
        assert_eq!(divided(&[0, 6, 6, 4], 10), [0, 6, 0, 4]);
        assert_eq!(divided(&[6, 6, 1, 6], 10), [6, 3, 1, 0]);
        assert_eq!(divided(&[0, 12, 1, -1], 10), [0, 12, 0, 0]);
        assert_eq!(divided(&[-1, -1, 1], 0), [1, 0, 0]);
        assert_eq!(divided(&[-6, -6, -6], 10), [6, 4, 0]);
    }

    /// Breaks in production: a replay delays the new records of the same consumer, or never advances beside them.
    #[test]
    fn both_tiers_get_their_share() {
        assert_eq!(divided(&[-10, -10, 1], 10), [9, 0, 1]);
        assert_eq!(divided(&[-3, -10, 1], 10), [3, 6, 1]);
        assert_eq!(divided(&[2, 2, 2, 2, 2, -10], 10), [2, 2, 1, 0, 0, 5]);
    }
}
