//! Requests of consumer groups, and requests that describe them.

use kafka_protocol::protocol::StrBytes;

use super::row::apis;

apis! {
    10, 0..=6, flexible 3: library FindCoordinatorRequest {
        Key: String [until 3],
        KeyType: I8 [since 1],
        CoordinatorKeys: [String] [since 4],
    } => library FindCoordinatorResponse;
    11, 0..=9, flexible 6: library JoinGroupRequest {
        GroupId: String,
        SessionTimeoutMs: I32,
        RebalanceTimeoutMs: I32 [since 1],
        MemberId: String,
        GroupInstanceId: String [since 5, null],
        ProtocolType: String,
        Protocols: [{ Name: String, Metadata: Bytes }],
        Reason: String [since 8, null],
    } => library JoinGroupResponse;
    12, 0..=4, flexible 4: library HeartbeatRequest {
        GroupId: String,
        GenerationId: I32,
        MemberId: String,
        GroupInstanceId: String [since 3, null],
    } => library HeartbeatResponse;
    13, 0..=5, flexible 4: library LeaveGroupRequest {
        GroupId: String,
        MemberId: String [until 2],
        Members: [{
            MemberId: String,
            GroupInstanceId: String [null],
            Reason: String [since 5, null],
        }] [since 3],
    } => library LeaveGroupResponse;
    14, 0..=5, flexible 4: library SyncGroupRequest {
        GroupId: String,
        GenerationId: I32,
        MemberId: String,
        GroupInstanceId: String [since 3, null],
        ProtocolType: String [since 5, null],
        ProtocolName: String [since 5, null],
        Assignments: [{ MemberId: String, Assignment: Bytes }],
    } => library SyncGroupResponse;
    15, 0..=6, flexible 5: library DescribeGroupsRequest {
        Groups: [String],
        IncludeAuthorizedOperations: I8 [since 3],
    } => library DescribeGroupsResponse;
    16, 0..=5, flexible 3: library ListGroupsRequest {
        StatesFilter: [String] [since 4],
        TypesFilter: [String] [since 5],
    } => library ListGroupsResponse;
    42, 0..=3, flexible 2: extended DeleteGroupsRequest { GroupsNames: [String] }
        => declared DeleteGroupsResponse;
    68, 0..=1, flexible 0: library ConsumerGroupHeartbeatRequest {
        GroupId: String,
        MemberId: String,
        MemberEpoch: I32,
        InstanceId: String [null],
        RackId: String [null],
        RebalanceTimeoutMs: I32,
        SubscribedTopicNames: [String] [null],
        SubscribedTopicRegex: String [since 1, null],
        ServerAssignor: String [null],
        TopicPartitions: [{ TopicId: Uuid, Partitions: [I32] }] [null],
    } => library ConsumerGroupHeartbeatResponse;
    69, 0..=1, flexible 0: library ConsumerGroupDescribeRequest {
        GroupIds: [String],
        IncludeAuthorizedOperations: I8,
    } => library ConsumerGroupDescribeResponse;
}

crate::structures! {
    pub struct DeleteGroupsResponse {
        throttle_time_ms: i32,
        results: Vec<DeletableGroupResult>,
    }

    pub struct DeletableGroupResult {
        group_id: StrBytes,
        error_code: i16,
        error_message: Option<StrBytes> [since 3],
    }
}
