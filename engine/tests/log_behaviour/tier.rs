//! A log with tiered storage: its two starts, its uploads, and its start at the tiered end.

use std::path::Path;
use std::rc::Rc;

use engine::batch::{Batches, ControlRecordType};
use engine::format::RemotePart;
use engine::format::file_name::{FileKind, FileName, REMOTE_PART, Suffix};
use engine::log::{Log, LogConfig, ReadError, Tiering};
use engine::recovery::OpenState;
use engine::upkeep::UploadSource;
use reactor::sim::{Halt, HaltAfter, Outcome, SimConfig, SimDisk};
use types::{LeaderEpoch, Offset, ProducerId, Timestamp};

use crate::support::*;
use crate::transactions::Writer;

/// Keeps only the active segment of what is uploaded.
fn tiered() -> LogConfig {
    LogConfig {
        tiering: Some(Tiering {
            local_retention_ms: -1,
            local_retention_bytes: 1,
        }),
        ..small_config()
    }
}

fn part(end: Offset) -> RemotePart {
    RemotePart {
        start: Offset(0),
        segment_count: 1,
        greatest_timestamp: NOW,
        ..RemotePart::empty(end)
    }
}

async fn fill(log: &Log) {
    for _ in 0..30 {
        produce(log, batch(2, NOW.0, 150)).await;
    }
    assert!(log.segment_count() > 4);
}

async fn upload(log: &Log, from: Offset) -> UploadSource {
    log.next_upload(from).await.unwrap().expect("a closed segment")
}

/// Fills the log, confirms its first segment, and deletes that. Returns the tiered end.
async fn offload(log: &Log) -> Offset {
    fill(log).await;
    let source = upload(log, Offset(0)).await;
    assert_eq!(retain(log, NOW.0).await, 0);
    log.confirm_remote(part(source.end)).await.unwrap();
    assert_eq!(retain(log, NOW.0).await, 1);
    assert!(!log.still_has(&source.segment));
    source.end
}

fn starts(log: &Log) -> (Offset, Offset) {
    (log.start_offset(), log.local_start_offset())
}

/// Breaks in production: the log start rises to the first local segment, and the leader deletes all remote records.
#[test]
fn neither_local_retention_nor_recovery_raises_the_log_start() {
    run(async {
        let fixture = Fixture::new();
        let log = fixture.open(tiered()).await;
        let end = offload(&log).await;
        let read = log.read(Offset(0), 100, log.end_offset(), true);
        assert!(matches!(read, Err(ReadError::Remote { .. })));
        let (crashed, without_file) = (fixture.copy(), fixture.copy());
        std::fs::remove_file(without_file.path(REMOTE_PART)).unwrap();
        for (copy, known) in [(&crashed, Some(part(end))), (&without_file, None)] {
            let log = copy.open(tiered()).await;
            assert_eq!((starts(&log), log.remote_part()), ((Offset(0), end), known));
            assert_eq!(log.epoch_of(Offset(0)), Some(LeaderEpoch(0)));
            log.truncate(end.saturating_add(2)).await.unwrap();
            assert_eq!(starts(&log), (Offset(0), end));
            assert!(log.truncate(Offset(2)).await.is_err());
        }
    });
}

/// Breaks in production: a replica deletes segments below a tiered end whose objects are gone.
#[test]
fn switching_off_forgets_the_tiered_end() {
    run(async {
        let fixture = Fixture::new();
        let log = fixture.open(tiered()).await;
        let end = offload(&log).await;
        log.confirm_remote(part(log.end_offset())).await.unwrap();
        let closed = fixture.copy();
        log.set_config(Rc::new(small_config()));
        for (fixture, log) in [(&fixture, log), (&closed, closed.open(small_config()).await)] {
            log.set_config(Rc::new(tiered()));
            assert_eq!((starts(&log), log.remote_part()), ((end, end), None));
            assert_eq!(retain(&log, NOW.0).await, 0);
            assert!(!fixture.path(REMOTE_PART).exists());
        }
    });
}

/// Breaks in production: the disk fills while the bucket is away, or old local records take younger remote ones with them.
#[test]
fn the_limits_of_the_whole_log_need_no_upload() {
    run(async {
        let fixture = Fixture::new();
        let config = LogConfig {
            retention_ms: 1000,
            ..tiered()
        };
        let log = fixture.open(config).await;
        let end = offload(&log).await;
        let younger = RemotePart {
            greatest_timestamp: Timestamp(NOW.0 + 5000),
            ..part(end)
        };
        log.confirm_remote(younger).await.unwrap();
        assert_eq!(retain(&log, NOW.0 + 2000).await, 0);
        retain(&log, NOW.0 + 7000).await;
        assert_eq!(starts(&log), (Offset(60), Offset(60)));
    });
}

