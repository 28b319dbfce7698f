//! AlterPartition: requests of leaders, and their answers.

use super::*;
use types::{BrokerEpoch, BrokerId, ErrorCode, PartitionEpoch, PartitionId};

const ELECTABLE: &str = "a replica without the committed records can be elected";

fn cluster() -> Cluster {
    let mut cluster = Cluster::new(4, "");
    cluster
        .create_one(by_hand("t", &[(0, &[1, 2, 3])]))
        .expect("created");
    cluster
}

#[test]
fn an_isr_shrinks_and_grows_at_its_leaders_request() {
    let mut cluster = cluster();
    let request = cluster.ask_isr("t", 0, &[1, 3]);
    let state = cluster.alter_partition(request).expect("altered");
    let partition = cluster.partition("t", 0);
    assert_eq!(
        state,
        PartitionState {
            leader: Some(BrokerId(1)),
            leader_epoch: partition.leader_epoch,
            isr: ids(&[1, 3]),
            leader_recovery: LeaderRecovery::Recovered,
            partition_epoch: PartitionEpoch(1),
        }
    );
    assert_eq!(partition.leader_epoch.0, 0);
    cluster.set_isr("t", 0, &[1, 3, 2]);
    assert_eq!(cluster.shape("t", 0), (Some(1), vec![1, 3, 2], vec![]));
    // a request for the current ISR changes nothing and returns the state
    let before = cluster.next_offset;
    cluster.set_isr("t", 0, &[1, 3, 2]);
    assert_eq!(cluster.next_offset, before);
}

#[test]
fn invalid_alter_partition_requests_get_kafkas_codes() {
    // Each code tells the leader what to do next: retry, find the controller, stop leading, or wait.
    let mut cluster = cluster();
    // epochs above 0, so that the test can send smaller ones
    cluster.kill(1);
    cluster.pass(100, &[1, 2, 3]);
    cluster.kill(3);
    let good = cluster.ask_isr("t", 0, &[2, 1]);
    type Edit = fn(&mut AlterPartition, &mut AlterPartitionItem);
    let cases: [(Edit, ErrorCode); 14] = [
        (
            |_, item| item.topic_id = Uuid::from_u128(1),
            ErrorCode::UnknownTopicId,
        ),
        (
            |_, item| item.partition = PartitionId(9),
            ErrorCode::UnknownTopicOrPartition,
        ),
        (|_, item| item.leader_epoch.0 += 1, ErrorCode::NotController),
        (|_, item| item.partition_epoch.0 += 1, ErrorCode::NotController),
        (|_, item| item.leader_epoch.0 -= 1, ErrorCode::FencedLeaderEpoch),
        (
            |_, item| item.partition_epoch.0 -= 1,
            ErrorCode::InvalidUpdateVersion,
        ),
        (
            |_, item| item.new_isr.push((BrokerId(4), BrokerEpoch(-1))),
            ErrorCode::InvalidRequest,
        ),
        (
            |_, item| item.new_isr.push((BrokerId(1), BrokerEpoch(-1))),
            ErrorCode::InvalidRequest,
        ),
        (
            |_, item| {
                item.new_isr.remove(0);
            },
            ErrorCode::InvalidRequest,
        ),
        (|_, item| item.new_isr.clear(), ErrorCode::InvalidRequest),
        (
            |_, item| item.leader_recovery = LeaderRecovery::Recovering,
            ErrorCode::InvalidRequest,
        ),
        (
            |_, item| {
                item.leader_recovery = LeaderRecovery::Recovering;
                item.new_isr.truncate(1);
            },
            ErrorCode::InvalidRequest,
        ),
        (
            |_, item| item.new_isr.push((BrokerId(3), BrokerEpoch(-1))),
            ErrorCode::IneligibleReplica,
        ),
        (|_, item| item.new_isr[1].1.0 += 1, ErrorCode::IneligibleReplica),
    ];
    for (number, (edit, code)) in cases.into_iter().enumerate() {
        let mut request = good.clone();
        let mut item = request.partitions.remove(0);
        edit(&mut request, &mut item);
        request.partitions.push(item);
        let result = cluster.alter_partition(request).map_err(|error| error.code);
        assert_eq!(result, Err(code), "case {number}");
    }
    let mut of_another = good.clone();
    of_another.broker_id = BrokerId(1);
    of_another.broker_epoch = cluster.epoch(1);
    let result = cluster.alter_partition(of_another).map_err(|error| error.code);
    assert_eq!(result, Err(ErrorCode::InvalidRequest));
    let mut of_the_past = good.clone();
    of_the_past.broker_epoch.0 -= 1;
    let result = cluster.alter_partition(of_the_past).map_err(|error| error.code);
    assert_eq!(result, Err(ErrorCode::StaleBrokerEpoch));
    assert!(cluster.alter_partition(good).is_ok());
}

