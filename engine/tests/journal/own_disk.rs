//! A journal on its own disk, through the engine's front door.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use engine::directory::DirectoryError;
use engine::journal::{JOURNAL_DIR, JournalConfig, external_dir};
use engine::log::{Log, RecordCache};
use engine::{LogDirectory, ShardLogs};
use types::{Offset, PartitionId, TopicPartition};

use super::support::{Directory, batch, config, copy_dir, lazy_journal, produce, run, topic_id};

/// Opens the topic `t`, with the journal in `journal_disk`.
async fn start(log_dir: &Path, journal_disk: Option<&Path>) -> Result<(ShardLogs, Log), DirectoryError> {
    let directory = LogDirectory::open(log_dir)?;
    let journal = JournalConfig {
        external_dir: journal_disk.map(Path::to_owned),
        ..lazy_journal()
    };
    let partition = TopicPartition::new("t", PartitionId(0));
    let state = directory.found_state(&partition);
    let logs = ShardLogs::new(directory, journal, RecordCache::default());
    let opened = logs
        .open(&partition, topic_id("t"), Rc::new(config()), state)
        .await;
    Ok((logs, opened.unwrap().0))
}

/// A broker after a power cut. Its segment has the first two records, and only its journal has the third.
struct Crashed {
    log_dir: Directory,
    journal_disk: Directory,
    journal: PathBuf,
    /// The journal as it was after the first record.
    snapshot: Directory,
}

fn crash() -> Crashed {
    let (live, journal_disk, snapshot) = (Directory::new(), Directory::new(), Directory::new());
    let (log_dir, journal) = run(async {
        let (logs, log) = start(live.path(), Some(journal_disk.path())).await.unwrap();
        let journal = external_dir(live.path()).unwrap().expect("a link");
        produce(&log, batch(1, 100, None)).await;
        copy_dir(&journal, snapshot.path());
        produce(&log, batch(1, 100, None)).await;
        logs.checkpoint().await;
        let log_dir = live.crash();
        produce(&log, batch(1, 100, None)).await;
        // The original still runs, and the start of a copy must not take its journal.
        let error = LogDirectory::open(log_dir.path()).unwrap_err().to_string();
        assert!(error.contains("another broker may be using"), "{error}");
        (log_dir, journal)
    });
    Crashed {
        log_dir,
        journal_disk,
        journal,
        snapshot,
    }
}

fn is_empty(dir: &Path) -> bool {
    std::fs::read_dir(dir).unwrap().next().is_none()
}

/// Breaks in production: an operator sets or removes the property after a crash, or old journals fill their disk.
#[test]
fn the_link_decides_what_is_replayed_and_no_journal_stays_behind() {
    for keeps_property in [true, false] {
        let crashed = crash();
        let journal_disk = Some(crashed.journal_disk.path()).filter(|_| keeps_property);
        run(async {
            let (logs, log) = start(crashed.log_dir.path(), journal_disk).await.unwrap();
            assert_eq!(log.end_offset(), Offset(3));
            assert!(!crashed.journal.exists());
            assert_eq!(is_empty(crashed.journal_disk.path()), !keeps_property);
            log.close().await.unwrap();
            logs.close().await.unwrap();
        });
        assert!(is_empty(crashed.journal_disk.path()));
        assert_eq!(external_dir(crashed.log_dir.path()).unwrap(), None);
    }
}

/// Breaks in production: the journal's volume is not mounted, is that of another broker, or was restored from a snapshot. The broker
/// starts without its last acknowledged records.
#[test]
pub fn a_start_refuses_a_journal_that_is_not_the_last_one() {
    let other = crash();
    for problem in [
        "is missing",
        "is an outdated copy",
        "is another journal",
        "has lost its files",
    ] {
        let crashed = crash();
        let (log_dir, journal, real) = (crashed.log_dir.path(), &crashed.journal, Directory::new());
        copy_dir(journal, real.path());
        std::fs::remove_dir_all(journal).unwrap();
        match problem {
            "is an outdated copy" => copy_dir(crashed.snapshot.path(), journal),
            "is another journal" => copy_dir(&other.journal, journal),
            "has lost its files" => {
                std::fs::create_dir(journal).unwrap();
                std::fs::copy(real.path().join("progress"), journal.join("progress")).unwrap();
            }
            _ => {}
        }
        let Err(error) = LogDirectory::open(log_dir) else {
            panic!("the journal {problem}: acknowledged records are lost");
        };
        assert!(error.to_string().contains(problem), "{error}");
        copy_dir(real.path(), journal);
        let end = run(async { start(log_dir, None).await.unwrap().1.end_offset() });
        assert_eq!(end, Offset(3), "{problem}");
    }
}

/// Breaks in production: a broker whose journal's disk is gone never starts again, or its replicas count as complete.
#[test]
fn an_operator_can_give_up_a_lost_journal() {
    let crashed = crash();
    let log_dir = crashed.log_dir.path();
    std::fs::remove_dir_all(&crashed.journal).unwrap();
    let marker = log_dir.join(JOURNAL_DIR).join("external/lost");
    let error = LogDirectory::open(log_dir).unwrap_err().to_string();
    assert!(
        error.ends_with(&format!("create the file {}", marker.display())),
        "{error}"
    );
    std::fs::write(&marker, "").unwrap();
    assert!(
        LogDirectory::open(log_dir)
            .unwrap()
            .pending_replay()
            .has_lost_frames()
    );
    assert!(!marker.exists(), "the next loss would be given up, too");
    let end = run(async { start(log_dir, None).await.unwrap().1.end_offset() });
    assert_eq!(end, Offset(2));
}
