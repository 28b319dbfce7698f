//! Power cuts at chosen moments, and the next start; a start whose disk returns read errors.

use std::path::{Path, PathBuf};
use std::pin::pin;
use std::rc::Rc;
use std::task::{Context, Waker};

use engine::batch::{Batches, ControlRecordType};
use engine::format::partition_metadata;
use engine::journal::{Journal, JournalConfig, Replayed};
use engine::log::{CleanupPolicy, Log, LogConfig};
use engine::recovery::{OpenState, Owner, replay};
use reactor::sim::{Faults, Halt, HaltAfter, Latency, Outcome, SimConfig, SimDisk, run};
use reactor::{File, OpenMode, disk};
use types::{LeaderEpoch, Offset, PartitionId, Timestamp, TopicIdPartition};

use crate::support::{
    NOW, append, append_marker, batch, bytes, config, offsets, produce, small_journal, topic_id, transaction,
};

const LOG_DIR: &str = "/data";
const TOPIC: &str = "t";

/// Two files, used in turns. Checkpoints run only on request.
fn two_files() -> JournalConfig {
    JournalConfig {
        files_max: 2,
        checkpoint_bytes: 1 << 30,
        ..small_journal()
    }
}

fn log_dir() -> PathBuf {
    Path::new(LOG_DIR).join(format!("{TOPIC}-0"))
}

fn create_log_dir() {
    let dir = log_dir();
    disk::create_dir_all(&dir).unwrap();
    let metadata = partition_metadata::encode(topic_id(TOPIC));
    disk::write_atomic(&dir.join("partition.metadata"), metadata.as_bytes()).unwrap();
    for dir in dir.ancestors() {
        disk::sync_dir(dir).unwrap();
    }
}

async fn open(config: LogConfig, journal: Option<&Journal>) -> Log {
    let dir = log_dir();
    let opened = Log::open(&dir, Rc::new(config), OpenState::default(), journal).await;
    opened.expect("the log opens").0
}

/// A follower had offsets 0 to 29, truncated to 20, and appended two others in the next epoch. Then the power failed.
/// The truncated records are in the second file of the journal. The reset and all later entries are in the first file,
/// which was free by then.
fn after_a_cut() -> SimDisk {
    let disk = SimDisk::new();
    let machine = disk.clone();
    let outcome = run(&disk, SimConfig::new(7), async move {
        create_log_dir();
        let journal = Journal::open(Path::new(LOG_DIR), two_files()).await.unwrap();
        let log = open(config(), Some(&journal)).await;
        for _ in 0..16 {
            produce(&log, batch(1, 900, None)).await;
        }
        journal.checkpoint().await;
        for _ in 16..30 {
            produce(&log, batch(1, 900, None)).await;
        }
        log.truncate(Offset(20)).await.unwrap();
        log.begin_epoch(LeaderEpoch(1));
        for _ in 0..2 {
            produce(&log, batch(1, 800, None)).await;
        }
        machine.halt(Halt::PowerCut);
        std::future::pending::<()>().await;
    });
    assert!(matches!(outcome.unwrap(), Outcome::PowerCut));
    disk
}

/// `None`: the power failed.
fn start(disk: &SimDisk, halt_after: Option<HaltAfter>) -> Option<Replayed> {
    let config = SimConfig {
        halt_after,
        ..SimConfig::new(8)
    };
    let outcome = run(disk, config, async {
        let owner = |_| {
            Some(Owner {
                topic: TOPIC.to_owned(),
                state: OpenState::default(),
                is_compacted: false,
                is_away: false,
            })
        };
        replay(Path::new(LOG_DIR), owner)
    });
    match outcome.unwrap() {
        Outcome::Done(replayed) => Some(replayed.unwrap()),
        _ => None,
    }
}

fn log_bytes(disk: &SimDisk) -> Vec<u8> {
    let path = Path::new(LOG_DIR).join(format!("{TOPIC}-0/00000000000000000000.log"));
    disk.cached(&path).unwrap()
}

/// Breaks in production: on FUSE, a power cut after a start loses the records that only the journal had.
#[test]
pub fn a_replay_syncs_each_file_where_syncfs_does_nothing() {
    let disk = after_a_cut();
    disk.ignore_syncfs();
    start(&disk, None).expect("no power cut");
    let durable = disk.durable(&log_dir().join("00000000000000000000.log"));
    assert!(durable == Some(log_bytes(&disk)), "acknowledged records are lost");
}

