//! The handle to one partition's log.

use std::cell::RefCell;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use bytes::BytesMut;
use reactor::OutlinedDrop;
use reactor::sync::Notify;
use uuid::Uuid;

use super::append::{AppendContext, AppendError, Appended};
use super::config::LogConfig;
use super::fault::DiskFault;
use super::read::{Prefer, ReadError};
use super::state::State;
use super::time_lookup::TimestampOffset;
use crate::batch::{self, BatchError, BatchInfo, InnerCheck, Limits, Origin, TimestampRule};
use crate::cache::{ReadSlice, Span};
use crate::format::{FileKind, FileName, Suffix};
use crate::journal::Backlog;
use crate::planted::{self, Bug};
use crate::segment::{ReadFrom, is_disk_failure};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

/// One partition's log. Cheap to clone; all clones share the same log. Belongs to one shard: not `Send`.
///
/// Contract with the shard:
/// - call [`Log::append`] in the order that the records must have, then await [`Log::commit`] before answering;

/// - after a commit, call [`Log::set_high_watermark`]: the log never moves it by itself;

/// - call [`Log::maintain`] about every second, [`Log::apply_retention`] and [`Log::compact`] less often;

/// - before the process ends, call [`Log::close`], so that the next start need not read the log.
#[derive(Clone)]
pub struct Log {
    pub(crate) inner: Rc<Inner>,
}

pub(crate) struct Inner {
    /// Never borrowed across an await.
    pub(crate) state: OutlinedDrop<RefCell<State>>,
    /// Notified after every sync, successful or not.
    pub(crate) synced: Notify,
}

/// A producer, as DescribeProducers reports it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ProducerInfo {
    pub producer_id: ProducerId,
    pub epoch: ProducerEpoch,
    pub last_sequence: Sequence,
    pub last_timestamp: Timestamp,
    pub coordinator_epoch: i32,
    pub current_transaction_start: Option<Offset>,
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

/// Why records cannot be deleted.
#[derive(Clone, Debug, thiserror::Error)]
pub enum DeleteRecordsError {
    #[error(transparent)]
    Offline(#[from] DiskFault),
    #[error("{partition}: records below {found} cannot be deleted, the high watermark is {high_watermark}")]
    AboveHighWatermark {
        partition: Arc<str>,
        high_watermark: Offset,
        found: Offset,
    },
}

impl Log {
    pub(crate) fn from_state(state: State) -> Log {
        Log {
            inner: Rc::new(Inner {
                state: RefCell::new(state).into(),
                synced: Notify::new(),
            }),
        }
    }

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
        let appended = self.inner.state.borrow_mut().append(batch, info, context);
        self.inner.switch_if_due();
        let appended = appended?;
        let (is_flush_due, is_cached) = {
            let mut state = self.inner.state.borrow_mut();
            self.inner.tell_journal(&mut state);
            let unsynced = state.end_offset.0 - state.flush.recovery_point().0;
            let is_flush_due = std::mem::take(&mut state.follow_ups.is_flush_due);
            let is_flush_due =
                is_flush_due || unsynced >= state.config.flush_messages || state.flush.has_many_closed();
            (is_flush_due, state.cached.has_unreported())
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
        let state = self.inner.state.borrow();
        state
            .journal
            .as_ref()
            .is_none_or(|port| port.journal.admits_at_once())
    }

    /// Waits until the disk has room in its queue for a batch of this connection. Its batches get their turns in the order of the first
    /// polls, over all logs of this shard in the directory. The result is that of [`Log::backlog`].
    pub async fn admitted(&self, connection: u64, batch_bytes: usize) -> Backlog {
        let (port, needs_sync) = {
            let state = self.inner.state.borrow();
            (state.journal.clone(), !state.is_content_with_page_cache())
        };
        match port.filter(|port| needs_sync || port.journal.has_waiting_batches(connection)) {
            Some(port) => port.journal.admitted(connection, batch_bytes).await,
            None => Backlog::default(),
        }
    }

    /// Counts a batch for [`Log::admitted`], unless the page cache suffices for it. Keep the result until the batch's commit has ended.
    #[inline]
    pub fn backlog(&self, batch_bytes: usize) -> Backlog {
        let state = self.inner.state.borrow();
        let port = state
            .journal
            .as_ref()
            .filter(|_| !state.is_content_with_page_cache());
        port.map(|port| port.journal.backlog(batch_bytes))
            .unwrap_or_default()
    }

