//! Operators empty brokers and log directories.

use config::{BalanceGoal, BalanceMode};
use types::{BrokerId, DirectoryId, ErrorCode};

use super::{even_cluster, logs};
use crate::model::{Cluster, GB, Log, MINUTE, WINDOW};
use crate::{Cause, Selection};

fn broker(id: i32) -> Selection {
    Selection::Brokers(vec![id])
}

fn is_empty(id: i32) -> impl Fn(&Cluster) -> bool {
    move |cluster| cluster.replica_count(id) == 0
}

/// Breaks in production: a decommission that can never end is accepted, or its refusal does not say what to do.
#[test]
fn a_decommission_that_cannot_end_is_refused_with_its_cause() {
    let directory = |path: &str| Selection::Directory {
        broker: 4,
        path: path.to_owned(),
    };
    let invalid = ErrorCode::InvalidReplicaAssignment;
    let nothing: fn(&mut Cluster) = |_| {};
    let cases = [
        (
            nothing,
            Selection::Brokers(vec![3, 4]),
            invalid,
            "Too few brokers would be left: 2",
        ),
        (nothing, Selection::From(0), invalid, "No broker would be left"),
        (nothing, broker(9), ErrorCode::BrokerIdNotRegistered, "Broker 9"),
        (
            nothing,
            directory("/x\n"),
            ErrorCode::LogDirNotFound,
            "/x\\n. It has /data/0",
        ),
        (|cluster| cluster.kill(1), broker(4), invalid, "is down"),
        (
            |cluster| cluster.machine(1).disks[0].foreign_bytes = 797 * GB,
            broker(4),
            invalid,
            "disk.percent",
        ),
        (
            |cluster| cluster.facts.voters = vec![1, 2, 4],
            broker(4),
            ErrorCode::InvalidRequest,
            "Restart broker 3 with",
        ),
        (
            |cluster| cluster.broker(2).knows_balancer = false,
            broker(4),
            ErrorCode::UnsupportedVersion,
            "broker 2",
        ),
        (
            |cluster| {
                cluster.add_topic([(vec![4], Log::default())]);
                cluster.kill(4);
            },
            broker(4),
            invalid,
            "no leader",
        ),
        (
            |cluster| {
                cluster.machine(1).is_mute = true;
                cluster.run(WINDOW);
            },
            broker(4),
            ErrorCode::RequestTimedOut,
            "Try again",
        ),
    ];
    for (prepare, selection, code, words) in cases {
        let mut cluster = even_cluster(BalanceMode::Off, &[""; 4], 8);
        prepare(&mut cluster);
        let refusal = cluster.decommission(&selection).unwrap_err();
        assert!(
            refusal.code == code && refusal.message.contains(words),
            "{selection:?}: {refusal:?}"
        );
        assert!(!refusal.message.contains("t00"), "{refusal:?}");
    }
}

/// The voters after a decommission among brokers in these racks, which all can vote. Or else the refusal.
fn voters_after(racks: &[&str], voters: &[i32], leaving: &[i32]) -> Result<Vec<i32>, String> {
    let mut cluster = even_cluster(BalanceMode::Off, racks, 2);
    cluster.facts.voters = voters.to_vec();
    for id in (1..).take(racks.len()) {
        cluster.machine(id).can_vote = true;
    }
    match cluster.decommission(&Selection::Brokers(leaving.to_vec())) {
        Ok(_) => Ok(cluster.facts.voters),
        Err(refusal) => Err(refusal.message),
    }
}

/// Breaks in production: after a decommission, the loss of one voter or of one rack stops the cluster.
#[test]
fn a_decommission_keeps_the_failures_that_the_quorum_tolerates() {
    assert_eq!(voters_after(&[""; 5], &[1, 2, 3], &[2]), Ok(vec![1, 3, 4]));
    assert_eq!(voters_after(&[""; 5], &[1, 2, 3], &[2, 4]), Ok(vec![1, 3, 5]));
    assert_eq!(voters_after(&[""; 5], &[1, 2, 3], &[1, 2]), Ok(vec![3, 4, 5]));
    assert_eq!(voters_after(&[""; 5], &[1, 2, 3], &[5]), Ok(vec![1, 2, 3]));
    assert_eq!(voters_after(&[""; 4], &[1, 2], &[2]), Ok(vec![1, 3]));
    let racks = ["a", "b", "c", "a", "c"];
    assert_eq!(voters_after(&racks, &[1, 2, 3], &[3]), Ok(vec![1, 2, 5]));
}

