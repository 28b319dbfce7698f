//! Why groups that the coordinator assigns rebalanced: each group epoch begins a rebalance.

use wire::messages::{LeaveGroupRequest, MemberIdentity};

use super::TestHost;
use super::consumers::Consumer;
use crate::AppendFailure;
use crate::group::*;

fn explained(host: &TestHost) -> Explanation {
    host.coordinator.explain("g").expect("a group")
}

/// Cause, member and end of the rebalances, newest first.
fn in_short(host: &TestHost) -> Vec<(Cause, Option<String>, Option<RebalanceEnd>)> {
    let rebalances = explained(host).rebalances.into_iter();
    rebalances
        .map(|found| {
            let member = found.member.map(|member| member.member_id);
            (found.cause, member, found.ended.map(|(end, _)| end))
        })
        .collect()
}

fn newest(host: &TestHost) -> (Cause, Option<String>, Option<RebalanceEnd>) {
    in_short(host).swap_remove(0)
}

fn by(
    cause: Cause,
    member: &str,
    end: Option<RebalanceEnd>,
) -> (Cause, Option<String>, Option<RebalanceEnd>) {
    (cause, Some(member.to_owned()), end)
}

const STABLE: Option<RebalanceEnd> = Some(RebalanceEnd::Stable);

/// An operator who sees partitions without a consumer must learn who keeps them from the others.
#[test]
fn a_rebalance_lasts_until_all_members_have_their_targets() {
    let mut host = TestHost::with_orders(4);
    let (mut a, mut b) = (Consumer::new("a"), Consumer::new("b"));
    host.beat(&mut a);
    assert_eq!(newest(&host), by(Cause::MemberJoined, "a", STABLE));
    assert_eq!(explained(&host).waits_for, None);

    host.beat(&mut b);
    assert_eq!(newest(&host), by(Cause::MemberJoined, "b", None));
    assert_eq!(explained(&host).waits_for, Some(Awaited::AssignmentInterval));
    host.advance(1_000);
    host.beat(&mut b);
    let named = |host: &TestHost| match explained(host).waits_for {
        Some(Awaited::Heartbeats(members)) => ("heartbeats", members),
        Some(Awaited::Revocations(members)) => ("revocations", members),
        other => panic!("{other:?}"),
    };
    let (step, members) = named(&host);
    assert_eq!(
        (step, &*members[0].member_id, members.len()),
        ("heartbeats", "a", 1)
    );
    host.advance(1_000);
    host.beat(&mut a);
    let (step, members) = named(&host);
    assert_eq!(
        (step, &*members[0].member_id, members.len()),
        ("revocations", "a", 1)
    );
    assert_eq!(members[0].client_id, "client");
    host.beat(&mut a);
    let (step, members) = named(&host);
    assert_eq!(
        (step, &*members[0].member_id, members.len()),
        ("heartbeats", "b", 1)
    );
    host.advance(500);
    host.beat(&mut b);
    let explained = explained(&host);
    assert_eq!(explained.rebalances[0].ended, Some((RebalanceEnd::Stable, 2_500)));
    assert_eq!(
        (
            explained.state,
            explained.generation,
            explained.member_count,
            explained.waits_for
        ),
        ("Stable", 3, 2, None)
    );
    let counts = host.coordinator.take_rebalance_counts();
    let joined = counts.started().find(|(cause, _)| *cause == Cause::MemberJoined);
    assert_eq!(joined, Some((Cause::MemberJoined, 2)));
    assert_eq!(counts.durations().iter().sum::<u64>(), 2);
}

#[test]
fn each_cause_names_its_member() {
    let mut host = TestHost::with_orders(4);
    let (mut a, mut b) = (Consumer::new("a"), Consumer::new("b"));
    host.beat(&mut a);
    host.beat(&mut b);
    host.settle(&mut [&mut a, &mut b]);

    a.topics.push("payments".into());
    host.beat(&mut a);
    assert_eq!(newest(&host).0, Cause::SubscriptionChanged);
    host.settle(&mut [&mut a, &mut b]);
    assert_eq!(newest(&host), by(Cause::SubscriptionChanged, "a", STABLE));
    host.create_topic("payments", 1);
    host.settle(&mut [&mut a, &mut b]);
    assert_eq!(newest(&host), (Cause::TopicsChanged, None, STABLE));

    host.ask(Request::LeaveGroup(LeaveGroupRequest {
        group_id: "g".into(),
        members: vec![MemberIdentity {
            member_id: "b".into(),
            group_instance_id: None,
            reason: Some("removed by an administrator".into()),
        }],
        ..Default::default()
    }));
    assert_eq!(newest(&host).0, Cause::MemberLeft);
    let last = explained(&host).rebalances.swap_remove(0);
    assert_eq!(last.reason.as_deref(), Some("removed by an administrator"));

    // a keeps the partitions that c should get
    host.settle(&mut [&mut a]);
    let mut c = Consumer::new("c");
    host.beat(&mut c);
    host.advance(1_000);
    host.beat(&mut c);
    host.beat(&mut a.clone());
    for _ in 0..61 {
        host.advance(1_000);
        host.beat(&mut c);
        host.consumer_heartbeat(a.short());
    }
    assert_eq!(newest(&host), by(Cause::RevocationTimedOut, "a", STABLE));
    host.advance(45_000);
    let end = Some(RebalanceEnd::Empty);
    assert_eq!(newest(&host), by(Cause::SessionExpired, "c", end));
}

/// A change that the log rejected has not happened. The client repeats it, and only that counts.
#[test]
fn a_rejected_change_is_no_rebalance() {
    let mut host = TestHost::with_orders(4);
    let mut a = Consumer::new("a");
    host.beat(&mut a);
    host.coordinator.take_rebalance_counts();
    host.commits_later();
    let joins = host.send_heartbeat(Consumer::new("b").full());
    host.fail_append(AppendFailure::NotEnoughReplicas);
    assert!(!host.beaten(joins).error_code.is_ok());
    assert_eq!(in_short(&host), [by(Cause::MemberJoined, "a", STABLE)]);
    assert_eq!(host.coordinator.take_rebalance_counts(), Default::default());
}
