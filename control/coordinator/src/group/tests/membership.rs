use super::host::{Commits, protocol};
use super::*;
use crate::group::GroupConfig;
use crate::*;
use types::ErrorCode;
use wire::messages::JoinGroupProtocol;

/// The normal case. If it fails, no consumer gets a partition.
#[test]
fn two_members_join_and_get_assignments() {
    let mut host = TestHost::with(GroupConfig::default());
    // given two consumers that start within the initial delay
    let (a, a_join) = host.join_new_member();
    host.advance(1_000);
    let (b, b_join) = host.join_new_member();
    assert!(host.is_parked(a_join) && host.is_parked(b_join));
    assert_eq!(host.state(), "PreparingRebalance");

    // when the delay is over, which the second consumer has extended once
    host.advance(1_999);
    assert!(host.is_parked(a_join), "not before the first delay");
    host.advance(3_001);

    // then both are in generation 1, and the first leads and gets the list of members
    let (a_in, b_in) = (host.joined(a_join), host.joined(b_join));
    assert_eq!((a_in.error_code, a_in.generation_id), (ErrorCode::None, 1));
    assert_eq!(
        (b_in.generation_id, b_in.leader.as_str(), b_in.members.len()),
        (1, a.as_str(), 0)
    );
    assert_eq!((a_in.leader.as_str(), a_in.members.len()), (a.as_str(), 2));
    assert_eq!(a_in.protocol_name.as_deref(), Some("range"));
    assert_eq!(host.state(), "CompletingRebalance");

    // and a follower waits for the leader's assignment, which both get once it is committed
    host.commits = Commits::Later;
    let b_sync = host.sync(&b, 1, &[]);
    let a_sync = host.sync(&a, 1, &[(&a, "p0"), (&b, "p1"), ("stranger", "p2")]);
    assert!(host.is_parked(a_sync) && host.is_parked(b_sync));
    assert_eq!(host.state(), "CompletingRebalance");
    host.commit();
    assert_eq!(host.synced(a_sync), Ok("p0".into()));
    assert_eq!(host.synced(b_sync), Ok("p1".into()));
    assert_eq!(host.state(), "Stable");
    assert_eq!(host.heartbeat(&a, 1), ErrorCode::None);

    // and a repeated SyncGroup gets the same assignment
    let again = host.sync(&b, 1, &[]);
    assert_eq!(host.synced(again), Ok("p1".into()));
}

/// A new member must get partitions without an error for the others.
#[test]
fn a_third_member_makes_the_others_join_again() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(2);
    let (c, c_join) = host.join_new_member();
    assert!(host.is_parked(c_join));
    assert_eq!(
        host.heartbeat(&ids[0], generation),
        ErrorCode::RebalanceInProgress
    );
    assert_eq!(
        host.heartbeat(&ids[1], generation),
        ErrorCode::RebalanceInProgress
    );

    // commits of the old generation still succeed, so that no record is processed twice
    let commit = host.commit_offset(&ids[1], generation, 5);
    assert_eq!(host.committed(commit), ErrorCode::None);

    let joins = [host.join(&ids[0]), host.join(&ids[1]), c_join];
    for join in joins {
        assert_eq!(host.joined(join).generation_id, generation + 1);
    }
    // but not after the new generation has started
    let commit = host.commit_offset(&ids[1], generation, 6);
    assert_eq!(host.committed(commit), ErrorCode::IllegalGeneration);
    let commit = host.commit_offset(&ids[1], generation + 1, 6);
    assert_eq!(host.committed(commit), ErrorCode::RebalanceInProgress);
    host.sync_all(&[ids[0].clone(), ids[1].clone(), c], generation + 1);
    assert_eq!(host.fetched(), 5);
}

