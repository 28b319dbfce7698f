//! Compares all versions with the bytes that the classes of Kafka 4.4.0 write (`testdata/kafka-4.4.0-messages.txt`).

use std::fmt::Debug;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages as theirs;
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};
use reactor::SendChunk;
use uuid::Uuid;

use crate::fetch::{
    AbortedTransaction, EpochEndOffset, FetchPartitionResponse, FetchResponse, FetchTopicResponse,
    NodeEndpoint,
};
use crate::header::response_encoding;
use crate::produce::{
    BatchIndexError, LeaderIdAndEpoch, ProducePartitionResponse, ProduceResponse, ProduceTopicResponse,
};
use types::{ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use wire::messages::*;

const GOLDEN: &str = include_str!("../testdata/kafka-4.4.0-messages.txt");

fn golden(name: &str) -> Vec<(i16, Bytes)> {
    let lines = GOLDEN.lines().filter(|line| !line.starts_with('#'));
    let found: Vec<_> = lines
        .map(|line| line.split(' ').collect::<Vec<_>>())
        .filter(|words| words[0] == name)
        .map(|words| (words[1].parse().unwrap(), unhex(words[2])))
        .collect();
    assert!(!found.is_empty(), "no golden bytes of {name}");
    found
}

fn unhex(hex: &str) -> Bytes {
    (0..hex.len() / 2)
        .map(|i| u8::from_str_radix(&hex[2 * i..2 * i + 2], 16).unwrap())
        .collect()
}

fn text(text: &'static str) -> StrBytes {
    StrBytes::from_static_str(text)
}

const TOPIC_ID: Uuid = Uuid::from_u128(7);

/// Writes `message` at every golden version, reads it back, and writes what was read: Kafka's bytes each time.
fn assert_golden<T: Encodable + Decodable + Debug>(name: &str, mut message: impl FnMut(i16) -> T) {
    for (version, expected) in golden(name) {
        let mut written = BytesMut::new();
        message(version).encode(&mut written, version).unwrap();
        assert_eq!(written, expected, "{name} v{version} as we write it");
        assert_eq!(message(version).compute_size(version).unwrap(), expected.len());
        let mut rest = expected.clone();
        let read = T::decode(&mut rest, version).unwrap();
        assert!(rest.is_empty(), "{name} v{version}");
        let mut again = BytesMut::new();
        read.encode(&mut again, version).unwrap();
        assert_eq!(again, expected, "{name} v{version} as we read it: {read:?}");
        for end in 0..expected.len() {
            assert!(
                T::decode(&mut expected.slice(..end), version).is_err(),
                "{name} v{version} cut at {end}"
            );
        }
    }
}

#[test]
fn api_versions() {
    assert_golden("ApiVersionsRequest", |_| ApiVersionsRequest {
        client_software_name: text("soft"),
        client_software_version: text("1.2"),
        cluster_id: Some(text("cluster")),
        node_id: 3,
    });
    assert_golden("ApiVersionsResponse", |_| {
        let key = theirs::api_versions_response::ApiVersion::default()
            .with_api_key(18)
            .with_min_version(0)
            .with_max_version(5);
        let feature = theirs::api_versions_response::FinalizedFeatureKey::default()
            .with_name(text("metadata.version"))
            .with_max_version_level(33)
            .with_min_version_level(33);
        let response = theirs::ApiVersionsResponse::default()
            .with_throttle_time_ms(5)
            .with_api_keys(vec![key]);
        ApiVersionsResponse(
            response
                .with_finalized_features(vec![feature])
                .with_finalized_features_epoch(9),
        )
    });
}

#[test]
fn list_offsets() {
    assert_golden("ListOffsetsRequest", |version| {
        use theirs::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
        let partition = ListOffsetsPartition::default()
            .with_partition_index(2)
            .with_current_leader_epoch(4)
            .with_timestamp(-6);
        let topic = ListOffsetsTopic::default()
            .with_name(text("t").into())
            .with_partitions(vec![partition]);
        let request = theirs::ListOffsetsRequest::default().with_replica_id((-1).into());
        let request = request
            .with_isolation_level(i8::from(version >= 2))
            .with_timeout_ms(77);
        ListOffsetsRequest(request.with_topics(vec![topic]))
    });
    assert_golden("ListOffsetsResponse", |version| {
        use theirs::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
        let partition = ListOffsetsPartitionResponse::default()
            .with_partition_index(2)
            .with_error_code(3)
            .with_timestamp(1000)
            .with_offset(55)
            .with_leader_epoch(if version >= 4 { 4 } else { -1 });
        let topic = ListOffsetsTopicResponse::default().with_name(text("t").into());
        let topic = topic.with_partitions(vec![partition]);
        let response = theirs::ListOffsetsResponse::default().with_throttle_time_ms(5);
        ListOffsetsResponse(response.with_topics(vec![topic]))
    });
}

#[test]
fn offset_commit() {
    assert_golden("OffsetCommitRequest", |version| OffsetCommitRequest {
        group_id: "g".into(),
        generation_id_or_member_epoch: 6,
        member_id: "m".into(),
        group_instance_id: (version >= 7).then(|| "i".into()),
        retention_time_ms: 4000,
        topics: vec![OffsetCommitTopic {
            name: "t".into(),
            topic_id: TOPIC_ID,
            partitions: vec![
                OffsetCommitPartition {
                    partition_index: 1,
                    committed_offset: Offset(99),
                    committed_leader_epoch: LeaderEpoch(4),
                    committed_metadata: Some("meta".into()),
                    ..Default::default()
                },
                OffsetCommitPartition {
                    partition_index: 2,
                    committed_offset: Offset(100),
                    committed_leader_epoch: LeaderEpoch(-1),
                    committed_metadata: None,
                    ..Default::default()
                },
            ],
        }],
    });
    assert_golden("OffsetCommitResponse", |_| OffsetCommitResponse {
        throttle_time_ms: 5,
        topics: vec![OffsetCommitTopicResponse {
            name: "t".into(),
            topic_id: TOPIC_ID,
            partitions: vec![PartitionError {
                partition_index: 1,
                error_code: ErrorCode::from_code(12),
            }],
        }],
    });
}

fn offset_fetch_request(topics: Option<Vec<OffsetFetchTopic>>) -> OffsetFetchRequest {
    OffsetFetchRequest {
        groups: vec![OffsetFetchGroup {
            group_id: "g".into(),
            member_id: Some("m".into()),
            member_epoch: 6,
            topics,
        }],
        require_stable: true,
    }
}

#[test]
fn offset_fetch() {
    assert_golden("OffsetFetchRequest", |_| {
        offset_fetch_request(Some(vec![OffsetFetchTopic {
            name: "t".into(),
            topic_id: TOPIC_ID,
            partition_indexes: vec![1, 2],
        }]))
    });
    assert_golden("OffsetFetchRequestAllTopics", |_| offset_fetch_request(None));
    assert_golden("OffsetFetchResponse", |_| OffsetFetchResponse {
        throttle_time_ms: 5,
        groups: vec![OffsetFetchGroupResponse {
            group_id: "g".into(),
            error_code: ErrorCode::from_code(14),
            topics: vec![OffsetFetchTopicResponse {
                name: "t".into(),
                topic_id: TOPIC_ID,
                partitions: vec![OffsetFetchPartitionResponse {
                    partition_index: 1,
                    committed_offset: Offset(99),
                    committed_leader_epoch: LeaderEpoch(4),
                    metadata: Some("meta".into()),
                    error_code: ErrorCode::from_code(0),
                    ..Default::default()
                }],
            }],
        }],
    });
}

#[test]
fn write_txn_markers() {
    assert_golden("WriteTxnMarkersRequest", |version| WriteTxnMarkersRequest {
        markers: vec![WritableTxnMarker {
            producer_id: 1000,
            producer_epoch: 4,
            is_committed: true,
            topics: vec![WritableTxnMarkerTopic {
                name: text("orders"),
                partition_indexes: vec![0, 2],
            }],
            coordinator_epoch: 7,
            transaction_version: if version >= 2 { 2 } else { 0 },
        }],
    });
}

#[test]
fn txn_offset_commit() {
    assert_golden("TxnOffsetCommitRequest", |_| TxnOffsetCommitRequest {
        transactional_id: "tx".into(),
        group_id: "g".into(),
        producer_id: ProducerId(1000),
        producer_epoch: ProducerEpoch(3),
        generation_id_or_member_epoch: 9,
        member_id: "m-1".into(),
        group_instance_id: Some("i".into()),
        topics: vec![OffsetCommitTopic {
            name: "t".into(),
            topic_id: TOPIC_ID,
            partitions: vec![OffsetCommitPartition {
                partition_index: 2,
                committed_offset: Offset(55),
                committed_leader_epoch: LeaderEpoch(4),
                committed_metadata: Some("m".into()),
                ..Default::default()
            }],
        }],
    });
    assert_golden("TxnOffsetCommitResponse", |_| TxnOffsetCommitResponse {
        throttle_time_ms: 5,
        topics: vec![OffsetCommitTopicResponse {
            name: "t".into(),
            topic_id: TOPIC_ID,
            partitions: vec![PartitionError {
                partition_index: 2,
                error_code: ErrorCode::from_code(22),
            }],
        }],
    });
}

#[test]
fn list_transactions() {
    assert_golden("ListTransactionsRequest", |_| ListTransactionsRequest {
        state_filters: vec![text("Ongoing")],
        producer_id_filters: vec![7, 8],
        duration_filter: 1000,
        transactional_id_pattern: Some(text("tx.*")),
    });
    assert_golden("ListTransactionsResponse", |_| {
        let state = theirs::list_transactions_response::TransactionState::default()
            .with_transactional_id(text("tx").into())
            .with_producer_id(7.into())
            .with_transaction_state(text("Ongoing"));
        let response = theirs::ListTransactionsResponse::default()
            .with_throttle_time_ms(5)
            .with_error_code(14)
            .with_unknown_state_filters(vec![text("x")]);
        ListTransactionsResponse(response.with_transaction_states(vec![state]))
    });
}

#[test]
fn delete_groups() {
    assert_golden("DeleteGroupsRequest", |_| DeleteGroupsRequest {
        groups_names: vec!["g".into(), "h".into()],
    });
    assert_golden("DeleteGroupsResponse", |_| DeleteGroupsResponse {
        throttle_time_ms: 5,
        results: vec![DeletableGroupResult {
            group_id: "g".into(),
            error_code: ErrorCode::from_code(68),
            error_message: Some("not empty".into()),
        }],
    });
}

#[test]
fn describe_log_dirs() {
    assert_golden("DescribeLogDirsRequest", |_| {
        use theirs::describe_log_dirs_request::DescribableLogDirTopic;
        let topic = DescribableLogDirTopic::default()
            .with_topic(text("t").into())
            .with_partitions(vec![0, 1]);
        DescribeLogDirsRequest(theirs::DescribeLogDirsRequest::default().with_topics(Some(vec![topic])))
    });
    assert_golden("DescribeLogDirsResponse", |_| DescribeLogDirsResponse {
        throttle_time_ms: 5,
        error_code: 29,
        results: vec![DescribeLogDirsResult {
            error_code: 56,
            log_dir: text("/d"),
            topics: vec![DescribeLogDirsTopic {
                name: text("t"),
                partitions: vec![DescribeLogDirsPartition {
                    partition_index: 1,
                    partition_size_bytes: 300,
                    offset_lag: 2,
                    is_future: true,
                }],
            }],
            total_bytes: 1000,
            usable_bytes: 400,
            is_cordoned: true,
        }],
    });
}

/// The body of a frame, without length and header.
fn body(api_key: i16, version: i16, frame: &[u8]) -> &[u8] {
    assert_eq!(frame[..4], (frame.len() as u32 - 4).to_be_bytes());
    assert_eq!(frame[4..8], [0, 0, 0, 11]);
    &frame[if response_encoding(api_key, version).is_flexible() {
        9
    } else {
        8
    }..]
}

#[test]
fn produce_response() {
    for (version, expected) in golden("ProduceResponse") {
        let response = ProduceResponse {
            topics: vec![ProduceTopicResponse {
                name: text("t"),
                topic_id: TOPIC_ID,
                partitions: vec![ProducePartitionResponse {
                    index: 1,
                    error: ErrorCode::NotLeaderOrFollower,
                    base_offset: 42,
                    log_append_time_ms: 1000,
                    log_start_offset: 7,
                    record_errors: vec![BatchIndexError {
                        batch_index: 2,
                        message: Some("no key".into()),
                    }],
                    error_message: Some("moved".into()),
                    current_leader: Some(LeaderIdAndEpoch {
                        leader_id: 2,
                        leader_epoch: 9,
                    }),
                }],
            }],
            throttle_time_ms: 5,
            node_endpoints: vec![NodeEndpoint {
                node_id: 2,
                host: text("b2"),
                port: 9092,
                rack: Some(text("r")),
            }],
        };
        assert_eq!(
            body(0, version, &response.to_frame(version, 11)),
            expected,
            "v{version}"
        );
    }
}

#[test]
fn fetch_response() {
    for (version, expected) in golden("FetchResponse") {
        let response = FetchResponse {
            throttle_time_ms: 5,
            error: ErrorCode::FetchSessionIdNotFound,
            session_id: 55,
            topics: vec![FetchTopicResponse {
                name: text("t"),
                topic_id: TOPIC_ID,
                partitions: vec![
                    FetchPartitionResponse {
                        high_watermark: 10,
                        last_stable_offset: 9,
                        log_start_offset: 1,
                        diverging_epoch: Some(EpochEndOffset {
                            epoch: 3,
                            end_offset: 30,
                        }),
                        current_leader: Some(LeaderIdAndEpoch {
                            leader_id: 1,
                            leader_epoch: 4,
                        }),
                        snapshot_id: Some(EpochEndOffset {
                            epoch: 2,
                            end_offset: 20,
                        }),
                        aborted_transactions: Some(vec![AbortedTransaction {
                            producer_id: 4,
                            first_offset: 6,
                        }]),
                        preferred_read_replica: 8,
                        records: vec![SendChunk::Bytes(Bytes::from_static(b"hello records"))],
                        ..FetchPartitionResponse::failed(1, ErrorCode::FencedLeaderEpoch)
                    },
                    FetchPartitionResponse {
                        high_watermark: 1,
                        ..FetchPartitionResponse::failed(2, ErrorCode::None)
                    },
                ],
            }],
            node_endpoints: vec![NodeEndpoint {
                node_id: 1,
                host: text("h"),
                port: 1,
                rack: None,
            }],
        };
        let mut frame = BytesMut::new();
        for piece in response.into_pieces(version, 11) {
            let SendChunk::Bytes(bytes) = piece else {
                panic!("only bytes here")
            };
            frame.extend_from_slice(&bytes);
        }
        assert_eq!(body(1, version, &frame), expected, "v{version}");
    }
}

#[test]
fn share_fetch_and_acknowledge() {
    let topics = |types: &[i8]| {
        let batch = ShareAcknowledgementBatch {
            first_offset: 4,
            last_offset: 6,
            acknowledge_types: types.to_vec(),
        };
        let partition = ShareTopicPartition {
            partition_index: 3,
            acknowledgement_batches: vec![batch],
        };
        vec![ShareTopic {
            topic_id: TOPIC_ID,
            partitions: vec![partition],
        }]
    };
    assert_golden("ShareFetchRequest", |_| ShareFetchRequest {
        group_id: Some(text("group")),
        member_id: Some(text("member")),
        share_session_epoch: 5,
        max_wait_ms: 500,
        min_bytes: 1,
        max_bytes: 1000,
        max_records: 20,
        batch_size: 10,
        share_acquire_mode: 1,
        is_renew_ack: true,
        topics: topics(&[1, 2, 3]),
        forgotten_topics_data: vec![ForgottenShareTopic {
            topic_id: TOPIC_ID,
            partitions: vec![1, 2],
        }],
    });
    assert_golden("ShareAcknowledgeRequest", |_| ShareAcknowledgeRequest {
        group_id: Some(text("group")),
        member_id: Some(text("member")),
        share_session_epoch: 5,
        is_renew_ack: true,
        topics: topics(&[1]),
    });
    assert_golden("ShareAcknowledgeResponse", |_| {
        let partition = ShareAcknowledgePartitionResponse {
            partition_index: 3,
            error_code: 6,
            error_message: Some(text("moved")),
            current_leader: Some(LeaderIdAndEpoch {
                leader_id: 2,
                leader_epoch: 9,
            }),
        };
        ShareAcknowledgeResponse {
            throttle_time_ms: 1,
            error_code: 0,
            error_message: None,
            acquisition_lock_timeout_ms: 30_000,
            responses: vec![ShareAcknowledgeTopicResponse {
                topic_id: TOPIC_ID,
                partitions: vec![partition],
            }],
            node_endpoints: vec![NodeEndpoint {
                node_id: 2,
                host: text("host"),
                port: 9092,
                rack: Some(text("r")),
            }],
        }
    });
}

#[test]
fn progress_of_share_groups() {
    assert_golden("WriteShareGroupStateRequest", |_| {
        let partition = WriteShareGroupStatePartition {
            partition: 3,
            state_epoch: 1,
            leader_epoch: 2,
            start_offset: 4,
            delivery_complete_count: 3,
            state_batches: vec![StateBatch {
                first_offset: 4,
                last_offset: 6,
                delivery_state: 2,
                delivery_count: 1,
            }],
        };
        WriteShareGroupStateRequest {
            group_id: text("group"),
            topics: vec![WriteShareGroupStateTopic {
                topic_id: TOPIC_ID,
                partitions: vec![partition],
            }],
        }
    });
    assert_golden("ReadShareGroupStateSummaryResponse", |_| {
        let partition = ShareStateSummaryPartition {
            partition: 3,
            error_code: 0,
            error_message: None,
            state_epoch: 1,
            leader_epoch: 2,
            start_offset: 4,
            delivery_complete_count: 3,
        };
        ReadShareGroupStateSummaryResponse {
            results: vec![ShareStateSummaryTopic {
                topic_id: TOPIC_ID,
                partitions: vec![partition],
            }],
        }
    });
    assert_golden("DescribeShareGroupOffsetsResponse", |_| {
        let partition = DescribedSharePartition {
            partition_index: 3,
            start_offset: 4,
            leader_epoch: 2,
            lag: 6,
            error_code: 0,
            error_message: None,
        };
        let group = DescribedShareGroupOffsets {
            group_id: text("group"),
            topics: vec![DescribedShareTopic {
                topic_name: text("topic"),
                topic_id: TOPIC_ID,
                partitions: vec![partition],
            }],
            error_code: 0,
            error_message: None,
        };
        DescribeShareGroupOffsetsResponse {
            throttle_time_ms: 1,
            groups: vec![group],
        }
    });
    assert_golden("ReadShareGroupStateSummaryRequest", |_| {
        use theirs::read_share_group_state_summary_request::{PartitionData, ReadStateSummaryData};
        let partition = PartitionData::default().with_partition(3).with_leader_epoch(2);
        let topic = ReadStateSummaryData::default()
            .with_topic_id(TOPIC_ID)
            .with_partitions(vec![partition]);
        ReadShareGroupStateSummaryRequest(
            theirs::ReadShareGroupStateSummaryRequest::default()
                .with_group_id(text("group"))
                .with_topics(vec![topic]),
        )
    });
    assert_golden("DescribeShareGroupOffsetsRequest", |_| {
        use theirs::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
        let group = DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(text("group").into())
            .with_topics(None);
        DescribeShareGroupOffsetsRequest(
            theirs::DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]),
        )
    });
}

