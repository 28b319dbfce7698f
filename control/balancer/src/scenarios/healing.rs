//! Brokers die.

use std::time::Duration;

use config::{BalanceGoal, BalanceMode};

use super::{even_cluster, logs};
use crate::model::{Cluster, Log, MINUTE, Random, WINDOW};
use crate::{Cause, Step};

/// The default of `ringlog.balance.dead.ms`.
const DEAD: Duration = Duration::from_secs(30 * 60);

/// Breaks in production: partitions lack a copy for far longer than their bytes explain, or come back in fewer racks.
#[test]
fn one_of_five_brokers_is_replaced_in_time() {
    // With racks, broker 2 is the only target. Small partitions need many moves at once to use the rate.
    for (racks, bytes_max, count) in [
        ([""; 5], 2e9, 20),
        (["a", "a", "b", "b", "c"], 1e9, 20),
        (["a", "a", "b", "b", "c"], 4e7, 150),
    ] {
        let (mut cluster, mut random) = (Cluster::new(BalanceMode::Heal, &racks), Random::new(5));
        let partitions = (0..count).map(|index| {
            (
                vec![1 + index % 2, 3 + index / 2 % 2, 5],
                Log::new(random.between(0.0, bytes_max) as u64, 1e4),
            )
        });
        cluster.add_topic(partitions.collect::<Vec<_>>());
        cluster.idle_tick = 10 * MINUTE;
        cluster.copy_tick = (count > 100).then_some(Duration::from_millis(500));
        cluster.round();
        let seconds = cluster.load(1)[0] / cluster.facts.settings.bytes_per_second as f64;
        cluster.kill(1);
        cluster.run(DEAD - Duration::from_secs(1));
        assert_eq!(
            cluster.obstacles(BalanceGoal::Heal),
            [(Cause::NotDeadYet, Some(1))]
        );
        assert_eq!(cluster.started, []);
        cluster.run(Duration::from_secs(1));
        let took = cluster.run_until(WINDOW, Cluster::is_in_sync);
        assert!(
            took.as_secs_f64() <= 1.5 * seconds,
            "{took:?} instead of {seconds} s"
        );
        assert!(
            cluster
                .started
                .iter()
                .all(|step| cluster.rack_count(&step.status.to) == cluster.rack_count(&step.status.from))
        );
    }
}

/// Breaks in production: a broker that was replaced stays empty after its return, or its absence stops the rebalancing for ever.
#[test]
fn a_broker_that_returns_after_healing_gets_load_again() {
    let mut cluster = even_cluster(BalanceMode::On, &[""; 5], 20);
    cluster.kill(5);
    cluster.run_until(DEAD + WINDOW, Cluster::is_in_sync);
    cluster.settle();
    assert_eq!(cluster.status().obstacles, []);
    cluster.start(5);
    cluster.idle_tick = WINDOW;
    cluster.run(40 * WINDOW);
    assert!(cluster.unevenness()[0] <= 0.1, "{:?}", cluster.unevenness());
}

/// Breaks in production: a broker that is back with all its records still loses its replicas.
#[test]
fn healing_stops_when_the_broker_returns() {
    let mut cluster = even_cluster(BalanceMode::Heal, &[""; 5], 40);
    cluster.kill(5);
    cluster.run_until(DEAD + WINDOW, |cluster| cluster.replica_count(5) < 24);
    let (left, count) = (cluster.replica_count(5), cluster.started.len());
    cluster.start(5);
    cluster.settle();
    assert_eq!((cluster.replica_count(5), cluster.started.len()), (left, count));
    assert_eq!(cluster.cancelled[0].1, "the replica on broker 5 is back");
}

/// Breaks in production: a partition on two dead brokers never heals, or waits with its last copy behind others that have two.
#[test]
fn two_dead_replicas_are_replaced_first_and_in_one_move() {
    let mut cluster = even_cluster(BalanceMode::Heal, &[""; 7], 42);
    cluster.kill(1);
    cluster.kill(2);
    cluster.run_until(DEAD + WINDOW, Cluster::is_in_sync);
    let is_double = |step: &Step| [1, 2].iter().all(|id| step.status.from.contains(id));
    assert_eq!(
        (
            cluster.started.len(),
            cluster.started.iter().filter(|step| is_double(step)).count()
        ),
        (24, 12)
    );
    assert!(
        cluster.started[..10].iter().all(is_double),
        "{:#?}",
        cluster.started
    );
}

/// Breaks in production: a network partition or the outage of a zone makes the other brokers copy everything.
#[test]
fn nothing_heals_while_a_rack_or_half_of_the_brokers_is_down() {
    for (racks, dead) in [
        (["a", "b", "c", "a", "b", "c"], &[1, 4][..]),
        ([""; 6], &[1, 3, 5]),
    ] {
        let mut cluster = even_cluster(BalanceMode::On, &racks, 12);
        dead.iter().for_each(|id| cluster.kill(*id));
        cluster.run(2 * DEAD);
        assert_eq!(cluster.started, []);
        let expected: Vec<_> = dead.iter().map(|id| (Cause::TooManyDown, Some(*id))).collect();
        assert_eq!(cluster.obstacles(BalanceGoal::Heal), expected);
    }
}

/// Breaks in production: a broker that crashes soon after each start is never replaced.
#[test]
fn a_brief_return_does_not_restart_the_time_until_healing() {
    for (up, expected_minutes) in [(MINUTE, 10), (6 * MINUTE, 30)] {
        let mut cluster = even_cluster(BalanceMode::Heal, &[""; 4], 4);
        cluster.kill(4);
        cluster.run(20 * MINUTE);
        cluster.start(4);
        cluster.run(up);
        cluster.kill(4);
        assert_eq!(
            cluster.run_until(2 * DEAD, Cluster::is_moving).as_secs() / 60,
            expected_minutes
        );
    }
}

/// Breaks in production: a new controller takes a broker for dead that has just been fenced.
#[test]
fn a_new_controller_counts_absence_from_its_own_start() {
    let mut cluster = even_cluster(BalanceMode::Heal, &[""; 4], 4);
    cluster.kill(4);
    cluster.run(DEAD - MINUTE);
    cluster.change_controller();
    assert!(cluster.run_until(2 * DEAD, Cluster::is_moving) >= DEAD);
}

/// Breaks in production: a partition stays offline or short of a copy, and nothing says why.
#[test]
fn replicas_that_cannot_be_replaced_are_obstacles() {
    let mut cluster = even_cluster(BalanceMode::Heal, &[""; 3], 3);
    cluster.add_topic([vec![3], vec![3, 1]].into_iter().zip(logs(2)));
    cluster.kill(3);
    cluster.run(DEAD + WINDOW);
    assert_eq!(
        cluster.obstacles(BalanceGoal::Heal),
        [(Cause::TooFewBrokers, Some(3)), (Cause::NoLeader, Some(3))]
    );
    assert_eq!(cluster.partition((1, 1)).replicas, [2, 1]);
}
