//! A disk that answers any number of writes after the same long time. The clock is simulated.

use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use engine::cache::RecordCache;
use engine::journal::JournalConfig;
use engine::log::{Log, LogConfig};
use engine::recovery::OpenState;
use engine::{LogDirectory, ShardLogs};
use reactor::sim::{self, Latency, Outcome, SimConfig, SimDisk};
use types::{PartitionId, TopicPartition};

use crate::support::{append, batch, produce, topic_id};

const LOG_DIR: &str = "/logs";
const ROUND_TRIP: Duration = Duration::from_millis(50);

fn with_logs<T>(
    count: usize,
    journal: JournalConfig,
    main: impl AsyncFnOnce(&ShardLogs, Vec<Log>) -> T,
) -> T {
    let (disk, mut machine) = (SimDisk::new(), SimConfig::new(1));
    machine.latency = Latency {
        min_ns: 1_000,
        max_ns: 2_000,
        slow_ppm: 0,
        slow_ns: 0,
    };
    let outcome = sim::run(&disk, machine, async {
        let directory = LogDirectory::open(Path::new(LOG_DIR)).unwrap();
        let (shard, mut logs) = (
            ShardLogs::new(directory, journal, RecordCache::default()),
            Vec::new(),
        );
        for index in 0..count {
            let topic = format!("t{index}");
            let name = TopicPartition::new(&*topic, PartitionId(0));
            let opened = shard.open(
                &name,
                topic_id(&topic),
                Rc::new(LogConfig::default()),
                OpenState::default(),
            );
            logs.push(opened.await.unwrap().0);
        }
        disk.set_directory_delay(Path::new(LOG_DIR), ROUND_TRIP);
        main(&shard, logs).await
    });
    let Ok(Outcome::Done(result)) = outcome else {
        panic!("the machine has halted");
    };
    result
}

/// Each log gets its next batch when the last one is durable. Returns the batches that became durable for each log and round trip.
async fn batches_per_round_trip(logs: &[Log], batch_bytes: usize, round_trips: u32) -> f64 {
    let end = reactor::now() + ROUND_TRIP * round_trips;
    let producers = logs.iter().map(async |log| {
        let mut count = 0;
        while reactor::now() < end {
            produce(log, batch(1, batch_bytes, None)).await;
            count += 1;
        }
        count
    });
    let count: u32 = reactor::join_all(producers).await.into_iter().sum();
    f64::from(count) / logs.len() as f64 / f64::from(round_trips)
}

/// Breaks in production: a network disk is idle, because only twenty logs write at a time.
#[test]
fn all_logs_write_at_once() {
    let journal = JournalConfig {
        segment_min_batch_bytes: 2 << 10,
        direct_write_min_bytes: 2 << 10,
        ..JournalConfig::default()
    };
    let rate = with_logs(80, journal, async |_, logs| {
        batches_per_round_trip(&logs, 2 << 10, 30).await;
        batches_per_round_trip(&logs, 2 << 10, 20).await
    });
    assert!(rate > 0.45, "{rate}: a write and a sync take two round trips");
}

/// Breaks in production: a producer that raises its batch size gets a fraction of its throughput.
#[test]
fn large_batches_take_the_journal_if_it_is_quicker() {
    let (rate, entry_count) = with_logs(18, JournalConfig::default(), async |shard, logs| {
        batches_per_round_trip(&logs, 33 << 10, 36).await;
        let rate = batches_per_round_trip(&logs, 33 << 10, 12).await;
        (rate, shard.metrics().unwrap().entries)
    });
    assert!(rate > 0.9, "{rate} with {entry_count} entries in the journal");
}

/// Breaks in production: a producer that waits for no answer fills the memory, and a quiet one waits behind it.
#[test]
fn a_flood_waits_before_its_appends() {
    with_logs(2, JournalConfig::default(), async |_, logs| {
        let (flooded, quiet, mut commits) = (&logs[0], &logs[1], Vec::new());
        let mut most = 0;
        for _ in 0..500 {
            let batch = batch(1, 100 << 10, None);
            let backlog = flooded.admitted(1, batch.len()).await;
            let committed = flooded.commit(append(flooded, batch).commit_offset());
            commits.push(reactor::spawn(
                async move { committed.await.map(|()| drop(backlog)) },
            ));
            most = most.max(flooded.end_offset().0 - flooded.committed_offset().0);
            let before = reactor::now();
            drop(quiet.admitted(2, 100).await);
            assert_eq!(reactor::now(), before);
        }
        assert!(most * (100 << 10) < 25 << 20, "{most} batches were not durable");
    });
}
