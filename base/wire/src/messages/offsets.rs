//! Requests that commit, read and delete the offsets of groups.

use types::{ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use uuid::Uuid;

use super::row::apis;
use crate::shape::{Field, Kind};
use crate::{Plain, Reader, Value, WireError, Writer};

// Our clients address offsets by the names of their topics, which the newest versions replace by ids.
apis! {
    28, 0..=6, flexible 3, sent 5: declared TxnOffsetCommitRequest => declared TxnOffsetCommitResponse;
    8, 2..=10, flexible 8, sent 9: declared OffsetCommitRequest => declared OffsetCommitResponse;
    9, 1..=10, flexible 6, sent 9: declared OffsetFetchRequest => declared OffsetFetchResponse;
    47, 0..=0: declared OffsetDeleteRequest => declared OffsetDeleteResponse;
}

crate::structures! {
    pub struct OffsetCommitRequest {
        group_id: String,
        /// The generation of a classic group, or the member epoch of a consumer group. -1 = the client is no member.
        generation_id_or_member_epoch: i32 = -1,
        member_id: String,
        group_instance_id: Option<String> [since 7],
        /// -1 = the broker's retention.
        retention_time_ms: i64 [until 4] = -1,
        topics: Vec<OffsetCommitTopic>,
    }

    pub struct OffsetCommitTopic {
        name: String [until 9],
        topic_id: Uuid [since 10],
        partitions: Vec<OffsetCommitPartition>,
    }

    pub struct OffsetCommitPartition {
        partition_index: i32,
        committed_offset: Offset = Offset(0),
        /// -1 = unknown.
        committed_leader_epoch: LeaderEpoch [since 6] = LeaderEpoch::NONE,
        committed_metadata: Option<String>,
    }
    tagged {
        /// ringlog: a mirror has copied the commit, and a failover moves the group back to this offset.
        10_000 failover_offset: Offset [since 8] = Offset::NONE,
        /// ringlog: the copied commit lies beyond the end of the mirror.
        10_001 is_ahead: bool [since 8],
        /// ringlog: the whole request fails unless this is still the committed offset. -1 = the partition has none. Such a commit of
        /// -1 deletes the offset, because OffsetDelete has no room for a condition.
        10_002 expected_offset: Offset [since 8] = OffsetCommitPartition::ANY_OFFSET,
    }

    pub struct OffsetCommitResponse {
        throttle_time_ms: i32 [since 3],
        topics: Vec<OffsetCommitTopicResponse>,
    }

    pub struct OffsetCommitTopicResponse {
        name: String [until 9],
        topic_id: Uuid [since 10],
        partitions: Vec<PartitionError>,
    }

    #[derive(Copy)]
    pub struct PartitionError {
        partition_index: i32,
        error_code: ErrorCode,
    }

    pub struct TxnOffsetCommitRequest {
        transactional_id: String,
        group_id: String,
        producer_id: ProducerId = ProducerId(-1),
        producer_epoch: ProducerEpoch = ProducerEpoch(-1),
        /// -1 = the client is no member.
        generation_id_or_member_epoch: i32 [since 3] = -1,
        member_id: String [since 3],
        group_instance_id: Option<String> [since 3],
        topics: Vec<OffsetCommitTopic> as InTransaction,
    }

    pub struct TxnOffsetCommitResponse {
        throttle_time_ms: i32,
        topics: Vec<OffsetCommitTopicResponse> as InTransaction,
    }

    pub struct OffsetFetchGroup {
        group_id: String,
        /// Consumer groups only.
        member_id: Option<String> [since 9],
        /// -1 = not a member.
        member_epoch: i32 [since 9] = -1,
        /// `None` = all topics the group has offsets for (since v2).
        topics: Option<Vec<OffsetFetchTopic>>,
    }

    pub struct OffsetFetchTopic {
        name: String [until 9],
        topic_id: Uuid [since 10],
        partition_indexes: Vec<i32>,
    }

    pub struct OffsetFetchGroupResponse {
        group_id: String,
        topics: Vec<OffsetFetchTopicResponse>,
        error_code: ErrorCode,
    }

    pub struct OffsetFetchTopicResponse {
        name: String [until 9],
        topic_id: Uuid [since 10],
        partitions: Vec<OffsetFetchPartitionResponse>,
    }

    pub struct OffsetFetchPartitionResponse {
        partition_index: i32,
        /// -1 = none.
        committed_offset: Offset = Offset::NONE,
        /// -1 = unknown.
        committed_leader_epoch: LeaderEpoch [since 5] = LeaderEpoch::NONE,
        metadata: Option<String> = Some(String::new()),
        error_code: ErrorCode,
    }
    tagged {
        /// See [`OffsetCommitPartition::failover_offset`].
        10_000 failover_offset: Offset [since 6] = Offset::NONE,
        10_001 is_ahead: bool [since 6],
    }

    pub struct OffsetDeleteRequest {
        group_id: String,
        topics: Vec<OffsetDeleteTopic>,
    }

    pub struct OffsetDeleteTopic {
        name: String,
        /// Kafka declares structs with this one field. In the classic encoding they have the same bytes.
        partition_indexes: Vec<i32>,
    }

    pub struct OffsetDeleteResponse {
        error_code: ErrorCode,
        throttle_time_ms: i32,
        topics: Vec<OffsetDeleteTopicResponse>,
    }

    pub struct OffsetDeleteTopicResponse {
        name: String,
        partitions: Vec<PartitionError>,
    }
}

/// The layout in TxnOffsetCommit, which got the fields of OffsetCommit in other versions.
struct InTransaction;

crate::layouts! {
    impl<InTransaction> for OffsetCommitTopic { name [until 5], topic_id [since 6], partitions as InTransaction }
    impl<InTransaction> for OffsetCommitPartition {
        partition_index, committed_offset, committed_leader_epoch [since 2], committed_metadata
    }
    impl<InTransaction> for OffsetCommitTopicResponse { name [until 5], topic_id [since 6], partitions }
}

impl OffsetCommitPartition {
    /// The `expected_offset` of an unconditional commit.
    const ANY_OFFSET: Offset = Offset(-2);

    pub fn is_conditional(&self) -> bool {
        self.expected_offset != Self::ANY_OFFSET
    }
}

impl OffsetFetchGroupResponse {
    /// librdkafka before 2.2 misreads all that follows a tagged field that it does not know.
    pub fn remove_private_tags(&mut self) {
        for partition in self.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            (partition.failover_offset, partition.is_ahead) = (Offset::NONE, false);
        }
    }
}

