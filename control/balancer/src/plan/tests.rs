//! Small clusters with a known result, and many random clusters with rules that every plan must follow.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;

use super::*;
use crate::layout::{Availability, Broker, Mobility, Partition};
use crate::model::Random;

const MB: u64 = 1_000_000;

fn brokers(racks: &[Option<&str>]) -> Vec<Broker> {
    let broker = |(id, rack): (i32, &Option<&str>)| Broker {
        id,
        rack: rack.map(str::to_owned),
        ..Broker::default()
    };
    (1..).zip(racks).map(broker).collect()
}

fn partition(index: i32, replicas: &[i32], bytes: u64) -> Partition {
    Partition {
        topic: "t".to_owned(),
        index,
        replicas: replicas.to_vec(),
        bytes,
        ..Partition::default()
    }
}

fn balance() -> Goal {
    Goal {
        tolerance: 0.1,
        scope: Scope::Balance,
        ..Goal::default()
    }
}

fn drain(broker: i32) -> Goal {
    Goal {
        drained: BTreeSet::from([broker]),
        scope: Scope::Needed,
        ..balance()
    }
}

fn bytes(plan: &Plan) -> Vec<(i32, u64)> {
    let after = plan.after.iter();
    after.map(|(id, load)| (*id, load.bytes.round() as u64)).collect()
}

#[test]
fn a_balanced_cluster_needs_no_moves() {
    // If the tool always found something to move, each run would copy data over the network.
    let layout = Layout {
        brokers: brokers(&[None; 3]),
        partitions: (0..30)
            .map(|at| {
                partition(
                    at,
                    &[at % 3 + 1, (at + 1) % 3 + 1],
                    100 * MB + at as u64 * MB / 10,
                )
            })
            .collect(),
    };
    assert_eq!(plan(&layout, &balance()).unwrap().moves, []);
}

#[test]
fn a_new_broker_gets_its_share_and_nothing_else_moves() {
    let layout = Layout {
        brokers: brokers(&[None; 4]),
        partitions: (0..12)
            .map(|at| partition(at, &[at % 3 + 1, (at + 1) % 3 + 1], 100 * MB))
            .collect(),
    };
    let plan = plan(&layout, &balance()).unwrap();
    // 24 replicas on 4 brokers: 6 each
    assert_eq!(bytes(&plan), [1, 2, 3, 4].map(|id| (id, 600 * MB)));
    assert_eq!(plan.moves.iter().map(|moved| moved.bytes).sum::<u64>(), 600 * MB);
    assert!(plan.moves.iter().all(|moved| moved.added().eq([4])));
}

/// Breaks in production: the plan for a large cluster ends early, or moves many small partitions instead of a few large ones.
#[test]
fn a_large_cluster_is_balanced_with_its_largest_partitions() {
    let size = |index| if index % 5 == 0 { 100 * MB } else { MB };
    let partitions = (0..1500).map(|index| partition(index, &[1], size(index)));
    let layout = Layout {
        brokers: brokers(&[None, None]),
        partitions: partitions.collect(),
    };
    let plan = plan(&layout, &balance()).unwrap();
    assert!(plan.moves.iter().all(|moved| moved.bytes == 100 * MB));
    assert!((140..=156).contains(&plan.moves.len()), "{}", plan.moves.len());
}

#[test]
fn one_large_move_is_better_than_many_small_ones() {
    let mut partitions = vec![partition(0, &[1], 900 * MB)];
    partitions.extend((1..10).map(|at| partition(at, &[1], 100 * MB)));
    let layout = Layout {
        brokers: brokers(&[None; 2]),
        partitions,
    };
    let plan = plan(&layout, &balance()).unwrap();
    assert_eq!(bytes(&plan), [(1, 900 * MB), (2, 900 * MB)]);
    assert_eq!(
        plan.moves.len(),
        1,
        "one large move rather than nine small ones: {:?}",
        plan.moves
    );
}

#[test]
fn without_bytes_or_traffic_replicas_and_leaders_are_counted() {
    let layout = Layout {
        brokers: brokers(&[None; 3]),
        partitions: (0..9).map(|at| partition(at, &[1, 2], 0)).collect(),
    };
    let plan = plan(&layout, &balance()).unwrap();
    for load in plan.after.values() {
        assert!(
            (load.replicas - 6.0).abs() < 1.0 && (load.leaders - 3.0).abs() < 1.0,
            "{:?}",
            plan.after
        );
    }
}

