//! Keeps recent records in memory for readers: the records that direct writes bring to the segments, around the page cache.
//!
//! A direct write copies its batches into a buffer of this cache, and the tail cache of the log keeps slices of it. This
//! file decides how long. The newest records of the shard stay for readers that arrive. Older ones stay while a reader of
//! their log has a [`Claim`] on them. So without readers that are behind, the writes reuse a few regions.
//!
//! All logs of a shard share one limit, its part of the [`CacheBudget`]. At the limit, the backlogs of absent consumers go first, then
//! the records of readers that need the files anyway, then the oldest ones. Each claim has its own regions. Otherwise a few records of
//! a slow reader would keep every region in use.
//!
//! The limit covers the arena with its padding, the lists of batches, and batches outside of the arena: those that were
//! written through the page cache, and huge ones.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use reactor::{AlignedBuf, Arena, Instant};

use super::budget::{Allowance, CacheBudget, Usage};
use super::readers::{AGE_MAX, Claim};
use crate::thresholds::{self, Guarded};
use types::Offset;

/// Memory for the newest records of all shards together, which need no reader. It lasts 30 ms at 1 GB/s.
const NEWEST_BYTES: u64 = 32 << 20;
const NEWEST_BYTES_SIMULATED: u64 = 64 << 10;
/// The least of it for one shard: a write of Kafka's largest default batch.
const NEWEST_BYTES_MIN: u64 = 1 << 20;
/// The newest records take at most this part of the limit. The rest is for readers that are behind.
const PART_FOR_NEWEST_MAX: u64 = 4;
/// Interval of looking for records that are deleted, too old or without a reader, and for a lower limit.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Step in which the memory grows and is reused. Writes of 1 MiB leave 6 % of it unused on average.
const REGION_BYTES: u64 = 8 << 20;
const REGION_BYTES_SIMULATED: u64 = 16 << 10;
/// The least step while the cache is small. With full regions, 32 shards would take a gigabyte for their newest records.
const SMALL_REGION_BYTES_MIN: u64 = 256 << 10;
/// A cache for fewer regions leaves the batches outside of the arena, and the newest records fill at least as many small
/// ones. Partly used regions would otherwise take most of the room.
const REGIONS_MIN: u64 = 4;
/// Unused memory returns to the kernel at this rate. The host of a virtual machine may stop it while it takes memory back:
/// for 0.4 s after gigabytes at once. With 64 MiB each second, other streams had a p99 of 70 to 170 ms.
const RETURNED_BYTES_PER_SECOND: u64 = 16 << 20;
/// Chunks that are examined or dropped in a row before other tasks get a turn; up to 10 us each.
pub(super) const CHUNKS_PER_TURN: usize = 32;

/// A log with batches in the cache.
pub(crate) trait CachedLog {
    /// Drops the batches of its oldest chunk.
    fn drop_oldest_chunk(&self);
    /// Drops them unless they have a claim. Returns whether it did.
    fn drop_unclaimed_chunk(&self) -> bool;
}

/// The recent records of one shard. Cheap to clone; all clones share them.
#[derive(Clone, Debug)]
pub struct RecordCache {
    shared: Rc<Shared>,
    /// The claim that the buffers of this handle will probably get. It selects their regions.
    expected: Claim,
}

#[derive(Debug)]
struct Shared {
    allowance: Allowance,
    /// [`Shared::turnover_bytes`] at the last renewal of the allowance.
    renewed_at_bytes: Cell<u64>,
    arena: Arena,
    /// For each claim, the logs whose oldest chunk has it, by the number of that chunk. A chunk is listed as
    /// [`Claim::Newest`] until its log has examined it.
    logs: [RefCell<BTreeMap<u64, Listed>>; Claim::ALL.len()],
    chunks_added: Cell<u64>,
    /// All memory that records have ever taken. The newest records are those of the last bytes.
    taken_bytes: Cell<u64>,
    /// Sum of the chunks of all logs.
    kept: Cell<Kept>,
    is_watched: Cell<bool>,
    read_from_memory: Cell<u64>,
    read_from_files: Cell<u64>,
}

#[derive(Clone, Debug)]
struct Listed {
    log: Weak<dyn CachedLog>,
    oldest: Chunk,
}

/// The records that one write has brought to a segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Chunk {
    /// Order among the chunks of all logs.
    number: u64,
    kept: Kept,
    /// [`Shared::taken_bytes`] after the write.
    taken_bytes: u64,
    /// All records of the chunk are below this offset.
    pub(crate) end_offset: Offset,
    pub(crate) written: Instant,
}

