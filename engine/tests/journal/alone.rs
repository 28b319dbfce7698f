use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use engine::format::partition_metadata;
use engine::journal::Journal;
use engine::log::{Log, LogConfig};
use engine::recovery::OpenState;
use reactor::disk;
use reactor::sim::{Outcome, SimConfig, SimDisk};
use types::Timestamp;

use super::support::*;

/// Blocks the file of leader epochs, so that no sync of this log succeeds.
fn obstruct(dir: &Path) {
    std::fs::create_dir(dir.join("leader-epoch-checkpoint.tmp")).unwrap();
}

#[test]
fn a_removed_partition_takes_no_other_with_it() {
    // An operator removes a directory by hand to free space. The broker must not take this for a failed disk and stop.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let gone = directory.log("gone", config(), &journal).await;
        let other = directory.log("other", config(), &journal).await;
        produce(&gone, batch(1, 100, None)).await;
        produce(&other, batch(1, 100, None)).await;
        std::fs::remove_dir_all(directory.dir("gone")).unwrap();

        let fault = gone.sync().await.expect_err("there is nothing to sync");
        assert!(!fault.is_of_directory(), "{fault}");
        assert_eq!(journal.fault(), None);
        produce(&other, batch(1, 100, None)).await;
        gone.delete().await.expect("it is gone");
        other.sync().await.unwrap();
        other.close().await.unwrap();
        journal.close().await.unwrap();
    });
}

#[test]
fn what_a_log_without_a_file_had_acknowledged_is_brought_to_the_disk() {
    // The journal reuses its files, and the log is opened again from its own files. No record that only the journal had
    // may be lost, and no other partition may wait for ever.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let log = directory.log("t", config(), &journal).await;
        let other = directory.log("other", config(), &journal).await;
        produce(&log, batch(3, 100, None)).await;
        obstruct(&directory.dir("t"));
        produce(&log, batch(3, 100, None)).await;
        let before = bytes(&log);
        assert!(log.sync().await.is_err_and(|fault| !fault.is_of_directory()));
        assert!(!log.is_set_aside(), "the segment may lack records");
        for _ in 0..100 {
            produce(&other, batch(1, 3000, None)).await;
        }
        while !log.is_set_aside() {
            journal.checkpoint().await;
        }
        drop(log);

        std::fs::remove_dir(directory.dir("t").join("leader-epoch-checkpoint.tmp")).unwrap();
        let (again, _) = directory
            .log_with("t", config(), OpenState::default(), &journal)
            .await;
        again.set_high_watermark(again.end_offset());
        assert_eq!(bytes(&again), before);
        produce(&again, batch(1, 100, None)).await;
        assert_eq!(offsets(&bytes(&again)), (0..7).collect::<Vec<_>>());
    });
}

#[test]
fn a_journal_without_room_can_be_closed() {
    // Its files are full, and none can be reused, because the disk has no room for the segments. A broker that was asked
    // to stop waited for the journal's last writes for ever.
    let machine = SimDisk::new();
    let full = machine.clone();
    let outcome = reactor::sim::run(&machine, SimConfig::new(3), async move {
        let (journal, log) = open_simulated().await;
        produce(&log, batch(1, 100, None)).await;
        for _ in 0..100 {
            append(&log, batch(1, 3000, None));
        }
        full.set_limit(Some(full.used_bytes()));
        reactor::sleep(Duration::from_secs(2)).await;
        assert!(log.close().await.is_err(), "the segment lacks records");
        let closed = reactor::timeout(Duration::from_secs(60), journal.close()).await;
        closed.expect("the close ends").unwrap();
    });
    assert!(matches!(outcome, Ok(Outcome::Done(()))), "{outcome:?}");
}

/// Opens a log on a simulated machine.
async fn open_simulated() -> (Journal, Log) {
    let dir = Path::new("/data/t-0");
    disk::create_dir_all(dir).unwrap();
    let metadata = partition_metadata::encode(topic_id("t"));
    disk::write_atomic(&dir.join("partition.metadata"), metadata.as_bytes()).unwrap();
    let journal = Journal::open(Path::new("/data"), small_journal()).await.unwrap();
    let opened = Log::open(dir, Rc::new(config()), OpenState::default(), Some(&journal)).await;
    (journal, opened.unwrap().0)
}

#[test]
fn retention_makes_room_on_a_full_disk() {
    // Retention waited for a sync of the segment, which waited for the room that only retention could make. It also gave up
    // if it could not close an active segment that had expired.
    for is_active_expired in [false, true] {
        let machine = SimDisk::new();
        let full = machine.clone();
        let outcome = reactor::sim::run(&machine, SimConfig::new(3), async move {
            let (_journal, log) = open_simulated().await;
            produce(&log, batch(1, 5000, None)).await;
            log.sync().await.unwrap();
            let next_year = Timestamp(reactor::wall_ms() + 365 * 24 * 3_600_000);
            assert!(log.roll_if_due(next_year).unwrap());
            produce(&log, batch(1, 5000, None)).await;
            full.set_limit(Some(full.used_bytes()));
            log.set_config(Rc::new(LogConfig {
                retention_bytes: if is_active_expired { 0 } else { 1000 },
                ..config()
            }));
            assert!(log.apply_retention(NOW).unwrap().is_pending);
            let synced = reactor::timeout(Duration::from_secs(60), log.next_sync()).await;
            synced.expect("the sync of the directory needs no room");
            assert_eq!(log.apply_retention(NOW).unwrap().segments_removed, 1);
            reactor::sleep(Duration::from_secs(1)).await;
            let names = full.names(Path::new("/data/t-0"));
            assert!(
                !names
                    .iter()
                    .any(|name| name.starts_with("00000000000000000000.log")),
                "{names:?}"
            );
            full.set_limit(None);
            log.sync().await.unwrap();
            assert_eq!(offsets(&bytes(&log)), [1]);
        });
        assert!(matches!(outcome, Ok(Outcome::Done(()))), "{outcome:?}");
    }
}

#[test]
fn a_log_is_deleted_from_a_full_disk() {
    // The sync waits for room, the topic is deleted to make room, and the deletion waits for the sync.
    let machine = SimDisk::new();
    let full = machine.clone();
    let outcome = reactor::sim::run(&machine, SimConfig::new(3), async move {
        let (_journal, log) = open_simulated().await;
        produce(&log, batch(1, 5000, None)).await;
        full.set_limit(Some(full.used_bytes()));
        let waiting = log.clone();
        let sync = reactor::spawn(async move { waiting.sync().await });
        reactor::yield_now().await;
        let deleted = reactor::timeout(Duration::from_secs(60), log.delete()).await;
        deleted.expect("the deletion waits for room").unwrap();
        assert!(sync.await.is_err(), "there is nothing to sync any more");
    });
    assert!(matches!(outcome.unwrap(), Outcome::Done(())));
}
