//! Reads batches for share groups and their dead letters, from the tier that has them.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::sync::Arc;

use bytes::BytesMut;
use engine::cache::{ReadSlice, ReaderId};
use engine::format::AbortedTransaction;
use engine::log::ReadError;
use engine::segment::ReadFrom;
use reactor::SendChunk;
use tiered::read::RemoteReadError;
use types::Offset;

use crate::fetch::remote::{self, RemoteRead, RemoteTier};
use crate::partition::whole_log::{self, CHUNK_BYTES, WholeLogError};
use crate::partition::{FetchWaiter, Partition};
use crate::shard::Shard;

#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    #[error(transparent)]
    Local(#[from] ReadError),
    #[error(transparent)]
    WholeLog(#[from] WholeLogError),
    #[error(transparent)]
    Remote(#[from] RemoteReadError),
    #[error("the records are still being downloaded")]
    Loading,
}

impl SourceError {
    /// Whether the records are in the bucket, and a later read can get them.
    pub fn waits_for_bucket(&self) -> bool {
        match self {
            SourceError::Loading => true,
            SourceError::Remote(error) => error.is_temporary(),
            // Local retention has deleted the segment during the read.
            SourceError::Local(error) | SourceError::WholeLog(WholeLogError::Read(error)) => {
                matches!(error, ReadError::Remote { .. })
            }
            SourceError::WholeLog(_) => false,
        }
    }
}

/// The tier of one fetch's first offset. All reads of that fetch stay in it, so that records and aborted transactions belong together.
pub struct Source<'a> {
    partition: &'a Partition,
    read_from: ReadFrom,
    reader: ReaderId,
    waiter: Option<&'a Arc<FetchWaiter>>,
    remote: Option<RemoteTier>,
    /// Aborted transactions that the remote reads have reported so far.
    aborted: RefCell<Vec<AbortedTransaction>>,
    needs_copy: Cell<bool>,
    has_remote_records: Cell<bool>,
}

impl<'a> Source<'a> {
    pub fn new(
        shard: &Shard,
        partition: &'a Partition,
        from: Offset,
        read_from: ReadFrom,
        reader: ReaderId,
        waiter: Option<&'a Arc<FetchWaiter>>,
    ) -> Source<'a> {
        Source {
            partition,
            read_from,
            remote: shard.remote_tier_for(&reader, partition, from),
            reader,
            waiter,
            aborted: RefCell::default(),
            needs_copy: Cell::new(false),
            has_remote_records: Cell::new(false),
        }
    }

    /// Whole batches that end within `offsets`, at least one if the tier has any.
    pub fn read(&self, offsets: Range<Offset>, max_bytes: u32) -> Result<ReadSlice, SourceError> {
        let (mut from, below) = (offsets.start, offsets.end);
        if let Some(tier) = &self.remote {
            // Only the first read may wake the fetch: the later ones merely add records.
            let waiter = self.waiter.filter(|_| !self.has_remote_records.get());
            match tier.read(&self.reader, offsets, max_bytes, waiter)? {
                RemoteRead::Loading => return Err(SourceError::Loading),
                RemoteRead::Records(records) => {
                    self.aborted.borrow_mut().extend(records.aborted);
                    self.needs_copy.set(self.needs_copy.get() || records.needs_copy);
                    self.has_remote_records.set(true);
                    return Ok(records.slice);
                }
                RemoteRead::Local(_) if self.has_remote_records.get() => {
                    return Ok(ReadSlice {
                        pieces: Vec::new(),
                        bytes: 0,
                        next_offset: from,
                    });
                }
                RemoteRead::Local(offset) => from = offset,
            }
        }
        Ok(self
            .partition
            .log
            .read_within(self.read_from, from, max_bytes, below, true)?)
    }

    /// The aborted transactions that may have records in `offsets`, which were read.
    pub fn aborted(&self, offsets: Range<Offset>) -> Result<Vec<AbortedTransaction>, ReadError> {
        if self.has_remote_records.get() {
            return Ok(self.aborted.take());
        }
        // After a wait, local retention may have deleted the segment with its transactions. The caller must then read again.
        let log = &self.partition.log;
        let from = self
            .remote
            .as_ref()
            .map_or(offsets.start, |tier| tier.log.offsets.end);
        let local_start = log.local_start_offset();
        if (log.start_offset()..local_start).contains(&from) {
            return Err(ReadError::Remote {
                partition: self.partition.topic.clone(),
                local_start,
                found: from,
            });
        }
        log.aborted_transactions(from, offsets.end)
    }

    /// Counts remote records as sent, and prepares them for that.
    pub fn hand_out(&self, slice: &mut ReadSlice) {
        if let Some(tier) = self.remote.as_ref().filter(|_| self.has_remote_records.get()) {
            remote::count_sent(&tier.counters, slice.bytes);
        }
        if self.needs_copy.get() {
            remote::copy(&mut slice.pieces);
        }
    }
}

/// Reads whole batches from `from` on. Returns them, and the offset after the last one. After [`SourceError::Loading`], the end of the
/// download wakes `waiter`.
pub async fn read_chunk(
    shard: &Shard,
    partition: &Partition,
    from: Offset,
    reader: &ReaderId,
    waiter: &Arc<FetchWaiter>,
) -> Result<(BytesMut, Offset), SourceError> {
    let log = &partition.log;
    let mut from = from;
    loop {
        from = from.max(log.start_offset());
        let Some(tier) = shard.remote_tier(partition, from) else {
            return Ok(whole_log::read_chunk(log, from, log.high_watermark()).await?);
        };
        match tier.read(reader, from..log.high_watermark(), CHUNK_BYTES, Some(waiter))? {
            RemoteRead::Records(records) => {
                let bytes = SendChunk::gather(&records.slice.pieces).await;
                return Ok((bytes.map_err(WholeLogError::Io)?, records.slice.next_offset));
            }
            RemoteRead::Local(offset) => from = offset,
            RemoteRead::Loading => return Err(SourceError::Loading),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an outage of the bucket leaves dead letters without their records, or a lost object stops a group.
    #[test]
    fn only_an_outage_is_waited_for() {
        let (key, reason) = (String::new(), String::new());
        let lost = RemoteReadError::Lost { key: key.clone() };
        assert!(!SourceError::Remote(lost).waits_for_bucket());
        assert!(SourceError::Remote(RemoteReadError::Unavailable { key, reason }).waits_for_bucket());
        assert!(SourceError::Loading.waits_for_bucket());
    }
}
