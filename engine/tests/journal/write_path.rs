use std::rc::Rc;

use engine::journal::{Journal, JournalConfig};
use engine::log::{Durability, Log, LogConfig};
use types::{Offset, Timestamp};

use super::support::*;

#[test]
fn retention_removes_segments_of_a_log_that_never_stops_rolling() {
    // With small segments, each sync of a busy log ends after the next roll. Retention waited for a clean directory, and
    // the disk filled up.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        for _ in 0..3 {
            produce(&log, batch(1, 100, None)).await;
            log.sync().await.unwrap();
            log.roll(NOW).await.unwrap();
        }
        produce(&log, batch(1, 100, None)).await;
        log.sync().await.unwrap();
        log.delete_records_before(Offset(4)).unwrap();
        let next_year = types::Timestamp(reactor::wall_ms() + 365 * 24 * 3_600_000);
        assert!(log.roll_if_due(next_year).unwrap());
        // The last one stays until the entry of the new segment is on the disk.
        let retained = log.apply_retention(NOW).unwrap();
        assert_eq!((retained.segments_removed, retained.is_pending), (3, true));
    });
}

#[test]
fn readers_get_the_same_bytes_from_the_tail_and_from_the_file() {
    // Otherwise a consumer at the end would see other bytes than a consumer that reads from the start.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let log = directory.log("t", config(), &journal).await;
        let mut expected = Vec::new();
        for number in 0..300 {
            let sent = batch(1 + number % 3, 40 + number, None);
            produce(&log, sent).await;
            if number % 37 == 0 {
                expected = bytes(&log);
            }
        }
        let hot = bytes(&log);
        assert!(hot.starts_with(&expected));
        assert_eq!(offsets(&hot), (0..log.end_offset().0).collect::<Vec<_>>());
        journal.checkpoint().await;
        assert_eq!(log.recovery_point(), log.end_offset());
        reactor::sleep(std::time::Duration::from_millis(700)).await; // the tail cache is released
        assert_eq!(bytes(&log), hot);
        log.close().await.unwrap();
        journal.close().await.unwrap();
    });
}

#[test]
fn the_ring_is_gone_round_many_times_and_its_files_stay_few() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let logs = [
            directory.log("a", config(), &journal).await,
            directory.log("b", config(), &journal).await,
        ];
        for number in 0..400 {
            produce(&logs[number % 2], batch(1, 3000, None)).await;
        }
        let files = journal_file_sizes(&directory).len();
        assert!(files <= 3, "{files}");
        assert!(journal.metrics().checkpoints > 5, "{:?}", journal.metrics());
        assert!(journal.metrics().bytes > 1_000_000);
        for log in &logs {
            assert_eq!(offsets(&bytes(log)).len(), 200);
        }
    });
}

#[test]
fn small_batches_behind_one_past_the_journal_go_through_it() {
    // If they bypassed the journal too, a busy log would have to sync its segment all the time, and each of many logs
    // its own.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let log = directory.log("t", config(), &journal).await;
        let entries = || journal.metrics().entries;
        append(&log, batch(1, 9_000, None));
        assert_eq!(entries(), 0);
        append(&log, batch(1, 100, None));
        assert_eq!(entries(), 1);
        // the large batch is not synced, so no later batch is committed
        assert_eq!(log.committed_offset(), Offset(0));
        log.commit(Offset(2)).await.expect("a commit");
        assert!(
            log.recovery_point() >= Offset(2),
            "not before the segment is synced"
        );
        produce(&log, batch(1, 100, None)).await;
        let crash = directory.crash();
        let replayed = crash.replay(&["t"]);
        assert_eq!(
            (replayed.ends[&partition("t")], replayed.batches_without_place),
            (Offset(3), 0)
        );
    });
}

#[test]
fn a_frame_that_does_not_fit_behind_a_small_one_gets_a_file() {
    // The ring grew only when the file was half full, so a large group behind a small one waited for ever.
    run(async {
        let directory = Directory::new();
        let one_at_a_time = JournalConfig {
            file_bytes: 16 << 10,
            segment_min_batch_bytes: 64 << 10,
            ..small_journal()
        };
        let journal = directory.journal_with(one_at_a_time).await;
        let log = directory.log("t", config(), &journal).await;
        produce(&log, batch(1, 100, None)).await;
        let large = produce(&log, batch(1, 9_000, None));
        let appended = reactor::timeout(std::time::Duration::from_secs(20), large).await;
        assert_eq!(appended.expect("a place").commit_offset(), Offset(2));
    });
}

