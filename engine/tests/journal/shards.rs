//! Several shards on one journal.

use std::path::Path;
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use engine::cache::RecordCache;
use engine::journal::{Journal, JournalConfig};
use engine::log::Log;
use engine::planted::{self, Bug};
use engine::recovery::{OpenState, Owner, replay};
use engine::{LogDirectory, ShardLogs};
use reactor::sim::{self, Halt, Latency, Outcome, SimConfig, SimDisk};
use types::{Offset, PartitionId, TopicIdPartition, TopicPartition};

use super::support::{
    Directory, append, batch, config, lazy_journal, partition, produce, run, small_journal, topic_id,
};

const LOG_DIR: &str = "/logs";

async fn open(logs: &ShardLogs, topic: &str) -> Log {
    let name = TopicPartition::new(topic, PartitionId(0));
    let opened = logs.open(&name, topic_id(topic), Rc::new(config()), OpenState::default());
    opened.await.unwrap().0
}

fn shard(directory: &Arc<LogDirectory>, shard_count: usize, journal: JournalConfig) -> ShardLogs {
    let journal = JournalConfig {
        shard_count,
        ..journal
    };
    ShardLogs::new(directory.clone(), journal, RecordCache::default())
}

/// Breaks in production: each core asks the disk for its own writes and checkpoints, so more cores make a broker slower.
#[test]
fn the_disk_gets_the_same_operations_from_any_number_of_shards() {
    let operations = |shard_count: usize| {
        let disk = SimDisk::new();
        let outcome = sim::run(&disk, SimConfig::new(1), async {
            let directory = LogDirectory::open(Path::new(LOG_DIR)).unwrap();
            let shards =
                Vec::from_iter((0..shard_count).map(|_| shard(&directory, shard_count, lazy_journal())));
            reactor::join_all(shards.iter().map(ShardLogs::open_journal)).await;
            let mut logs = Vec::new();
            for index in 0..64 {
                logs.push(open(&shards[index % shard_count], &format!("t{index}")).await);
            }
            let before = disk.operations();
            for _ in 0..10 {
                let commits = logs
                    .iter()
                    .map(|log| log.commit(append(log, batch(1, 10, None)).commit_offset()));
                let commits: Vec<_> = commits.collect();
                reactor::join_all(commits)
                    .await
                    .into_iter()
                    .for_each(Result::unwrap);
            }
            shards[0].checkpoint().await;
            assert!(logs.iter().all(|log| log.recovery_point() == Offset(10)));
            let writes = shards
                .iter()
                .filter_map(ShardLogs::metrics)
                .map(|metrics| metrics.writes);
            (writes.sum::<u64>(), disk.operations() - before)
        });
        assert_eq!(
            disk.names(&Path::new(LOG_DIR).join("ringlog-journal")),
            ["shard-0"]
        );
        outcome.unwrap()
    };
    let Outcome::Done((writes, alone)) = operations(1) else {
        panic!("the machine has halted");
    };
    assert_eq!(writes, 10);
    for shard_count in [4, 16, 64] {
        assert_eq!(
            operations(shard_count),
            Outcome::Done((writes, alone)),
            "{shard_count} shards"
        );
    }
}

/// Breaks in production: with batches of one small record, a few busy cores queue for the journal's lock.
#[test]
fn small_batches_do_not_take_the_lock_of_the_journal() {
    let disk = SimDisk::new();
    disk.set_directory_delay(Path::new(LOG_DIR), Duration::from_millis(1));
    let outcome = sim::run(&disk, SimConfig::new(1), async {
        let directory = LogDirectory::open(Path::new(LOG_DIR)).unwrap();
        let shards = Vec::from_iter((0..16).map(|_| shard(&directory, 16, lazy_journal())));
        let mut logs = Vec::new();
        for (index, shard) in shards.iter().enumerate() {
            logs.push(open(shard, &format!("t{index}")).await);
        }
        let producers = logs.iter().cycle().take(256).map(async |log| {
            for _ in 0..10 {
                reactor::sleep(Duration::from_micros(reactor::random_u64() % 200)).await;
                produce(log, batch(1, 100, None)).await;
            }
        });
        let locks = || shards[0].metrics().unwrap().locks;
        let before = locks();
        reactor::join_all(producers).await;
        locks() - before
    });
    let Ok(Outcome::Done(locks)) = outcome else {
        panic!("the machine has halted");
    };
    assert!(locks <= 2_560 / 8, "{locks} locks for 2,560 batches");
}

/// Breaks in production: a shard waits for a lock of the file system or for a page, and the producers of all other shards wait with it.
#[test]
pub fn a_blocked_shard_stops_no_commit_of_another() {
    let temp = Directory::new();
    let directory = LogDirectory::open(temp.path()).unwrap();
    let ((has_blocked, blocked), (release, released)) = (mpsc::channel(), mpsc::channel::<()>());
    let own = directory.clone();
    let other = std::thread::spawn(move || {
        run(async {
            // This shard opens the journal. It blocks with a frame on its way, and with all slots for writes to segments.
            let shard = shard(&own, 2, small_journal());
            let mut logs = Vec::new();
            for index in 0..30 {
                logs.push(open(&shard, &format!("blocked{index}")).await);
            }
            let commits = logs.iter().enumerate().map(|(index, log)| {
                let value_bytes = if index == 0 { 100 } else { 10_000 };
                log.commit(append(log, batch(1, value_bytes, None)).commit_offset())
            });
            let commits: Vec<_> = commits.collect();
            reactor::yield_now().await;
            has_blocked.send(()).unwrap();
            released.recv().unwrap_err();
            reactor::join_all(commits)
                .await
                .into_iter()
                .for_each(Result::unwrap);
        });
    });
    blocked.recv().unwrap();
    let is_planted = planted::is(Bug::BlockedShardKeepsSlots) || planted::is(Bug::BlockedShardFillsJournal);
    let hang_after = Duration::from_secs(if is_planted { 2 } else { 600 });
    let has_ended = run(async {
        let log = open(&shard(&directory, 2, small_journal()), "t").await;
        // Each takes a block of the journal, so they need the whole ring twice.
        for _ in 0..200 {
            if reactor::timeout(hang_after, produce(&log, batch(1, 3_000, None)))
                .await
                .is_err()
            {
                return false;
            }
        }
        true
    });
    drop(release);
    other.join().unwrap();
    assert!(has_ended, "a commit waits for another shard");
}

