use types::{LeaderEpoch, Offset};

use super::world::{DELAY_MS, FakeLog, ROLL_MS, World};
use crate::rules::{Mode, Refusal};

fn backed_up(segment_count: usize) -> World {
    let mut world = World::new(Mode::Backup);
    world.add_segments(segment_count);
    world.run();
    world
}

/// Breaks in production: a compacted log deletes local segments, or is uploaded whole for each new one.
#[test]
fn a_backup_grows_and_is_never_confirmed() {
    let mut world = backed_up(2);
    world.elect(2);
    assert_eq!(world.run(), "read");
    world.add_segments(1);
    assert_eq!(world.run(), "take-over upload write");
    assert_eq!((world.range(), world.log.confirmed), ((0, 30), None));
}

/// Breaks in production: the backup keeps every value that a key ever had, or is incomplete for a while.
#[test]
fn one_write_replaces_the_list_after_a_compaction() {
    let mut world = backed_up(3);
    world.log.closed.remove(&10);
    world.log.cleaned = 20;
    assert_eq!(world.run(), "");
    world.wait(ROLL_MS);
    assert_eq!(world.run(), "read upload upload write");
    assert_eq!(
        (world.manifest().segment_count(), world.manifest().compacted_to),
        (2, Some(Offset(20)))
    );
    world.assert_becomes_clean();
}

/// Breaks in production: the backup has a value but not its tombstone, and a restore brings the key back.
#[test]
fn a_backup_that_the_cleaner_has_passed_is_replaced_at_once() {
    let mut world = backed_up(1);
    world.add_segments(1);
    world.log.cleaned = 20;
    assert_eq!(world.run(), "upload upload write");
}

/// Breaks in production: a new leader's backup lacks records that the old one had.
#[test]
fn a_replacement_is_not_shorter_than_the_old_list() {
    let mut world = backed_up(2);
    world.elect(2);
    world.log.closed.remove(&20);
    world.log.cleaned = 10;
    world.wait(ROLL_MS);
    assert_eq!(world.run(), "read take-over upload roll upload write");
    assert_eq!(world.range(), (0, 20));
}

/// Breaks in production: consumers of a topic that is tiered now get records that compaction has removed.
#[test]
fn a_backup_never_becomes_a_tier() {
    let mut world = backed_up(2);
    let old = world.named();
    world.policy.mode = Mode::Tiered;
    assert_eq!(world.run(), "upload upload write confirm");
    assert!(world.named().is_disjoint(&old));
}

/// Breaks in production: a replica has lost its files, and its new records replace the only copy of all keys.
#[test]
fn a_log_that_has_lost_records_does_not_replace_its_backup() {
    let mut world = backed_up(3);
    let copy = world.named();
    world.log = FakeLog::default();
    world.log.epoch = 2;
    world.elect(2);
    // The log is shorter than the backup at first, and then longer and compacted.
    for cleaned in [0, 40] {
        world.add_segments(2);
        world.log.cleaned = cleaned;
        for _ in 0..3 {
            world.run();
            world.wait(ROLL_MS + DELAY_MS);
        }
        assert_eq!((&world.objects, &world.named()), (&copy, &copy));
        assert_eq!(
            world.leader.refusal(),
            Some(&Refusal::BehindCopy { end: Offset(30) })
        );
    }
    (world.policy.mode, world.policy.is_copy_disabled) = (Mode::Off, true);
    world.assert_becomes_clean();
    assert!(world.objects.is_empty());
}

/// Breaks in production: the backup of a truncated mirror continues after records that the log has replaced, and a restore mixes both.
#[test]
fn the_backup_of_a_truncated_mirror_is_replaced() {
    let mut world = backed_up(2);
    let old = world.named();
    world.policy.is_mirror = true;
    world.elect(1000);
    assert_eq!(world.run(), "read");
    world.stored.as_mut().unwrap().manifest.leader_epochs[0].epoch = LeaderEpoch(7);
    world.elect(1001);
    world.run();
    assert!(world.named().is_disjoint(&old));
    assert_eq!((world.range(), world.leader.refusal()), ((0, 20), None));
}

/// Breaks in production: the last leader lacked an epoch whose records compaction had removed, and the backups stop for good.
#[test]
fn an_epoch_from_before_the_upload_is_no_loss() {
    let mut world = backed_up(2);
    world.log.epoch = 1;
    world.elect(2);
    world.add_segments(1);
    assert_eq!(world.run(), "read take-over upload write");
}
