//! The part of one log that only the bucket has.

use std::ops::Range;
use std::rc::Rc;
use std::task::Waker;

use bytes::Bytes;
use engine::cache::ReaderId;
use engine::format::AbortedTransaction;
use types::{Offset, TopicIdPartition};

use super::blocks::{Blocks, Slot};
use super::cursor::Cursor;
use super::{Reader, RemoteReadError};
use crate::catalog::Catalog;

/// A view for one read or search. It is not kept, because the offsets move.
#[derive(Clone)]
pub struct RemoteLog {
    pub reader: Rc<Reader>,
    pub partition: TopicIdPartition,
    pub catalog: Catalog,
    /// From the log start to the local log start.
    pub offsets: Range<Offset>,
}

/// A consumer's request for remote records.
#[derive(Clone, Debug)]
pub struct Wanted<'a> {
    pub reader: &'a ReaderId,
    /// The first batch may begin earlier. All batches end within the range.
    pub offsets: Range<Offset>,
    /// The first batch may be larger.
    pub max_bytes: u32,
    /// Woken when another read would bring records or an error.
    pub waker: Option<&'a Waker>,
}

/// Whole, consecutive batches whose CRCs are checked.
#[derive(Clone, Debug)]
pub struct RemoteSlice {
    /// Empty if there is nothing to read. After a compaction, `next_offset` may then be in the local log.
    pub pieces: Vec<Bytes>,
    pub bytes: usize,
    pub next_offset: Offset,
    /// The aborted transactions that may have records in the pieces.
    pub aborted: Vec<AbortedTransaction>,
    /// The pieces keep larger buffers that no limit counts. Copy them before they wait for a socket.
    pub needs_copy: bool,
}

impl RemoteLog {
    /// Returns the records that are in memory, and starts downloads for those that the consumer needs next. `None`: the first record is
    /// on its way.
    pub fn read(&self, wanted: &Wanted<'_>) -> Result<Option<RemoteSlice>, RemoteReadError> {
        let from = wanted.offsets.start;
        self.reader.tidy_later();
        let mut blocks = self.reader.blocks.borrow_mut();
        let Some(shared) = blocks.cursor(self.partition, wanted.reader, from) else {
            return Ok(None);
        };
        let mut cursor = shared.borrow_mut();
        let before = cursor.position;
        let block_start = blocks
            .covering(self.partition, from)
            .map(|slot| slot.offsets.start);
        cursor.handle_read(reactor::now(), from, block_start.is_some());
        cursor.end = self.offsets.end;
        if before != cursor.position && block_start.is_none_or(|start| before < start) {
            self.reader.claims_changed.notify_waiters();
        }
        let read = self.gather(&mut blocks, &mut cursor, wanted).and_then(|slice| {
            match &slice {
                Some(slice) => cursor.handle_answer(slice.next_offset, slice.bytes),
                None => cursor.handle_miss(wanted.waker)?,
            }
            Ok(slice)
        });
        drop((cursor, blocks));
        self.download_for(shared);
        read
    }

    fn gather(
        &self,
        blocks: &mut Blocks,
        cursor: &mut Cursor,
        wanted: &Wanted<'_>,
    ) -> Result<Option<RemoteSlice>, RemoteReadError> {
        let mut slice = RemoteSlice {
            pieces: Vec::new(),
            bytes: 0,
            next_offset: cursor.position,
            aborted: Vec::new(),
            needs_copy: false,
        };
        let mut from = cursor.position;
        while from < self.offsets.end.min(wanted.offsets.end) {
            let is_first = slice.pieces.is_empty();
            let Some(Slot {
                block: Some(block),
                offsets,
                used_at,
                lender,
                memory,
                ..
            }) = blocks.covering(self.partition, from)
            else {
                return Ok((!is_first).then_some(slice));
            };
            let room = (wanted.max_bytes as usize).saturating_sub(slice.bytes);
            let cut = match block.cut(
                from..wanted.offsets.end,
                room,
                if is_first { usize::MAX } else { room },
            ) {
                Ok(Some(cut)) if !cut.positions.is_empty() => cut,
                Ok(None) => {
                    // Compaction has removed the last offsets of the block.
                    from = offsets.end;
                    if is_first {
                        (cursor.position, slice.next_offset) = (from, from);
                    }
                    continue;
                }
                Err(damage) if is_first => return Err(damage),
                Ok(Some(_)) | Err(_) => break,
            };
            *used_at = Some(reactor::now());
            let lent = lender.lend(&self.reader.loans, &block.bytes, memory.bytes());
            slice.needs_copy |= lent.is_none();
            slice.bytes += cut.positions.len();
            slice
                .pieces
                .push(lent.as_ref().unwrap_or(&block.bytes).slice(cut.positions));
            // One that began earlier is listed already.
            let is_new = |aborted: &&AbortedTransaction| {
                aborted.touches(from, cut.next_offset)
                    && (is_first || aborted.first_offset >= slice.next_offset)
            };
            slice.aborted.extend(block.aborted.iter().filter(is_new));
            (from, slice.next_offset) = (cut.next_offset, cut.next_offset);
        }
        Ok(Some(slice))
    }
}
