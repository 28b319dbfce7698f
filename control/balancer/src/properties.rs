//! Random clusters with random faults and operators. The model checks the invariants at each step.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use config::BalanceMode;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::{RngSeed, TestRunner};

use crate::Selection;
use crate::model::{Cluster, GB, Log, MB, MINUTE, Random, WINDOW, directory};
use crate::planted::{self, Bug};

#[derive(Clone, Copy, Debug)]
enum Kind {
    Kill,
    StartAll,
    AddBroker,
    FailDisk,
    FillDisk,
    Cordon,
    Mute,
    Stall,
    Decommission,
    DecommissionDisk,
    CancelDecommission,
    Reassign,
    ChangeLoad,
    ChangeMode,
    ChangeController,
}

/// The kind of an event, the seed of its details, and the seconds until the next event.
type Event = (Kind, u64, u64);

fn story() -> impl Strategy<Value = (u64, Vec<Event>)> {
    use Kind::*;
    let kinds = vec![
        Kill,
        Kill,
        Kill,
        StartAll,
        StartAll,
        AddBroker,
        AddBroker,
        FailDisk,
        FillDisk,
        FillDisk,
        Cordon,
        Mute,
        Stall,
        Decommission,
        Decommission,
        DecommissionDisk,
        CancelDecommission,
        Reassign,
        Reassign,
        ChangeLoad,
        ChangeMode,
        ChangeController,
    ];
    // No time, a part of a move, just the window or the time until a broker is dead, and all the moves after that.
    let seconds = prop::sample::select(vec![0, 10, 100, 610, 610, 900]);
    let event = (prop::sample::select(kinds), any::<u64>(), seconds);
    (any::<u64>(), prop::collection::vec(event, 3..9))
}

fn add_broker(cluster: &mut Cluster, random: &mut Random, has_racks: bool) {
    let rack = if has_racks {
        ["a", "b", "c"][random.below(3)]
    } else {
        ""
    };
    let disks: Vec<u64> = (0..1 + random.below(2))
        .map(|_| [6 * GB, 12 * GB][random.below(2)])
        .collect();
    cluster.add_broker(rack, &disks);
}

fn random_log(random: &mut Random) -> Log {
    Log {
        read_per_second: random.below(2) as f64 * random.between(0.0, 4e6),
        ..Log::new(
            [0, 20 * MB, 300 * MB, 500 * MB, 900 * MB][random.below(5)],
            random.below(3) as f64 * random.between(0.0, 2e6),
        )
    }
}

fn random_cluster(random: &mut Random) -> Cluster {
    let mut cluster = Cluster::new(
        [BalanceMode::Heal, BalanceMode::On, BalanceMode::On][random.below(3)],
        &[],
    );
    cluster.facts.settings.dead = WINDOW;
    cluster.facts.changes_leaders = random.below(8) > 0;
    cluster.idle_tick = 5 * MINUTE;
    let (count, has_racks) = (3 + random.below(4), random.below(2) == 0);
    for id in 1..=count {
        add_broker(&mut cluster, random, has_racks);
        cluster.machine(id as i32).shard_count = 1 + random.below(3);
    }
    for _ in 0..3 {
        let replica_count = 1 + random.below(3);
        let partitions =
            (0..2 + random.below(4)).map(|_| (random.brokers(replica_count, count), random_log(random)));
        let position = cluster.add_topic(partitions.collect::<Vec<_>>());
        let topic = &mut cluster.facts.topics[position];
        match random.below(8) {
            0 => topic.is_excluded = true,
            1 => topic.leader_racks = vec!["b".to_owned(), "a".to_owned()],
            2 => (topic.is_internal, topic.wanted_replica_count) = (true, Some(3)),
            _ => {}
        }
    }
    cluster.round();
    cluster
}

