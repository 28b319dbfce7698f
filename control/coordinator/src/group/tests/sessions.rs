use super::*;
use types::ErrorCode;
use wire::messages::JoinGroupRequest;

/// The partitions of a dead consumer must move to live ones within its session timeout.
#[test]
fn a_silent_member_is_removed() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(2);
    host.advance(6_000);
    assert_eq!(host.heartbeat(&ids[0], generation), ErrorCode::None);
    host.advance(3_999);
    assert_eq!(host.heartbeat(&ids[0], generation), ErrorCode::None);
    host.advance(1);
    assert_eq!(
        host.heartbeat(&ids[0], generation),
        ErrorCode::RebalanceInProgress
    );
    assert_eq!(host.heartbeat(&ids[1], generation), ErrorCode::UnknownMemberId);
    let join = host.join(&ids[0]);
    assert_eq!(
        (host.joined(join).generation_id, host.joined(join).members.len()),
        (generation + 1, 1)
    );
}

/// A consumer that commits is alive, even if its heartbeat thread is starved.
#[test]
fn a_commit_counts_as_a_heartbeat() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(1);
    for _ in 0..5 {
        host.advance(9_000);
        let commit = host.commit_offset(&ids[0], generation, 1);
        assert_eq!(host.committed(commit), ErrorCode::None);
    }
    host.advance(10_000);
    assert_eq!(host.state(), "Empty");
}

/// While its JoinGroup is parked, a member cannot send heartbeats and must not be removed.
#[test]
fn members_with_parked_requests_do_not_expire() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(2);
    let waiting = host.join_with(&ids[1], |r| r.protocols = vec![host::protocol("range", &["x"])]);
    for _ in 0..5 {
        host.advance(8_000);
        assert_eq!(
            host.heartbeat(&ids[0], generation),
            ErrorCode::RebalanceInProgress
        );
    }
    assert!(host.is_parked(waiting), "four sessions long");
    host.join(&ids[0]);
    assert_eq!(host.join_error(waiting), ErrorCode::None);
}

/// If a client crashed during its first JoinGroup, every later rebalance would wait for it.
#[test]
fn a_new_member_whose_client_died_expires() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(1);
    let long_timeout = |r: &mut JoinGroupRequest| r.rebalance_timeout_ms = 600_000;
    let change = host.join_with(&ids[0], long_timeout);
    assert_eq!(host.joined(change).generation_id, generation + 1);
    host.sync_all(&ids, generation + 1);

    let (_, new_join) = host.join_new_member();
    for _ in 0..60 {
        host.advance(5_000);
        host.heartbeat(&ids[0], generation + 1);
    }
    assert_eq!(host.join_error(new_join), ErrorCode::UnknownMemberId);
}

/// Member ids that no client uses must not block a rebalance, and must expire.
#[test]
fn unused_member_ids_expire() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(1);
    host.new_member_id();
    let rejoin = host.join(&ids[0]);
    assert!(host.is_parked(rejoin), "the pending member may still join");
    host.advance(10_000);
    assert_eq!(host.joined(rejoin).generation_id, generation + 1);

    // a group that has nothing else is removed with the id
    let mut host = TestHost::new();
    host.new_member_id();
    assert_eq!(host.state(), "Empty");
    host.advance(10_000);
    assert_eq!(host.state(), "Dead");
}

/// A member that joins but never gets its assignment would block its partitions.
#[test]
fn members_that_do_not_sync_are_removed() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(2);
    let joins = [host.join(&ids[0]), host.join(&ids[1])];
    assert_eq!(host.joined(joins[1]).generation_id, generation + 1);
    let sync = host.sync(&ids[0], generation + 1, &[(&ids[0], "all")]);
    assert_eq!(host.synced(sync), Ok("all".into()));
    for _ in 0..12 {
        host.advance(5_000);
        host.heartbeat(&ids[0], generation + 1);
        host.heartbeat(&ids[1], generation + 1);
    }
    assert_eq!(
        host.heartbeat(&ids[1], generation + 1),
        ErrorCode::UnknownMemberId
    );
    assert_eq!(
        host.heartbeat(&ids[0], generation + 1),
        ErrorCode::RebalanceInProgress
    );
}

/// While a coordinator moves, it receives no heartbeats. The members must not expire because of that.
#[test]
fn loaded_members_get_a_new_session() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(2);
    host.now_ms += 600_000;
    host.restart();
    host.advance(9_999);
    assert_eq!(host.heartbeat(&ids[0], generation), ErrorCode::None);
    host.advance(1);
    assert_eq!(host.heartbeat(&ids[1], generation), ErrorCode::UnknownMemberId);
}

/// A client's negative or huge timeout must not cause a busy loop.
#[test]
fn extreme_timeouts_cause_no_busy_loop() {
    for timeout in [i32::MIN, -1, 0, i32::MAX] {
        let mut host = TestHost::new();
        let first = host.join_with("", |r| {
            r.rebalance_timeout_ms = timeout;
            r.group_instance_id = Some("i".into());
        });
        host.advance(20_000);
        assert!(!host.is_parked(first), "{timeout}");
    }
}
