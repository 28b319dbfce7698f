//! A busy log writes its next segment over one that retention has deleted.
//!
//! A write to blocks that were written before changes no metadata, so it needs no sync of its file. The disk gets each byte
//! once, and one flush serves all logs. But the file then has old bytes behind its batches, and a producer can have put a
//! valid batch anywhere among them. So a start believes only these bytes of a reused segment:
//!
//! - those below the length that the last sync of the log has noted in a file beside it;
//! - those behind it for which the journal has a `receipt`.
//!
//! ```text
//! retention -> spare -> active segment, reused --(file cut to its batches)--> active segment -> closed segment
//!              `spares`  `switch`                 `switch`
//! ```
//!
//! A copy of a running broker has each file from another moment, so its length and receipts may cover bytes that its segment
//! lacks. For that case every write ends with zeros, at which each reader of batches stops.
//!
//! Invariants: only the active segment is reused, and it does not roll meanwhile. The file of the length is on the disk
//! before the segment has an old byte, and is removed only when the disk has the segment without any. The recovery point is
//! never above the length.

pub(super) mod space;
pub(super) mod spares;
pub(super) mod switch;

use std::ops::Range;

use reactor::disk::DurableBy;
use reactor::{File, Instant};

use crate::format::{Receipt, ReusedLength};
use crate::planted::{self, Bug};
use crate::segment::write::direct::SegmentWrite;
use space::Claim;
use spares::FILL_MAX;
use types::Offset;

/// Zeros that each write leaves behind its last batch, at least. They fill the offset and the length of a batch header. The
/// padding of the last block has them already, except for one write in 340.
pub(super) fn end_mark_bytes() -> usize {
    if planted::is(Bug::EndNotMarked) { 0 } else { 12 }
}

/// State of an active segment while its file still has the bytes of a former segment.
#[derive(Debug)]
pub(crate) struct Reused {
    /// Random. Tells this use of the file from all others, and is the seed of its hashes.
    life: u64,
    length_file: File,
    /// Direct writes below this position change no metadata.
    capacity: u64,
    durable_by: DurableBy,
    /// The length and the receipts cover all bytes below. `None` until the file has its name on the disk.
    covered: Option<u64>,
    /// Everything below is on stable storage.
    durable_bytes: u64,
    /// A receipt that will raise `durable_bytes`: the sequence of its journal write, and its end.
    awaited: Option<(u64, u64)>,
    /// The bytes that are not written over yet.
    claim: Claim,
    since: Instant,
    is_given_up: bool,
}

impl Reused {
    /// Whether a write at `position` continues the bytes that a start would believe.
    pub(crate) fn is_covered_to(&self, position: u64) -> bool {
        self.covered == Some(position)
    }

    /// Whether the reuse must end, now that the segment has `size_bytes`.
    pub(crate) fn is_over(&self, size_bytes: u64) -> bool {
        self.is_given_up || size_bytes > with_excess(self.capacity)
    }

    /// The next sync ends the reuse.
    pub(crate) fn give_up(&mut self) {
        self.is_given_up = true;
    }

    /// The file is about to be truncated. Part of that work may be done when it fails, so no receipt may follow.
    pub(crate) fn begin_end(&mut self) {
        (self.is_given_up, self.covered) = (true, None);
    }

    /// Gives up if the disk needs the space, or after too long a time. Releases the claim on the bytes that are written over.
    pub(crate) fn review(&mut self, is_space_exceeded: bool, size_bytes: u64, now: Instant) {
        self.is_given_up |= is_space_exceeded || now.saturating_since(self.since) > FILL_MAX;
        let left = self.capacity.saturating_sub(size_bytes);
        self.claim.shrink_to(if self.is_given_up { 0 } else { left });
    }

    /// For a sync after which the segment has `bytes`.
    pub(crate) fn length_to_note(&self, base_offset: Offset, bytes: u64) -> LengthToNote {
        let (file, life) = (self.length_file.clone(), self.life);
        LengthToNote {
            file,
            length: ReusedLength {
                base_offset,
                life,
                bytes,
            },
        }
    }

    /// Records that the file has this length on stable storage.
    pub(crate) fn length_noted(&mut self, bytes: u64) {
        (self.covered, self.durable_bytes, self.awaited) = (Some(bytes), bytes, None);
    }

    /// Prepares a write for its receipt. Returns whether it makes the file longer, so that only an fsync makes it durable.
    pub(crate) fn prepare(&self, write: &mut SegmentWrite) -> bool {
        let is_beyond = write.file_bytes() > self.capacity;
        match self.durable_by {
            _ if is_beyond => {}
            DurableBy::AnyFlush => write.hash_with(self.life),
            DurableBy::OwnSync if planted::is(Bug::ReceiptBeforeSync) => {}
            DurableBy::OwnSync => write.sync_each_piece(),
        }
        is_beyond
    }

    /// The receipt for bytes that a write has brought to the file. `hash`: they are not on stable storage yet. `is_durable` says that of
    /// a write of the journal.
    pub(crate) fn receipt(
        &mut self,
        bytes: Range<u64>,
        hash: Option<u64>,
        is_durable: impl Fn(u64) -> bool,
    ) -> Receipt {
        if let Some((_, end)) = self.awaited.take_if(|(sequence, _)| is_durable(*sequence)) {
            self.durable_bytes = self.durable_bytes.max(end);
        }
        if hash.is_none() {
            self.durable_bytes = bytes.end;
        }
        Receipt {
            life: self.life.into(),
            durable: self.durable_bytes.into(),
            from: bytes.start.into(),
            to: bytes.end.into(),
            hash: hash.unwrap_or(0).into(),
        }
    }

    /// The journal's write of this sequence has the receipt for the bytes below `to`.
    pub(crate) fn note_receipt(&mut self, sequence: u64, to: u64) {
        self.covered = Some(to);
        self.awaited.get_or_insert((sequence, to));
    }
}

/// The size that a segment of `bytes` may reach while it waits for its turn to roll.
pub(crate) fn with_excess(bytes: u64) -> u64 {
    bytes + bytes / 8
}

/// The length that a sync notes once the segment has all bytes below it on stable storage.
#[derive(Debug)]
pub(crate) struct LengthToNote {
    pub(crate) file: File,
    pub(crate) length: ReusedLength,
}
