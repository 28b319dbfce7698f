//! `ringlog.leader.racks` in elections and in the placement of new partitions.

use std::collections::BTreeMap;

use config::{ConfigView, Overrides};
use types::ErrorCode;

use super::super::leader_ranking::LeaderRanking;
use super::super::placement::Placement;
use super::*;

const RACKS: &str = "ringlog.leader.racks";

/// Brokers 1, 2 and 3 in the racks c, b and a. The topic `t` has one partition on them, in this order.
fn three_racks(leader_racks: &str) -> Cluster {
    let mut cluster = Cluster::of_racks(&[Some("c"), Some("b"), Some("a")]);
    let topic = with_config(by_hand("t", &[(0, &[1, 2, 3])]), RACKS, Some(leader_racks));
    cluster.create_one(topic).expect("created");
    cluster
}

fn leader(cluster: &Cluster) -> Option<i32> {
    cluster.shape("t", 0).0
}

fn elect_preferred(cluster: &mut Cluster) -> Result<(), ErrorCode> {
    let request = ElectLeaders {
        election_type: ElectionType::Preferred,
        partitions: Some(vec![("t".to_owned(), vec![PartitionId(0)])]),
    };
    match cluster.call(Request::ElectLeaders(request)) {
        Ok(Response::ElectLeaders(mut results)) => results.remove(0).result.map_err(|error| error.code),
        other => panic!("{other:?}"),
    }
}

/// Runs the timer's elections. Returns their number.
fn balance_leaders(cluster: &mut Cluster) -> usize {
    let (records, _) =
        cluster
            .controller
            .elect_preferred_leaders(&cluster.image, Default::default(), &Default::default());
    cluster.replay(&records);
    records.len()
}

/// Breaks in production: a failure moves leaders to the far zone, or a partition has no leader although a replica is in sync.
#[test]
fn a_failed_leader_is_replaced_from_the_next_rack_and_then_from_any() {
    let mut cluster = three_racks("a,b");
    assert_eq!(leader(&cluster), Some(3));
    cluster.kill(3);
    assert_eq!(leader(&cluster), Some(2));
    cluster.kill(2);
    assert_eq!(leader(&cluster), Some(1));
}

/// Breaks in production: a rolling restart moves leaders to the far zone.
#[test]
fn a_stopping_leader_hands_over_to_the_next_rack() {
    let mut cluster = three_racks("a,b");
    let request = BrokerHeartbeat {
        want_shutdown: true,
        ..cluster.beat(3)
    };
    cluster.heartbeat(request).expect("known");
    assert_eq!(leader(&cluster), Some(2));
}

/// Breaks in production: the timer returns leaders to the first replica, or they stay away after their rack is back.
#[test]
fn preferred_elections_follow_the_racks() {
    let mut cluster = three_racks("");
    assert_eq!(leader(&cluster), Some(1));
    cluster.set_isr("t", 0, &[1, 2]);
    cluster.alter(2, "t", &[(RACKS, 0, Some("a"))]).expect("altered");
    assert_eq!(balance_leaders(&mut cluster), 0);
    assert_eq!(
        elect_preferred(&mut cluster),
        Err(ErrorCode::PreferredLeaderNotAvailable)
    );

    cluster
        .alter(2, "t", &[(RACKS, 0, Some("a,b"))])
        .expect("altered");
    assert_eq!((balance_leaders(&mut cluster), leader(&cluster)), (1, Some(2)));
    cluster.set_isr("t", 0, &[1, 2, 3]);
    assert_eq!(leader(&cluster), Some(2), "a change of the ISR is no election");
    assert_eq!(
        (elect_preferred(&mut cluster), leader(&cluster)),
        (Ok(()), Some(3))
    );
    assert_eq!(elect_preferred(&mut cluster), Err(ErrorCode::ElectionNotNeeded));
    assert_eq!(balance_leaders(&mut cluster), 0);
}

/// Breaks in production: an operator sets the default for all topics, and nothing happens for five minutes.
#[test]
fn a_change_of_the_racks_takes_effect_at_once() {
    let mut cluster = Cluster::of_racks(&[Some("a"), Some("b")]);
    cluster
        .create_one(by_hand("t", &[(0, &[1, 2])]))
        .expect("created");
    cluster.liveness.leader_balance().start(cluster.now);
    cluster.alter(4, "", &[(RACKS, 0, Some("b"))]).expect("altered");
    cluster.pass(100, &[1, 2]);
    assert_eq!(leader(&cluster), Some(2));
}

/// Breaks in production: the leadership moves to a replica that is about to be removed, and then moves again.
#[test]
fn a_leaving_replica_is_not_preferred() {
    let mut cluster = Cluster::of_racks(&[Some("a"), Some("b"), Some("c")]);
    cluster
        .create_one(by_hand("t", &[(0, &[1, 2])]))
        .expect("created");
    let request = AlterPartitionReassignments {
        topics: vec![TopicReassignments {
            name: "t".to_owned(),
            partitions: vec![(PartitionId(0), Some(ids(&[1, 3])))],
        }],
        allow_replication_factor_change: false,
    };
    cluster
        .call(Request::AlterPartitionReassignments(request))
        .expect("decided");
    cluster.alter(2, "t", &[(RACKS, 0, Some("b"))]).expect("altered");
    assert_eq!((balance_leaders(&mut cluster), leader(&cluster)), (0, Some(1)));
}

/// Breaks in production: one core of the preferred rack leads most partitions, or the second rack has no replica to take over.
#[test]
fn new_leaders_are_even_over_the_shards_of_the_best_rack() {
    let racks = ["a", "b", "c", "a", "b", "c"].map(Some);
    let cluster = Cluster::of_racks(&racks);
    let (none, own) = (
        Overrides::new(),
        Overrides::from([(RACKS.to_owned(), "x,c,a".to_owned())]),
    );
    let leader_racks = LeaderRanking::read(&ConfigView::new(&cluster.config, &none, &none), &own);
    for shards in 1..=8 {
        let mut placement = Placement::new(&cluster.image, "t", &leader_racks, 5, shards);
        let mut counts: BTreeMap<(i32, usize), usize> = BTreeMap::new();
        for number in 0..6 * shards {
            let replicas = placement.replicas(number, 2);
            assert!([1, 4].contains(&replicas[1].0), "{replicas:?}");
            *counts.entry((replicas[0].0, number % shards)).or_default() += 1;
        }
        assert_eq!(counts.len(), 2 * shards);
        assert!(
            counts
                .iter()
                .all(|((id, _), count)| [3, 6].contains(id) && *count == 3),
            "{counts:?}"
        );
    }
}

/// Breaks in production: no topic can be created while the preferred rack is down, or its leaders cannot return there.
#[test]
fn new_partitions_are_led_from_the_next_rack_while_the_best_is_down() {
    let mut cluster = three_racks("a,b");
    cluster.kill(3);
    assert_eq!(cluster.grow(vec![more("t", 5)]).remove(0).result, Ok(()));
    for index in 1..5 {
        let partition = cluster.partition("t", index);
        assert_eq!(
            (partition.leader, &partition.replicas),
            (Some(BrokerId(2)), &ids(&[2, 1, 3]))
        );
    }
}
