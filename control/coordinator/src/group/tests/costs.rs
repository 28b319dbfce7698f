//! A request costs what it touches, and the past costs nothing. Share groups and streams groups have such tests in their own files.

use types::{ErrorCode, Offset, ProducerId};

use super::TestHost;
use super::consumers::Consumer;
use super::counting::{assert_constant, cost};
use crate::group::*;
use crate::*;

fn unchecked_host() -> TestHost {
    let mut host = TestHost::new();
    host.checks_invariants = false;
    host
}

fn by_pattern(id: i32) -> Consumer {
    Consumer {
        pattern: Some("t-.*".into()),
        ..Consumer::new(&id.to_string())
    }
}

/// A stable group whose pattern matches one topic for each member.
fn consumer_group(size: i32) -> (TestHost, Vec<Consumer>) {
    let mut host = unchecked_host();
    (0..size).for_each(|n| host.create_topic(&format!("t-{n}"), 1));
    let mut consumers = Vec::from_iter((0..size).map(by_pattern));
    for consumer in &mut consumers {
        host.beat(consumer);
        consumer.pattern = None; // unchanged from now on
    }
    host.settle(&mut Vec::from_iter(&mut consumers));
    (host, consumers)
}

/// Breaks in production: the restart of a large group blocks its shard for minutes.
#[test]
fn a_consumer_walks_neither_the_members_nor_their_topics() {
    assert_constant(|size| {
        let (mut host, mut consumers) = consumer_group(size);
        // This join computes an assignment. The next one is not due for an interval.
        host.advance(1_000);
        host.beat(&mut by_pattern(-1));
        cost(|| {
            assert_eq!(host.beat(&mut consumers[1]), ErrorCode::None);
            assert_eq!(
                host.consumer_heartbeat(consumers[2].leaving()).error_code,
                ErrorCode::None
            );
            assert_eq!(host.beat(&mut by_pattern(-2)), ErrorCode::None);
            host.version = 9;
            let (_, classic) = host.join_new_member();
            assert_eq!(host.join_error(classic), ErrorCode::None);
            host.commits_later();
            host.send_heartbeat(consumers[3].leaving());
            host.fail_append(AppendFailure::NotEnoughReplicas);
        })
    });
}

/// Breaks in production: every new topic in the cluster makes each group write all the topics of its pattern again.
#[test]
fn a_topic_that_does_not_match_writes_nothing() {
    let (mut host, mut consumers) = consumer_group(2);
    host.forget_history();
    host.create_topic("other", 1);
    host.settle(&mut Vec::from_iter(&mut consumers));
    assert!(host.log.is_empty());
}

#[test]
fn a_classic_member_does_not_walk_its_group() {
    assert_constant(|size| {
        let mut host = TestHost::with(GroupConfig::default());
        host.checks_invariants = false;
        let ids = Vec::from_iter((0..size).map(|_| host.join_new_member().0));
        host.advance(6_000);
        host.sync_all(&ids, 1);
        host.join(&ids[0]);
        cost(|| {
            assert_eq!(host.heartbeat(&ids[1], 1), ErrorCode::RebalanceInProgress);
            host.commit_offset(&ids[1], 1, 5);
            host.join(&ids[1]);
            host.join_new_member();
            host.leave(&[(&ids[2], None)]);
        })
    });
}

/// Breaks in production: each deleted topic and each transaction stalls a coordinator that has many groups.
#[test]
fn deletions_and_markers_do_not_walk_other_offsets() {
    assert_constant(|size| {
        let mut host = unchecked_host();
        for n in 0..size {
            let mut open = host.transactional_commit(n.into(), -1, 1);
            open.group_id = format!("g{n}");
            host.commit_partitions(&open.group_id, "orders", 1);
            host.ask(Request::TxnOffsetCommit(open));
        }
        host.commit_partitions("g1", "old", 3);
        let cost = cost(|| {
            host.delete_topic("old");
            host.handle(Event::TransactionEnded {
                producer_id: ProducerId(1),
                result: TransactionResult::Commit,
            });
        });
        assert_eq!(host.coordinator.committed_offsets().count(), size as usize);
        cost
    });
}

/// Breaks in production: a scrape needs more memory than the offsets themselves.
#[test]
fn positions_are_read_without_a_copy() {
    assert_constant(|size| {
        let mut host = TestHost::with_orders(2 * size);
        host.commit_partitions("g", "orders", size);
        host.beat(&mut Consumer::new("a"));
        let expected = (0..2 * size).map(|index| (index, (index < size).then_some(Offset(1))));
        cost(|| {
            let topics = host.coordinator.positions("g");
            assert!(topics.flat_map(|(_, partitions)| partitions).eq(expected));
        })
    });
}

/// Breaks in production: jobs that each have their own group and topic fill the memory.
#[test]
fn groups_that_have_expired_leave_nothing() {
    let mut host = unchecked_host();
    let mut run_jobs = |numbers: std::ops::Range<i64>| {
        for n in numbers {
            let [classic, modern, topic] = ["classic", "modern", "topic"].map(|kind| format!("{kind}-{n}"));
            host.commit_partitions(&classic, &topic, 3);
            host.commit_partitions(&modern, "orders", 3);
            // The marker of this transaction never comes.
            let mut open = host.transactional_commit(n, -1, 1);
            (open.group_id, open.topics[0].name) = (classic.clone(), topic.clone());
            host.ask(Request::TxnOffsetCommit(open));
            host.join_with("", |r| {
                (r.group_id, r.group_instance_id) = (classic, Some("i".into()))
            });
            let mut join = Consumer::new("a").full();
            join.group_id = modern;
            host.send_heartbeat(join);
            host.delete_topic(&topic);
            host.advance(100_000);
            host.now_ms += 8 * 86_400_000;
            host.handle(Event::Tick);
        }
        assert!(host.coordinator.group_counts().is_empty());
        host.forget_history();
    };
    run_jobs(0..20);
    let kept_bytes = cost(|| run_jobs(20..220)).kept_bytes;
    assert!(kept_bytes < 1_000, "{kept_bytes}");
}
