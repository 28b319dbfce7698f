use super::consumers::topic_id;
use super::host::{Commits, commit_topics};
use super::*;
use crate::group::record::Record;
use crate::group::*;
use crate::*;
use metadata::image::ClusterImage;
use types::{ErrorCode, Offset, ProducerId};
use uuid::Uuid;
use wire::messages::{OffsetCommitPartition, OffsetFetchTopic};

/// Consumers that assign partitions themselves use a group for its offsets only.
#[test]
fn a_standalone_consumer_commits_and_finds_its_offset() {
    let mut host = TestHost::new();
    assert_eq!(host.fetched(), -1);
    host.commits = Commits::Later;
    let commit = host.commit_offset("", -1, 42);
    // neither answered nor visible before it has committed: an acknowledged offset must survive any failure
    assert!(host.is_parked(commit));
    assert_eq!(host.fetched(), -1);
    assert_eq!(host.fetch(true).error_code, ErrorCode::UnstableOffsetCommit);
    host.commit();
    assert_eq!(host.committed(commit), ErrorCode::None);
    assert_eq!(
        (
            host.fetch(true).committed_offset,
            host.fetch(true).committed_leader_epoch.0
        ),
        (Offset(42), 3)
    );
    host.restart();
    assert_eq!((host.fetched(), host.state().as_str()), (42, "Empty"));
    assert_eq!(
        host.coordinator.committed_offsets().collect::<Vec<_>>(),
        [("g", "orders", 0, Offset(42))]
    );
}

/// Breaks in production: after a reset by KafkaJS, an alert reports more lag than the topic has records.
#[test]
fn a_negative_commit_is_no_position() {
    let mut host = TestHost::new();
    for (offset, count) in [(0, 1), (-1, 0), (7, 1), (-2, 0)] {
        let commit = host.commit_offset("", -1, offset);
        assert_eq!(
            (host.committed(commit), host.fetched()),
            (ErrorCode::None, offset)
        );
        let coordinator = &host.coordinator;
        assert_eq!(coordinator.committed_offsets().count(), count);
        assert_eq!(
            coordinator
                .positions("g")
                .flat_map(|(_, partitions)| partitions)
                .count(),
            count
        );
    }
}

#[test]
fn a_failed_commit_has_no_effect() {
    let mut host = TestHost::new();
    host.commits = Commits::Later;
    for (failure, error) in [
        (
            AppendFailure::NotEnoughReplicas,
            ErrorCode::CoordinatorNotAvailable,
        ),
        (AppendFailure::NotLeader, ErrorCode::NotCoordinator),
        (AppendFailure::Storage, ErrorCode::NotCoordinator),
        (AppendFailure::TooLarge, ErrorCode::UnknownServerError),
    ] {
        let commit = host.commit_offset("", -1, 42);
        host.fail_append(failure);
        assert_eq!(host.committed(commit), error);
        assert_eq!((host.fetched(), host.state().as_str()), (-1, "Dead"));
    }
    // a commit that takes too long is still in the log, and takes effect later
    let commit = host.commit_offset("", -1, 43);
    let ticket = host.log.last().unwrap().0;
    host.handle(Event::CommitTimedOut { ticket });
    assert_eq!(host.committed(commit), ErrorCode::CoordinatorNotAvailable);
    assert_eq!(host.fetched(), -1);
    host.commit();
    assert_eq!(host.fetched(), 43);
}

/// Breaks in production: a mirror overwrites the commit that a consumer has made since the mirror's read.
#[test]
fn a_conditional_commit_replaces_only_the_offset_that_it_expects() {
    let replace = |host: &mut TestHost, expected: i64, offset: i64| {
        let mut request = host.commit_request("", -1, offset);
        request.topics[0].partitions[0].expected_offset = Offset(expected);
        let commit = host.ask(Request::OffsetCommit(request));
        host.commit();
        (host.committed(commit), host.fetched())
    };
    let (mut host, conflict) = (TestHost::new(), ErrorCode::UnstableOffsetCommit);
    host.commits = Commits::Later;
    assert_eq!(replace(&mut host, 1, 2), (conflict, -1));
    assert_eq!(host.state(), "Dead");
    assert_eq!(replace(&mut host, -1, -5), (ErrorCode::None, -5));
    assert_eq!(replace(&mut host, -1, 2), (ErrorCode::None, 2));
    assert_eq!(replace(&mut host, -1, 9), (conflict, 2));

    host.commit_offset("", -1, 3);
    assert_eq!(replace(&mut host, 2, 2), (conflict, 3), "in flight");
    assert_eq!(replace(&mut host, 2, 2), (conflict, 3), "acknowledged");
    assert_eq!(replace(&mut host, 2, -1), (conflict, 3));
    assert_eq!(replace(&mut host, 3, -1), (ErrorCode::None, -1));
    assert_eq!(host.coordinator.committed_offsets().count(), 0);
    assert_eq!(replace(&mut host, -1, 4), (ErrorCode::None, 4));

    host.commit_in_transaction(7, -1, 5);
    host.commit();
    assert_eq!(replace(&mut host, 4, 4), (conflict, 4), "in a transaction");
}