/// The part of one log in the cache. The cache has room for others as soon as this is dropped.
#[derive(Debug)]
pub(crate) struct CacheShare {
    cache: RecordCache,
    log: Weak<dyn CachedLog>,
    chunks: VecDeque<Chunk>,
    /// Sum of `chunks`.
    kept: Kept,
    /// The claim under which the oldest chunk is listed.
    listed: Claim,
}

/// An amount of cached records.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Kept {
    pub(crate) bytes: u64,
    /// Memory of the records outside of the arena.
    pub(super) heap_bytes: u64,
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
    /// A cache with a budget of its own: a limit in bytes for `shard_count` shards, of which the others stay idle.
    pub fn new(limit: Arc<AtomicU64>, shard_count: usize) -> RecordCache {
        RecordCache::sharing(CacheBudget::new(limit.clone(), limit, shard_count))
    }

    /// The cache of one of the shards that share `budget`.
    pub fn sharing(budget: Arc<CacheBudget>) -> RecordCache {
        let allowance = Allowance::new(budget);
        let region_bytes = thresholds::pick(REGION_BYTES, REGION_BYTES_SIMULATED);
        let small_bytes = (newest_bytes(&allowance) / REGIONS_MIN).max(SMALL_REGION_BYTES_MIN);
        let small_bytes = small_bytes.next_power_of_two().min(region_bytes);
        let arena = Arena::new(small_bytes as usize, region_bytes as usize);
        arena.lend_to_first_reader(Claim::Backlog as u8);
        let shared = Rc::new(Shared {
            allowance,
            renewed_at_bytes: Cell::default(),
            arena,
            logs: Default::default(),
            chunks_added: Cell::default(),
            taken_bytes: Cell::default(),
            kept: Cell::default(),
            is_watched: Cell::default(),
            read_from_memory: Cell::default(),
            read_from_files: Cell::default(),
        });
        RecordCache {
            shared,
            expected: Claim::Newest,
        }
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.shared.allowance.equal_part_bytes() > 0
    }

    /// The largest lag for which this shard keeps records. With its present limit instead, an empty cache would never grow.
    pub(super) fn attainable_bytes(&self) -> u64 {
        self.shared.allowance.attainable_bytes()
    }

    pub(crate) fn shard_count(&self) -> u64 {
        self.shared.allowance.shard_count()
    }

    /// Whether a chunk stays although its log has no reader.
    pub(super) fn is_newest(&self, chunk: &Chunk) -> bool {
        self.shared.is_newest(chunk)
    }

    /// Memory for a direct write whose batches the cache will keep. `None` if the limit allows no more.
    pub(crate) fn buffer(&self, bytes: usize) -> Option<AlignedBuf> {
        let (shared, class) = (&self.shared, self.expected as u8);
        if shared.bytes_max() < REGIONS_MIN * shared.arena.region_bytes() {
            return None;
        }
        self.start_watching();
        let buffer = shared.arena.take(class, bytes, shared.arena_bytes_max())?;
        shared.count_taken(buffer.capacity() as u64);
        thresholds::reached(Guarded::ArenaBuffer);
        Some(buffer)
    }

    /// The empty share of a log.
    pub(super) fn share(&self, log: Weak<dyn CachedLog>) -> CacheShare {
        CacheShare {
            cache: self.clone(),
            log,
            chunks: VecDeque::new(),
            kept: Kept::default(),
            listed: Claim::Newest,
        }
    }

    /// Makes room after a share has grown. May drop records of any log, so no log's state may be borrowed.
    pub(crate) fn make_room(&self) {
        self.shared.evict();
        self.start_watching();
    }

    fn start_watching(&self) {
        if !self.shared.is_watched.replace(true) {
            reactor::spawn(watch(self.shared.clone())).detach();
        }
    }

    pub(crate) fn count_read(&self, bytes: u32, is_from_memory: bool) {
        let count = match is_from_memory {
            true => &self.shared.read_from_memory,
            false => &self.shared.read_from_files,
        };
        count.set(count.get() + u64::from(bytes));
    }

    pub fn metrics(&self) -> CacheMetrics {
        let oldest = self.shared.logs.iter().filter_map(|logs| {
            let logs = logs.borrow();
            logs.values().next().map(|listed| listed.oldest.age())
        });
        CacheMetrics {
            bytes: self.shared.kept.get().bytes,
            memory_bytes: self.shared.arena.bytes() + self.shared.kept.get().heap_bytes,
            oldest: oldest.max().unwrap_or_default(),
            read_from_memory: self.shared.read_from_memory.get(),
            read_from_files: self.shared.read_from_files.get(),
        }
    }
}

