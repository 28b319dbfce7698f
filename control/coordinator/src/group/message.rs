//! Requests to the group coordinator, and its responses. They have the types of [`wire::messages`].
//!
//! The rules handle differences in meaning between versions, by
//! [`RequestContext::api_version`](crate::RequestContext::api_version). The groups of one request can have different
//! coordinators, so a handler asks for each group alone. It also resolves topics: the rules get both name and id.

use std::collections::BTreeSet;

use types::{ErrorCode, request_of};
use uuid::Uuid;
use wire::messages::*;

use super::config::ConsumerGroupSettings;
use super::record::{SharePartitions, TopicPartitions};
use super::streams::StreamsGroupSettings;

/// Declares [`Request`] and [`Response`], which have the same variants. The content of a request's variant, as a tuple
/// if it has several parts, is a [`RequestOf`](types::RequestOf) the coordinator.
macro_rules! messages {
    ($($(#[$doc:meta])* $variant:ident($($part:ident: $type:ty),+) -> $response:ty;)*) => {
        #[derive(Clone, Debug)]
        pub enum Request {
            $($(#[$doc])* $variant($($type),+),)*
        }

        #[derive(Clone, Debug, PartialEq)]
        pub enum Response {
            $($variant($response),)*
        }

        request_of! {
            $(($($part),+): ($($type),+) => Request::$variant($($part),+), Response::$variant(content) => content: $response;)*
        }
    };
}

messages! {
    /// The UUID is random. It becomes a part of the member id if the request needs a new one.
    JoinGroup(request: JoinGroupRequest, member_uuid: Uuid) -> JoinGroupResponse;
    SyncGroup(request: SyncGroupRequest) -> SyncGroupResponse;
    Heartbeat(request: HeartbeatRequest) -> HeartbeatResponse;
    /// The rules read only `members`, in all versions.
    LeaveGroup(request: LeaveGroupRequest) -> LeaveGroupResponse;
    OffsetCommit(request: OffsetCommitRequest) -> Vec<OffsetCommitTopicResponse>;
    TxnOffsetCommit(request: TxnOffsetCommitRequest) -> Vec<OffsetCommitTopicResponse>;
    /// The flag is the request's `require_stable`.
    OffsetFetch(group: OffsetFetchGroup, require_stable: bool) -> OffsetFetchGroupResponse;
    OffsetDelete(request: OffsetDeleteRequest) -> OffsetDeleteResponse;
    DescribeGroup(group: DescribeGroup) -> DescribedGroup;
    ListGroups(request: ListGroupsRequest) -> ListGroupsResponse;
    DeleteGroup(group: DeleteGroup) -> DeletableGroupResult;
    /// The UUID is random. It becomes the member id of a client that has none.
    ConsumerGroupHeartbeat(request: ConsumerGroupHeartbeatRequest, settings: ConsumerGroupSettings, member_uuid: Uuid)
        -> ConsumerGroupHeartbeatResponse;
    ConsumerGroupDescribe(group: DescribeConsumerGroup) -> DescribedConsumerGroup;
    ShareGroupHeartbeat(request: ShareGroupHeartbeatRequest, settings: ConsumerGroupSettings)
        -> ConsumerGroupHeartbeatResponse;
    ShareGroupDescribe(group: DescribeShareGroup) -> DescribedConsumerGroup;
    /// The response comes with the topics that the broker has to create for the application.
    StreamsGroupHeartbeat(request: Box<StreamsGroupHeartbeatRequest>, settings: StreamsGroupSettings)
        -> (Box<StreamsGroupHeartbeatResponse>, Vec<StreamsTopic>);
    StreamsGroupDescribe(group: DescribeStreamsGroup) -> Box<DescribedStreamsGroup>;
    /// Not from the wire: for requests about the offsets of share groups.
    SharePartitions(request: SharePartitionsRequest) -> Result<SharePartitionsResponse, ErrorCode>;
}

impl Request {
    /// The group that the request is about. Empty for ListGroups.
    pub fn group_id(&self) -> &str {
        match self {
            Request::JoinGroup(request, _) => &request.group_id,
            Request::SyncGroup(request) => &request.group_id,
            Request::Heartbeat(request) => &request.group_id,
            Request::LeaveGroup(request) => &request.group_id,
            Request::OffsetCommit(request) => &request.group_id,
            Request::TxnOffsetCommit(request) => &request.group_id,
            Request::OffsetFetch(group, _) => &group.group_id,
            Request::OffsetDelete(request) => &request.group_id,
            Request::ConsumerGroupHeartbeat(request, ..) => &request.group_id,
            Request::ShareGroupHeartbeat(request, _) => &request.group_id,
            Request::StreamsGroupHeartbeat(request, _) => &request.group_id,
            Request::SharePartitions(request) => &request.group_id,
            Request::DescribeGroup(DescribeGroup(id))
            | Request::DeleteGroup(DeleteGroup(id))
            | Request::ConsumerGroupDescribe(DescribeConsumerGroup(id))
            | Request::ShareGroupDescribe(DescribeShareGroup(id))
            | Request::StreamsGroupDescribe(DescribeStreamsGroup(id)) => id,
            Request::ListGroups(_) => "",
        }
    }

    /// Whether the request only reads the coordinator's state.
    pub fn is_read(&self) -> bool {
        matches!(
            self,
            Request::OffsetFetch(..)
                | Request::DescribeGroup(_)
                | Request::ListGroups(_)
                | Request::ConsumerGroupDescribe(_)
                | Request::ShareGroupDescribe(_)
                | Request::StreamsGroupDescribe(_)
        )
    }
}

/// One group id of a DescribeGroups request.
#[derive(Clone, Debug)]
pub struct DescribeGroup(pub String);

/// One group id of a DeleteGroups request.
#[derive(Clone, Debug)]
pub struct DeleteGroup(pub String);

/// One group id of a ConsumerGroupDescribe request.
#[derive(Clone, Debug)]
pub struct DescribeConsumerGroup(pub String);

/// One group id of a ShareGroupDescribe request.
#[derive(Clone, Debug)]
pub struct DescribeShareGroup(pub String);

/// One group id of a StreamsGroupDescribe request.
#[derive(Clone, Debug)]
pub struct DescribeStreamsGroup(pub String);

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

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharePartitionsResponse {
    /// The group epoch.
    pub epoch: i32,
    pub partitions: SharePartitions,
}
