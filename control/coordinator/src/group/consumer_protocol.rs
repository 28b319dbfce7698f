//! The messages that classic consumers put into JoinGroup and SyncGroup. The coordinator reads and writes them for
//! members of the classic protocol in a consumer group, and when a group changes its protocol.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::codec::{self, RecordError};

/// Partitions by topic name.
pub(super) type NamedPartitions = Vec<(String, Vec<i32>)>;

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(super) struct Subscription {
    pub(super) version: i16,
    pub(super) topics: BTreeSet<String>,
    pub(super) has_user_data: bool,
    /// Partitions that the member keeps while it rejoins. Members that revoke everything first have none.
    pub(super) owned: NamedPartitions,
    /// Exists since version 2, and is read only to reach the rack.
    generation: i32,
    pub(super) rack_id: Option<String>,
}

/// The layout of user data, of which the coordinator only needs to know whether there is any.
struct UserData;

wire::layouts! {
    impl for Subscription { topics, has_user_data as UserData, owned [since 1], generation [since 3], rack_id [since 3] }
}

wire::convert! {
    impl UserData for bool as Option<Bytes> { read: |data| data.is_some_and(|data| !data.is_empty()), write: |_| None }
}

/// The newest version whose fields the coordinator uses.
const SUBSCRIPTION_VERSION_MAX: i16 = 3;

impl Subscription {
    pub(super) fn decode(bytes: &[u8]) -> Result<Subscription, RecordError> {
        let (version, mut reader) = codec::open(bytes)?;
        if version < 0 {
            return Err(RecordError::Version {
                record: "consumer subscription",
                version,
            });
        }
        Ok(Subscription {
            version: version.min(SUBSCRIPTION_VERSION_MAX),
            ..codec::read(&mut reader, "subscription", version)?
        })
    }
}

/// The partitions of an assignment, and whether an assignor of the client has added data of its own.
pub(super) fn decode_assignment(bytes: &[u8]) -> Result<(NamedPartitions, bool), RecordError> {
    if bytes.is_empty() {
        return Ok((NamedPartitions::new(), false)); // the member has not had an assignment yet
    }
    let (version, mut reader) = codec::open(bytes)?;
    let (partitions, user_data): (_, Option<Bytes>) = codec::read(&mut reader, "assignment", version)?;
    Ok((partitions, user_data.is_some_and(|data| !data.is_empty())))
}

pub(super) fn encode_assignment(version: i16, partitions: &NamedPartitions) -> Bytes {
    codec::classic(version, |out| {
        out.value(partitions, version);
        out.nullable_bytes(None); // no user data
    })
}
