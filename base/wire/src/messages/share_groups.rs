//! Requests of share groups, and of brokers about their progress.

use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::consumer_groups::{
    Assignment, ConsumerGroupHeartbeatResponse, DescribedConsumer, DescribedConsumerGroup,
};
use super::data::{LeaderIdAndEpoch, LeaderOrUnknown, NodeEndpoint};
use super::row::apis;

apis! {
    76, 1..=1, flexible 0: declared ShareGroupHeartbeatRequest => shared ConsumerGroupHeartbeatResponse;
    77, 1..=1, flexible 0: declared ShareGroupDescribeRequest => declared ShareGroupDescribeResponse;
    78, 1..=2, flexible 0: declared ShareFetchRequest => wrapped ShareFetchResponse;
    79, 1..=2, flexible 0: declared ShareAcknowledgeRequest => declared ShareAcknowledgeResponse;
    83, 0..=0, flexible 0: library InitializeShareGroupStateRequest {
        GroupId: String,
        Topics: [{ TopicId: Uuid, Partitions: [{ Partition: I32, StateEpoch: I32, StartOffset: I64 }] }],
    } => library InitializeShareGroupStateResponse, unthrottled;
    84, 0..=0, flexible 0: library ReadShareGroupStateRequest {
        GroupId: String,
        Topics: [{ TopicId: Uuid, Partitions: [{ Partition: I32, LeaderEpoch: I32 }] }],
    } => library ReadShareGroupStateResponse, unthrottled;
    85, 0..=1, flexible 0: declared WriteShareGroupStateRequest
        => wrapped WriteShareGroupStateResponse, unthrottled;
    86, 0..=0, flexible 0: library DeleteShareGroupStateRequest {
        GroupId: String,
        Topics: [{ TopicId: Uuid, Partitions: [{ Partition: I32 }] }],
    } => library DeleteShareGroupStateResponse, unthrottled;
    87, 0..=1, flexible 0: wrapped ReadShareGroupStateSummaryRequest {
        GroupId: String,
        Topics: [{ TopicId: Uuid, Partitions: [{ Partition: I32, LeaderEpoch: I32 }] }],
    } => declared ReadShareGroupStateSummaryResponse, unthrottled;
    90, 0..=1, flexible 0: wrapped DescribeShareGroupOffsetsRequest {
        Groups: [{ GroupId: String, Topics: [{ TopicName: String, Partitions: [I32] }] [null] }],
    } => declared DescribeShareGroupOffsetsResponse;
    91, 0..=0, flexible 0: library AlterShareGroupOffsetsRequest {
        GroupId: String,
        Topics: [{ TopicName: String, Partitions: [{ PartitionIndex: I32, StartOffset: I64 }] }],
    } => library AlterShareGroupOffsetsResponse;
    92, 0..=0, flexible 0: library DeleteShareGroupOffsetsRequest {
        GroupId: String,
        Topics: [{ TopicName: String }],
    } => library DeleteShareGroupOffsetsResponse;
}

