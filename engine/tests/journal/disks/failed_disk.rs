//! The journal's own disk hangs or fails, and never returns. The disk of the logs works.

use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use engine::cache::RecordCache;
use engine::journal::{JOURNAL_DIR, JournalConfig};
use engine::log::Log;
use engine::{LogDirectory, ShardLogs};
use reactor::disk;
use reactor::sim::{self, DiskState, Faults, Halt, Outcome, SimConfig, SimDisk};
use types::{Offset, PartitionId, TopicPartition};

use crate::support::{append, batch, config, lazy_journal, produce, topic_id};

const LOG_DIRS: [&str; 2] = ["/a", "/b"];
const JOURNAL_DISK: &str = "/journals";
const SHARD_COUNT: usize = 2;
const CHECKPOINT_EVERY: Duration = Duration::from_secs(5);

/// One log for each shard in each log directory.
async fn start() -> Vec<(ShardLogs, Log)> {
    let journal = JournalConfig {
        external_dir: Some(JOURNAL_DISK.into()),
        shard_count: SHARD_COUNT,
        checkpoint_every: CHECKPOINT_EVERY,
        ..lazy_journal()
    };
    disk::create_dir_all(Path::new(JOURNAL_DISK)).unwrap();
    let mut opened = Vec::new();
    for path in LOG_DIRS {
        let directory = LogDirectory::open(Path::new(path)).unwrap();
        for shard in 0..SHARD_COUNT {
            let partition = TopicPartition::new("t", PartitionId(shard as i32));
            let state = directory.found_state(&partition, topic_id("t"));
            let logs = ShardLogs::new(directory.clone(), journal.clone(), RecordCache::default());
            let log = logs
                .open(&partition, topic_id("t"), Rc::new(config()), state)
                .await;
            opened.push((logs, log.unwrap().0));
        }
    }
    disk::sync_dir(Path::new("/")).unwrap();
    opened
}

async fn produce_to_all(opened: &[(ShardLogs, Log)]) {
    for (_, log) in opened {
        produce(log, batch(1, 100, None)).await;
    }
}

fn set_journal_disk(machine: &SimDisk, state: DiskState) {
    machine.set_second_disk(Path::new(JOURNAL_DISK), state);
}

/// Lets each journal notice that its disk fails. The records of these commits are not acknowledged.
async fn fail_journals(machine: &SimDisk, opened: &[(ShardLogs, Log)]) {
    set_journal_disk(machine, DiskState::Fails);
    for (_, log) in opened.iter().step_by(SHARD_COUNT) {
        let end = append(log, batch(1, 100, None)).commit_offset();
        assert!(log.commit(end).await.is_err());
    }
}

/// Acknowledges a record in each log, runs `outage`, and cuts the power. A start with an empty disk for the journals must find `count`
/// records in each log.
fn assert_saved(count: i64, outage: impl AsyncFn(&SimDisk, &[(ShardLogs, Log)])) {
    for seed in 0..20 {
        let machine = SimDisk::new();
        set_journal_disk(&machine, DiskState::Works);
        let cut = sim::run(&machine, SimConfig::new(seed), async {
            let opened = start().await;
            produce_to_all(&opened).await;
            let ended = reactor::timeout(Duration::from_secs(600), outage(&machine, &opened)).await;
            assert!(ended.is_ok(), "the logs wait for the journal's disk");
            machine.halt(Halt::PowerCut);
        });
        assert_eq!(cut.unwrap(), Outcome::PowerCut);
        set_journal_disk(&machine, DiskState::Works);
        let started = sim::run(&machine, SimConfig::new(seed), async {
            disk::remove_dir_all(Path::new(JOURNAL_DISK)).unwrap();
            let links = LOG_DIRS.map(|dir| Path::new(dir).join(JOURNAL_DIR).join("external"));
            for links in links.iter().filter(|links| disk::exists(links)) {
                disk::write_atomic(&links.join("lost"), b"").unwrap();
            }
            start().await.iter().map(|(_, log)| log.end_offset()).min()
        });
        let Outcome::Done(end) = started.unwrap() else {
            panic!("the machine has halted");
        };
        assert!(
            end >= Some(Offset(count)),
            "seed {seed}: acknowledged records are lost"
        );
    }
}