/// Breaks in production: a move between log directories gives up waiting for its reset, the log opens again, and a crash
/// loses the records that share the reset's frame.
#[test]
fn records_behind_a_reset_in_the_same_frame_are_replayed() {
    let disk = SimDisk::new();
    let machine = disk.clone();
    let outcome = run(&disk, SimConfig::new(7), async move {
        create_log_dir();
        let journal = Journal::open(Path::new(LOG_DIR), two_files()).await.unwrap();
        let log = open(config(), Some(&journal)).await;
        produce(&log, batch(1, 900, None)).await;
        journal.checkpoint().await;
        let writes = journal.metrics().writes;
        let key = TopicIdPartition::new(topic_id(TOPIC), PartitionId(0));
        let release = pin!(journal.release(key, Offset(1)));
        assert!(release.poll(&mut Context::from_waker(Waker::noop())).is_pending());
        produce(&log, batch(1, 900, None)).await;
        assert_eq!(journal.metrics().writes, writes + 1, "one frame");
        machine.halt(Halt::PowerCut);
        std::future::pending::<()>().await;
    });
    assert!(matches!(outcome.unwrap(), Outcome::PowerCut));
    start(&disk, None).unwrap();
    assert_eq!(offsets(&log_bytes(&disk)), [0, 1]);
}

#[test]
pub fn a_replay_cut_off_anywhere_brings_nothing_back_that_was_cut() {
    let crashed = after_a_cut();
    let whole = crashed.fork();
    let replayed = start(&whole, None).unwrap();
    assert_eq!(replayed.batches_without_place, 0);
    let expected = log_bytes(&whole);
    assert_eq!(offsets(&expected), (0..22).collect::<Vec<_>>());
    let mut operation = 0;
    loop {
        let disk = crashed.fork();
        let halt_after = Some(HaltAfter {
            halt: Halt::PowerCut,
            operation,
        });
        let is_cut_off = start(&disk, halt_after).is_none();
        let again = start(&disk, None).unwrap();
        assert!(
            log_bytes(&disk) == expected,
            "truncated records are replayed, operation {operation}"
        );
        assert_eq!(
            again.batches_without_place, 0,
            "truncated records are replayed, operation {operation}"
        );
        if !is_cut_off {
            break;
        }
        operation += 1;
    }
    assert!(operation > 5, "a replay is several operations: {operation}");
}

/// Several writes of the journal are in flight, and the disk finishes them in any order. The power fails as soon as the
/// last of them is acknowledged. A replay cannot place that batch if an earlier one is missing.
#[test]
pub fn a_batch_is_not_acknowledged_before_the_journal_has_the_earlier_ones() {
    const BATCHES: i64 = 4;
    for seed in 0..16 {
        let disk = SimDisk::new();
        let machine = disk.clone();
        let uneven = SimConfig {
            latency: Latency {
                slow_ppm: 300_000,
                ..Latency::default()
            },
            ..SimConfig::new(seed)
        };
        let outcome = run(&disk, uneven, async move {
            create_log_dir();
            let one_batch_per_write = JournalConfig {
                group_bytes_max: 4 << 10,
                ..two_files()
            };
            let journal = Journal::open(Path::new(LOG_DIR), one_batch_per_write)
                .await
                .unwrap();
            let log = open(config(), Some(&journal)).await;
            for _ in 0..BATCHES {
                append(&log, batch(1, 3_000, None));
            }
            let acknowledged = log.commit(Offset(BATCHES));
            // A small group is written beside others only if a later one waits.
            append(&log, batch(1, 3_000, None));
            acknowledged.await.unwrap();
            machine.halt(Halt::PowerCut);
        });
        assert_eq!(outcome.unwrap(), Outcome::PowerCut);
        start(&disk, None).unwrap();
        let found = offsets(&log_bytes(&disk));
        assert!(
            found.starts_with(&Vec::from_iter(0..BATCHES)),
            "seed {seed}: acknowledged records are lost: {found:?}"
        );
    }
}

