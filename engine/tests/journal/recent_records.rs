//! Records that direct writes brought to the segments stay in memory for the readers that have yet to get them.

use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use engine::cache::{CacheBudget, ReaderId, RecordCache};
use engine::format::partition_metadata;
use engine::journal::{Journal, JournalConfig, Ring};
use engine::log::{Log, LogConfig, Prefer};
use engine::recovery::OpenState;
use engine::segment::ReadFrom;
use reactor::sim::{self, Outcome, SimConfig, SimDisk};
use reactor::{SendChunk, disk, sleep};
use types::Offset;

use super::support::*;

const MIB: u64 = 1 << 20;
const SECOND: Duration = Duration::from_secs(1);
/// With so many shards, each keeps 1 MiB of newest records, in regions of 256 KiB.
const SHARD_COUNT: u64 = 32;
/// The memory of such a shard without readers that are behind: those regions, a partly used one, and spare ones.
const SMALL_BYTES: u64 = 3 * MIB;
/// Four such batches fill a small region.
const LARGE_VALUE_BYTES: usize = 60_000;

/// One of [`SHARD_COUNT`] shards, on a simulated machine.
struct Shard {
    cache: RecordCache,
    /// The present limit of all shards. It begins at the bytes that the cache may attain.
    limit: Arc<AtomicU64>,
    budget: Arc<CacheBudget>,
    journal: Journal,
}

fn on_shard(cache_bytes: u64, test: impl AsyncFnOnce(Shard)) {
    let outcome = sim::run(&SimDisk::new(), SimConfig::new(1), async {
        let limit = Arc::new(AtomicU64::new(cache_bytes * SHARD_COUNT));
        let attainable = Arc::new(AtomicU64::new(cache_bytes * SHARD_COUNT));
        let budget = CacheBudget::new(limit.clone(), attainable, SHARD_COUNT as usize);
        let cache = RecordCache::sharing(budget.clone());
        disk::create_dir_all(Path::new("/logs")).expect("a directory");
        let journal = journal_in(Path::new("/logs"), bypassed_journal(), &cache).await;
        test(Shard {
            cache,
            limit,
            budget,
            journal,
        })
        .await;
    });
    assert!(matches!(outcome, Ok(Outcome::Done(()))), "the machine has halted");
}

impl Shard {
    /// Another shard of the same broker.
    fn sibling(&self) -> Shard {
        let cache = RecordCache::sharing(self.budget.clone());
        Shard {
            journal: Journal::join(self.journal.ring(), cache.clone()).expect("an open journal"),
            cache,
            limit: self.limit.clone(),
            budget: self.budget.clone(),
        }
    }

    async fn log(&self, topic: &str) -> Log {
        let dir = Path::new("/logs").join(format!("{topic}-0"));
        disk::create_dir_all(&dir).expect("a directory");
        let metadata = partition_metadata::encode(topic_id(topic));
        disk::write_atomic(&dir.join("partition.metadata"), metadata.as_bytes()).expect("a topic id");
        let config = Rc::new(LogConfig {
            segment_bytes: 1 << 20,
            ..config()
        });
        let opened = Log::open(&dir, config, OpenState::default(), Some(&self.journal)).await;
        opened.expect("the log opens").0
    }

    /// A log that no longer expects its first consumer. It has one small batch.
    async fn old_log(&self, topic: &str) -> Log {
        let log = self.log(topic).await;
        produce(&log, batch(1, 10, None)).await;
        sleep(1201 * SECOND).await;
        log
    }

    fn memory_bytes(&self) -> u64 {
        self.cache.metrics().memory_bytes
    }
}

/// Reads as a fetch does. Its connection closes when it is dropped.
struct Consumer {
    log: Log,
    offset: Offset,
    connection: Arc<()>,
}

impl Consumer {
    fn at(log: &Log, offset: i64) -> Consumer {
        Consumer {
            log: log.clone(),
            offset: Offset(offset),
            connection: Arc::default(),
        }
    }

