//! Responses that reject a whole request with one error.

use super::request::Request;
use super::response::*;
use super::streams::{DescribedStreamsGroup, StreamsGroupHeartbeatResponse};
use types::ErrorCode;

/// The response that rejects all of `request`.
pub fn request(request: &Request, error_code: ErrorCode) -> Response {
    match request {
        Request::JoinGroup(join) => {
            Response::JoinGroup(JoinGroupResponse::refused(&join.member_id, error_code))
        }
        Request::SyncGroup(_) => Response::SyncGroup(SyncGroupResponse::refused(error_code)),
        Request::Heartbeat(_) => Response::Heartbeat(HeartbeatResponse { error_code }),
        Request::LeaveGroup(_) => Response::LeaveGroup(LeaveGroupResponse {
            error_code,
            members: Vec::new(),
        }),
        Request::OffsetCommit(commit) => Response::OffsetCommit(offset_commit(&commit.topics, error_code)),
        Request::TxnOffsetCommit(commit) => {
            Response::TxnOffsetCommit(offset_commit(&commit.topics, error_code))
        }
        Request::OffsetFetch(fetch) => Response::OffsetFetch(OffsetFetchResponse {
            group_id: fetch.group_id.clone(),
            error_code,
            topics: Vec::new(),
        }),
        Request::OffsetDelete(_) => Response::OffsetDelete(OffsetDeleteResponse {
            error_code,
            topics: Vec::new(),
        }),
        Request::DescribeGroups(describe) => Response::DescribeGroups(DescribeGroupsResponse {
            groups: describe
                .groups
                .iter()
                .map(|group_id| DescribedGroup {
                    error_code,
                    group_id: group_id.clone(),
                    ..Default::default()
                })
                .collect(),
        }),
        Request::ListGroups(_) => Response::ListGroups(ListGroupsResponse {
            error_code,
            groups: Vec::new(),
        }),
        Request::DeleteGroups(delete) => Response::DeleteGroups(DeleteGroupsResponse {
            results: delete
                .groups_names
                .iter()
                .map(|group_id| DeletableGroupResult {
                    group_id: group_id.clone(),
                    error_code,
                    error_message: None,
                })
                .collect(),
        }),
        Request::ConsumerGroupHeartbeat(_) => {
            Response::ConsumerGroupHeartbeat(ConsumerGroupHeartbeatResponse::refused(error_code, None))
        }
        Request::ShareGroupHeartbeat(_) => {
            Response::ShareGroupHeartbeat(ConsumerGroupHeartbeatResponse::refused(error_code, None))
        }
        Request::SharePartitions(_) => Response::SharePartitions(Err(error_code)),
        Request::StreamsGroupHeartbeat(..) => streams_heartbeat(error_code),
        Request::StreamsGroupDescribe { group_id } => {
            Response::StreamsGroupDescribe(Box::new(DescribedStreamsGroup {
                error_code,
                group_id: group_id.clone(),
                ..Default::default()
            }))
        }
        Request::ShareGroupDescribe { group_id } => {
            Response::ShareGroupDescribe(ConsumerGroupDescribeResponse {
                group: DescribedConsumerGroup {
                    error_code,
                    group_id: group_id.clone(),
                    ..Default::default()
                },
            })
        }
        Request::ConsumerGroupDescribe(describe) => {
            Response::ConsumerGroupDescribe(ConsumerGroupDescribeResponse {
                group: DescribedConsumerGroup {
                    error_code,
                    group_id: describe.group_id.clone(),
                    ..Default::default()
                },
            })
        }
    }
}

fn streams_heartbeat(error_code: ErrorCode) -> Response {
    Response::StreamsGroupHeartbeat(
        Box::new(StreamsGroupHeartbeatResponse::refused(error_code, None)),
        Vec::new(),
    )
}

/// An OffsetCommit or TxnOffsetCommit response with the same error for every partition.
pub fn offset_commit(
    topics: &[super::request::OffsetCommitTopic],
    error_code: ErrorCode,
) -> OffsetCommitResponse {
    OffsetCommitResponse {
        topics: topics
            .iter()
            .map(|topic| OffsetCommitResponseTopic {
                name: topic.name.clone(),
                topic_id: topic.topic_id,
                partitions: topic
                    .partitions
                    .iter()
                    .map(|p| PartitionError {
                        partition_index: p.partition_index,
                        error_code,
                    })
                    .collect(),
            })
            .collect(),
    }
}

/// Replaces a response that waited for its records by an error, because the records were not committed.
pub fn response(response: Response, error_code: ErrorCode) -> Response {
    match response {
        Response::JoinGroup(join) => {
            Response::JoinGroup(JoinGroupResponse::refused(&join.member_id, error_code))
        }
        Response::SyncGroup(_) => Response::SyncGroup(SyncGroupResponse::refused(error_code)),
        Response::Heartbeat(_) => Response::Heartbeat(HeartbeatResponse { error_code }),
        Response::LeaveGroup(_) => Response::LeaveGroup(LeaveGroupResponse {
            error_code,
            members: Vec::new(),
        }),
        Response::OffsetCommit(answer) => Response::OffsetCommit(with_error(answer, error_code)),
        Response::TxnOffsetCommit(answer) => Response::TxnOffsetCommit(with_error(answer, error_code)),
        Response::OffsetFetch(fetch) => Response::OffsetFetch(OffsetFetchResponse {
            group_id: fetch.group_id,
            error_code,
            topics: Vec::new(),
        }),
        Response::OffsetDelete(_) => Response::OffsetDelete(OffsetDeleteResponse {
            error_code,
            topics: Vec::new(),
        }),
        Response::DescribeGroups(mut described) => {
            for group in &mut described.groups {
                group.error_code = error_code;
            }
            Response::DescribeGroups(described)
        }
        Response::ListGroups(_) => Response::ListGroups(ListGroupsResponse {
            error_code,
            groups: Vec::new(),
        }),
        Response::DeleteGroups(mut deleted) => {
            for result in &mut deleted.results {
                result.error_code = error_code;
            }
            Response::DeleteGroups(deleted)
        }
        Response::ConsumerGroupHeartbeat(_) => {
            Response::ConsumerGroupHeartbeat(ConsumerGroupHeartbeatResponse::refused(error_code, None))
        }
        Response::ShareGroupHeartbeat(_) => {
            Response::ShareGroupHeartbeat(ConsumerGroupHeartbeatResponse::refused(error_code, None))
        }
        Response::SharePartitions(_) => Response::SharePartitions(Err(error_code)),
        Response::StreamsGroupHeartbeat(..) => streams_heartbeat(error_code),
        Response::StreamsGroupDescribe(mut described) => {
            described.error_code = error_code;
            Response::StreamsGroupDescribe(described)
        }
        Response::ShareGroupDescribe(mut described) => {
            described.group.error_code = error_code;
            Response::ShareGroupDescribe(described)
        }
        Response::ConsumerGroupDescribe(mut described) => {
            described.group.error_code = error_code;
            Response::ConsumerGroupDescribe(described)
        }
    }
}

fn with_error(mut answer: OffsetCommitResponse, error_code: ErrorCode) -> OffsetCommitResponse {
    for topic in &mut answer.topics {
        for partition in &mut topic.partitions {
            partition.error_code = error_code;
        }
    }
    answer
}
