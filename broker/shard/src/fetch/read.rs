//! Reads one partition for a fetch.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use engine::batch::BatchHeader;
use engine::cache::{ReadSlice, ReaderId};
use engine::format::AbortedTransaction;
use engine::log::{Prefer, ReadError};
use engine::planted::{self, Bug};
use engine::segment::{Absent, ReadFrom};
use net::fetch::FetchPartition;
use node::remote::counters::TopicCounters;
use reactor::SendChunk;
use types::{ErrorCode, LeaderEpoch, Offset};

use crate::fetch::remote::{self, RemoteRead, RemoteTier};
use crate::partition::{FetchWaiter, Partition, ReadableEnd, SentOfPartition, check_leader_epoch};

/// The limits of a whole fetch.
#[derive(Clone, Debug)]
pub struct FetchBounds {
    pub min_bytes: i32,
    pub max_bytes: u32,
    /// The first batch may exceed the limits. Otherwise a large one would never be delivered.
    pub at_least_one: bool,
    pub max_wait: Duration,
    pub read_committed: bool,
    pub reader: ReaderId,
    pub prefer: Prefer,
    /// The client's rack, if consumers may read from a replica in their rack (KIP-392).
    pub rack: Option<Arc<str>>,
}

impl FetchBounds {
    /// Bytes to wait for: `min_bytes`, but no more than the response may have. 0: answer at once.
    pub fn wanted_bytes(&self) -> u64 {
        match self.max_wait.is_zero() {
            true => 0,
            false => u32::try_from(self.min_bytes)
                .unwrap_or(0)
                .min(self.max_bytes)
                .into(),
        }
    }
}

/// The consumer's parameters for one partition.
#[derive(Clone, Copy, Debug)]
pub struct FetchSpec {
    pub fetch_offset: i64,
    max_bytes: i32,
    current_leader_epoch: i32,
    last_fetched_epoch: i32,
}

impl From<&FetchPartition> for FetchSpec {
    fn from(partition: &FetchPartition) -> FetchSpec {
        FetchSpec {
            fetch_offset: partition.fetch_offset,
            max_bytes: partition.partition_max_bytes,
            current_leader_epoch: partition.current_leader_epoch,
            last_fetched_epoch: partition.last_fetched_epoch,
        }
    }
}

impl FetchSpec {
    /// Whether the checks of the epochs, which `earlier` has passed, would have the same result.
    pub(super) fn passes_checks_of(&self, earlier: &FetchSpec) -> bool {
        let position = |spec: &FetchSpec| (spec.last_fetched_epoch, spec.fetch_offset);
        self.current_leader_epoch == earlier.current_leader_epoch
            && (self.last_fetched_epoch < 0 || position(self) == position(earlier))
    }
}

/// The result for one partition.
#[derive(Debug)]
pub struct PartitionRead {
    pub code: ErrorCode,
    pub high_watermark: i64,
    pub last_stable_offset: i64,
    pub log_start_offset: i64,
    pub records: Vec<SendChunk>,
    pub bytes: u32,
    /// For a consumer: the offsets of `records`, and where they count when they are sent.
    pub counted: Option<(Range<i64>, Arc<SentOfPartition>)>,
    /// For a follower: see [`net::fetch::FetchPartitionResponse::growth_bytes`].
    pub growth_bytes: u32,
    /// For a follower: see [`net::fetch::FetchPartitionResponse::purge`].
    pub purge: Option<Box<(i64, u64, i64)>>,
    /// For read_committed: aborted transactions that may have records in `records`.
    pub aborted: Vec<AbortedTransaction>,
    /// The replica from which the client should read instead (KIP-392).
    pub preferred_replica: Option<i32>,
    /// Where the client's log diverges from ours (KIP-595): our epoch and its end offset.
    pub diverging: Option<(i32, i64)>,
    /// More records are readable than one read can return, because of a limit of the fetch or the end of a segment.
    pub has_backlog: bool,
    /// A read from this offset would be empty until the partition wakes the waiter of this read.
    pub watched_from: Option<i64>,
    /// See `is_unsettled`.
    pub is_withheld: bool,
    /// `None` if the offset is in the local log.
    pub remote: Option<RemoteState>,
}

/// How far the read of an offset in the bucket has come.
#[derive(Debug)]
pub enum RemoteState {
    Loading,
    Read {
        counters: Arc<TopicCounters>,
        needs_copy: bool,
    },
}

/// The empty result of a read at `offset`. It is small enough to keep between fetches.
#[derive(Clone, Copy, Debug)]
pub(super) struct LogEnd {
    pub(super) offset: i64,
    high_watermark: i64,
    last_stable_offset: i64,
    log_start_offset: i64,
}

impl From<LogEnd> for PartitionRead {
    fn from(read: LogEnd) -> PartitionRead {
        PartitionRead {
            high_watermark: read.high_watermark,
            last_stable_offset: read.last_stable_offset,
            log_start_offset: read.log_start_offset,
            ..PartitionRead::refused(ErrorCode::None)
        }
    }
}

