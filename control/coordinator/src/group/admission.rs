//! Rejects requests that need no look at their group.

use types::ErrorCode;
use wire::messages::OffsetCommitTopic;

use super::coordinator::GroupCoordinator;
use super::message::Request;
use crate::{APPEND_BYTES_MAX, AppendFailure};

/// Most uncommitted appends. It bounds the memory while the log does not commit; beyond it, clients must
/// retry. A guess: many times the requests that a coordinator's connections can have outstanding.
const APPENDS_IN_FLIGHT_MAX: usize = 65_536;

/// Most bytes of uncommitted appends up to which offsets are accepted. A guess: a few of the largest appends.
const BYTES_IN_FLIGHT_MAX: usize = 4 * APPEND_BYTES_MAX;

/// Longest name or id that a record of `__consumer_offsets` can hold, with 64 bytes to spare for additions.
const NAME_BYTES_MAX: usize = i16::MAX as usize - 64;

impl GroupCoordinator {
    pub(super) fn admit(&self, request: &Request) -> Result<(), ErrorCode> {
        self.phase.admit()?;
        let group_id = request.group_id();
        let is_valid = match request {
            // Reads and deletions create no group: they do not find one with an invalid id.
            _ if request.is_read() => true,
            Request::DeleteGroup(_) => true,
            // like Kafka, accept the empty group id of the oldest consumers here
            Request::OffsetCommit(_) => fits(group_id),
            // These check the empty id with their other fields, and answer INVALID_REQUEST.
            Request::ConsumerGroupHeartbeat(..)
            | Request::ShareGroupHeartbeat(..)
            | Request::StreamsGroupHeartbeat(..) => fits(group_id),
            _ => !group_id.is_empty() && fits(group_id),
        };
        if !is_valid {
            return Err(ErrorCode::InvalidGroupId);
        }
        if !names_fit(request) {
            return Err(ErrorCode::InvalidRequest);
        }
        if self.out.appends.len() >= APPENDS_IN_FLIGHT_MAX {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        match request {
            Request::OffsetCommit(r) => self.admit_offsets(group_id, &r.topics),
            // A repeated tombstone would delete the transaction's offset. Without it, an abort would bring the stale offset back.
            Request::TxnOffsetCommit(r)
                if r.topics
                    .iter()
                    .any(|topic| self.has_stale_offset(group_id, topic)) =>
            {
                Err(ErrorCode::CoordinatorNotAvailable)
            }
            Request::TxnOffsetCommit(r) => self.admit_offsets(group_id, &r.topics),
            _ => Ok(()),
        }
    }

    fn has_stale_offset(&self, group_id: &str, topic: &OffsetCommitTopic) -> bool {
        let mut indexes = topic.partitions.iter().map(|partition| partition.partition_index);
        indexes.any(|index| self.stale_offsets.contains(group_id, &topic.name, index))
    }

    /// Each record repeats the names of its group and topic, so a small request can stand for gigabytes of records.
    fn admit_offsets(&self, group_id: &str, topics: &[OffsetCommitTopic]) -> Result<(), ErrorCode> {
        let of_topic =
            |topic: &OffsetCommitTopic| (group_id.len() + topic.name.len()) * topic.partitions.len();
        let key_bytes: usize = topics.iter().map(of_topic).sum();
        if key_bytes > APPEND_BYTES_MAX {
            Err(AppendFailure::TooLarge.error_code())
        } else if self.out.appends.size_bytes() + key_bytes > BYTES_IN_FLIGHT_MAX {
            Err(ErrorCode::CoordinatorNotAvailable)
        } else {
            Ok(())
        }
    }
}

fn names_fit(request: &Request) -> bool {
    let fits_if_set = |name: &Option<String>| name.as_deref().is_none_or(fits);
    match request {
        Request::JoinGroup(r, _) => {
            fits(&r.member_id)
                && fits_if_set(&r.group_instance_id)
                && fits(&r.protocol_type)
                && r.protocols.iter().all(|protocol| fits(&protocol.name))
        }
        Request::OffsetCommit(r) => r.topics.iter().all(|topic| fits(&topic.name)),
        Request::TxnOffsetCommit(r) => r.topics.iter().all(|topic| fits(&topic.name)),
        Request::ConsumerGroupHeartbeat(r, ..) => {
            fits(&r.member_id) && fits_if_set(&r.instance_id) && fits_if_set(&r.subscribed_topic_regex)
        }
        Request::ShareGroupHeartbeat(r, _) => fits(&r.member_id),
        Request::StreamsGroupHeartbeat(r, _) => fits(&r.member_id) && fits_if_set(&r.instance_id),
        _ => true,
    }
}

fn fits(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX
}