/// All records of a log expire. The power fails, and the file system keeps the removals in the directory but no new
/// entry that was not synced. The simulated disk alone keeps the changes of a directory in their order.
#[test]
pub fn retention_leaves_a_segment_that_tells_the_next_offset() {
    let expiring = || LogConfig {
        retention_ms: 1,
        ..config()
    };
    for seed in 0..8 {
        let disk = SimDisk::new();
        let machine = disk.clone();
        let outcome = run(&disk, SimConfig::new(seed), async move {
            create_log_dir();
            let log = open(expiring(), None).await;
            produce(&log, batch(3, 100, None)).await;
            let remove = || {
                log.apply_retention(Timestamp(NOW.0 + 1_000))
                    .unwrap()
                    .segments_removed
            };
            assert_eq!(remove(), 0, "the first call rolls the segment");
            while remove() == 0 {
                log.sync().await.unwrap();
            }
            machine.halt(Halt::Kill);
        });
        assert_eq!(outcome.unwrap(), Outcome::Killed);
        let durable = disk.durable_names(&log_dir());
        let mut unsynced = disk.names(&log_dir());
        unsynced.retain(|name| !durable.contains(name));
        let end = run(&disk, SimConfig::new(2), async move {
            for name in unsynced {
                disk::remove_file(&log_dir().join(name)).unwrap();
            }
            open(expiring(), None).await.end_offset()
        });
        assert_eq!(
            end.unwrap(),
            Outcome::Done(Offset(3)),
            "offsets are assigned twice"
        );
    }
}

/// A truncation to the recovery point had shortened the segment but not synced it when the process was killed. The next
/// start had no batch to check, and synced nothing. A later power cut brought the truncated records back, in place of
/// acknowledged ones that only the journal had (simulation seed 33030).
#[test]
pub fn a_start_syncs_the_length_of_a_segment_without_new_batches() {
    let segment = log_dir().join("00000000000000000000.log");
    for kept in [0, 1] {
        let disk = SimDisk::new();
        let outcome = run(&disk, SimConfig::new(1), async {
            create_log_dir();
            let log = open(config(), None).await;
            produce(&log, batch(1, 100, None)).await;
            produce(&log, batch(1, 100, None)).await;
            let file = File::open(&segment, OpenMode::ReadWrite).unwrap();
            file.set_len(log.size_bytes() / 2 * kept).unwrap();
        });
        assert_eq!(outcome.unwrap(), Outcome::Done(()));
        let end = run(&disk, SimConfig::new(2), async {
            let start = OpenState {
                recovery_point: Some(Offset(kept as i64)),
                ..OpenState::default()
            };
            let (log, _) = Log::open(&log_dir(), Rc::new(config()), start, None)
                .await
                .unwrap();
            log.end_offset()
        });
        assert_eq!(end.unwrap(), Outcome::Done(Offset(kept as i64)));
        assert!(
            disk.durable(&segment) == disk.cached(&segment),
            "truncated records can come back behind {kept} batches"
        );
    }
}

/// A flipped bit lowered the base offset of the last batch. The start after a clean stop distrusted the index, believed
/// the batch, and ended the log before intact records (simulation seed 8640).
#[test]
fn a_lowered_last_offset_costs_only_its_batch() {
    let disk = SimDisk::new();
    let machine = disk.clone();
    let end = run(&disk, SimConfig::new(1), async move {
        create_log_dir();
        let log = open(config(), None).await;
        for _ in 0..7 {
            produce(&log, batch(1, 900, None)).await;
        }
        let lowest_offset_byte = log.size_bytes() / 7 * 6 + 7;
        log.close().await.unwrap();
        let segment = log_dir().join("00000000000000000000.log");
        assert!(machine.flip_bit(&segment, lowest_offset_byte, 2), "6 becomes 2");
        let start = OpenState {
            clean: true,
            recovery_point: Some(Offset(7)),
            ..OpenState::default()
        };
        let (log, _) = Log::open(&log_dir(), Rc::new(config()), start, None)
            .await
            .unwrap();
        log.end_offset()
    });
    assert_eq!(end.unwrap(), Outcome::Done(Offset(6)));
}

