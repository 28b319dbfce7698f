use engine::batch::ControlRecordType;
use engine::recovery::OpenState;
use types::{LeaderEpoch, Offset};

use crate::support::*;

#[test]
fn what_segments_lack_after_a_kill_comes_back_from_the_journal() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let a = directory.log("a", config(), &journal).await;
        let b = directory.log("b", config(), &journal).await;
        let mut sequence = 0;
        for number in 0..120 {
            produce(&a, batch(2, 30 + number, Some((7, sequence)))).await;
            sequence += 2;
            produce(&b, batch(1, 200, None)).await;
        }
        let acknowledged = [bytes(&a), bytes(&b)];
        let crash = directory.crash();
        // Remove the end of each log's newest segment, however much was written to it by now.
        for topic in ["a", "b"] {
            let last = last_segment(&crash.dir(topic));
            let bytes = std::fs::read(&last).unwrap();
            std::fs::write(&last, &bytes[..bytes.len() * 2 / 3]).unwrap();
        }
        let replayed = crash.replay(&["a", "b"]);
        assert!(replayed.batches_appended > 0, "{replayed:?}");
        assert_eq!(replayed.batches_without_place, 0);
        let again = crash.replay(&["a", "b"]);
        assert_eq!(again.frames, 0, "a replayed journal is void");
        let journal = crash.journal().await;
        for (topic, expected) in ["a", "b"].iter().zip(&acknowledged) {
            let start = OpenState {
                recovery_point: replayed.ends.get(&partition(topic)).copied(),
                ..OpenState::default()
            };
            let (log, _) = crash.log_with(topic, config(), start, &journal).await;
            log.set_high_watermark(log.end_offset());
            assert!(bytes(&log) == *expected, "{topic}");
            if *topic == "a" {
                let duplicate = append(&log, batch(2, 30 + 119, Some((7, sequence - 2))));
                assert!(duplicate.duplicate, "sequences survive");
                assert!(!append(&log, batch(2, 5, Some((7, sequence)))).duplicate);
            }
        }
    });
}

#[test]
pub fn a_snapshot_that_power_left_hides_no_abort_marker() {
    // The marker is in the journal, but its entry in the transaction index was only in the page cache. A start read the
    // producers from a later snapshot, and so did not write the entry again.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        produce(&log, transaction(7, 0)).await;
        append_marker(&log, 7, ControlRecordType::Abort);
        log.roll(NOW).await.unwrap();
        produce(&log, batch(1, 100, None)).await;
        let expected = log.aborted_transactions(Offset(0), log.end_offset()).unwrap();
        assert_eq!(expected.len(), 1);
        let crash = directory.crash();
        let lost = crash.dir("t").join("00000000000000000000.txnindex");
        std::fs::write(lost.with_extension("txncrc"), []).unwrap();
        std::fs::write(lost, []).unwrap();
        assert!(crash.dir("t").join("00000000000000000003.snapshot").exists());
        let replayed = crash.replay(&["t"]);
        let journal = crash.journal().await;
        let start = OpenState {
            recovery_point: replayed.ends.get(&partition("t")).copied(),
            ..OpenState::default()
        };
        let (log, _) = crash.log_with("t", config(), start, &journal).await;
        log.set_high_watermark(log.end_offset());
        let told = log.aborted_transactions(Offset(0), log.end_offset()).unwrap();
        assert_eq!(told, expected, "an aborted transaction counts as committed");
    });
}

/// Breaks in production: after a crash, transactions with damaged markers are open again, and take the outcomes of the next ones.
#[test]
pub fn a_start_keeps_the_outcomes_of_markers_in_a_bad_range() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        produce(&log, transaction(7, 0)).await;
        produce(&log, transaction(8, 0)).await;
        append_marker(&log, 7, ControlRecordType::Abort);
        append_marker(&log, 8, ControlRecordType::Commit);
        log.roll(NOW).await.unwrap();
        log.sync().await.unwrap();
        produce(&log, batch(1, 100, None)).await;
        let expected = log.aborted_transactions(Offset(0), log.end_offset()).unwrap();
        let crash = directory.crash();
        let path = crash.dir("t").join("00000000000000000000.log");
        let mut bytes = std::fs::read(&path).unwrap();
        // A marker has 78 bytes.
        let markers = bytes.len() - 2 * 78;
        bytes[markers..].fill(0xff);
        std::fs::write(path, bytes).unwrap();
        let replayed = crash.replay(&["t"]);
        let journal = crash.journal().await;
        let start = OpenState {
            recovery_point: replayed.ends.get(&partition("t")).copied(),
            ..OpenState::default()
        };
        let (log, _) = crash.log_with("t", config(), start, &journal).await;
        log.set_high_watermark(log.end_offset());
        assert_eq!(log.bad_ranges().len(), 1);
        assert_eq!(
            log.last_stable_offset(),
            log.end_offset(),
            "a transaction has lost its outcome"
        );
        assert_eq!(
            log.aborted_transactions(Offset(0), log.end_offset()).unwrap(),
            expected
        );
    });
}

#[test]
fn segments_and_directories_that_power_took_are_made_again() {
    // When power fails, the files of a new topic exist only in memory. The journal has every record.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        for _ in 0..20 {
            produce(&log, batch(1, 100, None)).await;
        }
        let expected = bytes(&log);
        let crash = directory.crash();
        std::fs::remove_dir_all(crash.dir("t")).unwrap();
        let replayed = crash.replay(&["t"]);
        assert_eq!(replayed.batches_appended, 20);
        let journal = crash.journal().await;
        let log = crash.log("t", config(), &journal).await;
        log.set_high_watermark(log.end_offset());
        assert!(bytes(&log) == expected);
    });
}

