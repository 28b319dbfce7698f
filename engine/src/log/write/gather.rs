//! Lets the logs of one disk make fewer and larger syncs of their segments.
//!
//! A sync acknowledges some batches, and their producers send the next ones at once. If the next sync began at once too, it
//! would miss these, and each sync would cover half of what producers have in flight. So a log waits for them, but only
//! while syncs of other logs keep the disk busy. With four logs and batches of 64 KiB, that saves a quarter of the processor
//! time. Many logs also wait for each other: see `journal::load::write_slots`.

use std::time::Duration;

use crate::journal::{CommitKind, Journal, WriteSlot};
use crate::log::handle::Inner;
use crate::log::state::State;

/// A sync of this many bytes gains nothing from more: the disk of docs/reference/performance.md is as fast with 320 KiB.
const GATHERED_BYTES_MAX: u64 = 512 << 10;
/// A log waits this part of the time that the last sync took. Its producer may itself be waiting for the next one: with the whole
/// time, six logs got 12 % less from a cloud disk, and so they did without a wait.
const WAITED_PART: u32 = 4;
const WAIT_MAX: Duration = Duration::from_micros(1_250);

impl Inner {
    /// Waits until the log's next write should begin. Keep the result until that write and its sync have ended.
    pub(super) async fn slot_for_write<'j>(&self, journal: &'j Journal) -> WriteSlot<'j> {
        if self.state.borrow().segments.active.reused.is_none() {
            self.gather(journal).await;
        }
        let mut slot = journal.load().slot(journal.shard_index()).await;
        let state = self.state.borrow();
        // A sync with further files, as in a new log or after a roll, would make the disk look slow.
        let kind = match state.flush.is_directory_dirty() || state.flush.are_epochs_dirty() {
            true => CommitKind::Unusual,
            false => CommitKind::Segment,
        };
        slot.begin(state.writer.routing.waiting_bytes(), kind);
        slot
    }

    async fn gather(&self, journal: &Journal) {
        let busy_for =
            || expects_batches(&self.state.borrow()).then(|| journal.load().time_of_running_write())?;
        let Some(took) = busy_for() else { return };
        let gathered = async {
            while busy_for().is_some() {
                journal.syncs_changed().notified().await;
            }
        };
        let _or_too_late = reactor::timeout((took / WAITED_PART).min(WAIT_MAX), gathered).await;
    }
}

/// Whether producers have fewer bytes in flight than at the last write. If followers waited, too, three replicas would lose a quarter.
fn expects_batches(state: &State) -> bool {
    let tail = state.tail();
    state.recent.readers.is_led() && tail.unwritten_bytes() < tail.backlog_bytes().min(GATHERED_BYTES_MAX)
}

/// Ends the wait in `gather` if the expected batches have arrived.
pub(super) fn wake_gathering_sync(state: &State) {
    if let Some(port) = &state.journal
        && state.recent.readers.is_led()
        && state.tail().backlog_bytes() > 0
        && !state.tail().is_being_written()
        && !expects_batches(state)
    {
        port.syncs_changed().notify_waiters();
    }
}
