//! Decides when appended records may be acknowledged.
//!
//! With a journal, a record is committed once the journal has written its group (see [`crate::journal`]). A checkpoint
//! syncs the segment later. The segment itself is synced if there is no journal, for large batches, and where
//! `flush.messages` or `flush.ms` ask for it. One sync runs at a time. It covers everything appended before it started.
//! In a reused segment, large batches wait for the journal's receipt instead ([`super::reuse`]).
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
use std::sync::Arc;

use reactor::File;

use super::config::Durability;
use super::fault::{DiskFault, FaultScope};
use super::handle::{Inner, Log};
use super::state::State;
use crate::format::{LEADER_EPOCH_CHECKPOINT, synced_segments};
use crate::journal::Journal;
use crate::planted::{self, Bug};
use crate::segment::{Flush, FlushError, SegmentWrite, Taken, is_shortage};
use types::{Offset, Timestamp};

/// How a sync writes the batches that the segment file lacks.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum WritePath {
    /// With O_DIRECT, if there are enough bytes.
    Direct,
    /// Through the page cache. For syncs of many logs at once, where each log has little to write.
    PageCache,
}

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
            self.settle().map_err(|error| self.settle_failed(error))?;
        }
        let active = match self.active.segment.file(&self.dir) {
            Ok(file) => file,
            Err(error) => return Err(self.settle_failed(error)),
        };
        Ok(self.take_flush(active, write))
    }

    fn take_flush(&mut self, active: File, write: Option<SegmentWrite>) -> Flush {
        let taken = self.flush.begin();
        self.routing.write_began();
        let handed_to_disk = std::mem::replace(&mut self.active.handed_to_disk, self.active.tail.written());
        let epochs = || (self.dir.join(LEADER_EPOCH_CHECKPOINT), self.epochs.encode());
        let bytes = write
            .as_ref()
            .map_or(self.active.tail.written(), SegmentWrite::end);
        Flush {
            target: self.end_offset,
            length: self.length_to_note(bytes),
            active,
            dirty_bytes: bytes.saturating_sub(handed_to_disk),
            write,
            closed: taken.closed,
            derived: taken.derived,
            directory: taken.is_directory_dirty.then(|| self.dir.clone()),
            epochs: taken.are_epochs_dirty.then(epochs),
            aids: None,
            failure: None,
            is_staged: false,
        }
    }

    fn settle_failed(&mut self, error: io::Error) -> NotBegun {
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
                assert!(target <= self.end_offset);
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
}

/// The write or sync that a commit waits for.
enum WaitsFor {
    Nothing(Result<(), DiskFault>),
    Journal { journal: Journal, sequence: u64 },
    Segments,
}

impl Log {
    /// Resolves when every record below `up_to` is as durable as the topic asks for. The write starts before this
    /// returns, even if the future is never polled. An offset beyond the end of the log counts as the end.
    pub fn commit(&self, up_to: Offset) -> impl Future<Output = Result<(), DiskFault>> + use<> {
        let inner = self.inner.clone();
        let (up_to, truncations, mut waits) = {
            let state = inner.state.borrow();
            let up_to = up_to.min(state.end_offset);
            (up_to, state.flush.truncations(), state.waits(up_to))
        };
        if let WaitsFor::Segments = waits {
            request_commit(&inner, up_to);
        }
        async move {
            // The end of a write may leave the rest to the journal.
            while let WaitsFor::Segments = waits {
                let synced = inner.synced.notified();
                waits = {
                    let state = inner.state.borrow();
                    state.check_not_cut(truncations)?;
                    state.check_online()?;
                    state.waits(up_to)
                };
                if let WaitsFor::Segments = waits {
                    synced.await;
                }
            }
            let (journal, sequence) = match waits {
                WaitsFor::Journal { journal, sequence } => (journal, sequence),
                WaitsFor::Nothing(result) => return result,
                WaitsFor::Segments => unreachable!("the loop has ended"),
            };
            let written = journal.durable(sequence).await;
            let mut state = inner.state.borrow_mut();
            written.map_err(|fault| state.journal_failed(&fault))?;
            state.check_not_cut(truncations)?;
            state.flush.note_committed(up_to);
            Ok(())
        }
    }

    /// Starts a sync if records have waited for `flush.ms`, and does not wait for it.
    pub fn flush_if_due(&self, now: Timestamp) {
        let due = {
            let state = self.inner.state.borrow();
            state
                .flush
                .is_due(now, state.config.flush_ms)
                .then_some(state.end_offset)
        };
        if let Some(end_offset) = due {
            request(&self.inner, end_offset);
        }
    }