    /// A consumer that has waited at the end of the log for long enough to be allowed a pause.
    async fn waiting(log: &Log) -> Consumer {
        let mut consumer = Consumer::at(log, log.end_offset().0);
        consumer.fetch();
        sleep(10 * SECOND).await;
        consumer.fetch();
        consumer
    }

    /// Reads one batch. Returns whether memory had it.
    fn fetch(&mut self) -> bool {
        let slice = self.log.read(self.offset, 1, self.log.high_watermark(), true);
        let slice = slice.expect("a read");
        let reader = ReaderId::of(&self.connection);
        self.log.note_read(&reader, self.offset..slice.next_offset);
        self.offset = slice.next_offset;
        matches!(slice.pieces[..], [SendChunk::Bytes(_)])
    }
}

async fn produce_large(log: &Log, count: usize) {
    for _ in 0..count {
        produce(log, batch(1, LARGE_VALUE_BYTES, None)).await;
    }
}

/// Appends a batch as a follower does.
async fn replicate_large(log: &Log) {
    let mut batch = batch(1, LARGE_VALUE_BYTES, None);
    batch[..8].copy_from_slice(&log.end_offset().0.to_be_bytes());
    log.append_as_follower(batch, NOW).expect("an append");
    log.commit(log.end_offset()).await.expect("a commit");
    log.set_high_watermark(log.end_offset());
}

/// Leaves large batches to the segments.
fn bypassed_journal() -> JournalConfig {
    JournalConfig {
        segment_min_batch_bytes: 2_000,
        direct_write_min_bytes: 1,
        ..small_journal()
    }
}

async fn journal_in(log_dir: &Path, config: JournalConfig, cache: &RecordCache) -> Journal {
    let ring = Ring::open(log_dir, config).await.expect("a journal");
    Journal::join(&ring, cache.clone()).expect("an open journal")
}

/// Batches of 2,500 bytes each, in several segments.
async fn fill(log: &Log, count: usize) {
    for _ in 0..count {
        produce(log, batch(1, 2_500, None)).await;
    }
    log.set_high_watermark(log.end_offset());
}

/// Breaks in production: the leader of a restored compacted topic sends its followers nothing, and they never join the ISR.
#[test]
fn a_read_in_a_gap_finds_the_batch_that_only_memory_has() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("compacted", config(), &journal).await;
        let mut after_gap = batch(1, 10, None);
        after_gap[..8].copy_from_slice(&20_i64.to_be_bytes());
        log.append_as_follower(after_gap, NOW).expect("an append");
        let read = |below| {
            let slice = log.read(Offset(0), 1, Offset(below), true).expect("a read");
            (slice.bytes > 0, slice.next_offset)
        };
        assert_eq!(read(21), (true, Offset(21)));
        assert_eq!(read(20), (false, Offset(0)));
    });
}

#[test]
fn memory_stays_small_without_consumers_and_with_one_at_the_end() {
    // The cache took gigabytes that nobody read, and new memory costs more processor time than the records do.
    on_shard(256 * MIB, async |shard| {
        let (unread, read) = (shard.old_log("unread").await, shard.log("read").await);
        let mut consumer = Consumer::waiting(&read).await;
        for _ in 0..100 {
            produce_large(&read, 1).await;
            produce_large(&unread, 1).await;
            assert!(consumer.fetch());
            assert!(shard.memory_bytes() <= SMALL_BYTES);
        }
        assert!(Consumer::at(&read, 95).fetch(), "the newest records stay");
    });
}

#[test]
fn the_first_consumer_of_a_new_log_reads_from_memory() {
    // It read the disk, at a tenth of Kafka's rate on a cloud disk.
    on_shard(256 * MIB, async |shard| {
        let (log, unread) = (shard.log("t").await, shard.log("unread").await);
        produce_large(&log, 200).await;
        produce_large(&unread, 200).await;
        sleep(900 * SECOND).await;
        let mut first = Consumer::at(&log, 0);
        assert!((0..200).all(|_| first.fetch()));
        assert!(!log.has_cached_backlog() && unread.has_cached_backlog());
        sleep(330 * SECOND).await;
        assert!(shard.memory_bytes() <= SMALL_BYTES && !unread.has_cached_backlog());
    });
}

