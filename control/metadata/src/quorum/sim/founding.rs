//! Schedules of voters that start with empty disks: which of them may found a cluster, and when.

use std::time::Duration;

use types::{BrokerId, Offset};

use super::check::Checker;
use super::world::{Plan, World};

pub(super) const VOTERS: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];
/// Longer than several elections.
pub(super) const LONG: Duration = Duration::from_secs(5);

/// Three voters on a network without faults; none has started.
pub(super) fn world(seed: u64) -> World {
    world_of(seed, 3)
}

fn world_of(seed: u64, nodes: i32) -> World {
    world_with(seed, 3, nodes)
}

fn world_with(seed: u64, voters: i32, nodes: i32) -> World {
    let plan = Plan {
        nodes,
        voters,
        drop: 0,
        double: 0,
        delay: Duration::from_millis(2),
        sync: Duration::from_millis(2),
        crash: 0,
        faults: 0,
        changes: 0,
        new_disks: 0,
        snapshots: 0,
        proposals: 500,
        chaos: Duration::ZERO,
    };
    let mut world = World::new(seed, Some(plan));
    world.begin_chores();
    world
}

pub(super) fn run_for(world: &mut World, length: Duration) {
    let until = world.now + length;
    while world.now < until {
        world.turn().expect("nothing is lost");
    }
}

pub(super) fn converges(world: &mut World) {
    let until = world.now + LONG;
    while !world.has_converged() {
        assert!(world.now < until, "no cluster: {}", world.described());
        world.turn().expect("nothing is lost");
    }
}

pub(super) fn start(world: &mut World, ids: &[BrokerId]) {
    for id in ids {
        world.start(*id).expect("starts");
    }
}

/// Two new disks of three were a majority. They founded an empty cluster, and the third voter truncated its
/// log.
#[test]
pub(super) fn majority_with_new_disks_founds_no_cluster() {
    let mut world = world(1);
    start(&mut world, &VOTERS);
    converges(&mut world);
    run_for(&mut world, LONG);
    for id in VOTERS {
        world.crash(id);
    }
    let end = world.nodes[&BrokerId(1)].disk.end();
    assert!(end > Offset(10), "{end}");
    for id in [BrokerId(2), BrokerId(3)] {
        world.replace_disk(id);
    }
    start(&mut world, &[BrokerId(2), BrokerId(3)]);
    run_for(&mut world, LONG);
    assert!(world.leader().is_none(), "the first voter was not asked");
    start(&mut world, &[BrokerId(1)]);
    run_for(&mut world, LONG);
    assert!(world.leader().is_none(), "it has records");
    assert!(world.nodes[&BrokerId(1)].disk.end() >= end);
    assert_eq!(world.nodes[&BrokerId(2)].disk.end(), Offset::ZERO);
}

/// All voters have new disks, and found a cluster. A broker that is not a voter still has the old cluster's
/// metadata and records. It must not truncate the metadata and move its records aside.
#[test]
pub(super) fn replica_with_a_log_does_not_follow_a_younger_one() {
    let observer = BrokerId(4);
    let mut world = world_of(4, 4);
    start(&mut world, &VOTERS);
    start(&mut world, &[observer]);
    converges(&mut world);
    run_for(&mut world, LONG);
    for id in VOTERS {
        world.replace_disk(id);
    }
    world.crash(observer);
    let end = world.nodes[&observer].disk.end();
    assert!(end > Offset(10), "{end}");
    world.checker = Checker::default();
    start(&mut world, &VOTERS);
    run_for(&mut world, LONG);
    assert!(world.leader().is_some(), "nobody has anything that they know of");
    start(&mut world, &[observer]);
    let refused = loop {
        if let Err(what) = world.turn() {
            break what;
        }
    };
    assert!(refused.contains("founded again"), "{refused}");
    assert_eq!(world.nodes[&observer].disk.end(), end);
}

/// A voter that is down may have the cluster's log. Once it starts, founding is as fast as if it had been
/// there.
#[test]
pub(super) fn founding_waits_for_the_last_voter() {
    let mut world = world(2);
    start(&mut world, &[BrokerId(1), BrokerId(3)]);
    run_for(&mut world, LONG);
    assert!(world.leader().is_none());
    start(&mut world, &[BrokerId(2)]);
    run_for(&mut world, Duration::from_millis(500));
    assert!(world.leader().is_some(), "{}", world.described());
}

