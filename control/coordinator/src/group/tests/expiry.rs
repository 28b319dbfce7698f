use super::host::{Commits, commit_topics};
use super::*;
use crate::group::message::Request;
use crate::*;
use types::ErrorCode;

const DAY_MS: u64 = 86_400_000;

/// A group that returns within the retention must find its offsets. A group that never returns must not use
/// memory for ever.
#[test]
fn offsets_expire_when_the_group_was_empty_for_the_retention() {
    let mut host = TestHost::new();
    host.session_timeout_ms = 1_800_000;
    let (ids, generation) = host.stable_group(1);
    host.commit_offset(&ids[0], generation, 5);
    // given an old commit of a group that was in use until now
    for _ in 0..8 * 24 * 3 {
        host.now_ms += 1_200_000;
        host.heartbeat(&ids[0], generation);
    }
    assert_eq!(host.fetched(), 5, "subscribed topics are kept");
    host.leave(&[(&ids[0], None)]);
    host.advance(7 * DAY_MS - 1);
    assert_eq!((host.fetched(), host.state().as_str()), (5, "Empty"));
    host.advance(600_001);
    assert_eq!((host.fetched(), host.state().as_str()), (-1, "Dead"));
    assert_eq!(host.coordinator.counters().offset_expirations, 1);
    host.restart();
    assert!(host.coordinator.group_counts().is_empty());
}

#[test]
fn standalone_offsets_expire_when_the_commit_is_older_than_the_retention() {
    let mut host = TestHost::new();
    host.commit_offset("", -1, 5);
    host.advance(6 * DAY_MS);
    let mut other = host.commit_request("", -1, 6);
    other.topics = commit_topics("other", 0, 6);
    host.ask(Request::OffsetCommit(other));
    host.advance(DAY_MS + 600_000);
    assert_eq!(host.fetched(), -1);
    assert_eq!(host.fetch_topics(None, false).topics.len(), 1);
    host.advance(6 * DAY_MS);
    assert_eq!(host.state(), "Dead");
}

/// Clients with versions 2 to 4 of OffsetCommit can set the retention.
#[test]
fn a_client_can_set_the_retention() {
    let mut host = TestHost::new();
    let mut request = host.commit_request("", -1, 5);
    request.retention_time_ms = 60_000;
    host.ask(Request::OffsetCommit(request));
    host.restart();
    host.advance(600_000);
    assert_eq!(host.fetched(), -1);
}

#[test]
fn offsets_of_unsubscribed_topics_expire() {
    let mut host = TestHost::new();
    host.session_timeout_ms = 1_800_000;
    let mut other = host.commit_request("", -1, 6);
    other.topics = commit_topics("other", 0, 6);
    host.ask(Request::OffsetCommit(other));
    let (ids, generation) = host.stable_group(1);
    host.commit_offset(&ids[0], generation, 5);
    for _ in 0..8 * 24 * 3 {
        host.now_ms += 1_200_000;
        assert_eq!(host.heartbeat(&ids[0], generation), ErrorCode::None);
    }
    let names: Vec<String> = host
        .fetch_topics(None, false)
        .topics
        .into_iter()
        .map(|t| t.name)
        .collect();
    assert_eq!(names, ["orders"]);
}

/// An offset must not expire while it is being written or is in an open transaction.
#[test]
fn offsets_in_use_do_not_expire() {
    let mut host = TestHost::new();
    host.commit_offset("", -1, 5);
    host.now_ms += 8 * DAY_MS;
    host.commits = Commits::Later;
    let fresh = host.commit_offset("", -1, 6);
    host.advance(600_000);
    host.commit();
    assert_eq!((host.committed(fresh), host.fetched()), (ErrorCode::None, 6));

    let mut host = TestHost::new();
    host.commit_offset("", -1, 5);
    host.commit_in_transaction(7, -1, 6);
    host.advance(8 * DAY_MS);
    assert_eq!(host.fetched(), 5);
}

#[test]
fn a_sweep_over_many_groups_pauses() {
    let mut host = TestHost::new();
    for n in 0..2_500 {
        let mut request = host.commit_request("", -1, n);
        request.group_id = format!("g{n}");
        host.ask(Request::OffsetCommit(request));
    }
    host.now_ms += 8 * DAY_MS;
    host.handle(Event::Tick);
    let left = host.coordinator.committed_offsets().count();
    assert_eq!(left, 1_500, "a step of a thousand");
    host.advance(100);
    assert_eq!(host.coordinator.committed_offsets().count(), 0);
    assert!(host.coordinator.group_counts().is_empty());
}
