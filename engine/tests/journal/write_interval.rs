//! While processor time is short, small writes of the journal start at intervals, but only if they gain from it.

use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use engine::format::partition_metadata;
use engine::journal::{Journal, JournalConfig};
use engine::log::Log;
use engine::recovery::OpenState;
use reactor::disk;
use reactor::sim::{Outcome, SimConfig, SimDisk, run};

use super::support::*;

const INTERVAL: Duration = Duration::from_millis(10);

/// Runs on a simulated machine, whose clock advances only while it waits.
fn simulated<T>(main: impl Future<Output = T>) -> T {
    match run(&SimDisk::new(), SimConfig::new(1), main) {
        Ok(Outcome::Done(result)) => result,
        _ => panic!("the machine has halted"),
    }
}

async fn log(topic: &str, journal: &Journal) -> Log {
    let dir = Path::new("/logs").join(format!("{topic}-0"));
    disk::create_dir_all(&dir).expect("a directory");
    let metadata = partition_metadata::encode(topic_id(topic));
    disk::write_atomic(&dir.join("partition.metadata"), metadata.as_bytes()).expect("a topic id");
    let opened = Log::open(&dir, Rc::new(config()), OpenState::default(), Some(journal)).await;
    opened.expect("the log opens").0
}

async fn journal() -> Journal {
    let config = JournalConfig {
        write_interval_us: std::sync::Arc::new((INTERVAL.as_micros() as u64).into()),
        ..small_journal()
    };
    disk::create_dir_all(Path::new("/logs")).expect("a directory");
    Journal::open(Path::new("/logs"), config)
        .await
        .expect("a journal")
}

async fn produce_one_by_one(log: &Log, count: usize) {
    for _ in 0..count {
        produce(log, batch(1, 100, None)).await;
    }
}

/// Breaks in production: an application that waits for each record becomes slower on a busy machine, and nobody gains.
#[test]
fn a_producer_that_is_alone_does_not_wait() {
    let took = simulated(async {
        let journal = journal().await;
        let log = log("alone", &journal).await;
        let began = reactor::now();
        produce_one_by_one(&log, 50).await;
        reactor::now().saturating_since(began)
    });
    assert!(took < INTERVAL * 5, "{took:?}");
}

/// Breaks in production: a small container uses up its processor quota with writes of one record each, and stands still.
#[test]
fn producers_in_company_share_writes() {
    let writes = simulated(async {
        let journal = journal().await;
        let log = log("shared", &journal).await;
        let producer = |_| {
            let log = log.clone();
            reactor::spawn(async move { produce_one_by_one(&log, 20).await })
        };
        let producers: Vec<_> = (0..8).map(producer).collect();
        for producer in producers {
            producer.outcome().await.expect("no panic");
        }
        journal.metrics().writes
    });
    assert!(writes < 40, "{writes} writes for 160 batches of 8 producers");
}
