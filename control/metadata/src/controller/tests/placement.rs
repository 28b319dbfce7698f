//! Distribution of replicas over brokers, racks and shards.

use std::collections::{BTreeMap, BTreeSet};
use types::ErrorCode;

use super::super::leader_ranking::LeaderRanking;
use super::super::placement::Placement;
use super::*;

/// Replicas of each partition of a new topic.
fn place(cluster: &mut Cluster, name: &str, partitions: i32, factor: i16) -> Vec<Vec<i32>> {
    cluster
        .create_one(new_topic(name, partitions, factor))
        .expect("created");
    let topic = cluster.image.topic_by_name(name).expect("created");
    let replicas = topic.partitions.values().map(|partition| {
        let distinct: BTreeSet<_> = partition.replicas.iter().collect();
        assert_eq!(distinct.len(), partition.replicas.len());
        partition.replicas.iter().map(|id| id.0).collect()
    });
    replicas.collect()
}

/// The largest and the smallest number of replicas on brokers `1..=brokers`.
fn extremes<'a>(brokers: i32, given: impl Iterator<Item = &'a i32>) -> (usize, usize) {
    let mut counts: BTreeMap<i32, usize> = (1..=brokers).map(|id| (id, 0)).collect();
    for id in given {
        *counts.entry(*id).or_default() += 1;
    }
    let (least, most) = (counts.values().min(), counts.values().max());
    (most.copied().unwrap_or(0), least.copied().unwrap_or(0))
}

#[test]
fn leaders_and_followers_are_spread_evenly_over_brokers() {
    for brokers in 1..=7 {
        for factor in 1..=brokers.min(4) {
            let mut cluster = Cluster::new(brokers, "");
            for partitions in [1, 5, brokers * 4, 100] {
                let name = format!("t{partitions}");
                let placed = place(&mut cluster, &name, partitions, factor as i16);
                let (most, least) = extremes(brokers, placed.iter().map(|replicas| &replicas[0]));
                assert!(
                    most - least <= 1,
                    "leaders of {partitions} on {brokers}: {placed:?}"
                );
                let (most, least) = extremes(brokers, placed.iter().flatten());
                assert!(
                    most - least <= 2,
                    "{factor} replicas of {partitions} on {brokers}: {placed:?}"
                );
            }
        }
    }
}

#[test]
fn no_shard_leads_more_than_its_even_share() {
    // With 96 partitions on 3 brokers of 8 cores, one core led 10 partitions instead of 4.
    for brokers in 1..=12 {
        let cluster = Cluster::new(brokers, "");
        for shards in 1..=32 {
            let mut placement = Placement::new(&cluster.image, "t", &LeaderRanking::default(), 5, shards);
            let cores = brokers as usize * shards;
            let mut counts = BTreeMap::new();
            for number in 0..3 * cores {
                let leader = placement.replicas(number, 1)[0];
                let count = counts.entry((leader, number % shards)).or_insert(0);
                *count += 1;
                assert_eq!(
                    *count,
                    number / cores + 1,
                    "partition {number} on {brokers} x {shards}"
                );
            }
        }
    }
}

#[test]
fn leaders_are_spread_over_the_shards_of_brokers_that_are_larger_than_the_controller() {
    // A partition's shard follows from its number and the topic's id. If leaders were assigned in the same
    // order, brokers with two cores would lead on only one of them.
    for (brokers, shards) in [(2, 2), (2, 4), (2, 8), (3, 3), (4, 2), (4, 4), (3, 2), (6, 4)] {
        let mut cluster = Cluster::new(brokers, "");
        let partitions = brokers * shards * 4;
        let placed = place(&mut cluster, "t", partitions, 1);
        let mut counts: BTreeMap<(i32, i32), i32> = BTreeMap::new();
        for (number, replicas) in (0..).zip(&placed) {
            *counts.entry((replicas[0], number % shards)).or_default() += 1;
        }
        assert_eq!(counts.len(), (brokers * shards) as usize, "{brokers} x {shards}");
        let most = counts.values().max().copied().unwrap_or(0);
        assert!(most <= 8, "{brokers} x {shards}: {counts:?}");
    }
}

