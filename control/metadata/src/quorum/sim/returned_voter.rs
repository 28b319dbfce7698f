//! Schedules of voters that return with another directory.

use std::time::Duration;

use types::BrokerId;

use super::founding::{LONG, VOTERS, converges, run_for, start, world};
use super::world::World;

fn has_vote(world: &World, id: BrokerId) -> bool {
    let key = world.nodes[&id].key;
    let is_named = world.leader().is_some_and(|leader| leader.voters().names(&key));
    is_named
        && world.nodes[&id]
            .core
            .as_ref()
            .is_some_and(|core| !core.has_lost_vote())
}

fn founded(seed: u64) -> World {
    let mut world = world(seed);
    start(&mut world, &VOTERS);
    converges(&mut world);
    world
}

/// The leader, and the two others.
fn roles(world: &World) -> [BrokerId; 3] {
    let leader = world.leader().expect("converged").node().id;
    let mut ids = VOTERS;
    ids.sort_by_key(|id| *id != leader);
    ids
}

/// Breaks in production: the nodes of a cluster are replaced in turn, and the second one takes the quorum with it.
#[test]
fn all_disks_are_replaced_in_turn() {
    for seed in 0..10 {
        let mut world = founded(seed);
        for id in VOTERS {
            world.replace_disk(id);
            start(&mut world, &[id]);
            run_for(&mut world, LONG);
            assert!(has_vote(&world, id), "{id}: {}", world.described());
        }
        converges(&mut world);
    }
}

/// Breaks in production: a volume that was missing at one start returns, and committed records are lost.
#[test]
pub(super) fn the_former_disk_may_return_at_any_moment() {
    for steps in 0..8 {
        let mut world = founded(steps);
        let [leader, third, changing] = roles(&world);
        world.crash(changing);
        let node = &world.nodes[&changing];
        let former = (node.key, node.disk.clone());
        world.replace_disk(changing);
        start(&mut world, &[changing]);
        // The third voter fails while the first change is on its way, or a little later.
        let end = world.now + LONG;
        while world.leader().is_none_or(|core| core.voters().names(&former.0)) {
            assert!(world.now < end, "{}", world.described());
            world.turn().expect("nothing is lost");
        }
        run_for(&mut world, Duration::from_millis(steps * steps));
        world.crash(third);
        run_for(&mut world, LONG);
        world.crash(leader);
        world.crash(changing);
        let node = world.nodes.get_mut(&changing).expect("there");
        (node.key, node.disk) = former;
        start(&mut world, &[third, changing]);
        run_for(&mut world, LONG);
        start(&mut world, &[leader]);
        run_for(&mut world, LONG);
        converges(&mut world);
        assert!(has_vote(&world, changing), "{}", world.described());
    }
}

/// Breaks in production: two new disks of three get votes from a leader that has not noticed the loss of its majority.
#[test]
fn a_majority_of_new_disks_gets_no_votes() {
    let mut world = founded(1);
    let [leader, others @ ..] = roles(&world);
    let voters = |world: &World| world.nodes[&leader].core.as_ref().expect("runs").voters().clone();
    let before = voters(&world);
    others.iter().for_each(|id| world.replace_disk(*id));
    start(&mut world, &others);
    run_for(&mut world, LONG);
    assert!(world.leader().is_none(), "{}", world.described());
    assert_eq!(voters(&world), before);
}