/// Members that do not rejoin within the rebalance timeout must not delay the others.
#[test]
fn members_that_do_not_rejoin_are_removed() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(3);
    let (b_join, c_join) = (
        host.join_with(&ids[1], |r| r.protocols = vec![protocol("range", &["more"])]),
        { host.join(&ids[2]) },
    );
    for _ in 0..12 {
        host.advance(5_000);
        if host.is_parked(b_join) {
            // the leader is alive but does not join
            assert_eq!(
                host.heartbeat(&ids[0], generation),
                ErrorCode::RebalanceInProgress
            );
        }
    }
    let leader = host.joined(b_join).leader;
    assert_ne!(leader, ids[0]);
    assert_eq!(host.joined(c_join).leader, leader);
    assert_eq!(host.joined(b_join).generation_id, generation + 1);
    assert_eq!(host.heartbeat(&ids[0], generation), ErrorCode::UnknownMemberId);
}

#[test]
fn members_leave_until_the_group_is_empty() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(2);
    let left = host.leave(&[(&ids[0], None), ("nobody", None)]);
    let errors: Vec<ErrorCode> = host.left(left).members.iter().map(|m| m.error_code).collect();
    assert_eq!(errors, [ErrorCode::None, ErrorCode::UnknownMemberId]);

    // the remaining member leads
    assert_eq!(
        host.heartbeat(&ids[1], generation),
        ErrorCode::RebalanceInProgress
    );
    let join = host.join(&ids[1]);
    assert_eq!(host.joined(join).leader, ids[1]);
    host.sync_all(&ids[1..], generation + 1);

    // the last member gets its response when its leave is in the log
    host.commits = Commits::Later;
    let left = host.leave(&[(&ids[1], None)]);
    assert!(host.is_parked(left));
    host.commit();
    assert_eq!(host.left(left).members[0].error_code, ErrorCode::None);
    assert_eq!(host.state(), "Empty");
    host.restart();
    assert_eq!(
        (host.state().as_str(), host.describe().protocol_type.as_str()),
        ("Empty", "consumer")
    );
}

/// A stale member, which may still use its old partitions, must get an error for every request.
#[test]
fn stale_members_are_fenced() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(1);
    assert_eq!(
        host.heartbeat(&ids[0], generation - 1),
        ErrorCode::IllegalGeneration
    );
    assert_eq!(host.heartbeat("other", generation), ErrorCode::UnknownMemberId);
    let sync = host.sync(&ids[0], generation + 1, &[]);
    assert_eq!(host.synced(sync), Err(ErrorCode::IllegalGeneration));
    let sync = host.sync("other", generation, &[]);
    assert_eq!(host.synced(sync), Err(ErrorCode::UnknownMemberId));
    for (member, generation, error) in [
        (ids[0].as_str(), generation - 1, ErrorCode::IllegalGeneration),
        ("other", generation, ErrorCode::UnknownMemberId),
        ("", -1, ErrorCode::UnknownMemberId), // a standalone consumer while the group has members
        (ids[0].as_str(), generation, ErrorCode::None),
    ] {
        let commit = host.commit_offset(member, generation, 1);
        assert_eq!(host.committed(commit), error, "{member} {generation}");
    }
}

/// A leader joins again when it sees new partitions. A follower that only lost a response must not start a
/// rebalance.
#[test]
fn only_a_leader_or_new_metadata_starts_a_rebalance() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(2);
    let follower = host.join(&ids[1]);
    assert_eq!(host.joined(follower).generation_id, generation);
    assert!(host.joined(follower).members.is_empty());
    assert_eq!(host.state(), "Stable");

    let leader = host.join(&ids[0]);
    assert!(host.is_parked(leader));
    assert_eq!(host.state(), "PreparingRebalance");

    // in CompletingRebalance, the same metadata gets the same response, and other metadata starts a rebalance
    let follower = host.join(&ids[1]);
    assert_eq!(host.joined(follower).generation_id, generation + 1);
    let again = host.join(&ids[0]);
    assert_eq!(
        (host.joined(again).generation_id, host.joined(again).members.len()),
        (generation + 1, 2)
    );
    let waiting = host.sync(&ids[1], generation + 1, &[]);
    let other = host.join_with(&ids[0], |r| r.protocols = vec![protocol("range", &["new"])]);
    assert!(host.is_parked(other));
    assert_eq!(host.synced(waiting), Err(ErrorCode::RebalanceInProgress));
}