/// Breaks in production: an object has a hole or a damaged batch, or a new replica gets no producer.
#[test]
fn an_upload_has_checked_batches_and_the_state_at_its_end() {
    run(async {
        let fixture = Fixture::new();
        let log = fixture.open(tiered()).await;
        let mut writer = Writer::new(7);
        writer.write(&log, &[("key", Some("aborted"))]).await;
        fill(&log).await;
        assert!(log.next_upload(Offset(0)).await.unwrap().is_none());
        writer.end(&log, ControlRecordType::Abort).await;

        let mut source = upload(&log, Offset(2)).await;
        let mut bytes = Vec::new();
        while let Some(piece) = source.batches.read(500).unwrap() {
            bytes.extend_from_slice(&piece);
        }
        let offsets: Vec<i64> = rows_of(&bytes).iter().map(|row| row.offset).collect();
        assert_eq!(offsets, (1..source.end.0).collect::<Vec<_>>());
        assert_eq!(
            (source.base_offset, source.size_bytes),
            (Offset(1), bytes.len() as u64)
        );
        assert_eq!(source.aborted[0].producer_id, ProducerId(7));

        let path = |offset, kind| FileName::new(offset, kind, Suffix::Live).in_dir(&fixture.dir());
        std::fs::remove_file(path(source.end, FileKind::ProducerSnapshot)).unwrap();
        let mut segment = std::fs::read(path(Offset(0), FileKind::Log)).unwrap();
        *segment.last_mut().unwrap() ^= 1;
        std::fs::write(path(Offset(0), FileKind::Log), segment).unwrap();
        let mut again = upload(&log, Offset(0)).await;
        assert_eq!(again.producer_snapshot, source.producer_snapshot);
        let sound = again.batches.read(1 << 20).unwrap().unwrap();
        assert!(Batches::new(&sound).all(|batch| batch.unwrap().verify_crc().is_ok()));
        assert!(again.batches.read(1 << 20).is_err());
    });
}

/// Breaks in production: after a crash has lost some snapshots, uploads fail and pause whenever local retention runs beside them.
#[test]
fn an_upload_that_rebuilds_its_snapshot_survives_local_retention() {
    let dir = Path::new("/data/t-0");
    for seed in 0..100 {
        let race = async {
            let opened = Log::open(dir, Rc::new(tiered()), OpenState::default(), None).await;
            let log = opened.unwrap().0;
            fill(&log).await;
            let first = upload(&log, Offset(0)).await.end;
            let second = upload(&log, first).await.end;
            for offset in [first, second] {
                let name = FileName::new(offset, FileKind::ProducerSnapshot, Suffix::Live);
                reactor::disk::remove_file(&name.in_dir(dir)).unwrap();
            }
            log.confirm_remote(part(first)).await.unwrap();
            let uploading = reactor::spawn({
                let log = log.clone();
                async move { upload(&log, first).await.end }
            });
            reactor::yield_now().await;
            assert_eq!(retain(&log, NOW.0).await, 1);
            assert_eq!(uploading.await, second);
        };
        let outcome = reactor::sim::run(&SimDisk::new(), SimConfig::new(seed), race);
        assert!(
            matches!(outcome, Ok(Outcome::Done(()))),
            "seed {seed}: {outcome:?}"
        );
    }
}

/// Breaks in production: a replica that was killed in its bootstrap claims the tiered end without its producers and epochs.
#[test]
fn a_crash_leaves_a_start_at_the_tiered_end_undone_or_complete() {
    const DIR: &str = "/data/t-0";
    let open = async |dir: &str| {
        let opened = Log::open(Path::new(dir), Rc::new(tiered()), OpenState::default(), None).await;
        opened.unwrap().0
    };
    let before = SimDisk::new();
    let prepare = async {
        let (leader, late) = (open("/data/leader-0").await, open(DIR).await);
        let mut writer = Writer::new(7);
        writer.write(&leader, &[("key", None)]).await;
        fill(&leader).await;
        writer.end(&leader, ControlRecordType::Commit).await;
        produce(&late, batch(1, NOW.0, 10)).await;
        late.close().await.unwrap();
        Path::new(DIR)
            .ancestors()
            .for_each(|dir| reactor::disk::sync_dir(dir).unwrap());
        let source = upload(&leader, Offset(0)).await;
        (source.end, source.producer_snapshot, source.epochs)
    };
    let Ok(Outcome::Done((end, snapshot, epochs))) = reactor::sim::run(&before, SimConfig::new(0), prepare)
    else {
        panic!("no logs");
    };
    // Four power cuts after each operation, until a run ends before its cut.
    for seed in 0..4000 {
        let machine = before.fork();
        let (halt, operation) = (Halt::PowerCut, seed / 4);
        let config = SimConfig {
            halt_after: Some(HaltAfter { halt, operation }),
            ..SimConfig::new(seed)
        };
        let bootstrap = async {
            let log = open(DIR).await;
            log.start_over_at_tiered_end(Offset(0), part(end), &snapshot, &epochs)
                .await
                .unwrap();
        };
        let is_done = matches!(
            reactor::sim::run(&machine, config, bootstrap),
            Ok(Outcome::Done(()))
        );
        let check = async {
            let log = open(DIR).await;
            let is_complete = log.end_offset() == end;
            assert!(
                is_complete || (!is_done && log.end_offset() <= Offset(1)),
                "seed {seed}"
            );
            assert_eq!(log.start_offset(), Offset(0), "seed {seed}");
            assert_eq!(log.has_producer(ProducerId(7)), is_complete, "seed {seed}");
            if is_complete {
                assert_eq!(
                    (log.local_start_offset(), log.last_stable_offset()),
                    (end, Offset(0))
                );
                assert_eq!(
                    (log.remote_part(), log.latest_epoch()),
                    (Some(part(end)), Some(LeaderEpoch(0)))
                );
            }
        };
        let checked = reactor::sim::run(&machine, SimConfig::new(seed), check);
        assert!(
            matches!(checked, Ok(Outcome::Done(()))),
            "seed {seed}: {checked:?}"
        );
        if is_done {
            return;
        }
    }
    panic!("no start at the tiered end has ended");
}
