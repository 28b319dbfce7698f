//! Runs the syncs of one log, one at a time. A sync covers everything that was appended before it started.
//!
//! Each step of a sync prevents a loss of acknowledged records:
//! - A segment is rolled. The new one is synced, the old one is not. Power fails: the log has a hole before
//!   acknowledged records. So a sync includes all segments closed since the last one.
//! - The data of a new segment is on the disk, its directory entry is not. Power fails: the file is missing, with every
//!   acknowledged record in it. So the directory is synced before any record in a new segment counts.
//! - The recovery point passes a batch that began an epoch, but the epoch checkpoint was never written. After a
//!   restart, recovery does not read that batch, and a follower gets a wrong end offset for the epoch before. So
//!   changed epochs are written first.
//! - A sync fails. The second try succeeds, because the kernel dropped the dirty pages when it reported the error.
//!   Acknowledged records are lost although that call returned success. So the first failure takes the log offline.
//! - A batch goes directly to its segment, the next one to the journal. The second one is durable first and is
//!   acknowledged. Power fails: the journal's batch cannot be replayed, because the batch before it is missing. So
//!   after a batch that bypassed the journal, every commit waits for the segment, until a sync has closed the gap.

use std::io;
use std::rc::Rc;

use reactor::File;

use super::write_behind::WritePath;
use crate::format::{FileKind, LEADER_EPOCH_CHECKPOINT, synced_segments};
use crate::log::handle::Inner;
use crate::log::state::State;
use crate::planted::{self, Bug};
use crate::producers::producer_snapshot;
use crate::segment::{Flush, FlushError, RecoveryAids, SegmentWrite, Taken, is_shortage};
use types::Offset;

/// Pause before a sync tries again on a full disk.
const ROOM_RETRY: std::time::Duration = std::time::Duration::from_millis(100);

/// Growth of a log after which its own sync writes recovery aids. Commits wait for that sync, so it writes them rarely.
/// It must write some, because a log whose appends bypass the journal gets no checkpoint.
const AIDED_BY_SYNC_BYTES: u64 = 16 << 20;

/// Between two snapshots, a log grows by at least this many times their size. Each one repeats all producers that have not expired.
const GROWTH_PER_SNAPSHOT: u64 = 8;

/// Why a sync did not begin.
pub(super) enum NotBegun {
    Offline,
    /// There is no room to write the tail to its segment. Its records are in the journal, or were never accepted.
    NoRoom,
}

impl State {
    /// Begins a sync of everything that is not on the disk yet.
    pub(super) fn begin_flush(&mut self, path: WritePath) -> Result<Flush, NotBegun> {
        if !self.is_in_service() {
            return Err(NotBegun::Offline);
        }
        if let Err(error) = self.roll_if_put_off() {
            self.fail("roll", error);
            return Err(NotBegun::Offline);
        }
        let write = match path {
            WritePath::Direct => self.begin_direct_write(),
            WritePath::PageCache => None,
        };
        if write.is_none() {
            self.write_tail().map_err(|error| self.write_failed(error))?;
        }
        let active = match self.segments.active.file() {
            Ok(file) => file,
            Err(error) => return Err(self.write_failed(error)),
        };
        Ok(self.take_flush(active, write))
    }

    fn take_flush(&mut self, active: File, write: Option<SegmentWrite>) -> Flush {
        let taken = self.flush.begin();
        self.writer.routing.write_began();
        let epochs = || (self.dir.join(LEADER_EPOCH_CHECKPOINT), self.epochs.encode());
        let bytes = write.as_ref().map_or(self.tail().written(), SegmentWrite::end);
        Flush {
            target: self.end_offset(),
            length: self.length_to_note(bytes),
            active,
            dirty_bytes: self.segments.active.take_dirty_bytes(bytes),
            write,
            closed: taken.closed,
            derived: taken.derived,
            directory: taken.is_directory_dirty.then(|| self.dir.to_path_buf()),
            epochs: taken.are_epochs_dirty.then(epochs),
            aids: None,
            failure: None,
            is_staged: false,
        }
    }

    fn write_failed(&mut self, error: io::Error) -> NotBegun {
        if is_shortage(&error) {
            return NotBegun::NoRoom;
        }
        self.fail("write segment", error);
        NotBegun::Offline
    }

    /// Returns the work of a sync that lacked a descriptor, or room for a small file. Nothing is lost: the next sync
    /// does it.
    pub(super) fn give_back(&mut self, flush: Flush) {
        self.flush.give_back(Taken {
            closed: flush.closed,
            derived: flush.derived,
            is_directory_dirty: flush.directory.is_some(),
            are_epochs_dirty: flush.epochs.is_some(),
        });
    }

