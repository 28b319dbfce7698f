//! Many logs close with the fsyncs of one checkpoint.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use engine::format::partition_metadata;
use engine::journal::{Journal, JournalConfig};
use engine::log::Log;
use engine::recovery::OpenState;
use reactor::disk;
use reactor::sim::{Outcome, SimConfig, SimDisk, run};

use super::support::{batch, config, produce, topic_id};

const LOG_DIR: &str = "/data";
const LOG_COUNT: usize = 40;

type KeptFile = (PathBuf, Option<Vec<u8>>);

fn dir(number: usize) -> PathBuf {
    Path::new(LOG_DIR).join(format!("t{number}-0"))
}

async fn log_with_producer(number: usize, journal: &Journal) -> Log {
    let dir = dir(number);
    disk::create_dir_all(&dir).unwrap();
    let metadata = partition_metadata::encode(topic_id(&format!("t{number}")));
    disk::write_atomic(&dir.join("partition.metadata"), metadata.as_bytes()).unwrap();
    dir.ancestors().for_each(|dir| disk::sync_dir(dir).unwrap());
    let opened = Log::open(&dir, Rc::new(config()), OpenState::default(), Some(journal)).await;
    let (log, _) = opened.unwrap();
    produce(&log, batch(1, 100, Some((7, 0)))).await;
    log
}

/// The files that a power cut would leave in each log, with their bytes, and the number of writes and fsyncs of the last step.
fn close_all(is_prepared: bool) -> (Vec<KeptFile>, u64) {
    let machine = SimDisk::new();
    let outcome = run(&machine, SimConfig::new(1), async {
        disk::create_dir_all(Path::new(LOG_DIR)).unwrap();
        let journal = Journal::open(Path::new(LOG_DIR), JournalConfig::default())
            .await
            .unwrap();
        let mut logs = Vec::new();
        for number in 0..LOG_COUNT {
            logs.push(log_with_producer(number, &journal).await);
        }
        if is_prepared {
            for log in &logs {
                log.prepare_close().await;
            }
            journal.checkpoint().await;
        }
        // A log that changes after the checkpoint must write its files again.
        produce(&logs[0], batch(1, 100, Some((7, 1)))).await;
        let before = machine.operations();
        for log in &logs {
            log.close().await.unwrap();
        }
        machine.operations() - before
    });
    let Ok(Outcome::Done(operation_count)) = outcome else {
        panic!("the machine has halted");
    };
    let paths = (0..LOG_COUNT).map(dir).flat_map(|dir| {
        let names = machine.durable_names(&dir).into_iter();
        names.map(move |name| dir.join(name))
    });
    (
        paths.map(|path| (path.clone(), machine.durable(&path))).collect(),
        operation_count,
    )
}

/// Breaks in production: a broker with thousands of open logs outlasts its grace period, or a clean stop lacks a file after a power cut.
#[test]
fn prepared_logs_leave_the_same_files_without_fsyncs_of_their_own() {
    let ((alone, alone_count), (mut together, together_count)) = (close_all(false), close_all(true));
    let outdated = dir(0).join("00000000000000000001.snapshot");
    together.retain(|(path, _)| *path != outdated);
    assert_eq!(together, alone);
    assert!(alone_count > 8 * LOG_COUNT as u64, "{alone_count}");
    assert!(together_count < 2 * LOG_COUNT as u64, "{together_count}");
}
