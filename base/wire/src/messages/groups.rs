//! Requests of classic groups, and requests about groups of any type.

use bytes::Bytes;
use types::ErrorCode;

use super::row::apis;

apis! {
    10, 0..=6, flexible 3: library FindCoordinatorRequest {
        Key: String [until 3],
        KeyType: I8 [since 1],
        CoordinatorKeys: [String] [since 4],
    } => library FindCoordinatorResponse;
    11, 0..=9, flexible 6: declared JoinGroupRequest => declared JoinGroupResponse;
    12, 0..=4, flexible 4: declared HeartbeatRequest => declared HeartbeatResponse;
    13, 0..=5, flexible 4: declared LeaveGroupRequest => declared LeaveGroupResponse;
    14, 0..=5, flexible 4: declared SyncGroupRequest => declared SyncGroupResponse;
    15, 0..=6, flexible 5: declared DescribeGroupsRequest => declared DescribeGroupsResponse;
    16, 0..=5, flexible 3: declared ListGroupsRequest => declared ListGroupsResponse;
    42, 0..=3, flexible 2: declared DeleteGroupsRequest => declared DeleteGroupsResponse;
}

crate::structures! {
    pub struct JoinGroupRequest {
        group_id: String,
        session_timeout_ms: i32,
        rebalance_timeout_ms: i32 [since 1] = -1,
        /// Empty if the member has none yet.
        member_id: String,
        group_instance_id: Option<String> [since 5],
        protocol_type: String,
        /// In the member's order of preference.
        protocols: Vec<JoinGroupProtocol>,
        /// Only for operators: in the log, and among the group's last rebalances.
        reason: Option<String> [since 8],
    }

    /// The record of a classic member in a consumer group has the same fields.
    #[derive(Eq)]
    pub struct JoinGroupProtocol {
        name: String,
        metadata: Bytes,
    }

    pub struct JoinGroupResponse {
        throttle_time_ms: i32 [since 2],
        error_code: ErrorCode,
        /// -1 with every error.
        generation_id: i32 = -1,
        protocol_type: Option<String> [since 7],
        /// Must not be `None` up to version 6.
        protocol_name: Option<String>,
        /// Member id of the leader; empty with every error.
        leader: String,
        /// The leader must keep the current assignment (KIP-814).
        skip_assignment: bool [since 9],
        member_id: String,
        /// For the leader only: all members with their subscriptions.
        members: Vec<JoinGroupResponseMember>,
    }

    pub struct JoinGroupResponseMember {
        member_id: String,
        group_instance_id: Option<String> [since 5],
        metadata: Bytes,
    }

    pub struct HeartbeatRequest {
        group_id: String,
        generation_id: i32,
        member_id: String,
        group_instance_id: Option<String> [since 3],
    }

    pub struct HeartbeatResponse {
        throttle_time_ms: i32 [since 1],
        error_code: ErrorCode,
    }

    pub struct LeaveGroupRequest {
        group_id: String,
        member_id: String [until 2],
        members: Vec<MemberIdentity> [since 3],
    }

    pub struct MemberIdentity {
        /// Empty when an administrator removes a static member by its instance id.
        member_id: String,
        group_instance_id: Option<String>,
        /// The client's reason for leaving. It is only shown to operators.
        reason: Option<String> [since 5],
    }

    pub struct LeaveGroupResponse {
        throttle_time_ms: i32 [since 1],
        error_code: ErrorCode,
        members: Vec<LeaveGroupResponseMember> [since 3],
    }

    pub struct LeaveGroupResponseMember {
        member_id: String,
        group_instance_id: Option<String>,
        error_code: ErrorCode,
    }

    pub struct SyncGroupRequest {
        group_id: String,
        generation_id: i32,
        member_id: String,
        group_instance_id: Option<String> [since 3],
        /// Type and name of the protocol that the member expects. `None` is not checked.
        protocol_type: Option<String> [since 5],
        protocol_name: Option<String> [since 5],
        /// The assignments of all members. Only the leader sends them.
        assignments: Vec<SyncGroupAssignment>,
    }

    pub struct SyncGroupAssignment {
        member_id: String,
        assignment: Bytes,
    }

    pub struct SyncGroupResponse {
        throttle_time_ms: i32 [since 1],
        error_code: ErrorCode,
        protocol_type: Option<String> [since 5],
        protocol_name: Option<String> [since 5],
        assignment: Bytes,
    }

    pub struct DescribeGroupsRequest {
        groups: Vec<String>,
        include_authorized_operations: bool [since 3],
    }

    pub struct DescribeGroupsResponse {
        throttle_time_ms: i32 [since 1],
        groups: Vec<DescribedGroup>,
    }

    pub struct DescribedGroup {
        error_code: ErrorCode,
        error_message: Option<String> [since 6],
        group_id: String,
        group_state: String,
        protocol_type: String,
        /// Name of the chosen protocol; only while the group is stable.
        protocol_data: String,
        members: Vec<DescribedGroupMember>,
        authorized_operations: i32 [since 3] = i32::MIN,
    }

    pub struct DescribedGroupMember {
        member_id: String,
        group_instance_id: Option<String> [since 4],
        client_id: String,
        client_host: String,
        /// Only while the group is stable.
        member_metadata: Bytes,
        member_assignment: Bytes,
    }

    /// The filters are case-insensitive. An empty one matches every group.
    pub struct ListGroupsRequest {
        states_filter: Vec<String> [since 4],
        types_filter: Vec<String> [since 5],
    }

    pub struct ListGroupsResponse {
        throttle_time_ms: i32 [since 1],
        error_code: ErrorCode,
        groups: Vec<ListedGroup>,
    }

    pub struct ListedGroup {
        group_id: String,
        protocol_type: String,
        group_state: String [since 4],
        group_type: String [since 5],
    }

    pub struct DeleteGroupsRequest {
        groups_names: Vec<String>,
    }

    pub struct DeleteGroupsResponse {
        throttle_time_ms: i32,
        results: Vec<DeletableGroupResult>,
    }

    pub struct DeletableGroupResult {
        group_id: String,
        error_code: ErrorCode,
        error_message: Option<String> [since 3],
    }
}

impl LeaveGroupResponse {
    /// The error at the top of the response. Versions 0 to 2 have no member list, so the error of their only
    /// member is reported there.
    pub fn top_level_error(&self, api_version: i16) -> ErrorCode {
        match self.members.first() {
            Some(only) if api_version <= 2 && self.error_code.is_ok() => only.error_code,
            _ => self.error_code,
        }
    }
}