    pub(super) fn finish_flush(&mut self, target: Offset, result: Result<(), FlushError>) {
        match result {
            // A sync of the whole file system has failed meanwhile. It may have dropped these pages, and only its own
            // caller got the error.
            Ok(()) if self.check_online().is_err() => {}
            Ok(()) => {
                assert!(target <= self.end_offset());
                self.flush.finish(target);
            }
            // The result of a second try: the kernel reports a failure only once.
            Err(_) if planted::is(Bug::SyncErrorRetried) => self.flush.finish(target),
            Err(FlushError { operation, source }) => {
                self.fail(operation, source);
            }
        }
    }

    /// Tells the next start about the closed segments of a finished sync, before its records are acknowledged.
    pub(super) fn note_synced_segments(&self, flush: &Flush) {
        if flush.closed.is_empty() || !self.is_in_service() {
            return;
        }
        if let Err(error) = synced_segments::write(&self.dir, self.flush.recovery_point()) {
            // The next checkpoint of recovery points says the same.
            tracing::debug!(partition = %self.partition, %error, "synced segments not noted");
        }
    }

    /// Ends a sync. Returns true if no other sync is wanted.
    pub(super) fn end_flush(&mut self) -> bool {
        let is_online = self.check_online().is_ok();
        if self.is_switch_due() {
            self.flush.want_again();
        }
        self.flush.end(is_online && !self.health.is_being_deleted())
    }

    /// The files that spare the next start from reading the log below its current end: the producer state, and the active segment's indexes
    /// so far. `None` if less than `every_bytes` were appended since the last ones, because files cost more than reading headers.
    pub(super) fn recovery_aids(&self, every_bytes: u64) -> Option<RecoveryAids> {
        let offset = self.end_offset();
        let every_bytes =
            every_bytes.max(GROWTH_PER_SNAPSHOT * producer_snapshot::bytes_max(&self.producers));
        if self.segments.active.unsaved_bytes() < every_bytes || self.snapshots.contains(offset) {
            return None;
        }
        let path = |offset| FileKind::ProducerSnapshot.path(&self.dir, offset);
        let (index_parts, saved_index) = self.segments.active.unsaved_indexes();
        Some(RecoveryAids {
            offset,
            snapshot: path(offset),
            snapshot_bytes: producer_snapshot::encode(&self.producers, self.config.producer_id_expiration_ms),
            index_parts,
            saved_index,
            obsolete: self.snapshots.obsolete_aid().map(|offset| (offset, path(offset))),
        })
    }

    /// Records that the files are on stable storage.
    pub(super) fn note_recovery_aids(&mut self, aids: &RecoveryAids) {
        if let Some((obsolete, _)) = &aids.obsolete {
            self.snapshots.remove_aid(*obsolete);
        }
        self.snapshots.add_aid(aids.offset);
        self.segments.active.note_saved(aids);
    }
}

/// Syncs until everything requested is on the disk. It is a task of its own, so that a dropped waiter does not cancel
/// the sync for the others.
pub(super) async fn flush_loop(inner: Rc<Inner>) {
    loop {
        let port = inner.state.borrow().journal.as_deref().cloned();
        // A backlog would keep its slot from the producers while it waits for its turns.
        let is_backlog = inner.state.borrow().writer.routing.ends_with_backlog();
        let slot = match &port {
            Some(port) if !is_backlog => Some(inner.slot_for_write(port).await),
            Some(_) | None => None,
        };
        let has_receipt = inner.write_with_receipt().await;
        if has_receipt {
            inner.synced.notify_waiters();
        }
        let needs_sync = !has_receipt || inner.state.borrow().must_end_reuse();
        // Boxed, so that the task of a write with a receipt stays small.
        let is_put_off = needs_sync && !Box::pin(sync_once(&inner)).await;
        drop(slot);
        port.inspect(|port| port.syncs_changed().notify_waiters());
        if is_put_off {
            inner.synced.notify_waiters(); // the file is free again
            reactor::sleep(ROOM_RETRY).await;
            continue;
        }
        let is_done = inner.state.borrow_mut().end_flush();
        inner.synced.notify_waiters();
        if is_done {
            return;
        }
    }
}

/// Runs a whole sync. Returns `false` if a resource was short, and it must run again.
async fn sync_once(inner: &Rc<Inner>) -> bool {
    if !inner.switch_files().await {
        return false;
    }
    let flush = {
        let state = &mut *inner.state.borrow_mut();
        state
            .flush
            .call_epochs_due(&state.epochs, state.segments.size_bytes());
        let flush = state.begin_flush(WritePath::Direct);
        flush.map(|flush| Flush {
            aids: state.recovery_aids(AIDED_BY_SYNC_BYTES),
            ..flush
        })
    };
    match flush {
        Ok(flush) => {
            let cache = inner.state.borrow().record_cache().cloned();
            let (flush, result) = flush.run(cache.as_ref()).await;
            let is_put_off = inner.is_put_off(flush, result);
            inner.report_cached();
            !is_put_off
        }
        Err(NotBegun::Offline) => true,
        Err(NotBegun::NoRoom) => {
            inner.sync_files_alone().await;
            false
        }
    }
}

