//! The calls of the journal to a log: write-behind, checkpoints and rescue.

use std::rc::Rc;
use std::sync::Arc;

use super::commit::{WritePath, flush_loop};
use super::handle::{Inner, Log};
use super::state::State;
use crate::journal::{JournaledLog, LogFuture, Rescue};
use crate::segment::{Flush, FlushError, is_shortage};

impl JournaledLog for Inner {
    fn write_in_turn(self: Rc<Self>) {
        let port = {
            let mut state = self.state.borrow_mut();
            state.active.tail.is_queued = false;
            if state.fault.is_some() {
                if !state.is_stranded() {
                    state.leave_journal(); // its bytes will never be written, so they no longer count
                }
                return;
            }
            let is_idle = state.active.tail.is_idle();
            if is_idle && state.active.tail.unwritten_bytes() == 0 {
                if state.active.reused.is_none() {
                    state.active.tail.forget_last_write();
                }
                if state.active.tail.is_cached() {
                    state.keep_recent();
                } else {
                    state.active.tail.clear_written();
                }
                drop(state);
                self.report_cached();
                return;
            }
            let settled = match !is_idle && state.waits_for_direct_write() || state.waits_for_checkpoint() {
                true => Ok(()),
                false => state.settle(),
            };
            match settled {
                Ok(()) => state.keep_recent(),
                // The batches stay in memory and in the journal. Meanwhile, the log rejects producers.
                Err(error) if is_shortage(&error) => state.is_short_of_room = true,
                Err(error) => {
                    state.fail("write segment", error);
                    if !state.is_stranded() {
                        state.leave_journal();
                    }
                    return;
                }
            }
            state.active.tail.is_queued = true;
            state.journal.clone()
        };
        if let Some(port) = port {
            port.journal.note_unwritten(Rc::<Inner>::downgrade(&self));
        }
        self.report_cached();
    }

    fn begin_checkpoint(&self) -> Option<Flush> {
        if self.syncs_alone() || self.state.borrow().flush.is_running() {
            return None;
        }
        let mut state = self.state.borrow_mut();
        let log_bytes = state.size_bytes();
        let State { flush, epochs, .. } = &mut *state;
        flush.let_epochs_wait(epochs, log_bytes);
        let mut flush = state.begin_flush(WritePath::PageCache).ok()?;
        flush.aids = state.recovery_aids(AIDED_BY_CHECKPOINT_BYTES);
        state.flush.note_checkpoint();
        Some(flush)
    }

    fn finish_checkpoint(self: Rc<Self>, mut flush: Flush, result: &Result<(), Arc<FlushError>>) {
        let is_done = {
            let mut state = self.state.borrow_mut();
            match (result, flush.failure.take()) {
                (Err(error), _) => {
                    state.fail(error.operation, error.to_io());
                }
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
        state.active.reused.is_some() || state.awaits_spare()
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
        let flush = &mut self.state.borrow_mut().flush;
        let is_synced = flush.oldest_sequence().is_none() && !flush.has_unsynced_close();
        if is_synced {
            flush.note_clean();
        }
        is_synced
    }

    fn needs_rescue(&self) -> bool {
        let mut state = self.state.borrow_mut();
        let is_needed = state.is_stranded() && state.flush.oldest_sequence().is_some();
        if is_needed {
            state.keep_journal_fault();
        }
        is_needed
    }

    fn idle(self: Rc<Self>) -> LogFuture {
        Box::pin(async move { Log { inner: self }.wait_idle().await })
    }

    fn begin_rescue(&self) -> Option<Rescue> {
        self.state.borrow_mut().begin_rescue()
    }

    fn finish_rescue(&self, rescue: Rescue, is_synced: bool) {
        self.state.borrow_mut().finish_rescue(rescue, is_synced);
        self.synced.notify_waiters();
    }
}

/// Growth of a log after which a checkpoint writes recovery aids. A start may have to read this much of a log
/// below its recovery point, header by header, which takes some ms. With aids at every checkpoint, 1,000 logs
/// took 40 % of the processor: the file system searched for inodes that were not freed recently.
const AIDED_BY_CHECKPOINT_BYTES: u64 = 4 << 20;
