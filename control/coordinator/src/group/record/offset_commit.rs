//! A committed offset: key versions 0 and 1, value versions 0 to 4.

use bytes::Bytes;
use types::{LeaderEpoch, Offset, Timestamp};
use uuid::Uuid;

use super::OrNone;
use crate::codec::{RecordError, Versions};

const VERSIONS: Versions = Versions {
    record: "OffsetCommitValue",
    newest: 4,
    flexible_since: 4,
};

wire::structures! {
    #[derive(Eq, Hash, PartialOrd, Ord)]
    pub struct OffsetCommitKey {
        group: String,
        topic: String,
        partition: i32,
    }

    #[derive(Eq)]
    pub struct OffsetCommitValue {
        offset: Offset,
        leader_epoch: LeaderEpoch [since 3] = LeaderEpoch::NONE,
        metadata: String,
        commit_timestamp: Timestamp,
        /// The client set its own retention (OffsetCommit v2 to v4).
        expire_timestamp: Option<Timestamp> as OrNone [since 1, until 1],
    }
    tagged {
        0 topic_id: Option<Uuid> as OrNone [since 4],
        /// See [`wire::messages::OffsetCommitPartition::failover_offset`]. Kafka and earlier releases skip both tags.
        10_000 failover_offset: Offset [since 4] = Offset::NONE,
        10_001 is_ahead: bool [since 4],
    }
}

wire::convert! {
    impl OrNone for Option<Uuid> as Uuid {
        read: |id| Some(id).filter(|id| !id.is_nil()),
        write: |id| id.unwrap_or_default(),
    }
}

impl OffsetCommitValue {
    /// The version that Kafka 4.3 writes: the newest, but version 1 if there is an expire timestamp. Other
    /// versions cannot store it.
    pub(super) fn written_version(&self) -> i16 {
        if self.expire_timestamp.is_some() { 1 } else { 4 }
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        VERSIONS.decode(bytes)
    }

    pub(super) fn encode(&self, version: i16) -> Bytes {
        VERSIONS.encode(self, version)
    }
}
