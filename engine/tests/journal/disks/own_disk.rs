//! A journal on its own disk, through the engine's front door.

use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use engine::cache::RecordCache;
use engine::directory::{DirectoryError, JournalDisk};
use engine::journal::{JOURNAL_DIR, JournalConfig, JournalPaths, Orphan, format, ring_dir};
use engine::log::Log;
use engine::recovery::OpenState;
use engine::{LogDirectory, ShardLogs};
use types::{PartitionId, TopicPartition};

use crate::support::{Directory, batch, config, copy_dir, lazy_journal, partition, produce, run, topic_id};

fn open(log_dir: &Path, root: Option<&Path>) -> Result<Arc<LogDirectory>, DirectoryError> {
    let disk = root.map(|root| JournalDisk {
        root: root.to_owned(),
        is_read_only: false,
    });
    LogDirectory::open_with(log_dir, disk)
}

/// Opens the topic `t`, with the journal in `root`.
async fn start(log_dir: &Path, root: Option<&Path>) -> (ShardLogs, Log) {
    let directory = open(log_dir, root).unwrap();
    let journal = JournalConfig {
        external_dir: root.map(Path::to_owned),
        file_bytes: 64 << 10,
        files_max: 8,
        ..lazy_journal()
    };
    let partition = TopicPartition::new("t", PartitionId(0));
    let state = directory.found_state(&partition, topic_id("t"));
    let logs = ShardLogs::new(directory, journal, RecordCache::default());
    let opened = logs
        .open(&partition, topic_id("t"), Rc::new(config()), state)
        .await;
    (logs, opened.unwrap().0)
}

/// Starts and stops, and returns the end of the log.
fn end_after_start(log_dir: &Path, root: Option<&Path>) -> i64 {
    run(async {
        let (logs, log) = start(log_dir, root).await;
        let end = log.end_offset().0;
        log.close().await.unwrap();
        logs.close().await.unwrap();
        end
    })
}

fn has_lost_frames(log_dir: &Path) -> bool {
    open(log_dir, None).unwrap().pending_replay().has_lost_frames()
}

/// A broker after a power cut. Its segment has the first two records, and only its journal has the others.
struct Crashed {
    home: Directory,
    log_dir: PathBuf,
    root: PathBuf,
    journal: PathBuf,
}

fn crash() -> Crashed {
    crash_after(3, true)
}

/// `snapshot` in its home is the journal as it was after the first record.
fn crash_after(record_count: usize, is_external: bool) -> Crashed {
    let home = Directory::new();
    let [log_dir, root, snapshot, synced] =
        ["data", "journals", "snapshot", "synced"].map(|name| home.path().join(name));
    fs::create_dir(&root).unwrap();
    let journal = run(async {
        let (logs, log) = start(&log_dir, is_external.then_some(&root)).await;
        let external = JournalPaths::from(&*log_dir).external_dir().unwrap();
        let journal = external.unwrap_or(ring_dir(&log_dir));
        produce(&log, batch(1, 100, None)).await;
        copy_dir(&journal, &snapshot);
        produce(&log, batch(1, 100, None)).await;
        logs.checkpoint().await;
        copy_dir(&log_dir.join("t-0"), &synced);
        for _ in 2..record_count {
            produce(&log, batch(1, 100, None)).await;
        }
        journal
    });
    fs::remove_dir_all(log_dir.join("t-0")).unwrap();
    fs::rename(synced, log_dir.join("t-0")).unwrap();
    Crashed {
        home,
        log_dir,
        root,
        journal,
    }
}

impl Crashed {
    fn copy(&self, dir: &Path, name: &str) -> PathBuf {
        let to = self.home.path().join(name);
        copy_dir(dir, &to);
        to
    }

    fn rename(&self, dir: &Path, name: &str) -> PathBuf {
        let to = self.home.path().join(name);
        fs::rename(dir, &to).unwrap();
        to
    }

    fn lost(&self) -> PathBuf {
        self.log_dir.join(JOURNAL_DIR).join("external/lost")
    }