/// Breaks in production: during a stop, a coordinator of one shard still writes when another shard has closed.
#[test]
pub fn the_journal_serves_its_last_shard_and_closes_with_it() {
    let outcome = sim::run(&SimDisk::new(), SimConfig::new(1), async {
        let directory = LogDirectory::open(Path::new(LOG_DIR)).unwrap();
        let (first, last) = (
            shard(&directory, 2, lazy_journal()),
            shard(&directory, 2, lazy_journal()),
        );
        let (early, late) = (open(&first, "early").await, open(&last, "late").await);
        produce(&early, batch(1, 100, None)).await;
        early.close().await.unwrap();
        first.close().await.unwrap();
        // The time is simulated.
        let produced = reactor::timeout(Duration::from_secs(60), produce(&late, batch(1, 100, None))).await;
        assert!(produced.is_ok(), "a commit waits for another shard");
        late.close().await.unwrap();
        last.close().await.unwrap();
        replay(Path::new(LOG_DIR), |_| None).unwrap().frames
    });
    assert_eq!(outcome.unwrap(), Outcome::Done(0));
}

/// Breaks in production: after a crash and a short run, the next start trusts the torn end of a log that this run has not opened.
#[test]
fn a_stop_is_clean_only_if_every_log_was_recovered() {
    let disk = SimDisk::new();
    let finds_clean = |topics: &[&str], stops: bool| {
        let life = async {
            let directory = LogDirectory::open(Path::new(LOG_DIR)).unwrap();
            let shard = shard(&directory, 1, lazy_journal());
            let logs = reactor::join_all(topics.iter().map(|topic| open(&shard, topic))).await;
            assert!(!stops || shard.stop(&logs).await.is_ok());
            directory.files().was_clean()
        };
        sim::run(&disk, SimConfig::new(1), life).unwrap() == Outcome::Done(true)
    };
    assert!(!finds_clean(&["a", "b"], false) && !finds_clean(&["a"], true));
    assert!(!finds_clean(&["a", "b"], true), "b was not recovered");
    assert!(finds_clean(&["a"], true) && finds_clean(&[], true));
}

/// Breaks in production: a shard gets its first partition during a checkpoint, which then frees that shard's frames.
#[test]
pub fn a_shard_that_joins_during_a_checkpoint_keeps_its_frames() {
    let log_in = async |topic: &str, journal: Option<&Journal>| {
        let dir = Path::new(LOG_DIR).join(format!("{topic}-0"));
        let opened = Log::open(&dir, Rc::new(config()), OpenState::default(), journal).await;
        opened.unwrap().0
    };
    for seed in 0..16 {
        let disk = SimDisk::new();
        let uneven = SimConfig {
            latency: Latency {
                slow_ppm: 300_000,
                ..Latency::default()
            },
            ..SimConfig::new(seed)
        };
        let outcome = sim::run(&disk, uneven, async {
            let mut files = engine::directory::DataDirectory::open(Path::new(LOG_DIR)).unwrap();
            for topic in ["early", "late"] {
                let name = TopicPartition::new(topic, PartitionId(0));
                files.create_partition(&name, topic_id(topic)).unwrap();
            }
            let first = Journal::open(Path::new(LOG_DIR), lazy_journal()).await.unwrap();
            let (early, late) = (log_in("early", Some(&first)).await, log_in("late", None).await);
            produce(&early, batch(1, 100, None)).await;
            let waiter = first.clone();
            let checkpoint = reactor::spawn(async move { waiter.checkpoint().await });
            reactor::sleep(Duration::from_micros(1)).await;
            late.attach_journal(&Journal::join(first.ring(), RecordCache::default()).unwrap());
            produce(&late, batch(1, 100, None)).await;
            checkpoint.await;
            // This frame tells the start where to begin.
            produce(&early, batch(1, 100, None)).await;
            disk.halt(Halt::PowerCut);
        });
        assert_eq!(outcome.unwrap(), Outcome::PowerCut);
        let end = sim::run(&disk, SimConfig::new(seed + 100), async {
            let owner = |key: TopicIdPartition| {
                (key == partition("late")).then(|| Owner {
                    topic: "late".to_owned(),
                    state: OpenState::default(),
                    is_compacted: false,
                    is_away: false,
                })
            };
            replay(Path::new(LOG_DIR), owner).unwrap();
            log_in("late", None).await.end_offset()
        });
        assert_eq!(
            end.unwrap(),
            Outcome::Done(Offset(1)),
            "seed {seed}: acknowledged records are lost"
        );
    }
}