/// During the founding, one voter may lose its disk, or all may lose power, at any moment. The founding must
/// still finish, and keep every committed record.
#[test]
pub(super) fn founding_survives_crashes_at_any_point() {
    for turns in 0..150 {
        for lost in VOTERS {
            let mut world = world(turns);
            start(&mut world, &VOTERS);
            for _ in 0..turns {
                world.turn().expect("nothing is lost");
            }
            world.replace_disk(lost);
            run_for(&mut world, Duration::from_millis(turns % 7));
            start(&mut world, &[lost]);
            converges(&mut world);
        }
        let mut world = world(turns);
        start(&mut world, &VOTERS);
        for _ in 0..turns {
            world.turn().expect("nothing is lost");
        }
        VOTERS.iter().for_each(|id| world.crash(*id));
        start(&mut world, &VOTERS);
        converges(&mut world);
    }
}

/// A new disk has lost its votes and the records that it acknowledged. With the vote of such a voter, a voter
/// that was isolated could lead without the records that the other two had committed.
#[test]
pub(super) fn a_new_disk_does_not_vote() {
    let mut world = world(3);
    start(&mut world, &VOTERS);
    converges(&mut world);
    let leader = world.leader().expect("converged").node().id;
    let others = VOTERS.iter().copied().filter(|id| *id != leader);
    let others: Vec<BrokerId> = others.collect();
    let (behind, forgetful) = (others[0], others[1]);
    world.crash(behind);
    run_for(&mut world, LONG);
    world.crash(leader);
    world.replace_disk(forgetful);
    start(&mut world, &[behind, forgetful]);
    run_for(&mut world, LONG);
    assert!(world.leader().is_none(), "{}", world.described());
    start(&mut world, &[leader]);
    converges(&mut world);
}

fn add_voters(world: &mut World, ids: &[BrokerId]) {
    for id in ids {
        let leader = world.leader().expect("converged").node().id;
        world.add_voter(leader, *id).expect("nothing is lost");
        let is_added = |world: &World| {
            world.nodes.values().all(|node| {
                node.core
                    .as_ref()
                    .is_some_and(|core| core.voters().get(*id).is_some())
            })
        };
        let until = world.now + LONG;
        while !(is_added(world) && world.has_converged()) {
            assert!(world.now < until, "{id} is no voter: {}", world.described());
            world.turn().expect("nothing is lost");
        }
    }
}

/// The cluster began with one voter, and two were added. The first one gets a new disk, and knows no other
/// voter. It founded a second cluster beside the one that the two others continue.
#[test]
pub(super) fn only_initial_voter_founds_no_second_cluster() {
    let first = VOTERS[0];
    for seed in 0..20 {
        let mut world = world_with(seed, 1, 3);
        start(&mut world, &VOTERS);
        converges(&mut world);
        add_voters(&mut world, &VOTERS[1..]);
        // It leads when its disk is lost, or another voter does.
        if seed % 2 == 0 {
            world.crash(first);
            run_for(&mut world, LONG);
        }
        world.replace_disk(first);
        start(&mut world, &[first]);
        run_for(&mut world, LONG);
        converges(&mut world);
        assert_ne!(world.leader().expect("converged").node().id, first);
    }
}

/// Two initial voters get new disks at once, and both report empty disks. Three voters that were added later
/// keep the cluster.
#[test]
pub(super) fn initial_voters_found_no_second_cluster() {
    let (first, added) = (
        [BrokerId(1), BrokerId(2)],
        [BrokerId(3), BrokerId(4), BrokerId(5)],
    );
    for seed in 0..20 {
        let mut world = world_with(seed, 2, 5);
        start(&mut world, &first);
        start(&mut world, &added);
        converges(&mut world);
        add_voters(&mut world, &added);
        first.iter().for_each(|id| world.replace_disk(*id));
        // Operators do not replace two disks before the other voters have a leader.
        run_for(&mut world, LONG);
        start(&mut world, &first);
        run_for(&mut world, LONG);
        converges(&mut world);
        assert!(added.contains(&world.leader().expect("converged").node().id));
    }
}