#[test]
fn a_small_new_log_does_not_stay_open_for_its_first_consumer() {
    // Each idle partition of a new topic kept its files and its memory for 20 minutes.
    on_shard(256 * MIB, async |shard| {
        let log = shard.log("t").await;
        produce_large(&log, 60).await;
        assert!(!log.has_cached_backlog());
        produce_large(&log, 20).await;
        assert!(log.has_cached_backlog());
    });
}

#[test]
fn a_log_that_nobody_reads_leaves_the_cache_until_its_first_read() {
    // Each copy into the cache goes to memory that the processor has long evicted.
    on_shard(256 * MIB, async |shard| {
        let log = shard.old_log("t").await;
        produce_large(&log, 60).await;
        assert!(shard.cache.metrics().bytes > 0);
        produce_large(&log, 20).await;
        assert_eq!(shard.cache.metrics().bytes, 0);
        let mut consumer = Consumer::at(&log, 80);
        assert!(!consumer.fetch());
        produce_large(&log, 5).await;
        assert!((0..5).all(|_| consumer.fetch()));
    });
}

#[test]
fn a_consumer_that_stays_a_minute_behind_reads_from_memory_once_it_is_known() {
    // Otherwise it reads the disk while producers write to it, and both are slow.
    on_shard(256 * MIB, async |shard| {
        let (log, unread) = (shard.old_log("t").await, shard.old_log("unread").await);
        let mut consumer = Consumer::at(&log, 1);
        let mut from_files = Vec::new();
        for second in 0..200 {
            produce_large(&log, 1).await;
            produce_large(&unread, 3).await;
            if second >= 60 && !consumer.fetch() {
                from_files.push(second - 60);
            }
            sleep(SECOND).await;
        }
        // Its second read has made it known. The newest records of that time were those from second 45 on.
        assert_eq!(from_files, (0..45).collect::<Vec<_>>());
        // The other log has written three times as much, and keeps nothing.
        assert!(shard.memory_bytes() <= 4 * MIB + SMALL_BYTES);
    });
}

#[test]
fn a_limit_that_rises_with_the_cache_reaches_a_consumer_far_behind() {
    // The broker keeps the limit close to the memory in use. A lag beyond that limit would never be cached.
    on_shard(256 * MIB, async |shard| {
        let log = shard.old_log("t").await;
        let mut consumer = Consumer::at(&log, 1);
        for second in 0..200 {
            let limit = shard.cache.metrics().bytes + MIB;
            shard.limit.store(limit * SHARD_COUNT, Ordering::Relaxed);
            produce_large(&log, 1).await;
            let is_from_memory = second >= 60 && consumer.fetch();
            assert!(
                is_from_memory || second < 130,
                "the disk is read in second {second}"
            );
            sleep(SECOND).await;
        }
    });
}

#[test]
fn memory_waits_for_a_consumer_and_returns_in_steps_when_it_stays_away() {
    // A host stops its virtual machine while it takes much memory back.
    on_shard(256 * MIB, async |shard| {
        let log = shard.log("t").await;
        let mut consumer = Consumer::waiting(&log).await;
        produce_large(&log, 200).await;
        sleep(60 * SECOND).await;
        assert!(consumer.fetch());
        drop(consumer);
        sleep(1130 * SECOND).await;
        let mut bytes = shard.memory_bytes();
        assert!(bytes > 11 * MIB);
        for _ in 0..3000 {
            sleep(SECOND / 100).await;
            let before = std::mem::replace(&mut bytes, shard.memory_bytes());
            assert!(before - bytes <= MIB / 4);
        }
        assert!(bytes <= SMALL_BYTES);
    });
}