    /// Reads whole batches of one segment and of memory, from the one that holds `from` on. Returns at most `max_bytes`, and only
    /// records below `below` (the high watermark, or the last stable offset). With `at_least_one`, the first batch is
    /// returned even if it alone is larger.
    pub fn read(
        &self,
        from: Offset,
        max_bytes: u32,
        below: Offset,
        at_least_one: bool,
    ) -> Result<ReadSlice, ReadError> {
        self.read_within(ReadFrom::Disk, from, max_bytes, below, at_least_one)
    }

    /// Like [`Log::read`], but `read_from` can forbid waiting for the disk.
    ///
    /// # Errors
    /// [`ReadError::Absent`] if a header or an index entry is not in the page cache: fetch it, then read again.
    pub fn read_within(
        &self,
        read_from: ReadFrom,
        from: Offset,
        max_bytes: u32,
        below: Offset,
        at_least_one: bool,
    ) -> Result<ReadSlice, ReadError> {
        let mut state = self.inner.state.borrow_mut();
        let span = Span {
            from,
            max_bytes,
            below,
            at_least_one,
        };
        state.read(Prefer::Memory, span, read_from)
    }

    /// [`Log::read_within`] with a choice of the source.
    pub fn read_preferring(
        &self,
        prefer: Prefer,
        read_from: ReadFrom,
        offsets: std::ops::Range<Offset>,
        max_bytes: u32,
        at_least_one: bool,
    ) -> Result<ReadSlice, ReadError> {
        let span = Span {
            from: offsets.start,
            max_bytes,
            below: offsets.end,
            at_least_one,
        };
        self.inner.state.borrow_mut().read(prefer, span, read_from)
    }

    /// The first local record from log start on whose timestamp is not older than `timestamp`.
    pub fn offset_for_timestamp(&self, timestamp: Timestamp) -> Result<Option<TimestampOffset>, ReadError> {
        self.inner.state.borrow_mut().offset_for_timestamp(timestamp)
    }

    /// The first local record with the greatest timestamp.
    pub fn offset_of_max_timestamp(&self) -> Result<Option<TimestampOffset>, ReadError> {
        self.inner.state.borrow_mut().offset_of_max_timestamp()
    }

    /// Kafka's OffsetForLeaderEpoch: the greatest epoch at or below `epoch`, and its end offset. `None`: unknown epoch.
    pub fn offset_for_leader_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        let state = self.inner.state.borrow();
        state.epochs.end_offset_of(epoch, state.end_offset)
    }

