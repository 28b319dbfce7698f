use types::Offset;

use super::world::{ROLL_MS, World};
use crate::rules::Mode;

/// Breaks in production: a segment leaves the disk before the manifest names it, or a backlog writes the manifest for each segment.
#[test]
fn segments_are_uploaded_then_listed_then_confirmed() {
    let mut world = World::new(Mode::Tiered);
    world.append(10);
    assert_eq!(world.run(), "");
    world.add_segments(2);
    assert_eq!(world.run(), "take-over confirm upload upload write confirm");
    assert_eq!(world.log.confirmed.map(|part| part.end), Some(Offset(30)));
}

/// Breaks in production: each start and each election costs a request for every partition.
#[test]
fn an_idle_partition_makes_no_request_after_an_election() {
    let mut world = World::new(Mode::Tiered);
    (world.policy.retention_ms, world.policy.retention_bytes) = (Some(10 * ROLL_MS), Some(2001));
    world.add_segments(3);
    world.run();
    world.elect(2);
    for _ in 0..3 {
        assert_eq!(world.run(), "");
        world.wait(ROLL_MS);
    }
}

/// Breaks in production: the manifests of all partitions stay in memory, or each hourly upload takes over and sweeps again.
#[test]
fn a_leader_at_rest_reads_its_manifest_again() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(1);
    world.run();
    world.wait(ROLL_MS);
    world.add_segments(1);
    assert_eq!(world.run(), "read upload write confirm");
}

/// Breaks in production: a restore loses days of a slow partition, or old timestamps make a segment every second.
#[test]
fn the_active_segment_is_rolled_by_its_age() {
    let mut world = World::new(Mode::Tiered);
    world.append(1);
    world.run();
    world.wait(ROLL_MS / 10 * 9);
    assert_eq!(world.run(), "");
    world.wait(ROLL_MS / 10);
    assert_eq!(world.run(), "roll take-over confirm upload write confirm");
    world.wait(ROLL_MS);
    assert_eq!(world.run(), "");
}

/// Breaks in production: the indexes of a segment lack a transaction that is aborted later.
#[test]
fn an_open_transaction_holds_the_uploads_back() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(3);
    world.log.open_transaction = Some(15);
    world.run();
    let lag = world.lag();
    assert_eq!(
        (world.range(), lag.is_unstable, lag.segment_count),
        ((0, 10), true, 2)
    );
    world.log.open_transaction = None;
    world.run();
    assert_eq!((world.range(), world.lag().due_since), ((0, 30), None));
}

/// Breaks in production: the settings that delay or stop the copy have no effect, or a delay is reported as a fault.
#[test]
fn either_copy_lag_releases_a_segment() {
    let mut world = World::new(Mode::Tiered);
    (world.policy.copy_lag_ms, world.policy.copy_lag_bytes) = (Some(5000), Some(2000));
    world.add_segments(3);
    world.run();
    assert_eq!((world.range(), world.lag().due_since), ((0, 10), None));
    world.wait(5000);
    world.policy.is_copy_disabled = true;
    assert_eq!(world.run(), "");
    world.policy.is_copy_disabled = false;
    world.run();
    assert_eq!(world.range(), (0, 30));
}

/// Breaks in production: one future timestamp stops the uploads, or a topic without any limit is uploaded, unlike in Kafka.
#[test]
fn a_future_timestamp_has_no_lag_and_unlimited_lags_never_end() {
    let mut world = World::new(Mode::Tiered);
    world.policy.copy_lag_ms = None;
    world.add_segments(2);
    world.log.closed.insert(10, types::Timestamp(i64::MAX));
    assert_eq!(world.run(), "");
    world.policy.copy_lag_ms = Some(5000);
    world.run();
    assert_eq!(world.range(), (0, 10));
}

/// Breaks in production: `cluster upload` waits for an hour, or closes a segment for each later record.
#[test]
fn urgent_records_wait_for_no_lag_and_no_age() {
    let mut world = World::new(Mode::Tiered);
    world.policy.copy_lag_ms = Some(5000);
    world.add_segments(1);
    world.append(3);
    world.policy.urgent_below = types::Offset(13);
    world.run();
    assert_eq!(world.range(), (0, 13));
    world.append(1);
    assert_eq!(world.run(), "");
}

/// Breaks in production: after an election the list has a hole or an overlap.
#[test]
fn a_new_leader_continues_inside_its_segment() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(1);
    world.run();
    world.elect(2);
    world.log.closed.clear();
    world.add_segments(1);
    world.run();
    assert_eq!((world.range(), world.manifest().size_bytes()), ((0, 20), 2000));
    world.assert_becomes_clean();
}

/// Breaks in production: the manifest grows with each segment.
#[test]
fn older_entries_move_to_pages() {
    let mut world = World::new(Mode::Tiered);
    world.add_segments(600);
    world.run();
    let manifest = world.manifest();
    assert_eq!(
        (
            manifest.pages.len(),
            manifest.entries.len(),
            manifest.segment_count()
        ),
        (2, 88, 600)
    );
}