    /// Starts a sync of everything appended, and does not wait for it.
    pub(crate) fn request_flush(&self) {
        let end_offset = self.inner.state.borrow().end_offset;
        request(&self.inner, end_offset);
    }

    /// Syncs segments and directory, even if the journal has all records. If the log is truncated meanwhile, the
    /// truncation has synced what is left.
    pub async fn sync(&self) -> Result<(), DiskFault> {
        let (end_offset, truncations) = {
            let state = self.inner.state.borrow();
            (state.end_offset, state.flush.truncations())
        };
        request(&self.inner, end_offset);
        loop {
            let synced = self.inner.synced.notified();
            {
                let state = self.inner.state.borrow();
                state.check_online()?;
                // After a truncation, the log may never reach this end again.
                let is_synced =
                    state.flush.recovery_point() >= end_offset || state.flush.truncations() != truncations;
                if is_synced && !state.flush.is_running() {
                    return Ok(());
                }
            }
            synced.await;
        }
    }

    /// Waits for the end of the running sync, if there is one. Unlike [`Log::sync`], this also ends on a full disk, and
    /// while producers keep the log busy.
    pub async fn next_sync(&self) {
        let is_syncing = {
            let flush = &self.inner.state.borrow().flush;
            flush.is_running() && !flush.is_truncating()
        };
        if is_syncing {
            self.inner.synced.notified().await;
        }
    }
}

impl State {
    fn waits(&self, up_to: Offset) -> WaitsFor {
        match self.journal.as_ref().zip(self.flush.journaled_by(up_to)) {
            _ if self.fault.is_some() => WaitsFor::Nothing(self.check_online()),
            _ if self.flush.committed() >= up_to => WaitsFor::Nothing(Ok(())),
            _ if planted::is(Bug::AcknowledgeBeforeSync) => WaitsFor::Nothing(Ok(())),
            Some((port, sequence)) => WaitsFor::Journal {
                journal: port.journal.clone(),
                sequence,
            },
            None => WaitsFor::Segments,
        }
    }

    /// Whether the topic accepts records in the page cache as committed, and no sync is due.
    pub(crate) fn is_content_with_page_cache(&self) -> bool {
        let unsynced = self.end_offset.0 - self.flush.recovery_point().0;
        self.config.durability == Durability::PageCache
            && unsynced < self.config.flush_messages
            && self.active.tail.unwritten_bytes() == 0
            && self.active.reused.is_none()
    }

    /// Fails if the log was truncated since the commit began: its records may be gone.
    fn check_not_cut(&self, truncations: u64) -> Result<(), DiskFault> {
        if self.flush.truncations() == truncations {
            return Ok(());
        }
        Err(DiskFault {
            partition: self.partition.clone(),
            operation: "commit of records that were truncated",
            offset: self.end_offset,
            source: Arc::new(io::ErrorKind::InvalidInput.into()),
            scope: FaultScope::Log,
        })
    }
}

/// Makes sure that a sync covers `up_to`.
fn request(inner: &Rc<Inner>, up_to: Offset) {
    let mut state = inner.state.borrow_mut();
    let end_offset = state.end_offset;
    state.wake_gathering_sync();
    if state.fault.is_none() && state.flush.want(up_to, end_offset) {
        drop(state);
        reactor::spawn(flush_loop(inner.clone())).detach();
    }
}

/// Makes sure that a sync or a receipt covers `up_to`.
fn request_commit(inner: &Rc<Inner>, up_to: Offset) {
    let mut state = inner.state.borrow_mut();
    if state.active.reused.is_none() {
        drop(state);
        request(inner, up_to);
    } else if state.flush.want_no_gap() {
        reactor::spawn(flush_loop(inner.clone())).detach();
    }
}

/// Pause before a sync tries again on a full disk.
const ROOM_RETRY: std::time::Duration = std::time::Duration::from_millis(100);

/// Growth of a log after which its own sync writes recovery aids. Commits wait for that sync, so it writes them rarely.
/// It must write some, because a log whose appends bypass the journal gets no checkpoint.
const AIDED_BY_SYNC_BYTES: u64 = 16 << 20;