#[test]
fn two_brokers_do_not_share_all_their_partitions() {
    // Otherwise the death of one broker would double the load of a single other broker, and leave the rest
    // idle.
    let mut cluster = Cluster::new(5, "");
    let placed = place(&mut cluster, "t", 100, 2);
    let pairs: BTreeSet<_> = placed.iter().map(|replicas| (replicas[0], replicas[1])).collect();
    assert!(pairs.len() >= 15, "{pairs:?}");
}

#[test]
fn replicas_lie_on_different_racks() {
    let racks = [Some("a"), Some("a"), Some("b"), Some("b"), Some("c"), Some("c")];
    let mut cluster = Cluster::of_racks(&racks);
    let placed = place(&mut cluster, "t", 60, 3);
    for replicas in &placed {
        let used: BTreeSet<_> = replicas.iter().map(|id| racks[*id as usize - 1]).collect();
        assert_eq!(used.len(), 3, "{replicas:?}");
    }
    assert_eq!(extremes(6, placed.iter().map(|replicas| &replicas[0])), (10, 10));
    let (most, least) = extremes(6, placed.iter().flatten());
    assert!(most - least <= 2, "{placed:?}");
}

#[test]
fn unequal_racks_get_one_replica_each() {
    // By list order alone, the last broker of the larger rack would be followed by its neighbour in the same
    // rack.
    let racks = [Some("a"), Some("a"), Some("a"), Some("b"), None];
    let mut cluster = Cluster::of_racks(&racks);
    for (name, factor, expected) in [("t", 2, 2), ("u", 3, 3), ("v", 4, 3)] {
        for replicas in place(&mut cluster, name, 50, factor) {
            let used: BTreeSet<_> = replicas.iter().map(|id| racks[*id as usize - 1]).collect();
            assert_eq!(used.len(), expected, "{replicas:?}");
        }
    }
    // leaders are still spread evenly over brokers
    let leaders = place(&mut cluster, "w", 50, 2);
    assert_eq!(extremes(5, leaders.iter().map(|replicas| &replicas[0])), (10, 10));
}

#[test]
fn fenced_brokers_never_lead_but_represent_their_rack() {
    let racks = [Some("a"), Some("a"), Some("b")];
    let mut cluster = Cluster::of_racks(&racks);
    cluster.kill(3);
    for replicas in place(&mut cluster, "t", 20, 2) {
        assert_ne!(replicas[0], 3);
        assert_eq!(replicas[1], 3, "the other rack, though its only broker is away");
    }
    assert_eq!(cluster.partition("t", 0).isr.len(), 1);
    // without racks, active brokers come first
    let mut cluster = Cluster::new(3, "");
    cluster.kill(3);
    for replicas in place(&mut cluster, "t", 20, 2) {
        assert!(!replicas.contains(&3));
    }
    for replicas in place(&mut cluster, "u", 20, 3) {
        assert_eq!(replicas[2], 3);
    }
}

/// Breaks in production: during a rolling restart of three brokers, no topic and no first group can be created.
#[test]
fn stopping_broker_gets_only_replicas_that_no_other_can_take() {
    let mut cluster = Cluster::new(3, "");
    cluster
        .create_one(by_hand("t", &[(0, &[3, 1])]))
        .expect("created");
    let request = BrokerHeartbeat {
        want_shutdown: true,
        ..cluster.beat(3)
    };
    cluster.heartbeat(request).expect("known");
    for replicas in place(&mut cluster, "u", 20, 2) {
        assert!(!replicas.contains(&3));
    }
    let check = |cluster: &mut Cluster, topic: &str| {
        for (index, replicas) in place(cluster, topic, 6, 3).iter().enumerate() {
            assert_eq!(replicas[2], 3);
            assert_eq!(cluster.partition(topic, index as i32).isr.len(), 2);
        }
    };
    check(&mut cluster, "stopping");
    for _ in 0..3 {
        for id in 1..=3 {
            let request = BrokerHeartbeat {
                want_shutdown: id == 3,
                ..cluster.beat(id)
            };
            cluster.heartbeat(request).expect("known");
        }
    }
    assert!(cluster.image.broker(BrokerId(3)).unwrap().fenced);
    check(&mut cluster, "stopped");
    assert_eq!(first_transaction(&mut cluster), Some((3, "2".to_owned())));
}