/// Breaks in production: a broker that outlives its log directories keeps their last acknowledged records only in memory.
#[test]
fn a_failed_journal_leaves_its_records_in_synced_segments() {
    assert_saved(1, async |machine, opened| {
        fail_journals(machine, opened).await;
        reactor::sleep(CHECKPOINT_EVERY / 2).await;
        for (_, log) in opened {
            assert!(log.sync().await.is_err(), "a log is online again");
        }
    });
}

/// Breaks in production: the broker exits because its first log directory is offline, before the records are saved.
#[test]
fn a_stop_waits_until_the_records_of_a_failed_journal_are_saved() {
    assert_saved(1, async |machine, opened| {
        fail_journals(machine, opened).await;
        for (logs, log) in opened {
            assert!(log.close().await.is_err() && logs.close().await.is_err());
        }
    });
}

/// Breaks in production: the segments had no space at the moment of the failure, and the records stay in memory when there is some.
#[test]
fn records_that_find_no_space_are_saved_later() {
    assert_saved(1, async |machine, opened| {
        machine.set_limit(Some(machine.used_bytes()));
        fail_journals(machine, opened).await;
        reactor::sleep(CHECKPOINT_EVERY * 2).await;
        machine.set_limit(None);
        reactor::sleep(CHECKPOINT_EVERY * 2).await;
    });
}

/// Breaks in production: a checkpoint waits for the hung disk, so the records since its beginning are never synced.
#[test]
fn checkpoints_continue_while_the_disk_of_the_journal_hangs() {
    assert_saved(2, async |machine, opened| {
        produce_to_all(opened).await;
        set_journal_disk(machine, DiskState::Hangs);
        for (logs, _) in opened {
            logs.checkpoint().await;
            logs.checkpoint().await;
        }
    });
}

/// Breaks in production: after SIGTERM, a broker waits for its hung journal until it is killed.
#[test]
fn a_stop_ends_while_the_disk_of_the_journal_hangs() {
    assert_saved(1, async |machine, opened| {
        set_journal_disk(machine, DiskState::Hangs);
        for (logs, log) in opened {
            append(log, batch(1, 100, None));
            log.close().await.unwrap();
            let _timed_out_or_not = logs.close().await;
        }
    });
}

/// Breaks in production: a power cut after a clean stop restores a journal. Nothing links to it, so it keeps deleted records for ever.
#[test]
fn a_deleted_journal_does_not_return() {
    for seed in 0..20 {
        let machine = SimDisk::new();
        let cut = sim::run(&machine, SimConfig::new(seed), async {
            let opened = start().await;
            produce_to_all(&opened).await;
            for (logs, log) in opened {
                log.close().await.unwrap();
                logs.close().await.unwrap();
            }
            machine.halt(Halt::PowerCut);
        });
        assert_eq!(cut.unwrap(), Outcome::PowerCut);
        let list = async { disk::read_dir(Path::new(JOURNAL_DISK)).unwrap() };
        let left = sim::run(&machine, SimConfig::new(seed), list);
        assert_eq!(left.unwrap(), Outcome::Done(Vec::new()), "seed {seed}");
    }
}

/// Breaks in production: a second fsync succeeds although the kernel has dropped the pages, and the broker reports the records as saved.
#[test]
pub fn nothing_is_synced_again_after_a_failed_fsync_of_the_logs() {
    let machine = SimDisk::new();
    set_journal_disk(&machine, DiskState::Works);
    let ended = sim::run(&machine, SimConfig::new(1), async {
        let opened = start().await;
        produce_to_all(&opened).await;
        machine.set_faults(Faults {
            sync_error_ppm: 1_000_000,
            is_sync_error_single: true,
            ..Faults::default()
        });
        assert!(opened[0].1.sync().await.is_err());
        for (logs, _) in &opened[..SHARD_COUNT] {
            assert!(logs.close().await.is_err());
        }
        let other_shard = Path::new(LOG_DIRS[0]).join("t-1/00000000000000000000.log");
        machine.durable(&other_shard)
    });
    assert_eq!(
        ended.unwrap(),
        Outcome::Done(Some(Vec::new())),
        "a failed fsync is retried"
    );
}
