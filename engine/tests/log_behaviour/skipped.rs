//! Recovery has skipped a bad range with transactional batches, and a patch brings them back.

use std::fs;

use engine::batch::{Batches, ControlRecordType};
use engine::log::Log;
use engine::recovery::OpenState;
use engine::upkeep::PatchProgress;
use types::Offset;

use crate::repair::{RULES, patch};
use crate::support::*;
use crate::transactions::{Writer, all_aborted, committed};

/// Opens the log as after a clean stop at `clean_end`, or else as after a crash.
async fn open(fixture: &Fixture, clean_end: Option<Offset>) -> Log {
    let start = OpenState {
        clean: clean_end.is_some(),
        recovery_point: clean_end,
        ..OpenState::default()
    };
    let (log, _) = fixture.open_with(small_config(), start).await;
    log.set_high_watermark(log.end_offset());
    log
}

/// Two producers commit and abort in turns. A third one has one transaction that spans all segments.
async fn write(log: &Log) {
    let [mut one, mut other, mut long] = [1, 2, 3].map(Writer::new);
    long.write(log, &[("long", Some("value"))]).await;
    for round in 0..16 {
        let kinds = [ControlRecordType::Abort, ControlRecordType::Commit];
        one.write(log, &[("one", Some("value"))]).await;
        other.write(log, &[("other", Some("value"))]).await;
        one.end(log, kinds[round % 2]).await;
        other.end(log, kinds[round / 2 % 2]).await;
    }
    long.end(log, ControlRecordType::Abort).await;
}

fn flip(fixture: &Fixture, base_offset: Offset, position: usize) {
    let path = fixture.path(&format!("{:020}.log", base_offset.0));
    let mut bytes = fs::read(&path).unwrap();
    bytes[position] ^= 1;
    fs::write(path, bytes).unwrap();
}

/// A copy of a closed log, whose recovery has skipped the batch at this position of the first segment. The snapshots from
/// `lost_from` on were lost before.
async fn skipping(original: &Fixture, end: Offset, position: usize, lost_from: Offset) -> (Fixture, Log) {
    let fixture = original.copy();
    flip(&fixture, Offset::ZERO, position);
    let log = open(&fixture, Some(end)).await;
    assert_eq!(log.scrub(NOW, RULES).await.unwrap().ranges_found, 1);
    log.close().await.unwrap();
    let is_lost = |name: &&String| name.ends_with(".snapshot") && **name >= format!("{:020}", lost_from.0);
    for snapshot in fixture.names().iter().filter(is_lost) {
        fs::remove_file(fixture.path(snapshot)).unwrap();
    }
    // A clean restart stores the wrong state, and must not make the log forget that.
    open(&fixture, None).await.close().await.unwrap();
    let log = open(&fixture, Some(end)).await;
    (fixture, log)
}

/// Breaks in production: the repair of one range makes the log forget a marker in another, which no replica may have.
#[test]
fn the_replay_keeps_the_markers_of_a_later_bad_range() {
    run(async {
        let original = Fixture::new();
        let log = original.open(small_config()).await;
        write(&log).await;
        let (end, aborted) = (log.end_offset(), all_aborted(&log));
        let base_offset = log.segment_start(Offset(end.0 / 2));
        assert!(Offset::ZERO < base_offset && base_offset < log.segment_start(end));
        log.close().await.unwrap();
        let intact = original.copy();
        let leader = open(&intact, Some(end)).await;

        let segment = fs::read(original.path(&format!("{:020}.log", base_offset.0))).unwrap();
        let mut batch_end = 0;
        for batch in Batches::new(&segment).map(Result::unwrap) {
            batch_end += batch.size_bytes();
            if batch.attributes().is_control() {
                let (fixture, log) = skipping(&original, end, 70, end).await;
                flip(&fixture, base_offset, batch_end - 2);
                assert_eq!(log.verify_at(base_offset, NOW).await.unwrap().ranges_found, 1);
                assert_eq!(patch(&log, &leader).await, PatchProgress::Complete);
                assert_eq!(log.bad_ranges().len(), 1);
                assert_eq!(
                    (log.last_stable_offset(), all_aborted(&log)),
                    (end, aborted.clone())
                );
            }
        }
    });
}

/// Breaks in production: after a repair, consumers with `read_committed` get aborted records, or miss committed ones.
#[test]
pub fn a_patch_of_a_skipped_range_restores_the_outcome_of_each_transaction() {
    run(async {
        let original = Fixture::new();
        let log = original.open(small_config()).await;
        write(&log).await;
        let end = log.end_offset();
        assert!(log.segment_count() > 2);
        log.close().await.unwrap();
        let intact = original.copy();
        let leader = open(&intact, Some(end)).await;
        let later = async |log: &Log| {
            let mut writer = Writer::new(4);
            writer.write(log, &[("later", Some("value"))]).await;
            writer.end(log, ControlRecordType::Abort).await;
        };
        later(&leader).await;
        let outcomes = |log: &Log| (log.last_stable_offset(), all_aborted(log), committed(log));

        let name = format!("{:020}.log", 0);
        let segment = fs::read(original.path(&name)).unwrap();
        let mut batch_end = 0;
        for (number, batch) in Batches::new(&segment).enumerate().take(9) {
            batch_end += batch.unwrap().size_bytes();
            let (fixture, log) = skipping(&original, end, batch_end - 2, Offset::ZERO).await;
            later(&log).await;
            assert_eq!(patch(&log, &leader).await, PatchProgress::Complete);
            assert_eq!(log.first_flaw(), None);
            let check = |log: &Log, when| {
                assert!(
                    outcomes(log) == outcomes(&leader),
                    "a transaction has another outcome {when}: batch {number}"
                );
            };
            check(&log, "after the patch");
            assert!(!fixture.names().iter().any(|name| name.contains("skipped")));

            let (crashed, new_end) = (fixture.copy(), log.end_offset());
            let start = OpenState {
                recovery_point: Some(new_end),
                ..OpenState::default()
            };
            let (recovered, _) = crashed.open_with(small_config(), start).await;
            recovered.set_high_watermark(new_end);
            check(&recovered, "after a crash");
            log.close().await.unwrap();
            check(&open(&fixture, Some(new_end)).await, "after a restart");
        }
    });
}
