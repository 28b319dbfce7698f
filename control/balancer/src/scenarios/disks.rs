//! Log directories differ, fill up and fail.

use config::{BalanceChange, BalanceGoal, BalanceMode};

use crate::model::{Cluster, GB, Log, MB, MINUTE, WINDOW, directory};
use crate::{Action, Cause, Selection, Step};

/// Three brokers with directories of 1 and 4 GB. Each directory has 600 MB.
fn jbod(mode: BalanceMode) -> Cluster {
    let mut cluster = Cluster::new(mode, &[]);
    (0..3).for_each(|_| cluster.add_broker("", &[GB, 4 * GB]));
    cluster.add_spread_topic(3, vec![Log::new(40 * MB, 0.0); 30]);
    cluster
}

/// Breaks in production: the small disk of a broker fills first, a new one stays empty, or a cordoned one gets replicas.
#[test]
fn the_directories_of_each_broker_end_equally_full() {
    let mut cluster = jbod(BalanceMode::On);
    for id in 1..=3 {
        cluster.add_disk(id, 2 * GB);
        cluster.add_disk(id, 2 * GB);
        cluster.broker(id).cordoned.push(directory(id, 3));
    }
    cluster.settle();
    for id in 1..=3 {
        let percents = [0, 1, 2].map(|position| cluster.percent_used(id, position));
        assert!(
            percents.iter().all(|percent| (percent - 17.0).abs() <= 3.0),
            "{percents:?}"
        );
        assert_eq!(cluster.percent_used(id, 3), 0.0);
    }
}

/// Breaks in production: with as many brokers as replicas, a failed disk is never healed.
#[test]
fn a_failed_directory_is_healed_on_another_broker_or_on_its_own() {
    for has_spare in [false, true] {
        let mut cluster = jbod(BalanceMode::Heal);
        if has_spare {
            cluster.add_broker("", &[4 * GB]);
        }
        cluster.fail_disk(1, 0);
        cluster.round();
        assert!(cluster.run_until(4 * WINDOW, Cluster::is_in_sync) >= 3 * WINDOW);
        let is_recreated = |step: &&Step| matches!(step.mark.change, BalanceChange::Recreate(_));
        assert_eq!(
            cluster.started.iter().filter(is_recreated).count(),
            if has_spare { 0 } else { 15 }
        );
    }
}

/// Broker 1 is at 90 %, and each of its replicas takes 1 %.
fn full_cluster(broker_count: usize) -> Cluster {
    let mut cluster = Cluster::new(BalanceMode::Heal, &[]);
    (0..broker_count).for_each(|_| cluster.add_broker("", &[30 * GB]));
    cluster.add_topic((0..30).map(|_| (vec![1, 2], Log::new(300 * MB, 0.0))));
    cluster.machine(1).disks[0].foreign_bytes = 18 * GB;
    cluster
}

/// Breaks in production: the relief goes on while deleted replicas still take their space, and empties the disk.
#[test]
fn a_relief_does_not_overshoot() {
    for changes_controller in [false, true] {
        let mut cluster = full_cluster(3);
        cluster.run_until(WINDOW, |cluster| cluster.replica_count(1) <= 24);
        if changes_controller {
            cluster.change_controller();
        }
        cluster.settle();
        assert!(
            (75.0..=80.0).contains(&cluster.percent_used(1, 0)),
            "{}",
            cluster.percent_used(1, 0)
        );
    }
}

/// Breaks in production: a broker in maintenance stops the relief of a full disk.
#[test]
fn a_relief_does_not_wait_for_a_stable_cluster() {
    let mut cluster = full_cluster(3);
    cluster.kill(2);
    cluster.run(5 * MINUTE);
    assert!(cluster.percent_used(1, 0) <= 80.0);
}

/// Breaks in production: full disks pass their replicas back and forth, and nothing says that the cluster needs space.
#[test]
fn a_relief_without_room_is_an_obstacle() {
    let mut cluster = full_cluster(3);
    cluster.machine(3).disks[0].foreign_bytes = 21 * GB;
    cluster.settle();
    assert_eq!(cluster.replica_count(3), 5);
    assert_eq!(cluster.obstacles(BalanceGoal::Disk), [(Cause::NoRoom, Some(1))]);
}

/// Breaks in production: the report from before the first moves shows an empty disk, so the next plan fills it a second time.
#[test]
fn an_old_report_does_not_hide_the_moves_since() {
    let mut cluster = Cluster::new(BalanceMode::Off, &["", ""]);
    cluster.add_broker("", &[GB]);
    cluster.add_topic((0..20).map(|index| (vec![1 + index % 2], Log::new(50 * MB, 0.0))));
    cluster.broker(2).cordoned.push(directory(2, 0));
    cluster.decommission(&Selection::Brokers(vec![1])).unwrap();
    cluster.machine(3).is_mute = true;
    cluster.run_until(MINUTE, |cluster| cluster.replica_count(1) == 0);
    let refusal = cluster.decommission(&Selection::Brokers(vec![2])).unwrap_err();
    assert!(
        refusal.message.contains("This affects 4 partitions"),
        "{refusal:?}"
    );
}

/// Breaks in production: new replicas of tiered partitions look small, so a disk gets more of them than their local retention allows.
#[test]
fn a_tiered_replica_needs_room_for_the_size_of_the_others() {
    let mut cluster = Cluster::new(BalanceMode::Off, &["", ""]);
    cluster.add_broker("", &[GB]);
    cluster.add_topic([vec![1, 3], vec![1, 2]].map(|replicas| (replicas, Log::new(500 * MB, 0.0))));
    cluster.facts.topics[0].is_tiered = true;
    cluster
        .logs
        .get_mut(&(0, 0))
        .unwrap()
        .replicas
        .get_mut(&3)
        .unwrap()
        .bytes = MB;
    let refusal = cluster.decommission(&Selection::Brokers(vec![2])).unwrap_err();
    assert!(refusal.message.contains("has room"), "{refusal:?}");
}

/// Breaks in production: one broker with a strange file system stops the controller's broker.
#[test]
fn absurd_reports_move_nothing_to_their_broker() {
    for number in [0, u64::MAX] {
        let mut cluster = jbod(BalanceMode::On);
        cluster.add_broker("", &[GB, GB]);
        let mut started = Vec::new();
        for now in (0..4).map(|windows| windows * WINDOW) {
            for id in 1..=4 {
                let mut report = cluster.report(if id == 4 { 1 } else { id });
                if id == 4 {
                    report.directories = cluster.report(4).directories;
                    report.directories[0].file_system = Some(7);
                    report.shard_count = number as usize;
                    (
                        report.file_systems[1].capacity_bytes,
                        report.file_systems[1].used_bytes,
                    ) = (number, number);
                }
                for replica in report.topics[0].replicas.iter_mut().filter(|_| id != 1) {
                    (replica.bytes, replica.end_offset) = (number, i64::MIN);
                    replica.bytes_in = number.saturating_mul(now.as_secs());
                }
                cluster.balancer.handle_report(now, id, report);
            }
            started.extend(cluster.balancer.turn(now, &cluster.facts));
        }
        let is_for_four =
            |action: &Action| matches!(action, Action::Start(step) if step.status.to.contains(&4));
        assert!(!started.iter().any(is_for_four), "{started:?}");
    }
}
