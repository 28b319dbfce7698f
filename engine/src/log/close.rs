//! Closes a log cleanly, or deletes it.

use std::io;
use std::ops::Range;

use reactor::disk;

use super::handle::Log;
use super::health::DiskFault;
use super::state::State;
use crate::format::synced_segments;
use crate::journal::JournaledLog;
use crate::log::write::journal_port::JournalPort;
use types::Offset;

impl Log {
    /// Syncs the log and writes its indexes, producer snapshot and leader epochs, so that the next start need not read
    /// the log. Later calls on the log fail. Waits for a truncation that has begun.
    #[reactor::boxed(?Send)]
    pub async fn close(&self) -> Result<(), DiskFault> {
        self.sync_start_before_close().await?;
        // A roll that is due could otherwise take a new spare, and the close would wait for the end of that reuse.
        let _ban = self.state_mut().ban_reuse();
        // A truncation may begin while this syncs. The files written before it then describe removed records.
        while !self.sync_whole().await? {}
        let mut state = self.state_mut();
        state.check_online()?;
        // Kafka may use the directory next, and would not remove the file when it truncates the log.
        let _true_until_then = synced_segments::remove(&state.dir);
        state.release("closed");
        drop(state);
        self.inner.synced.notify_waiters(); // whoever still waits for this log gets the error
        Ok(())
    }

    /// Writes the files of a close, and leaves their fsyncs to the journal's next checkpoint, which needs two for all logs. If the log is
    /// unchanged after that, [`Log::close`] has nothing to write. Otherwise, and after any error here, it does all the work itself.
    #[reactor::boxed(?Send)]
    pub async fn prepare_close(&self) {
        self.wait_until(|state| !state.flush.is_in_checkpoint()).await;
        if self.inner.syncs_alone() {
            return;
        }
        let mut state = self.state_mut();
        let is_batched = state.journal.as_ref().is_some_and(|port| port.can_sync_all());
        if is_batched && state.is_in_service() && !state.flush.is_running() && state.write_derived().is_ok() {
            state.flush.require_epoch_file();
            let extent = state.extent();
            state.flush.note_close_prepared(extent);
            state.journal.iter_mut().for_each(JournalPort::request_sync);
            state.tell_journal(&self.inner);
        }
    }

    /// Writes the derived files and syncs everything. Returns `false` if the log was truncated meanwhile.
    async fn sync_whole(&self) -> Result<bool, DiskFault> {
        let spares = self.state_mut().end_all_reuse();
        self.inner.switch_if_due();
        if !spares.is_empty() {
            // At once, because the process may end next. What stays is removed when the log opens again.
            reactor::background(move || spares.iter().for_each(|path| drop(disk::remove_file(path)))).await;
        }
        self.wait_for_active_file().await;
        let truncations = {
            let mut state = self.state_mut();
            state.check_online()?;
            if state.flush.is_close_synced(state.extent()) {
                return Ok(true);
            }
            if let Err(error) = state.write_derived() {
                // Unless the disk failed, the journal still has the records that the segments lack. The log stays
                // online, but this is not a clean stop.
                return Err(state.refuse("close", error));
            }
            // Forces a sync even if no record waits for one.
            state.flush.directory_changed();
            state.flush.epochs_changed();
            state.flush.truncations()
        };
        self.sync().await?;
        self.wait_idle().await;
        Ok(self.state().flush.truncations() == truncations)
    }

    /// Closes the log without an fsync, and leaves its directory as it is. The journal no longer keeps its records.
    #[reactor::boxed(?Send)]
    pub async fn abandon(self) {
        self.state_mut().health.begin_deletion();
        self.inner.synced.notify_waiters(); // a truncation stops waiting for the journal
        self.wait_idle().await;
        self.state_mut().release("deleted");
        self.inner.synced.notify_waiters();
    }

    /// Waits until nobody else writes to the active segment's file. A sync that waits for free space does not count: it
    /// could wait for ever.
    async fn wait_for_active_file(&self) {
        // A sync ends the reuse of a segment, and a log that is offline has none.
        let is_stuck = |state: &State| !state.flush.is_running() && state.check_online().is_err();
        self.wait_until(|state| !state.is_active_file_taken() || is_stuck(state))
            .await;
    }

    /// Waits until no sync is running.
    pub(super) async fn wait_idle(&self) {
        self.wait_until(|state| !state.flush.is_running()).await;
    }

    /// Looks again after each sync.
    pub(crate) async fn wait_until(&self, is_reached: impl Fn(&State) -> bool) {
        loop {
            let synced = self.inner.synced.notified();
            if is_reached(&self.state()) {
                return;
            }
            synced.await;
        }
    }
}

impl State {
    /// The offsets of the active segment. The derived files of a close are valid until they change.
    fn extent(&self) -> Range<Offset> {
        self.segments.active.base_offset..self.end_offset()
    }

    /// Writes the active segment's indexes and the producer snapshot.
    fn write_derived(&mut self) -> io::Result<()> {
        self.write_tail()?;
        self.segments
            .active
            .write_for_stop(|path| self.flush.derived_written(path))?;
        // Without a snapshot this is not a clean stop: the next start would know no producers, and would store their
        // retries twice.
        self.take_snapshot(self.end_offset())
    }

    /// The log is synced or deleted, so the journal no longer has to keep its records.
    pub(super) fn leave_journal(&mut self) {
        // Nobody tells the journal if the records of a closed log are deleted.
        self.erase_from_journal();
        let unwritten = self.tail().unwritten_bytes();
        if let Some(port) = self.journal.take() {
            port.account_unwritten(0, unwritten);
        }
        self.leave_cache();
        self.give_up_reuse();
        self.segments.active.forget_tail();
        self.flush.note_gone();
    }

    /// Closes the files. Later calls on the log fail for this reason.
    fn release(&mut self, reason: &'static str) {
        self.segments.release_if(|_| true, true);
        self.leave_journal();
        let gone = self.fault_of(DiskFault::GONE, io::Error::other(reason));
        self.health.take_offline(gone);
    }
}
