//! Keeps recent records in memory for consumers that are behind: the records that direct writes bring to the segments,
//! around the page cache.
//!
//! A direct write copies its batches into a buffer of this cache, and the tail cache of the log keeps slices of it. This
//! file decides how long. All logs of a shard share one limit. The oldest records go first, whatever log they belong to:
//! consumers that are seconds or minutes behind need the newer ones, and one that is hours behind does not come here at all.
//!
//! The limit covers the arena with its padding, the lists of batches, and batches that stay in the buffers that received
//! them: those that were written through the page cache, and huge ones.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use reactor::{AlignedBuf, Arena, Instant};

use super::handle::Inner as LogInner;
use super::segment_write::CachedPiece;
use super::state::State;
use crate::planted;

/// Older records are dropped even if there is room, so that an idle broker becomes small again. A guess.
const AGE_MAX: Duration = Duration::from_secs(600);
/// Interval of looking for records that are too old, and for a lower limit.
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
    chunks: RefCell<VecDeque<Chunk>>,
    /// Sum of the chunks.
    kept: Cell<Kept>,
    is_watched: Cell<bool>,
    metrics: Cell<Reads>,
}

/// The records that one write has brought to a segment.
#[derive(Debug)]
struct Chunk {
    log: Weak<LogInner>,
    kept: Kept,
    written: Instant,
}

/// An amount of cached records.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Kept {
    pub(crate) bytes: u64,
    /// Their memory outside of the arena.
    pub(crate) heap_bytes: u64,
}

impl Kept {
    fn with(self, other: Kept) -> Kept {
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
            arena: Arena::new(planted::limit(REGION_BYTES, REGION_BYTES_SIMULATED) as usize),
            chunks: RefCell::default(),
            kept: Cell::default(),
            is_watched: Cell::default(),
            metrics: Cell::default(),
        }))
    }

    fn is_enabled(&self) -> bool {
        self.0.bytes_max() > 0
    }

    /// Memory for a direct write whose batches the cache will keep. `None` if the limit allows no more.
    pub(super) fn buffer(&self, bytes: usize) -> Option<AlignedBuf> {
        if self.0.bytes_max() < REGIONS_MIN * self.0.arena.region_bytes() {
            return None;
        }
        self.start_watching();
        self.0.arena.take(bytes, self.0.arena_bytes_max())
    }

    /// Takes over the decision about records that the tail cache of `log` has newly kept. May drop records of any log,
    /// so no log's state may be borrowed.
    fn add(&self, log: &Rc<LogInner>, kept: Kept) {
        let chunk = Chunk {
            log: Rc::downgrade(log),
            kept,
            written: reactor::now(),
        };
        self.0.chunks.borrow_mut().push_back(chunk);
        self.0.kept.set(self.0.kept.get().with(kept));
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
        let chunks = self.0.chunks.borrow();
        CacheMetrics {
            bytes: self.0.kept.get().bytes,
            memory_bytes: self.0.arena.bytes() + self.0.kept.get().heap_bytes,
            oldest: chunks.front().map_or(Duration::ZERO, |chunk| {
                reactor::now().saturating_since(chunk.written)
            }),
            read_from_memory: reads.from_memory,
            read_from_files: reads.from_files,
        }
    }
}

impl Shared {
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
            let is_over = self.is_full();
            let chunk = {
                let mut chunks = self.chunks.borrow_mut();
                let is_due =
                    |chunk: &Chunk| is_over || reactor::now().saturating_since(chunk.written) > AGE_MAX;
                match chunks.front() {
                    Some(oldest) if is_due(oldest) => chunks.pop_front(),
                    _ => None,
                }
            };
            let Some(chunk) = chunk else { return false };
            self.kept.set(self.kept.get().without(chunk.kept));
            if let Some(log) = chunk.log.upgrade() {
                log.state.borrow_mut().active.tail.drop_cached(chunk.kept.bytes);
            }
        }
        true
    }
}

/// Runs while the cache has records or memory.
async fn watch(shared: Rc<Shared>) {
    while !shared.chunks.borrow().is_empty() || shared.arena.bytes() > 0 {
        reactor::sleep(LOOK_EVERY).await;
        while shared.evict() {
            reactor::yield_turn().await;
        }
        let arena = &shared.arena;
        let bytes = arena
            .needed_bytes()
            .max(arena.bytes().saturating_sub(RETURNED_BYTES_MAX));
        arena.shrink_to(bytes.min(shared.arena_bytes_max())).await;
    }
    shared.is_watched.set(false);
}

impl State {
    /// The cache, if it keeps the batches of this log. It does not for followers, which have few readers, nor for compacted
    /// logs: readers would get records that compaction has removed.
    pub(super) fn record_cache(&self) -> Option<&RecordCache> {
        let cache = self.journal.as_ref()?.journal.cache();
        (self.is_led && !self.config.cleanup_policy.compact && cache.is_enabled()).then_some(cache)
    }

    /// Lets the record cache take over the batches of a direct write, because the page cache lacks them.
    pub(super) fn keep_directly_written(&mut self, pieces: &[CachedPiece]) {
        match self.record_cache() {
            Some(_) => self.hand_over(pieces),
            None => self.keep_recent(),
        }
    }

    /// Decides which written batches the tail keeps: a few, or all while the record cache has earlier ones.
    pub(super) fn keep_recent(&mut self) {
        if self.active.tail.is_cached() {
            if self.record_cache().is_some() {
                return self.hand_over(&[]);
            }
            self.active.tail.leave_cache().free();
        }
        let kept_bytes = self.journal.as_ref().map_or(0, |port| port.journal.kept_bytes());
        self.active.tail.shrink_to(kept_bytes);
    }

    fn hand_over(&mut self, pieces: &[CachedPiece]) {
        self.newly_cached = self.newly_cached.with(self.active.tail.hand_over(pieces));
    }
}

impl LogInner {
    /// Reports newly kept batches to the shard's record cache, which may then drop older ones of any log.
    pub(super) fn report_cached(self: &Rc<Self>) {
        let (cache, kept) = {
            let mut state = self.state.borrow_mut();
            let kept = std::mem::take(&mut state.newly_cached);
            match &state.journal {
                Some(port) if kept.bytes > 0 => (port.journal.cache().clone(), kept),
                _ => return,
            }
        };
        cache.add(self, kept);
    }
}
