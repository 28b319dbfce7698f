//! Loads that must not cause moves, and those that must.

use config::{BalanceGoal, BalanceMode};

use super::{even_cluster, logs};
use crate::Cause;
use crate::model::{Cluster, GB, Log, MB, MINUTE, Random, WINDOW};

/// For so many windows, the size and the traffic of each partition and the traffic of the whole cluster stray by up to 15 %.
fn run_with_noise(cluster: &mut Cluster, window_count: usize) {
    let (steady, mut random) = (cluster.logs.clone(), Random::new(3));
    cluster.idle_tick = WINDOW / 2;
    for _ in 0..window_count {
        let common = random.between(0.85, 1.15);
        for (log, steady) in cluster.logs.values_mut().zip(steady.values()) {
            log.produced_per_second = steady.produced_per_second * common * random.between(0.85, 1.15);
            log.bytes = (steady.bytes as f64 * random.between(0.85, 1.15)) as u64;
            log.replicas
                .values_mut()
                .for_each(|replica| replica.bytes = log.bytes);
        }
        cluster.run(WINDOW);
    }
}

/// Breaks in production: the balancer copies partitions all day long.
#[test]
fn a_day_of_noise_after_a_rebalance_causes_no_step() {
    let (mut cluster, mut random) = (Cluster::new(BalanceMode::On, &[""; 3]), Random::new(1));
    let logs = (0..36).map(|_| Log::new((random.between(1e8, 4e8)) as u64, random.between(0.0, 2e6)));
    cluster.add_spread_topic(3, logs);
    (0..3).for_each(|_| cluster.add_broker("", &[1000 * GB]));
    (1..=6).for_each(|id| cluster.machine(id).shard_count = 4);
    cluster.settle();
    cluster.started.clear();
    run_with_noise(&mut cluster, 144);
    assert_eq!(cluster.started, []);
}

/// Two groups of brokers with their own partitions.
fn two_sides() -> Cluster {
    let mut cluster = Cluster::new(BalanceMode::On, &[""; 4]);
    let replicas = [[1, 2], [2, 1], [3, 4], [4, 3]]
        .into_iter()
        .cycle()
        .map(Vec::from);
    cluster.add_topic(replicas.zip(logs(24)));
    cluster.round();
    cluster
}

fn put_load_on(cluster: &mut Cluster, side: usize) {
    for ((_, index), log) in &mut cluster.logs {
        log.produced_per_second = if index % 4 / 2 == side { 2e6 } else { 0.0 };
    }
}

/// Breaks in production: the balancer chases batch jobs, and always arrives when they have ended.
#[test]
fn a_load_that_changes_sides_causes_no_step_until_it_stays() {
    let mut cluster = two_sides();
    cluster.idle_tick = MINUTE;
    for (turn, minutes) in [5; 8].into_iter().chain([8; 6]).enumerate() {
        put_load_on(&mut cluster, turn % 2);
        cluster.run(minutes * MINUTE);
    }
    assert_eq!(cluster.started, []);
    cluster.run(2 * WINDOW);
    cluster.settle();
    assert!(
        cluster.unevenness().iter().all(|deviation| *deviation <= 0.1),
        "{:?}",
        cluster.unevenness()
    );
}

/// Breaks in production: a hot partition wanders from broker to broker, or its noise keeps the others moving.
#[test]
fn a_hot_partition_is_an_obstacle_and_stays() {
    let mut cluster = even_cluster(BalanceMode::On, &[""; 6], 24);
    cluster.logs.get_mut(&(0, 0)).unwrap().produced_per_second = 23e6;
    cluster.settle();
    let obstacle = &cluster.status().obstacles[0];
    assert_eq!(
        (obstacle.cause, &obstacle.partitions[..]),
        (Cause::HotPartition, &[("t000".to_owned(), 0)][..])
    );
    assert!(cluster.started.iter().all(|step| step.status.partition != 0));
    cluster.started.clear();
    run_with_noise(&mut cluster, 48);
    assert_eq!(cluster.started, []);
}

/// Breaks in production: a broker that serves all the busy consumers counts as idle.
#[test]
fn consumers_count_and_changes_of_leaders_balance_them() {
    let mut cluster = Cluster::new(BalanceMode::On, &[""; 3]);
    let log = |index| Log {
        read_per_second: if index % 3 == 0 { 5e6 } else { 0.0 },
        ..Log::new(100 * MB, 1e5)
    };
    cluster.add_spread_topic(3, (0..18).map(log));
    cluster.settle();
    assert!(
        cluster.unevenness().iter().all(|deviation| *deviation <= 0.1),
        "{:?}",
        cluster.unevenness()
    );
    assert_eq!(cluster.moves().count(), 0);
}

/// Breaks in production: an upgrade of the brokers makes the balancer copy partitions, or cancel its work.
#[test]
fn a_rolling_restart_begins_no_step_and_lets_running_moves_end() {
    let mut cluster = even_cluster(BalanceMode::On, &[""; 3], 24);
    cluster.add_broker("", &[1000 * GB]);
    cluster.run_until(2 * WINDOW, Cluster::is_moving);
    let count = cluster.started.len();
    for id in [4, 1, 2, 3] {
        cluster.kill(id);
        cluster.run(MINUTE);
        cluster.start(id);
        cluster.run(MINUTE);
    }
    cluster.run(WINDOW - 2 * MINUTE);
    assert!(cluster.is_in_sync() && cluster.cancelled.is_empty() && cluster.started.len() == count);
    assert_eq!(cluster.obstacles(BalanceGoal::Load), [(Cause::NotStable, None)]);
    cluster.settle();
    assert!(cluster.unevenness()[0] <= 0.1);
}

/// Breaks in production: moves of tiered partitions hang while the bucket is away, or a dead broker is not replaced meanwhile.
#[test]
fn without_the_bucket_only_healing_goes_on() {
    let mut cluster = even_cluster(BalanceMode::On, &[""; 3], 6);
    cluster.facts.topics[0].is_tiered = true;
    cluster.machine(1).is_bucket_away = true;
    cluster.add_broker("", &[1000 * GB]);
    cluster.settle();
    assert_eq!(cluster.obstacles(BalanceGoal::Load), [(Cause::NoBucket, None)]);
    assert_eq!(cluster.started, []);
    cluster.kill(3);
    cluster.run_until(4 * WINDOW, Cluster::is_in_sync);
}