    fn orphans(&self, log_dirs: &[&Path]) -> Vec<Orphan> {
        Orphan::list(&self.root, log_dirs).unwrap()
    }
}

fn is_empty(dir: &Path) -> bool {
    fs::read_dir(dir).unwrap().next().is_none()
}

/// Breaks in production: an operator sets or removes the property after a crash, or old journals fill their disk.
#[test]
fn the_link_decides_what_is_replayed_and_no_journal_stays_behind() {
    for keeps_property in [true, false] {
        let crashed = crash();
        assert_eq!(
            end_after_start(&crashed.log_dir, keeps_property.then_some(&crashed.root)),
            3
        );
        assert!(is_empty(&crashed.root));
        assert_eq!(
            JournalPaths::from(&*crashed.log_dir).external_dir().unwrap(),
            None
        );
    }
}

/// Breaks in production: the disks of a dead machine return at other mount points, and the broker advises giving up its journal.
#[test]
fn a_journal_is_found_by_its_id_at_another_path() {
    for (log_dir, root) in [("data", "moved"), ("moved", "journals"), ("moved", "moved too")] {
        for is_of_release_0_6 in [false, true] {
            let crashed = crash();
            if is_of_release_0_6 {
                fs::remove_file(crashed.journal.join("origin")).unwrap();
            }
            let (log_dir, root) = (
                crashed.rename(&crashed.log_dir, log_dir),
                crashed.rename(&crashed.root, root),
            );
            assert_eq!(end_after_start(&log_dir, Some(&root)), 3);
            assert!(is_empty(&root));
        }
    }
}

/// Breaks in production: an operator copies the journals to a new disk while the broker runs, the broker is killed, and its next start
/// takes the copy.
#[test]
fn an_earlier_copy_does_not_hide_the_journal() {
    for problem in ["lacks the last frame", "is outdated", "is empty"] {
        for may_lose in [false, true] {
            let crashed = crash();
            let root = crashed.home.path().join("new disk");
            let copy = root.join(crashed.journal.file_name().unwrap());
            match problem {
                "is empty" => fs::create_dir_all(&copy).unwrap(),
                _ => copy_dir(&crashed.home.path().join("snapshot"), &copy),
            }
            if problem == "lacks the last frame" {
                fs::copy(crashed.journal.join("progress"), copy.join("progress")).unwrap();
            }
            if may_lose {
                fs::write(crashed.lost(), "").unwrap();
            }
            assert_eq!(end_after_start(&crashed.log_dir, Some(&root)), 3, "{problem}");
        }
    }
}

/// Breaks in production: an operator tries the start on a copy first, and the original loses its acknowledged records.
#[test]
fn a_start_on_a_copy_leaves_the_journal_of_the_original() {
    for setting in ["a copy", "the original's", "unset"] {
        for is_original_aside in [false, true] {
            let crashed = crash();
            let (original, trial) = match is_original_aside {
                true => (crashed.rename(&crashed.log_dir, "aside"), "data"),
                false => (crashed.log_dir.clone(), "trial"),
            };
            let (trial, copied) = (
                crashed.copy(&original, trial),
                crashed.copy(&crashed.root, "copied"),
            );
            let root = match setting {
                "a copy" => Some(&*copied),
                "the original's" => Some(&*crashed.root),
                _ => None,
            };
            assert_eq!(end_after_start(&trial, root), 3);
            assert_eq!(is_empty(&copied), setting == "a copy");
            assert!(crashed.orphans(&[&trial]).iter().all(|orphan| !orphan.is_left));
            assert_eq!(end_after_start(&original, Some(&crashed.root)), 3, "{setting}");
            assert!(is_empty(&crashed.root));
        }
    }
}

