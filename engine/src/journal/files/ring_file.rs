//! One file of a journal's ring, and the frames that it has.
//!
//! ```text
//! header | frames of this round | old frames, of earlier rounds or of the last run | zeros
//! ```
//! Invariant: synced segments have all records of the old frames.

use reactor::DirectFile;

use super::format::BLOCK_BYTES;

pub(crate) struct RingFile {
    pub(in crate::journal) file: DirectFile,
    pub(super) bytes: u64,
    frames: Option<Span>,
    old: Option<Span>,
    /// A write of zeros is in flight, from this position to the end of the old frames.
    erasing_from: Option<u64>,
}

/// Frames in a part of a file. Not all sequences from the first to the last need to be there.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Span {
    pub(super) first_sequence: u64,
    pub(in crate::journal) last_sequence: u64,
    /// Position behind the last byte.
    end: u64,
}

/// Sequence that stands for all frames of earlier runs. Those of a run begin at 1.
pub(crate) const OF_EARLIER_RUN: u64 = 0;

impl RingFile {
    /// A file that is filled with zeros.
    pub(crate) fn new(file: DirectFile, bytes: u64) -> RingFile {
        RingFile {
            file,
            bytes,
            frames: None,
            old: None,
            erasing_from: None,
        }
    }

    /// A file of an earlier run, which may have records anywhere.
    pub(super) fn taken_over(file: DirectFile, file_bytes: u64) -> RingFile {
        let old = Span {
            first_sequence: OF_EARLIER_RUN,
            last_sequence: OF_EARLIER_RUN,
            end: file_bytes,
        };
        RingFile {
            old: Some(old),
            ..RingFile::new(file, file_bytes)
        }
    }

    /// Position of the next frame.
    pub(super) fn position(&self) -> u64 {
        self.frames.map_or(BLOCK_BYTES as u64, |frames| frames.end)
    }

    /// The bytes that further frames of this round may take.
    pub(super) fn room(&self) -> u64 {
        self.bytes - self.position()
    }

    /// Returns the position of the frame. `None` while zeros are being written there: they could land on the frame.
    pub(super) fn add_frame(&mut self, bytes: u64, sequence: u64) -> Option<u64> {
        let position = self.position();
        let end = position + bytes;
        if self.erasing_from.is_some_and(|from| end > from) {
            return None;
        }
        self.frames = Some(Span {
            first_sequence: self.frames.map_or(sequence, |frames| frames.first_sequence),
            last_sequence: sequence,
            end,
        });
        self.old.take_if(|old| old.end <= end);
        Some(position)
    }

    /// Makes all frames old. The next one goes to the first block.
    pub(super) fn end_round(&mut self) {
        let Some(frames) = self.frames.take() else { return };
        self.old = Some(self.old.map_or(frames, |old| Span {
            first_sequence: old.first_sequence,
            last_sequence: frames.last_sequence,
            end: old.end,
        }));
    }

    /// Whether all frames of this round are below `sequence`.
    pub(super) fn is_below(&self, sequence: u64) -> bool {
        self.frames.is_none_or(|frames| frames.last_sequence < sequence)
    }

    /// Whether this round has a frame at or below `sequence`.
    pub(crate) fn has_frames_up_to(&self, sequence: u64) -> bool {
        self.frames
            .is_some_and(|frames| frames.first_sequence <= sequence)
    }

    /// The old frames, if one of them may be at or below `sequence`.
    pub(crate) fn old_up_to(&self, sequence: u64) -> Option<Span> {
        self.old.filter(|old| old.first_sequence <= sequence)
    }

    pub(crate) fn old_bytes(&self) -> u64 {
        self.old.map_or(0, |old| old.end - self.position())
    }

    /// Reserves the last old bytes for a write of zeros, and returns their position and number. The old frames shrink from
    /// their end, so new frames can follow from the first block meanwhile.
    pub(crate) fn begin_erasing(&mut self, bytes_max: u64) -> (u64, u64) {
        let bytes = self.old_bytes().min(bytes_max);
        let from = self.position() + self.old_bytes() - bytes;
        self.erasing_from = Some(from);
        (from, bytes)
    }

    pub(super) fn is_erasing(&self) -> bool {
        self.erasing_from.is_some()
    }

    /// The zeros are on stable storage.
    pub(crate) fn note_erased(&mut self) {
        let position = self.position();
        if let Some((from, old)) = self.erasing_from.take().zip(self.old.as_mut()) {
            old.end = from;
        }
        self.old.take_if(|old| old.end <= position);
    }

    /// The write of zeros has failed.
    pub(crate) fn cancel_erasing(&mut self) {
        self.erasing_from = None;
    }
}
