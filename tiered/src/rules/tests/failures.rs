use std::collections::BTreeSet;

use types::{LeaderEpoch, Offset, Timestamp};

use super::world::{DELAY_MS, FakeLog, World};
use crate::format::{Manifest, Object, RandomId, Writer};
use crate::rules::{Action, Claim, Mode, Outcome, Refusal};

const PAUSE_MS: u64 = 1000;

/// Breaks in production: the leader takes its own write for a foreign one, and uploads the segment again.
#[test]
fn a_write_without_an_answer_is_recognised() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(1);
    let write = world.run_until("write");
    world.carry_out(&write);
    world.answer(write, Outcome::Failed);
    assert_eq!(world.run(), "");
    world.wait(PAUSE_MS);
    assert_eq!(world.run(), "read confirm");
    assert!(!world.leader.is_failing());
}

/// Breaks in production: a delayed write arrives after the leader has given its objects up.
#[test]
fn a_write_that_may_still_arrive_is_repeated_unchanged() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(1);
    let delayed = world.run_until("write");
    world.answer(delayed.clone(), Outcome::Failed);
    world.add_segments(1);
    world.wait(PAUSE_MS);
    let repeated = world.run_until("write");
    assert_eq!(repeated, delayed);
    world.carry_out(&delayed);
    let outcome = world.carry_out(&repeated);
    world.answer(repeated, outcome);
    world.wait(PAUSE_MS);
    assert_eq!(world.run(), "read confirm upload write confirm");
    world.assert_becomes_clean();
}

/// Breaks in production: a paused leader overwrites the manifest of its successor, or its upload stays for ever.
#[test]
fn a_deposed_leader_changes_nothing() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(1);
    let paused = world.run_until("write");
    let deposed = world.elect(2);
    world.run();
    let successor = std::mem::replace(&mut world.leader, deposed);
    let outcome = world.carry_out(&paused);
    world.answer(paused, outcome);
    world.wait(PAUSE_MS);
    assert_eq!(world.run(), "read");
    assert!(matches!(world.leader.refusal(), Some(Refusal::Fenced { .. })));
    world.leader = successor;
    assert_eq!(world.objects.len(), 2);
    world.assert_becomes_clean();
}

/// Breaks in production: each failed upload leaves an object that is billed for ever.
#[test]
fn the_sweep_removes_failed_uploads_also_between_pages() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(300);
    let upload = world.run_until("upload");
    world.carry_out(&upload);
    world.answer(upload, Outcome::Failed);
    world.wait(PAUSE_MS);
    world.run();
    world.wait(DELAY_MS);
    assert_eq!(world.run(), "read survey write delete write confirm");
    world.assert_becomes_clean();
}

/// Breaks in production: the manifest and the disk are lost, and the sweep deletes the only copy of the records.
#[test]
fn the_sweep_keeps_the_segments_of_a_lost_or_emptied_manifest() {
    for is_missing in [true, false] {
        let mut world = World::new(Mode::Tiered);
        world.add_segments(3);
        world.run();
        let old = world.objects.clone();
        world.stored = world.stored.take().filter(|_| !is_missing);
        if let Some(stored) = &mut world.stored {
            stored.manifest = Manifest::empty(stored.manifest.writer, RandomId(0), Offset::ZERO);
        }
        world.log = FakeLog::default();
        // The leader that recovers takes over before it serves.
        world.carry_out(&Action::TakeOver(Claim {
            writer: Writer {
                generation: 0,
                leader_epoch: LeaderEpoch(2),
            },
            log_start: Offset::ZERO,
            local_start: Offset::ZERO,
            log_end: Offset::ZERO,
            confirmed_end: None,
            is_unclean: false,
        }));
        world.elect(3);
        world.add_segments(5);
        world.run();
        world.wait(DELAY_MS);
        assert!(world.run().contains("survey"));
        assert_eq!(world.objects, &world.named() | &old);
    }
}

/// A bucket whose manifest was put back after three more segments. Returns these segments, too.
fn with_outdated_manifest(mode: Mode, segment_count: usize) -> (World, BTreeSet<Object>) {
    let mut world = World::new(mode);
    world.add_segments(segment_count);
    world.run();
    let outdated = world.stored.clone();
    world.add_segments(3);
    world.run();
    world.stored = outdated;
    let unlisted = &world.objects - &world.named();
    assert_eq!(unlisted.len(), 3);
    (world, unlisted)
}

fn run_past_the_sweep(world: &mut World) {
    for _ in 0..4 {
        world.run();
        world.wait(DELAY_MS);
    }
    assert_eq!(world.manifest().sweep_at, None);
}

