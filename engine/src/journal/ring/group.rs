//! A group: the appends that one write makes durable.

use reactor::AlignedBuf;
use uuid::Uuid;

use crate::journal::files::format::{
    BLOCK_BYTES, ENTRY_HEADER_BYTES, EntryHeader, FRAME_HEADER_BYTES, FrameHeader, TRAILER_BYTES,
    entry_bytes, write_entry_header,
};

/// A frame that is being filled. The bytes are copied because O_DIRECT needs them at multiples of 4096, and those of a produce request
/// are not aligned.
pub(crate) struct Group {
    buf: AlignedBuf,
    entry_count: u32,
}

impl Group {
    /// An empty group with room for `bytes_max`, and for at least one entry of `body_bytes`.
    pub(crate) fn new(bytes_max: usize, body_bytes: usize) -> Group {
        let needed = FRAME_HEADER_BYTES + entry_bytes(body_bytes);
        let mut buf = AlignedBuf::with_capacity(bytes_max.max(needed));
        buf.extend_from_slice(&[0; FRAME_HEADER_BYTES]);
        Group { buf, entry_count: 0 }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entry_count == 0
    }

    pub(crate) fn has_room(&self, body_bytes: usize) -> bool {
        self.buf.len() + entry_bytes(body_bytes) <= self.buf.capacity()
    }

    pub(crate) fn push(&mut self, header: &EntryHeader, body: &[u8]) {
        let mut head = [0; ENTRY_HEADER_BYTES];
        write_entry_header(&mut head, header);
        self.buf.extend_from_slice(&head);
        self.buf.extend_from_slice(body);
        let padding = entry_bytes(body.len()) - ENTRY_HEADER_BYTES - body.len();
        self.buf.extend_from_slice(&[0; 8][..padding]);
        self.entry_count += 1;
    }

    /// Adds encoded entries, or a part of them.
    pub(super) fn extend(&mut self, bytes: &[u8], entry_count: u32) {
        self.buf.extend_from_slice(bytes);
        self.entry_count += entry_count;
    }

    /// Completes the frame. The returned buffer is ready to be written. All frames up to `durable` are on stable storage.
    pub(crate) fn seal(self, journal_id: Uuid, sequence: u64, replay_from: u64, durable: u64) -> AlignedBuf {
        let Group { mut buf, entry_count } = self;
        let header = FrameHeader {
            journal_id,
            sequence,
            replay_from,
            payload_bytes: (buf.len() - FRAME_HEADER_BYTES) as u32, // a group is far smaller than a file
            entry_count,
        };
        let mut head = [0; FRAME_HEADER_BYTES];
        header.write(&mut head);
        buf[..FRAME_HEADER_BYTES].copy_from_slice(&head);
        FrameHeader::seal(&mut buf);
        if buf.len() + TRAILER_BYTES <= buf.len().next_multiple_of(BLOCK_BYTES) {
            buf.extend_from_slice(&header.trailer(durable));
        }
        buf.pad_to_block();
        buf
    }
}
