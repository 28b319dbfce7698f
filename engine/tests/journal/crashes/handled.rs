//! The files of a crashed broker in other hands: an operator copies, moves or reads them, or Kafka takes them.

use std::path::{Path, PathBuf};

use engine::LogDirectory;
use engine::batch::assign;
use engine::directory::LogsAtClose;
use engine::journal::JOURNAL_DIR;
use engine::recovery::{Journaled, OpenState, Owner, Owners, replay};
use reactor::sim::{Halt, HaltAfter, Outcome, SimConfig, SimDisk, run};
use reactor::{BLOCK_BYTES, disk};
use types::{BrokerEpoch, LeaderEpoch, Offset, TopicIdPartition};

use crate::reuse::*;
use crate::support::{partition, produce};

const OTHER: &str = "/other";

/// Kills a broker whose reused segment has two batches, after `more`.
fn killed_after<F: Future<Output = Busy>>(more: impl FnOnce(Busy) -> F + 'static) -> SimDisk {
    let disk = in_place(disk::DurableBy::AnyFlush);
    let machine = disk.clone();
    let outcome = run(&disk, SimConfig::new(1), async move {
        let _busy = more(Busy::reusing().await).await;
        machine.halt(Halt::Kill);
        std::future::pending::<()>().await;
    });
    assert!(matches!(outcome, Ok(Outcome::Killed)), "{outcome:?}");
    disk
}

/// The first batch is below the length, the second has a receipt, and only the journal has the third.
fn killed() -> SimDisk {
    killed_after(async |busy| {
        produce(&busy.log, batch_of(200, b'n', |_| {})).await;
        busy
    })
}

fn by_hand(disk: &SimDisk, work: impl FnOnce() + 'static) {
    let outcome = run(disk, SimConfig::new(2), async { work() });
    assert!(matches!(outcome, Ok(Outcome::Done(()))), "{outcome:?}");
}

/// Breaks in production: a broker on a slow copy serves batches from within the values of deleted records.
#[test]
pub fn a_copy_whose_segment_is_older_than_its_other_files_has_no_old_batch() {
    // Both end with a block: one with a direct write, the other through the page cache.
    for sizes in [&[BLOCK_BYTES][..], &[BLOCK_BYTES - 200, 200]] {
        for has_length in [true, false] {
            let disk = killed_after(async move |busy| {
                for bytes in sizes {
                    produce(&busy.log, batch_of(*bytes, b'n', |_| {})).await;
                }
                settle().await;
                disk::copy(&path(REUSED), &path("copy")).unwrap();
                produce(&busy.log, block(b'n')).await;
                busy.journal.checkpoint().await;
                busy
            });
            by_hand(&disk, move || {
                disk::rename(&path("copy"), &path(REUSED)).unwrap();
                if !has_length {
                    disk::remove_file(&path(LENGTH)).unwrap();
                }
            });
            let found = after_a_start(&disk);
            assert_eq!(
                found.len(),
                2 + sizes.len(),
                "bytes of a deleted segment are served"
            );
        }
    }
}

/// Breaks in production: a start truncates the records that Kafka has appended to a formerly reused segment.
#[test]
pub fn a_stale_length_truncates_nothing_that_kafka_has_appended() {
    // After a crash of Kafka; and with a segment that happens to have the size of the spare.
    for (count, recovery_point) in [(3, None), (BLOCKS, Some(Offset(2 + BLOCKS as i64)))] {
        let disk = killed();
        by_hand(&disk, move || {
            let mut segment = Vec::new();
            for offset in (2..).take(count) {
                let mut batch = block(b'K');
                assign(&mut batch, Offset(offset), LeaderEpoch(0));
                segment.extend(batch);
            }
            disk::write_atomic(&path(REUSED), &segment).unwrap();
            disk::remove_dir_all(&Path::new(DATA).join(JOURNAL_DIR)).unwrap();
        });
        let state = OpenState {
            recovery_point,
            ..OpenState::default()
        };
        let found = after_a_start_in(&disk, DATA, state);
        assert_eq!(found.len(), count, "acknowledged records are lost");
    }
}

