//! Rejects requests that need no look at their group.

use types::ErrorCode;

use super::coordinator::GroupCoordinator;
use super::request::Request;

/// Most uncommitted appends. It bounds the memory while the log does not commit; beyond it, clients must
/// retry. A guess: many times the requests that a coordinator's connections can have outstanding.
const APPENDS_IN_FLIGHT_MAX: usize = 65_536;

/// Longest name or id that a record of `__consumer_offsets` can hold, with 64 bytes to spare for additions.
const NAME_BYTES_MAX: usize = i16::MAX as usize - 64;

impl GroupCoordinator {
    pub(super) fn admit(&self, request: &Request) -> Result<(), ErrorCode> {
        let (group_id, names): (&str, [&str; 2]) = match request {
            Request::JoinGroup(r) => (
                &r.group_id,
                [
                    &r.protocol_type,
                    r.group_instance_id.as_deref().unwrap_or_default(),
                ],
            ),
            Request::SyncGroup(r) => (&r.group_id, ["", ""]),
            Request::Heartbeat(r) => (&r.group_id, ["", ""]),
            Request::LeaveGroup(r) => (&r.group_id, ["", ""]),
            Request::OffsetDelete(r) => (&r.group_id, ["", ""]),
            Request::TxnOffsetCommit(r) => (&r.group_id, ["", ""]),
            // like Kafka, accept the empty group id of the oldest consumers here
            Request::OffsetCommit(r) if r.group_id.is_empty() => ("-", ["", ""]),
            Request::OffsetCommit(r) => (&r.group_id, ["", ""]),
            Request::ConsumerGroupHeartbeat(r) => (
                &r.group_id,
                [&r.member_id, r.instance_id.as_deref().unwrap_or_default()],
            ),
            Request::ShareGroupHeartbeat(r) => (&r.group_id, [&r.member_id, ""]),
            Request::SharePartitions(r) => (&r.group_id, ["", ""]),
            Request::StreamsGroupHeartbeat(r, _) => (
                &r.group_id,
                [&r.member_id, r.instance_id.as_deref().unwrap_or_default()],
            ),
            Request::OffsetFetch(_)
            | Request::ShareGroupDescribe { .. }
            | Request::StreamsGroupDescribe { .. }
            | Request::ConsumerGroupDescribe(_)
            | Request::DescribeGroups(_)
            | Request::ListGroups(_)
            | Request::DeleteGroups(_) => ("-", ["", ""]),
        };
        self.phase.admit()?;
        if group_id.is_empty() || group_id.len() > NAME_BYTES_MAX {
            return Err(ErrorCode::InvalidGroupId);
        }
        let topics = match request {
            Request::OffsetCommit(r) => &r.topics[..],
            Request::TxnOffsetCommit(r) => &r.topics[..],
            _ => &[],
        };
        let protocols = match request {
            Request::JoinGroup(r) => &r.protocols[..],
            _ => &[],
        };
        let other = match request {
            Request::ConsumerGroupHeartbeat(r) => r.subscribed_topic_regex.as_deref(),
            Request::JoinGroup(r) => Some(r.member_id.as_str()),
            _ => None,
        };
        let mut all_names = names
            .into_iter()
            .chain(topics.iter().map(|t| t.name.as_str()))
            .chain(protocols.iter().map(|p| p.name.as_str()))
            .chain(other);
        if all_names.any(|name| name.len() > NAME_BYTES_MAX) {
            return Err(ErrorCode::InvalidRequest);
        }
        if self.out.appends.len() >= APPENDS_IN_FLIGHT_MAX {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        Ok(())
    }
}