#[test]
fn a_consumer_that_returns_after_a_quarter_of_an_hour_reads_from_memory() {
    // Each deployment of an application read its whole backlog from the disk, although memory was idle.
    on_shard(256 * MIB, async |shard| {
        let log = shard.log("t").await;
        drop(Consumer::waiting(&log).await);
        produce_large(&log, 200).await;
        sleep(900 * SECOND).await;
        assert!(log.has_cached_backlog());
        let mut returned = Consumer::at(&log, 0);
        assert!((0..200).all(|_| returned.fetch()));
        sleep(5 * SECOND).await;
        assert!(shard.memory_bytes() <= SMALL_BYTES && !log.has_cached_backlog());
    });
}

#[test]
fn a_backlog_gives_way_to_present_consumers_and_to_a_lower_limit() {
    // A consumer that never returns must not send others to the disk, or the machine out of memory.
    on_shard(4 * MIB, async |shard| {
        let (left, read) = (shard.log("left").await, shard.log("read").await);
        drop(Consumer::waiting(&left).await);
        let mut present = Consumer::waiting(&read).await;
        produce_large(&read, 30).await;
        produce_large(&left, 100).await;
        assert!((0..30).all(|_| present.fetch()));
        let pieces = |offset| {
            left.read(Offset(offset), 1, Offset(100), true)
                .expect("a read")
                .pieces
        };
        let is_cached = |offset| matches!(pieces(offset)[..], [SendChunk::Bytes(_)]);
        assert_eq!([0, 75].map(is_cached), [false, true]);
        shard.limit.store(MIB * SHARD_COUNT, Ordering::Relaxed);
        sleep(3 * SECOND).await;
        assert!(shard.memory_bytes() <= MIB && !is_cached(75));
    });
}

/// Breaks in production: the consumer of one busy partition reads the disk while the caches of all other shards are empty.
#[test]
fn a_shard_borrows_the_memory_of_idle_shards_and_gives_it_back() {
    const LIMIT: u64 = 16 * MIB;
    engine::thresholds::lower();
    on_shard(LIMIT / SHARD_COUNT, async |first| {
        let second = first.sibling();
        let (early, late) = (first.log("early").await, second.log("late").await);
        produce_large(&early, 300).await;
        assert!(first.cache.metrics().bytes > LIMIT / 4 * 3);
        for _ in 0..400 {
            produce_large(&late, 1).await;
            assert!(first.memory_bytes() + second.memory_bytes() <= LIMIT);
            sleep(SECOND).await;
        }
        for shard in [first, second] {
            assert!(shard.cache.metrics().bytes > LIMIT / 8 * 3);
        }
    });
}

#[test]
fn a_consumer_that_needs_the_files_anyway_takes_no_memory_from_others() {
    // A backfill would send consumers to the disk that are only a little behind.
    on_shard(2 * MIB, async |shard| {
        let (near, far) = (shard.log("near").await, shard.old_log("far").await);
        produce_large(&far, 15).await;
        let mut backfill = Consumer::at(&far, 1);
        let mut consumer = Consumer::waiting(&near).await;
        produce_large(&near, 20).await;
        assert!(!backfill.fetch() && !backfill.fetch());
        produce_large(&far, 17).await;
        assert!(shard.memory_bytes() <= 2 * MIB);
        assert!((0..20).all(|_| consumer.fetch()));
    });
}

#[test]
fn writes_get_regions_although_a_slow_consumer_has_a_record_in_each() {
    // The records are far below the limit, but their regions are not. Each write would be copied once more.
    const LIMIT: u64 = 32 * MIB;
    on_shard(LIMIT, async |shard| {
        let (slow, fast) = (shard.log("slow").await, shard.log("fast").await);
        let (_paused, mut behind) = (Consumer::waiting(&slow).await, Consumer::waiting(&fast).await);
        produce_large(&fast, 30).await;
        for _ in 0..200 {
            fill(&slow, 1).await;
            produce_large(&fast, 3).await;
            assert!((0..3).all(|_| behind.fetch()));
            assert!(shard.memory_bytes() <= LIMIT);
        }
        assert!(!Consumer::at(&slow, 0).fetch() && Consumer::at(&slow, 150).fetch());
    });
}

