use super::world::{DELAY_MS, FakeLog, World};
use crate::format::GARBAGE_MAX;
use crate::rules::Mode;

fn uploaded(segment_count: usize) -> World {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(segment_count);
    world.run();
    world
}

/// Breaks in production: records in both tiers count twice, and retention deletes half of the log.
#[test]
fn the_size_counts_each_record_once() {
    let mut world = uploaded(5);
    world.policy.retention_bytes = Some(4001);
    assert_eq!(world.run(), "");
    world.append(1);
    assert_eq!(world.run(), "write confirm");
    assert_eq!((world.range(), world.log.start), ((10, 50), 10));
}

/// Breaks in production: a reader with an older manifest loses its segment, or a new leader never deletes it.
#[test]
fn objects_stay_for_the_delay_also_across_an_election() {
    let mut world = uploaded(2);
    world.wait(10);
    world.add_segments(1);
    world.policy.retention_ms = Some(5);
    world.run();
    world.policy.retention_ms = None;
    world.elect(2);
    world.wait(DELAY_MS - 1);
    assert_eq!(
        (world.run().as_str(), world.range(), world.objects.len()),
        ("", (20, 30), 3)
    );
    world.wait(1);
    assert_eq!(world.run(), "take-over delete write confirm");
    world.assert_becomes_clean();
}

/// Breaks in production: deleted records come back after a restore.
#[test]
fn the_manifest_follows_the_log_start_also_past_its_end() {
    let mut world = uploaded(2);
    world.log.start = 15;
    world.run();
    assert_eq!((world.range(), world.manifest().segment_count()), ((15, 20), 1));
    world.add_segments(2);
    world.log.start = 33;
    world.run();
    assert_eq!((world.range(), world.manifest().segment_count()), ((33, 40), 1));
    world.assert_becomes_clean();
}

/// Breaks in production: retention stops at the first page, or removes a whole page too early.
#[test]
fn retention_goes_through_pages() {
    let mut world = uploaded(600);
    world.policy.retention_bytes = Some(300_000);
    assert_eq!(world.run(), "read-page read-page write confirm");
    assert_eq!((world.range(), world.manifest().pages.len()), ((3000, 6000), 1));
    world.assert_becomes_clean();
}

/// Breaks in production: the manifest grows without bound, or the objects that it forgets stay.
#[test]
fn the_sweep_deletes_what_the_garbage_cannot_hold() {
    let mut world = uploaded(GARBAGE_MAX + 100);
    world.policy.retention_bytes = Some(1000);
    world.run();
    assert_eq!(world.manifest().garbage.len(), GARBAGE_MAX);
    world.assert_becomes_clean();
    assert_eq!(world.objects.len(), 1);
}

/// Breaks in production: the objects stay after tiered storage is switched off, or the log has a hole when it is on again.
#[test]
fn switching_off_empties_the_list_and_a_new_one_can_begin() {
    let mut world = uploaded(300);
    (world.policy.mode, world.policy.is_copy_disabled) = (Mode::Off, true);
    (world.log.start, world.log.confirmed) = (2900, None);
    world.elect(2);
    assert_eq!(world.run(), "read take-over write");
    world.assert_becomes_clean();
    assert!(world.objects.is_empty());
    (world.policy.mode, world.policy.is_copy_disabled) = (Mode::Tiered, false);
    world.run();
    assert_eq!(
        (world.range(), world.manifest().segment_count()),
        ((2900, 3000), 10)
    );
}

/// Breaks in production: offsets that an unclean leader has given out again are deleted when tiered storage is switched on.
#[test]
fn the_log_start_of_an_earlier_history_deletes_nothing() {
    // With the higher start, the list is empty before the switch.
    for (mode, start) in [(Mode::Off, 90), (Mode::Off, 100), (Mode::Backup, 100)] {
        let mut world = uploaded(10);
        world.log.start = start;
        world.run();
        (world.policy.mode, world.policy.is_copy_disabled) = (mode, mode == Mode::Off);
        world.log.confirmed = None;
        world.run();
        world.log = FakeLog::default();
        world.append(50);
        world.elect(2);
        world.run();
        world.add_segments(7);
        (world.policy.mode, world.policy.is_copy_disabled) = (Mode::Tiered, false);
        world.run();
        assert_eq!(
            (world.log.start, world.range()),
            (0, (0, 120)),
            "{mode:?} {start}"
        );
    }
}