#[test]
fn members_vote_for_a_common_protocol() {
    let mut host = TestHost::with(GroupConfig::default());
    let offer = |names: &[&str]| names.iter().map(|n| protocol(n, &["t"])).collect::<Vec<_>>();
    let mut tokens = Vec::new();
    for names in [
        &["range", "sticky"][..],
        &["sticky", "range"],
        &["sticky", "range", "other"],
    ] {
        let id = host.new_member_id();
        tokens.push(host.join_with(&id, |r| r.protocols = offer(names)));
    }
    for (kind, names) in [
        ("consumer", &["other"][..]),
        ("connect", &["sticky"]),
        ("consumer", &[]),
    ] {
        let refused = host.join_with("", |r| {
            r.protocol_type = kind.into();
            r.protocols = offer(names);
        });
        assert_eq!(
            host.join_error(refused),
            ErrorCode::InconsistentGroupProtocol,
            "{kind} {names:?}"
        );
    }
    host.advance(10_000);
    for token in tokens {
        assert_eq!(host.joined(token).protocol_name.as_deref(), Some("sticky"));
    }
}

#[test]
fn duplicate_protocols_count_once() {
    let mut host = TestHost::new();
    let id = host.new_member_id();
    let join = host.join_with(&id, |r| {
        r.protocols = vec![protocol("range", &["t"]), protocol("range", &["u"])]
    });
    assert_eq!(host.joined(join).protocol_name.as_deref(), Some("range"));
}

#[test]
fn large_metadata_is_rejected_and_small_metadata_is_copied() {
    // Without a limit, a hundred members with 5 MB of metadata each took 500 MB until their sessions ended.
    let mut host = TestHost::new();
    let said = |bytes: usize| JoinGroupProtocol {
        name: "range".to_owned(),
        metadata: bytes::Bytes::from(vec![0; bytes]),
    };
    let id = host.new_member_id();
    let join = host.join_with(&id, |r| r.protocols = vec![said(2 << 20)]);
    assert_eq!(host.join_error(join), ErrorCode::InvalidRequest);
    let request = bytes::Bytes::from(vec![7; 1 << 20]);
    let join = host.join_with(&id, |r| {
        r.protocols = vec![JoinGroupProtocol {
            name: "range".to_owned(),
            metadata: request.slice(5..10),
        }]
    });
    assert_eq!(host.joined(join).error_code, ErrorCode::None);
    assert!(request.is_unique(), "the member keeps a copy of its own");
}

#[test]
fn members_beyond_the_maximum_are_rejected() {
    let mut host = TestHost::with(GroupConfig {
        max_size: 2,
        initial_rebalance_delay_ms: 0,
        ..GroupConfig::default()
    });
    let (ids, generation) = host.stable_group(2);
    let third = host.join("");
    assert_eq!(host.join_error(third), ErrorCode::GroupMaxSizeReached);
    let known = host.join(&ids[1]);
    assert_eq!(host.join_error(known), ErrorCode::None);
    assert_eq!(host.heartbeat(&ids[0], generation), ErrorCode::None);

    // the limit was lowered during a restart of the coordinator: the first members to join stay
    host.config.max_size = 1;
    host.restart();
    assert_eq!(host.state(), "PreparingRebalance");
    let first = host.join(&ids[1]);
    let second = host.join(&ids[0]);
    assert_eq!(host.join_error(second), ErrorCode::GroupMaxSizeReached);
    assert_eq!(host.joined(first).members.len(), 1);
}