#[test]
fn streams_groups() {
    let pairs = |key: &str, value: &str| vec![(key.to_owned(), value.to_owned())];
    let tasks = |partitions: &[i32]| vec![("0".to_owned(), partitions.to_vec())];
    let endpoint = || ("h".to_owned(), 50_000);
    assert_golden("StreamsGroupHeartbeatRequest", |_| {
        let subtopology = Subtopology {
            id: "0".into(),
            source_topics: vec!["lines".into()],
            source_topic_regex: Vec::new(),
            state_changelog_topics: vec![StreamsTopic {
                name: "app-store-changelog".into(),
                partition_count: 0,
                replication_factor: 0,
                configs: pairs("cleanup.policy", "compact"),
            }],
            repartition_sink_topics: vec!["sink".into()],
            repartition_source_topics: vec![StreamsTopic {
                name: "app-by-repartition".into(),
                partition_count: 4,
                replication_factor: 3,
                configs: Vec::new(),
            }],
            copartition_groups: vec![CopartitionGroup {
                source_topics: vec![0],
                source_topic_regex: Vec::new(),
                repartition_source_topics: vec![0],
            }],
        };
        StreamsGroupHeartbeatRequest {
            group_id: "app".into(),
            member_id: "m".into(),
            member_epoch: 3,
            endpoint_information_epoch: 4,
            instance_id: Some("i".into()),
            rack_id: Some("r".into()),
            rebalance_timeout_ms: 1000,
            topology: Some(Topology {
                epoch: 2,
                subtopologies: vec![subtopology],
            }),
            active_tasks: Some(tasks(&[1, 2])),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: None,
            process_id: Some("p".into()),
            user_endpoint: Some(endpoint()),
            client_tags: Some(pairs("zone", "a")),
            task_offsets: Some(vec![("0".into(), 1, 9)]),
            task_end_offsets: None,
            shutdown_application: true,
        }
    });
    assert_golden("StreamsGroupHeartbeatResponse", |_| {
        StreamsGroupHeartbeatResponse {
            throttle_time_ms: 1,
            error_code: ErrorCode::None,
            error_message: None,
            member_id: "m".into(),
            member_epoch: 3,
            heartbeat_interval_ms: 5000,
            acceptable_recovery_lag_legacy: 10_000,
            task_offset_interval_ms: 60_000,
            acceptable_recovery_lag: 10_000,
            status: Some(vec![(StreamsStatus::MissingInternalTopics, "missing".into())]),
            active_tasks: Some(tasks(&[1, 2])),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: None,
            topology_description_required: false,
            endpoint_information_epoch: 4,
            partitions_by_user_endpoint: Some(vec![EndpointPartitions {
                endpoint: endpoint(),
                active: vec![("lines".into(), vec![1])],
                standby: Vec::new(),
            }]),
        }
    });
    assert_golden("StreamsGroupDescribeRequest", |_| StreamsGroupDescribeRequest {
        group_ids: vec!["app".into()],
        include_authorized_operations: true,
        include_topology_description: true,
    });
    assert_golden("StreamsGroupDescribeResponse", |_| {
        let subtopology = Subtopology {
            id: "0".into(),
            source_topics: vec!["lines".into()],
            repartition_sink_topics: vec!["sink".into()],
            state_changelog_topics: vec![StreamsTopic {
                name: "app-store-changelog".into(),
                partition_count: 4,
                replication_factor: 0,
                configs: pairs("k", "v"),
            }],
            ..Subtopology::default()
        };
        let assignment = StreamsAssignment {
            active_tasks: tasks(&[1]),
            ..StreamsAssignment::default()
        };
        let member = DescribedStreamsMember {
            member_id: "m".into(),
            member_epoch: 3,
            rack_id: Some("r".into()),
            client_id: "c".into(),
            client_host: "/h".into(),
            topology_epoch: 2,
            process_id: "p".into(),
            assignment: assignment.clone(),
            target_assignment: assignment,
            ..DescribedStreamsMember::default()
        };
        let group = DescribedStreamsGroup {
            group_id: "app".into(),
            group_state: "Stable".into(),
            group_epoch: 3,
            assignment_epoch: 3,
            topology: Some(Topology {
                epoch: 2,
                subtopologies: vec![subtopology],
            }),
            members: vec![member],
            authorized_operations: 7,
            assignor_name: Some("sticky".into()),
            ..DescribedStreamsGroup::default()
        };
        StreamsGroupDescribeResponse {
            throttle_time_ms: 1,
            groups: vec![group],
        }
    });
}