#[test]
fn more_than_a_file_takes_is_appended_before_anybody_waits() {
    // A follower appends all records of a fetch response, then commits. The group grew as large as a file and did not
    // fit into any. After that, the shard acknowledged nothing.
    run(async {
        let directory = Directory::new();
        let config = JournalConfig {
            file_bytes: 64 << 10,
            group_bytes_max: 64 << 10,
            ..small_journal()
        };
        let journal = directory.journal_with(config).await;
        let log = directory.log("t", self::config(), &journal).await;
        for _ in 0..300 {
            append(&log, batch(1, 1000, None));
        }
        let commit = log.commit(log.end_offset());
        let committed = reactor::timeout(std::time::Duration::from_secs(20), commit).await;
        committed.expect("an end").expect("a commit");
    });
}

#[test]
fn a_close_outlasts_the_growth_of_the_ring() {
    // A close listed a file that was half made, and failed when the growth removed it.
    run(async {
        let directory = Directory::new();
        let large = JournalConfig {
            file_bytes: 256 << 20,
            segment_min_batch_bytes: 1 << 20,
            large_batch_bytes: 1 << 20,
            ..lazy_journal()
        };
        let journal = directory.journal_with(large).await;
        let log = directory.log("t", LogConfig::default(), &journal).await;
        let sizes = || journal_file_sizes(&directory);
        let before = sizes();
        while sizes().len() == before.len() {
            produce(&log, batch(1, 9_000, None)).await;
        }
        journal.close().await.expect("a close");
        assert!(
            sizes()
                .iter()
                .all(|size| before.contains(size) || *size == 256 << 20)
        );
    });
}

#[test]
fn one_write_makes_many_logs_durable() {
    // The journal exists to save one disk flush per partition.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let mut logs = Vec::new();
        for number in 0..40 {
            logs.push(directory.log(&format!("t{number}"), config(), &journal).await);
        }
        let before = journal.metrics().writes;
        let commits: Vec<_> = logs
            .iter()
            .map(|log| {
                let appended = append(log, batch(1, 50, None));
                log.commit(appended.commit_offset())
            })
            .collect();
        for commit in commits {
            commit.await.unwrap();
        }
        assert_eq!(journal.metrics().writes - before, 1);
    });
}

#[test]
fn larger_batches_of_many_logs_reach_the_disk_once() {
    // A new topic with a hundred partitions wrote most of its bytes twice. A few quiet logs keep the journal's lower latency.
    run(async {
        let directory = Directory::new();
        let larger_from = JournalConfig {
            large_batch_bytes: 1_000,
            ..lazy_journal()
        };
        let journal = directory.journal_with(larger_from).await;
        let mut logs = Vec::new();
        for number in 0..40 {
            logs.push(directory.log(&format!("t{number}"), config(), &journal).await);
        }
        let journaled = |logs: &[Log], value_bytes| {
            let before = journal.metrics().entries;
            for log in logs {
                append(log, batch(1, value_bytes, None));
            }
            journal.metrics().entries - before
        };
        assert_eq!(journaled(&logs[..4], 1_500), 4);
        assert_eq!(journaled(&logs, 100), 40);
        assert_eq!(journaled(&logs, 1_500), 0);
        for log in &logs {
            log.commit(log.end_offset()).await.expect("a commit");
            assert_eq!(log.recovery_point(), log.end_offset());
        }
    });
}

#[test]
fn large_batches_and_those_behind_them_wait_for_the_segment() {
    // If the batch before it is not durable anywhere, a batch in the journal cannot be replayed.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let log = directory.log("t", config(), &journal).await;
        produce(&log, batch(1, 100, None)).await;
        let large = append(&log, batch(1, 10_000, None));
        let behind = append(&log, batch(1, 100, None));
        log.commit(behind.commit_offset()).await.unwrap();
        assert!(log.recovery_point() >= large.commit_offset());
        let crash = directory.crash();
        let replayed = crash.replay(&["t"]);
        assert_eq!(replayed.batches_without_place, 0);
        assert_eq!(replayed.ends[&partition("t")], Offset(3));
    });
}

