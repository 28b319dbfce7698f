//! Keeps recent records in memory for consumers that are behind: the records that direct writes bring to the segments,
//! around the page cache.
//!
//! A direct write copies its batches into a buffer of this cache, and the tail cache of the log keeps slices of it. This
//! file decides how long. All logs of a shard share one limit. Records that retention has deleted go first. Then the oldest
//! ones go, whatever log they belong to: consumers that are seconds or minutes behind need the newer ones, and one that is
//! hours behind does not come here at all.
//!
//! The limit covers the arena with its padding, the lists of batches, and batches outside of the arena: those that were
//! written through the page cache, and huge ones.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use reactor::{AlignedBuf, Arena, Instant};

use super::handle::Inner as LogInner;
use crate::thresholds::{self, Guarded};
use types::Offset;

/// Older records are dropped even if there is room, so that an idle broker becomes small again. A guess.
const AGE_MAX: Duration = Duration::from_secs(600);
/// Interval of looking for records that are deleted or too old, and for a lower limit.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Step in which the memory grows and is reused. Writes of 1 MiB leave 6 % of it unused on average.
const REGION_BYTES: u64 = 8 << 20;
const REGION_BYTES_SIMULATED: u64 = 16 << 10;
/// A smaller cache leaves the batches in the buffers that received them. Partly used regions would take most of its room.
const REGIONS_MIN: u64 = 4;
/// Unused memory that returns to the kernel at each look. Gigabytes at once stopped a virtual machine for 0.4 s.
const RETURNED_BYTES_MAX: u64 = 64 << 20;
/// Responses that clients do not read keep their regions in use. Even then, records may fill this part of the limit.
const PART_FOR_RECORDS_MIN: u64 = 4;
/// Writes whose records are dropped in a row before other tasks get a turn; some 10 us each.
const CHUNKS_PER_TURN: usize = 16;

/// The recent records of one shard. Cheap to clone; all clones share them.
#[derive(Clone, Debug)]
pub struct RecordCache(Rc<Shared>);

#[derive(Debug)]
struct Shared {
    /// Maximum bytes of all shards together. May change at any time.
    limit: Arc<AtomicU64>,
    shard_count: u64,
    arena: Arena,
    /// The logs that have chunks, by the number of their oldest one.
    logs: RefCell<BTreeMap<u64, Listed>>,
    chunks_added: Cell<u64>,
    /// Sum of the chunks of all logs.
    kept: Cell<Kept>,
    is_watched: Cell<bool>,
    metrics: Cell<Reads>,
}

#[derive(Clone, Debug)]
struct Listed {
    log: Weak<LogInner>,
    /// Time of its oldest chunk.
    written: Instant,
}

/// The records that one write has brought to a segment.
#[derive(Debug)]
struct Chunk {
    /// Order among the chunks of all logs.
    number: u64,
    kept: Kept,
    /// All of its records are below this offset.
    end_offset: Offset,
    written: Instant,
}

/// The part of one log in the cache. The cache has room for others as soon as this is dropped.
#[derive(Debug)]
pub(crate) struct CacheShare {
    cache: RecordCache,
    log: Weak<LogInner>,
    chunks: VecDeque<Chunk>,
}

/// An amount of cached records.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Kept {
    pub(crate) bytes: u64,
    /// Their memory outside of the arena.
    pub(crate) heap_bytes: u64,
}

impl Kept {
    pub(super) fn with(self, other: Kept) -> Kept {
        Kept {
            bytes: self.bytes + other.bytes,
            heap_bytes: self.heap_bytes + other.heap_bytes,
        }
    }