fn happen(cluster: &mut Cluster, kind: Kind, random: &mut Random) {
    let ids: Vec<i32> = cluster.facts.brokers.iter().map(|broker| broker.id).collect();
    let id = ids[random.below(ids.len())];
    let disk = random.below(cluster.machines[&id].disks.len());
    let at = *cluster.logs.keys().nth(random.below(cluster.logs.len())).unwrap();
    match kind {
        Kind::Kill => cluster.kill(id),
        Kind::StartAll => ids.iter().for_each(|id| cluster.start(*id)),
        Kind::AddBroker => add_broker(cluster, random, cluster.facts.brokers[0].rack.is_some()),
        Kind::FailDisk if cluster.broker(id).directories.len() > 1 => cluster.fail_disk(id, disk),
        Kind::FailDisk => {}
        Kind::FillDisk => {
            let disk = &mut cluster.machine(id).disks[disk];
            disk.foreign_bytes = (disk.capacity_bytes as f64 * random.between(0.3, 0.85)) as u64;
        }
        Kind::Cordon => cluster.broker(id).cordoned.push(directory(id, disk)),
        Kind::Mute => cluster.machine(id).is_mute ^= true,
        Kind::Stall => cluster.machine(id).is_stalled ^= true,
        Kind::Decommission => drop(cluster.decommission(&Selection::Brokers(vec![id]))),
        Kind::DecommissionDisk => {
            let path = format!("/data/{disk}");
            drop(cluster.decommission(&Selection::Directory { broker: id, path }));
        }
        Kind::CancelDecommission => ids.iter().for_each(|id| cluster.cancel_decommission(*id)),
        Kind::Reassign => {
            let partition = cluster.partition(at);
            let positions = random.brokers(partition.replicas.len() - partition.adding.len(), ids.len());
            let target: Vec<i32> = positions
                .iter()
                .map(|position| ids[*position as usize - 1])
                .collect();
            cluster.reassign(at, &target);
        }
        Kind::ChangeLoad => cluster
            .logs
            .values_mut()
            .for_each(|log| log.produced_per_second = random_log(random).produced_per_second),
        Kind::ChangeMode => {
            cluster.facts.settings.mode =
                [BalanceMode::Off, BalanceMode::Heal, BalanceMode::On][random.below(3)]
        }
        Kind::ChangeController => cluster.change_controller(),
    }
    cluster.turns();
}

fn play((seed, events): &(u64, Vec<Event>)) -> Cluster {
    let mut cluster = random_cluster(&mut Random::new(*seed));
    for (kind, seed, seconds) in events {
        happen(&mut cluster, *kind, &mut Random::new(*seed));
        cluster.run(Duration::from_secs(*seconds));
    }
    // Moves to a stalled broker are tried again in each window, because it may have recovered.
    if cluster.machines.values().any(|machine| machine.is_stalled) {
        cluster.run(3 * WINDOW);
        cluster
            .machines
            .values_mut()
            .for_each(|machine| machine.is_stalled = false);
    }
    cluster.settle();
    cluster.check_obstacles();
    cluster
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 24,
        rng_seed: RngSeed::Fixed(0),
        failure_persistence: None,
        max_shrink_iters: 100,
        ..ProptestConfig::default()
    })]

    /// Breaks in production: some order of faults and operators' actions makes the balancer harm the cluster, or never settle.
    #[test]
    fn every_step_keeps_the_invariants(story in story()) {
        play(&story);
    }
}

/// Breaks in production: the simulation of clusters cannot replay a seed.
#[test]
fn the_same_story_gives_the_same_steps() {
    let story = (7, vec![(Kind::AddBroker, 1, 900), (Kind::Kill, 2, 900)]);
    let steps = play(&story).started;
    assert!(!steps.is_empty() && steps == play(&story).started);
}

fn invariant_of(bug: Bug) -> &'static str {
    match bug {
        Bug::ReplicaDropped => "COPIES",
        Bug::RacksIgnored => "RACKS",
        Bug::RoomIgnored => "ROOM",
        Bug::CordonIgnored => "CORDON",
        Bug::MovesUnlimited => "FEW",
        Bug::StalledMoveKept => "ENDS",
        Bug::OperatorMoveUndone => "OPERATOR",
        Bug::RestartsIgnored => "STABLE",
        Bug::HealsBeforeDead | Bug::HealsInMassOutage => "OUTAGE",
        Bug::OldReportTrusted => "FRESH",
        Bug::CooldownIgnored => "COOLDOWN",
    }
}

/// Breaks in production: the property test proves less than it claims.
#[test]
fn the_stories_find_each_planted_bug() {
    for bug in Bug::ALL.iter().copied() {
        let mut runner = TestRunner::deterministic();
        let mut stories = (0..500).map(|_| story().new_tree(&mut runner).unwrap().current());
        planted::plant(Some(bug));
        let found = stories.find_map(|story| {
            let panic = catch_unwind(AssertUnwindSafe(|| play(&story))).err()?;
            Some((story, panic.downcast::<String>().ok()?))
        });
        planted::plant(None);
        let (story, message) = found.unwrap_or_else(|| panic!("no story finds {bug:?}"));
        assert!(message.contains(invariant_of(bug)), "{bug:?}: {message}");
        play(&story);
    }
}
