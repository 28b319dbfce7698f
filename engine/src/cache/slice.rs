//! The request and the result of a read, from memory or from a file.

use reactor::SendChunk;

use types::Offset;

/// Whole, consecutive batches.
#[derive(Clone, Debug)]
pub struct ReadSlice {
    /// At most one slice of one segment, then batches of the tail cache. Empty if there is nothing to read.
    pub pieces: Vec<SendChunk>,
    pub bytes: u32,
    /// Offset at which the next read continues.
    pub next_offset: Offset,
}

impl ReadSlice {
    pub(crate) fn empty(from: Offset) -> ReadSlice {
        ReadSlice {
            pieces: Vec::new(),
            bytes: 0,
            next_offset: from,
        }
    }
}

/// The range that a reader requests.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Span {
    /// The first offset to read. The first batch may begin earlier.
    pub(crate) from: Offset,
    pub(crate) max_bytes: u32,
    /// All returned batches end below this offset.
    pub(crate) below: Offset,
    /// Return the first batch even if it alone is larger than `max_bytes`.
    pub(crate) at_least_one: bool,
}

impl Span {
    /// Whether an answer may have `bytes` bytes.
    pub(crate) fn allows(&self, bytes: u64, is_first: bool) -> bool {
        bytes <= u64::from(self.max_bytes) || (is_first && self.at_least_one)
    }
}
