use super::host::{Commits, protocol};
use super::*;
use crate::group::message::{DeleteGroup, Request, Response};
use crate::*;
use types::ErrorCode;
use wire::messages::{ListGroupsRequest, OffsetDeleteRequest, OffsetDeleteTopic};

fn delete(host: &mut TestHost, group: &str) -> Token {
    host.ask(Request::DeleteGroup(DeleteGroup(group.into())))
}

fn deleted(host: &TestHost, token: Token) -> ErrorCode {
    match host.answer(token) {
        Some(Response::DeleteGroup(answer)) => answer.error_code,
        other => panic!("{other:?}"),
    }
}

fn delete_offset(host: &mut TestHost, topic: &str) -> Result<ErrorCode, ErrorCode> {
    let topics = vec![OffsetDeleteTopic {
        name: topic.into(),
        partition_indexes: vec![0],
    }];
    let token = host.ask(Request::OffsetDelete(OffsetDeleteRequest {
        group_id: "g".into(),
        topics,
    }));
    match host.answer(token) {
        Some(Response::OffsetDelete(a)) if !a.error_code.is_ok() => Err(a.error_code),
        Some(Response::OffsetDelete(a)) => Ok(a.topics[0].partitions[0].error_code),
        other => panic!("{other:?}"),
    }
}

#[test]
fn only_empty_groups_are_deleted() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(1);
    host.commit_offset(&ids[0], generation, 5);
    let tokens = ["g", "other", "g"].map(|group| delete(&mut host, group));
    assert_eq!(
        tokens.map(|token| deleted(&host, token)),
        [
            ErrorCode::NonEmptyGroup,
            ErrorCode::GroupIdNotFound,
            ErrorCode::NonEmptyGroup
        ]
    );
    host.leave(&[(&ids[0], None)]);

    host.commits = Commits::Later;
    let in_flight = host.commit_offset("", -1, 6);
    let token = delete(&mut host, "g");
    // until the deletion has committed, the group can be neither used nor created again
    assert_eq!(host.state(), "Dead");
    assert_eq!(host.fetched(), -1);
    let join = host.join("");
    assert_eq!(host.join_error(join), ErrorCode::CoordinatorNotAvailable);
    let commit = host.commit_offset("", -1, 7);
    assert_eq!(host.committed(commit), ErrorCode::CoordinatorNotAvailable);
    host.commit();
    assert_eq!(deleted(&host, token), ErrorCode::None);
    assert_eq!(host.committed(in_flight), ErrorCode::None);
    assert!(host.coordinator.group_counts().is_empty());
    assert_eq!(host.fetched(), -1);
    host.restart();
    assert!(host.coordinator.group_counts().is_empty());
    assert_eq!(host.coordinator.committed_offsets().count(), 0);
}

#[test]
fn a_failed_deletion_is_reverted() {
    let mut host = TestHost::new();
    host.commit_offset("", -1, 5);
    host.commits = Commits::Later;
    let token = delete(&mut host, "g");
    host.fail_append(AppendFailure::NotEnoughReplicas);
    assert_eq!(deleted(&host, token), ErrorCode::CoordinatorNotAvailable);
    assert_eq!((host.state().as_str(), host.fetched()), ("Empty", 5));
}

/// If the offset of a subscribed consumer were deleted, it would start its partition from the beginning.
#[test]
fn offsets_of_subscribed_topics_are_not_deleted() {
    let mut host = TestHost::new();
    assert_eq!(
        delete_offset(&mut host, "orders"),
        Err(ErrorCode::GroupIdNotFound)
    );
    let (ids, generation) = host.stable_group(1);
    host.commit_offset(&ids[0], generation, 5);
    assert_eq!(
        delete_offset(&mut host, "orders"),
        Ok(ErrorCode::GroupSubscribedToTopic)
    );
    assert_eq!(delete_offset(&mut host, "other"), Ok(ErrorCode::None));
    assert_eq!(host.fetched(), 5);
    // the subscription is also known after a restart
    host.restart();
    assert_eq!(
        delete_offset(&mut host, "orders"),
        Ok(ErrorCode::GroupSubscribedToTopic)
    );
    host.leave(&[(&ids[0], None)]);
    assert_eq!(delete_offset(&mut host, "orders"), Ok(ErrorCode::None));
    assert_eq!(host.fetched(), -1);
}

