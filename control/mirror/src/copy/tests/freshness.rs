//! The lag in seconds, and stale mirrors of compacted topics.

use std::time::Duration;

use config::MirrorStop;
use types::Offset;

use super::copied;
use super::world::World;
use crate::copy::{Truncation, problems};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// Breaks in production: an idle mirror raises the alert for lag, or a mirror without a source reports none.
#[test]
fn the_lag_is_the_time_since_the_mirror_had_everything() {
    let mut world = copied(1);
    world.now += MINUTE;
    world.copy.handle_silence(world.now);
    assert_eq!(world.copy.lag(world.now + SECOND / 2), Duration::ZERO);
    assert_eq!(world.copy.lag(world.now + MINUTE), MINUTE);
    world.copy.handle_failure(world.now, problems::disk_full());
    world.copy.handle_silence(world.now + MINUTE);
    assert_eq!(world.copy.lag(world.now + MINUTE), MINUTE);
    world.pause(2 * MINUTE);
    assert_eq!(world.copy.lag(world.now), 2 * MINUTE);
    world.run(2);
    assert_eq!(world.copy.lag(world.now), Duration::ZERO);
}

/// Breaks in production: a link without its source has a lag of 0 records, and an operator expects a failover to lose nothing.
#[test]
fn the_lag_in_records_is_known_only_while_the_source_answers() {
    let mut world = copied(1);
    assert_eq!(world.copy.full_lag(world.now).known_records(), Some(0));
    assert_eq!(world.copy.full_lag(world.now + MINUTE).known_records(), None);
    world.now += MINUTE;
    world.copy.handle_silence(world.now);
    assert_eq!(world.copy.full_lag(world.now).known_records(), Some(0));
    world.copy.handle_failure(world.now, problems::disk_full());
    assert_eq!(world.copy.full_lag(world.now).known_records(), None);
    world.pause(MINUTE);
    assert_eq!(world.copy.full_lag(world.now).known_records(), None);
    world.run(2);
    assert_eq!(world.copy.full_lag(world.now).known_records(), Some(0));
}

/// Breaks in production: the lag of a mirror that is always a second behind grows for ever.
#[test]
fn a_steady_backlog_has_a_steady_lag() {
    let mut world = copied(1);
    world.produce(20);
    for _ in 0..200 {
        world.produce(2);
        world.run(1);
    }
    let lag = world.copy.lag(world.now);
    assert!((SECOND * 8 / 10..SECOND * 3 / 2).contains(&lag), "{lag:?}");
}

/// Breaks in production: a restart makes a mirror that has been without its source for an hour look fresh.
#[test]
fn a_new_leader_without_a_source_counts_from_the_last_batch() {
    let mut world = copied(1);
    world.now += 60 * MINUTE;
    world.elect();
    assert!(world.copy.lag(world.now + SECOND) <= SECOND);
    assert!(world.copy.lag(world.now + MINUTE) >= 61 * MINUTE);
}

/// A compacted mirror that has copied a batch, which was written some time after the mirror's creation.
fn compacted(delete_retention: Duration) -> World {
    let mut world = World::new();
    world.log.delete_retention = Some(delete_retention);
    world.now += 60 * MINUTE;
    world.produce(1);
    world.run(3);
    world
}

/// The source gets five batches and compacts the fourth away, so the first fetch has no hole. Returns the stop.
fn continue_over_a_hole(world: &mut World) -> Option<MirrorStop> {
    world.produce(5);
    let fourth = world.source.batches.len() - 2;
    world.source.batches.remove(fourth);
    world.run(5);
    world.copy.stop()
}

fn stale(end: i64, source_end: i64) -> Option<MirrorStop> {
    Some(MirrorStop::Stale {
        end: Offset(end),
        source_end: Some(Offset(source_end)),
    })
}

/// Breaks in production: a former leader that had copied more, and was away during the truncation, keeps its deleted keys.
#[test]
fn a_new_copy_replaces_logs_up_to_the_end_of_the_source_also_under_the_next_leader() {
    let mut world = compacted(MINUTE);
    world.pause(2 * MINUTE);
    let stop = continue_over_a_hole(&mut world).unwrap();
    let of_0_5_0 = serde_json::from_str(r#"{"stale":{"end":30}}"#).unwrap();
    for (stop, old_end) in [(stop, Offset(60)), (of_0_5_0, Offset(30))] {
        world.elect();
        world.copy.handle_recorded_stop(stop);
        assert_eq!(
            world.copy.truncation(true),
            Some(Truncation::CopyAnew { old_end })
        );
    }
}

/// Breaks in production: a mirror keeps keys that were deleted while it was away.
#[test]
fn a_hole_after_a_long_absence_is_stale() {
    let stale = stale(30, 60);
    let mut paused = compacted(MINUTE);
    paused.pause(2 * MINUTE);
    assert_eq!(continue_over_a_hole(&mut paused), stale);

    let mut restarted = compacted(MINUTE);
    restarted.produce(5);
    restarted.source.batches.remove(4);
    restarted.now += 2 * MINUTE;
    restarted.elect();
    restarted.run(5);
    assert_eq!(restarted.copy.stop(), stale);

    let mut throttled = compacted(MINUTE);
    throttled.now += 2 * MINUTE;
    assert_eq!(continue_over_a_hole(&mut throttled), stale);
}

/// Breaks in production: an election here stops a topic that has been idle for a day, and has got records a moment ago.
#[test]
fn the_idle_time_before_an_election_does_not_count() {
    for (removed, stop) in [(2, None), (4, None), (1, stale(10, 60))] {
        let mut world = compacted(MINUTE);
        world.now += 60 * MINUTE;
        world.elect();
        world.produce(5);
        // Without a batch before it, the hole may be an hour old.
        world.source.batches.remove(removed);
        world.run(5);
        assert_eq!(world.copy.stop(), stop, "without batch {removed}");
    }
}

/// Breaks in production: a compacted topic is copied anew after every restart, or can never be copied.
#[test]
fn a_hole_alone_is_not_stale() {
    let mut restarted = compacted(MINUTE);
    restarted.now += 10 * SECOND;
    restarted.elect();
    assert_eq!(continue_over_a_hole(&mut restarted), None);

    let mut caught_up = compacted(MINUTE);
    caught_up.pause(2 * MINUTE);
    caught_up.run(2);
    assert_eq!(continue_over_a_hole(&mut caught_up), None);

    let mut first_copy = slow_first_copy(MINUTE);
    first_copy.assert_equal();
    assert_eq!(continue_over_a_hole(&mut first_copy), None);
}

/// The copy takes 50 s, and each of its fetches has a hole.
fn slow_first_copy(delete_retention: Duration) -> World {
    let mut world = World::new();
    world.log.delete_retention = Some(delete_retention);
    world.produce(2_000);
    world.source.batches = world.source.batches.iter().skip(1).step_by(2).cloned().collect();
    world.run(510);
    world
}

/// Breaks in production: a long first copy keeps deleted keys, or repeats for ever.
#[test]
fn a_first_copy_that_outlasts_the_tombstones_is_repeated_once() {
    let mut world = slow_first_copy(40 * SECOND);
    assert!(world.copy.ends_stop_itself("accounts"));
    world.log.truncate(world.copy.truncation(true).unwrap());
    world.pause(SECOND);
    world.run(300);
    assert_eq!(world.copy.stop(), None);
    world.run(200);
    assert!(matches!(world.copy.stop(), Some(MirrorStop::Stale { .. })));
    assert!(!world.copy.ends_stop_itself("accounts"));
}
