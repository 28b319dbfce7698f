//! Rescues the records of a stranded log: one that went offline although its disk works. Otherwise, acknowledged records could be lost:
//!
//! - The journal has records that the segment lacks. The log goes offline, because a file beside the segment cannot be opened. The log is
//!   dropped, and the journal reuses its files.
//! - The journal's own disk fails for good, and takes all logs offline. The process ends, and only its memory had their last records.
//!
//! So the log keeps the records until they are on its disk: in the segment or, if its file takes no writes, in a separate file
//! ([`crate::journal::aside`]). The journal waits for neither: one log that cannot be written must not block the others. A rescue
//! acknowledges nothing and leaves the recovery point alone, so the next opening checks what it has written.

use bytes::Bytes;

use super::fault::FaultScope;
use super::handle::Log;
use super::state::State;
use crate::journal::{EntryHeader, EntryKind, Rescue};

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

    /// Keeps the log of a failed journal offline, also when it leaves that journal. No further sync begins.
    pub(crate) fn keep_journal_fault(&mut self) {
        self.fault = self.check_online().err();
    }

    pub(crate) fn begin_rescue(&mut self) -> Option<Rescue> {
        self.keep_journal_fault();

        if !self.is_stranded() || self.flush.is_running() {
            return None;
        }
        if let Err(error) = self.settle() {
            tracing::warn!(partition = %self.partition, %error, "records are put aside until the partition can be opened");
        }
        Some(Rescue {
            taken: self.flush.begin(),
            // The descriptor of the writes since the last sync. It stays open as long as there is unsynced data.
            active: self.active.segment.opened(),
            length: self.length_to_note(self.active.tail.written()),
            dir: self.dir.to_path_buf(),
            left: self.unwritten_entries(),
            failure: None,
        })
    }

    pub(crate) fn finish_rescue(&mut self, rescue: Rescue, is_synced: bool) {
        if let Some(error) = &rescue.failure {
            tracing::warn!(partition = %self.partition, %error, "records wait in the journal for room beside it");
        }
        if is_synced && rescue.failure.is_none() {
            self.leave_journal();
        } else {
            self.flush.give_back(rescue.taken);
        }
        self.flush.set_running(false);
    }
}