#[test]
fn offsets_are_not_deleted_if_the_subscription_is_unknown() {
    let mut host = TestHost::new();
    let worker = host.join_with("", |r| {
        r.group_instance_id = Some("w".into());
        r.protocol_type = "connect".into();
    });
    assert_eq!(host.join_error(worker), ErrorCode::None);
    assert_eq!(delete_offset(&mut host, "orders"), Err(ErrorCode::NonEmptyGroup));
    // a consumer with an unreadable subscription may read any topic
    let mut host = TestHost::new();
    let odd = host.join_with("", |r| {
        r.group_instance_id = Some("w".into());
        r.protocols[0].metadata = bytes::Bytes::from_static(b"?");
    });
    assert_eq!(host.join_error(odd), ErrorCode::None);
    assert_eq!(
        delete_offset(&mut host, "orders"),
        Ok(ErrorCode::GroupSubscribedToTopic)
    );
}

#[test]
fn groups_are_described_in_every_state() {
    let mut host = TestHost::new();
    let (id, join) = host.join_new_member();
    assert_eq!(host.joined(join).generation_id, 1);
    let forming = host.describe();
    assert_eq!(
        (forming.group_state.as_str(), forming.protocol_data.as_str()),
        ("CompletingRebalance", "")
    );
    assert!(forming.members[0].member_metadata.is_empty());
    host.sync_all(std::slice::from_ref(&id), 1);
    let stable = host.describe();
    assert_eq!(
        (stable.group_state.as_str(), stable.protocol_data.as_str()),
        ("Stable", "range")
    );
    let member = &stable.members[0];
    assert_eq!(
        (member.member_id.as_str(), member.client_id.as_str()),
        (id.as_str(), "client")
    );
    assert_eq!(member.client_host, "/10.0.0.1");
    assert_eq!(member.member_metadata, protocol("range", &["orders"]).metadata);
    assert_eq!(&member.member_assignment[..], b"p0");
}

#[test]
fn groups_are_listed_by_state_and_type() {
    let mut host = TestHost::new();
    host.stable_group(1);
    let mut simple = host.commit_request("", -1, 1);
    simple.group_id = "simple".into();
    host.ask(Request::OffsetCommit(simple));
    let mut list = |states: &[&str], types: &[&str]| -> Vec<String> {
        let own = |names: &[&str]| names.iter().map(|n| (*n).to_owned()).collect();
        let request = ListGroupsRequest {
            states_filter: own(states),
            types_filter: own(types),
        };
        let token = host.ask(Request::ListGroups(request));
        match host.answer(token) {
            Some(Response::ListGroups(answer)) => answer
                .groups
                .iter()
                .map(|g| {
                    format!(
                        "{} {} {} {}",
                        g.group_id, g.protocol_type, g.group_state, g.group_type
                    )
                })
                .collect(),
            other => panic!("{other:?}"),
        }
    };
    let (stable, simple) = ("g consumer Stable classic", "simple  Empty classic");
    assert_eq!(list(&[], &[]), [stable, simple]);
    assert_eq!(list(&["stable"], &[]), [stable]);
    assert_eq!(list(&[" EMPTY ", "Dead"], &["Classic"]), [simple]);
    assert!(list(&["nonsense"], &[]).is_empty());
    assert!(list(&[], &["consumer"]).is_empty());
    assert_eq!(
        host.coordinator.group_counts(),
        [("Empty", 1), ("Stable", 1)].into()
    );
}
