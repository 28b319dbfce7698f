//! Decides when appended records may be acknowledged.
//!
//! With a journal, a record is committed once the journal has written its group (see [`crate::journal`]). A checkpoint
//! syncs the segment later. The segment itself is synced if there is no journal, for large batches, and where
//! `flush.messages` or `flush.ms` ask for it.
//! In a reused segment, large batches wait for the journal's receipt instead (`receipted_write`).

use std::rc::Rc;

use super::gather::wake_gathering_sync;
use super::sync::flush_loop;
use crate::journal::Journal;
use crate::log::handle::{Inner, Log};
use crate::log::health::DiskFault;
use crate::log::state::State;
use crate::planted::{self, Bug};
use types::{Offset, Timestamp};

/// The write or sync that a commit waits for.
enum WaitsFor {
    Nothing(Result<(), DiskFault>),
    Journal { journal: Journal, sequence: u64 },
    Segments,
}

impl WaitsFor {
    fn of(state: &State, up_to: Offset) -> WaitsFor {
        match state.journal.as_ref().zip(state.flush.journaled_by(up_to)) {
            _ if state.health.fault().is_some() => WaitsFor::Nothing(state.check_online()),
            _ if state.flush.committed() >= up_to => WaitsFor::Nothing(Ok(())),
            _ if planted::is(Bug::AcknowledgeBeforeSync) => WaitsFor::Nothing(Ok(())),
            Some((port, sequence)) => WaitsFor::Journal {
                journal: Journal::clone(port),
                sequence,
            },
            None => WaitsFor::Segments,
        }
    }
}

impl Log {
    /// Resolves when every record below `up_to` is as durable as the topic asks for. The write starts before this
    /// returns, even if the future is never polled. An offset beyond the end of the log counts as the end.
    pub fn commit(&self, up_to: Offset) -> impl Future<Output = Result<(), DiskFault>> + use<> {
        let inner = self.inner.clone();
        let (up_to, truncations, mut waits) = {
            let state = inner.state.borrow();
            let up_to = up_to.min(state.end_offset());
            (up_to, state.flush.truncations(), WaitsFor::of(&state, up_to))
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
                    WaitsFor::of(&state, up_to)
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
        let flush_ms = self.state().config.flush_ms;
        if self.state().flush.is_due(now, flush_ms) {
            self.request_flush();
        }
    }

    /// Starts a sync of everything appended, and does not wait for it.
    pub(crate) fn request_flush(&self) {
        let end_offset = self.state().end_offset();
        request(&self.inner, end_offset);
    }

    /// Syncs segments and directory, even if the journal has all records. If the log is truncated meanwhile, the
    /// truncation has synced what is left.
    pub async fn sync(&self) -> Result<(), DiskFault> {
        let (end_offset, truncations) = {
            let state = self.state();
            (state.end_offset(), state.flush.truncations())
        };
        request(&self.inner, end_offset);
        loop {
            let synced = self.inner.synced.notified();
            {
                let state = self.state();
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
            let flush = &self.state().flush;
            flush.is_running() && !flush.is_truncating()
        };
        if is_syncing {
            self.inner.synced.notified().await;
        }
    }
}

/// Makes sure that a sync covers `up_to`.
fn request(inner: &Rc<Inner>, up_to: Offset) {
    let mut state = inner.state.borrow_mut();
    let end_offset = state.end_offset();
    wake_gathering_sync(&state);
    if state.health.fault().is_none() && state.flush.want(up_to, end_offset) {
        drop(state);
        reactor::spawn(flush_loop(inner.clone())).detach();
    }
}

/// Makes sure that a sync or a receipt covers `up_to`.
fn request_commit(inner: &Rc<Inner>, up_to: Offset) {
    let mut state = inner.state.borrow_mut();
    if !state.is_reused() {
        drop(state);
        request(inner, up_to);
    } else if state.flush.want_no_gap() {
        reactor::spawn(flush_loop(inner.clone())).detach();
    }
}
