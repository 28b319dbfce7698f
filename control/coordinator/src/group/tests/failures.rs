use super::host::Commits;
use super::*;
use crate::group::*;
use crate::*;
use metadata::image::ClusterImage;
use types::ErrorCode;
use wire::messages::{HeartbeatRequest, HeartbeatResponse, ListGroupsRequest, ListGroupsResponse};

/// Before loading and after unloading, the coordinator does not know the groups, so it must answer with an
/// error.
#[test]
fn requests_before_loading_and_after_unloading() {
    let mut coordinator = GroupCoordinator::new(GroupConfig::default());
    let context = RequestContext::default;
    let heartbeat = || {
        Request::Heartbeat(HeartbeatRequest {
            group_id: "g".into(),
            generation_id: 1,
            member_id: "m".into(),
            group_instance_id: None,
        })
    };
    let list = || Request::ListGroups(ListGroupsRequest::default());
    let answer = |coordinator: &mut GroupCoordinator, request| {
        coordinator.handle(
            Now::default(),
            Event::Request {
                token: Token(1),
                context: context(),
                request,
            },
        );
        match coordinator.poll_action() {
            Some(Action::Respond { response, .. }) => response,
            other => panic!("{other:?}"),
        }
    };
    let listed = |error_code| Response::ListGroups(ListGroupsResponse::refused(error_code));
    let heartbeat_response = |error_code| Response::Heartbeat(HeartbeatResponse::refused(error_code));
    assert_eq!(
        answer(&mut coordinator, list()),
        listed(ErrorCode::CoordinatorLoadInProgress)
    );
    assert_eq!(
        answer(&mut coordinator, heartbeat()),
        heartbeat_response(ErrorCode::None),
        "an error would make all members rejoin"
    );
    assert_eq!(coordinator.next_deadline(), None);
    coordinator.loaded(
        Now::default(),
        &ClusterImage::empty("cluster").into(),
        types::LeaderEpoch(0),
    );
    assert_eq!(answer(&mut coordinator, list()), listed(ErrorCode::None));
    assert!(coordinator.next_deadline().is_some());
    coordinator.unload();
    assert_eq!(
        answer(&mut coordinator, list()),
        listed(ErrorCode::NotCoordinator)
    );
    assert_eq!(
        answer(&mut coordinator, heartbeat()),
        heartbeat_response(ErrorCode::NotCoordinator)
    );
    assert_eq!(coordinator.next_deadline(), None);
}

#[test]
fn unloading_answers_requests_that_wait_for_the_log() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(1);
    host.commits = Commits::Later;
    let commit = host.commit_offset(&ids[0], generation, 1);
    let leave = host.leave(&[(&ids[0], None)]);
    host.coordinator.unload();
    host.handle(Event::Tick);
    assert_eq!(host.committed(commit), ErrorCode::NotCoordinator);
    assert_eq!(host.left(leave).error_code, ErrorCode::NotCoordinator);
}

/// If a leader sends its assignment twice, the log and the members must still agree.
#[test]
fn a_second_assignment_is_ignored() {
    let mut host = TestHost::new();
    let (id, _) = host.join_new_member();
    host.commits = Commits::Later;
    let first = host.sync(&id, 1, &[(&id, "first")]);
    let second = host.sync(&id, 1, &[(&id, "second")]);
    assert_eq!(host.synced(first), Err(ErrorCode::RebalanceInProgress));
    assert_eq!(host.log.len(), 1);
    host.commit();
    assert_eq!(host.synced(second), Ok("first".into()));
}

/// If a member joins before the assignment has committed, the assignment is obsolete.
#[test]
fn a_rebalance_discards_an_uncommitted_assignment() {
    let mut host = TestHost::new();
    let (a, _) = host.join_new_member();
    host.commits = Commits::Later;
    let sync = host.sync(&a, 1, &[(&a, "all")]);
    let (b, b_join) = host.join_new_member();
    assert_eq!(host.synced(sync), Err(ErrorCode::RebalanceInProgress));
    host.commit();
    assert_eq!(host.state(), "PreparingRebalance");
    let a_join = host.join(&a);
    assert_eq!(host.joined(a_join).generation_id, 2);
    assert_eq!(host.joined(b_join).generation_id, 2);
    host.commits = Commits::AtOnce;
    let leader = host.joined(a_join).leader;
    let ids = if leader == a { [a, b] } else { [b, a] };
    host.sync_all(&ids, 2);
}

/// An obsolete assignment commits while the next generation already waits for its own.
#[test]
fn an_old_assignment_does_not_apply_to_the_next_generation() {
    let mut host = TestHost::new();
    let (a, _) = host.join_new_member();
    host.commits = Commits::Later;
    host.sync(&a, 1, &[(&a, "old")]);
    let (b, b_join) = host.join_new_member();
    host.join(&a);
    assert_eq!(host.joined(b_join).generation_id, 2);
    let waiting = [host.sync(&a, 2, &[]), host.sync(&b, 2, &[])];
    // both generations are in the log, but only the older one has committed
    let up_to = host.log[0].0;
    host.handle(Event::Committed { up_to });
    assert_eq!(host.state(), "CompletingRebalance");
    host.commit();
    for token in waiting {
        assert_eq!(host.synced(token), Ok(String::new()));
    }
}

/// If a client timed out and sends its JoinGroup again, the first request must get a response too.
#[test]
fn a_repeated_join_answers_the_first() {
    let mut host = TestHost::new();
    let (ids, _) = host.stable_group(2);
    let first = host.join(&ids[0]);
    let second = host.join(&ids[0]);
    assert_eq!(host.join_error(first), ErrorCode::RebalanceInProgress);
    assert!(host.is_parked(second));
    host.join(&ids[1]);
    assert_eq!(host.joined(second).members.len(), 2);
}

/// When a member leaves, its parked requests must get a response.
#[test]
fn leaving_answers_parked_requests() {
    let mut host = TestHost::new();
    let (ids, generation) = host.stable_group(2);
    let joins = [host.join(&ids[0]), host.join(&ids[1])];
    assert_eq!(host.joined(joins[0]).generation_id, generation + 1);
    let sync = host.sync(&ids[1], generation + 1, &[]);
    host.leave(&[(&ids[1], None)]);
    assert_eq!(host.synced(sync), Err(ErrorCode::UnknownMemberId));
    let join = host.join(&ids[0]);
    assert_eq!(host.joined(join).members.len(), 1);

    let (c, c_join) = host.join_new_member();
    assert!(host.is_parked(c_join));
    host.leave(&[(&c, None)]);
    assert_eq!(host.join_error(c_join), ErrorCode::UnknownMemberId);
}

/// Names that do not fit a record are rejected, not truncated: a truncated name could be that of another
/// group or topic.
#[test]
fn overlong_names_are_rejected() {
    let mut host = TestHost::new();
    let mut request = host.commit_request("", -1, 1);
    request.topics[0].name = "t".repeat(33_000);
    let token = host.ask(Request::OffsetCommit(request));
    assert_eq!(host.committed(token), ErrorCode::InvalidRequest);
    let join = host.join_with("", |r| r.group_instance_id = Some("i".repeat(33_000)));
    assert_eq!(host.join_error(join), ErrorCode::InvalidRequest);
    let join = host.join_with("", |r| r.protocols[0].name = "p".repeat(33_000));
    assert_eq!(host.join_error(join), ErrorCode::InvalidRequest);
}