/// Breaks in production: a manifest is put back and the disk is lost, and the sweep deletes the only copy of the later records.
/// Or the segments from before an unclean election outlast their deletion.
#[test]
fn the_sweep_keeps_the_segments_that_an_unclean_leader_may_lack() {
    for (mode, segment_count) in [(Mode::Tiered, 300), (Mode::Backup, 2)] {
        let (mut world, unlisted) = with_outdated_manifest(mode, segment_count);
        let end = world.manifest().end;
        world.log.closed.split_off(&(end.0 + 1));
        (world.log.end, world.log.confirmed) = (end.0, None);
        world.carry_out(&Action::TakeOver(Claim {
            writer: Writer {
                generation: 0,
                leader_epoch: LeaderEpoch(2),
            },
            log_start: Offset::ZERO,
            local_start: Offset::ZERO,
            log_end: end,
            confirmed_end: None,
            is_unclean: true,
        }));
        world.elect(3);
        world.add_segments(5);
        world.log.start = end.0 - 10;
        run_past_the_sweep(&mut world);
        assert_eq!(world.objects, &world.named() | &unlisted);
    }
}

/// Breaks in production: the sweep deletes segments that the followers have already removed from their disks.
#[test]
fn the_sweep_keeps_the_segments_of_a_manifest_that_the_log_has_seen() {
    let (mut world, unlisted) = with_outdated_manifest(Mode::Tiered, 2);
    world.add_segments(1);
    // The leader's next write fails. Until it has taken over again, the log has the later end.
    let confirmed = world.log.confirmed.take();
    let write = Action::TakeOver(Claim {
        writer: world.manifest().writer,
        log_start: Offset::ZERO,
        local_start: Offset::ZERO,
        log_end: Offset(world.log.end),
        confirmed_end: confirmed.map(|part| part.end),
        is_unclean: false,
    });
    let outcome = world.carry_out(&write);
    world.answer(write, outcome);
    run_past_the_sweep(&mut world);
    assert_eq!(world.objects, &world.named() | &unlisted);
}

/// Breaks in production: a restored cluster deletes a segment that only the bucket has, or keeps those that a user has deleted.
#[test]
fn the_sweep_takes_from_an_earlier_generation_only_what_was_released() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(300);
    world.run();
    world.add_segments(1);
    world.run_until("write");
    let uncommitted = &world.objects - &world.named();
    assert_eq!(uncommitted.len(), 1);
    world.restore();
    world.log.start = 2900;
    for _ in 0..4 {
        world.run();
        world.wait(DELAY_MS);
    }
    assert_eq!(world.objects, &world.named() | &uncommitted);
    assert_eq!((world.range(), &world.manifest().released), ((2900, 3010), &None));
}

/// Breaks in production: a broker without the permission to delete stops its uploads, and its disk fills.
#[test]
fn failed_deletions_do_not_hold_up_uploads() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(2);
    world.run();
    world.log.start = 10;
    world.run();
    world.wait(DELAY_MS);
    world.add_segments(1);
    let delete = world.run_until("delete");
    world.answer(delete, Outcome::Failed);
    assert_eq!(world.run(), "upload write confirm");
    assert!(world.leader.is_failing());
    world.assert_becomes_clean();
}

/// Breaks in production: a lost `ringlog-remote` stops the retention of an idle partition.
#[test]
fn a_leader_without_its_totals_asks_the_bucket() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(2);
    world.run();
    (world.log.local_start, world.log.confirmed) = (20, None);
    world.elect(2);
    assert_eq!(world.run(), "take-over confirm");
}

/// Breaks in production: a wrong URL begins a new list, or an old cluster writes after a restore.
#[test]
fn a_missing_short_or_later_manifest_is_not_taken_over() {
    let writer = |generation, epoch| Writer {
        generation,
        leader_epoch: LeaderEpoch(epoch),
    };
    let take = |local_start, confirmed_end: Option<i64>, found: Option<(Writer, i64)>| {
        let claim = Claim {
            writer: writer(0, 5),
            log_start: Offset(10),
            local_start: Offset(local_start),
            log_end: Offset(30),
            confirmed_end: confirmed_end.map(Offset),
            is_unclean: false,
        };
        let found = found.map(|(writer, end)| Manifest::empty(writer, RandomId(1), Offset(end)));
        claim
            .take(Timestamp(0), RandomId(2), found, 0)
            .map(|manifest| manifest.end.0)
    };
    assert_eq!(take(10, None, None), Ok(10));
    assert_eq!(take(10, Some(10), None), Ok(10));
    // The file of the confirmed end is lost.
    assert!(matches!(take(20, None, None), Err(Refusal::Missing { .. })));
    assert_eq!(take(20, Some(0), None), Ok(10));
    // Retention has deleted segments that were not uploaded, and a crash has undone the rise of the log start.
    assert_eq!(take(20, Some(15), Some((writer(0, 4), 15))), Ok(15));
    assert!(matches!(take(10, Some(20), None), Err(Refusal::Missing { .. })));
    assert!(matches!(
        take(20, Some(20), Some((writer(0, 4), 19))),
        Err(Refusal::Outdated { .. })
    ));
    assert!(matches!(
        take(10, None, Some((writer(0, 6), 20))),
        Err(Refusal::Fenced { .. })
    ));
    assert!(matches!(
        take(10, None, Some((writer(1, 0), 20))),
        Err(Refusal::Fenced { .. })
    ));
    assert_eq!(take(20, Some(20), Some((writer(0, 5), 20))), Ok(20));
}
