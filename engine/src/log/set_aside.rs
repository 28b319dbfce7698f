//! Rescues the records of a stranded log: one that went offline although its disk works. Otherwise, acknowledged records could be lost:
//!
//! - The journal has records that the segment lacks. The log goes offline, because a file beside the segment cannot be opened. The log is
//!   dropped, and the journal reuses its files.
//! - The journal's own disk fails for good, and takes all logs offline. The process ends, and only its memory had their last records.
//!
//! So the log keeps the records until they are on its disk: in the segment or, if its file takes no writes, in a separate file
//! ([`crate::journal::aside`]). The journal waits for neither: one log that cannot be written must not block the others. A rescue
//! acknowledges nothing and leaves the recovery point alone, so the next opening checks what it has written.

use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use reactor::File;
use reactor::disk::FileSystem;

use super::fault::{FaultScope, is_disk_failure};
use super::flush_state::Taken;
use super::handle::{Inner, Log};
use super::reuse::LengthToNote;
use super::state::State;
use crate::journal::aside::AsideWriter;
use crate::journal::format::{EntryHeader, EntryKind};

impl Log {
    /// The log is offline because of a fault of its own, and the disk has all its records. It may be dropped and opened
    /// again.
    pub fn is_set_aside(&self) -> bool {
        let state = self.inner.state.borrow();
        state.is_offline_alone()
            && !state.flush.is_running()
            && state.flush.oldest_sequence().is_none()
            && state.active.tail.unwritten_bytes() == 0
    }
}

/// The data of a stranded log that must be on the disk before the journal forgets the log. See [`State::is_stranded`].
pub(crate) struct Rescue {
    taken: Taken,
    active: Option<File>,
    length: Option<LengthToNote>,
    dir: PathBuf,
    /// Batches that the segment lacks and cannot take.
    left: Vec<(EntryHeader, Bytes)>,
    /// Error of the attempt to write them to a separate file.
    failure: Option<io::Error>,
}

impl Rescue {
    fn sync(&self) -> io::Result<()> {
        let closed = self.taken.closed.iter().map(|closed| &closed.log);
        closed.chain(&self.active).try_for_each(File::sync_data_blocking)
    }

    /// The journal will forget the receipts of a reused segment.
    fn note_length(&self) -> io::Result<()> {
        let Some(LengthToNote { file, length }) = &self.length else {
            return Ok(());
        };
        length.write(file).and_then(|()| file.sync_data_blocking())
    }

    fn put_aside(&self) -> io::Result<()> {
        let Some((first, _)) = self.left.first() else {
            return Ok(());
        };
        let log_dir = self.dir.parent().unwrap_or(Path::new("."));
        let mut writer = AsideWriter::create(log_dir, first.partition)?;
        for (header, batch) in &self.left {
            writer.push(header, batch)?;
        }
        writer.finish()
    }
}

/// Writes the records of all these logs to the disk. An error is a failure of the disk and affects all of them. Blocks;
/// for helper threads.
pub(crate) fn rescue_all(rescues: &mut [Rescue], file_system: &FileSystem) -> io::Result<()> {
    rescues.iter().try_for_each(Rescue::sync)?;
    // This includes directory entries, and files that an earlier, failed sync of these logs had taken.
    if file_system.can_sync_all() {
        file_system.sync_all_blocking()?;
    }
    for rescue in rescues {
        // A directory that is missing or unreadable may be the reason why the log is offline, and must not block the journal.
        if !file_system.can_sync_all()
            && let Err(error) = reactor::disk::sync_files(&rescue.dir)
            && is_disk_failure(&error)
        {
            return Err(error);
        }
        match rescue.note_length().and_then(|()| rescue.put_aside()) {
            Err(error) if is_disk_failure(&error) => return Err(error),
            result => rescue.failure = result.err(),
        }
    }
    Ok(())
}

impl State {
    fn is_offline_alone(&self) -> bool {
        let fault = self.fault.as_ref();
        fault.is_some_and(|fault| fault.scope == FaultScope::Log && !fault.is_gone())
    }

    /// The log is offline because of a fault of its own or of its journal, but its disk works.
    pub(crate) fn is_stranded(&self) -> bool {
        let port = self.journal.as_ref();
        port.is_some_and(|port| port.journal.ring().allows_rescue()) && self.check_online().is_err()
    }

    /// Batches that the segment's file lacks, as journal entries.
    fn unwritten_entries(&self) -> Vec<(EntryHeader, Bytes)> {
        let Some(port) = &self.journal else {
            return Vec::new();
        };
        let entry = |(base_offset, gap, batch): (types::Offset, u32, &Bytes)| {
            let header = EntryHeader {
                kind: EntryKind::Batch,
                partition: port.partition,
                offset: base_offset,
                body_bytes: batch.len() as u32, // a batch is shorter than 2 GiB
                gap,
            };
            (header, batch.clone())
        };
        self.active.tail.unwritten_batches().map(entry).collect()
    }
}

impl Inner {
    /// Whether the log is stranded with records that its synced segments may lack.
    pub(crate) fn needs_rescue(&self) -> bool {
        let state = self.state.borrow();
        state.is_stranded() && state.flush.oldest_sequence().is_some()
    }

    /// Keeps the log of a failed journal offline, also when it leaves that journal. No further sync begins.
    pub(crate) fn note_journal_fault(&self) {
        let mut state = self.state.borrow_mut();
        state.fault = state.check_online().err();
    }

    /// Writes the batches of a stranded log from memory to its file, as far as possible. Returns the remaining work.
    /// `None`: the log is not stranded, or is being synced.
    pub(crate) fn begin_rescue(&self) -> Option<Rescue> {
        self.note_journal_fault();
        let mut state = self.state.borrow_mut();
        if !state.is_stranded() || state.flush.is_running() {
            return None;
        }
        if let Err(error) = state.settle() {
            tracing::warn!(partition = %state.partition, %error, "records are put aside until the partition can be opened");
        }
        Some(Rescue {
            taken: state.flush.begin(),
            // The descriptor of the writes since the last sync. It stays open as long as there is unsynced data.
            active: state.active.segment.opened(),
            length: state.length_to_note(state.active.tail.written()),
            dir: state.dir.to_path_buf(),
            left: state.unwritten_entries(),
            failure: None,
        })
    }

    /// If all data is on the disk, the journal forgets the log. Otherwise, the next checkpoint tries again.
    pub(crate) fn finish_rescue(&self, rescue: Rescue, is_synced: bool) {
        let mut state = self.state.borrow_mut();
        if let Some(error) = &rescue.failure {
            tracing::warn!(partition = %state.partition, %error, "records wait in the journal for room beside it");
        }
        if is_synced && rescue.failure.is_none() {
            state.leave_journal();
        } else {
            state.flush.give_back(rescue.taken);
        }
        state.flush.set_running(false);
        drop(state);
        self.synced.notify_waiters();
    }
}
