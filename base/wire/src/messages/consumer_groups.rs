//! Requests of consumer groups (KIP-848). Share groups use the same responses.

use std::collections::{BTreeMap, BTreeSet};

use types::ErrorCode;
use uuid::Uuid;

use super::row::apis;
use crate::shape::Kind;
use crate::{Reader, Value, WireError, Writer};

apis! {
    68, 0..=1, flexible 0: declared ConsumerGroupHeartbeatRequest => declared ConsumerGroupHeartbeatResponse;
    69, 0..=1, flexible 0: declared ConsumerGroupDescribeRequest => declared ConsumerGroupDescribeResponse;
}

crate::structures! {
    /// A field that is `None` has not changed since the last heartbeat.
    pub struct ConsumerGroupHeartbeatRequest {
        group_id: String,
        /// In version 0, empty if the client has none yet.
        member_id: String,
        /// 0: the client joins. -1: it leaves. -2: a static member leaves for a while.
        member_epoch: i32,
        instance_id: Option<String>,
        rack_id: Option<String>,
        /// -1: unchanged.
        rebalance_timeout_ms: i32 = -1,
        subscribed_topic_names: Option<Vec<String>>,
        subscribed_topic_regex: Option<String> [since 1],
        server_assignor: Option<String>,
        /// The partitions that the client has, by topic id.
        topic_partitions: Option<Vec<(Uuid, Vec<i32>)>>,
    }

    pub struct ConsumerGroupHeartbeatResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        member_id: Option<String>,
        member_epoch: i32,
        heartbeat_interval_ms: i32,
        /// Partitions by topic id. `None`: unchanged.
        assignment: Option<BTreeMap<Uuid, BTreeSet<i32>>> as Assignment,
    }

    pub struct ConsumerGroupDescribeRequest {
        group_ids: Vec<String>,
        include_authorized_operations: bool,
    }

    pub struct ConsumerGroupDescribeResponse {
        throttle_time_ms: i32,
        groups: Vec<DescribedConsumerGroup>,
    }

    pub struct DescribedConsumerGroup {
        error_code: ErrorCode,
        error_message: Option<String>,
        group_id: String,
        group_state: String,
        group_epoch: i32,
        assignment_epoch: i32,
        assignor_name: String,
        members: Vec<DescribedConsumer>,
        authorized_operations: i32 = i32::MIN,
    }

    pub struct DescribedConsumer {
        member_id: String,
        instance_id: Option<String>,
        rack_id: Option<String>,
        member_epoch: i32,
        client_id: String,
        client_host: String,
        subscribed_topic_names: Vec<String>,
        subscribed_topic_regex: Option<String>,
        assignment: Vec<NamedTopicPartitions> as Assignment,
        target_assignment: Vec<NamedTopicPartitions> as Assignment,
        /// The member's protocol. 0: classic. 1: consumer. -1: unknown.
        member_type: i8 [since 1] = -1,
    }

    pub struct NamedTopicPartitions {
        topic_id: Uuid,
        topic_name: String,
        partitions: Vec<i32>,
    }
}

/// The layout of Kafka's `Assignment`: a struct whose only field is the list of topics.
pub(super) struct Assignment;

macro_rules! assignments {
    ($($topics:ty),*) => {$(
        impl Value<Assignment> for $topics {
            const KIND: Kind = <(Self,) as Value>::KIND;

            fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError> {
                reader.value(version).map(|(topics,)| topics)
            }

            fn write(&self, out: &mut Writer, version: i16) {
                out.value(self, version);
                out.end_struct();
            }
        }
    )*};
}
assignments!(BTreeMap<Uuid, BTreeSet<i32>>, Vec<NamedTopicPartitions>);