#[test]
fn leadership_moves_without_copying() {
    // After a rolling restart, broker 1 leads all partitions, so it alone sends to all followers.
    let partitions = (0..6).map(|at| Partition {
        bytes_per_second: 10.0 * MB as f64,
        ..partition(at, &[1, at % 2 + 2, 3 - at % 2], 100 * MB)
    });
    let layout = Layout {
        brokers: brokers(&[None; 3]),
        partitions: partitions.collect(),
    };
    let plan = plan(&layout, &balance()).unwrap();
    assert!(
        plan.moves.iter().all(|moved| moved.bytes == 0),
        "{:?}",
        plan.moves
    );
    assert_eq!(
        plan.after.values().map(|load| load.leaders).collect::<Vec<_>>(),
        [2.0; 3]
    );
    assert_eq!(plan.moves.len(), 4);
}

#[test]
fn replicas_of_a_drained_broker_are_spread_evenly() {
    let layout = Layout {
        brokers: brokers(&[None; 4]),
        partitions: (0..24)
            .map(|at| partition(at, &[at % 4 + 1, (at + 1) % 4 + 1, (at + 2) % 4 + 1], 10 * MB))
            .collect(),
    };
    let plan = plan(&layout, &drain(2)).unwrap();
    assert_eq!(
        bytes(&plan),
        [(1, 240 * MB), (2, 0), (3, 240 * MB), (4, 240 * MB)]
    );
    // only the replicas of broker 2 are copied, once
    assert_eq!(plan.moves.iter().map(|moved| moved.bytes).sum::<u64>(), 180 * MB);
    assert!(
        plan.moves
            .iter()
            .all(|moved| moved.from.contains(&2) && moved.to.len() == 3)
    );
}

#[test]
fn a_dead_broker_that_is_not_registered_any_more_can_be_drained() {
    let layout = Layout {
        brokers: brokers(&[None; 2]),
        partitions: vec![Partition {
            mobility: Mobility::IfNeeded,
            ..partition(0, &[1, 9], MB)
        }],
    };
    let moves = plan(&layout, &drain(9)).unwrap().moves;
    assert_eq!(moves[0].to, [1, 2]);
    assert_eq!(plan(&layout, &drain(7)), Err(PlanError::UnknownBroker(7)));
}

#[test]
fn replication_is_never_lowered() {
    let layout = Layout {
        brokers: brokers(&[None; 3]),
        partitions: vec![partition(0, &[1, 2, 3], MB)],
    };
    let refused = PlanError::TooFewBrokers {
        topic: "t".to_owned(),
        index: 0,
        replicas: 3,
        brokers: 2,
    };
    assert_eq!(plan(&layout, &drain(3)), Err(refused));
}

#[test]
fn replicas_stay_in_as_many_racks() {
    // Broker 3 is as empty as broker 4, but shares its rack with the remaining replica.
    let layout = Layout {
        brokers: brokers(&[Some("a"), Some("b"), Some("a"), Some("b")]),
        partitions: (0..6).map(|at| partition(at, &[1, 2], 10 * MB)).collect(),
    };
    let moves = plan(&layout, &drain(2)).unwrap().moves;
    assert_eq!(moves.len(), 6);
    assert!(moves.iter().all(|moved| moved.to == [1, 4]), "{moves:?}");
}

#[test]
fn replicas_that_share_a_rack_are_spread() {
    let layout = Layout {
        brokers: brokers(&[Some("a"), Some("a"), Some("b")]),
        partitions: vec![partition(0, &[1, 2], MB)],
    };
    let moves = plan(&layout, &balance()).unwrap().moves;
    assert_eq!(moves[0].to, [1, 3], "the leader stays where it is");
}

#[test]
fn fixed_partitions_stay_but_count_as_load() {
    let fixed = |mobility| {
        let mut partitions: Vec<_> = (0..4).map(|at| partition(at, &[1], 100 * MB)).collect();
        partitions[0].mobility = mobility;
        partitions[1].mobility = mobility;
        Layout {
            brokers: brokers(&[None; 2]),
            partitions,
        }
    };
    for mobility in [Mobility::Fixed, Mobility::IfNeeded] {
        let plan = plan(&fixed(mobility), &balance()).unwrap();
        assert_eq!(
            plan.moves.iter().map(|moved| moved.index).collect::<Vec<_>>(),
            [2, 3]
        );
    }
}