impl CacheShare {
    /// The handle from which the log's writes take their buffers.
    pub(crate) fn cache(&self) -> &RecordCache {
        &self.cache
    }

    /// Takes over the decision about records below `end_offset` that the tail cache of the log has newly kept.
    pub(crate) fn push(&mut self, now: Instant, kept: Kept, end_offset: Offset) {
        let shared = &self.cache.shared;
        shared.kept.set(shared.kept.get().with(kept));
        shared.count_taken(kept.heap_bytes);
        self.kept = self.kept.with(kept);
        self.chunks.push_back(Chunk {
            number: shared.chunks_added.replace(shared.chunks_added.get() + 1),
            kept,
            taken_bytes: shared.taken_bytes.get(),
            end_offset,
            written: now,
        });
        if self.chunks.len() == 1 {
            self.list(Claim::Newest);
        }
    }

    pub(crate) fn oldest(&self) -> Option<Chunk> {
        self.chunks.front().copied()
    }

    /// Whether the oldest chunk stays only because of a reader.
    pub(super) fn is_kept_for_reader(&self) -> bool {
        self.listed != Claim::Newest
    }

    /// Records why the oldest chunk stays. The next writes of the log will probably stay for the same reason.
    pub(crate) fn keep(&mut self, claim: Claim) {
        self.cache.expected = claim;
        if claim != self.listed {
            self.unlist();
            self.list(claim);
        }
    }

    /// Removes the oldest chunk. Returns the bytes that the tail cache must drop.
    pub(crate) fn pop(&mut self) -> u64 {
        self.unlist();
        let Some(oldest) = self.chunks.pop_front() else {
            return 0;
        };
        let shared = &self.cache.shared;
        shared.kept.set(shared.kept.get().without(oldest.kept));
        self.kept = self.kept.without(oldest.kept);
        if self.chunks.len() < self.chunks.capacity() / 8 {
            self.chunks.shrink_to(2 * self.chunks.len());
        }
        self.list(Claim::Newest);
        oldest.kept.bytes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    fn list(&mut self, claim: Claim) {
        self.listed = claim;
        if let Some(oldest) = self.oldest() {
            let log = self.log.clone();
            let mut logs = self.cache.shared.logs[claim as usize].borrow_mut();
            logs.insert(oldest.number, Listed { log, oldest });
        }
    }

    fn unlist(&self) {
        if let Some(oldest) = self.chunks.front() {
            let mut logs = self.cache.shared.logs[self.listed as usize].borrow_mut();
            logs.remove(&oldest.number);
        }
    }
}

impl Drop for CacheShare {
    fn drop(&mut self) {
        self.unlist();
        let shared = &self.cache.shared;
        shared.kept.set(shared.kept.get().without(self.kept));
    }
}

impl Chunk {
    fn age(&self) -> Duration {
        reactor::now().saturating_since(self.written)
    }

    pub(super) fn has_expired(&self, now: Instant) -> bool {
        now.saturating_since(self.written) > AGE_MAX
    }
}

impl Shared {
    fn oldest(&self, claim: Claim) -> Option<Listed> {
        self.logs[claim as usize].borrow().values().next().cloned()
    }

    fn bytes_max(&self) -> u64 {
        self.allowance.bytes()
    }

    /// Changes when the cache takes records or regions. A full cache must renew its allowance, too: other shards may need memory.
    fn turnover_bytes(&self) -> u64 {
        self.taken_bytes.get() + self.arena.bytes()
    }

    fn renew_allowance(&self) {
        let heap_bytes = self.kept.get().heap_bytes;
        self.allowance.renew(Usage {
            used_bytes: self.arena.used_bytes() + heap_bytes,
            held_bytes: self.arena.bytes() + heap_bytes,
        });
        self.renewed_at_bytes.set(self.turnover_bytes());
    }

    fn renew_allowance_if_due(&self) {
        if self.turnover_bytes().abs_diff(self.renewed_at_bytes.get()) >= Allowance::renewal_bytes() {
            self.renew_allowance();
        }
    }

    fn arena_bytes_max(&self) -> u64 {
        self.bytes_max().saturating_sub(self.kept.get().heap_bytes)
    }