/// The first version of OffsetFetch with several groups. Older messages have the fields of one group in place of the
/// list. The two types hide that from their users, which a declaration cannot do.
const GROUPS_SINCE: i16 = 8;

#[derive(Debug, Clone, Default, PartialEq)]
pub struct OffsetFetchRequest {
    /// Exactly one up to v7.
    pub groups: Vec<OffsetFetchGroup>,
    /// Answer with an error while transactions have pending offsets (since v7).
    pub require_stable: bool,
}

/// Up to v7 only the first group is written. Since v2 it has an error code; in v1 the handler must put the error into
/// each partition.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OffsetFetchResponse {
    pub throttle_time_ms: i32,
    pub groups: Vec<OffsetFetchGroupResponse>,
}

impl Value for OffsetFetchRequest {
    const KIND: Kind = Kind::Struct(&[
        Field::of::<Plain, String>("group_id").until(GROUPS_SINCE - 1),
        Field::of::<Plain, Vec<OffsetFetchTopic>>("topics")
            .until(GROUPS_SINCE - 1)
            .null_since(2),
        Field::of::<Plain, Vec<OffsetFetchGroup>>("groups").since(GROUPS_SINCE),
        Field::of::<Plain, bool>("require_stable").since(7),
    ]);

    fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError> {
        let groups = match version {
            GROUPS_SINCE.. => reader.value(version)?,
            _ => vec![OffsetFetchGroup {
                group_id: reader.value(version)?,
                topics: if version >= 2 {
                    reader.value(version)?
                } else {
                    Some(reader.value(version)?)
                },
                ..OffsetFetchGroup::default()
            }],
        };
        let require_stable = version >= 7 && reader.bool()?;
        reader.end_struct()?;
        Ok(OffsetFetchRequest {
            groups,
            require_stable,
        })
    }

    fn write(&self, out: &mut Writer, version: i16) {
        if version >= GROUPS_SINCE {
            out.value(&self.groups, version);
        } else {
            let group = self.groups.first();
            out.string(group.map_or("", |group| &group.group_id));
            match group.and_then(|group| group.topics.as_ref()) {
                Some(topics) => out.value(topics, version),
                None => out.length((version < 2).then_some(0)),
            }
        }
        if version >= 7 {
            out.bool(self.require_stable);
        }
        out.end_struct();
    }
}

impl Value for OffsetFetchResponse {
    const KIND: Kind = Kind::Struct(&[
        Field::of::<Plain, i32>("throttle_time_ms").since(3),
        Field::of::<Plain, Vec<OffsetFetchTopicResponse>>("topics").until(GROUPS_SINCE - 1),
        Field::of::<Plain, i16>("error_code")
            .since(2)
            .until(GROUPS_SINCE - 1),
        Field::of::<Plain, Vec<OffsetFetchGroupResponse>>("groups").since(GROUPS_SINCE),
    ]);

    fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError> {
        let throttle_time_ms = if version >= 3 { reader.i32()? } else { 0 };
        let groups = match version {
            GROUPS_SINCE.. => reader.value(version)?,
            _ => vec![OffsetFetchGroupResponse {
                group_id: String::new(),
                topics: reader.value(version)?,
                error_code: if version >= 2 {
                    reader.value(version)?
                } else {
                    ErrorCode::None
                },
            }],
        };
        reader.end_struct()?;
        Ok(OffsetFetchResponse {
            throttle_time_ms,
            groups,
        })
    }

    fn write(&self, out: &mut Writer, version: i16) {
        if version >= 3 {
            out.i32(self.throttle_time_ms);
        }
        if version >= GROUPS_SINCE {
            out.value(&self.groups, version);
        } else {
            let none = OffsetFetchGroupResponse::default();
            let group = self.groups.first().unwrap_or(&none);
            out.value(&group.topics, version);
            if version >= 2 {
                out.value(&group.error_code, version);
            }
        }
        out.end_struct();
    }
}
