//! Why a group rebalanced, as an operator sees it.

use types::{ErrorCode, Timestamp};
use wire::messages::{LeaveGroupRequest, MemberIdentity};

use super::host::{Commits, TestHost, protocol};
use crate::AppendFailure;
use crate::group::message::Request;
use crate::group::{Awaited, Cause, Explanation, GroupConfig, MemberName, Rebalance, RebalanceEnd};

fn explained(host: &TestHost) -> Explanation {
    host.coordinator.explain("g").expect("a group")
}

fn last(host: &TestHost) -> Rebalance {
    explained(host).rebalances.swap_remove(0)
}

/// Cause, member and end of the last rebalance.
fn in_short(host: &TestHost) -> (Cause, Option<String>, Option<RebalanceEnd>) {
    let last = last(host);
    (
        last.cause,
        last.member.map(|member| member.member_id),
        last.ended.map(|(end, _)| end),
    )
}

/// Members join again and send SyncGroup. The first one must be the leader.
fn settle(host: &mut TestHost, ids: &[String]) -> i32 {
    let joins: Vec<_> = ids.iter().map(|id| host.join(id)).collect();
    let generation = host.joined(joins[0]).generation_id;
    host.sync_all(ids, generation);
    generation
}

/// An operator who sees consumers stop for a while must learn which client caused it.
#[test]
fn each_cause_names_its_member() {
    let mut host = TestHost::new();
    let (mut ids, mut generation) = host.stable_group(2);
    let stable = Some(RebalanceEnd::Stable);
    assert_eq!(in_short(&host).2, stable);

    // a new member, with the reason of its client
    let newcomer = host.new_member_id();
    let join = host.join_with(&newcomer, |r| r.reason = Some("need to re-join".into()));
    let running = last(&host);
    let name = MemberName {
        member_id: newcomer.clone(),
        group_instance_id: None,
        client_id: "client".into(),
        client_host: "/10.0.0.1".into(),
    };
    assert_eq!((running.cause, running.member), (Cause::MemberJoined, Some(name)));
    assert_eq!(running.reason.as_deref(), Some("need to re-join"));
    assert_eq!(running.began, Timestamp(host.now().wall.0));
    let joins = [host.join(&ids[0]), host.join(&ids[1])];
    ids.push(newcomer.clone());
    assert_eq!(host.join_error(join), ErrorCode::None);
    generation = host.joined(joins[0]).generation_id.max(generation);
    host.sync_all(&ids, generation);

    // it leaves
    let leaving = MemberIdentity {
        member_id: newcomer.clone(),
        group_instance_id: None,
        reason: Some("the consumer is being closed".into()),
    };
    host.ask(Request::LeaveGroup(LeaveGroupRequest {
        group_id: "g".into(),
        members: vec![leaving],
        ..Default::default()
    }));
    assert_eq!(in_short(&host), (Cause::MemberLeft, Some(newcomer), None));
    assert_eq!(
        last(&host).reason.as_deref(),
        Some("the consumer is being closed")
    );
    ids.pop();
    settle(&mut host, &ids);

    // the leader sees new partitions
    host.join(&ids[0]);
    assert_eq!(
        in_short(&host),
        (Cause::LeaderRejoined, Some(ids[0].clone()), None)
    );
    generation = settle(&mut host, &ids);

    // a member subscribes to another topic
    host.join_with(&ids[1], |r| r.protocols = vec![protocol("range", &["payments"])]);
    assert_eq!(
        in_short(&host),
        (Cause::SubscriptionChanged, Some(ids[1].clone()), None)
    );
    let join = host.join(&ids[0]);
    assert_eq!(host.joined(join).generation_id, generation + 1);
    host.sync_all(&ids, generation + 1);

    // a session expires
    host.advance(9_000);
    host.heartbeat(&ids[0], generation + 1);
    host.advance(1_000);
    assert_eq!(
        in_short(&host),
        (Cause::SessionExpired, Some(ids[1].clone()), None)
    );
    let join = host.join(&ids[0]);
    assert_eq!(host.joined(join).members.len(), 1);
}

/// Cooperative assignors move a partition in two rebalances. The second one must not look like a new subscription.
#[test]
fn a_member_that_joins_again_with_other_partitions_has_the_same_subscription() {
    let mut host = TestHost::new();
    let (ids, _) = host.stable_group(2);
    let mut owning = protocol("range", &["orders"]);
    owning.metadata = [&owning.metadata[..], b"partitions that it owns"].concat().into();
    host.join_with(&ids[1], |r| r.protocols = vec![owning]);
    assert_eq!(
        in_short(&host),
        (Cause::MemberRejoined, Some(ids[1].clone()), None)
    );
}