#[test]
fn metadata_is_bounded_per_partition() {
    let mut host = TestHost::with(GroupConfig {
        offset_metadata_max_size: 3,
        ..GroupConfig::default()
    });
    let mut request = host.commit_request("", -1, 1);
    let partition = request.topics[0].partitions[0].clone();
    for (index, metadata) in [(1, "abcd"), (2, "äöü"), (3, "😀😀")] {
        request.topics[0].partitions.push(OffsetCommitPartition {
            partition_index: index,
            committed_metadata: Some(metadata.into()),
            ..partition.clone()
        });
    }
    let token = host.ask(Request::OffsetCommit(request));
    let Some(Response::OffsetCommit(answer)) = host.answer(token) else {
        panic!()
    };
    let errors: Vec<ErrorCode> = answer[0].partitions.iter().map(|p| p.error_code).collect();
    let too_large = ErrorCode::OffsetMetadataTooLarge;
    assert_eq!(
        errors,
        [ErrorCode::None, too_large, ErrorCode::None, too_large],
        "counted in UTF-16 units"
    );
    let all = host.fetch_topics(None, false);
    let indexes: Vec<i32> = all.topics[0]
        .partitions
        .iter()
        .map(|p| p.partition_index)
        .collect();
    assert_eq!(indexes, [0, 2]);
    assert_eq!(all.topics[0].partitions[1].metadata.as_deref(), Some("äöü"));
}

/// For exactly-once consumers, an offset of an open transaction is not visible, but a stable fetch must wait
/// for it.
#[test]
fn transactional_offsets() {
    let mut host = TestHost::new();
    let commit = host.commit_offset("", -1, 1);
    assert_eq!(host.committed(commit), ErrorCode::None);
    let txn = host.commit_in_transaction(7, -1, 5);
    assert_eq!(host.committed(txn), ErrorCode::None);
    assert_eq!(host.fetched(), 1);
    assert_eq!(host.fetch(true).error_code, ErrorCode::UnstableOffsetCommit);
    // the open transaction survives a restart of the coordinator
    host.restart();
    assert_eq!(host.fetch(true).error_code, ErrorCode::UnstableOffsetCommit);
    let result = TransactionResult::Commit;
    host.handle(Event::TransactionEnded {
        producer_id: ProducerId(7),
        result,
    });
    assert_eq!(host.fetch(true).committed_offset, Offset(5));

    let wrong = host.commit_in_transaction(7, 3, 6);
    assert_eq!(host.committed(wrong), ErrorCode::UnknownMemberId);
}

/// Breaks in production: after an aborted transaction, consumers of the partition would wait for ever, or skip records.
#[test]
fn an_aborted_transaction_leaves_the_old_offset() {
    let mut host = TestHost::with(GroupConfig {
        offset_metadata_max_size: 3,
        ..GroupConfig::default()
    });
    host.commit_offset("", -1, 10);
    let mut refused = host.transactional_commit(7, -1, 11);
    refused.topics[0].partitions[0].committed_metadata = Some("long".into());
    let refused = host.ask(Request::TxnOffsetCommit(refused));
    assert_eq!(host.committed(refused), ErrorCode::OffsetMetadataTooLarge);
    assert_eq!(
        host.fetch(true).committed_offset,
        Offset(10),
        "a refused offset is not awaited"
    );

    host.commit_in_transaction(7, -1, 12);
    let open = host.fetch(true);
    assert_eq!(
        (open.error_code, open.committed_offset),
        (ErrorCode::UnstableOffsetCommit, Offset(-1))
    );
    host.handle(Event::TransactionEnded {
        producer_id: ProducerId(7),
        result: TransactionResult::Abort,
    });
    let after = host.fetch(true);
    assert_eq!(
        (after.error_code, after.committed_offset),
        (ErrorCode::None, Offset(10))
    );
}

