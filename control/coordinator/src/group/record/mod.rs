//! Records of `__consumer_offsets`, as Kafka writes and reads them.
//!
//! ```text
//! key    int16 kind-and-version, then the fields         0, 1: offset commit    2: classic group    3 to 8, 16: consumer group    10 to 15: share group    17 to 23: streams group
//! value  int16 version, then the fields                  no value: a tombstone
//! ```
//! Kinds of other group protocols become [`Record::Unknown`]: the coordinator must ignore them
//! without an error. It also skips unknown tagged fields, as KIP-915 requires.

mod consumer_group;
mod group_metadata;
mod offset_commit;
mod partitions;
mod share_group;
mod streams_group;

pub use consumer_group::{
    ClassicMember, ConsumerGroupRecord, ConsumerMember, CurrentAssignment, GroupEpoch, GroupKind,
    MemberState, ResolvedPattern, TargetEpoch,
};
pub use group_metadata::{GroupMetadataValue, MemberMetadata};
pub use offset_commit::{OffsetCommitKey, OffsetCommitValue};
pub use partitions::{AssignedPartitions, TopicPartitions};
pub use share_group::SharePartitions;
pub use streams_group::StreamsMember;
pub use wire::messages::{CopartitionGroup, StreamsTopic, Subtopology, Topology};

use std::sync::Arc;

use types::Timestamp;
use wire::{Plain, Reader};

use self::consumer_group::Consumer;
use self::share_group::Share;
use self::streams_group::Streams;
use crate::codec::{self, RecordError, Versions};
use crate::coordinator::EncodedRecord;

const OFFSET_COMMIT_KEY_LEGACY: i16 = 0;
const OFFSET_COMMIT_KEY: i16 = 1;
const GROUP_METADATA_KEY: i16 = 2;

/// A decoded record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// A committed offset. `None` deletes it.
    OffsetCommit {
        key: OffsetCommitKey,
        value: Option<OffsetCommitValue>,
    },
    /// A generation of a classic group. `None` deletes the group.
    GroupMetadata {
        group: String,
        value: Option<GroupMetadataValue>,
    },
    /// A part of a group whose members the coordinator assigns.
    ConsumerGroup {
        kind: GroupKind,
        group: Arc<str>,
        record: ConsumerGroupRecord,
    },
    /// A kind this coordinator does not serve.
    Unknown { kind: i16 },
}

impl Record {
    /// Decodes a record of the log. Fails if the record is damaged or newer than this version.
    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Record, RecordError> {
        let (kind, mut key) = codec::open(key)?;
        match kind {
            OFFSET_COMMIT_KEY_LEGACY | OFFSET_COMMIT_KEY => Ok(Record::OffsetCommit {
                key: codec::read(&mut key, "key", 0)?,
                value: value.map(OffsetCommitValue::decode).transpose()?,
            }),
            GROUP_METADATA_KEY => Ok(Record::GroupMetadata {
                group: codec::read(&mut key, "group", 0)?,
                value: value.map(GroupMetadataValue::decode).transpose()?,
            }),
            _ => decode_assigned(kind, &mut key, value),
        }
    }

    /// The bytes that Kafka 4.3 would write. `None` for [`Record::Unknown`], which is never written.
    pub fn encode(&self) -> Option<EncodedRecord> {
        match self {
            Record::OffsetCommit { key, value } => Some(EncodedRecord {
                key: codec::classic(OFFSET_COMMIT_KEY, |out| out.value(key, 0)),
                value: value.as_ref().map(|v| v.encode(v.written_version())),
            }),
            Record::GroupMetadata { group, value } => Some(EncodedRecord {
                key: codec::classic(GROUP_METADATA_KEY, |out| out.string(group)),
                value: value
                    .as_ref()
                    .map(|v| v.encode(GroupMetadataValue::WRITTEN_VERSION)),
            }),
            Record::ConsumerGroup { kind, group, record } => encode_assigned(*kind, group, record),
            Record::Unknown { .. } => None,
        }
    }
}

/// The records of groups whose members the coordinator assigns. A row has the kind of the key, the kind of group, the
/// record with the part of its key after the group, and the layout of its value.
macro_rules! assigned {
    ($($kind:literal $group:ident $record:ident $(($part:ident))? as $layout:ident,)*) => {
        const ASSIGNED: Versions = Versions::first("consumer group");

        fn decode_assigned(kind: i16, key: &mut Reader<'_>, value: Option<&[u8]>) -> Result<Record, RecordError> {
            Ok(match kind {
                $($kind => Record::ConsumerGroup {
                    kind: GroupKind::$group,
                    group: codec::read(key, "group", 0)?,
                    record: ConsumerGroupRecord::$record(
                        $(codec::read(key, stringify!($part), 0)?,)?
                        value.map(|bytes| ASSIGNED.decode::<$layout, _>(bytes)).transpose()?,
                    ),
                },)*
                _ => Record::Unknown { kind },
            })
        }

        /// `None`: this kind of group has no such record.
        fn encode_assigned(kind: GroupKind, group: &str, record: &ConsumerGroupRecord) -> Option<EncodedRecord> {
            match (kind, record) {
                $((GroupKind::$group, ConsumerGroupRecord::$record($($part,)? value)) => Some(EncodedRecord {
                    key: codec::classic($kind, |out| {
                        out.string(group);
                        $(out.string($part);)?
                    }),
                    value: value.as_ref().map(|value| ASSIGNED.encode::<$layout, _>(value, 0)),
                }),)*
                _ => None,
            }
        }
    };
}

assigned! {
    3 Consumer Group as Consumer,
    5 Consumer Member(member_id) as Consumer,
    6 Consumer TargetEpoch as Plain,
    7 Consumer Target(member_id) as Consumer,
    8 Consumer Current(member_id) as Consumer,
    10 Share Member(member_id) as Share,
    11 Share Group as Share,
    12 Share TargetEpoch as Plain,
    13 Share Target(member_id) as Consumer,
    14 Share Current(member_id) as Share,
    15 Share SharePartitions as Share,
    16 Consumer Pattern(pattern) as Plain,
    17 Streams Group as Streams,
    19 Streams Member(member_id) as Streams,
    20 Streams TargetEpoch as Plain,
    21 Streams Target(member_id) as Streams,
    22 Streams Current(member_id) as Streams,
    23 Streams Topology as Plain,
}

/// The layout of an optional value that cannot be null: -1 stands for no time, and zeros for no id.
struct OrNone;

wire::convert! {
    impl OrNone for Option<Timestamp> as Timestamp {
        read: |at| Some(at).filter(|at| *at != Timestamp::NONE),
        write: |at| at.unwrap_or(Timestamp::NONE),
    }
}

#[cfg(test)]
mod tests;