/// Breaks in production: a stop leaves old bytes to Kafka, or cuts records off that have a receipt.
#[test]
fn the_reuse_of_a_log_that_is_not_open_ends_at_its_receipts() {
    let disk = killed();
    by_hand(&disk, || {
        let directory = LogDirectory::lock(Path::new(DATA)).unwrap();
        directory.files().forget_reuse().unwrap();
        assert!(size(LENGTH).is_some(), "Kafka does not start beside a journal");
        directory.close(LogsAtClose::NeedJournal, BrokerEpoch(1)).unwrap();
        assert_eq!((size(REUSED), size(LENGTH)), (Some(2 * BLOCK_BYTES), None));
    });
    assert_eq!(after_a_start(&disk).len(), 3);
}

/// Breaks in production: `log dump` leaves acknowledged records out.
#[test]
fn a_reader_finds_the_records_that_a_start_would_find() {
    by_hand(&killed(), || {
        let (mut journaled, key) = (Journaled::default(), partition("t"));
        journaled.add(Path::new(DATA), None).unwrap();
        let own = journaled.own_bytes(Path::new(DIR), Some(key), &OpenState::default());
        assert_eq!(own.unwrap().unwrap().bytes, 2 * BLOCK_BYTES as u64);
        let [batch] = journaled.batches_from(key, Offset(4))[..] else {
            panic!("the journal has one batch");
        };
        assert_eq!(journaled.read(&batch).unwrap().1.len(), 200);
        assert!(journaled.batches_from(key, Offset(3)).is_empty(), "behind a hole");
    });
}

/// The first directory after the partition's folder was moved to the other one.
struct Left;

impl Owners for Left {
    fn owner(&self, _: TopicIdPartition) -> Option<Owner> {
        None
    }

    fn moved_to(&self, _: TopicIdPartition) -> Option<PathBuf> {
        Some(OTHER.into())
    }
}

fn move_folder() {
    disk::create_dir_all(Path::new(OTHER)).unwrap();
    disk::rename(Path::new(DIR), &Path::new(OTHER).join("t-0")).unwrap();
    for dir in ["/", DATA, OTHER] {
        disk::sync_dir(Path::new(dir)).unwrap();
    }
}

/// Breaks in production: a folder that was moved after a crash loses its last records. Cuts the power at each operation.
#[test]
pub fn a_moved_folder_gets_the_records_of_its_old_journal() {
    for is_set_aside in [false, true] {
        let moved = killed();
        by_hand(&moved, move || {
            if is_set_aside {
                let away = Owner {
                    topic: "t".to_owned(),
                    state: OpenState::default(),
                    is_compacted: false,
                    is_away: true,
                };
                replay(Path::new(DATA), |_| Some(away.clone())).unwrap();
            }
            move_folder();
        });
        for operation in 0.. {
            let disk = moved.fork();
            let halt = Halt::PowerCut;
            let config = SimConfig {
                halt_after: Some(HaltAfter { halt, operation }),
                ..SimConfig::new(operation)
            };
            let first = run(&disk, config, async { replay(Path::new(DATA), Left).is_ok() });
            by_hand(&disk, || drop(replay(Path::new(DATA), Left).unwrap()));
            let found = after_a_start_in(&disk, OTHER, OpenState::default());
            assert_eq!(found.len(), 3, "acknowledged records are lost: {operation}");
            by_hand(&disk, || {
                let left = disk::read_dir(&Path::new(OTHER).join(JOURNAL_DIR)).unwrap();
                assert!(left.is_empty(), "{left:?}");
            });
            if matches!(first, Ok(Outcome::Done(true))) {
                break;
            }
        }
    }
}

/// Breaks in production: the journal that a partition has left brings back records that were truncated since.
#[test]
fn a_journal_hands_nothing_over_after_the_broker_has_moved_the_log() {
    let disk = killed_after(async |busy| {
        produce(&busy.log, batch_of(200, b'n', |_| {})).await;
        busy.log.close().await.unwrap();
        busy.journal.release(partition("t"), Offset(5)).await.unwrap();
        busy
    });
    by_hand(&disk, || {
        move_folder();
        assert_eq!(replay(Path::new(DATA), Left).unwrap().entries, 0);
    });
}