    fn without(self, part: Kept) -> Kept {
        Kept {
            bytes: self.bytes - part.bytes,
            heap_bytes: self.heap_bytes - part.heap_bytes,
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Reads {
    from_memory: u64,
    from_files: u64,
}

/// Counts for `/metrics`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheMetrics {
    pub bytes: u64,
    /// Memory that the cache holds for them, or for the next ones.
    pub memory_bytes: u64,
    /// Age of the oldest records.
    pub oldest: Duration,
    /// Bytes that consumers and followers got from memory, and from segment files.
    pub read_from_memory: u64,
    pub read_from_files: u64,
}

impl Default for RecordCache {
    /// Keeps nothing.
    fn default() -> Self {
        RecordCache::new(Arc::default(), 1)
    }
}

impl RecordCache {
    /// The cache of one of `shard_count` shards, which share a limit in bytes.
    pub fn new(limit: Arc<AtomicU64>, shard_count: usize) -> RecordCache {
        RecordCache(Rc::new(Shared {
            limit,
            shard_count: shard_count.max(1) as u64,
            arena: Arena::new(thresholds::pick(REGION_BYTES, REGION_BYTES_SIMULATED) as usize),
            logs: RefCell::default(),
            chunks_added: Cell::default(),
            kept: Cell::default(),
            is_watched: Cell::default(),
            metrics: Cell::default(),
        }))
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.0.bytes_max() > 0
    }

    /// Memory for a direct write whose batches the cache will keep. `None` if the limit allows no more.
    pub(super) fn buffer(&self, bytes: usize) -> Option<AlignedBuf> {
        if self.0.bytes_max() < REGIONS_MIN * self.0.arena.region_bytes() {
            return None;
        }
        self.start_watching();
        let buffer = self.0.arena.take(bytes, self.0.arena_bytes_max())?;
        thresholds::reached(Guarded::ArenaBuffer);
        Some(buffer)
    }

    /// The empty share of a log.
    pub(super) fn share(&self, log: &Rc<LogInner>) -> CacheShare {
        CacheShare {
            cache: self.clone(),
            log: Rc::downgrade(log),
            chunks: VecDeque::new(),
        }
    }

    /// Makes room after a share has grown. May drop records of any log, so no log's state may be borrowed.
    pub(super) fn make_room(&self) {
        self.0.evict();
        self.start_watching();
    }

    fn start_watching(&self) {
        if !self.0.is_watched.replace(true) {
            reactor::spawn(watch(self.0.clone())).detach();
        }
    }

    pub(crate) fn count_read(&self, bytes: u32, is_from_memory: bool) {
        let mut reads = self.0.metrics.get();
        match is_from_memory {
            true => reads.from_memory += u64::from(bytes),
            false => reads.from_files += u64::from(bytes),
        }
        self.0.metrics.set(reads);
    }

    pub fn metrics(&self) -> CacheMetrics {
        let reads = self.0.metrics.get();
        CacheMetrics {
            bytes: self.0.kept.get().bytes,
            memory_bytes: self.0.arena.bytes() + self.0.kept.get().heap_bytes,
            oldest: self.0.oldest().map_or(Duration::ZERO, |oldest| oldest.age()),
            read_from_memory: reads.from_memory,
            read_from_files: reads.from_files,
        }
    }
}

impl CacheShare {
    /// Takes over the decision about records below `end_offset` that the tail cache of the log has newly kept.
    pub(super) fn push(&mut self, kept: Kept, end_offset: Offset) {
        let shared = &self.cache.0;
        shared.kept.set(shared.kept.get().with(kept));
        self.chunks.push_back(Chunk {
            number: shared.chunks_added.replace(shared.chunks_added.get() + 1),
            kept,
            end_offset,
            written: reactor::now(),
        });
        if self.chunks.len() == 1 {
            self.list();
        }
    }

    /// Whether all records of the oldest chunk are below this offset.
    pub(super) fn has_chunk_below(&self, offset: Offset) -> bool {
        self.chunks
            .front()
            .is_some_and(|oldest| oldest.end_offset <= offset)
    }

    /// Removes the oldest chunk. Returns the bytes that the tail cache must drop.
    pub(super) fn pop(&mut self) -> u64 {
        let Some(oldest) = self.chunks.pop_front() else {
            return 0;
        };
        let shared = &self.cache.0;
        shared.logs.borrow_mut().remove(&oldest.number);
        shared.kept.set(shared.kept.get().without(oldest.kept));
        self.list();
        oldest.kept.bytes
    }

    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    fn list(&self) {
        if let Some(oldest) = self.chunks.front() {
            let listed = Listed {
                log: self.log.clone(),
                written: oldest.written,
            };
            self.cache.0.logs.borrow_mut().insert(oldest.number, listed);
        }
    }
}

impl Drop for CacheShare {
    fn drop(&mut self) {
        let shared = &self.cache.0;
        if let Some(oldest) = self.chunks.front() {
            shared.logs.borrow_mut().remove(&oldest.number);
        }
        let chunks = self.chunks.iter();
        shared
            .kept
            .set(chunks.fold(shared.kept.get(), |all, chunk| all.without(chunk.kept)));
    }
}

impl Listed {
    fn age(&self) -> Duration {
        reactor::now().saturating_since(self.written)
    }
}

impl Shared {
    fn oldest(&self) -> Option<Listed> {
        self.logs.borrow().values().next().cloned()
    }

    fn bytes_max(&self) -> u64 {
        self.limit.load(Ordering::Relaxed) / self.shard_count
    }

    fn arena_bytes_max(&self) -> u64 {
        self.bytes_max().saturating_sub(self.kept.get().heap_bytes)
    }

    /// Whether old records must make room. The next writes need a free region.
    fn is_full(&self) -> bool {
        let (kept, used) = (self.kept.get(), self.arena.used_bytes());
        let bytes = kept.bytes.max(kept.heap_bytes);
        let lacks_region = used > 0 && used + self.arena.region_bytes() > self.arena_bytes_max();
        bytes > self.bytes_max() || lacks_region && bytes > self.bytes_max() / PART_FOR_RECORDS_MIN
    }

    /// Drops old records. Returns whether there are more to drop.
    fn evict(&self) -> bool {
        for _ in 0..CHUNKS_PER_TURN {
            let due = self
                .oldest()
                .filter(|oldest| self.is_full() || oldest.age() > AGE_MAX);
            let Some(log) = due.and_then(|oldest| oldest.log.upgrade()) else {
                return false;
            };
            log.state.borrow_mut().drop_oldest_chunk();
        }
        true
    }

    /// Drops the records that are before the start of their log. No reader can get them.
    async fn evict_deleted(&self) {
        let logs: Vec<Listed> = self.logs.borrow().values().cloned().collect();
        let drop_one = |log: Rc<LogInner>| log.state.borrow_mut().drop_deleted_chunk();
        let mut dropped = 0usize;
        for listed in logs {
            while listed.log.upgrade().is_some_and(drop_one) {
                dropped += 1;
                if dropped.is_multiple_of(CHUNKS_PER_TURN) {
                    reactor::yield_turn().await;
                }
            }
        }
    }
}

/// Runs while the cache has records or memory.
async fn watch(shared: Rc<Shared>) {
    while !shared.logs.borrow().is_empty() || shared.arena.bytes() > 0 {
        reactor::sleep(LOOK_EVERY).await;
        let arena = &shared.arena;
        // Before the eviction: a busy log will fill the regions again that become free now.
        let needed_bytes = arena.needed_bytes();
        shared.evict_deleted().await;
        while shared.evict() {
            reactor::yield_turn().await;
        }
        let bytes = needed_bytes.max(arena.bytes().saturating_sub(RETURNED_BYTES_MAX));
        arena.shrink_to(bytes.min(shared.arena_bytes_max())).await;
    }
    shared.is_watched.set(false);
}
