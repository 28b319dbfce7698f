//! The handle to one partition's log.

use std::cell::{Ref, RefCell, RefMut};
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use reactor::OutlinedDrop;
use reactor::sync::Notify;
use uuid::Uuid;

use super::config::LogConfig;
use super::health::DiskFault;
use super::state::State;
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
    pub(super) fn from_state(state: State) -> Log {
        Log {
            inner: Rc::new(Inner {
                state: RefCell::new(state).into(),
                synced: Notify::new(),
            }),
        }
    }

    #[inline]
    pub(crate) fn state(&self) -> Ref<'_, State> {
        self.inner.state.borrow()
    }

    #[inline]
    pub(crate) fn state_mut(&self) -> RefMut<'_, State> {
        self.inner.state.borrow_mut()
    }

    /// Kafka's OffsetForLeaderEpoch: the greatest epoch at or below `epoch`, and its end offset. `None`: unknown epoch.
    pub fn offset_for_leader_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        let state = self.state();
        state.epochs.end_offset_of(epoch, state.end_offset())
    }

    /// The epoch in which the record at `offset` was written.
    pub fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.state().epochs.epoch_of(offset)
    }

    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.state().latest_epoch()
    }

    /// The first offset of the latest epoch. `None` if the log has no epoch.
    pub fn latest_epoch_start(&self) -> Option<Offset> {
        let state = self.state();
        state.epochs.latest().map(|entry| entry.start_offset)
    }

    /// Records that this broker leads in `epoch` from the end of the log on. Does nothing if the log has that epoch or
    /// a later one. The next commit writes the epoch to the disk.
    pub fn begin_epoch(&self, epoch: LeaderEpoch) {
        let mut state = self.state_mut();
        if state.latest_epoch().is_some_and(|latest| latest >= epoch) {
            return;
        }
        let end_offset = state.end_offset();
        if state.epochs.assign(epoch, end_offset) {
            state.flush.epochs_changed();
        }
    }

    /// The start of the whole log. The disk may begin later, see [`Log::local_start_offset`].
    #[inline]
    pub fn start_offset(&self) -> Offset {
        self.state().offsets.log_start()
    }

    /// Offset of the next record.
    #[inline]
    pub fn end_offset(&self) -> Offset {
        self.state().end_offset()
    }

    /// Everything below is as durable as the topic asks for, and may be acknowledged and read.
    #[inline]
    pub fn committed_offset(&self) -> Offset {
        self.state().flush.committed()
    }

    /// Everything below is in segment files that are on stable storage. Recovery checks the log from here on.
    pub fn recovery_point(&self) -> Offset {
        self.state().flush.recovery_point()
    }

    #[inline]
    pub fn high_watermark(&self) -> Offset {
        self.state().offsets.high_watermark()
    }

    /// End of the records that `read_committed` consumers may see: the first open transaction, or the high watermark.
    pub fn last_stable_offset(&self) -> Offset {
        self.state().last_stable_offset()
    }

    /// Everything below has been compacted. Stored in `cleaner-offset-checkpoint`.
    pub fn cleaned_offset(&self) -> Option<Offset> {
        self.state().compaction.cleaned_to()
    }

    /// Moves the high watermark.
    ///
    /// # Panics
    /// If the new value lies outside the log. That is a bug of the caller: consumers would see records that may be
    /// lost.
    pub fn set_high_watermark(&self, high_watermark: Offset) {
        let mut state = self.state_mut();
        state.offsets.move_high_watermark(high_watermark);
        state.producers.replicated_to(high_watermark);
        state.assert_invariants();
    }

    /// Makes `offset` the start of the log (DeleteRecords). The next [`Log::apply_retention`] removes the files. The
    /// new start survives a crash after [`Log::sync_start`].
    pub fn delete_records_before(&self, offset: Offset) -> Result<Offset, DeleteRecordsError> {
        let log_start = self.follow_log_start(offset)?;
        // Whoever deletes records wants them off the disk, and all earlier ones.
        self.state_mut().give_up_reuse();
        self.inner.switch_if_due();
        Ok(log_start)
    }

    /// Moves the log start of a follower to its leader's, `offset`. Retention is the usual cause, so segment
    /// reuse continues.
    pub fn follow_log_start(&self, offset: Offset) -> Result<Offset, DeleteRecordsError> {
        let mut state = self.state_mut();
        state.check_online()?;
        if offset > state.offsets.high_watermark() {
            return Err(DeleteRecordsError::AboveHighWatermark {
                partition: state.partition.clone(),
                high_watermark: state.offsets.high_watermark(),
                found: offset,
            });
        }
        state.advance_log_start(offset);
        Ok(state.offsets.log_start())
    }

    /// Does the work that is due by time: rolls the segment, syncs by `flush.ms`, closes idle files, frees spares.
    pub fn maintain(&self, now: Timestamp) -> Result<(), DiskFault> {
        self.roll_if_due(now)?;
        self.flush_if_due(now);
        {
            let state = &mut *self.state_mut();
            let is_synced = state.flush.is_clean(state.end_offset());
            state.segments.release_idle(reactor::now(), is_synced);
            state.review_reuse(reactor::now());
        }
        self.inner.switch_if_due();
        Ok(())
    }

    /// Removes the producers of the cluster from which the log was restored or mirrored: their ids are below `id`, and their records
    /// are before `epoch`. A producer of this cluster may have the same id, and its first records would count as duplicates.
    pub fn forget_restored_producers(&self, id: ProducerId, epoch: LeaderEpoch) {
        let mut state = self.state_mut();
        let offset = state.epochs.start_of(epoch, state.end_offset());
        state.producers.forget_before(id, offset);
        state.integrity.forgotten_producers = Some((id, offset));
    }

    /// Removes producers that have been idle for `producer.id.expiration.ms`.
    pub fn expire_producers(&self, now: Timestamp) {
        let mut state = self.state_mut();
        let expiration_ms = state.config.producer_id_expiration_ms;
        let earliest = state.config.clock.earliest(now);
        state.producers.expire(earliest, expiration_ms);
    }

    /// Closes every file that has nothing to sync. The next read or write opens it again (3 us). For a process that
    /// runs short of descriptors.
    pub fn release_files(&self) {
        let mut state = self.state_mut();
        let is_synced = state.flush.is_clean(state.end_offset()) && state.tail().unwritten_bytes() == 0;
        state.segments.release_if(|_| true, is_synced);
    }

    /// Whether records of this producer and epoch belong to an open transaction.
    pub fn has_open_transaction(&self, id: ProducerId, epoch: ProducerEpoch) -> bool {
        self.state().producers.has_open_transaction(id, epoch)
    }

    pub fn has_producer(&self, id: ProducerId) -> bool {
        self.state().producers.get(id).is_some()
    }

    /// Whether a later coordinator has ended a transaction of this producer.
    pub fn had_later_coordinator(&self, producer: ProducerId, coordinator_epoch: i32) -> bool {
        let state = self.state();
        state.producers.had_later_coordinator(producer, coordinator_epoch)
    }

    pub fn producers(&self) -> Vec<ProducerInfo> {
        let state = self.state();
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
        self.state().segments.size_bytes()
    }

    pub fn segment_count(&self) -> usize {
        self.state().segments.closed().len() + 1
    }

    /// Files that this log holds open: the active segment's, and those of closed segments in use.
    pub fn open_file_count(&self) -> usize {
        let state = self.state();
        let all = state.segments.closed().values().chain([&*state.segments.active]);
        all.filter(|segment| segment.is_open()).count()
    }

    pub fn config(&self) -> Rc<LogConfig> {
        self.state().config.clone()
    }

    /// Applies a new configuration from the next append on. Without tiered storage, the log start rises to the local log start.
    pub fn set_config(&self, config: Rc<LogConfig>) {
        let mut state = self.state_mut();
        state.segments.set_index_interval(config.index_interval_bytes);
        state.config = config;
        state.end_tiering_if_off();
    }

    /// The topic id of `partition.metadata`, if the directory has one.
    pub fn topic_id(&self) -> Option<Uuid> {
        self.state().topic_id
    }

    /// `topic-partition`.
    pub fn partition(&self) -> Arc<str> {
        self.state().partition.clone()
    }

    pub fn dir(&self) -> PathBuf {
        self.state().dir.to_path_buf()
    }

    /// Why the log is offline, if it is.
    pub fn fault(&self) -> Option<DiskFault> {
        self.state().health.fault().cloned()
    }
}
