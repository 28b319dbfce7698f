//! Reads the records of a partition that only the bucket has.

use std::ops::Range;
use std::sync::Arc;
use std::task::Waker;

use bytes::Bytes;
use engine::cache::{ReadSlice, ReaderId};
use engine::format::AbortedTransaction;
use node::remote::counters::TopicCounters;
use reactor::SendChunk;
use tiered::read::{RemoteLog, RemoteReadError, Wanted};
use types::Offset;

use crate::partition::FetchWaiter;

/// The remote part of a log, for one read.
pub struct RemoteTier {
    pub log: RemoteLog,
    pub counters: Arc<TopicCounters>,
}

/// The result of [`RemoteTier::read`].
pub enum RemoteRead {
    Records(RemoteRecords),
    /// The records are on their way. The waiter fires when they have arrived.
    Loading,
    /// The read continues in the local log, at this offset. Compaction has removed the offsets before it.
    Local(Offset),
}

pub struct RemoteRecords {
    pub slice: ReadSlice,
    /// From the same tier as the records: the local log no longer knows these transactions.
    pub aborted: Vec<AbortedTransaction>,
    /// Pass the pieces that are sent to [`copy`].
    pub needs_copy: bool,
}

impl RemoteTier {
    /// Reads whole batches that end within `offsets`, at least one if there is any. Never waits.
    pub fn read(
        &self,
        reader: &ReaderId,
        offsets: Range<Offset>,
        max_bytes: u32,
        waiter: Option<&Arc<FetchWaiter>>,
    ) -> Result<RemoteRead, RemoteReadError> {
        let waker = waiter.cloned().map(Waker::from);
        let wanted = Wanted {
            reader,
            offsets,
            max_bytes,
            waker: waker.as_ref(),
        };
        let read = self.log.read(&wanted).inspect_err(|_| {
            self.counters.fetch_requests.add(1);
            self.counters.fetch_errors.add(1);
        });
        Ok(match read? {
            None => RemoteRead::Loading,
            Some(slice) if slice.bytes == 0 && slice.next_offset >= self.log.offsets.end => {
                RemoteRead::Local(slice.next_offset)
            }
            Some(slice) => RemoteRead::Records(RemoteRecords {
                slice: ReadSlice {
                    pieces: slice.pieces.into_iter().map(SendChunk::Bytes).collect(),
                    bytes: u32::try_from(slice.bytes).unwrap_or(u32::MAX),
                    next_offset: slice.next_offset,
                },
                aborted: slice.aborted,
                needs_copy: slice.needs_copy,
            }),
        })
    }
}

/// Counts remote records that a consumer gets.
pub fn count_sent(counters: &TopicCounters, bytes: u32) {
    counters.fetch_requests.add(1);
    counters.fetch_bytes.add(bytes.into());
}

/// Replaces slices of downloads by copies. It happens only while unsent responses keep many downloads: a copy then costs less than
/// the memory that a slice keeps.
pub fn copy(pieces: &mut [SendChunk]) {
    for piece in pieces {
        if let SendChunk::Bytes(bytes) = piece {
            *bytes = Bytes::copy_from_slice(bytes);
        }
    }
}