/// Breaks in production: a broker starts on a snapshot of the volume, which has the original's path and inodes, and deletes the journal
/// that the original needs.
#[test]
fn a_start_on_an_older_snapshot_leaves_the_journal_of_the_original() {
    for is_topic_busy in [true, false] {
        let home = Directory::new();
        let [log_dir, root, snapshot, original] =
            ["data", "journals", "snapshot", "original"].map(|name| home.path().join(name));
        fs::create_dir(&root).unwrap();
        let end = run(async {
            let (logs, log) = start(&log_dir, Some(&root)).await;
            copy_dir(&log_dir, &snapshot);
            // A busy topic shows that the snapshot lacks records. Otherwise only the count of checkpoints does.
            for _ in 0..if is_topic_busy { 1 } else { 2 } {
                produce(&log, batch(1, 100, None)).await;
                logs.checkpoint().await;
            }
            let other = TopicPartition::new("created later", PartitionId(0));
            let opened = logs.open(&other, topic_id("u"), Rc::new(config()), OpenState::default());
            let other = opened.await.unwrap().0;
            produce(if is_topic_busy { &log } else { &other }, batch(1, 100, None)).await;
            log.end_offset().0
        });
        fs::rename(&log_dir, &original).unwrap();
        fs::rename(&snapshot, &log_dir).unwrap();
        let location = Path::new(JOURNAL_DIR).join("external/location");
        fs::remove_file(log_dir.join(&location)).unwrap();
        fs::hard_link(original.join(&location), log_dir.join(&location)).unwrap();

        drop(open(&log_dir, Some(&root)).unwrap());
        assert!(!is_empty(&root), "{is_topic_busy}");
        assert_eq!(end_after_start(&original, Some(&root)), end);
        assert!(is_empty(&root));
    }
}

/// Breaks in production: a copy replays a journal that its original is overwriting, or can never start beside it.
#[test]
fn the_journal_of_a_running_original_is_not_replayed() {
    let (live, root) = (Directory::new(), Directory::new());
    run(async {
        let (_logs, log) = start(live.path(), Some(root.path())).await;
        produce(&log, batch(1, 100, None)).await;
        let copy = live.crash();
        let error = open(copy.path(), None).unwrap_err().to_string();
        assert!(error.contains("another broker may be using"), "{error}");
        fs::write(copy.path().join(JOURNAL_DIR).join("external/lost"), "").unwrap();
        assert!(has_lost_frames(copy.path()) && !is_empty(root.path()));
    });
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
        let (log_dir, journal) = (&crashed.log_dir, &crashed.journal);
        let real = crashed.rename(journal, "real");
        match problem {
            "is an outdated copy" => copy_dir(&crashed.home.path().join("snapshot"), journal),
            "is another journal" => copy_dir(&other.journal, journal),
            "has lost its files" => {
                fs::create_dir(journal).unwrap();
                fs::copy(real.join("progress"), journal.join("progress")).unwrap();
            }
            _ => {}
        }
        let Err(error) = open(log_dir, None) else {
            panic!("the journal {problem}: acknowledged records are lost");
        };
        assert!(error.to_string().contains(problem), "{error}");
        copy_dir(&real, journal);
        assert_eq!(end_after_start(log_dir, None), 3, "{problem}");
    }
}

/// Breaks in production: a restore or a file system check drops a file, and a replica without its last records counts as complete.
#[test]
fn a_journal_without_its_newest_file_is_not_whole() {
    for is_external in [true, false] {
        // Each record takes a block, so the last ones are in the second file.
        let crashed = crash_after(20, is_external);
        fs::remove_file(crashed.journal.join(format::file_name(1))).unwrap();
        if is_external {
            let error = open(&crashed.log_dir, None).unwrap_err().to_string();
            assert!(error.contains("has lost some of its files"), "{error}");
            fs::write(crashed.lost(), "").unwrap();
        }
        assert!(has_lost_frames(&crashed.log_dir));
        assert!(!has_lost_frames(&crashed.log_dir), "the loss is reported again");
        assert!(
            (3..20).contains(&end_after_start(&crashed.log_dir, None)),
            "the first file is replayed"
        );
        assert!(crashed.journal.join(format::file_name(0)).exists());
    }
}