/// Breaks in production: a script adds partitions to every topic, and all groups lose their offsets.
#[test]
fn topics_of_coordinators_keep_their_partition_count() {
    let mut cluster = Cluster::new(1, "");
    for (name, code) in [
        (InternalTopic::OFFSETS, Err(ErrorCode::InvalidPartitions)),
        (InternalTopic::TRANSACTIONS, Err(ErrorCode::InvalidPartitions)),
        (InternalTopic::SHARE_STATE, Err(ErrorCode::InvalidPartitions)),
        (InternalTopic::AUDIT, Ok(())),
    ] {
        let names = vec![name.to_owned()];
        let create = Request::AutoCreateTopics(AutoCreateTopics { names });
        cluster.call(create).expect("created");
        let grown = cluster.grow(vec![NewPartitions {
            name: name.to_owned(),
            count: 64,
            assignments: None,
        }]);
        assert_eq!(
            grown[0].result.clone().map_err(|error| error.code),
            code,
            "{name}"
        );
    }
}

#[test]
fn internal_topic_has_at_most_one_replica_per_broker() {
    // offsets.topic.replication.factor is 3, but a cluster of two brokers needs groups as well.
    for (brokers, expected) in [(1, 1), (2, 2), (5, 3)] {
        let mut cluster = Cluster::new(brokers, "");
        let names = vec![InternalTopic::OFFSETS.to_owned()];
        cluster
            .call(Request::AutoCreateTopics(AutoCreateTopics { names }))
            .expect("created");
        let partition = cluster.partition(InternalTopic::OFFSETS, 0);
        assert_eq!(partition.replicas.len(), expected);
    }
}

/// Asks for the topic of transactions. Returns its replicas and its `min.insync.replicas`, if it exists then.
fn first_transaction(cluster: &mut Cluster) -> Option<(usize, String)> {
    let name = InternalTopic::TRANSACTIONS;
    let names = vec![name.to_owned()];
    cluster
        .call(Request::AutoCreateTopics(AutoCreateTopics { names }))
        .expect("decided");
    let configs = cluster.image.config(&ConfigResource::topic(name))?;
    let replica_count = cluster.partition(name, 0).replicas.len();
    Some((replica_count, configs["min.insync.replicas"].clone()))
}

/// Breaks in production: a broker is down at the first transaction, and transactions have too few copies for ever.
#[test]
fn internal_topic_gets_replicas_on_brokers_that_are_down() {
    let mut cluster = Cluster::new(2, "");
    cluster.register(3, 1, PreviousShutdown::Clean);
    assert!(!cluster.is_active(3));
    assert_eq!(first_transaction(&mut cluster), Some((3, "2".to_owned())));
}

/// Breaks in production: the first client of a new cluster is quicker than the registration of a broker.
#[test]
fn internal_topic_waits_for_voters_that_have_not_registered() {
    let mut cluster = Cluster::new(2, "");
    cluster.voter_count = 3;
    assert_eq!(first_transaction(&mut cluster), None);
    cluster.register(3, 1, PreviousShutdown::Clean);
    assert_eq!(first_transaction(&mut cluster), Some((3, "2".to_owned())));
}

/// Breaks in production: a cluster has grown, and the loss of one disk still loses all transactions.
#[test]
fn internal_topic_of_a_smaller_cluster_is_reported() {
    let mut cluster = Cluster::new(1, "");
    let short =
        |cluster: &Cluster| Vec::from_iter(short_topics(&cluster.config, &cluster.image).map(str::to_owned));
    assert_eq!(first_transaction(&mut cluster), Some((1, "1".to_owned())));
    assert!(short(&cluster).is_empty());
    for id in 2..=4 {
        cluster.register(id, 1, PreviousShutdown::Clean);
    }
    assert_eq!(short(&cluster), [InternalTopic::TRANSACTIONS]);
}
