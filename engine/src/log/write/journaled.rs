//! The calls of the journal to a log: write-behind, checkpoints and rescue.

use std::rc::Rc;
use std::sync::Arc;

use super::journal_port::JournalPort;
use super::sync::flush_loop;
use super::write_behind::WritePath;
use crate::journal::{JournaledLog, LogFuture, Rescue};
use crate::log::handle::{Inner, Log};
use crate::log::health::{DiskFault, FaultScope};
use crate::log::state::State;
use crate::segment::{Flush, FlushError};

/// Growth of a log after which a checkpoint writes recovery aids. A start may have to read this much of a log
/// below its recovery point, header by header, which takes some ms. With aids at every checkpoint, 1,000 logs
/// took 40 % of the processor: the file system searched for inodes that were not freed recently.
const AIDED_BY_CHECKPOINT_BYTES: u64 = 4 << 20;

impl JournaledLog for Inner {
    fn write_in_turn(self: Rc<Self>) {
        let mut state = self.state.borrow_mut();
        state.journal.iter_mut().for_each(JournalPort::note_turn);
        if state.health.fault().is_none() && state.write_behind() {
            state.journal.iter_mut().for_each(JournalPort::request_turn);
            state.tell_journal(&self);
        }
        if state.health.fault().is_none() {
            drop(state);
            self.report_cached();
        } else if !state.is_stranded() {
            state.leave_journal(); // its bytes will never be written, so they no longer count
        }
    }

    fn begin_checkpoint(&self) -> Option<Flush> {
        if self.syncs_alone() || self.state.borrow().flush.is_running() {
            return None;
        }
        let state = &mut *self.state.borrow_mut();
        state
            .flush
            .let_epochs_wait(&state.epochs, state.segments.size_bytes());
        let mut flush = state.begin_flush(WritePath::PageCache).ok()?;
        flush.aids = state.recovery_aids(AIDED_BY_CHECKPOINT_BYTES);
        state.flush.note_checkpoint();
        Some(flush)
    }

    fn finish_checkpoint(self: Rc<Self>, mut flush: Flush, result: &Result<(), Arc<FlushError>>) {
        let is_done = {
            let mut state = self.state.borrow_mut();
            match (result, flush.failure.take()) {
                (Err(error), _) => drop(state.fail(error.operation, error.to_io())),
                (Ok(()), Some(error)) if error.passes() => state.give_back(flush),
                (Ok(()), Some(error)) => state.finish_flush(flush.target, Err(error)),
                (Ok(()), None) => {
                    if let Some(aids) = &flush.aids {
                        state.note_recovery_aids(aids);
                    }
                    state.finish_flush(flush.target, Ok(()));
                    state.note_synced_segments(&flush);
                    state.keep_recent();
                }
            }
            state.end_flush()
        };
        self.report_cached();
        self.synced.notify_waiters();
        if !is_done {
            reactor::spawn(flush_loop(self.clone())).detach();
        }
    }

    fn syncs_alone(&self) -> bool {
        let state = self.state.borrow();
        state.is_reused() || state.awaits_spare()
    }

    fn sync_alone(self: Rc<Self>) -> LogFuture {
        let log = Log { inner: self };
        let end_offset = log.end_offset();
        log.request_flush();
        Box::pin(async move {
            let has_ended =
                |state: &State| state.flush.recovery_point() >= end_offset || !state.flush.is_running();
            log.wait_until(has_ended).await;
        })
    }

    fn oldest_sequence(&self) -> Option<u64> {
        self.state.borrow().flush.oldest_sequence()
    }

    fn leave_if_synced(&self) -> bool {
        let mut state = self.state.borrow_mut();
        let is_synced = state.flush.oldest_sequence().is_none() && !state.flush.has_unsynced_close();
        if is_synced {
            state.journal.iter_mut().for_each(JournalPort::note_synced);
        }
        is_synced
    }

    fn needs_rescue(&self) -> bool {
        let mut state = self.state.borrow_mut();
        let is_needed = state.is_stranded() && state.flush.oldest_sequence().is_some();
        if is_needed {
            keep_journal_fault(&mut state);
        }
        is_needed
    }

    fn idle(self: Rc<Self>) -> LogFuture {
        Box::pin(async move { Log { inner: self }.wait_idle().await })
    }

    fn begin_rescue(&self) -> Option<Rescue> {
        let state = &mut *self.state.borrow_mut();
        keep_journal_fault(state);
        if !state.is_stranded() || state.flush.is_running() {
            return None;
        }
        if let Err(error) = state.write_tail() {
            tracing::warn!(partition = %state.partition, %error, "records are put aside until the partition can be opened");
        }
        let (port, unwritten) = (state.journal.as_ref()?, state.tail().unwritten_batches());
        let left = unwritten.map(|(at, gap, batch)| (port.batch_header(at, gap, batch), batch.clone()));
        let left = left.collect();
        Some(Rescue {
            taken: state.flush.begin(),
            // The descriptor of the writes since the last sync. It stays open as long as there is unsynced data.
            active: state.segments.active.opened(),
            length: state.length_to_note(state.tail().written()),
            dir: state.dir.to_path_buf(),
            left,
            failure: None,
        })
    }

    fn finish_rescue(&self, rescue: Rescue, is_synced: bool) {
        let mut state = self.state.borrow_mut();
        if let Some(error) = &rescue.failure {
            tracing::warn!(partition = %state.partition, %error, "records wait in the journal for room beside it");
        }
        if is_synced && rescue.failure.is_none() {
            state.leave_journal();
        } else {
            state.flush.give_back(rescue.taken);
        }
        state.flush.end_exclusive();
        drop(state);
        self.synced.notify_waiters();
    }
}

impl Log {
    /// The log is offline because of a fault of its own, and the disk has all its records. It may be dropped and opened
    /// again.
    pub fn is_set_aside(&self) -> bool {
        let state = self.state();
        let is_own = |fault: &DiskFault| fault.scope == FaultScope::Log && !fault.is_gone();
        state.health.fault().is_some_and(is_own)
            && !state.flush.is_running()
            && state.flush.oldest_sequence().is_none()
            && state.tail().unwritten_bytes() == 0
    }
}

/// Keeps the log of a failed journal offline, also when it leaves that journal. No further sync begins.
fn keep_journal_fault(state: &mut State) {
    if let Err(fault) = state.check_online() {
        state.health.take_offline(fault);
    }
}