fn random_layout(random: &mut Random) -> Layout {
    const RACKS: [&str; 3] = ["a", "b", "c"];
    let count = 2 + random.below(7);
    let has_racks = random.below(2) == 0;
    let racks: Vec<Option<&str>> = (0..count)
        .map(|_| has_racks.then(|| RACKS[random.below(3)]))
        .collect();
    let partitions = (0..1 + random.below(40) as i32).map(|index| {
        let mut free: Vec<i32> = (1..=count as i32).collect();
        let replicas = (0..1 + random.below(count.min(3)))
            .map(|_| free.swap_remove(random.below(free.len())))
            .collect::<Vec<_>>();
        Partition {
            bytes_per_second: random.below(3) as f64 * random.below(5_000_000) as f64,
            mobility: [Mobility::Any, Mobility::Any, Mobility::IfNeeded, Mobility::Fixed][random.below(4)],
            ..partition(
                index,
                &replicas,
                random.below(3) as u64 * random.below(1_000) as u64 * MB,
            )
        }
    });
    Layout {
        partitions: partitions.collect(),
        brokers: brokers(&racks),
    }
}

/// Breaks in production: the console calls a cluster uneven, and its plan has nothing to move.
#[test]
fn a_layout_is_uneven_exactly_if_its_plan_has_moves() {
    let lone = Layout {
        brokers: brokers(&[None; 3]),
        partitions: vec![partition(0, &[3], 12 * MB)],
    };
    assert_eq!(crate::unevenness(&lone, 0.1), BTreeSet::new());
    let crowded = Layout {
        partitions: (0..3).map(|at| partition(at, &[3], 0)).collect(),
        ..lone
    };
    let counts = [Unevenness::Replicas, Unevenness::Leaders];
    assert_eq!(crate::unevenness(&crowded, 0.1), counts.into());
    for seed in 0..50 {
        let mut layout = random_layout(&mut Random::new(seed));
        // The second layout is the result of a plan, and often needs no move.
        for _ in 0..2 {
            let moves = plan(&layout, &balance()).unwrap().moves;
            assert_eq!(
                crate::unevenness(&layout, 0.1).is_empty(),
                moves.is_empty(),
                "{seed}"
            );
            for moved in moves {
                let is_moved = |one: &&mut Partition| one.topic == moved.topic && one.index == moved.index;
                layout.partitions.iter_mut().find(is_moved).unwrap().replicas = moved.to;
            }
        }
    }
}

/// The sum of squared deviations over all brokers.
fn unevenness(loads: &BTreeMap<i32, Load>) -> f64 {
    let all = loads.values();
    let mean = all.clone().map(|load| load.bytes).sum::<f64>() / loads.len() as f64;
    all.map(|load| (load.bytes - mean).powi(2)).sum()
}

#[test]
fn no_plan_breaks_the_rules() {
    for seed in 1..400 {
        let mut random = Random::new(seed);
        let layout = random_layout(&mut random);
        let goal = match random.below(2) {
            0 => balance(),
            _ => drain(1 + random.below(layout.brokers.len()) as i32),
        };
        let planned = match plan(&layout, &goal) {
            Ok(planned) => planned,
            Err(PlanError::TooFewBrokers {
                replicas, brokers, ..
            }) => {
                assert!(replicas > brokers, "seed {seed}");
                continue;
            }
            Err(error) => panic!("seed {seed}: {error}"),
        };
        assert_eq!(
            plan(&layout, &goal).unwrap(),
            planned,
            "seed {seed}: another plan for the same cluster"
        );
        for moved in &planned.moves {
            let partition = &layout.partitions[moved.index as usize];
            assert_ne!(partition.mobility, Mobility::Fixed, "seed {seed}");
            assert_eq!(moved.from.len(), moved.to.len(), "seed {seed}: {moved:?}");
            let distinct: BTreeSet<_> = moved.to.iter().collect();
            assert_eq!(distinct.len(), moved.to.len(), "seed {seed}: {moved:?}");
            assert!(
                moved.to.iter().all(|id| !goal.drained.contains(id)),
                "seed {seed}: {moved:?}"
            );
            if goal.scope == Scope::Balance {
                let racks = |replicas: &[i32]| layout.rack_count(replicas);
                assert!(racks(&moved.to) >= racks(&moved.from), "seed {seed}: {moved:?}");
                assert_eq!(partition.mobility, Mobility::Any, "seed {seed}: {moved:?}");
            }
        }
        let has_racks = layout.brokers.iter().any(|broker| broker.rack.is_some());
        let has_traffic = layout
            .partitions
            .iter()
            .any(|partition| partition.bytes_per_second > 0.0);
        if goal.scope == Scope::Balance && !has_racks && !has_traffic {
            assert!(
                unevenness(&planned.after) <= unevenness(&planned.before),
                "seed {seed}"
            );
        }
    }
}

