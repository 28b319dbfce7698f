//! Appends batches: the part of a produce request that must run in order.
//!
//! Cost of a batch: one hash lookup if it has a producer id, one copy into the journal's group, and a share of a later
//! write to the segment. Every `index.interval.bytes`, two pushes to a vector come on top. A large batch is not copied
//! for the journal. Without a journal, the batch costs a `pwrite` of the buffer it arrived in. Appending does not sync;
//! see `commit`.

use std::io;
use std::sync::Arc;

use bytes::BytesMut;
use thiserror::Error;

use crate::batch::{
    self, Batch, BatchError, BatchInfo, InnerCheck, Limits, Origin, TimestampRule, TimestampType, assign,
    set_log_append_time, set_max_timestamp,
};
use crate::format::{AbortedTransaction, coordinator_epoch, transaction_index};
use crate::journal::Backlog;
use crate::log::handle::Log;
use crate::log::health::DiskFault;
use crate::log::state::State;
use crate::planted::{self, Bug};
use crate::producers::{ProducerBatch, ProducerError, Verdict};
use crate::segment::{is_disk_failure, is_disk_full};
use types::{LeaderEpoch, Offset, Timestamp};

/// Details of an append that are not in the batch.
#[derive(Copy, Clone, Debug)]
pub struct AppendContext {
    /// Epoch in which this broker leads the partition. Under `Origin::Replication`, the batch keeps its own epoch.
    pub leader_epoch: LeaderEpoch,
    pub origin: Origin,
    pub now: Timestamp,
}

/// The place of a batch in the log.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Appended {
    pub base_offset: Offset,
    pub last_offset: Offset,
    /// `NONE` unless the topic has `message.timestamp.type=LogAppendTime`.
    pub log_append_time: Timestamp,
    pub log_start_offset: Offset,
    /// The log already had the batch. The offsets are those of the first append. If these are forgotten, the base offset is `NONE`,
    /// and the last offset may be a later one.
    pub duplicate: bool,
}

impl Appended {
    /// Offset to [`Log::commit`] before the producer is answered. Duplicates need it too: the first copy may not
    /// be on the disk yet.
    pub fn commit_offset(&self) -> Offset {
        if self.duplicate && planted::is(Bug::DuplicateNotCommitted) {
            return Offset::ZERO;
        }
        self.last_offset.next()
    }
}

/// Why a batch was not appended. The log is unchanged, except after `Offline`.
#[derive(Clone, Debug, Error)]
pub enum AppendError {
    #[error(transparent)]
    Offline(#[from] DiskFault),
    #[error("{partition} at offset {offset}: {source}")]
    Producer {
        partition: Arc<str>,
        offset: Offset,
        source: ProducerError,
    },
    #[error("{partition}: batch of {size_bytes} bytes, a segment holds {segment_bytes}")]
    LargerThanSegment {
        partition: Arc<str>,
        size_bytes: u64,
        segment_bytes: u64,
    },
    #[error("{partition}: batch has base offset {found}, expected at least {expected}")]
    UnexpectedOffset {
        partition: Arc<str>,
        expected: Offset,
        found: Offset,
    },
    #[error("{partition} at offset {offset}: leader epoch {found}, the log has {expected}")]
    StaleEpoch {
        partition: Arc<str>,
        offset: Offset,
        expected: LeaderEpoch,
        found: LeaderEpoch,
    },
    /// The leader of a mirror needs a higher epoch first.
    #[error(
        "{partition} at offset {offset}: the source's leader epoch {found} has reached the mirror's, {own}"
    )]
    EpochAhead {
        partition: Arc<str>,
        offset: Offset,
        own: LeaderEpoch,
        found: LeaderEpoch,
    },
    /// Retriable. Reads and deletes still work, and appends work again once there is room.
    #[error("{partition} at offset {offset}: no space left for {size_bytes} bytes")]
    DiskFull {
        partition: Arc<str>,
        offset: Offset,
        size_bytes: u64,
    },
    /// Retriable too: descriptors or memory are short, or an operator must repair a file. Existing records stay
    /// readable.
    #[error("{partition} at offset {offset}: {operation}: {source}")]
    Refused {
        partition: Arc<str>,
        offset: Offset,
        operation: &'static str,
        source: Arc<io::Error>,
    },
}

