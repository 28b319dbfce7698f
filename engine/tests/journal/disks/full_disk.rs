//! A journal and its logs on a simulated disk without free space.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use engine::directory::{DataDirectory, PartitionCheckpoint};
use engine::format::partition_metadata;
use engine::journal::{Journal, JournalConfig, JournalError, Replayed, ring_dir};
use engine::log::{Log, LogConfig, TruncateError};
use engine::recovery::{OpenState, Owner, replay, resume};
use reactor::disk;
use reactor::sim::{Halt, Outcome, SimConfig, SimDisk};
use types::{Offset, PartitionId, Timestamp, TopicIdPartition, TopicPartition};

use crate::support::*;

const LOG_DIR: &str = "/data";
const TOPICS: [&str; 3] = ["a", "b", "c"];

/// On the simulated clock. Longer than any step of these tests, unless it hangs.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs one process to its end. Its seed differs from that of [`crash`], because journal ids must not repeat.
fn boot<T>(machine: &SimDisk, process: impl Future<Output = T>) -> T {
    let limited = reactor::timeout(TIMEOUT, process);
    match reactor::sim::run(machine, SimConfig::new(4), limited).unwrap() {
        Outcome::Done(ended) => ended.expect("the process hangs"),
        other => panic!("{:?}", other.map_done(drop)),
    }
}

/// Runs one process, and cuts the power at its end.
fn crash(machine: &SimDisk, process: impl Future<Output = ()>) {
    let outcome = reactor::sim::run(machine, SimConfig::new(3), async {
        let ended = reactor::timeout(TIMEOUT, process).await;
        ended.expect("the process hangs");
        machine.halt(Halt::PowerCut);
        std::future::pending::<()>().await;
    });
    assert!(matches!(outcome, Ok(Outcome::PowerCut)), "{outcome:?}");
}

fn dir(topic: &str) -> PathBuf {
    Path::new(LOG_DIR).join(format!("{topic}-0"))
}

async fn open_journal(config: JournalConfig) -> Journal {
    reactor::disk::create_dir_all(Path::new(LOG_DIR)).unwrap();
    Journal::open(Path::new(LOG_DIR), config).await.unwrap()
}

async fn create(topic: &str, journal: Option<&Journal>) -> Log {
    disk::create_dir_all(&dir(topic)).unwrap();
    let metadata = partition_metadata::encode(topic_id(topic));
    disk::write_atomic(&dir(topic).join("partition.metadata"), metadata.as_bytes()).unwrap();
    for dir in dir(topic).ancestors() {
        disk::sync_dir(dir).unwrap();
    }
    open(topic, journal).await
}

async fn open(topic: &str, journal: Option<&Journal>) -> Log {
    let opened = Log::open(&dir(topic), Rc::new(config()), OpenState::default(), journal).await;
    let (log, _) = opened.unwrap();
    log.set_high_watermark(log.end_offset());
    log
}

async fn offsets_of(topic: &str) -> Vec<i64> {
    offsets(&bytes(&open(topic, None).await))
}

fn owner(key: TopicIdPartition) -> Option<Owner> {
    let topic = TOPICS.into_iter().find(|topic| partition(topic) == key)?;
    Some(Owner {
        topic: topic.to_owned(),
        state: OpenState::default(),
        is_compacted: false,
        is_away: false,
    })
}

fn replay_all() -> Result<Replayed, JournalError> {
    replay(Path::new(LOG_DIR), owner)
}

/// Breaks in production: a second journal file takes the space that is kept for the metadata log, or all producers wait
/// for ever for that file.
#[test]
fn a_journal_that_may_not_grow_reuses_its_only_file() {
    let machine = SimDisk::new();
    crash(&machine, async {
        let config = JournalConfig {
            reserved_bytes: 1 << 20,
            ..small_journal()
        };
        let journal = open_journal(config).await;
        let log = create("a", Some(&journal)).await;
        machine.set_limit(Some(machine.used_bytes() + (1 << 20)));
        for _ in 0..100 {
            produce(&log, batch(1, 1000, None)).await;
        }
        assert_eq!(journal.metrics().entries, 100);
        assert_eq!(machine.names(&ring_dir(Path::new(LOG_DIR))).len(), 1);
    });
    boot(&machine, async {
        assert_eq!(replay_all().unwrap().batches_without_place, 0);
        assert_eq!(offsets_of("a").await, Vec::from_iter(0..100));
    });
}