/// Breaks in production: each repetition of a request whose controller has failed adds another voter.
#[test]
fn an_interrupted_handover_is_completed() {
    assert_eq!(voters_after(&[""; 5], &[1, 2, 3, 4], &[2]), Ok(vec![1, 3, 4]));
    assert_eq!(voters_after(&[""; 6], &[1, 2, 3, 4], &[1, 2]), Ok(vec![3, 4, 5]));
}

/// Breaks in production: the operator follows the advice of a refusal, and is left with two voters.
#[test]
fn without_a_successor_only_a_large_quorum_is_advised_to_shrink() {
    let of_three = voters_after(&[""; 3], &[1, 2, 3], &[3]).unwrap_err();
    assert!(of_three.contains("First start another broker") && !of_three.contains("remove-voter"));
    let of_five = voters_after(&[""; 5], &[1, 2, 3, 4, 5], &[5]).unwrap_err();
    assert!(of_five.contains("remove two voters"), "{of_five}");
    assert!(
        voters_after(&[""; 4], &[4], &[4])
            .unwrap_err()
            .contains("only copy")
    );
}

/// Breaks in production: a decommission ends with its controller, or the id of the broker cannot be used again.
#[test]
fn a_broker_is_emptied_and_forgotten_and_its_id_returns() {
    let mut cluster = even_cluster(BalanceMode::Off, &[""; 4], 16);
    assert_eq!(cluster.decommission(&broker(4)), Ok(Vec::new()));
    let status = cluster.status();
    assert_eq!(
        (
            status.decommissions[0].replica_count,
            status.running.len() + status.planned.count
        ),
        (12, 12)
    );
    cluster.change_controller();
    cluster.run_until(WINDOW, is_empty(4));
    assert_eq!((cluster.started.len(), cluster.unevenness()[2]), (12, 1.0));
    cluster.run(WINDOW);
    cluster.kill(4);
    assert!(cluster.run_until(WINDOW, |cluster| cluster.facts.decommissions.is_empty()) >= MINUTE);

    cluster.add_broker("", &[1000 * GB]);
    cluster.facts.settings.mode = BalanceMode::On;
    cluster.change_controller();
    cluster.settle();
    assert_eq!(cluster.replica_count(4), 12);
}

/// Breaks in production: ten thousand empty partitions leave two at a time, or all at once.
#[test]
fn empty_partitions_leave_in_large_batches() {
    let mut cluster = Cluster::new(BalanceMode::Off, &[""; 2]);
    cluster.add_topic((0..200).map(|_| (vec![2], Log::default())));
    cluster.decommission(&broker(2)).unwrap();
    assert_eq!(cluster.started.len(), 64);
    assert!(cluster.run_until(WINDOW, is_empty(2)).as_secs() <= 20);
}

/// Breaks in production: moves go on after `--cancel`, or a later scale-up of the chart leaves an order behind.
#[test]
fn a_cancelled_decommission_stops_its_moves() {
    let mut cluster = even_cluster(BalanceMode::Off, &[""; 5], 10);
    cluster.decommission(&Selection::From(4)).unwrap();
    let orders = |selection| {
        cluster
            .balancer
            .decommission(cluster.now, &cluster.facts, &selection)
            .unwrap()
    };
    assert_eq!(orders(Selection::From(4)), Default::default());
    assert_eq!(orders(Selection::From(5)).cancelled, [(BrokerId(4), Vec::new())]);
    cluster.cancel_decommission(4);
    cluster.cancel_decommission(5);
    assert!(!cluster.is_moving() && cluster.status().planned.count == 0);
    assert_eq!(cluster.cancelled[0].1, "the decommission was cancelled");
}

/// Breaks in production: the restart of a broker during a decommission costs partitions a rack, and nothing repairs that.
#[test]
fn a_rack_is_lost_only_if_no_broker_can_keep_it_and_with_a_warning() {
    let mut cluster = Cluster::new(BalanceMode::Off, &["a", "b", "a", "b"]);
    cluster.add_topic(logs(4).into_iter().map(|log| (vec![1, 2], log)));
    cluster.kill(4);
    assert!(cluster.decommission(&broker(2)).unwrap()[0].contains("has to wait"));
    assert_eq!(
        cluster.obstacles(BalanceGoal::Decommission),
        [(Cause::WouldLoseRack, Some(2))]
    );
    cluster.start(4);
    cluster.run_until(WINDOW, is_empty(2));
    assert_eq!(cluster.replica_count(4), 4);
    assert!(cluster.decommission(&broker(4)).unwrap()[0].starts_with("4 partitions will be in fewer racks"));
}