#[test]
fn a_follower_uses_the_cache_only_while_it_has_consumers() {
    // Consumers in the follower's rack would read the disk, or each replica would keep what only the leader serves.
    on_shard(256 * MIB, async |shard| {
        let log = shard.log("t").await;
        for _ in 0..10 {
            replicate_large(&log).await;
        }
        assert_eq!(shard.memory_bytes(), 0);
        let mut consumer = Consumer::waiting(&log).await;
        for _ in 0..50 {
            replicate_large(&log).await;
        }
        assert!((0..50).all(|_| consumer.fetch()));
        drop(consumer);
        sleep(1201 * SECOND).await;
        replicate_large(&log).await;
        sleep(5 * SECOND).await;
        assert_eq!((shard.cache.metrics().bytes, shard.memory_bytes()), (0, 0));
    });
}

#[test]
fn a_former_leader_keeps_no_backlog_for_the_consumers_that_have_moved_on() {
    // After each election, it would fill its cache with replicated records.
    on_shard(256 * MIB, async |shard| {
        let log = shard.log("t").await;
        produce_large(&log, 1).await;
        drop(Consumer::waiting(&log).await);
        for _ in 0..50 {
            replicate_large(&log).await;
        }
        assert_eq!(shard.cache.metrics().bytes, 0);
    });
}

#[test]
fn a_consumer_that_arrives_reads_the_newest_records_from_memory() {
    // Otherwise it reads the disk while producers write to it, and both are slow.
    run(async {
        let limit = Arc::new(AtomicU64::new(1 << 20));
        let cache = RecordCache::new(limit.clone(), 1);
        let directory = Directory::new();
        let journal = journal_in(directory.path(), bypassed_journal(), &cache).await;
        let log = directory.log("t", config(), &journal).await;
        fill(&log, 60).await;
        assert!(log.segment_count() > 2);
        let all = bytes(&log);
        assert_eq!(offsets(&all), (0..60).collect::<Vec<_>>());
        let metrics = cache.metrics();
        assert_eq!(
            (metrics.read_from_memory, metrics.read_from_files),
            (all.len() as u64, 0)
        );
        assert_eq!(metrics.bytes, all.len() as u64);

        // The oldest records go first, and are read from the files.
        limit.store(50_000, Ordering::Relaxed);
        fill(&log, 5).await; // each write drops some
        assert!(cache.metrics().bytes <= 50_000);
        assert!(
            bytes(&log).starts_with(&all),
            "the files have other bytes than memory had"
        );
        let metrics = cache.metrics();
        assert!(metrics.read_from_files > 0 && metrics.read_from_memory > all.len() as u64);
    });
}

#[test]
fn no_reader_skips_a_record_when_memory_drops_others() {
    // A segment is closed with a batch that the cache has not counted. Then another log needs the memory. If a later batch
    // were dropped before the uncounted one, readers and followers would skip it.
    run(async {
        let cache = RecordCache::new(Arc::new(AtomicU64::new(80_000)), 1);
        let directory = Directory::new();
        let journal = journal_in(directory.path(), bypassed_journal(), &cache).await;
        let (log, other) = (
            directory.log("t", config(), &journal).await,
            directory.log("other", config(), &journal).await,
        );
        for _ in 0..4 {
            fill(&log, 1).await;
            produce(&log, batch(1, 100, None)).await;
            log.roll(NOW).await.expect("a segment");
            fill(&other, 20).await;
            produce(&log, batch(1, 100, None)).await;
            reactor::sleep(Duration::from_millis(500)).await; // quiet logs drop their batches
            produce(&log, batch(1, 100, None)).await;
            log.set_high_watermark(log.end_offset());
            assert_eq!(offsets(&bytes(&log)), (0..log.end_offset().0).collect::<Vec<_>>());
        }
    });
}