    fn count_taken(&self, bytes: u64) {
        self.taken_bytes.set(self.taken_bytes.get() + bytes);
        self.renew_allowance_if_due();
    }

    fn is_newest(&self, chunk: &Chunk) -> bool {
        self.taken_bytes.get() - chunk.taken_bytes < newest_bytes(&self.allowance)
    }

    /// The log whose oldest chunk must go because of the limit.
    fn in_excess(&self) -> Option<Listed> {
        let (kept, used) = (self.kept.get(), self.arena.used_bytes());
        let is_over = kept.bytes.max(kept.heap_bytes) > self.bytes_max();
        // Regions count in full, however few records keep them in use. The next writes need a free one.
        let lacks_region = used > 0 && used + self.arena.region_bytes() > self.arena_bytes_max();
        if !is_over && !lacks_region {
            return None;
        }
        // Responses that clients do not read may keep all regions in use. The newest records stay even then.
        let weakest_first = Claim::ALL.into_iter().rev();
        weakest_first
            .filter(|claim| is_over || *claim != Claim::Newest)
            .find_map(|claim| self.oldest(claim))
    }

    /// Drops records without a claim, and those beyond the limit. Returns whether there may be more to drop.
    fn evict(&self) -> bool {
        let log_of = |listed: Option<Listed>| listed?.log.upgrade();
        for _ in 0..CHUNKS_PER_TURN {
            let oldest = self.oldest(Claim::Newest);
            if let Some(log) = log_of(oldest.filter(|listed| !self.is_newest(&listed.oldest))) {
                log.drop_unclaimed_chunk();
            } else if let Some(log) = log_of(self.in_excess()) {
                log.drop_oldest_chunk();
            } else {
                return false;
            }
        }
        true
    }

    /// Examines every log, because claims also end without a read or a write: by time, by retention, or with a connection.
    async fn evict_unclaimed(&self) {
        let mut logs = Vec::new();
        for listed in &self.logs {
            logs.extend(listed.borrow().values().map(|listed| listed.log.clone()));
        }
        let drop_one = |log: Rc<dyn CachedLog>| log.drop_unclaimed_chunk();
        let mut examined = 0usize;
        for log in logs {
            loop {
                examined += 1;
                if examined.is_multiple_of(CHUNKS_PER_TURN) {
                    reactor::yield_turn().await;
                }
                if !log.upgrade().is_some_and(drop_one) {
                    break;
                }
            }
        }
    }

    /// Returns the memory beyond `needed_bytes` to the kernel, region by region, until the `deadline`.
    async fn shrink(&self, needed_bytes: u64, deadline: Instant) {
        while reactor::now() < deadline {
            let bytes_max = self.arena_bytes_max();
            let returned = self.arena.return_region(needed_bytes.min(bytes_max)).await;
            if returned == 0 {
                return;
            }
            self.renew_allowance_if_due();
            // A limit below the size means that the machine or another shard is short of memory, which cannot wait.
            if self.arena.bytes() <= bytes_max {
                reactor::sleep(Duration::from_millis(1000 * returned / RETURNED_BYTES_PER_SECOND)).await;
            }
        }
    }
}

/// Memory for the newest records of a shard.
fn newest_bytes(allowance: &Allowance) -> u64 {
    let of_shard = (NEWEST_BYTES / allowance.shard_count()).max(NEWEST_BYTES_MIN);
    thresholds::pick(of_shard, NEWEST_BYTES_SIMULATED).min(allowance.equal_part_bytes() / PART_FOR_NEWEST_MAX)
}

/// Runs while the cache has records or memory.
async fn watch(shared: Rc<Shared>) {
    let mut next_look = reactor::now() + LOOK_EVERY;
    while shared.kept.get().bytes > 0 || shared.arena.bytes() > 0 {
        reactor::sleep(next_look.saturating_since(reactor::now())).await;
        // Before the eviction: a busy log will fill the regions again that become free now.
        let needed_bytes = shared.arena.needed_bytes();
        shared.renew_allowance();
        shared.evict_unclaimed().await;
        while shared.evict() {
            reactor::yield_turn().await;
        }
        next_look = reactor::now() + LOOK_EVERY;
        shared.shrink(needed_bytes, next_look).await;
        shared.renew_allowance();
    }
    // The last records may have left before this task first ran.
    shared.renew_allowance();
    shared.is_watched.set(false);
}
