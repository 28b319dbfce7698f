//! Starts the downloads that a consumer needs now, and those in its window.

use std::ops::Range;
use std::time::Duration;

use types::Offset;

use super::block::{Block, Extent};
use super::blocks::{Need, SharedCursor};
use super::buffer::Room;
use super::counters::add;
use super::seam::Seams;
use super::{RemoteLog, RemoteReadError};
use crate::bucket::{PART_BYTES, Target};
use crate::format::CHUNK_BYTES;

/// Larger requests would save little money, and their first records would arrive later.
const REQUEST_BYTES_MAX: usize = PART_BYTES;
/// The most that a request takes beyond its block, to end with a part. Only a very large batch leaves more.
const SEAM_BYTES_MAX: u64 = 2 * CHUNK_BYTES;
/// A window has at least so many requests, so that some are on their way while the consumer reads one.
const REQUESTS_PER_WINDOW: usize = 3;
/// Blocks ahead of one consumer. With tiny segments, it would otherwise take all connections.
const AHEAD_BLOCKS_MAX: usize = 32;
/// Pause of a consumer's read-ahead after it has found no memory.
const SHORTAGE_PAUSE: Duration = Duration::from_millis(20);

/// The next download for a consumer.
struct Request {
    offset: Offset,
    bytes: usize,
    window_bytes: usize,
}

impl RemoteLog {
    /// Starts a task if the consumer needs a download.
    pub(super) fn download_for(&self, cursor: SharedCursor) {
        if self.next_request(&cursor).is_none() || std::mem::replace(&mut cursor.borrow_mut().has_task, true)
        {
            return;
        }
        let log = self.clone();
        let until_window_is_full = async move {
            while let Some(request) = log.next_request(&cursor) {
                if let Err(error) = log.start(&cursor, &request).await {
                    let error = log
                        .reader
                        .segments
                        .explain(&log.catalog, request.offset, error)
                        .await;
                    log.fail(&(request.offset..request.offset.saturating_add(1)), &error);
                }
            }
            cursor.borrow_mut().has_task = false;
        };
        reactor::spawn(until_window_is_full).detach();
    }

    /// Downloads chunks and checks them. No memory is reserved here.
    pub(super) async fn download(
        &self,
        extent: Extent,
        mut seams: Seams,
        buffer: Vec<u8>,
    ) -> Result<Block, RemoteReadError> {
        let (range, gap_bytes) = (seams.range(&extent), seams.gap_bytes());
        let mut bytes = self
            .request(&extent.key, range, Target { buffer, gap_bytes })
            .await?;
        if let Some(cut) = seams.cut(&extent) {
            bytes = reactor::background_low_priority(move || cut(bytes)).await;
        }
        let head = match seams.head().await {
            Ok(head) => head,
            Err(positions) => self.request(&extent.key, positions, Target::default()).await?,
        };
        let check = move || {
            bytes[..gap_bytes].copy_from_slice(&head);
            Block::check(extent, bytes.into())
        };
        // Low priority: a replay must not delay the clients at the end of a log.
        Ok(reactor::background_low_priority(check).await)
    }

    async fn request(
        &self,
        key: &str,
        positions: Range<u64>,
        target: Target,
    ) -> Result<Vec<u8>, RemoteReadError> {
        let (_turn, counters) = (self.reader.download_turn().await, &self.reader.counters);
        add(&counters.request_count, usize::from(!positions.is_empty()));
        let range_bytes = (positions.end - positions.start) as usize;
        let bytes = self.catalog.bucket.get_range_into(key, positions, target).await;
        let bytes = bytes.map_err(|error| RemoteReadError::of_request(key.to_owned(), &error))?;
        add(&counters.downloaded_bytes, range_bytes);
        Ok(bytes)
    }

    /// The next download for a consumer, if one is due. Also claims the blocks in the consumer's window.
    fn next_request(&self, cursor: &SharedCursor) -> Option<Request> {
        let (now, mut blocks) = (reactor::now(), self.reader.blocks.borrow_mut());
        let mut cursor = cursor.borrow_mut();
        // More than the quota of a second would only wait, and make other consumers wait.
        let allowed = self
            .reader
            .bytes_per_second
            .get()
            .and_then(|limit| usize::try_from(limit).ok());
        let window_bytes = cursor
            .window_bytes
            .min(blocks.fair_window_bytes())
            .min(allowed.unwrap_or(usize::MAX));
        let bytes = (window_bytes / REQUESTS_PER_WINDOW).clamp(CHUNK_BYTES as usize, REQUEST_BYTES_MAX);
        let (mut offset, mut ahead_bytes, mut block_count) = (cursor.position, 0, 0);
        while let Some(slot) = blocks.covering(self.partition, offset) {
            ahead_bytes += if block_count > 0 { slot.memory.bytes() } else { 0 };
            (offset, block_count) = (slot.offsets.end, block_count + 1);
            cursor.claimed_to = offset;
            if ahead_bytes >= window_bytes || block_count > AHEAD_BLOCKS_MAX {
                return None;
            }
        }
        let is_due = match block_count {
            0 => cursor.may_try(now),
            _ => ahead_bytes + bytes <= window_bytes && cursor.paused_until <= now,
        };
        (is_due && offset < cursor.end && !cursor.has_ended(now)).then_some(Request {
            offset,
            bytes,
            window_bytes,
        })
    }

