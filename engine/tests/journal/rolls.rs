//! Many logs that fill their segments at the same time.

use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use engine::format::partition_metadata;
use engine::journal::Journal;
use engine::log::{Log, LogConfig};
use engine::recovery::OpenState;
use reactor::disk;
use reactor::sim::{Outcome, SimConfig, SimDisk, run};

use super::support::{append, batch, config, lazy_journal, topic_id};

/// Logs whose segments hold eight batches of `batch(1, 1000, None)`, and have them.
async fn full_logs(count: usize) -> Vec<Log> {
    let journal = Journal::open(Path::new("/"), lazy_journal()).await.unwrap();
    let config = Rc::new(LogConfig {
        segment_bytes: 8 * batch(1, 1000, None).len() as u32,
        ..config()
    });
    let mut logs = Vec::new();
    for number in 0..count {
        let dir = Path::new("/").join(format!("t-{number}"));
        disk::create_dir_all(&dir).unwrap();
        let metadata = partition_metadata::encode(topic_id("t"));
        disk::write_atomic(&dir.join("partition.metadata"), metadata.as_bytes()).unwrap();
        let opened = Log::open(&dir, config.clone(), OpenState::default(), Some(&journal));
        logs.push(opened.await.unwrap().0);
    }
    for log in logs.iter().cycle().take(8 * count) {
        append(log, batch(1, 1000, None));
    }
    logs
}

/// Appends a batch to each log. Returns how many have a second segment then.
fn rolled_after(logs: &[Log], value_bytes: usize) -> usize {
    for log in logs {
        append(log, batch(1, value_bytes, None));
    }
    logs.iter().filter(|log| log.segment_count() == 2).count()
}

#[test]
fn many_logs_roll_in_turns_and_few_at_once() {
    // Otherwise producers that go round the partitions wait for the files of all of them.
    let outcome = run(&SimDisk::new(), SimConfig::new(1), async {
        let logs = full_logs(20).await;
        let first = rolled_after(&logs, 100);
        reactor::sleep(Duration::from_millis(5)).await;
        // The last batch would take the segments more than an eighth beyond their size.
        [first, rolled_after(&logs, 100), rolled_after(&logs, 1000)]
    });
    assert_eq!(outcome.unwrap(), Outcome::Done([1, 2, 20]));
    let outcome = run(&SimDisk::new(), SimConfig::new(1), async {
        rolled_after(&full_logs(16).await, 100)
    });
    assert_eq!(outcome.unwrap(), Outcome::Done(16));
}