/// A follower only checks that a batch is intact. The topic's limits may have changed since the leader accepted it.
const REPLICATED: Limits = Limits {
    max_batch_bytes: usize::MAX,
    max_decompressed_bytes: batch::MAX_DECOMPRESSED_BYTES,
    max_records: i32::MAX,
    require_keys: false,
    timestamp: TimestampRule::ANY,
    origin: Origin::Replication,
    inner: InnerCheck::HeaderOnly,
};

/// Why a follower did not append a batch of its leader.
#[derive(Clone, Debug, thiserror::Error)]
pub enum FollowerAppendError {
    /// The batch was damaged in transit or on the leader's disk.
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error(transparent)]
    Append(#[from] AppendError),
}

impl Log {
    /// Appends one validated batch at the end and returns its place. Synchronous: records have the order of the calls.
    /// Changes the bytes in place: offset, epoch, and timestamps if `message.timestamp.type` asks for it.
    ///
    /// The batch is not durable yet; see [`Log::commit`].
    pub fn append(
        &self,
        batch: BytesMut,
        info: &BatchInfo,
        context: &AppendContext,
    ) -> Result<Appended, AppendError> {
        let mut wants_sync = false;
        let appended = self.state_mut().append(batch, info, context, &mut wants_sync);
        self.inner.switch_if_due();
        let appended = appended?;
        let (is_flush_due, is_cached) = {
            let mut state = self.state_mut();
            state.tell_journal(&self.inner);
            let unsynced = state.end_offset().0 - state.flush.recovery_point().0;
            let is_flush_due =
                wants_sync || unsynced >= state.config.flush_messages || state.flush.has_many_closed();
            (is_flush_due, state.recent.has_unreported())
        };
        if is_cached {
            self.inner.report_cached();
        }
        if is_flush_due {
            self.request_flush();
        }
        Ok(appended)
    }

    /// Appends one batch with the offsets, epoch and bytes that the leader has. Offsets before it may be missing, where
    /// compaction removed records of the leader.
    pub fn append_as_follower(
        &self,
        batch: BytesMut,
        now: Timestamp,
    ) -> Result<Appended, FollowerAppendError> {
        let mut info = batch::validate(&batch, &REPLICATED)?;
        if planted::is(Bug::ProducersNotFollowed) {
            info.producer = None;
        }
        let context = AppendContext {
            leader_epoch: LeaderEpoch::NONE,
            origin: Origin::Replication,
            now,
        };
        Ok(self.append(batch, &info, &context)?)
    }

    /// Whether a producer's batch may be appended without [`Log::admitted`].
    #[inline]
    pub fn admits_at_once(&self) -> bool {
        let state = self.state();
        state.journal.as_ref().is_none_or(|port| port.admits_at_once())
    }

    /// Waits until the disk has room in its queue for a batch of this connection. Its batches get their turns in the order of the first
    /// polls, over all logs of this shard in the directory. The result is that of [`Log::backlog`].
    pub async fn admitted(&self, connection: u64, batch_bytes: usize) -> Backlog {
        let (port, needs_sync) = {
            let state = self.state();
            (
                state.journal.as_deref().cloned(),
                !state.is_content_with_page_cache(),
            )
        };
        match port.filter(|port| needs_sync || port.has_waiting_batches(connection)) {
            Some(port) => port.admitted(connection, batch_bytes).await,
            None => Backlog::default(),
        }
    }

    /// Counts a batch for [`Log::admitted`], unless the page cache suffices for it. Keep the result until the batch's commit has ended.
    #[inline]
    pub fn backlog(&self, batch_bytes: usize) -> Backlog {
        let state = self.state();
        let port = state
            .journal
            .as_ref()
            .filter(|_| !state.is_content_with_page_cache());
        port.map(|port| port.backlog(batch_bytes)).unwrap_or_default()
    }
}