    /// Returns when the download has its memory, or has turned out to be unnecessary.
    async fn start(&self, cursor: &SharedCursor, request: &Request) -> Result<(), RemoteReadError> {
        let (reader, offset) = (&self.reader, request.offset);
        let entry = reader.segments.entry_of(&self.catalog, offset).await?;
        let indexes = reader.segments.indexes(&self.catalog, &entry).await?;
        let free = || {
            let mut blocks = reader.blocks.borrow_mut();
            let is_free = blocks.covering(self.partition, offset).is_none();
            is_free.then(|| blocks.free_around(self.partition, offset))
        };
        let Some(free_before) = free() else { return Ok(()) };
        let (consumer, position, end) = {
            let cursor = cursor.borrow();
            (cursor.reader.clone(), cursor.position, cursor.end)
        };
        let wanted = offset..free_before.end.min(end);
        let is_aligned = request.bytes == PART_BYTES && self.catalog.bucket.keeps_parts();
        // The part that it ends with may be up to one and a half parts away.
        let bytes = request.bytes + if is_aligned { PART_BYTES / 2 } else { 0 };
        let mut extent = Extent::new(&self.catalog.folder, &entry, &indexes, wanted, bytes);
        drop(indexes);
        let part_end = is_aligned.then(|| extent.end_in_part(PART_BYTES as u64, SEAM_BYTES_MAX));
        let part_end = part_end.flatten();
        let memory_bytes =
            extent.memory_bytes() + part_end.map_or(0, |end| end - extent.positions.end) as usize;
        let own =
            |free: Range<Offset>| extent.offsets.start.max(free.start)..extent.offsets.end.min(free.end);
        let offsets = own(free_before);
        // Another consumer may request the same chunks while this one waits.
        let is_needed = || {
            let cursor = cursor.borrow();
            free().map(own).as_ref() == Some(&offsets)
                && cursor.position == position
                && !cursor.has_ended(reactor::now())
        };
        let memory = if offsets.contains(&position) {
            reader
                .memory(memory_bytes, Need::Waiting(Some(&consumer)), is_needed)
                .await
        } else if self
            .next_request(cursor)
            .is_some_and(|next| next.offset == offset)
        {
            let memory = reader.spare_memory(memory_bytes);
            if memory.is_none() {
                cursor.borrow_mut().paused_until = reactor::now() + SHORTAGE_PAUSE;
            }
            memory
        } else {
            None
        };
        let Some(Room { memory, buffer }) = memory else {
            return Ok(());
        };
        let ahead_bytes =
            (request.window_bytes as u64).saturating_sub(entry.size_bytes - extent.positions.end);
        let seams = {
            let mut blocks = reader.blocks.borrow_mut();
            let previous = blocks.covering(self.partition, offsets.start.saturating_add(-1));
            let before = previous.and_then(|slot| slot.seam.take());
            let (seams, next) = Seams::new(&extent, before, part_end);
            blocks.handle_request(reactor::now(), self.partition, offsets.clone(), memory, next);
            seams
        };
        reader.tidy_later();
        reactor::spawn(self.clone().finish(offsets, extent, seams, buffer)).detach();
        reader
            .segments
            .load_ahead(&self.catalog, entry.end, end, ahead_bytes)
            .await;
        Ok(())
    }

    async fn finish(self, offsets: Range<Offset>, extent: Extent, seams: Seams, buffer: Vec<u8>) {
        let reader = &self.reader;
        reader.pass_quota(extent.bytes()).await;
        match self.download(extent, seams, buffer).await {
            Ok(block) => {
                if let Some(damage) = block.damage() {
                    reader.report(damage);
                }
                reader
                    .blocks
                    .borrow_mut()
                    .handle_arrival(reactor::now(), self.partition, &offsets, block);
            }
            Err(error) => {
                // The last offset, because the log start may be inside the block.
                let error = reader
                    .segments
                    .explain(&self.catalog, offsets.end.saturating_add(-1), error)
                    .await;
                reader.blocks.borrow_mut().remove(self.partition, offsets.start);
                self.fail(&offsets, &error);
            }
        }
        reader.claims_changed.notify_waiters();
    }

    fn fail(&self, offsets: &Range<Offset>, error: &RemoteReadError) {
        self.reader.report(error);
        for cursor in self.reader.blocks.borrow().cursors_of(self.partition) {
            cursor.borrow_mut().handle_failure(reactor::now(), offsets, error);
        }
    }
}