impl PartitionRead {
    #[inline]
    pub fn refused(code: ErrorCode) -> PartitionRead {
        PartitionRead {
            code,
            high_watermark: -1,
            last_stable_offset: -1,
            log_start_offset: -1,
            records: Vec::new(),
            bytes: 0,
            counted: None,
            aborted: Vec::new(),
            preferred_replica: None,
            diverging: None,
            growth_bytes: 0,
            purge: None,
            has_backlog: false,
            watched_from: None,
            is_withheld: false,
            remote: None,
        }
    }

    /// Replaces the result by an error, because this leader's high watermark may be lower than the previous
    /// leader's.
    pub fn withhold(&mut self) {
        let refused = PartitionRead::refused(ErrorCode::OffsetNotAvailable);
        *self = PartitionRead {
            is_withheld: true,
            ..refused
        };
    }

    /// The client gets the partition's offsets, and its records later.
    pub fn remove_records(&mut self) {
        self.records.clear();
        self.aborted.clear();
        self.bytes = 0;
    }

    /// The client gets the first `bytes` of the records, and the others later. Those must begin with a batch in memory.
    pub fn keep_bytes(&mut self, bytes: u32) {
        if bytes == 0 {
            return self.remove_records();
        }
        let (mut left, mut kept_count) = (bytes as usize, 0);
        for chunk in &mut self.records {
            kept_count += usize::from(left > 0);
            if let SendChunk::Bytes(batches) = chunk
                && left < batches.len()
            {
                if let Some((header, (offsets, _))) =
                    BatchHeader::peek(&batches[left..]).zip(self.counted.as_mut())
                {
                    offsets.end = header.base_offset().0;
                }
                batches.truncate(left);
                break;
            }
            left = left.saturating_sub(chunk.len());
        }
        self.records.truncate(kept_count);
        self.bytes = bytes;
    }

    /// Whether the client should get the result now instead of after `max_wait`. A backlog does not wait for `min_bytes`: whole batches
    /// rarely fill a limit exactly, and no new record would enlarge the result. As in Kafka, remote records do not wait either.
    #[inline]
    pub fn is_urgent(&self) -> bool {
        self.code != ErrorCode::None
            || self.diverging.is_some()
            || self.preferred_replica.is_some()
            || ((self.has_backlog || self.remote.is_some()) && self.bytes > 0)
    }

    fn take_records(&mut self, partition: &Partition, from: Offset, slice: ReadSlice) {
        self.counted = (slice.bytes > 0).then(|| (from.0..slice.next_offset.0, partition.sent.clone()));
        (self.records, self.bytes) = (slice.pieces, slice.bytes);
    }

    pub(super) fn log_end(&self) -> Option<LogEnd> {
        Some(LogEnd {
            offset: self.watched_from?,
            high_watermark: self.high_watermark,
            last_stable_offset: self.last_stable_offset,
            log_start_offset: self.log_start_offset,
        })
    }

    pub fn is_loading(&self) -> bool {
        matches!(self.remote, Some(RemoteState::Loading))
    }

    /// Counts the records as sent, and prepares them for that. Call it when no more records are removed.
    #[inline]
    pub fn hand_out(&mut self) {
        let Some((offsets, sent)) = self.counted.take().filter(|_| self.bytes > 0) else {
            return;
        };
        sent.count(self.bytes, offsets.end - offsets.start);
        if let Some(RemoteState::Read { counters, needs_copy }) = &self.remote {
            remote::count_sent(counters, self.bytes);
            if *needs_copy {
                remote::copy(&mut self.records);
            }
        }
    }
}