impl Inner {
    /// Starts a sync if the reuse of the active segment must begin or end.
    pub(crate) fn switch_if_due(self: &Rc<Self>) {
        let mut state = self.state.borrow_mut();
        if state.is_switch_due() && state.flush.want_again() {
            reactor::spawn(flush_loop(self.clone())).detach();
        }
    }

    /// For a disk that is too full for the segment. Retention makes room, but only after the directory and the files of
    /// the last roll are synced.
    async fn sync_files_alone(&self) {
        let flush = {
            let state = &mut *self.state.borrow_mut();
            if !state.flush.is_directory_dirty() {
                return;
            }
            let Ok(active) = state.segments.active.file() else {
                return;
            };
            state.take_flush(active, None)
        };
        let (flush, result) = flush.run_files().await;
        let mut state = self.state.borrow_mut();
        match result {
            Err(error) if !error.passes() => state.finish_flush(flush.target, Err(error)),
            Ok(()) | Err(_) => state.give_back(flush),
        }
    }

    /// Records the result of a sync. `true`: a resource was short for the moment, and the same sync must run again.
    fn is_put_off(&self, mut flush: Flush, result: Result<(), FlushError>) -> bool {
        let mut state = self.state.borrow_mut();
        if let Some(write) = flush.write.take() {
            state.end_direct_write(write);
        }
        if matches!(&result, Err(error) if error.passes()) {
            state.give_back(flush);
            return true;
        }
        if let (Ok(()), Some(aids)) = (&result, &flush.aids) {
            state.note_recovery_aids(aids);
        }
        if let (Ok(()), Some(noted), Some(reused)) =
            (&result, &flush.length, &mut state.segments.active.reused)
        {
            reused.length_noted(noted.length.bytes);
        }
        state.finish_flush(flush.target, result);
        state.note_synced_segments(&flush);
        false
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::rc::Rc;

    use super::*;
    use crate::batch::{BatchBuilder, Limits, Origin, validate};
    use crate::log::config::LogConfig;
    use crate::log::handle::Log;
    use crate::log::read::ReadError;
    use crate::log::write::append::{AppendContext, AppendError, Appended};
    use crate::recovery::OpenState;
    use crate::segment::failed;
    use types::{LeaderEpoch, Timestamp};

    fn append(log: &Log) -> Result<Appended, AppendError> {
        let mut builder = BatchBuilder::new(Offset(0));
        builder.append(Timestamp(1), None, Some(b"value"));
        let batch = builder.build().unwrap();
        let info = validate(&batch, &Limits::default()).unwrap();
        let context = AppendContext {
            leader_epoch: LeaderEpoch(0),
            origin: Origin::Client,
            now: Timestamp(1),
        };
        log.append(batch, &info, &context)
    }

    async fn log_with_record(dir: &Path) -> Log {
        let config = Rc::new(LogConfig::default());
        let (log, _) = Log::open(dir, config, OpenState::default(), None).await.unwrap();
        append(&log).unwrap();
        log
    }

    #[test]
    fn after_a_failed_sync_nothing_is_believed_any_more() {
        // The kernel reports a failed write-back once. A retry would succeed, and lost records would be acknowledged.
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("topic-0");
        reactor::run(reactor::Config::default(), async {
            let log = log_with_record(&dir).await;
            log.state_mut().flush.begin(); // the sync below
            let waiting = [log.commit(Offset(1)), log.commit(Offset(1))];
            let error = io::Error::other("the disk is gone");
            log.state_mut()
                .finish_flush(Offset(1), Err(failed("sync")(error)));
            log.inner.synced.notify_waiters();
            for commit in waiting {
                let fault = commit.await.unwrap_err();
                assert_eq!((fault.operation, fault.offset), ("sync", Offset(1)));
            }
            assert_eq!(log.committed_offset(), Offset(0));
            assert!(log.commit(Offset(0)).await.is_err());
            assert!(matches!(append(&log), Err(AppendError::Offline(_))));
            assert!(matches!(
                log.read(Offset(0), 9, Offset(1), true),
                Err(ReadError::Offline(_))
            ));
            assert!(log.compact(Timestamp(1)).await.is_err());
            assert!(log.close().await.is_err());

            // This log's own sync was running when the sync of the whole file system failed. The next start must not
            // rely on it.
            log.state_mut().finish_flush(Offset(1), Ok(()));
            assert_eq!(log.recovery_point(), Offset(0));
        })
        .unwrap();
    }

    #[test]
    fn what_is_asked_for_while_a_sync_runs_gets_a_sync_of_its_own() {
        // If a close only waited for the running sync, indexes and the producer snapshot would stay unsynced. The stop
        // would still be marked as clean.
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("topic-0");
        reactor::run(reactor::Config::default(), async {
            let log = log_with_record(&dir).await;
            let records = log.commit(Offset(1));
            reactor::yield_now().await; // the sync is under way now
            log.state_mut().flush.directory_changed();
            log.request_flush();
            records.await.unwrap();
            log.wait_idle().await;
            assert!(!log.state().flush.is_directory_dirty());
        })
        .unwrap();
    }
}