#[test]
fn a_torn_tail_of_the_segment_is_cut_before_the_journal_fills_it() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        for _ in 0..30 {
            produce(&log, batch(1, 100, None)).await;
        }
        let expected = bytes(&log);
        settled(&directory, "t", expected.len()).await; // not checkpointed
        let crash = directory.crash();
        let segment = crash.dir("t").join("00000000000000000000.log");
        let whole = std::fs::read(&segment).unwrap();
        assert_eq!(whole.len(), expected.len());
        let mut torn = whole.clone();
        torn[1000..1512].fill(0);
        std::fs::write(&segment, &torn).unwrap();
        crash.replay(&["t"]);
        assert!(std::fs::read(&segment).unwrap() == expected);
    });
}

#[test]
fn entries_of_deleted_topics_and_of_their_successors_are_told_apart() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let log = directory.log("gone", config(), &journal).await;
        produce(&log, batch(1, 100, None)).await;
        let crash = directory.crash();
        std::fs::remove_dir_all(crash.dir("gone")).unwrap();
        let replayed = crash.replay(&[]);
        assert!(replayed.ends.is_empty());
        assert!(!crash.dir("gone").exists(), "a deleted topic comes back");
    });
}

#[test]
fn a_start_after_a_checkpoint_reads_only_what_came_behind() {
    // A start that checks the whole log takes longer as the log grows.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal().await;
        let log = directory.log("t", config(), &journal).await;
        for _ in 0..150 {
            produce(&log, batch(1, 200, None)).await;
        }
        journal.checkpoint().await;
        let point = log.recovery_point();
        assert_eq!(point, Offset(150));
        for _ in 0..5 {
            produce(&log, batch(1, 200, None)).await;
        }
        let size = log.size_bytes();
        let crash = directory.crash();
        let replayed = crash.replay(&["t"]);
        assert_eq!(replayed.ends[&partition("t")], Offset(155));
        let journal = crash.journal().await;
        let start = OpenState {
            recovery_point: Some(point),
            ..OpenState::default()
        };
        let (log, report) = crash.log_with("t", config(), start, &journal).await;
        assert_eq!(log.end_offset(), Offset(155));
        assert!(
            report.bytes_checked > 0 && report.bytes_checked < size / 10,
            "{report:?} of {size}"
        );
    });
}

#[test]
fn a_checkpoint_of_a_small_log_makes_no_file_of_epochs_until_there_are_two() {
    // One more file for each of 1,000 new logs delayed their producers. But an epoch that is only in memory would be
    // lost, and followers would get a wrong end offset for it.
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        let has_file = |directory: &Directory| directory.dir("t").join("leader-epoch-checkpoint").exists();
        let epochs = async |directory: &Directory, start| {
            directory.replay(&["t"]);
            let journal = directory.journal().await;
            let (log, _) = directory.log_with("t", config(), start, &journal).await;
            [0, 1, 2].map(|epoch| log.offset_for_leader_epoch(LeaderEpoch(epoch)))
        };
        log.begin_epoch(LeaderEpoch(0));
        for _ in 0..3 {
            produce(&log, batch(1, 100, None)).await;
        }
        journal.checkpoint().await;
        assert_eq!(log.recovery_point(), Offset(3));
        assert!(!has_file(&directory));
        let start = OpenState {
            recovery_point: Some(Offset(3)),
            ..OpenState::default()
        };
        let zero = |end| Some((LeaderEpoch(0), Offset(end)));
        let found = epochs(&directory.crash(), start).await;
        assert_eq!(found, [zero(3), None, None]);

        log.begin_epoch(LeaderEpoch(2));
        produce(&log, batch(1, 100, None)).await;
        journal.checkpoint().await;
        assert!(has_file(&directory));
        let start = OpenState {
            recovery_point: Some(Offset(4)),
            ..OpenState::default()
        };
        let two = Some((LeaderEpoch(2), Offset(4)));
        let found = epochs(&directory.crash(), start).await;
        assert_eq!(found, [zero(3), zero(3), two]);
    });
}

#[test]
fn flipped_bits_in_a_journal_lose_nothing_that_segments_have() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        for _ in 0..30 {
            produce(&log, batch(1, 100, None)).await;
        }
        let expected = bytes(&log);
        settled(&directory, "t", expected.len()).await;
        let whole = directory.crash();
        let dir = engine::journal::ring_dir(whole.path());
        let name = std::fs::read_dir(dir)
            .unwrap()
            .next()
            .unwrap()
            .unwrap()
            .file_name();
        for position in [4096 + 100, 3 * 4096 + 10, 9 * 4096 + 60] {
            let crash = whole.crash();
            let file = engine::journal::ring_dir(crash.path()).join(&name);
            let mut bytes = std::fs::read(&file).unwrap();
            bytes[position] ^= 4;
            std::fs::write(&file, bytes).unwrap();
            crash.replay(&["t"]);
            let segment = crash.dir("t").join("00000000000000000000.log");
            assert!(
                std::fs::read(segment).unwrap() == expected,
                "flipped at {position}"
            );
        }
    });
}