#[test]
fn logs_share_the_memory_and_give_it_back() {
    // A deleted partition must not keep memory that others need.
    on_shard(100_000, async |shard| {
        let (old, new, cache) = (shard.log("old").await, shard.log("new").await, &shard.cache);
        let _consumers = (Consumer::waiting(&old).await, Consumer::waiting(&new).await);
        fill(&old, 30).await;
        fill(&new, 30).await;
        assert!(cache.metrics().bytes <= 100_000);
        let before = cache.metrics();
        let read = bytes(&new).len() as u64;
        assert_eq!(cache.metrics().read_from_memory - before.read_from_memory, read);
        old.delete().await.expect("deleted");
        new.delete().await.expect("deleted");
        assert_eq!(cache.metrics().bytes, 0);
        let other = shard.log("other").await;
        let _consumer = Consumer::waiting(&other).await;
        fill(&other, 50).await;
        assert!(cache.metrics().bytes <= 100_000);
    });
}

#[test]
fn a_log_that_leads_again_gets_all_of_the_memory() {
    // The cache still counted the records from before the truncation, and dropped new ones in their place.
    on_shard(100_000, async |shard| {
        let (log, cache) = (shard.log("t").await, &shard.cache);
        let _before = Consumer::waiting(&log).await;
        fill(&log, 30).await;
        log.truncate(Offset(0)).await.expect("a truncation");
        let _after = Consumer::waiting(&log).await;
        fill(&log, 30).await;
        let read = bytes(&log).len() as u64;
        let metrics = cache.metrics();
        assert_eq!((metrics.bytes, metrics.read_from_memory), (read, read));
    });
}

#[test]
fn deleted_records_leave_the_memory_before_older_ones() {
    // A busy topic with a short retention filled the memory with records that nobody could read.
    run(async {
        let cache = RecordCache::new(Arc::new(AtomicU64::new(1 << 20)), 1);
        let directory = Directory::new();
        let journal = journal_in(directory.path(), bypassed_journal(), &cache).await;
        let (older, short) = (
            directory.log("older", config(), &journal).await,
            directory.log("short", config(), &journal).await,
        );
        fill(&older, 10).await;
        fill(&short, 40).await;
        short.delete_records_before(Offset(35)).expect("a new start");
        let readable = (bytes(&older).len() + bytes(&short).len()) as u64;
        let shrunk = async {
            while cache.metrics().bytes > readable {
                reactor::sleep(Duration::from_millis(10)).await;
            }
        };
        let timeout = Duration::from_secs(150);
        reactor::timeout(timeout, shrunk)
            .await
            .expect("the deleted records leave");
        assert_eq!(offsets(&bytes(&older)), (0..10).collect::<Vec<_>>());
        assert_eq!(offsets(&bytes(&short)), (35..40).collect::<Vec<_>>());
        let metrics = cache.metrics();
        assert_eq!((metrics.bytes, metrics.read_from_files), (readable, 0));
    });
}

#[test]
fn a_reader_that_must_keep_no_memory_gets_the_same_records_from_the_files() {
    // Otherwise responses that nobody reads keep records that the cache has dropped.
    run(async {
        let cache = RecordCache::new(Arc::new(AtomicU64::new(1 << 20)), 1);
        let directory = Directory::new();
        let journal = journal_in(directory.path(), bypassed_journal(), &cache).await;
        let log = directory.log("t", config(), &journal).await;
        fill(&log, 60).await;
        let (mut from, mut read) = (Offset(0), Vec::new());
        while from < Offset(60) {
            let slice = log.read_preferring(Prefer::File, ReadFrom::Disk, from..Offset(60), u32::MAX, true);
            let slice = slice.expect("a read");
            assert!(matches!(slice.pieces[..], [SendChunk::File { .. }]));
            read.extend_from_slice(&SendChunk::gather(&slice.pieces).await.expect("bytes"));
            from = slice.next_offset;
        }
        assert_eq!(cache.metrics().read_from_memory, 0);
        assert!(bytes(&log) == read, "the files have other bytes than memory has");

        append(&log, batch(1, 100, None));
        let unwritten = log.read_preferring(Prefer::File, ReadFrom::Disk, from..Offset(61), u32::MAX, true);
        assert!(matches!(
            unwritten.expect("a read").pieces[..],
            [SendChunk::Bytes(_)]
        ));
    });
}