/// Breaks in production: the writer and the checkpoint wake each other without a pause while the last write to the only file lasts.
#[test]
fn a_journal_that_may_not_grow_waits_for_its_last_write() {
    for seed in 0..10 {
        let machine = SimDisk::new();
        let outcome = reactor::sim::run(&machine, SimConfig::new(seed), async {
            let config = JournalConfig {
                reserved_bytes: 1 << 20,
                ..small_journal()
            };
            let journal = open_journal(config).await;
            let log = create("a", Some(&journal)).await;
            machine.set_limit(Some(machine.used_bytes() + (1 << 20)));
            for _ in 0..6 {
                for _ in 0..20 {
                    append(&log, batch(1, 3000, None));
                }
                log.sync().await.unwrap();
            }
            produce(&log, batch(1, 100, None)).await.commit_offset()
        });
        assert!(
            matches!(outcome, Ok(Outcome::Done(Offset(121)))),
            "seed {seed}: {outcome:?}"
        );
    }
}

/// Breaks in production: a broker applies no more metadata, and so never deletes the topic that fills its disk.
#[test]
fn a_deletion_does_not_wait_for_a_truncation_that_waits_for_the_journal() {
    let machine = SimDisk::new();
    boot(&machine, async {
        let journal = open_journal(small_journal()).await;
        let (log, large) = (
            create("a", Some(&journal)).await,
            create("b", Some(&journal)).await,
        );
        for _ in 0..3 {
            produce(&log, batch(1, 100, None)).await;
        }
        log.sync().await.unwrap();
        large.set_config(Rc::new(LogConfig::default())); // one segment for all batches
        machine.set_limit(Some(machine.used_bytes()));
        for _ in 0..60 {
            append(&large, batch(1, 3000, None));
        }
        let truncation = reactor::spawn({
            let log = log.clone();
            async move { log.truncate(Offset(1)).await }
        });
        reactor::sleep(Duration::from_secs(5)).await;
        assert_eq!(log.end_offset(), Offset(1), "only the journal's entry is missing");

        log.delete().await.unwrap();
        let truncated = truncation.await;
        assert!(
            matches!(&truncated, Err(TruncateError::Offline(fault)) if fault.is_gone()),
            "{truncated:?}"
        );
        large.delete().await.unwrap();
    });
}

/// Breaks in production: the recovery point from before a truncation stays in the file, and a start trusts torn batches.
#[test]
fn a_checkpoint_that_found_no_room_is_written_at_the_next_attempt() {
    let machine = SimDisk::new();
    boot(&machine, async {
        let name = TopicPartition::new("a", PartitionId(0));
        let checkpoint = |offset| PartitionCheckpoint {
            partition: name.clone(),
            recovery_point: Some(Offset(offset)),
            log_start: None,
            high_watermark: None,
            cleaned: None,
        };
        let mut directory = DataDirectory::open(Path::new(LOG_DIR)).unwrap();
        let mut add = |offset| directory.add_checkpoint_of(&checkpoint(offset), topic_id("t"));
        add(9).unwrap();
        machine.set_limit(Some(machine.used_bytes()));
        add(4).unwrap_err();
        machine.set_limit(None);
        add(4).unwrap();
        drop(directory);
        let directory = DataDirectory::open(Path::new(LOG_DIR)).unwrap();
        assert_eq!(directory.open_state(&name).recovery_point, Some(Offset(4)));
    });
}

/// A disk on which the segments of `a` and `b` lack three of their four records. The segment of `c` has all.
fn crashed_with_records_in_the_journal() -> SimDisk {
    let machine = SimDisk::new();
    crash(&machine, async {
        let journal = open_journal(lazy_journal()).await;
        for topic in TOPICS {
            let log = create(topic, Some(&journal)).await;
            produce(&log, batch(1, 7000, None)).await;
            log.sync().await.unwrap();
            for _ in 0..3 {
                produce(&log, batch(1, 7000, None)).await;
            }
            if topic == "c" {
                log.sync().await.unwrap();
            }
        }
    });
    machine
}

fn waiting(replayed: Result<Replayed, JournalError>) -> Vec<TopicIdPartition> {
    match replayed {
        Ok(_) => Vec::new(),
        Err(JournalError::NoRoom(part)) => part.waiting.into_iter().collect(),
        Err(error) => panic!("{error}"),
    }
}

