use super::host::{Commits, protocol};
use super::*;
use crate::*;
use types::ErrorCode;

/// Creates a stable group of two static members, `i0` (the leader) and `i1`. Returns their member ids and the
/// generation.
fn static_group(host: &mut TestHost) -> (String, String, i32) {
    let a = host.join_static("i0", "");
    let a_id = host.joined(a).member_id;
    let b = host.join_static("i1", "");
    let a = host.join_static("i0", &a_id);
    let (a_in, b_in) = (host.joined(a), host.joined(b));
    assert_eq!(
        (a_in.generation_id, a_in.leader.as_str()),
        (b_in.generation_id, a_id.as_str())
    );
    host.sync_all(&[a_id.clone(), b_in.member_id.clone()], a_in.generation_id);
    (a_id, b_in.member_id, a_in.generation_id)
}

/// The purpose of static membership: a rolling restart must not move a single partition.
#[test]
fn a_restarted_static_member_causes_no_rebalance() {
    let mut host = TestHost::new();
    let (_, b, generation) = static_group(&mut host);
    assert!(b.starts_with("i1-"));

    host.commits = Commits::Later;
    let join = host.join_static("i1", "");
    assert!(host.is_parked(join), "until the new id has committed");
    host.commit();
    let back = host.joined(join);
    assert_eq!(
        (back.error_code, back.generation_id),
        (ErrorCode::None, generation)
    );
    assert!(!back.skip_assignment && back.member_id != b);
    assert_eq!(host.state(), "Stable");
    let sync = host.sync(&back.member_id, generation, &[]);
    assert_eq!(host.synced(sync), Ok("p1".into()));

    // the old member id is fenced in requests with the instance id, and unknown in others
    assert_eq!(
        host.heartbeat_of(&b, generation, Some("i1")),
        ErrorCode::FencedInstanceId
    );
    assert_eq!(host.heartbeat(&b, generation), ErrorCode::UnknownMemberId);
    let rejoin = host.join_static("i1", &b);
    assert_eq!(host.join_error(rejoin), ErrorCode::FencedInstanceId);
    let sync = host.sync_with(&b, generation, &[], |r| r.group_instance_id = Some("i1".into()));
    assert_eq!(host.synced(sync), Err(ErrorCode::FencedInstanceId));

    // and the new member id survives a restart of the coordinator
    host.restart();
    assert_eq!(
        host.heartbeat_of(&back.member_id, generation, Some("i1")),
        ErrorCode::None
    );
}

/// With version 9, a restarted leader must keep the assignment. With older versions, it is not told that it
/// leads.
#[test]
fn a_restarted_leader_keeps_the_assignment() {
    let mut host = TestHost::new();
    let (a, _, generation) = static_group(&mut host);
    let join = host.join_static("i0", "");
    let back = host.joined(join);
    assert!(back.skip_assignment);
    assert_eq!(
        (back.leader.as_str(), back.members.len()),
        (back.member_id.as_str(), 2)
    );

    host.version = 8;
    let join = host.join_static("i0", "");
    let older = host.joined(join);
    assert_eq!((older.skip_assignment, older.members.len()), (false, 0));
    assert_eq!(
        older.leader, back.member_id,
        "the previous leader, not the member itself"
    );
    assert_ne!(older.member_id, a);
    assert_eq!(host.heartbeat(&older.member_id, generation), ErrorCode::None);
}

/// If two processes have the same instance id, the newer one wins and the other gets an error.
#[test]
fn a_duplicate_instance_id_fences_the_older_member() {
    let mut host = TestHost::new();
    let (a, b, generation) = static_group(&mut host);
    let rebalance = host.join_static("i0", &a);
    assert!(host.is_parked(rebalance));
    let usurper = host.join_static("i0", "");
    assert_eq!(host.join_error(rebalance), ErrorCode::FencedInstanceId);
    let b_join = host.join_static("i1", &b);
    assert_eq!(host.joined(usurper).generation_id, generation + 1);

    // also while the leader computes the assignment, because it uses the old member id
    let waiting = host.sync(&b, generation + 1, &[]);
    let usurper = host.join_static("i1", "");
    assert_eq!(host.synced(waiting), Err(ErrorCode::FencedInstanceId));
    assert!(host.is_parked(usurper));
    assert_eq!(host.state(), "PreparingRebalance");
    assert_eq!(host.join_error(b_join), ErrorCode::None);
}

