//! Puts a spare in the place of an empty active segment, and makes an ordinary segment of a reused one.
//!
//! Both are steps of the log's sync, and have the file to themselves, like a direct write. Batches go through the journal
//! meanwhile.
//!
//! Each step of the beginning prevents a loss:
//! - The spare gets its new name, and the file of the length is not on the disk. Power fails: a start takes old batches for
//!   new ones. So that file and its directory are synced first.
//! - The spare is written over, and its deletion is not on the disk. Power fails: the deleted segment is back, with other
//!   bytes. The same sync of the directory prevents this.
//! - A receipt is acknowledged, and the new name is not on the disk. Power fails: the start removes the spare with the
//!   batches. So there are no receipts before the next whole sync.

use std::io;
use std::path::{Path, PathBuf};

use reactor::disk::{self, DurableBy};
use reactor::{BLOCK_BYTES, File, OpenMode};

use super::handle::Inner;
use super::roll::with_excess;
use super::spares::Spare;
use super::state::State;
use crate::format::{FileKind, REUSED_SEGMENT, ReusedLength};
use crate::planted::{self, Bug};
use crate::segment::{LengthToNote, Reused, cut_and_forget, is_disk_failure, is_shortage, trash};
use crate::thresholds::{self, Guarded};

impl State {
    /// Whether the log's sync must begin or end the reuse of the active segment.
    pub(crate) fn is_switch_due(&self) -> bool {
        (self.must_end_reuse() || self.awaits_spare()) && self.is_in_service()
    }

    pub(crate) fn must_end_reuse(&self) -> bool {
        self.active.reused.as_ref().is_some_and(|reused| {
            let is_full =
                self.active.is_roll_due || self.active.segment.size_bytes > with_excess(reused.capacity);
            is_full || reused.is_given_up || !self.wants_reuse()
        })
    }

    /// Whether a spare will take the place of the active segment, unless something is written to that first.
    pub(crate) fn awaits_spare(&self) -> bool {
        let active = &self.active;
        let is_empty = active.tail.written() == 0 && !active.tail.is_being_written();
        is_empty && !self.spares.is_empty() && active.reused.is_none() && self.wants_reuse()
    }

    /// For a sync after which the segment has `bytes`.
    pub(crate) fn length_to_note(&self, bytes: u64) -> Option<LengthToNote> {
        let reused = self.active.reused.as_ref()?;
        Some(LengthToNote {
            file: reused.length_file.clone(),
            length: ReusedLength {
                base_offset: self.active.segment.base_offset,
                life: reused.life,
                bytes,
            },
        })
    }

    /// Records that the file has this length on stable storage.
    pub(crate) fn length_noted(&mut self, length: ReusedLength) {
        if let Some(reused) = &mut self.active.reused {
            reused.covered = Some(length.bytes);
            reused.durable_bytes = length.bytes;
            reused.awaited = None;
        }
    }
}

/// How far the beginning of a reuse has come. The file of the length exists.
struct Begun {
    length_file: File,
    /// The size of the segment's file, once it is the spare.
    result: io::Result<(u64, DurableBy)>,
}

impl Inner {
    /// Ends the reuse and begins the next one, as far as that is due. Returns `false` if descriptors were short, and the
    /// call must be repeated before any sync.
    pub(crate) async fn switch_files(&self) -> bool {
        let is_due = |is: fn(&State) -> bool| {
            let state = self.state.borrow();
            is(&state) && state.is_in_service()
        };
        if is_due(State::must_end_reuse) && !self.end_reuse().await {
            return false;
        }
        if is_due(|state| !state.spares.is_empty()) {
            self.begin_reuse().await;
        }
        true
    }