crate::structures! {
    pub struct ShareGroupHeartbeatRequest {
        group_id: String,
        member_id: String,
        /// 0: the client joins. -1: it leaves.
        member_epoch: i32,
        rack_id: Option<String>,
        /// `None`: unchanged.
        subscribed_topic_names: Option<Vec<String>>,
    }

    pub struct ShareGroupDescribeRequest {
        group_ids: Vec<String>,
        include_authorized_operations: bool,
    }

    pub struct ShareGroupDescribeResponse {
        throttle_time_ms: i32,
        groups: Vec<DescribedConsumerGroup> as Share,
    }

    pub struct ShareFetchRequest {
        group_id: Option<StrBytes>,
        member_id: Option<StrBytes>,
        share_session_epoch: i32,
        max_wait_ms: i32,
        min_bytes: i32,
        max_bytes: i32,
        max_records: i32,
        batch_size: i32,
        /// 1: no more than `max_records`. 0: whole batches (KIP-1206).
        share_acquire_mode: i8 [since 2],
        /// Whether acknowledgements renew locks (KIP-1222).
        is_renew_ack: bool [since 2],
        topics: Vec<ShareTopic>,
        forgotten_topics_data: Vec<ForgottenShareTopic>,
    }

    pub struct ShareAcknowledgeRequest {
        group_id: Option<StrBytes>,
        member_id: Option<StrBytes>,
        share_session_epoch: i32,
        /// Whether acknowledgements renew locks (KIP-1222).
        is_renew_ack: bool [since 2],
        topics: Vec<ShareTopic>,
    }

    pub struct ShareTopic {
        topic_id: Uuid,
        partitions: Vec<ShareTopicPartition>,
    }

    pub struct ShareTopicPartition {
        partition_index: i32,
        acknowledgement_batches: Vec<ShareAcknowledgementBatch>,
    }

    pub struct ShareAcknowledgementBatch {
        first_offset: i64,
        last_offset: i64,
        acknowledge_types: Vec<i8>,
    }

    pub struct ForgottenShareTopic {
        topic_id: Uuid,
        partitions: Vec<i32>,
    }

    pub struct ShareAcknowledgeResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
        acquisition_lock_timeout_ms: i32 [since 2],
        responses: Vec<ShareAcknowledgeTopicResponse>,
        /// Addresses of the leaders in `current_leader`.
        node_endpoints: Vec<NodeEndpoint>,
    }

    pub struct ShareAcknowledgeTopicResponse {
        topic_id: Uuid,
        partitions: Vec<ShareAcknowledgePartitionResponse>,
    }

    pub struct ShareAcknowledgePartitionResponse {
        partition_index: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
        current_leader: Option<LeaderIdAndEpoch> as LeaderOrUnknown,
    }

    pub struct WriteShareGroupStateRequest {
        group_id: StrBytes,
        topics: Vec<WriteShareGroupStateTopic>,
    }

    pub struct WriteShareGroupStateTopic {
        topic_id: Uuid,
        partitions: Vec<WriteShareGroupStatePartition>,
    }

    pub struct WriteShareGroupStatePartition {
        partition: i32,
        state_epoch: i32,
        leader_epoch: i32,
        start_offset: i64,
        /// Finished records behind the start offset (KIP-1226). -1: unknown.
        delivery_complete_count: i32 [since 1] = -1,
        state_batches: Vec<StateBatch>,
    }

    /// Consecutive records with the same state, in requests and in the records of `__share_group_state`.
    #[derive(Copy, Eq)]
    pub struct StateBatch {
        first_offset: i64,
        last_offset: i64,
        /// Kafka's code: 0 available, 2 acknowledged, 3 archiving, 4 archived.
        delivery_state: i8,
        delivery_count: i16,
    }

    pub struct ReadShareGroupStateSummaryResponse {
        results: Vec<ShareStateSummaryTopic>,
    }

    pub struct ShareStateSummaryTopic {
        topic_id: Uuid,
        partitions: Vec<ShareStateSummaryPartition>,
    }

    pub struct ShareStateSummaryPartition {
        partition: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
        state_epoch: i32,
        leader_epoch: i32,
        start_offset: i64,
        /// -1: unknown.
        delivery_complete_count: i32 [since 1] = -1,
    }

    pub struct DescribeShareGroupOffsetsResponse {
        throttle_time_ms: i32,
        groups: Vec<DescribedShareGroupOffsets>,
    }

    pub struct DescribedShareGroupOffsets {
        group_id: StrBytes,
        topics: Vec<DescribedShareTopic>,
        error_code: i16,
        error_message: Option<StrBytes>,
    }

    pub struct DescribedShareTopic {
        topic_name: StrBytes,
        topic_id: Uuid,
        partitions: Vec<DescribedSharePartition>,
    }

    pub struct DescribedSharePartition {
        partition_index: i32,
        start_offset: i64,
        leader_epoch: i32,
        /// -1: unknown.
        lag: i64 [since 1] = -1,
        error_code: i16,
        error_message: Option<StrBytes>,
    }
}

/// The layout in ShareGroupDescribe, whose members have fewer fields than those of a consumer group.
struct Share;

crate::layouts! {
    impl<Share> for DescribedConsumerGroup {
        error_code, error_message, group_id, group_state, group_epoch, assignment_epoch, assignor_name,
        members as Share, authorized_operations
    }
    impl<Share> for DescribedConsumer {
        member_id, rack_id, member_epoch, client_id, client_host, subscribed_topic_names, assignment as Assignment
    }
}
