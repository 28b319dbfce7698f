//! A replay reports a loss only if the records were durable, and the loss outlives the journal.

use std::cell::Cell;
use std::io;

use engine::journal::{Loss, Replayed, ring_dir};
use engine::log::Log;
use engine::recovery::{OpenState, Owner, Owners, replay};
use types::{LeaderEpoch, Offset, TopicIdPartition};

use crate::support::*;

struct Checkpoint(Cell<Option<Offset>>);

impl Owners for &Checkpoint {
    fn owner(&self, _: TopicIdPartition) -> Option<Owner> {
        Some(Owner {
            topic: "t".to_owned(),
            state: OpenState {
                recovery_point: self.0.get(),
                ..OpenState::default()
            },
            is_compacted: false,
            is_away: false,
        })
    }

    fn store_recovery_point(&self, _: TopicIdPartition, offset: Offset) -> io::Result<()> {
        self.0.set(Some(offset));
        Ok(())
    }
}

/// Replays a copy whose segment is empty. Returns the result, and the recovery point in the checkpoint afterwards.
fn replay_emptied(directory: &Directory, recovery_point: Option<Offset>) -> (Replayed, Option<Offset>) {
    let crash = directory.crash();
    std::fs::write(last_segment(&crash.dir("t")), []).unwrap();
    let checkpoint = Checkpoint(Cell::new(recovery_point));
    let replayed = replay(crash.path(), &checkpoint).unwrap();
    (replayed, checkpoint.0.get())
}

fn loss(replayed: &Replayed) -> Option<(i64, i64)> {
    let Loss { end, durable_end } = replayed.lost.get(&partition("t"))?;
    assert_eq!(replayed.recovery_point(partition("t")), Some(*durable_end));
    Some((end.0, durable_end.0))
}

/// Breaks in production: a small log has no epoch checkpoint, and a bit flips in the epoch of its last synced batch. All later batches
/// seem to be of a truncated history, and are dropped.
#[test]
fn a_flipped_epoch_of_the_last_synced_batch_costs_no_later_one() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        for number in 0..4 {
            produce(&log, batch(1, 100, None)).await;
            if number == 1 {
                journal.checkpoint().await;
            }
        }
        let mut segment = bytes(&log);
        let batch_bytes = segment.len() / 4;
        segment[batch_bytes + 14] ^= 1;
        for batches_in_segment in 2..=4 {
            let crash = directory.crash();
            assert!(!crash.dir("t").join("leader-epoch-checkpoint").exists());
            let written = &segment[..batches_in_segment * batch_bytes];
            std::fs::write(last_segment(&crash.dir("t")), written).unwrap();
            let replayed = replay(crash.path(), &Checkpoint(Cell::new(Some(Offset(2))))).unwrap();
            let start = OpenState {
                recovery_point: replayed.recovery_point(partition("t")),
                ..OpenState::default()
            };
            let journal = crash.journal().await;
            let (log, _) = crash.log_with("t", config(), start, &journal).await;
            assert_eq!(
                (log.end_offset(), log.latest_epoch()),
                (Offset(4), Some(LeaderEpoch(0))),
                "{batches_in_segment}"
            );
        }
    });
}

/// Breaks in production: an operator replaces a sound disk; or a replica that has lost records stays in sync.
#[test]
fn a_hole_before_a_journaled_batch_is_a_loss_only_if_it_was_synced() {
    run(async {
        for is_synced in [false, true] {
            let directory = Directory::new();
            let journal = directory.journal_with(lazy_journal()).await;
            let log = directory.log("t", config(), &journal).await;
            produce(&log, batch(1, 100, None)).await;
            append(&log, batch(1, 9_000, None));
            if is_synced {
                log.commit(Offset(2)).await.unwrap();
            }
            append(&log, batch(1, 100, None));
            log.commit(Offset(3)).await.unwrap();
            // Its commit waits for all earlier frames.
            let other = directory.log("u", config(), &journal).await;
            produce(&other, batch(1, 100, None)).await;
            let crash = directory.crash();
            std::fs::write(last_segment(&crash.dir("t")), []).unwrap();
            let replayed = crash.replay(&["t"]);
            assert_eq!((replayed.batches_without_place, replayed.frames_lost), (1, 0));
            assert_eq!(loss(&replayed), is_synced.then_some((1, 3)));
        }
    });
}

/// Breaks in production: the replay lowers the recovery point to the end of a damaged log, which then looks complete.
#[test]
pub fn the_recovery_point_keeps_a_loss() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        produce(&log, batch(1, 9_000, None)).await;
        produce(&log, batch(1, 100, None)).await;
        for (before, after) in [(None, 2), (Some(Offset(1)), 2), (Some(Offset(7)), 7)] {
            let (replayed, stored) = replay_emptied(&directory, before);
            assert_eq!(stored, Some(Offset(after)), "a loss is forgotten");
            assert_eq!(loss(&replayed), Some((0, after)));
        }
    });
}

/// Breaks in production: an operator replaces a sound disk; or a note hides the loss of later records.
#[test]
fn a_truncation_explains_its_own_offsets_until_it_is_finished() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        for _ in 0..2 {
            produce(&log, batch(2, 9_000, None)).await;
        }
        assert_eq!(log.truncate(Offset(3)).await.unwrap(), Offset(2));
        let is_loss = |recovery_point| {
            let crash = directory.crash();
            let start = OpenState {
                recovery_point: Some(Offset(recovery_point)),
                ..OpenState::default()
            };
            async move {
                let (log, report) = Log::open(&crash.dir("t"), config().into(), start, None)
                    .await
                    .unwrap();
                !report
                    .interrupted
                    .explain(&(log.end_offset()..Offset(recovery_point)))
            }
        };
        assert_eq!((is_loss(4).await, is_loss(5).await), (false, true));
        log.finish_truncations().await;
        assert!(is_loss(4).await);
    });
}

/// Breaks in production: a flipped bit in the journal loses acknowledged records silently; or a torn write raises an alarm.
#[test]
fn a_damaged_frame_is_lost_if_a_later_one_says_that_it_was_durable() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(lazy_journal()).await;
        let log = directory.log("t", config(), &journal).await;
        for _ in 0..3 {
            produce(&log, batch(1, 100, None)).await;
        }
        for (frame, expected) in [(1, (1, Some((0, 3)))), (2, (1, Some((1, 3)))), (3, (0, None))] {
            let damaged = directory.crash();
            let file = ring_dir(damaged.path()).join("00000000.journal");
            let mut bytes = std::fs::read(&file).unwrap();
            bytes[frame * 4096 + 100] ^= 1;
            std::fs::write(&file, bytes).unwrap();
            let (replayed, _) = replay_emptied(&damaged, None);
            assert_eq!((replayed.frames_lost, loss(&replayed)), expected, "frame {frame}");
        }
    });
}