    async fn end_reuse(&self) -> bool {
        let (dir, file, bytes) = {
            let state = &mut *self.state.borrow_mut();
            state.active.tail.hold_file();
            // Part of the work may be done when it fails, so it is not taken back.
            if let Some(reused) = &mut state.active.reused {
                reused.is_given_up = true;
                reused.covered = None;
            }
            let file = state.active.segment.file(&state.dir);
            (state.dir.clone(), file, state.active.tail.written())
        };
        let ended = reactor::background(move || cut_and_forget(&dir, &file?, bytes)).await;
        let state = &mut *self.state.borrow_mut();
        state.active.tail.end_direct_write(None);
        match ended {
            Ok(()) => {
                state.active.reused = None;
                state.active.allocated_bytes = bytes;
            }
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
        state.active.tail.end_direct_write(None);
        let failure = match begun {
            Ok(Some(begun)) => state.reuse(begun, spare, length.life),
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

impl State {
    /// Rolls if that was put off. If the active segment is empty then, holds its file for a spare.
    fn take_spare(&mut self) -> Option<(Spare, SwitchPaths, ReusedLength)> {
        if let Err(error) = self.roll_if_put_off() {
            self.fail("roll", error);
            return None;
        }
        if !self.awaits_spare() {
            return None;
        }
        let journal_dir = self.journal.as_ref()?.journal.dir();
        let spare = self.spares.take()?;
        self.active.tail.hold_file();
        let paths = SwitchPaths {
            dir: self.dir.clone(),
            journal_dir,
            spare: spare.path.clone(),
            segment: self.active.segment.path(&self.dir, FileKind::Log),
        };
        let length = ReusedLength {
            base_offset: self.active.segment.base_offset,
            life: reactor::random_u64(),
            bytes: 0,
        };
        Some((spare, paths, length))
    }

    /// After a failure the segment counts as reused, too, until the file of the length is gone. Returns the failure.
    fn reuse(&mut self, begun: Begun, spare: Spare, life: u64) -> Option<io::Error> {
        let (bytes, durable_by) = *begun.result.as_ref().unwrap_or(&(0, DurableBy::OwnSync));
        match begun.result {
            Ok(_) => thresholds::reached(Guarded::SegmentReused),
            Err(_) => trash::unlink_later(vec![spare.path], 0),
        }
        self.active.segment.release(); // its descriptors are those of the empty file
        self.active.segment.set_final_bytes(0);
        self.active.allocated_bytes = bytes;
        self.flush.directory_changed();
        self.active.reused = Some(Box::new(Reused {
            life,
            length_file: begun.length_file,
            // A write to the last block would make the file longer.
            capacity: bytes - bytes % BLOCK_BYTES as u64,
            durable_by,
            covered: None,
            durable_bytes: 0,
            awaited: None,
            claim: spare.claim,
            since: reactor::now(),
            is_given_up: begun.result.is_err(),
        }));
        begun.result.err()
    }
}

struct SwitchPaths {
    dir: PathBuf,
    journal_dir: PathBuf,
    spare: PathBuf,
    segment: PathBuf,
}

impl SwitchPaths {
    /// `None` or an error: nothing has changed. Blocking.
    fn begin(&self, length: ReusedLength) -> io::Result<Option<Begun>> {
        // Asked again, because a program may have opened the file while it waited.
        let Some(spare) = disk::overwritable(&self.spare, &self.journal_dir)? else {
            return Ok(None);
        };
        let length_file = File::open(&self.dir.join(REUSED_SEGMENT), OpenMode::Create)?;
        let result = announce(&self.dir, &length_file, length, spare.bytes)
            .and_then(|()| disk::rename(&self.spare, &self.segment))
            .map(|()| (spare.bytes, spare.durable_by));
        Ok(Some(Begun { length_file, result }))
    }
}

fn announce(dir: &Path, length_file: &File, length: ReusedLength, spare_bytes: u64) -> io::Result<()> {
    length.write_first(length_file, spare_bytes)?;
    if !planted::is(Bug::ReuseBeginsBeforeSync) {
        length_file.sync_data_blocking()?;
    }
    disk::sync_dir(dir)
}
