//! Deleted records stay deleted after a power cut, and leave the files of the journal.

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use engine::batch::BatchBuilder;
use engine::format::partition_metadata;
use engine::journal::{Journal, JournalConfig, Replayed, remove_surplus, ring_dir};
use engine::log::{CleanupPolicy, Log, LogConfig};
use engine::recovery::{OpenState, Owner, replay};
use engine::replica::FetchPosition;
use reactor::disk;
use reactor::sim::{Faults, Halt, HaltAfter, Outcome, SimConfig, SimDisk, run};
use types::{Offset, Timestamp, TopicIdPartition};

use crate::support::{NOW, batch, bytes, config, offsets, produce, topic_id};

const LOG_DIR: &str = "/data";
const SECRET: &[u8] = b"personal data";
/// The manual promises 30 s. The simulated disk is fast.
const ERASED_WITHIN: Duration = Duration::from_secs(12);

/// Has another seed than the run before a power cut. Otherwise journals would get the same ids again.
fn simulated<T>(disk: &SimDisk, main: impl Future<Output = T>) -> T {
    match run(disk, SimConfig::new(2), main) {
        Ok(Outcome::Done(result)) => result,
        _ => panic!("the machine has halted"),
    }
}

fn until_power_cut(disk: &SimDisk, main: impl Future<Output = ()>) {
    let outcome = run(disk, SimConfig::new(1), async {
        main.await;
        disk.halt(Halt::PowerCut);
        std::future::pending::<()>().await;
    });
    assert!(matches!(outcome, Ok(Outcome::PowerCut)));
}

/// With the broker's intervals.
async fn journal() -> Journal {
    disk::create_dir_all(Path::new(LOG_DIR)).unwrap();
    let config = JournalConfig {
        file_bytes: 512 << 10,
        group_bytes_max: 16 << 10,
        checkpoint_bytes: 1 << 20,
        ..JournalConfig::default()
    };
    Journal::open(Path::new(LOG_DIR), config).await.unwrap()
}

fn dir(topic: &str) -> PathBuf {
    Path::new(LOG_DIR).join(format!("{topic}-0"))
}

async fn open(topic: &str, config: LogConfig, start: OpenState, journal: Option<&Journal>) -> Log {
    let dir = dir(topic);
    disk::create_dir_all(&dir).unwrap();
    let metadata = partition_metadata::encode(topic_id(topic));
    disk::write_atomic(&dir.join("partition.metadata"), metadata.as_bytes()).unwrap();
    dir.ancestors().for_each(|dir| disk::sync_dir(dir).unwrap());
    Log::open(&dir, Rc::new(config), start, journal).await.unwrap().0
}

async fn log(topic: &str, journal: Option<&Journal>) -> Log {
    open(topic, config(), OpenState::default(), journal).await
}

/// Replays the records of the topic `kept`.
fn start() -> Replayed {
    let owner = |key: TopicIdPartition| {
        (key.topic_id == topic_id("kept")).then(|| Owner {
            topic: "kept".to_owned(),
            state: OpenState::default(),
            is_compacted: false,
            is_away: false,
        })
    };
    replay(Path::new(LOG_DIR), owner).unwrap()
}

async fn produce_value(log: &Log, value: &[u8]) {
    let mut builder = BatchBuilder::new(Offset(0));
    builder.append(NOW, Some(b"key"), Some(value));
    produce(log, builder.build().unwrap()).await;
}

/// Earlier releases had a journal for each shard.
fn shard_dir(shard: u32) -> PathBuf {
    ring_dir(Path::new(LOG_DIR)).with_file_name(format!("shard-{shard}"))
}

fn has_secret(disk: &SimDisk, shard: u32) -> bool {
    let dir = shard_dir(shard);
    disk.names(&dir).iter().any(|name| {
        let bytes = disk.durable(&dir.join(name)).unwrap_or_default();
        let mut blocks = bytes.chunks(4096).filter(|block| **block != [0; 4096]);
        blocks.any(|block| block.windows(SECRET.len()).any(|part| part == SECRET))
    })
}

#[derive(Clone, Copy, Debug)]
enum Deletion {
    Topic,
    TopicOfClosedLog,
    Records,
    Retention,
    Compaction,
    Truncation,
}

