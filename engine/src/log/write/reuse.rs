//! Decides when a log keeps deleted segments, and when the reuse of its active segment begins and ends. `segment::reuse` has the rules.
//!
//! The beginning and the end are steps of the log's sync, and have the file to themselves, like a direct write. Batches go through the
//! journal meanwhile.

use std::path::PathBuf;
use std::rc::{Rc, Weak};

use reactor::{Instant, disk};

use crate::format::{FileKind, ReusedLength};
use crate::log::config::Durability;
use crate::log::handle::Inner;
use crate::log::state::State;
use crate::segment::{
    LengthToNote, ReuseBan, ReuseSpace, Reused, Spare, SwitchPaths, cut_and_forget, is_disk_failure,
    is_shortage, trash,
};

impl State {
    /// The account of the directory, if the topic's settings allow reuse. Records that count in the page cache must survive
    /// the process without a receipt. With `flush.messages`, each sync would have a second one for the length.
    fn reuse_space(&self) -> Option<&ReuseSpace> {
        let space = &self.journal.as_ref()?.config().reuse;
        let config = &self.config;
        let is_allowed = config.durability == Durability::Journal
            && config.flush_messages == i64::MAX
            && !config.cleanup_policy.compact;
        (is_allowed && space.is_enabled()).then_some(space)
    }

    pub(crate) fn wants_reuse(&self) -> bool {
        self.writer.spares.are_wanted() && self.reuse_space().is_some()
    }

    /// Frees all blocks of deleted segments. Those of the active segment follow with its next sync.
    pub(crate) fn give_up_reuse(&mut self) {
        trash::unlink_later(self.end_all_reuse(), 0);
    }

    /// Ends all reuse of the blocks of deleted segments. Returns the files of the spares, which the caller removes.
    #[must_use]
    pub(crate) fn end_all_reuse(&mut self) -> Vec<PathBuf> {
        if let Some(reused) = &mut self.segments.active.reused {
            reused.give_up();
        }
        self.writer.spares.give_up()
    }

    /// While the result exists, no roll starts the reuse of segments.
    pub(crate) fn ban_reuse(&mut self) -> Rc<ReuseBan> {
        self.writer.spares.ban()
    }

    /// Gives up what has waited too long, or what the disk needs. Call it about every second.
    pub(crate) fn review_reuse(&mut self, now: Instant) {
        let is_idle = self.writer.spares.is_idle(self.end_offset(), now);
        if self.writer.spares.is_empty() && !self.is_reused() {
            return;
        }
        let wanted = self
            .reuse_space()
            .filter(|_| self.writer.spares.are_wanted())
            .cloned();
        let (Some(space), false, Ok(disk)) = (wanted, is_idle, disk::space(&self.dir)) else {
            return self.give_up_reuse();
        };
        self.writer.spares.trim(&space, disk, now);
        let size_bytes = self.segments.active.size_bytes;
        if let Some(reused) = &mut self.segments.active.reused {
            reused.review(space.is_exceeded(disk), size_bytes, now);
        }
    }

    /// The directory of the journal, if the log takes another spare.
    fn takes_spare(&self) -> Option<PathBuf> {
        let port = self.journal.as_ref()?;
        (self.wants_reuse() && self.writer.spares.has_room() && self.health.fault().is_none())
            .then(|| port.dir())
    }

    /// Whether the log's sync must begin or end the reuse of the active segment.
    pub(super) fn is_switch_due(&self) -> bool {
        (self.must_end_reuse() || self.awaits_spare()) && self.is_in_service()
    }

    pub(super) fn must_end_reuse(&self) -> bool {
        let is_over = |reused: &Reused| {
            self.writer.roll.is_due()
                || reused.is_over(self.segments.active.size_bytes)
                || !self.wants_reuse()
        };
        self.segments.active.reused.as_deref().is_some_and(is_over)
    }

    /// Whether a spare will take the place of the active segment, unless something is written to that first.
    pub(super) fn awaits_spare(&self) -> bool {
        let active = &self.segments.active;
        let is_empty = active.tail.written() == 0 && !active.tail.is_being_written();
        is_empty && !self.writer.spares.is_empty() && active.reused.is_none() && self.wants_reuse()
    }

