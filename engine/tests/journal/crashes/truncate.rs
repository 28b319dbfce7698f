use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use engine::batch::{Limits, Origin, validate};
use engine::format::partition_metadata;
use engine::journal::Journal;
use engine::log::{AppendContext, Log, LogConfig};
use engine::recovery::OpenState;
use reactor::sim::{self, Outcome, SimConfig, SimDisk};
use types::{LeaderEpoch, Offset, Timestamp};

use crate::support::*;

#[test]
fn a_truncated_log_stays_truncated_and_goes_on() {
    // If a restart restored the truncated records, the follower would differ from its leader for ever.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let log = directory.log("t", config(), &journal).await;
        for number in 0..400 {
            produce(&log, batch(1, 100 + number % 7, None)).await;
        }
        let before = bytes(&log);
        let waiting = {
            let appended = append(&log, batch(1, 10, None));
            log.commit(appended.commit_offset())
        };
        let end = log.truncate(Offset(123)).await.unwrap();
        assert_eq!((end, log.end_offset()), (Offset(123), Offset(123)));
        let _durable_before_the_cut_or_refused = waiting.await;
        assert_eq!(log.recovery_point(), Offset(123));
        let kept = bytes(&log);
        assert!(before.starts_with(&kept));
        for _ in 0..10 {
            produce(&log, batch(1, 77, None)).await;
        }
        let after = bytes(&log);
        assert_eq!(offsets(&after), (0..133).collect::<Vec<_>>());
        let crash = directory.crash();
        let replayed = crash.replay(&["t"]);
        assert_eq!(replayed.batches_without_place, 0);
        assert_eq!(replayed.ends[&partition("t")], Offset(133));
        let journal = crash.journal().await;
        let (log, _) = crash
            .log_with("t", config(), OpenState::default(), &journal)
            .await;
        log.set_high_watermark(log.end_offset());
        assert!(bytes(&log) == after);
    });
}

#[test]
fn an_epoch_that_was_led_in_without_a_record_does_not_come_back() {
    // The epoch file still had this epoch when the process was killed, so the log's records were attributed to it. If a
    // power cut had also removed records, those in the journal no longer fitted behind the log's end.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        let mut size_bytes = Vec::new();
        for number in 0..20 {
            if number == 10 {
                log.begin_epoch(LeaderEpoch(1));
                log.sync().await.unwrap();
                // The next leader does not know epoch 1, and has more records of epoch 0.
                assert_eq!(log.truncate(Offset(10)).await.unwrap(), Offset(10));
            }
            produce(&log, batch(1, 100, None)).await;
            size_bytes.push(bytes(&log).len() as u64);
        }
        let whole = bytes(&log);
        for lost in [0, 1, 5, 10] {
            let crash = directory.crash();
            let segment = crash.dir("t").join("00000000000000000000.log");
            let file = std::fs::OpenOptions::new().write(true).open(segment).unwrap();
            file.set_len(size_bytes[19 - lost]).unwrap();
            let replayed = crash.replay(&["t"]);
            assert_eq!(replayed.batches_without_place, 0, "{lost} lost");
            let journal = crash.journal().await;
            let (log, _) = crash
                .log_with("t", config(), OpenState::default(), &journal)
                .await;
            log.set_high_watermark(log.end_offset());
            assert!(bytes(&log) == whole, "{lost} lost");
            assert_eq!(log.epoch_of(Offset(12)), Some(LeaderEpoch(0)), "{lost} lost");
            assert_eq!(log.latest_epoch(), Some(LeaderEpoch(0)), "{lost} lost");
        }
    });
}

#[test]
fn a_cut_within_a_batch_takes_all_of_it() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let log = directory.log("t", config(), &journal).await;
        for _ in 0..10 {
            produce(&log, batch(5, 50, None)).await;
        }
        assert_eq!(
            log.truncate(Offset(99)).await.unwrap(),
            Offset(50),
            "nothing to cut"
        );
        assert_eq!(log.truncate(Offset(23)).await.unwrap(), Offset(20));
        assert_eq!(log.truncate(Offset(20)).await.unwrap(), Offset(20));
        assert_eq!(log.truncate(Offset(0)).await.unwrap(), Offset(0));
        produce(&log, batch(5, 50, None)).await;
        assert_eq!(offsets(&bytes(&log)), [0, 1, 2, 3, 4]);
    });
}

/// Opens the log of a simulated machine.
async fn open_simulated(config: LogConfig, start: OpenState) -> (Journal, Log) {
    let dir = Path::new("/data/t-0");
    reactor::disk::create_dir_all(dir).unwrap();
    let metadata = partition_metadata::encode(topic_id("t"));
    reactor::disk::write_atomic(&dir.join("partition.metadata"), metadata.as_bytes()).unwrap();
    let journal = Journal::open(Path::new("/data"), lazy_journal()).await.unwrap();
    let opened = Log::open(dir, Rc::new(config), start, Some(&journal)).await;
    (journal, opened.unwrap().0)
}