/// After a restart with another assignor, the group may need another protocol.
#[test]
fn a_restart_that_changes_the_protocol_rebalances() {
    let mut host = TestHost::new();
    let both = || vec![protocol("range", &["t"]), protocol("sticky", &["t"])];
    let join = host.join_with("", |r| {
        r.group_instance_id = Some("i0".into());
        r.protocols = both();
    });
    let first = host.joined(join);
    host.sync_all(&[first.member_id], 1);
    let join = host.join_with("", |r| {
        r.group_instance_id = Some("i0".into());
        r.protocols = both().into_iter().rev().collect();
    });
    assert_eq!(host.joined(join).generation_id, 2);
    assert_eq!(host.joined(join).protocol_name.as_deref(), Some("sticky"));
}

/// A static member that misses a rebalance stays in the group until its session expires.
#[test]
fn an_absent_static_member_stays_until_its_session_expires() {
    let mut host = TestHost::new();
    let a = host.join_with("", |r| {
        r.group_instance_id = Some("i0".into());
        r.session_timeout_ms = 120_000;
        r.rebalance_timeout_ms = 10_000;
    });
    let a = host.joined(a).member_id;
    host.sync_all(&[a], 1);
    let b_join = host.join_with("", |r| {
        r.group_instance_id = Some("i1".into());
        r.rebalance_timeout_ms = 10_000;
    });
    host.advance(10_000);
    let b = host.joined(b_join);
    assert_eq!(
        (b.members.len(), b.leader == b.member_id),
        (2, true),
        "the absent member stays in the group, the present one leads"
    );
}

#[test]
fn an_administrator_removes_members_by_instance_id() {
    let mut host = TestHost::new();
    let (a, b, _) = static_group(&mut host);
    let left = host.leave(&[
        ("", Some("i1")),
        ("", Some("i9")),
        (&b, Some("i0")),
        (&a, Some("i0")),
    ]);
    let errors: Vec<ErrorCode> = host.left(left).members.iter().map(|m| m.error_code).collect();
    assert_eq!(
        errors,
        [
            ErrorCode::None,
            ErrorCode::UnknownMemberId,
            ErrorCode::FencedInstanceId,
            ErrorCode::None
        ]
    );
    assert_eq!(host.state(), "Empty");
}

/// If the new member id cannot be logged, the old one must stay valid. Otherwise the log and the memory would
/// name different members.
#[test]
fn a_failed_replacement_is_reverted() {
    let mut host = TestHost::new();
    let (_, b, generation) = static_group(&mut host);
    host.commits = Commits::Later;
    let join = host.join_static("i1", "");
    host.fail_append(AppendFailure::NotEnoughReplicas);
    assert_eq!(host.join_error(join), ErrorCode::CoordinatorNotAvailable);
    assert_eq!(host.heartbeat_of(&b, generation, Some("i1")), ErrorCode::None);
    let sync = host.sync(&b, generation, &[]);
    assert_eq!(host.synced(sync), Ok("p1".into()));
}

/// If a rebalance starts before the replacement has committed, the waiting JoinGroup joins that rebalance.
#[test]
fn a_rebalance_can_start_during_a_replacement() {
    let mut host = TestHost::new();
    let (a, _, generation) = static_group(&mut host);
    host.commits = Commits::Later;
    let replaced = host.join_static("i1", "");
    let leader = host.join_static("i0", &a);
    assert_eq!(host.joined(replaced).generation_id, generation + 1);
    assert_eq!(host.joined(leader).generation_id, generation + 1);
    host.commit();
    assert_eq!(host.state(), "CompletingRebalance");
}

/// A rebalance starts during a replacement, while other members are missing. The restarted member waits for
/// them, although its replacement commits.
#[test]
fn a_replaced_member_waits_for_the_rebalance() {
    let mut host = TestHost::new();
    let (a, _, generation) = static_group(&mut host);
    host.commits = Commits::Later;
    let replaced = host.join_static("i1", "");
    let join_new_member = host.join_static("i2", "");
    host.commit();
    assert!(host.is_parked(replaced) && host.is_parked(join_new_member));
    host.join_static("i0", &a);
    assert_eq!(host.joined(replaced).generation_id, generation + 1);
    assert_eq!(host.joined(join_new_member).generation_id, generation + 1);
}