    /// Rolls if that was put off. If the active segment is empty then, holds its file for a spare.
    fn take_spare(&mut self) -> Option<(Spare, SwitchPaths, ReusedLength)> {
        if let Err(error) = self.roll_if_put_off() {
            self.fail("roll", error);
            return None;
        }
        if !self.awaits_spare() {
            return None;
        }
        let journal_dir = self.journal.as_ref()?.dir();
        let spare = self.writer.spares.take()?;
        self.segments.active.tail.hold_file();
        let paths = SwitchPaths {
            dir: self.dir.to_path_buf(),
            journal_dir,
            spare: spare.path.clone(),
            segment: self.segments.active.path(FileKind::Log),
        };
        let length = ReusedLength {
            base_offset: self.segments.active.base_offset,
            life: reactor::random_u64(),
            bytes: 0,
        };
        Some((spare, paths, length))
    }

    /// Whether the next write continues the bytes that a start would believe. It does not after a write through the page
    /// cache.
    pub(super) fn can_write_with_receipt(&self) -> bool {
        let reused = self.segments.active.reused.as_ref();
        reused.is_some_and(|reused| reused.is_covered_to(self.tail().written()))
            && self.is_written_directly()
            && self.journal.as_ref().is_some_and(|port| !port.is_held_up())
    }

    /// For a sync after which the active segment has `bytes`. `None` unless it is reused.
    pub(super) fn length_to_note(&self, bytes: u64) -> Option<LengthToNote> {
        let reused = self.segments.active.reused.as_ref()?;
        Some(reused.length_to_note(self.segments.active.base_offset, bytes))
    }
}

/// Keeps the file of a segment that retention has deleted as a spare, or unlinks it. Both happen after the delay in which
/// other programs may still open it.
pub(crate) fn offer_later(log: &Rc<Inner>, path: PathBuf, delay_ms: i64) {
    let log = Rc::downgrade(log);
    reactor::spawn(async move {
        reactor::sleep(trash::delay(delay_ms)).await;
        if offer(&log, path.clone()).await.is_none() {
            trash::unlink(path).await;
        }
    })
    .detach();
}

async fn offer(log: &Weak<Inner>, path: PathBuf) -> Option<()> {
    let journal_dir = log.upgrade()?.state.borrow().takes_spare()?;
    let own = path.clone();
    let found = reactor::background_low_priority(move || disk::overwritable(&own, &journal_dir)).await;
    let bytes = found.ok()??.bytes;
    let log = log.upgrade()?;
    let state = &mut *log.state.borrow_mut();
    let space = state.takes_spare().and(state.reuse_space())?.clone();
    let disk = disk::space(&state.dir).ok()?;
    state.writer.spares.keep(path, bytes, &space, disk).then_some(())
}

impl Inner {
    /// Ends the reuse and begins the next one, as far as that is due. Returns `false` if descriptors were short, and the
    /// call must be repeated before any sync.
    pub(super) async fn switch_files(&self) -> bool {
        let is_due = |is: fn(&State) -> bool| {
            let state = self.state.borrow();
            is(&state) && state.is_in_service()
        };
        if is_due(State::must_end_reuse) && !self.end_reuse().await {
            return false;
        }
        if is_due(|state| !state.writer.spares.is_empty()) {
            self.begin_reuse().await;
        }
        true
    }

    async fn end_reuse(&self) -> bool {
        let (dir, file, bytes) = {
            let state = &mut *self.state.borrow_mut();
            state.segments.active.tail.hold_file();
            if let Some(reused) = &mut state.segments.active.reused {
                reused.begin_end();
            }
            let file = state.segments.active.file();
            (state.dir.clone(), file, state.tail().written())
        };
        let ended = reactor::background(move || cut_and_forget(&dir, &file?, bytes)).await;
        let state = &mut *self.state.borrow_mut();
        state.segments.active.tail.end_direct_write(None);
        match ended {
            Ok(()) => state.segments.active.end_reuse(bytes),
            Err(error) if is_shortage(&error) => return false,
            Err(error) => drop(state.fail("end the reuse of a segment", error)),
        }
        true
    }

    async fn begin_reuse(&self) {
        let Some((spare, paths, length)) = self.state.borrow_mut().take_spare() else {
            return;
        };
        let begun = reactor::background(move || paths.begin(length)).await;
        let state = &mut *self.state.borrow_mut();
        state.segments.active.tail.end_direct_write(None);
        let failure = match begun {
            Ok(Some(begun)) => {
                state.flush.directory_changed();
                begun.apply(&mut state.segments.active, spare, length.life)
            }
            unchanged => {
                trash::unlink_later(vec![spare.path], 0);
                unchanged.err()
            }
        };
        match failure {
            Some(error) if is_disk_failure(&error) => drop(state.fail("reuse a segment", error)),
            Some(error) => tracing::debug!(partition = %state.partition, %error, "segment not reused"),
            None => {}
        }
    }
}
