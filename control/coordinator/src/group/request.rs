//! Requests to the group coordinator. Field names are Kafka's. The files in `broker/api/src/api` translate from the
//! wire.
//!
//! The rules handle differences in meaning between versions, by
//! [`RequestContext::api_version`](crate::RequestContext::api_version). The translation handles differences
//! in encoding, and fills absent fields with the values named here.

use bytes::Bytes;
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use uuid::Uuid;

use std::collections::BTreeSet;

use super::record::TopicPartitions;
use super::streams::{StreamsGroupHeartbeatRequest, StreamsGroupSettings};

#[derive(Clone, Debug)]
pub enum Request {
    JoinGroup(JoinGroupRequest),
    SyncGroup(SyncGroupRequest),
    Heartbeat(HeartbeatRequest),
    LeaveGroup(LeaveGroupRequest),
    OffsetCommit(OffsetCommitRequest),
    TxnOffsetCommit(TxnOffsetCommitRequest),
    OffsetFetch(OffsetFetchRequest),
    OffsetDelete(OffsetDeleteRequest),
    DescribeGroups(DescribeGroupsRequest),
    ListGroups(ListGroupsRequest),
    DeleteGroups(DeleteGroupsRequest),
    ConsumerGroupHeartbeat(ConsumerGroupHeartbeatRequest),
    ConsumerGroupDescribe(ConsumerGroupDescribeRequest),
    ShareGroupHeartbeat(ShareGroupHeartbeatRequest),
    ShareGroupDescribe {
        group_id: String,
    },
    StreamsGroupHeartbeat(Box<StreamsGroupHeartbeatRequest>, StreamsGroupSettings),
    StreamsGroupDescribe {
        group_id: String,
    },
    /// Not from the wire: for requests about the offsets of share groups.
    SharePartitions(SharePartitionsRequest),
}

impl Request {
    /// The group that the request is about. `None` if it names several, or none.
    pub fn group_id(&self) -> Option<&str> {
        match self {
            Request::JoinGroup(request) => Some(&request.group_id),
            Request::SyncGroup(request) => Some(&request.group_id),
            Request::Heartbeat(request) => Some(&request.group_id),
            Request::LeaveGroup(request) => Some(&request.group_id),
            Request::OffsetCommit(request) => Some(&request.group_id),
            Request::TxnOffsetCommit(request) => Some(&request.group_id),
            Request::OffsetFetch(request) => Some(&request.group_id),
            Request::OffsetDelete(request) => Some(&request.group_id),
            Request::ConsumerGroupHeartbeat(request) => Some(&request.group_id),
            Request::ConsumerGroupDescribe(request) => Some(&request.group_id),
            Request::ShareGroupHeartbeat(request) => Some(&request.group_id),
            Request::ShareGroupDescribe { group_id } | Request::StreamsGroupDescribe { group_id } => {
                Some(group_id)
            }
            Request::StreamsGroupHeartbeat(request, _) => Some(&request.group_id),
            Request::SharePartitions(request) => Some(&request.group_id),
            Request::DescribeGroups(_) | Request::ListGroups(_) | Request::DeleteGroups(_) => None,
        }
    }
}

#[derive(Clone, Debug)]
pub struct JoinGroupRequest {
    pub group_id: String,
    pub session_timeout_ms: i32,
    /// Ignored in version 0, which uses the session timeout instead.
    pub rebalance_timeout_ms: i32,
    /// Empty if the member has none yet.
    pub member_id: String,
    /// From version 5.
    pub group_instance_id: Option<String>,
    pub protocol_type: String,
    /// In the member's order of preference.
    pub protocols: Vec<JoinGroupProtocol>,
    /// From version 8. Only for operators: in the log, and among the group's last rebalances.
    pub reason: Option<String>,
    /// Not from the wire: a random UUID from the caller, for the member id if this request needs a new one.
    pub member_uuid: Uuid,
}

wire::structures! {
    #[derive(Eq)]
    pub struct JoinGroupProtocol {
        name: String,
        metadata: Bytes,
    }
}

#[derive(Clone, Debug)]
pub struct SyncGroupRequest {
    pub group_id: String,
    pub generation_id: i32,
    pub member_id: String,
    /// From version 3.
    pub group_instance_id: Option<String>,
    /// From version 5; `None` is not checked.
    pub protocol_type: Option<String>,
    pub protocol_name: Option<String>,
    /// Only the leader sends them.
    pub assignments: Vec<SyncGroupAssignment>,
}

#[derive(Clone, Debug)]
pub struct SyncGroupAssignment {
    pub member_id: String,
    pub assignment: Bytes,
}

#[derive(Clone, Debug)]
pub struct HeartbeatRequest {
    pub group_id: String,
    pub generation_id: i32,
    pub member_id: String,
    /// From version 3.
    pub group_instance_id: Option<String>,
}

#[derive(Clone, Debug)]
pub struct LeaveGroupRequest {
    pub group_id: String,
    /// Up to version 2 exactly one, without an instance id.
    pub members: Vec<MemberIdentity>,
}

#[derive(Clone, Debug)]
pub struct MemberIdentity {
    /// Empty when an administrator removes a static member by its instance id.
    pub member_id: String,
    pub group_instance_id: Option<String>,
    /// From version 5. Only for operators, like that of a JoinGroup.
    pub reason: Option<String>,
}