    /// The epoch in which the record at `offset` was written.
    pub fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.inner.state.borrow().epochs.epoch_of(offset)
    }

    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.inner.state.borrow().latest_epoch()
    }

    /// The first offset of the latest epoch. `None` if the log has no epoch.
    pub fn latest_epoch_start(&self) -> Option<Offset> {
        let state = self.inner.state.borrow();
        state.epochs.latest().map(|entry| entry.start_offset)
    }

    /// Records that this broker leads in `epoch` from the end of the log on. Does nothing if the log has that epoch or
    /// a later one. The next commit writes the epoch to the disk.
    pub fn begin_epoch(&self, epoch: LeaderEpoch) {
        let mut state = self.inner.state.borrow_mut();
        if state.latest_epoch().is_some_and(|latest| latest >= epoch) {
            return;
        }
        let end_offset = state.end_offset;
        if state.epochs.assign(epoch, end_offset) {
            state.flush.epochs_changed();
        }
    }

    /// The start of the whole log. The disk may begin later, see [`Log::local_start_offset`].
    #[inline]
    pub fn start_offset(&self) -> Offset {
        self.inner.state.borrow().log_start
    }

    /// Offset of the next record.
    #[inline]
    pub fn end_offset(&self) -> Offset {
        self.inner.state.borrow().end_offset
    }

    /// Everything below is as durable as the topic asks for, and may be acknowledged and read.
    #[inline]
    pub fn committed_offset(&self) -> Offset {
        self.inner.state.borrow().flush.committed()
    }

    /// Everything below is in segment files that are on stable storage. Recovery checks the log from here on.
    pub fn recovery_point(&self) -> Offset {
        self.inner.state.borrow().flush.recovery_point()
    }

    #[inline]
    pub fn high_watermark(&self) -> Offset {
        self.inner.state.borrow().high_watermark
    }

    /// End of the records that `read_committed` consumers may see: the first open transaction, or the high watermark.
    pub fn last_stable_offset(&self) -> Offset {
        self.inner.state.borrow().last_stable_offset()
    }

    /// Everything below has been compacted. Stored in `cleaner-offset-checkpoint`.
    pub fn cleaned_offset(&self) -> Option<Offset> {
        self.inner.state.borrow().compaction.cleaned_to
    }

    /// Moves the high watermark.
    ///
    /// # Panics
    /// If the new value lies outside the log. That is a bug of the caller: consumers would see records that may be
    /// lost.
    pub fn set_high_watermark(&self, high_watermark: Offset) {
        let mut state = self.inner.state.borrow_mut();
        state.high_watermark = high_watermark;
        state.producers.replicated_to(high_watermark);
        state.assert_invariants();
    }

    /// Makes `offset` the start of the log (DeleteRecords). The next [`Log::apply_retention`] removes the files. The
    /// new start survives a crash after [`Log::sync_start`].
    pub fn delete_records_before(&self, offset: Offset) -> Result<Offset, DeleteRecordsError> {
        let log_start = self.follow_log_start(offset)?;
        // Whoever deletes records wants them off the disk, and all earlier ones.
        self.inner.state.borrow_mut().give_up_reuse();
        self.inner.switch_if_due();
        Ok(log_start)
    }

    /// Moves the log start of a follower to its leader's, `offset`. Retention is the usual cause, so segment
    /// reuse continues.
    pub fn follow_log_start(&self, offset: Offset) -> Result<Offset, DeleteRecordsError> {
        let mut state = self.inner.state.borrow_mut();
        state.check_online()?;
        if offset > state.high_watermark {
            return Err(DeleteRecordsError::AboveHighWatermark {
                partition: state.partition.clone(),
                high_watermark: state.high_watermark,
                found: offset,
            });
        }
        state.advance_log_start(offset);
        Ok(state.log_start)
    }

    /// Closes the active segment if it is older than `segment.ms`. Returns whether it did.
    pub fn roll_if_due(&self, now: Timestamp) -> Result<bool, DiskFault> {
        let mut state = self.inner.state.borrow_mut();
        state.check_online()?;
        match state.roll_if_due(now) {
            Ok(is_rolled) => Ok(is_rolled),
            // The old segment stays active, and the next call tries again.
            Err(error) if !is_disk_failure(&error) => Ok(false),
            Err(error) => Err(state.fail("roll", error)),
        }
    }

    /// Closes the active segment unless it is empty. Returns the base offset of the segment that is active then. Waits
    /// for a direct write to the old one, and for a truncation.
    pub async fn roll(&self, now: Timestamp) -> Result<Offset, DiskFault> {
        let active = self.inner.state.borrow().active.segment.base_offset;
        loop {
            let synced = self.inner.synced.notified();
            {
                let mut state = self.inner.state.borrow_mut();
                state.check_online()?;
                let base_offset = state.active.segment.base_offset;
                if base_offset != active || base_offset == state.end_offset && state.active.reused.is_some() {
                    return Ok(base_offset);
                }
                if !state.is_active_file_taken() {
                    let end_offset = state.end_offset;
                    return match state.roll_at(end_offset, now) {
                        Ok(()) => Ok(state.active.segment.base_offset),
                        Err(error) => Err(state.refuse("roll", error)),
                    };
                }
                // The next write may begin before this task gets its turn.
                state.active.is_roll_due = true;
            }
            self.inner.switch_if_due();
            synced.await;
        }
    }

    /// Does the work that is due by time: rolls the segment, syncs by `flush.ms`, closes idle files, frees spares.
    pub fn maintain(&self, now: Timestamp) -> Result<(), DiskFault> {
        self.roll_if_due(now)?;
        self.flush_if_due(now);
        self.inner.state.borrow_mut().close_idle_files(reactor::now());
        self.inner.state.borrow_mut().review_reuse(reactor::now());
        self.inner.switch_if_due();
        Ok(())
    }

    /// Removes the producers of the cluster from which the log was restored or mirrored: their ids are below `id`, and their records
    /// are before `epoch`. A producer of this cluster may have the same id, and its first records would count as duplicates.
    pub fn forget_restored_producers(&self, id: ProducerId, epoch: LeaderEpoch) {
        let mut state = self.inner.state.borrow_mut();
        let offset = state.start_of_epoch(epoch);
        state.producers.forget_before(id, offset);
    }

    /// Removes producers that have been idle for `producer.id.expiration.ms`.
    pub fn expire_producers(&self, now: Timestamp) {
        let mut state = self.inner.state.borrow_mut();
        let expiration_ms = state.config.producer_id_expiration_ms;
        let earliest = state.config.clock.earliest(now);
        state.producers.expire(earliest, expiration_ms);
    }

    /// Closes every file that has nothing to sync. The next read or write opens it again (3 us). For a process that
    /// runs short of descriptors.
    pub fn release_files(&self) {
        self.inner.state.borrow_mut().release_files();
    }

    /// Whether records of this producer and epoch belong to an open transaction.
    pub fn has_open_transaction(&self, id: ProducerId, epoch: ProducerEpoch) -> bool {
        self.inner
            .state
            .borrow()
            .producers
            .has_open_transaction(id, epoch)
    }

    pub fn has_producer(&self, id: ProducerId) -> bool {
        self.inner.state.borrow().producers.get(id).is_some()
    }

    /// Whether a later coordinator has ended a transaction of this producer.
    pub fn had_later_coordinator(&self, producer: ProducerId, coordinator_epoch: i32) -> bool {
        let state = self.inner.state.borrow();
        state.producers.had_later_coordinator(producer, coordinator_epoch)
    }

    pub fn producers(&self) -> Vec<ProducerInfo> {
        let state = self.inner.state.borrow();
        let rows = state.producers.iter().map(|(producer_id, entry)| ProducerInfo {
            producer_id,
            epoch: entry.epoch,
            last_sequence: entry.last_sequence(),
            last_timestamp: entry.last_timestamp,
            coordinator_epoch: entry.coordinator_epoch,
            current_transaction_start: entry.current_transaction_start,
        });
        rows.collect()
    }

    /// Size of the local segments.
    pub fn size_bytes(&self) -> u64 {
        self.inner.state.borrow().size_bytes()
    }

    pub fn segment_count(&self) -> usize {
        self.inner.state.borrow().closed.len() + 1
    }

    /// Files that this log holds open: the active segment's, and those of closed segments in use.
    pub fn open_file_count(&self) -> usize {
        let state = self.inner.state.borrow();
        state
            .closed
            .values()
            .chain([&state.active.segment])
            .filter(|segment| segment.is_open())
            .count()
    }

    pub fn config(&self) -> Rc<LogConfig> {
        self.inner.state.borrow().config.clone()
    }

    /// Applies a new configuration from the next append on. Without tiered storage, the log start rises to the local log start.
    pub fn set_config(&self, config: Rc<LogConfig>) {
        let mut state = self.inner.state.borrow_mut();
        state.config = config;
        state.end_tiering_if_off();
    }

    /// The topic id of `partition.metadata`, if the directory has one.
    pub fn topic_id(&self) -> Option<Uuid> {
        self.inner.state.borrow().topic_id
    }

    /// `topic-partition`.
    pub fn partition(&self) -> Arc<str> {
        self.inner.state.borrow().partition.clone()
    }

    pub fn dir(&self) -> PathBuf {
        self.inner.state.borrow().dir.clone()
    }

    /// Why the log is offline, if it is.
    pub fn fault(&self) -> Option<DiskFault> {
        self.inner.state.borrow().fault.clone()
    }
}

impl Inner {
    /// Registers the log with the journal if it has new data to sync or to write.
    pub(super) fn tell_journal(self: &Rc<Self>, state: &mut State) {
        let Some(port) = &state.journal else { return };
        if std::mem::take(&mut state.follow_ups.is_newly_dirty) {
            port.journal.note_dirty(Rc::<Inner>::downgrade(self));
        }
        if std::mem::take(&mut state.follow_ups.is_newly_unwritten) {
            port.journal.note_unwritten(Rc::<Inner>::downgrade(self));
        }
    }
}

impl State {
    /// Marks the snapshot of a removed segment as deleted. Returns its new path.
    pub(crate) fn discard_snapshot(&mut self, offset: Offset) -> Option<PathBuf> {
        if !self.snapshots.remove_unless_newest(offset) {
            return None;
        }
        let path = FileKind::ProducerSnapshot.path(&self.dir, offset);
        let gone = FileName::new(offset, FileKind::ProducerSnapshot, Suffix::Deleted).in_dir(&self.dir);
        reactor::disk::rename(&path, &gone).ok().map(|()| gone)
    }
}