/// Breaks in production: after a rollback and another upgrade, all replicas of a crashed broker count as damaged.
#[test]
fn the_file_list_of_another_journal_is_ignored() {
    let (crashed, earlier) = (crash_after(3, false), crash_after(20, false));
    fs::copy(earlier.journal.join("files"), crashed.journal.join("files")).unwrap();
    assert!(!has_lost_frames(&crashed.log_dir));
}

/// Breaks in production: a broker whose journal's disk is gone never starts again, or its replicas count as complete.
#[test]
fn an_operator_can_give_up_a_lost_journal() {
    for is_damaged in [false, true] {
        let crashed = crash();
        let (log_dir, marker) = (&crashed.log_dir, crashed.lost());
        let away = crashed.rename(&crashed.journal, "away");
        let error = open(log_dir, None).unwrap_err().to_string();
        assert!(
            error.ends_with(&format!("create the file {}", marker.display())),
            "{error}"
        );
        if is_damaged {
            let file = away.join(format::file_name(0));
            fs::write(&file, [&[0; 8], &fs::read(&file).unwrap()[8..]].concat()).unwrap();
            fs::rename(&away, &crashed.journal).unwrap();
        }
        fs::write(&marker, "").unwrap();
        assert!(has_lost_frames(log_dir));
        assert!(!marker.exists(), "the next loss would be given up, too");
        assert_eq!(end_after_start(log_dir, None), 2);
        if !is_damaged {
            fs::rename(&away, &crashed.journal).unwrap();
        }
        assert!(
            crashed.orphans(&[log_dir])[0].is_left,
            "its deleted records would stay for ever"
        );
    }
}

/// Breaks in production: the disk returns after an operator has created the file `lost`, and its acknowledged records are deleted.
#[test]
fn the_file_lost_gives_up_no_intact_journal() {
    let crashed = crash();
    fs::write(crashed.lost(), "").unwrap();
    assert!(!has_lost_frames(&crashed.log_dir));
    assert!(is_empty(&crashed.root) && !crashed.lost().exists());
    assert_eq!(end_after_start(&crashed.log_dir, None), 3);
}

/// Breaks in production: the kernel has made the journal's failing disk read-only, and its records cannot be rescued.
#[test]
fn a_journal_that_cannot_be_locked_is_replayed_and_left() {
    let crashed = crash();
    let lock = crashed.journal.join(".lock");
    fs::remove_file(&lock).unwrap();
    fs::create_dir(&lock).unwrap();
    assert_eq!(end_after_start(&crashed.log_dir, None), 3);
    assert!(crashed.orphans(&[&crashed.log_dir])[0].is_left);
}

/// Breaks in production: the journal of a directory that is only left out is erased, or a directory that returns stays offline.
#[test]
fn an_orphan_is_erased_only_while_its_directory_is_gone() {
    let crashed = crash();
    assert!(crashed.orphans(&[&crashed.log_dir]).is_empty());
    let orphan = crashed.orphans(&[]).remove(0);
    assert_eq!(orphan.partitions().unwrap(), [partition("t")].into());
    assert!(!orphan.erase().unwrap());
    let away = crashed.rename(&crashed.log_dir, "away");
    assert!(orphan.erase().unwrap());
    assert!(!crashed.journal.join(format::file_name(0)).exists() && crashed.orphans(&[]).is_empty());
    assert_eq!(end_after_start(&away, Some(&crashed.root)), 2);
    assert!(is_empty(&crashed.root));
}

/// Breaks in production: a journal is erased because the entries that are needed are in a file that it lacks. Its directory returns, and
/// reports no loss.
#[test]
fn the_partitions_of_an_incomplete_orphan_are_unknown() {
    let crashed = crash_after(20, true);
    fs::remove_file(crashed.journal.join(format::file_name(1))).unwrap();
    assert!(crashed.orphans(&[])[0].partitions().is_err());
    fs::write(crashed.lost(), "").unwrap();
    assert!(has_lost_frames(&crashed.log_dir));
    assert!(crashed.orphans(&[&crashed.log_dir])[0].partitions().is_ok());
}