async fn delete(log: Log, how: Deletion) {
    let later = Timestamp(NOW.0 + 1000);
    match how {
        Deletion::Topic => log.delete().await.unwrap(),
        Deletion::TopicOfClosedLog => log.close().await.unwrap(),
        Deletion::Records => drop(log.delete_records_before(Offset(1)).unwrap()),
        Deletion::Truncation => drop(log.truncate(Offset(0)).await.unwrap()),
        Deletion::Retention => {
            log.set_config(Rc::new(LogConfig {
                retention_ms: 1,
                ..config()
            }));
            while log.apply_retention(later).unwrap().is_pending {
                log.sync().await.unwrap();
            }
        }
        Deletion::Compaction => {
            log.set_config(Rc::new(LogConfig {
                cleanup_policy: CleanupPolicy::COMPACT,
                ..config()
            }));
            produce_value(&log, b"replaced").await;
            log.roll(later).await.unwrap();
            log.sync().await.unwrap();
            assert!(log.compact(later).await.unwrap().is_some());
        }
    }
}

/// Breaks in production: personal data stays in the journal of a quiet broker for months, or its erasure never ends.
#[test]
fn deleted_records_leave_the_journal_and_all_others_stay() {
    use Deletion::*;
    for how in [
        Topic,
        TopicOfClosedLog,
        Records,
        Retention,
        Compaction,
        Truncation,
    ] {
        for appends in [0, 40] {
            let disk = SimDisk::new();
            until_power_cut(&disk, async {
                let journal = journal().await;
                let (deleted, kept) = (
                    log("deleted", Some(&journal)).await,
                    log("kept", Some(&journal)).await,
                );
                produce_value(&deleted, SECRET).await;
                produce_value(&kept, b"first").await;
                assert!(has_secret(&disk, 0));
                delete(deleted, how).await;
                for step in 0..40 {
                    if step < appends {
                        produce_value(&kept, b"more").await;
                    }
                    reactor::sleep(ERASED_WITHIN / 40).await;
                }
                assert!(!has_secret(&disk, 0), "{how:?} beside {appends} appends");
                if appends == 0 {
                    let operations = disk.operations();
                    reactor::sleep(Duration::from_secs(60)).await;
                    assert_eq!(
                        disk.operations(),
                        operations,
                        "an idle journal writes after {how:?}"
                    );
                    assert_eq!(disk.names(&ring_dir(Path::new(LOG_DIR))).len(), 1);
                }
                produce_value(&kept, b"last").await;
            });
            simulated(&disk, async {
                assert_eq!(start().frames_lost, 0);
                assert_eq!(
                    log("kept", None).await.end_offset(),
                    Offset(appends + 2),
                    "{how:?}"
                );
            });
        }
    }
}

/// Breaks in production: each deletion makes a busy broker write its journal twice.
#[test]
fn a_busy_ring_overwrites_deleted_records_by_itself() {
    let operations = |deletes: bool| {
        let disk = SimDisk::new();
        simulated(&disk, async {
            let journal = journal().await;
            let log = log("kept", Some(&journal)).await;
            produce_value(&log, SECRET).await;
            if deletes {
                log.delete_records_before(Offset(1)).unwrap();
            }
            for _ in 0..600 {
                produce(&log, batch(1, 4500, None)).await;
                reactor::sleep(ERASED_WITHIN / 600).await;
            }
            assert!(!has_secret(&disk, 0));
            disk.operations()
        })
    };
    let (with, without) = (operations(true), operations(false));
    assert!(with <= without + 4, "{with} operations instead of {without}");
}

/// Breaks in production: a broker crashes right after a deletion, and its journals keep the records.
#[test]
fn the_journals_of_the_last_run_lose_their_records() {
    let disk = SimDisk::new();
    until_power_cut(&disk, async {
        produce_value(&log("deleted1", Some(&journal().await)).await, SECRET).await;
        disk::rename(&shard_dir(0), &shard_dir(1)).unwrap();
        produce_value(&log("deleted0", Some(&journal().await)).await, SECRET).await;
    });
    simulated(&disk, async {
        remove_surplus(Path::new(LOG_DIR), &JournalConfig::default()).expect_err("it was not replayed");
        start();
        assert!(has_secret(&disk, 0) && has_secret(&disk, 1));
        remove_surplus(Path::new(LOG_DIR), &JournalConfig::default()).unwrap();
        let _journal = journal().await;
        reactor::sleep(ERASED_WITHIN).await;
        assert!(!has_secret(&disk, 0) && !disk::exists(&shard_dir(1)));
    });
}