/// The new replicas of the partitions that change.
fn resized(layout: &Layout, factor: usize, drained: &[i32]) -> Result<Vec<Vec<i32>>, PlanError> {
    let goal = Goal {
        drained: drained.iter().copied().collect(),
        replication_factor: NonZeroUsize::new(factor),
        scope: Scope::Needed,
        ..balance()
    };
    Ok(plan(layout, &goal)?
        .moves
        .into_iter()
        .map(|moved| moved.to)
        .collect())
}

/// Breaks in production: the new replicas all land on one broker, or in the rack of the old one.
#[test]
fn new_replicas_spread_over_racks_and_brokers() {
    let mut layout = Layout {
        brokers: brokers(&[Some("a"), Some("a"), Some("b"), Some("b")]),
        partitions: (0..4).map(|at| partition(at, &[at + 1], 100 * MB)).collect(),
    };
    assert_eq!(
        resized(&layout, 2, &[]).unwrap(),
        [[1, 3], [2, 4], [3, 1], [4, 2]]
    );
    assert!(resized(&layout, 1, &[]).unwrap().is_empty());
    assert_eq!(
        resized(&layout, 5, &[]),
        Err(PlanError::FactorTooHigh {
            factor: 5,
            brokers: 4
        })
    );
    layout.partitions[1..]
        .iter_mut()
        .for_each(|other| other.mobility = Mobility::Fixed);
    assert_eq!(resized(&layout, 4, &[]).unwrap(), [[1, 3, 2, 4]]);
}

/// Breaks in production: the remaining replicas share a rack, or the change waits for ever for a dead one.
#[test]
fn the_replicas_that_remain_are_in_sync_and_in_different_racks() {
    let layout = |replicas: &[i32], out_of_sync: &[i32]| Layout {
        brokers: brokers(&[Some("a"), Some("a"), Some("b")]),
        partitions: vec![Partition {
            out_of_sync: out_of_sync.to_vec(),
            ..partition(0, replicas, MB)
        }],
    };
    assert_eq!(resized(&layout(&[1, 2, 3], &[]), 2, &[]).unwrap(), [[1, 3]]);
    assert_eq!(resized(&layout(&[2, 3, 1], &[]), 1, &[]).unwrap(), [[2]]);
    assert_eq!(resized(&layout(&[1, 2, 3], &[3]), 2, &[]).unwrap(), [[1, 2]]);
    assert_eq!(resized(&layout(&[1, 2, 3], &[]), 2, &[1]).unwrap(), [[2, 3]]);
    // Broker 9 is down.
    assert_eq!(resized(&layout(&[9, 2, 3], &[9]), 2, &[]).unwrap(), [[2, 3]]);
    assert_eq!(resized(&layout(&[1, 9], &[9]), 3, &[]).unwrap(), [[1, 9, 3]]);
    assert_eq!(resized(&layout(&[1, 9], &[9]), 3, &[9]).unwrap(), [[1, 3, 2]]);
}

/// Breaks in production: `ringlog reassign` plans moves that the controller rejects, or empties a broker that is only cordoned.
#[test]
fn a_cordoned_broker_keeps_its_replicas_and_gets_none() {
    let mut layout = Layout {
        brokers: brokers(&[None; 4]),
        partitions: (0..10)
            .map(|at| partition(at, &[if at < 6 { 1 } else { 2 }], 100 * MB))
            .collect(),
    };
    layout.brokers[1].availability = Availability::Cordoned;
    layout.brokers[2].availability = Availability::Cordoned;
    let balanced = plan(&layout, &balance()).unwrap();
    assert_eq!(
        bytes(&balanced),
        [(1, 300 * MB), (2, 400 * MB), (3, 0), (4, 300 * MB)]
    );
    assert!(
        plan(&layout, &drain(1))
            .unwrap()
            .moves
            .iter()
            .all(|moved| moved.to == [4])
    );
}

/// Breaks in production: leaders change again and again for consumers that read from their own rack, and so stay where they are.
#[test]
fn consumers_of_followers_move_with_the_replica_and_not_with_the_leader() {
    let layout = |broker_count: usize| Layout {
        brokers: brokers(&vec![None; broker_count]),
        partitions: Vec::from_iter((0..12).map(|at| Partition {
            replica_reads_per_second: if at % 2 == 0 {
                vec![1e6, 0.0]
            } else {
                vec![0.0, 1e6]
            },
            ..partition(at, &[1 + at % 2, 2 - at % 2], 0)
        })),
    };
    assert_eq!(plan(&layout(2), &balance()).unwrap().moves, []);
    let after = plan(&layout(3), &balance()).unwrap().after;
    assert!(
        after.values().all(|load| load.bytes_per_second == 4e6),
        "{after:?}"
    );
}