impl State {
    /// Sets `wants_sync` if the tail has enough bytes for a direct write.
    fn append(
        &mut self,
        batch: BytesMut,
        info: &BatchInfo,
        context: &AppendContext,
        wants_sync: &mut bool,
    ) -> Result<Appended, AppendError> {
        let mut buffer = batch;
        let batch = &mut buffer[..];
        self.check_online()?;
        let size_bytes = batch.len() as u64;
        debug_assert_eq!(
            info.size_bytes as u64, size_bytes,
            "the batch that was validated is the one appended"
        );
        let (base_offset, leader_epoch) = self.place(batch, context)?;
        let last_offset = base_offset.saturating_add(info.last_offset_delta.into());
        let log_append_time = match (context.origin, self.config.message_timestamp_type) {
            (Origin::Replication, _) | (_, TimestampType::CreateTime) => Timestamp::NONE,
            (_, TimestampType::LogAppendTime) => self.config.clock.latest(context.now),
        };
        if let Some(duplicate) = self.check_producer(info, context.origin, base_offset)? {
            return Ok(duplicate);
        }
        // Followers accept every batch that the leader accepted, even if `segment.bytes` was lowered since.
        if size_bytes > u64::from(self.config.segment_bytes) && context.origin != Origin::Replication {
            return Err(AppendError::LargerThanSegment {
                partition: self.partition.clone(),
                size_bytes,
                segment_bytes: self.config.segment_bytes.into(),
            });
        }

        // The batch has passed its checks, so its header may be changed now.
        let mut max_timestamp = info.max_timestamp;
        if context.origin != Origin::Replication {
            if log_append_time.is_some() {
                set_log_append_time(batch, log_append_time);
                max_timestamp = log_append_time;
            } else if info.max_timestamp_differs {
                set_max_timestamp(batch, info.max_timestamp);
            }
            assign(batch, base_offset, leader_epoch);
        }
        if context.origin == Origin::Client {
            self.check_free_space(size_bytes)?;
        }
        self.roll_for(base_offset, last_offset, max_timestamp, size_bytes, context.now)
            .map_err(|error| self.append_failed("create segment", error, size_bytes))?;
        let marker = self.marker_of(batch, info);
        let aborted = self.aborted_by(batch, info, last_offset);
        // Write the index entry before the marker. A marker without an entry would show aborted records to readers of
        // committed records. An entry without a marker is removed below, or by the next start.
        if let Some(aborted) = &aborted {
            self.note_aborted(aborted)
                .map_err(|error| self.append_failed("write transaction index", error, size_bytes))?;
        }
        self.recent
            .readers
            .note_append(context.origin, self.end_offset(), reactor::now);
        let stored = self.store(buffer.freeze(), base_offset, last_offset.next());
        if stored.is_err()
            && aborted.is_some()
            && let Err(error) = self.transactions.pop(&self.segments)
        {
            return Err(self.fail("take back from transaction index", error).into());
        }
        let stored = stored?;
        self.segments.note_append(size_bytes, last_offset, max_timestamp);
        if !planted::is(Bug::EpochsNotFollowed) && self.epochs.assign(leader_epoch, base_offset) {
            self.flush.epochs_changed();
        }
        self.record_producer(marker, info, base_offset, last_offset, max_timestamp, context.now);
        self.flush.note_append(context.now);
        *wants_sync = stored.wants_sync;
        match stored.sequence {
            Some(sequence) => self.flush.note_journaled(sequence),
            None => self.flush.note_unjournaled(self.end_offset()),
        }
        if self.is_content_with_page_cache() {
            self.flush.note_committed(self.end_offset());
        }
        Ok(Appended {
            base_offset,
            last_offset,
            log_append_time,
            log_start_offset: self.offsets.log_start(),
            duplicate: false,
        })
    }

    /// Base offset and epoch for the batch. A replicated batch keeps those that its leader assigned.
    fn place(&self, batch: &[u8], context: &AppendContext) -> Result<(Offset, LeaderEpoch), AppendError> {
        let (base_offset, leader_epoch) = match (context.origin, Batch::only(batch)) {
            (Origin::Replication, Ok(batch)) => (batch.base_offset(), batch.leader_epoch()),
            _ => (self.end_offset(), context.leader_epoch),
        };
        if base_offset < self.end_offset() {
            return Err(AppendError::UnexpectedOffset {
                partition: self.partition.clone(),
                expected: self.end_offset(),
                found: base_offset,
            });
        }
        match self.latest_epoch() {
            Some(expected) if leader_epoch.is_some() && leader_epoch < expected => {
                Err(AppendError::StaleEpoch {
                    partition: self.partition.clone(),
                    offset: base_offset,
                    expected,
                    found: leader_epoch,
                })
            }
            _ => Ok((base_offset, leader_epoch)),
        }
    }