#[test]
fn a_compacted_log_keeps_no_old_records_in_memory() {
    // Compaction removes aborted records together with the list of aborted transactions. Readers of committed records
    // would then get them from memory.
    run(async {
        let cache = RecordCache::new(Arc::new(AtomicU64::new(1 << 20)), 1);
        let directory = Directory::new();
        let journal = journal_in(directory.path(), bypassed_journal(), &cache).await;
        let compacted = LogConfig {
            cleanup_policy: engine::log::CleanupPolicy {
                compact: true,
                delete: false,
            },
            ..config()
        };
        let log = directory.log("t", compacted, &journal).await;
        fill(&log, 30).await;
        assert_eq!(cache.metrics().bytes, 0);
    });
}

#[test]
fn memory_is_reused_within_the_limit_and_a_slow_reader_keeps_its_bytes() {
    // A response may wait in a connection for minutes, while the cache reuses its memory many times.
    const LIMIT: u64 = 32 << 20;
    run(async {
        let cache = RecordCache::new(Arc::new(AtomicU64::new(LIMIT)), 1);
        let directory = Directory::new();
        let roomy = JournalConfig {
            unwritten_bytes_max: 64 << 20,
            ..bypassed_journal()
        };
        let journal = journal_in(directory.path(), roomy, &cache).await;
        let log = directory.log("t", LogConfig::default(), &journal).await;
        fill(&log, 1).await;
        let first = bytes(&log);
        let mut slow = Consumer::at(&log, 0);
        slow.fetch();
        slow.fetch();
        let unsent = log.read(Offset(0), 1, Offset(1), true).expect("a read").pieces;
        for _ in 0..40 {
            for size in [700_001, 2_003, 900_000, 500_007] {
                append(&log, batch(1, size, None));
            }
            log.commit(log.end_offset()).await.expect("a commit");
            assert!(cache.metrics().memory_bytes < LIMIT + LIMIT / 4);
        }
        assert_eq!(SendChunk::gather(&unsent).await.expect("bytes"), first);
        log.set_high_watermark(log.end_offset());
        let all = bytes(&log);
        assert!(cache.metrics().read_from_memory > LIMIT / 8);
        log.close().await.expect("closed");
        let file = std::fs::read(directory.dir("t").join("00000000000000000000.log"));
        assert!(
            file.expect("a segment") == all,
            "the file has other bytes than memory had"
        );
        assert_eq!(offsets(&all), (0..161).collect::<Vec<_>>());
    });
}

#[test]
fn a_read_of_the_segment_goes_on_with_the_batches_that_it_lacks() {
    // Otherwise a fetch ends before the high watermark although the records fit, and waits for `min.bytes`.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        for _ in 0..3 {
            produce(&log, batch(1, 100, None)).await;
        }
        log.close().await.unwrap();
        // Memory has only what is appended from here on. Nothing writes it to the segment before the reads.
        let log = directory.log("t", config(), &journal).await;
        for _ in 0..3 {
            append(&log, batch(1, 100, None));
        }
        let size = batch(1, 100, None).len() as u32;
        let read = |max_bytes, below| {
            let slice = log
                .read(Offset(1), max_bytes, Offset(below), true)
                .expect("a read");
            assert!(matches!(slice.pieces[0], SendChunk::File { .. }));
            (slice.bytes / size, slice.next_offset.0, slice.pieces.len())
        };
        assert_eq!(read(u32::MAX, 6), (5, 6, 4));
        assert_eq!(read(u32::MAX, 4), (3, 4, 2));
        assert_eq!(read(u32::MAX, 3), (2, 3, 1));
        assert_eq!(read(5 * size - 1, 6), (4, 5, 3));
        assert_eq!(read(2 * size, 6), (2, 3, 1));
        assert_eq!(read(1, 6), (1, 2, 1));
        log.commit(Offset(6)).await.unwrap();
        log.set_high_watermark(Offset(6));
        assert_eq!(offsets(&bytes(&log)), [0, 1, 2, 3, 4, 5]);
    });
}