/// Breaks in production: power fails during an erasure, and the start replays truncated records or reports a loss.
#[test]
pub fn an_erasure_cut_off_anywhere_brings_nothing_back() {
    // Returns the number of disk operations before the erasure, and after it.
    let erase = |disk: &SimDisk, seed, halt_after| {
        let config = SimConfig {
            halt_after,
            ..SimConfig::new(seed)
        };
        run(disk, config, async {
            let journal = journal().await;
            let log = log("kept", Some(&journal)).await;
            // More than one write of zeros takes.
            for _ in 0..70 {
                produce_value(&log, SECRET).await;
            }
            log.truncate(Offset(2)).await.unwrap();
            let before = disk.operations();
            reactor::sleep(ERASED_WITHIN).await;
            before..disk.operations()
        })
    };
    // The seed decides which blocks a power cut keeps.
    for seed in 0..8 {
        let Ok(Outcome::Done(operations)) = erase(&SimDisk::new(), seed, None) else {
            panic!("the machine has halted");
        };
        assert!(operations.end - operations.start >= 2);
        for operation in operations {
            let (disk, halt) = (SimDisk::new(), Halt::PowerCut);
            let outcome = erase(&disk, seed, Some(HaltAfter { halt, operation }));
            assert!(matches!(outcome, Ok(Outcome::PowerCut)));
            simulated(&disk, async {
                let lost = start().frames_lost;
                let end = log("kept", None).await.end_offset();
                assert_eq!(
                    (end, lost),
                    (Offset(2), 0),
                    "truncated records are replayed, seed {seed}, operation {operation}"
                );
            });
        }
    }
}

/// Breaks in production: a large append follows the beginning of an erasure, power fails, and the start replays truncated records.
#[test]
pub fn a_torn_write_to_a_rewound_file_brings_nothing_back() {
    // Returns the number of disk operations before the append.
    let append = |disk: &SimDisk, seed, halt_after| {
        let config = SimConfig {
            halt_after,
            ..SimConfig::new(seed)
        };
        run(disk, config, async {
            let journal = journal().await;
            let (cut, other) = (
                log("kept", Some(&journal)).await,
                log("other", Some(&journal)).await,
            );
            produce_value(&cut, SECRET).await;
            cut.truncate(Offset(0)).await.unwrap();
            // After two checkpoint intervals the erasure announces its `replay_from` in a frame, and then it rewinds the file.
            let (writes, interval) = (
                journal.metrics().writes,
                JournalConfig::default().checkpoint_every,
            );
            reactor::sleep(2 * interval - Duration::from_millis(10)).await;
            for _ in 0..1_000 {
                if journal.metrics().writes > writes + seed % 2 {
                    break;
                }
                reactor::sleep(Duration::from_micros(50)).await;
            }
            let before = disk.operations();
            produce(&other, batch(1, 35_000, None)).await;
            before
        })
    };
    for seed in 0..60 {
        let Ok(Outcome::Done(before)) = append(&SimDisk::new(), seed, None) else {
            panic!("the machine has halted");
        };
        for operation in before..before + 2 {
            let (disk, halt) = (SimDisk::new(), Halt::PowerCut);
            if let Ok(Outcome::PowerCut) = append(&disk, seed, Some(HaltAfter { halt, operation })) {
                simulated(&disk, async {
                    start();
                    let end = log("kept", None).await.end_offset();
                    assert_eq!(end, Offset(0), "truncated records are replayed, seed {seed}");
                });
            }
        }
    }
}

/// Breaks in production: on a full disk the journal begins its only file again, power fails, and the start replays truncated records.
#[test]
pub fn a_torn_write_to_the_only_file_brings_nothing_back() {
    // Returns the number of disk operations before the append that needs the rewind, and after it.
    let append = |disk: &SimDisk, seed, halt_after| {
        let config = SimConfig {
            halt_after,
            ..SimConfig::new(seed)
        };
        run(disk, config, async {
            let one_file = JournalConfig {
                file_bytes: 64 << 10,
                reserved_bytes: 1 << 20,
                ..JournalConfig::default()
            };
            disk::create_dir_all(Path::new(LOG_DIR)).unwrap();
            let journal = Journal::open(Path::new(LOG_DIR), one_file).await.unwrap();
            disk.set_limit(Some(1 << 20));
            let (cut, other) = (
                log("kept", Some(&journal)).await,
                log("other", Some(&journal)).await,
            );
            produce_value(&other, b"first").await;
            produce_value(&cut, SECRET).await;
            cut.truncate(Offset(0)).await.unwrap();
            for _ in 0..5 {
                produce_value(&other, b"later").await;
            }
            let before = disk.operations();
            produce(&other, batch(1, 35_000, None)).await;
            assert_eq!(disk.names(&ring_dir(Path::new(LOG_DIR))).len(), 1);
            before..disk.operations()
        })
    };
    for seed in 0..40 {
        let Ok(Outcome::Done(operations)) = append(&SimDisk::new(), seed, None) else {
            panic!("the machine has halted");
        };
        for operation in operations {
            let (disk, halt) = (SimDisk::new(), Halt::PowerCut);
            if let Ok(Outcome::PowerCut) = append(&disk, seed, Some(HaltAfter { halt, operation })) {
                simulated(&disk, async {
                    start();
                    let end = log("kept", None).await.end_offset();
                    assert_eq!(end, Offset(0), "truncated records are replayed, seed {seed}");
                });
            }
        }
    }
}

