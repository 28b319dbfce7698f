//! Leaders over cores and racks, and the repair of racks.

use config::{BalanceGoal, BalanceMode};

use super::{even_cluster, logs};
use crate::Cause;
use crate::model::{Cluster, GB, Log, MINUTE, WINDOW};

/// The most leaders that one core has.
fn busiest_core(cluster: &Cluster) -> usize {
    let mut cores: Vec<(i32, usize)> = Vec::new();
    for ((topic, index), partition, _) in cluster.partitions() {
        let leader = partition.leader.unwrap();
        let key = cluster.facts.topics[topic].id.as_u64_pair().1 as usize + index;
        cores.push((leader, key % cluster.machines[&leader].shard_count));
    }
    cores.sort_unstable();
    cores
        .chunk_by(|one, other| one == other)
        .map(<[_]>::len)
        .max()
        .unwrap()
}

/// Breaks in production: one core leads twice its share and limits the topic, also after a broker has got other cores.
#[test]
fn leaders_become_even_over_cores_without_a_copy() {
    let mut cluster = Cluster::new(BalanceMode::On, &[""; 3]);
    let first = |index: i32| (index + index / 3 + index / 9) % 3;
    let replicas = (0..96).map(|index| (0..3).map(|own| (first(index) + own) % 3 + 1).collect());
    cluster.add_topic(replicas.zip(logs(96)));
    (1..=3).for_each(|id| cluster.machine(id).shard_count = 8);
    cluster.idle_tick = WINDOW / 2;
    assert!(busiest_core(&cluster) > 4);
    for (shard_count, most) in [(8, 4), (3, 6), (12, 4)] {
        cluster.kill(3);
        cluster.machine(3).shard_count = shard_count;
        cluster.start(3);
        cluster.run(3 * WINDOW);
        assert!(
            busiest_core(&cluster) <= most,
            "{shard_count} shards: {}",
            busiest_core(&cluster)
        );
        let share = 96.0 * shard_count as f64 / (16 + shard_count) as f64;
        assert!(
            (cluster.load(3)[3] - share).abs() <= 0.1 * share,
            "{shard_count} shards: {:?}",
            cluster.load(3)
        );
        // With traffic, three cores would have more than their share as followers alone, and lead almost nothing.
        cluster
            .logs
            .values_mut()
            .for_each(|log| log.produced_per_second = 0.0);
    }
    assert_eq!(cluster.moves().count(), 0);
}

/// Breaks in production: hundreds of coordinators load at once, or leaders change against `auto.leader.rebalance.enable=false`.
#[test]
fn leaders_change_a_few_at_a_time_and_internal_topics_last() {
    let mut cluster = Cluster::new(BalanceMode::On, &[""; 2]);
    for is_internal in [true, false] {
        let topic = cluster.add_topic((0..120).map(|index| {
            (
                if index % 3 == 0 || !is_internal {
                    vec![1, 2]
                } else {
                    vec![1]
                },
                Log::default(),
            )
        }));
        cluster.facts.topics[topic].is_internal = is_internal;
    }
    cluster.add_topic((0..80).map(|_| (vec![2], Log::default())));
    cluster.facts.changes_leaders = false;
    cluster.idle_tick = WINDOW / 2;
    cluster.settle();
    assert_eq!(cluster.started, []);
    let mut facts = cluster.facts.clone();
    facts.changes_leaders = true;
    let preview = cluster.balancer.preview(cluster.now, &facts);
    let topics: Vec<&str> = preview.first.iter().map(|step| &*step.topic).collect();
    assert!(
        topics.contains(&"t000") && topics.contains(&"t001") && topics.is_sorted_by(|one, next| one >= next)
    );
    let counts = [0, 1].map(|windows| {
        let now = cluster.now + windows * WINDOW;
        [1, 2]
            .into_iter()
            .for_each(|id| cluster.balancer.handle_report(now, id, cluster.report(id)));
        cluster.balancer.turn(now, &facts).len()
    });
    assert!(preview.count > 50 && counts == [0, 50], "{counts:?}");
}

/// Breaks in production: partitions move again and again while a rolling restart gives the brokers their racks.
#[test]
fn racks_are_repaired_when_all_brokers_have_one_and_are_stable() {
    let mut cluster = even_cluster(BalanceMode::Heal, &[""; 6], 12);
    for (id, rack) in (1..).zip(["a", "a", "b", "b", "c", "c"]) {
        assert_eq!(cluster.started, []);
        cluster.kill(id);
        cluster.broker(id).rack = Some(rack.to_owned());
        cluster.start(id);
        cluster.run(if id == 4 { 2 * WINDOW } else { MINUTE });
        let cause = if id == 6 {
            Cause::NotStable
        } else {
            Cause::MixedRacks
        };
        assert_eq!(cluster.obstacles(BalanceGoal::Racks), [(cause, None)]);
    }
    cluster.settle();
    assert!(
        cluster
            .partitions()
            .all(|(_, partition, _)| cluster.rack_count(&partition.replicas) == 3)
    );
    assert_eq!(cluster.started.len(), 12);
}

/// Breaks in production: rebalancing takes leaders out of the rack of their producers, or leaves them all on one broker there.
#[test]
fn leaders_are_balanced_inside_their_preferred_rack() {
    let mut cluster = even_cluster(BalanceMode::On, &["a", "b", "c"], 12);
    cluster.facts.topics[0].leader_racks = vec!["b".to_owned(), "c".to_owned()];
    cluster.elect_leaders();
    ["a", "b", "c"]
        .iter()
        .for_each(|rack| cluster.add_broker(rack, &[1000 * GB]));
    cluster.settle();
    assert_eq!([2, 5].map(|id| cluster.load(id)[3]), [6.0, 6.0]);
    let count = cluster.started.len();
    for change in [Cluster::kill, Cluster::start] {
        [2, 5].into_iter().for_each(|id| change(&mut cluster, id));
        cluster.run(4 * WINDOW);
    }
    assert_eq!(cluster.started.len(), count);
}

/// Breaks in production: one broker keeps all leaderships of a demoted one, or they never return after the demotion.
#[test]
fn the_other_brokers_share_the_leaders_of_a_demoted_one() {
    let mut cluster = Cluster::new(BalanceMode::On, &[""; 3]);
    let replicas = (0..12).map(|index| (0..3).map(|own| (index + own) % 3 + 1).collect());
    cluster.add_topic(replicas.zip(logs(12)));
    for (is_demoted, leaders) in [(true, [0.0, 6.0, 6.0]), (false, [4.0; 3])] {
        cluster.broker(1).is_demoted = is_demoted;
        cluster.elect_leaders();
        cluster.run(3 * WINDOW);
        assert_eq!([1, 2, 3].map(|id| cluster.load(id)[3]), leaders);
    }
}

/// Breaks in production: a broker that an operator wants to spare gets more load, or a demotion blocks the healing.
#[test]
fn a_demoted_broker_gets_only_replicas_that_must_move() {
    let mut cluster = even_cluster(BalanceMode::On, &[""; 3], 6);
    cluster.add_broker("", &[1000 * GB]);
    cluster.broker(4).is_demoted = true;
    cluster.run(3 * WINDOW);
    assert_eq!(cluster.replica_count(4), 0);
    cluster.kill(3);
    cluster.run(cluster.facts.settings.dead + WINDOW);
    assert_eq!(cluster.replica_count(4), 6);
}
