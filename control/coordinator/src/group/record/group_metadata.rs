//! The record of a group's generation: value versions 0 to 4.

use bytes::Bytes;
use types::Timestamp;

use super::OrNone;
use crate::codec::{RecordError, Versions};

const VERSIONS: Versions = Versions {
    record: "GroupMetadataValue",
    newest: 4,
    flexible_since: 4,
};

wire::structures! {
    #[derive(Eq)]
    pub struct GroupMetadataValue {
        protocol_type: String,
        generation: i32,
        protocol: Option<String>,
        leader: Option<String>,
        /// When the group entered its state.
        current_state_timestamp: Option<Timestamp> as OrNone [since 2],
        members: Vec<MemberMetadata>,
    }

    #[derive(Eq)]
    pub struct MemberMetadata {
        member_id: String,
        group_instance_id: Option<String> [since 3],
        client_id: String,
        client_host: String,
        /// -1: the session timeout applies.
        rebalance_timeout: i32 [since 1] = -1,
        session_timeout: i32,
        subscription: Bytes,
        assignment: Bytes,
    }
}

impl GroupMetadataValue {
    /// The version that Kafka 4.3 writes: the newest without tagged fields.
    pub(super) const WRITTEN_VERSION: i16 = 3;

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        VERSIONS.decode(bytes)
    }

    pub(super) fn encode(&self, version: i16) -> Bytes {
        VERSIONS.encode(self, version)
    }
}