/// Every large batch is written directly to its segment.
fn direct_writes() -> JournalConfig {
    JournalConfig {
        segment_min_batch_bytes: 2_000,
        direct_write_min_bytes: 1,
        ..small_journal()
    }
}

#[test]
fn direct_writes_and_writes_through_the_page_cache_make_one_file() {
    // The next direct write repeats the last block of a segment. Its bytes were acknowledged, so none may be lost.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(direct_writes()).await;
        let log = directory.log("t", config(), &journal).await;
        let mut commits = Vec::new();
        for number in 0..300 {
            // Mixes batches for the journal and for the segment, and appends during a write.
            let appended = append(&log, batch(1, [100, 2_500, 9_000, 2_100][number % 4], None));
            commits.push(log.commit(appended.commit_offset()));
            if number % 7 == 0 {
                for commit in std::mem::take(&mut commits) {
                    commit.await.expect("a commit");
                }
                log.set_high_watermark(log.committed_offset());
            }
        }
        log.commit(log.end_offset()).await.expect("a commit");
        log.set_high_watermark(log.end_offset());
        let hot = bytes(&log);
        assert_eq!(offsets(&hot), (0..300).collect::<Vec<_>>());
        let crash = directory.crash();
        reactor::sleep(std::time::Duration::from_millis(700)).await; // the tail cache drops its batches
        assert!(bytes(&log) == hot, "the files have other bytes than memory had");
        assert_eq!(crash.replay(&["t"]).batches_without_place, 0);
        let (restarted, _) = Log::open(&crash.dir("t"), Rc::new(config()), Default::default(), None)
            .await
            .expect("the log opens");
        restarted.set_high_watermark(restarted.end_offset());
        assert!(bytes(&restarted) == hot, "a start finds other bytes");
        log.close().await.unwrap();
        let files: u64 = std::fs::read_dir(directory.dir("t"))
            .unwrap()
            .map(|entry| entry.unwrap())
            .filter(|entry| {
                entry
                    .path()
                    .extension()
                    .is_some_and(|extension| extension == "log")
            })
            .map(|entry| entry.metadata().unwrap().len())
            .sum();
        assert_eq!(
            files,
            hot.len() as u64,
            "zeros stay behind the batches of a closed log"
        );
    });
}

#[test]
fn small_batches_bypass_the_journal_only_while_many_wait() {
    // Otherwise the disk gets every byte of a busy partition twice, or each batch of a quiet one costs a sync.
    run(async {
        let directory = Directory::new();
        let deep = JournalConfig {
            behind_min_waiting_bytes: 5_000,
            large_batch_bytes: 1_500,
            // Leaves no allowance. After a pause of the machine, the load would not count the entries within one.
            group_bytes_max: direct_writes().file_bytes as usize,
            ..direct_writes()
        };
        let journal = directory.journal_with(deep).await;
        let log = directory.log("t", LogConfig::default(), &journal).await;
        let journaled_of = async |count| {
            let before = journal.metrics().entries;
            for _ in 0..count {
                append(&log, batch(1, 500, None));
            }
            log.commit(log.end_offset()).await.expect("a commit");
            journal.metrics().entries - before
        };
        // Nine batches fill the 5,000 bytes.
        assert_eq!((journaled_of(1).await, journaled_of(20).await), (1, 9));
        assert_eq!(log.recovery_point(), log.end_offset());
        // The segment's sync may have ended before the journal's write.
        while journaled_of(1).await == 0 {}
        assert_eq!(
            directory.crash().replay(&["t"]).ends[&partition("t")],
            log.end_offset()
        );
    });
}

#[test]
fn records_are_found_by_time_while_they_are_written() {
    // If ListOffsets searched only the file, a consumer that starts at a time would skip these records.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(direct_writes()).await;
        let log = directory.log("t", config(), &journal).await;
        produce(&log, batch(1, 100, None)).await;
        let large = append(&log, batch(2, 5_000, None));
        let commit = log.commit(large.commit_offset());
        reactor::yield_now().await; // the write is in flight now
        let found = log.offset_for_timestamp(Timestamp(NOW.0)).expect("a search");
        assert_eq!(found.map(|found| found.offset), Some(Offset(0)));
        log.set_high_watermark(Offset(1));
        log.delete_records_before(Offset(1)).expect("a log start");
        let found = log.offset_for_timestamp(Timestamp(NOW.0)).expect("a search");
        assert_eq!(found.map(|found| found.offset), Some(Offset(1)));
        let found = log.offset_of_max_timestamp().expect("a search");
        assert!(found.is_some());
        commit.await.expect("a commit");
    });
}

