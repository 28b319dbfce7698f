//! The downloads of one shard that are in memory or on their way, and the consumers for which they are kept.
//!
//! | block | leaves the memory |
//! |---|---|
//! | on its way | never |
//! | behind all consumers | first, for any download |
//! | far ahead of a consumer | next, for any download |
//! | claimed: at a consumer's position, or in its window | only for another consumer that waits, and only after [`LEASE`] |
//!
//! So a shortage shortens the read-ahead and queues consumers. It does not make them evict each other's blocks before these are read.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use engine::cache::ReaderId;
use reactor::Instant;
use reactor::sync::{Budget, Reservation};
use types::{Offset, TopicIdPartition};

use super::ReadCounters;
use super::block::Block;
use super::buffer::{self, Room};
use super::counters::add;
use super::cursor::Cursor;
use super::loan::Lender;
use super::seam::Seam;
use crate::format::CHUNK_BYTES;

/// How long a claim protects a block. Slow consumers could otherwise keep all memory from the others. A guess.
const LEASE: Duration = Duration::from_secs(10);
/// Consumers of one shard, counted once for each partition. Further ones wait until a cursor is idle.
const CURSORS_MAX: usize = 32 << 10;
/// The least that a block counts. It bounds their number, and so the search for one to evict.
const BLOCK_BYTES_MIN: usize = 64 << 10;

pub(super) type SharedCursor = Rc<RefCell<Cursor>>;
type Key = (TopicIdPartition, Offset);

pub(super) struct Blocks {
    /// The blocks, by partition and first offset. They do not overlap.
    slots: BTreeMap<Key, Slot>,
    cursors: BTreeMap<TopicIdPartition, Vec<SharedCursor>>,
    cursor_count: usize,
    /// Partitions with a consumer that reads ahead, at the last [`Blocks::remove_unused`].
    replayed_count: usize,
    memory: Budget,
    counters: Arc<ReadCounters>,
}

pub(super) struct Slot {
    pub offsets: Range<Offset>,
    /// `None` while it is on its way.
    pub block: Option<Block>,
    /// For the download of the next block, which takes it. Its bytes are part of `memory`.
    pub seam: Option<Seam>,
    pub lender: Lender,
    pub memory: Reservation,
    arrived_at: Instant,
    /// `None` until its first read.
    pub used_at: Option<Instant>,
}

/// The kind of read that needs memory.
#[derive(Clone, Copy)]
pub(super) enum Need<'a> {
    ReadAhead,
    /// A consumer or a search waits for it.
    Waiting(Option<&'a ReaderId>),
}

impl Blocks {
    pub fn new(bytes_max: usize, counters: Arc<ReadCounters>) -> Blocks {
        Blocks {
            slots: BTreeMap::new(),
            cursors: BTreeMap::new(),
            cursor_count: 0,
            replayed_count: 0,
            memory: Budget::new(bytes_max),
            counters,
        }
    }

    /// `None` if there are too many.
    pub fn cursor(
        &mut self,
        partition: TopicIdPartition,
        reader: &ReaderId,
        from: Offset,
    ) -> Option<SharedCursor> {
        let known = self
            .cursors_of(partition)
            .iter()
            .find(|cursor| cursor.borrow().reader.is(reader));
        if known.is_some() || self.cursor_count >= CURSORS_MAX {
            return known.cloned();
        }
        let cursor = Rc::new(RefCell::new(Cursor::new(reader.clone(), from)));
        self.cursors.entry(partition).or_default().push(cursor.clone());
        self.cursor_count += 1;
        Some(cursor)
    }

    /// Returns whether the consumer had a cursor.
    pub fn remove_cursor(&mut self, partition: TopicIdPartition, reader: &ReaderId) -> bool {
        let Some(cursors) = self.cursors.get_mut(&partition) else {
            return false;
        };
        let Some(index) = cursors
            .iter()
            .position(|cursor| cursor.borrow().reader.is(reader))
        else {
            return false;
        };
        cursors.swap_remove(index).borrow_mut().close();
        self.cursor_count -= 1;
        if cursors.is_empty() {
            self.cursors.remove(&partition);
        }
        true
    }

    pub fn cursors_of(&self, partition: TopicIdPartition) -> &[SharedCursor] {
        self.cursors.get(&partition).map_or(&[], Vec::as_slice)
    }

    /// The longest window if all partitions that are being replayed get the same. A look at a few records does not count.
    pub fn fair_window_bytes(&self) -> usize {
        self.claimable_bytes() / self.replayed_count.max(1) / 4 * 3
    }

    pub fn covering(&mut self, partition: TopicIdPartition, offset: Offset) -> Option<&mut Slot> {
        let ((found, _), slot) = self.slots.range_mut(..=(partition, offset)).next_back()?;
        (*found == partition && offset < slot.offsets.end).then_some(slot)
    }

    /// The offsets around `offset` that no block has. `offset` must be one of them.
    pub fn free_around(&self, partition: TopicIdPartition, offset: Offset) -> Range<Offset> {
        let own = |((found, _), _): &(&Key, &Slot)| *found == partition;
        let before = self.slots.range(..(partition, offset)).next_back().filter(own);
        let after = self.slots.range((partition, offset)..).next().filter(own);
        let start = before.map_or(Offset(i64::MIN), |(_, slot)| slot.offsets.end);
        start..after.map_or(Offset(i64::MAX), |(_, slot)| slot.offsets.start)
    }