/// A read error while the start read the epochs from the batches counted as the end of the log. The later epochs were
/// lost (simulation seed 15285).
#[test]
fn a_start_knows_the_epochs_or_fails() {
    let whole = after_a_cut();
    start(&whole, None).unwrap();
    let mut opened = 0;
    for seed in 0..300 {
        let faults = Faults {
            read_error_ppm: 100_000,
            ..Faults::default()
        };
        let config = SimConfig {
            faults,
            ..SimConfig::new(seed)
        };
        let outcome = run(&whole.fork(), config, async {
            let dir = log_dir();
            disk::remove_file(&dir.join("leader-epoch-checkpoint")).unwrap();
            let start = OpenState {
                recovery_point: Some(Offset(22)),
                ..OpenState::default()
            };
            let (log, _) = Log::open(&dir, Rc::new(crate::support::config()), start, None)
                .await
                .ok()?;
            Some((log.epoch_of(Offset(19)), log.epoch_of(Offset(21))))
        });
        if let Outcome::Done(Some(epochs)) = outcome.unwrap() {
            assert_eq!(
                epochs,
                (Some(LeaderEpoch(0)), Some(LeaderEpoch(1))),
                "seed {seed}"
            );
            opened += 1;
        }
    }
    assert!(opened > 0 && opened < 300, "{opened} starts of 300 had no error");
}

#[test]
pub fn compaction_keeps_a_marker_as_long_as_its_batches() {
    // A replica that copies the batches without their marker holds its readers of committed records back for ever.
    let outcome = run(&SimDisk::new(), SimConfig::new(7), async {
        create_log_dir();
        let compacted = LogConfig {
            cleanup_policy: CleanupPolicy::COMPACT,
            delete_retention_ms: 0,
            min_cleanable_dirty_ratio: 0.0,
            ..config()
        };
        let log = open(compacted, None).await;
        append(&log, transaction(7, 0));
        append_marker(&log, 7, ControlRecordType::Commit);
        for pass in 1..=4 {
            let now = Timestamp(NOW.0 + pass * 1000);
            produce(&log, batch(1, 10, None)).await;
            log.roll(now).await.unwrap();
            log.sync().await.unwrap();
            assert!(log.compact(now).await.unwrap().is_some());
        }
        bytes(&log)
    });
    let Outcome::Done(bytes) = outcome.unwrap() else {
        panic!("the machine has halted");
    };
    let of_transaction = Batches::new(&bytes).flatten().take(2);
    let records: Vec<_> = of_transaction
        .map(|batch| (batch.base_offset().0, batch.record_count()))
        .collect();
    assert_eq!(records, [(0, 2), (2, 1)], "a committed transaction has no end");
}

/// Three segments become one. The process is killed at each operation in turn, also between the removal of the sources and the last rename.
#[test]
pub fn a_compaction_cut_off_anywhere_keeps_the_last_record_of_each_key() {
    let compacted = || LogConfig {
        cleanup_policy: CleanupPolicy::COMPACT,
        min_cleanable_dirty_ratio: 0.0,
        ..config()
    };
    let written = SimDisk::new();
    let outcome = run(&written, SimConfig::new(7), async move {
        create_log_dir();
        let log = open(compacted(), None).await;
        for keys in [3, 2, 1] {
            produce(&log, batch(keys, 10, None)).await;
            log.roll(NOW).await.unwrap();
        }
        log.sync().await.unwrap();
    });
    assert_eq!(outcome.unwrap(), Outcome::Done(()));
    let reopen = move || async move {
        let log = open(compacted(), None).await;
        log.set_high_watermark(log.end_offset());
        log
    };
    for operation in 0.. {
        let disk = written.fork();
        let halt = Halt::Kill;
        let killed = SimConfig {
            halt_after: Some(HaltAfter { halt, operation }),
            ..SimConfig::new(8)
        };
        let compaction = async move { reopen().await.compact(NOW).await.is_ok() };
        let outcome = run(&disk, killed, compaction).unwrap();
        let read = run(&disk, SimConfig::new(9), async move { bytes(&reopen().await) });
        let Outcome::Done(bytes) = read.unwrap() else {
            panic!("the machine has halted");
        };
        let batches = Batches::new(&bytes)
            .flatten()
            .filter(|batch| batch.record_count() > 0);
        let found = Vec::from_iter(batches.map(|batch| (batch.base_offset().0, batch.record_count())));
        // Each batch has the last record of one key.
        let bases = Vec::from_iter(found.iter().map(|(base, _)| *base));
        assert_eq!(
            bases,
            [0, 3, 5],
            "acknowledged records are lost, operation {operation}"
        );
        if let Outcome::Done(has_compacted) = outcome {
            assert!(has_compacted);
            return assert_eq!(found, [(0, 1), (3, 1), (5, 1)]);
        }
    }
}