/// An operator must see for whom a group waits, not only that it does.
#[test]
fn a_running_rebalance_says_what_it_waits_for() {
    let names = |explained: &Explanation| match &explained.waits_for {
        Some(Awaited::Joins(members)) => members.iter().map(|m| m.member_id.clone()).collect(),
        other => vec![format!("{other:?}")],
    };
    let mut host = TestHost::with(GroupConfig::default());
    let (first, _) = host.join_new_member();
    assert_eq!(explained(&host).waits_for, Some(Awaited::InitialDelay));
    host.advance(3_000);
    host.advance(500);
    let waits_for = explained(&host).waits_for;
    assert!(
        matches!(&waits_for, Some(Awaited::Assignment(Some(leader))) if leader.member_id == first),
        "{waits_for:?}"
    );
    host.commits = Commits::Later;
    host.sync(&first, 1, &[]);
    assert_eq!(explained(&host).waits_for, Some(Awaited::Replication));
    host.commit();
    assert_eq!(last(&host).ended, Some((RebalanceEnd::Stable, 3_500)));
    assert_eq!(explained(&host).waits_for, None);

    host.commits = Commits::AtOnce;
    let (second, _) = host.join_new_member();
    let unused = host.new_member_id();
    host.advance(2_000);
    assert_eq!(names(&explained(&host)), [first.clone(), unused]);
    assert_eq!(last(&host).ended, None);

    // the first member polls too seldom
    for _ in 0..12 {
        host.advance(5_000);
        host.heartbeat(&first, 1);
    }
    host.sync_all(&[second], 2);
    let ended = last(&host);
    assert_eq!(
        (ended.removed, ended.ended),
        (1, Some((RebalanceEnd::Stable, 62_000)))
    );
}

/// Members that never get an assignment, and an assignment that nobody may use.
#[test]
fn interrupted_rebalances_stay_in_the_history() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(2);
    let joins = [host.join(&ids[0]), host.join(&ids[1])];
    assert_eq!(host.joined(joins[1]).generation_id, generation + 1);
    host.commits = Commits::Later;
    host.sync(&ids[0], generation + 1, &[]);
    host.fail_append(AppendFailure::NotEnoughReplicas);
    assert_eq!(in_short(&host), (Cause::AssignmentNotWritten, None, None));
    let interrupted = explained(&host).rebalances[1].ended;
    assert_eq!(interrupted, Some((RebalanceEnd::Interrupted, 0)));

    host.commits = Commits::AtOnce;
    let joins = [host.join(&ids[0]), host.join(&ids[1])];
    let generation = host.joined(joins[0]).generation_id;
    host.sync(&ids[0], generation, &[]);
    for _ in 0..12 {
        host.advance(5_000);
        host.heartbeat(&ids[0], generation);
        host.heartbeat(&ids[1], generation);
    }
    assert_eq!(in_short(&host), (Cause::SyncTimedOut, Some(ids[1].clone()), None));
}

#[test]
fn a_restarted_static_member_is_named_with_its_instance() {
    let mut host = TestHost::new();
    let join = host.join_static("i0", "");
    let id = host.joined(join).member_id;
    let join = host.join_with("", |r| {
        r.group_instance_id = Some("i0".into());
        r.reason = Some("restarted".into());
    });
    let last = last(&host);
    let member = last.member.expect("a member");
    assert_eq!(last.cause, Cause::StaticMemberReplaced);
    assert_eq!(member.group_instance_id.as_deref(), Some("i0"));
    assert_ne!(member.member_id, id);
    assert_eq!(host.joined(join).member_id, member.member_id);
}

#[test]
fn a_group_that_became_too_large_says_so() {
    let mut host = TestHost::new();
    host.stable_group(2);
    host.config.max_size = 1;
    host.restart();
    assert_eq!(in_short(&host), (Cause::GroupTooLarge, None, None));
}

/// Broken clients join in loops and send long texts. The memory of a group must stay small.
#[test]
fn the_history_is_bounded() {
    let mut host = TestHost::new();
    for _ in 0..20 {
        let id = host.new_member_id();
        host.join_with(&id, |r| r.reason = Some("é".repeat(30_000)));
        host.leave(&[(&id, None)]);
    }
    let explained = explained(&host);
    assert_eq!(explained.rebalances.len(), 5);
    assert_eq!(explained.rebalances[0].cause, Cause::MemberLeft);
    assert_eq!(explained.rebalances[0].ended, Some((RebalanceEnd::Empty, 0)));
    let reason = explained.rebalances[1].reason.as_ref().expect("a reason");
    assert_eq!(reason.chars().count(), 255);
}

/// A dashboard adds the counts of all brokers up. A rebalance that is counted twice, or never, would mislead.
#[test]
fn rebalances_are_counted_once() {
    let mut host = TestHost::new();
    host.stable_group(2);
    let counts = host.coordinator.take_rebalance_counts();
    let started: u64 = counts.started().map(|(_, count)| count).sum();
    let joined = counts.started().find(|(cause, _)| *cause == Cause::MemberJoined);
    assert_eq!(joined, Some((Cause::MemberJoined, started)));
    assert!(
        started > 0 && counts.durations().iter().sum::<u64>() == 1,
        "{counts:?}"
    );
    assert_eq!(host.coordinator.take_rebalance_counts(), Default::default());
    let members: Vec<_> = host.coordinator.member_counts().collect();
    assert_eq!(members, [("g", 2)]);
}