    /// Evicts what the need allows. A batch that is larger than the whole memory gets all of it.
    pub fn make_room(&mut self, now: Instant, bytes: usize, need: Need<'_>) -> Option<Room> {
        let rounded_bytes = buffer::rounded(bytes);
        let room = |memory, evicted| Room {
            memory,
            buffer: buffer::buffer(rounded_bytes, evicted),
        };
        let bytes = rounded_bytes.max(BLOCK_BYTES_MIN).min(self.memory.total());
        let is_ahead = matches!(need, Need::ReadAhead);
        if !is_ahead && let Some(memory) = self.memory.try_reserve(bytes) {
            return Some(room(memory, Vec::new()));
        }
        let mut evictable = Vec::new();
        let mut free_bytes = self.memory.available();
        for (key, slot) in &self.slots {
            if let Some(rank) = self.rank(now, key.0, slot, need) {
                evictable.push((rank, slot.used_at.unwrap_or(slot.arrived_at), *key));
                free_bytes += slot.memory.bytes();
            }
        }
        let kept_bytes = if is_ahead {
            self.memory.total() - self.claimable_bytes()
        } else {
            0
        };
        if free_bytes < bytes + kept_bytes {
            return None;
        }
        evictable.sort_unstable();
        let mut evicted = Vec::new();
        for (_, _, key) in evictable {
            if self.memory.available() >= bytes {
                break;
            }
            evicted.extend(self.remove(key.0, key.1));
        }
        Some(room(self.memory.try_reserve(bytes)?, evicted))
    }

    pub fn handle_request(
        &mut self,
        now: Instant,
        partition: TopicIdPartition,
        offsets: Range<Offset>,
        memory: Reservation,
        seam: Option<Seam>,
    ) {
        add(&self.counters.memory_bytes, memory.bytes());
        let slot = Slot {
            offsets,
            block: None,
            seam,
            lender: Lender::default(),
            memory,
            arrived_at: now,
            used_at: None,
        };
        self.slots.insert((partition, slot.offsets.start), slot);
    }

    pub fn handle_arrival(
        &mut self,
        now: Instant,
        partition: TopicIdPartition,
        offsets: &Range<Offset>,
        block: Block,
    ) {
        if let Some(slot) = self.slots.get_mut(&(partition, offsets.start)) {
            (slot.block, slot.arrived_at) = (Some(block), now);
        }
        for cursor in self.cursors_of(partition) {
            let mut cursor = cursor.borrow_mut();
            if offsets.contains(&cursor.position) {
                cursor.wake();
            }
        }
    }

    /// Returns the bytes of a block that had arrived.
    pub fn remove(&mut self, partition: TopicIdPartition, start: Offset) -> Option<Bytes> {
        let slot = self.slots.remove(&(partition, start))?;
        self.counters
            .memory_bytes
            .fetch_sub(slot.memory.bytes() as u64, Ordering::Relaxed);
        let bytes = slot.block?.bytes;
        if slot.used_at.is_none() {
            add(&self.counters.unused_bytes, bytes.len());
        }
        Some(bytes)
    }

    /// Forgets idle cursors, and unclaimed blocks that are unused. Damaged blocks leave soon: the damage may have happened on the way.
    pub fn remove_unused(&mut self, now: Instant, is_unused: impl Fn(Instant) -> bool) {
        for cursors in self.cursors.values_mut() {
            for idle in cursors.extract_if(.., |cursor| cursor.borrow().has_ended(now)) {
                idle.borrow_mut().close();
                self.cursor_count -= 1;
            }
        }
        self.cursors.retain(|_, cursors| !cursors.is_empty());
        let reads_ahead = |cursor: &SharedCursor| cursor.borrow().window_bytes as u64 >= CHUNK_BYTES;
        let partitions = self.cursors.values();
        self.replayed_count = partitions.filter(|all| all.iter().any(reads_ahead)).count();
        let leaves = |(key, slot): &(&Key, &Slot)| {
            let is_old = now.saturating_since(slot.arrived_at) >= LEASE;
            let is_damaged = || slot.block.as_ref().is_some_and(|block| block.damage().is_some());
            let is_unclaimed = || self.rank(now, key.0, slot, Need::ReadAhead).is_some();
            is_old && (is_damaged() || (is_unused(slot.used_at.unwrap_or(slot.arrived_at)) && is_unclaimed()))
        };
        let unused: Vec<Key> = self.slots.iter().filter(leaves).map(|(key, _)| *key).collect();
        for (partition, start) in unused {
            self.remove(partition, start);
        }
    }

    /// Wakes the consumers that wait for a download which has failed, and may be tried again. Their next read does that.
    pub fn wake_for_retries(&self, now: Instant) {
        for cursor in self.cursors.values().flatten() {
            cursor.borrow_mut().wake_for_retry(now);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.slots.is_empty() && self.cursors.is_empty()
    }

    /// Read-ahead leaves the rest to consumers that arrive.
    fn claimable_bytes(&self) -> usize {
        self.memory.total() / 4 * 3
    }

    /// Blocks with a lower rank are evicted first. `None`: the block stays.
    fn rank(&self, now: Instant, partition: TopicIdPartition, slot: &Slot, need: Need<'_>) -> Option<u8> {
        slot.block.as_ref()?;
        let mut rank = 0;
        for cursor in self.cursors_of(partition) {
            let cursor = cursor.borrow();
            if cursor.reader.is_gone() || cursor.position >= slot.offsets.end {
                continue;
            }
            rank = rank.max(match need {
                _ if !cursor.claims(&slot.offsets) => 1,
                Need::ReadAhead => return None,
                Need::Waiting(_) if now.saturating_since(slot.arrived_at) < LEASE => return None,
                Need::Waiting(_) if cursor.position < slot.offsets.start => 2,
                Need::Waiting(Some(own)) if cursor.reader.is(own) => return None,
                Need::Waiting(_) => 3,
            });
        }
        Some(rank)
    }
}