/// Requests for an unknown group, or without a valid group id.
#[test]
fn unknown_groups_and_invalid_requests_are_rejected() {
    let mut host = TestHost::new();
    let join = host.join("ghost");
    assert_eq!(host.join_error(join), ErrorCode::UnknownMemberId);
    let sync = host.sync("ghost", 1, &[]);
    assert_eq!(host.synced(sync), Err(ErrorCode::UnknownMemberId));
    assert_eq!(host.heartbeat("ghost", 1), ErrorCode::UnknownMemberId);
    let leave = host.leave(&[("ghost", None)]);
    assert_eq!(host.left(leave).members[0].error_code, ErrorCode::UnknownMemberId);
    for group_id in [String::new(), "g".repeat(40_000)] {
        let join = host.join_with("", |r| r.group_id = group_id);
        assert_eq!(host.join_error(join), ErrorCode::InvalidGroupId);
    }
    for session_timeout_ms in [5_999, 1_800_001, -1] {
        let join = host.join_with("", |r| r.session_timeout_ms = session_timeout_ms);
        assert_eq!(host.join_error(join), ErrorCode::InvalidSessionTimeout);
    }
    assert!(
        host.coordinator.group_counts().is_empty(),
        "rejected requests create no group"
    );
}

/// Rebalances of large groups must stay fast: no step may be quadratic in the number of members.
#[test]
fn a_thousand_members_join() {
    let mut host = TestHost::with(GroupConfig::default());
    let newcomers: Vec<_> = (0..1_000).map(|_| host.join_new_member()).collect();
    host.advance(6_000);
    let leader = host.joined(newcomers[0].1).leader;
    let of_leader = newcomers.iter().find(|(id, _)| *id == leader).unwrap();
    assert_eq!(host.joined(of_leader.1).members.len(), 1_000);
    let mut ids: Vec<String> = newcomers.iter().map(|(id, _)| id.clone()).collect();
    ids.sort_by_key(|id| *id != leader);
    host.sync_all(&ids, 1);
    assert_eq!(host.coordinator.counters().rebalances_completed, 1);
    host.restart();
    assert_eq!(
        (host.state().as_str(), host.describe().members.len()),
        ("Stable", 1_000)
    );
}

/// When the coordinator moves during a rebalance, the last logged generation is restored.
#[test]
fn restart_in_the_middle_of_a_rebalance() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(2);
    let (_, newcomer_join) = host.join_new_member();
    let rejoin = host.join(&ids[0]);
    assert!(host.is_parked(rejoin) && host.is_parked(newcomer_join));

    // waiting requests get an error
    host.coordinator.unload();
    host.handle(Event::Tick);
    assert_eq!(host.join_error(rejoin), ErrorCode::NotCoordinator);
    assert_eq!(host.join_error(newcomer_join), ErrorCode::NotCoordinator);
    assert_eq!(host.heartbeat(&ids[0], generation), ErrorCode::NotCoordinator);

    host.restart();
    assert_eq!(host.state(), "Stable");
    assert_eq!(host.heartbeat(&ids[0], generation), ErrorCode::None);
    assert_eq!(host.heartbeat(&ids[1], generation), ErrorCode::None);
    let again = host.sync(&ids[1], generation, &[]);
    assert_eq!(host.synced(again), Ok("p1".into()));

    // an assignment that could not be logged reaches no member
    let (c, c_join) = host.join_new_member();
    let joins = [host.join(&ids[0]), host.join(&ids[1])];
    assert_eq!(host.joined(joins[0]).generation_id, generation + 1);
    host.commits = Commits::Later;
    let sync = host.sync(&ids[0], generation + 1, &[(&c, "p9")]);
    let waiting = host.sync(&c, generation + 1, &[]);
    host.fail_append(AppendFailure::NotEnoughReplicas);
    assert_eq!(host.synced(sync), Err(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(host.synced(waiting), Err(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(host.state(), "PreparingRebalance");
    host.restart();
    assert_eq!(host.heartbeat(&ids[0], generation), ErrorCode::None);
    assert_eq!(host.joined(c_join).member_id, c);
}