/// Syncs until everything requested is on the disk. It is a task of its own, so that a dropped waiter does not cancel
/// the sync for the others.
pub(super) async fn flush_loop(inner: Rc<Inner>) {
    loop {
        let port = inner.state.borrow().journal.clone();
        // A backlog would keep its slot from the producers while it waits for its turns.
        let is_backlog = inner.state.borrow().routing.ends_with_backlog();
        let slot = match &port {
            Some(port) if !is_backlog => Some(inner.slot_for_write(&port.journal).await),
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
        port.inspect(|port| port.journal.syncs_changed().notify_waiters());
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
        let mut state = inner.state.borrow_mut();
        let log_bytes = state.size_bytes();
        let State { flush, epochs, .. } = &mut *state;
        flush.call_epochs_due(epochs, log_bytes);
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

impl State {
    /// Ends a sync. Returns true if no other sync is wanted.
    pub(super) fn end_flush(&mut self) -> bool {
        let is_online = self.check_online().is_ok();
        if self.is_switch_due() {
            self.flush.want_again();
        }
        self.flush.end(is_online && !self.is_doomed)
    }
}

impl Inner {
    /// Starts a sync if the reuse of the active segment must begin or end.
    pub(super) fn switch_if_due(self: &Rc<Self>) {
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
            let Ok(active) = state.active.segment.file(&state.dir) else {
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
        if let (Ok(()), Some(noted)) = (&result, &flush.length) {
            state.length_noted(noted.length);
        }
        state.finish_flush(flush.target, result);
        state.note_synced_segments(&flush);
        false
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use super::*;
    use crate::batch::{BatchBuilder, Limits, Origin, validate};
    use crate::log::append::{AppendContext, AppendError};
    use crate::log::config::LogConfig;
    use crate::log::read::ReadError;
    use crate::recovery::OpenState;
    use crate::segment::failed;
    use types::LeaderEpoch;

    #[test]
    fn after_a_failed_sync_nothing_is_believed_any_more() {
        // The kernel reports a failed write-back once. A retry would succeed, and lost records would be acknowledged.
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("topic-0");
        reactor::run(reactor::Config::default(), async {
            let config = Rc::new(LogConfig::default());
            let (log, _) = Log::open(&dir, config, OpenState::default(), None).await.unwrap();
            let mut builder = BatchBuilder::new(Offset(0));
            builder.append(Timestamp(1), None, Some(b"value"));
            let batch = builder.build().unwrap();
            let info = validate(&batch, &Limits::default()).unwrap();
            let context = AppendContext {
                leader_epoch: LeaderEpoch(0),
                origin: Origin::Client,
                now: Timestamp(1),
            };
            log.append(batch.clone(), &info, &context).unwrap();
            log.inner.state.borrow_mut().flush.set_running(true); // the sync below
            let waiting = [log.commit(Offset(1)), log.commit(Offset(1))];
            let error = io::Error::other("the disk is gone");
            log.inner
                .state
                .borrow_mut()
                .finish_flush(Offset(1), Err(failed("sync")(error)));
            log.inner.synced.notify_waiters();
            for commit in waiting {
                let fault = commit.await.unwrap_err();
                assert_eq!((fault.operation, fault.offset), ("sync", Offset(1)));
            }
            assert_eq!(log.committed_offset(), Offset(0));
            assert!(log.commit(Offset(0)).await.is_err());
            assert!(matches!(
                log.append(batch.clone(), &info, &context),
                Err(AppendError::Offline(_))
            ));
            assert!(matches!(
                log.read(Offset(0), 9, Offset(1), true),
                Err(ReadError::Offline(_))
            ));
            assert!(log.compact(Timestamp(1)).await.is_err());
            assert!(log.close().await.is_err());

            // This log's own sync was running when the sync of the whole file system failed. The next start must not
            // rely on it.
            log.inner.state.borrow_mut().finish_flush(Offset(1), Ok(()));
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
            let config = Rc::new(LogConfig::default());
            let (log, _) = Log::open(&dir, config, OpenState::default(), None).await.unwrap();
            let mut builder = BatchBuilder::new(Offset(0));
            builder.append(Timestamp(1), None, Some(b"value"));
            let batch = builder.build().unwrap();
            let info = validate(&batch, &Limits::default()).unwrap();
            let context = AppendContext {
                leader_epoch: LeaderEpoch(0),
                origin: Origin::Client,
                now: Timestamp(1),
            };
            log.append(batch.clone(), &info, &context).unwrap();
            let records = log.commit(Offset(1));
            reactor::yield_now().await; // the sync is under way now
            log.inner.state.borrow_mut().flush.directory_changed();
            log.request_flush();
            records.await.unwrap();
            log.wait_idle().await;
            assert!(!log.inner.state.borrow().flush.is_directory_dirty());
        })
        .unwrap();
    }
}