/// A topic that was deleted and created again under the same name starts without offsets.
#[test]
fn offsets_of_another_topic_id_are_not_returned() {
    let mut host = TestHost::new();
    let (old, new) = (Uuid::from_u128(1), Uuid::from_u128(2));
    let mut request = host.commit_request("", -1, 9);
    request.topics[0].topic_id = old;
    host.ask(Request::OffsetCommit(request));
    let mut offset_for = |topic_id| {
        let topic = OffsetFetchTopic {
            name: "orders".into(),
            topic_id,
            partition_indexes: vec![0],
        };
        host.fetch_topics(Some(vec![topic]), false).topics[0].partitions[0]
            .committed_offset
            .0
    };
    assert_eq!(
        (offset_for(old), offset_for(new), offset_for(Uuid::nil())),
        (9, -1, 9)
    );
}

#[test]
fn offsets_of_deleted_topics_are_deleted() {
    let mut host = TestHost::new();
    host.commit_offset("", -1, 1);
    host.commits = Commits::Later;
    let mut request = host.commit_request("", -1, 2);
    request.topics = commit_topics("orders", 1, 2);
    let in_flight = host.ask(Request::OffsetCommit(request));
    host.delete_topic("orders");
    host.commit();
    assert_eq!(host.committed(in_flight), ErrorCode::None);
    assert!(host.fetch_topics(None, false).topics.is_empty());
    host.restart();
    assert!(host.fetch_topics(None, false).topics.is_empty());
}

/// A host with the offset 9 for the topic "orders" with this id, which its metadata lacks.
fn host_with_offset_of(topic_id: Uuid) -> TestHost {
    let mut host = TestHost::new();
    let mut request = host.commit_request("", -1, 9);
    request.topics[0].topic_id = topic_id;
    host.ask(Request::OffsetCommit(request));
    host
}

/// Breaks in production: the coordinator moves while a topic is deleted, and consumers skip the first records of the next one with its name.
#[test]
fn a_new_coordinator_deletes_the_offsets_of_deleted_topics() {
    let creation = |host: &mut TestHost| host.create_topic("orders", 1);
    let timeout = |host: &mut TestHost| host.advance(UNKNOWN_TOPIC_TIMEOUT_MS as u64);
    let stories: [&[fn(&mut TestHost)]; 3] = [
        &[creation, TestHost::restart],
        &[TestHost::restart, creation],
        &[TestHost::restart, timeout],
    ];
    for story in stories {
        let mut host = host_with_offset_of(Uuid::from_u128(1));
        for step in story {
            assert_eq!(host.fetched(), 9);
            step(&mut host);
        }
        assert_eq!(host.fetched(), -1);
        let (.., records) = host.log.last().expect("an append");
        assert!(records.iter().all(|record| record.value.is_none()));
    }
}

/// Breaks in production: a broker whose metadata is behind deletes the offsets of a new topic.
#[test]
fn offsets_wait_for_metadata_that_is_behind() {
    let mut host = host_with_offset_of(topic_id("orders"));
    host.restart();
    host.create_topic("other", 1);
    host.create_topic("orders", 1);
    host.advance(UNKNOWN_TOPIC_TIMEOUT_MS as u64);
    assert_eq!(host.fetched(), 9);
}

/// Breaks in production: a commit for a new topic is acknowledged, and the tombstone for the former topic of that name deletes it.
#[test]
fn a_newer_offset_outlasts_that_of_a_deleted_topic() {
    for is_transactional in [false, true] {
        let mut host = host_with_offset_of(Uuid::from_u128(1));
        host.restart();
        host.commits = Commits::Later;
        if is_transactional {
            host.commit_in_transaction(7, -1, 5);
            host.commit();
        } else {
            host.commit_offset("", -1, 5);
        }
        host.create_topic("orders", 1);
        host.commit();
        host.handle(Event::TransactionEnded {
            producer_id: ProducerId(7),
            result: TransactionResult::Commit,
        });
        assert_eq!(host.fetched(), 5);
    }
}

/// Records from an older coordinator or from Kafka must not stop the load.
#[test]
fn unknown_records_are_ignored() {
    let mut coordinator = GroupCoordinator::new(GroupConfig::default());
    let unknown_kind = 99i16.to_be_bytes();
    let tombstone = Record::GroupMetadata {
        group: "gone".into(),
        value: None,
    };
    let tombstone = tombstone.encode().expect("a record that we write");
    for key in [&unknown_kind[..], &tombstone.key] {
        assert_eq!(coordinator.replay(None, key, None), Ok(()));
    }
    coordinator.loaded(
        Now::default(),
        &ClusterImage::empty("cluster").into(),
        types::LeaderEpoch(0),
    );
    assert!(coordinator.group_counts().is_empty());
    assert_eq!(coordinator.poll_action(), None);
}