    /// Returns the answer for a duplicate.
    fn check_producer(
        &self,
        info: &BatchInfo,
        origin: Origin,
        offset: Offset,
    ) -> Result<Option<Appended>, AppendError> {
        let Some(producer) = &info.producer else {
            return Ok(None);
        };
        let duplicate = |base_offset, last_offset, timestamp| Appended {
            base_offset,
            last_offset,
            log_append_time: match self.config.message_timestamp_type {
                TimestampType::CreateTime => Timestamp::NONE,
                TimestampType::LogAppendTime => timestamp,
            },
            log_start_offset: self.offsets.log_start(),
            duplicate: true,
        };
        let (producers, is_transactional) = (&self.producers, info.is_transactional);
        match producers.check(producer, is_transactional, info.is_control, origin) {
            Ok(Verdict::Append) => Ok(None),
            Ok(Verdict::Duplicate(batch)) => Ok(Some(duplicate(
                batch.first_offset(),
                batch.last_offset,
                batch.timestamp,
            ))),
            Err(source) => match producers.stored_before(producer, is_transactional, info.max_timestamp) {
                Some(end) if origin == Origin::Client => {
                    let last_offset = end.saturating_add(-1);
                    Ok(Some(duplicate(Offset::NONE, last_offset, Timestamp::NONE)))
                }
                Some(_) | None => Err(AppendError::Producer {
                    partition: self.partition.clone(),
                    offset,
                    source,
                }),
            },
        }
    }

    /// Coordinator epoch of the marker in a control batch.
    fn marker_of(&self, batch: &[u8], info: &BatchInfo) -> Option<Option<i32>> {
        info.is_control.then(|| {
            Batch::only(batch)
                .ok()
                .and_then(|batch| coordinator_epoch(&batch))
        })
    }

    /// The transaction that the batch aborts, if it is an abort marker.
    fn aborted_by(&self, batch: &[u8], info: &BatchInfo, last_offset: Offset) -> Option<AbortedTransaction> {
        let producer = info.producer.filter(|_| info.is_control)?;
        let aborted = self.producers.aborted_by(producer.id, last_offset)?;
        transaction_index::is_abort(batch).then_some(aborted)
    }

    fn record_producer(
        &mut self,
        marker: Option<Option<i32>>,
        info: &BatchInfo,
        base_offset: Offset,
        last_offset: Offset,
        max_timestamp: Timestamp,
        now: Timestamp,
    ) {
        if let Some(producer) = info.producer {
            self.producers.record(&ProducerBatch {
                producer,
                base_offset,
                last_offset,
                max_timestamp,
                now,
                is_transactional: info.is_transactional,
                marker,
            });
        }
        self.producers.advance_to(last_offset.next());
    }

    /// Takes the log offline if the disk failed. Any other error only rejects the append.
    pub(super) fn append_failed(
        &mut self,
        operation: &'static str,
        error: io::Error,
        size_bytes: u64,
    ) -> AppendError {
        if is_disk_failure(&error) {
            return self.fail(operation, error).into();
        }
        if is_disk_full(&error) {
            return self.disk_full(size_bytes);
        }
        self.refused(operation, error)
    }

    pub(in crate::log) fn refused(&self, operation: &'static str, error: io::Error) -> AppendError {
        AppendError::Refused {
            partition: self.partition.clone(),
            offset: self.end_offset(),
            operation,
            source: Arc::new(error),
        }
    }

    pub(super) fn disk_full(&self, size_bytes: u64) -> AppendError {
        AppendError::DiskFull {
            partition: self.partition.clone(),
            offset: self.end_offset(),
            size_bytes,
        }
    }

    /// Writes the entry of an aborted transaction, and hands its file to the next sync.
    fn note_aborted(&mut self, aborted: &AbortedTransaction) -> io::Result<()> {
        let (path, is_new) = self.transactions.push(&self.segments, aborted)?;
        if is_new {
            self.flush.directory_changed();
        }
        if !planted::is(Bug::TransactionIndexNotSynced) {
            self.flush.derived_written(path);
        }
        Ok(())
    }
}