/// Reads, and registers the waiter in the same step, so that no append is missed between the two. `tier` is the remote part of the log,
/// if the offset is in it.
pub fn read_here(
    partition: &Partition,
    spec: &FetchSpec,
    bounds: &FetchBounds,
    waiter: Arc<FetchWaiter>,
    closer: Option<i32>,
    read_from: ReadFrom,
    tier: Option<RemoteTier>,
) -> Result<PartitionRead, Absent> {
    let ours = partition.leader_epoch();
    if let Err(code) = check_leader_epoch(spec.current_leader_epoch, ours) {
        return Ok(PartitionRead::refused(code));
    }
    let log = &partition.log;
    let mut read = PartitionRead {
        high_watermark: log.high_watermark().0,
        last_stable_offset: log.last_stable_offset().0,
        log_start_offset: log.start_offset().0,
        ..PartitionRead::refused(ErrorCode::None)
    };
    let last_epoch = LeaderEpoch(spec.last_fetched_epoch);
    match diverging_from(partition, last_epoch, Offset(spec.fetch_offset)) {
        Ok(None) => {}
        Ok(_) if partition.lags_behind(Offset(spec.fetch_offset)) && partition.is_epoch_open(last_epoch) => {}
        Ok(diverging) => return Ok(PartitionRead { diverging, ..read }),
        Err(code) => return Ok(PartitionRead { code, ..read }),
    }
    if closer.is_some() {
        read.preferred_replica = closer;
        return Ok(read);
    }
    let (below, end) = match bounds.read_committed {
        true => (log.last_stable_offset(), ReadableEnd::LastStableOffset),
        false if planted::is(Bug::ReadPastHighWatermark) => (log.end_offset(), ReadableEnd::HighWatermark),
        false => (log.high_watermark(), ReadableEnd::HighWatermark),
    };
    let max_bytes = bounds.max_bytes.min(u32::try_from(spec.max_bytes).unwrap_or(0));
    let mut from = Offset(spec.fetch_offset);
    if is_unsettled(partition, from) {
        read.is_withheld = true;
        partition.watch(waiter, end);
        return Ok(read);
    }
    if let Some(tier) = tier {
        match tier.read(&bounds.reader, from..below, max_bytes, Some(&waiter)) {
            Ok(RemoteRead::Local(offset)) => from = offset,
            Ok(RemoteRead::Loading) => {
                partition.watch_during_download(waiter);
                read.remote = Some(RemoteState::Loading);
                return Ok(read);
            }
            Ok(RemoteRead::Records(records)) => {
                read.take_records(partition, from, records.slice);
                read.remote = Some(RemoteState::Read {
                    counters: tier.counters,
                    needs_copy: records.needs_copy,
                });
                if bounds.read_committed {
                    read.aborted = records.aborted;
                }
                if read.bytes == 0 {
                    partition.watch(waiter, end);
                }
                return Ok(read);
            }
            // The reader has logged it.
            Err(error) => {
                return Ok(PartitionRead {
                    code: error.code(),
                    ..read
                });
            }
        }
    }
    let slice = log
        .read_preferring(
            bounds.prefer,
            read_from,
            from..below,
            max_bytes,
            bounds.at_least_one,
        )
        .and_then(|slice| {
            log.note_read(&bounds.reader, from..slice.next_offset);
            let aborted = if bounds.read_committed && slice.bytes > 0 {
                log.aborted_transactions(from, slice.next_offset)?
            } else {
                Vec::new()
            };
            Ok((slice, aborted))
        });
    match slice {
        Ok((slice, aborted)) => {
            let next_offset = slice.next_offset;
            read.has_backlog = next_offset < below;
            read.take_records(partition, from, slice);
            read.aborted = aborted;
            let is_at_end = !read.has_backlog && !is_unsettled(partition, next_offset);
            read.watched_from = is_at_end.then_some(next_offset.0);
            if !read.is_urgent() {
                partition.watch(waiter, end);
            }
        }
        Err(ReadError::Absent(absent)) => return Err(absent),
        // The consumer has read further on the source. With an error, it would reset its position.
        Err(ReadError::OffsetOutOfRange { .. }) if partition.lags_behind(from) => {
            partition.watch(waiter, end)
        }
        Err(ReadError::OffsetOutOfRange { .. }) => read.code = ErrorCode::OffsetOutOfRange,
        Err(error) => {
            tracing::error!(topic = %partition.topic, partition = partition.id.partition.0, %error, "cannot read records");
            read.code = match error {
                // Consumers stop with an error that names the offset, and can seek past it. They would retry
                // a storage error forever, so they get that only while another replica may take over.
                ReadError::Damaged { .. } if !partition.expects_repair() => ErrorCode::CorruptMessage,
                _ => ErrorCode::KafkaStorageError,
            };
        }
    }
    Ok(read)
}

/// Whether a new leader may still have a lower high watermark than its predecessor. A reader at that offset
/// waits, because it would take it for the end of the log (KIP-207 does this for ListOffsets).
fn is_unsettled(partition: &Partition, from: Offset) -> bool {
    let known = partition.log.high_watermark();
    let is_settled = partition
        .leading(|leader| leader.is_alone() || leader.epoch_start() <= known)
        .unwrap_or(true);
    !is_settled && from >= known && from <= partition.log.end_offset()
}

/// The client names the epoch of its last record. If that epoch ended here below the client's offset, the
/// client has records that our log lacks, and must truncate. If our log does not know the epoch, it cannot
/// say where to truncate. As in Kafka, the offset is then out of range. The answer (-1, -1) would mean "no
/// divergence", and the client would ask forever.
pub fn diverging_from(
    partition: &Partition,
    last_epoch: LeaderEpoch,
    offset: Offset,
) -> Result<Option<(i32, i64)>, ErrorCode> {
    if !last_epoch.is_some() {
        return Ok(None);
    }
    match partition.end_of_epoch(last_epoch) {
        None => Err(ErrorCode::OffsetOutOfRange),
        Some(_) if offset < partition.log.start_offset() => Err(ErrorCode::OffsetOutOfRange),
        Some((epoch, end)) if epoch < last_epoch || end < offset => Ok(Some((epoch.0, end.0))),
        Some(_) => Ok(None),
    }
}