/// Breaks in production: a mass outage keeps an operator from replacing the brokers that will not return.
#[test]
fn dead_brokers_can_be_decommissioned_in_a_mass_outage() {
    let mut cluster = even_cluster(BalanceMode::Heal, &[""; 5], 10);
    cluster.kill(1);
    cluster.kill(2);
    cluster.decommission(&Selection::Brokers(vec![1, 2])).unwrap();
    cluster.run_until(WINDOW, |cluster| cluster.facts.brokers.len() == 3);
    assert!(cluster.is_in_sync());
}

/// Breaks in production: emptying a disk copies over the network without need, or overfills the broker's other disk.
#[test]
fn a_directory_empties_into_its_broker_as_far_as_there_is_room() {
    let mut cluster = even_cluster(BalanceMode::Off, &[""; 4], 8);
    cluster.add_disk(1, 2 * GB);
    let path = "/data/0/".to_owned();
    cluster
        .decommission(&Selection::Directory { broker: 1, path })
        .unwrap();
    cluster.run_until(WINDOW, |cluster| {
        cluster.status().decommissions[0].replica_count == 0
    });
    let inside = cluster
        .started
        .iter()
        .filter(|step| step.status.directory == Some((1, "/data/1".to_owned())));
    assert_eq!((inside.count(), cluster.started.len()), (3, 6));
}

/// Breaks in production: in a cluster from Kafka before 3.7, a disk counts as empty, and is removed with its replicas.
#[test]
fn a_directory_is_refused_while_replicas_of_its_broker_name_none() {
    let mut cluster = even_cluster(BalanceMode::Off, &[""; 4], 8);
    let mut facts = cluster.facts.clone();
    facts.topics[0].partitions[0]
        .directories
        .fill(DirectoryId::MIGRATING);
    let selection = Selection::Directory {
        broker: facts.topics[0].partitions[0].replicas[0],
        path: "/data/0".to_owned(),
    };
    cluster.round();
    let checked = cluster.balancer.decommission(cluster.now, &facts, &selection);
    let message = checked.unwrap_err().message;
    assert!(message.contains("no log directory for 1 partition "), "{message}");
}

/// Breaks in production: the operator removes the directory with the metadata log, and a single broker loses all topics.
#[test]
fn the_directory_of_the_metadata_log_is_named() {
    // Only etcd and ZooKeeper have no voters.
    for (voters, path, holds_log) in [
        (vec![2], "/data/0/", true),
        (vec![2], "/data/1", false),
        (Vec::new(), "/data/0", false),
    ] {
        let mut cluster = even_cluster(BalanceMode::Off, &[""; 4], 8);
        cluster.add_disk(1, 2 * GB);
        cluster.facts.voters = voters;
        let path = path.to_owned();
        let warnings = cluster
            .decommission(&Selection::Directory { broker: 1, path })
            .unwrap();
        let warns = warnings.iter().any(|warning| warning.contains("metadata log"));
        assert_eq!(warns, holds_log, "{warnings:?}");
        assert_eq!(cluster.status().decommissions[0].may_hold_metadata_log, holds_log);
    }
}

/// Breaks in production: a move to a dead, stuck or filling broker runs for ever, or fills its disk.
#[test]
fn moves_to_a_failing_target_are_cancelled_and_go_elsewhere() {
    let die: fn(&mut Cluster) = |cluster| cluster.kill(2);
    for (fail, reason) in [
        (die, "broker 2 is down"),
        (
            |cluster| cluster.machine(2).is_stalled = true,
            "the lag of broker 2 has not shrunk",
        ),
        (
            |cluster| cluster.machine(2).disks[0].foreign_bytes = 900 * GB,
            "a file system of broker 2 would pass 90 %",
        ),
    ] {
        let mut cluster = Cluster::new(BalanceMode::Off, &[""; 3]);
        cluster.add_topic(logs(6).into_iter().map(|log| (vec![1], log)));
        cluster.decommission(&broker(1)).unwrap();
        fail(&mut cluster);
        cluster.run_until(2 * WINDOW, is_empty(1));
        assert_eq!((cluster.replica_count(3), cluster.cancelled.len()), (6, 2));
        assert!(
            cluster.cancelled[0].1.starts_with(reason),
            "{:?}",
            cluster.cancelled
        );
    }
}