#[derive(Clone, Debug)]
pub struct OffsetCommitRequest {
    pub group_id: String,
    /// -1 from consumers that assign partitions themselves.
    pub generation_id: i32,
    pub member_id: String,
    /// From version 7.
    pub group_instance_id: Option<String>,
    /// Versions 2 to 4 only. -1: the broker's retention applies.
    pub retention_time_ms: i64,
    pub topics: Vec<OffsetCommitTopic>,
}

#[derive(Clone, Debug)]
pub struct OffsetCommitTopic {
    pub name: String,
    /// From version 10. Stored with the offset, so that a topic that is created again does not inherit it.
    pub topic_id: Option<Uuid>,
    pub partitions: Vec<OffsetCommitPartition>,
}

#[derive(Clone, Debug)]
pub struct OffsetCommitPartition {
    pub partition_index: i32,
    pub committed_offset: Offset,
    /// From version 6; `LeaderEpoch::NONE` before.
    pub committed_leader_epoch: LeaderEpoch,
    pub committed_metadata: Option<String>,
}

#[derive(Clone, Debug)]
pub struct TxnOffsetCommitRequest {
    pub group_id: String,
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    /// From version 3; -1 before.
    pub generation_id: i32,
    pub member_id: String,
    pub group_instance_id: Option<String>,
    pub topics: Vec<OffsetCommitTopic>,
}

/// One group of an OffsetFetch. From version 8, a request can have several groups, on several partitions.
#[derive(Clone, Debug)]
pub struct OffsetFetchRequest {
    pub group_id: String,
    /// From version 9. Without it, the client is no member.
    pub member_id: Option<String>,
    /// From version 9; -1 before.
    pub member_epoch: i32,
    /// `None`: all offsets of the group.
    pub topics: Option<Vec<OffsetFetchTopic>>,
    /// From version 7.
    pub require_stable: bool,
}

#[derive(Clone, Debug)]
pub struct OffsetFetchTopic {
    pub name: String,
    /// From version 10.
    pub topic_id: Option<Uuid>,
    pub partition_indexes: Vec<i32>,
}

#[derive(Clone, Debug)]
pub struct OffsetDeleteRequest {
    pub group_id: String,
    pub topics: Vec<OffsetDeleteTopic>,
}

#[derive(Clone, Debug)]
pub struct OffsetDeleteTopic {
    pub name: String,
    pub partition_indexes: Vec<i32>,
}

/// The groups of one DescribeGroups that belong to this partition.
#[derive(Clone, Debug)]
pub struct DescribeGroupsRequest {
    pub groups: Vec<String>,
}

#[derive(Clone, Debug, Default)]
pub struct ListGroupsRequest {
    /// From version 4, case-insensitive. Empty: every state.
    pub states_filter: Vec<String>,
    /// From version 5, case-insensitive. Empty: every type.
    pub types_filter: Vec<String>,
}

/// The groups of one DeleteGroups that belong to this partition.
#[derive(Clone, Debug)]
pub struct DeleteGroupsRequest {
    pub groups_names: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct ConsumerGroupHeartbeatRequest {
    pub group_id: String,
    /// Up to version 0, empty if the client has none yet.
    pub member_id: String,
    /// 0: the client joins. -1: it leaves. -2: a static member leaves for a while.
    pub member_epoch: i32,
    pub instance_id: Option<String>,
    pub rack_id: Option<String>,
    /// -1: unchanged, like `None` in the other fields.
    pub rebalance_timeout_ms: i32,
    pub subscribed_topic_names: Option<Vec<String>>,
    /// From version 1.
    pub subscribed_topic_regex: Option<String>,
    pub server_assignor: Option<String>,
    /// The partitions that the client has.
    pub topic_partitions: Option<TopicPartitions>,
    /// Not from the wire: the current settings of the group.
    pub settings: ConsumerGroupSettings,
    /// Not from the wire: a random UUID for a client without a member id.
    pub member_uuid: Uuid,
}

/// Settings of a consumer group (`ConfigResource` type GROUP).
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupSettings {
    /// `consumer.session.timeout.ms`
    pub session_timeout_ms: i32,
    /// `consumer.heartbeat.interval.ms`
    pub heartbeat_interval_ms: i32,
    /// `consumer.assignment.interval.ms`
    pub assignment_interval_ms: i32,
}

impl Default for ConsumerGroupSettings {
    /// Kafka's defaults.
    fn default() -> Self {
        ConsumerGroupSettings {
            session_timeout_ms: 45_000,
            heartbeat_interval_ms: 5_000,
            assignment_interval_ms: 1_000,
        }
    }
}

#[derive(Clone, Debug)]
pub struct ConsumerGroupDescribeRequest {
    pub group_id: String,
}

#[derive(Clone, Debug)]
pub struct ShareGroupHeartbeatRequest {
    pub group_id: String,
    pub member_id: String,
    /// 0: the client joins. -1: it leaves.
    pub member_epoch: i32,
    pub rack_id: Option<String>,
    /// `None`: unchanged.
    pub subscribed_topic_names: Option<Vec<String>>,
    /// Not from the wire: the current settings of the group (`share.*`).
    pub settings: ConsumerGroupSettings,
}

#[derive(Clone, Debug)]
pub struct SharePartitionsRequest {
    pub group_id: String,
    pub change: SharePartitionsChange,
}

/// Changes are possible while the group has no members.
#[derive(Clone, Debug)]
pub enum SharePartitionsChange {
    None,
    /// The group gets offsets on these partitions. Creates the group.
    Begin(TopicPartitions),
    /// The group loses its progress on these topics.
    Forget(BTreeSet<Uuid>),
}