/// Breaks in production: a broker does not start on a full disk, or loses the records that did not fit.
#[test]
fn a_replay_without_room_continues_after_a_deletion() {
    let machine = crashed_with_records_in_the_journal();
    machine.fill();
    boot(&machine, async {
        assert_eq!(waiting(replay_all()), [partition("a"), partition("b")]);
        assert_eq!(offsets_of("c").await, [0, 1, 2, 3]);

        disk::remove_dir_all(&dir("b")).unwrap();
        disk::remove_dir_all(&dir("c")).unwrap();
        let only_a = |key| owner(key).filter(|_| key == partition("a"));
        resume(Path::new(LOG_DIR), only_a).unwrap();
        assert_eq!(offsets_of("a").await, [0, 1, 2, 3]);
        assert!(!disk::exists(&dir("b")));
        open_journal(lazy_journal()).await.close().await.unwrap();
    });
}

/// Breaks in production: a log opens with a part of its records, or a second crash loses those that were waiting.
#[test]
fn a_partition_is_complete_or_waits_however_much_room_there_is() {
    let crashed = crashed_with_records_in_the_journal();
    let mut waiting_counts = BTreeSet::new();
    for room in (0..60_000).step_by(3000) {
        let machine = crashed.fork();
        machine.set_limit(Some(machine.used_bytes() + room));
        crash(&machine, async {
            let waiting = waiting(replay_all());
            waiting_counts.insert(waiting.len());
            for topic in TOPICS
                .into_iter()
                .filter(|topic| !waiting.contains(&partition(topic)))
            {
                assert_eq!(offsets_of(topic).await, [0, 1, 2, 3], "{topic} with {room} bytes");
            }
        });
        machine.set_limit(None);
        boot(&machine, async {
            assert_eq!(replay_all().unwrap().batches_without_place, 0);
            for topic in TOPICS {
                assert_eq!(offsets_of(topic).await, [0, 1, 2, 3], "{topic} with {room} bytes");
            }
        });
    }
    assert_eq!(waiting_counts, [0, 1, 2].into());
}

/// Breaks in production: a log that was opened on a full disk syncs its segment for each request until the next start, or
/// its first records in the journal follow a hole.
#[test]
fn a_log_gets_its_journal_while_it_is_written() {
    for is_syncing in [false, true] {
        let machine = SimDisk::new();
        crash(&machine, async {
            let log = create("a", None).await;
            let journal = open_journal(lazy_journal()).await;
            append(&log, batch(1, 100, None));
            if is_syncing {
                drop(log.commit(Offset(1)));
                reactor::yield_now().await;
            }
            log.attach_journal(&journal);
            for _ in 0..3 {
                produce(&log, batch(1, 100, None)).await;
            }
            assert_eq!(journal.metrics().entries, 3);
            assert!(log.recovery_point() < log.committed_offset());
        });
        boot(&machine, async {
            assert_eq!(replay_all().unwrap().batches_without_place, 0);
            assert_eq!(offsets_of("a").await, [0, 1, 2, 3]);
        });
    }
}

/// Breaks in production: after a crash on a full disk a log does not open, so nobody reads it and retention frees nothing.
#[test]
fn a_log_is_read_and_retained_without_room_for_its_indexes() {
    let machine = SimDisk::new();
    boot(&machine, async {
        let log = create("a", None).await;
        for _ in 0..20 {
            produce(&log, batch(1, 7000, None)).await;
        }
        drop(log);
        for name in machine
            .names(&dir("a"))
            .iter()
            .filter(|name| name.ends_with("index"))
        {
            disk::remove_file(&dir("a").join(name)).unwrap();
        }
        machine.set_limit(Some(machine.used_bytes()));

        let log = open("a", None).await;
        assert_eq!(offsets(&bytes(&log)), Vec::from_iter(0..20));
        // A rebuild at each lookup would stall the shard. With space, it would leave an index file.
        machine.set_limit(None);
        let names = machine.names(&dir("a"));
        assert_eq!(offsets(&bytes(&log)), Vec::from_iter(0..20));
        assert_eq!(machine.names(&dir("a")), names);
        machine.set_limit(Some(machine.used_bytes()));
        log.set_config(Rc::new(LogConfig {
            retention_ms: 1,
            ..config()
        }));
        while log.apply_retention(Timestamp(NOW.0 + 2)).unwrap().is_pending {
            log.next_sync().await;
        }
        // The active segment stays until there is space for the next one.
        assert_eq!(log.start_offset(), Offset(15));
    });
}