#[test]
fn page_cache_topics_wait_for_no_disk_and_flush_messages_makes_them() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let page_cache = LogConfig {
            durability: Durability::PageCache,
            ..config()
        };
        let log = directory.log("t", page_cache.clone(), &journal).await;
        produce(&log, batch(1, 100, None)).await;
        assert_eq!(
            (log.committed_offset(), log.recovery_point()),
            (Offset(1), Offset(0))
        );
        assert_eq!(journal.metrics().entries, 0);
        log.set_config(Rc::new(LogConfig {
            flush_messages: 1,
            ..page_cache
        }));
        produce(&log, batch(1, 100, None)).await;
        assert_eq!(log.recovery_point(), Offset(2));
        // The topic changes from the page cache to the journal. The first batch waits for a sync of all records below
        // it.
        log.set_config(Rc::new(config()));
        produce(&log, batch(1, 100, None)).await;
        produce(&log, batch(1, 100, None)).await;
        assert_eq!(directory.crash().replay(&["t"]).ends.len(), 1);
    });
}

#[test]
fn page_cache_topics_reserve_no_blocks() {
    // The roll released them with a truncation, which stopped the shard until the segment was on the disk.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let page_cache = LogConfig {
            durability: Durability::PageCache,
            segment_bytes: 100 << 20,
            ..config()
        };
        let log = directory.log("t", page_cache, &journal).await;
        for _ in 0..12 {
            produce(&log, batch(1, 100_000, None)).await;
        }
        let path = directory.dir("t").join("00000000000000000000.log");
        // XFS reserves blocks by itself, so the same writes to a plain file give the expected size.
        let plain = reactor::File::open(&directory.path().join("plain"), reactor::OpenMode::Create).unwrap();
        let segment = reactor::File::open(&path, reactor::OpenMode::Read).unwrap();
        let batch_bytes = segment.len().unwrap() / 12;
        for index in 0..12 {
            plain
                .write_all_at(&vec![1; batch_bytes as usize], index * batch_bytes)
                .unwrap();
        }
        let expected = plain.allocated_bytes().unwrap().max(12 * batch_bytes);
        assert!(segment.allocated_bytes().unwrap() < expected + 500_000);
    });
}

#[test]
fn a_journal_that_was_not_replayed_is_not_opened() {
    // Opening it would invalidate acknowledged records.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let log = directory.log("t", config(), &journal).await;
        produce(&log, batch(1, 100, None)).await;
        let crash = directory.crash();
        let refused = Journal::open(crash.path(), small_journal()).await;
        assert!(refused.is_err());
        crash.replay(&["t"]);
        assert!(Journal::open(crash.path(), small_journal()).await.is_ok());
        log.close().await.unwrap();
        journal.close().await.unwrap();
        let clean = directory.replay(&["t"]);
        assert_eq!((clean.frames, clean.ends.len()), (0, 0));
    });
}

/// Breaks in production: a consumer returns to its backlog, and its shard reads each header of it from the disk. All producers wait.
#[test]
fn a_returning_consumer_does_not_walk_its_backlog() {
    let read_calls = || {
        let counts = std::fs::read_to_string("/proc/thread-self/io").unwrap();
        let count = counts.lines().find_map(|line| line.strip_prefix("syscr: "));
        count.unwrap().parse::<u64>().unwrap()
    };
    run(async {
        let dir = Directory::new();
        let opened = Log::open(&dir.dir("t"), Rc::default(), Default::default(), None).await;
        let (log, _) = opened.unwrap();
        let read = |from, below| {
            log.read(Offset(from), 20_000, Offset(below), true)
                .unwrap()
                .next_offset
        };
        for count in 1..=400 {
            append(&log, batch(1, 5_000, None));
            if count == 2 {
                assert_eq!(read(0, 1), Offset(1));
            }
        }
        let before = read_calls();
        assert_eq!(
            [read(1, 399), read(397, 399), read(4, 6)],
            [4, 399, 6].map(Offset)
        );
        let calls = read_calls() - before;
        assert!(calls < 40, "{calls} reads");
    });
}
