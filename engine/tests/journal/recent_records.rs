//! Records that direct writes brought to the segments stay in memory for consumers that are behind.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use engine::journal::JournalConfig;
use engine::log::{Log, LogConfig, Prefer, ReadFrom, RecordCache};
use reactor::SendChunk;
use types::Offset;

use super::support::*;

/// A cache of so many bytes, and a journal that leaves large batches to the segments.
fn with_cache(limit: &Arc<AtomicU64>) -> (RecordCache, JournalConfig) {
    let cache = RecordCache::new(limit.clone(), 1);
    let config = JournalConfig {
        direct_bytes: 2_000,
        direct_write_bytes: 1,
        cache: cache.clone(),
        ..small_journal()
    };
    (cache, config)
}

/// Batches of 2,500 bytes each, in several segments.
async fn fill(log: &Log, count: usize) {
    for _ in 0..count {
        produce(log, batch(1, 2_500, None)).await;
    }
    log.set_high_watermark(log.end_offset());
}

#[test]
fn a_consumer_that_is_behind_reads_from_memory() {
    // Otherwise it reads the disk while producers write to it, and both are slow.
    run(async {
        let limit = Arc::new(AtomicU64::new(1 << 20));
        let (cache, journal) = with_cache(&limit);
        let directory = Directory::new();
        let journal = directory.journal_with(journal).await;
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
        let (_, journal) = with_cache(&Arc::new(AtomicU64::new(20_000)));
        let directory = Directory::new();
        let journal = directory.journal_with(journal).await;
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
            reactor::sleep(std::time::Duration::from_millis(500)).await; // quiet logs drop their batches
            produce(&log, batch(1, 100, None)).await;
            log.set_high_watermark(log.end_offset());
            assert_eq!(offsets(&bytes(&log)), (0..log.end_offset().0).collect::<Vec<_>>());
        }
    });
}

#[test]
fn logs_share_the_memory_and_give_it_back() {
    // A deleted partition must not keep memory that others need.
    run(async {
        let limit = Arc::new(AtomicU64::new(100_000));
        let (cache, journal) = with_cache(&limit);
        let directory = Directory::new();
        let journal = directory.journal_with(journal).await;
        let (old, new) = (
            directory.log("old", config(), &journal).await,
            directory.log("new", config(), &journal).await,
        );
        fill(&old, 30).await;
        fill(&new, 30).await;
        assert!(cache.metrics().bytes <= 100_000);
        let before = cache.metrics();
        let read = bytes(&new).len() as u64;
        assert_eq!(cache.metrics().read_from_memory - before.read_from_memory, read);
        old.delete().await.expect("deleted");
        new.delete().await.expect("deleted");
        assert_eq!(cache.metrics().bytes, 0);
        let other = directory.log("other", config(), &journal).await;
        fill(&other, 50).await;
        assert!(cache.metrics().bytes <= 100_000);
    });
}

#[test]
fn a_log_that_leads_again_gets_all_of_the_memory() {
    // The cache still counted the records from before the truncation, and dropped new ones in their place.
    run(async {
        let (cache, journal) = with_cache(&Arc::new(AtomicU64::new(100_000)));
        let directory = Directory::new();
        let journal = directory.journal_with(journal).await;
        let log = directory.log("t", config(), &journal).await;
        fill(&log, 30).await;
        log.truncate(Offset(0)).await.expect("a truncation");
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
        let (cache, journal) = with_cache(&Arc::new(AtomicU64::new(1 << 20)));
        let directory = Directory::new();
        let journal = directory.journal_with(journal).await;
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
                reactor::sleep(std::time::Duration::from_millis(10)).await;
            }
        };
        let patience = std::time::Duration::from_secs(150);
        reactor::timeout(patience, shrunk)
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
        let (cache, journal) = with_cache(&Arc::new(AtomicU64::new(1 << 20)));
        let directory = Directory::new();
        let journal = directory.journal_with(journal).await;
        let log = directory.log("t", config(), &journal).await;
        fill(&log, 60).await;
        let (mut from, mut read) = (Offset(0), Vec::new());
        while from < Offset(60) {
            let slice = log.read_preferring(Prefer::File, ReadFrom::Disk, from, u32::MAX, Offset(60));
            let slice = slice.expect("a read");
            assert!(matches!(slice.pieces[..], [SendChunk::File { .. }]));
            read.extend_from_slice(&SendChunk::gather(&slice.pieces).await.expect("bytes"));
            from = slice.next_offset;
        }
        assert_eq!(cache.metrics().read_from_memory, 0);
        assert!(bytes(&log) == read, "the files have other bytes than memory has");

        append(&log, batch(1, 100, None));
        let unwritten = log.read_preferring(Prefer::File, ReadFrom::Disk, from, u32::MAX, Offset(61));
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
        let (cache, journal) = with_cache(&Arc::new(AtomicU64::new(1 << 20)));
        let directory = Directory::new();
        let journal = directory.journal_with(journal).await;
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
        let (cache, journal) = with_cache(&Arc::new(AtomicU64::new(LIMIT)));
        let directory = Directory::new();
        let journal = directory
            .journal_with(JournalConfig {
                unwritten_bytes_max: 64 << 20,
                ..journal
            })
            .await;
        let log = directory.log("t", LogConfig::default(), &journal).await;
        fill(&log, 1).await;
        let first = bytes(&log);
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