/// Breaks in production: consumers get records again whose deletion was answered before a power cut.
#[test]
pub fn a_synced_log_start_survives_a_power_cut() {
    let disk = SimDisk::new();
    until_power_cut(&disk, async {
        let log = log("kept", Some(&journal().await)).await;
        produce(&log, batch(20, 10, None)).await;
        for (before, start) in [(0, 5), (5, 15)] {
            log.delete_records_before(Offset(start)).unwrap();
            assert_eq!(FetchPosition::of(&log).log_start, Offset(before));
            log.sync_start().await.unwrap();
            assert_eq!(FetchPosition::of(&log).log_start, Offset(start));
            let names = disk.durable_names(&dir("kept"));
            assert!(
                names.contains(&format!("ringlog-log-start-{start:020}")),
                "deleted records come back"
            );
        }
    });
    until_power_cut(&disk, async {
        start();
        let log = log("kept", None).await;
        assert_eq!((log.start_offset(), log.end_offset()), (Offset(15), Offset(20)));
        // The leader lacks the batch that holds the log start, and has others in its place.
        assert_eq!(log.truncate(Offset(17)).await.unwrap(), Offset(0));
        produce(&log, batch(30, 10, None)).await;
    });
    simulated(&disk, async {
        let log = log("kept", None).await;
        assert_eq!((log.start_offset(), log.end_offset()), (Offset(0), Offset(30)));
    });
}

/// Breaks in production: Kafka truncates a log below its former start, and the next start of ringlog empties it.
#[test]
fn a_log_start_behind_the_end_of_a_clean_log_is_stale() {
    simulated(&SimDisk::new(), async {
        let written = log("kept", None).await;
        produce(&written, batch(3, 10, None)).await;
        written.close().await.unwrap();
        disk::write_atomic(&dir("kept").join(format!("ringlog-log-start-{:020}", 9)), b"").unwrap();
        let clean = OpenState {
            clean: true,
            ..OpenState::default()
        };
        let log = open("kept", config(), clean, None).await;
        assert_eq!((log.start_offset(), log.end_offset()), (Offset(0), Offset(3)));
    });
}

/// Breaks in production: all records of an idle partition are deleted, and its active segment keeps them for ever.
#[test]
fn an_active_segment_goes_when_all_its_records_are_deleted() {
    simulated(&SimDisk::new(), async {
        let log = log("kept", None).await;
        produce(&log, batch(3, 10, None)).await;
        for (start, is_kept) in [(2, true), (3, false)] {
            log.delete_records_before(Offset(start)).unwrap();
            while log.apply_retention(NOW).unwrap().is_pending {
                log.sync().await.unwrap();
            }
            assert_eq!(log.size_bytes() > 0, is_kept);
        }
    });
}

/// Breaks in production: an idle partition keeps the records that its last tombstone has deleted, whatever the maximum lag.
#[test]
fn the_active_segment_of_an_idle_log_is_compacted_after_the_maximum_lag() {
    simulated(&SimDisk::new(), async {
        let written = log("kept", None).await;
        for value in [SECRET, b"replaced"] {
            produce_value(&written, value).await;
        }
        written.close().await.unwrap();
        let compacted = LogConfig {
            cleanup_policy: CleanupPolicy::COMPACT,
            max_compaction_lag_ms: 1000,
            ..config()
        };
        let clean = OpenState {
            clean: true,
            ..OpenState::default()
        };
        let log = open("kept", compacted, clean, None).await;
        log.set_high_watermark(log.end_offset());
        for (age_ms, expected) in [(1000, &[0, 1][..]), (1001, &[1])] {
            let now = Timestamp(NOW.0 + age_ms);
            log.roll_if_overdue(now).await.unwrap();
            log.compact(now).await.unwrap();
            assert_eq!(offsets(&bytes(&log)), expected);
        }
    });
}

/// Breaks in production: a disk fails in the roll of an expired segment, and its directory goes on taking records.
#[test]
fn a_disk_error_in_a_roll_by_retention_takes_the_directory_offline() {
    let disk = SimDisk::new();
    simulated(&disk, async {
        let journal = journal().await;
        let log = log("kept", Some(&journal)).await;
        produce(&log, batch(3, 10, None)).await;
        log.sync().await.unwrap();
        log.delete_records_before(Offset(3)).unwrap();
        disk.set_faults(Faults {
            directory_error_ppm: 1_000_000,
            ..Faults::default()
        });
        log.apply_retention(NOW).unwrap_err();
        assert!(log.fault().is_some_and(|fault| fault.is_of_directory()) && journal.fault().is_some());
    });
}