/// Offsets of the records that the next start finds after a clean stop.
fn offsets_after_restart(disk: &SimDisk, config: LogConfig) -> Vec<i64> {
    let found = sim::run(disk, SimConfig::new(0), async move {
        let clean = OpenState {
            clean: true,
            ..OpenState::default()
        };
        let (_journal, log) = open_simulated(config, clean).await;
        log.set_high_watermark(log.end_offset());
        offsets(&bytes(&log))
    });
    match found {
        Ok(Outcome::Done(offsets)) => offsets,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_log_that_is_being_truncated_can_be_closed() {
    // A broker did not stop: its new leaders had just made it truncate logs, and each close waited for a sync of the
    // records that were gone.
    let mut truncated = 0;
    for delay in 0..300 {
        let disk = SimDisk::new();
        let closed = sim::run(&disk, SimConfig::new(delay), async move {
            let (journal, log) = open_simulated(config(), OpenState::default()).await;
            for _ in 0..4 {
                produce(&log, batch(1, 100, None)).await;
            }
            let truncating = reactor::spawn({
                let log = log.clone();
                async move { log.truncate(Offset(2)).await.is_ok() }
            });
            reactor::sleep(Duration::from_micros(delay * 5)).await;
            let syncing = reactor::spawn({
                let log = log.clone();
                async move { log.sync().await }
            });
            let closed = reactor::timeout(Duration::from_secs(60), log.close()).await;
            closed.expect("the close ends").unwrap();
            let _synced_or_closed = reactor::timeout(Duration::from_secs(60), syncing)
                .await
                .expect("the sync ends");
            journal.close().await.unwrap();
            truncating.await
        });
        let Ok(Outcome::Done(is_truncated)) = closed else {
            panic!("closed after {delay} steps: {closed:?}");
        };
        let end = if is_truncated { 2 } else { 4 };
        let expected: Vec<i64> = (0..end).collect();
        assert_eq!(
            offsets_after_restart(&disk, config()),
            expected,
            "closed after {delay} steps"
        );
        truncated += u32::from(is_truncated);
    }
    assert!(truncated > 20, "{truncated} truncations came first");
}

#[test]
fn upkeep_leaves_a_log_alone_that_is_being_truncated() {
    // A helper thread truncates the files and reads them again. A segment that was rolled meanwhile stayed there, empty,
    // and the log did not know it. The log grew past it, and the next start took its beginning for the end of the log:
    // offsets were assigned twice.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        for delay in 0..100 {
            let topic = format!("t{delay}");
            let log = directory.log(&topic, config(), &journal).await;
            for _ in 0..9 {
                append(&log, batch(1, 100, None));
            }
            log.sync().await.unwrap();
            let truncating = reactor::spawn({
                let log = log.clone();
                async move { log.truncate(Offset(6)).await }
            });
            reactor::sleep(Duration::from_micros(delay * 20)).await;
            let next_year = Timestamp(reactor::wall_ms() + 365 * 24 * 3_600_000);
            log.maintain(next_year).unwrap();
            assert_eq!(truncating.await.unwrap(), Offset(6));
            for _ in 0..9 {
                append(&log, batch(1, 100, None));
            }
            log.close().await.unwrap();
            let start = OpenState {
                clean: true,
                ..OpenState::default()
            };
            let (log, _) = directory.log_with(&topic, config(), start, &journal).await;
            assert_eq!(log.end_offset(), Offset(15), "after {delay} steps");
        }
    });
}

#[test]
fn a_journal_that_fails_during_a_cut_takes_the_log_offline() {
    // The truncation read the log's files again and forgot that the log had failed. The log stayed online without a
    // journal, and the journal still had the truncated records.
    let mut failed_within = 0;
    for delay in 0..300 {
        let disk = SimDisk::new();
        let cut = sim::run(&disk, SimConfig::new(delay), async move {
            let (journal, log) = open_simulated(config(), OpenState::default()).await;
            for _ in 0..4 {
                produce(&log, batch(1, 100, None)).await;
            }
            log.sync().await.unwrap();
            // this commit waits for the journal, and marks the log as failed when the journal fails
            let waiting = append(&log, batch(1, 100, None)).commit_offset();
            reactor::spawn(log.commit(waiting)).detach();
            let cutting = reactor::spawn({
                let log = log.clone();
                async move { log.truncate(Offset(2)).await.is_ok() }
            });
            reactor::sleep(Duration::from_micros(delay * 5)).await;
            journal.fail("away");
            let is_cut = cutting.outcome().await.is_ok_and(|is_cut| is_cut);
            let batch = batch(1, 10, None);
            let info = validate(&batch, &Limits::default()).unwrap();
            let context = AppendContext {
                leader_epoch: LeaderEpoch(0),
                origin: Origin::Client,
                now: NOW,
            };
            reactor::sleep(Duration::from_millis(50)).await;
            (is_cut, log.append(batch, &info, &context).is_err())
        });
        let Ok(Outcome::Done((is_cut, is_offline))) = cut else {
            panic!("{cut:?}");
        };
        assert!(is_offline, "failed after {delay} steps");
        failed_within += u32::from(!is_cut);
    }
    assert!(failed_within > 20, "{failed_within} cuts were met");
}