#[test]
fn rebooted_replica_rejoins_only_with_its_new_epoch() {
    // The leader saw fetches of a process whose disk may have lost the records since (KIP-903).
    let mut cluster = cluster();
    cluster.set_isr("t", 0, &[1, 2]);
    let stale = cluster.ask_isr("t", 0, &[1, 2, 3]);
    cluster.register(3, 2, PreviousShutdown::Unclean);
    cluster.pass(100, &[1, 2, 3]);
    let result = cluster.alter_partition(stale).map_err(|error| error.code);
    assert_eq!(cluster.shape("t", 0).1, [1, 2], "{ELECTABLE}");
    assert_eq!(result, Err(ErrorCode::IneligibleReplica));
    cluster.set_isr("t", 0, &[1, 2, 3]);
}

#[test]
fn late_copy_of_a_request_brings_no_replica_back_into_the_isr() {
    // The leader has committed records without broker 2 since it was removed again.
    let mut cluster = cluster();
    cluster.set_isr("t", 0, &[1]);
    let request = cluster.ask_isr("t", 0, &[1, 2]);
    cluster.alter_partition(request.clone()).expect("altered");
    cluster.set_isr("t", 0, &[1]);
    let result = cluster.alter_partition(request).map_err(|error| error.code);
    cluster.kill(1);
    assert_eq!(cluster.shape("t", 0).0, None, "{ELECTABLE}");
    assert_eq!(result, Err(ErrorCode::InvalidUpdateVersion));
}

#[test]
fn late_copy_of_a_rejected_request_adds_no_replica() {
    // Without the mark, the controller knows of no earlier copy, and writes no record.
    for (is_repeated, isr) in [(true, &[1, 2][..]), (false, &[1, 2, 3])] {
        let mut cluster = cluster();
        cluster.set_isr("t", 0, &[1, 2]);
        let delayed = cluster.ask_isr("t", 0, &[1, 2, 3]);
        let mut second = delayed.clone();
        second.partitions[0].is_repeated = is_repeated;
        cluster.kill(3);
        let result = cluster.alter_partition(second).map_err(|error| error.code);
        assert_eq!(result, Err(ErrorCode::IneligibleReplica));
        // The leader now commits records without broker 3, which returns in the same broker epoch.
        cluster.pass(100, &[1, 2, 3]);
        assert_eq!(cluster.alter_partition(delayed).is_err(), is_repeated);
        assert_eq!(cluster.shape("t", 0).1, isr, "{ELECTABLE}");
    }
}

#[test]
fn each_planted_bug_fails_its_schedule() {
    use engine::planted::{Bug, assert_found};
    for bug in Bug::OF_CONTROLLER_SCHEDULES {
        let schedule = match bug {
            Bug::PartitionEpochNotChecked => late_copy_of_a_request_brings_no_replica_back_into_the_isr,
            Bug::IsrEpochsNotChecked => rebooted_replica_rejoins_only_with_its_new_epoch,
            _ => panic!("{bug:?} has no schedule"),
        };
        assert_found(*bug, schedule, ELECTABLE);
    }
}

#[test]
fn broker_in_controlled_shutdown_cannot_join_the_isr() {
    let mut cluster = cluster();
    cluster
        .create_one(by_hand("u", &[(0, &[3, 1])]))
        .expect("created");
    let request = BrokerHeartbeat {
        want_shutdown: true,
        ..cluster.beat(3)
    };
    cluster.heartbeat(request).expect("known");
    let request = cluster.ask_isr("t", 0, &[1, 2, 3]);
    let result = cluster.alter_partition(request).map_err(|error| error.code);
    assert_eq!(result, Err(ErrorCode::IneligibleReplica));
}

#[test]
fn others_join_the_isr_once_the_leader_has_recovered() {
    let mut cluster = cluster();
    cluster.set_isr("t", 0, &[1]);
    cluster
        .alter(2, "t", &[("unclean.leader.election.enable", 0, Some("true"))])
        .expect("altered");
    cluster.kill(1);
    let partition = cluster.partition("t", 0);
    assert_eq!(partition.leader_recovery, LeaderRecovery::Recovering);
    let mut early = cluster.ask_isr("t", 0, &[2, 3]);
    early.partitions[0].leader_recovery = LeaderRecovery::Recovering;
    assert!(cluster.alter_partition(early).is_err());
    cluster.set_isr("t", 0, &[2, 3]);
    let partition = cluster.partition("t", 0);
    assert_eq!(
        (partition.leader_recovery, partition.isr.clone()),
        (LeaderRecovery::Recovered, ids(&[2, 3]))
    );
}

#[test]
fn repeated_partition_is_altered_once() {
    let mut cluster = cluster();
    let mut request = cluster.ask_isr("t", 0, &[1, 2]);
    let mut again = request.partitions[0].clone();
    again.new_isr.truncate(1);
    request.partitions.push(again);
    match cluster.call(Request::AlterPartition(request)) {
        Ok(Response::AlterPartition(results)) => {
            assert!(results[0].result.is_ok());
            assert_eq!(results[1].result, Err(ApiError::of(ErrorCode::InvalidRequest)));
        }
        other => panic!("{other:?}"),
    }
    assert_eq!(cluster.shape("t", 0).1, [1, 2]);
}
