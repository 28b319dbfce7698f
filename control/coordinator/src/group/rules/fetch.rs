//! OffsetFetch: returns the committed offsets of a group.

use uuid::Uuid;

use super::mirrored::is_withheld;
use crate::Token;
use crate::group::consumer::offsets;
use crate::group::coordinator::GroupCoordinator;
use crate::group::group::GroupState;
use crate::group::message::Response;
use crate::group::offsets::Committed;
use types::ErrorCode;
use wire::messages::{
    OffsetFetchGroup, OffsetFetchGroupResponse, OffsetFetchPartitionResponse, OffsetFetchTopic,
    OffsetFetchTopicResponse,
};

pub(in crate::group) fn fetch(
    coordinator: &mut GroupCoordinator,
    token: Token,
    request: OffsetFetchGroup,
    require_stable: bool,
) {
    let modern = coordinator.modern.get(request.group_id.as_str());
    if let Some(group) = modern
        && let Err(error_code) =
            offsets::check_fetch(&group.state, request.member_id.as_deref(), request.member_epoch)
    {
        let answer = OffsetFetchGroupResponse::refused(&request.group_id, error_code);
        return coordinator.out.respond(token, Response::OffsetFetch(answer));
    }
    // a group that does not exist, or is being deleted, has no committed offsets
    let classic = coordinator.groups.get(request.group_id.as_str());
    let is_alive = modern.is_some_and(|group| !group.is_dead)
        || classic.is_some_and(|group| group.state() != GroupState::Dead);
    let offsets = GroupOffsets {
        coordinator,
        group: &request.group_id,
        require_stable,
    };
    let topics = match request.topics {
        Some(topics) => topics
            .into_iter()
            .map(|topic| offsets.requested_topic(topic, is_alive))
            .collect(),
        None if is_alive => offsets.all_topics(),
        None => Vec::new(),
    };
    let answer = OffsetFetchGroupResponse {
        group_id: request.group_id,
        error_code: ErrorCode::None,
        topics,
    };
    coordinator.out.respond(token, Response::OffsetFetch(answer));
}

/// The offsets of one group, as one request sees them.
struct GroupOffsets<'a> {
    coordinator: &'a GroupCoordinator,
    group: &'a str,
    require_stable: bool,
}

impl GroupOffsets<'_> {
    fn requested_topic(&self, topic: OffsetFetchTopic, is_alive: bool) -> OffsetFetchTopicResponse {
        let offsets = self.coordinator.offsets.committed();
        let partitions = topic.partition_indexes.iter().map(|&partition| {
            let committed = offsets.get(self.group, &topic.name, partition);
            let committed = committed.filter(|c| is_alive && has_topic_id(c, topic.topic_id));
            self.partition(&topic.name, partition, committed)
        });
        OffsetFetchTopicResponse {
            partitions: partitions.collect(),
            name: topic.name,
            topic_id: topic.topic_id,
        }
    }

    fn all_topics(&self) -> Vec<OffsetFetchTopicResponse> {
        let topics = self.coordinator.offsets.committed().topics_of(self.group);
        let topics = topics.map(|(name, partitions)| {
            let topic_id = partitions.values().find_map(|c| c.value.topic_id);
            let partitions = partitions
                .iter()
                .map(|(&index, committed)| self.partition(name, index, Some(committed)));
            OffsetFetchTopicResponse {
                name: name.to_owned(),
                topic_id: topic_id.unwrap_or_default(),
                partitions: partitions.collect(),
            }
        });
        topics.collect()
    }

    fn partition(
        &self,
        topic: &str,
        index: i32,
        committed: Option<&Committed>,
    ) -> OffsetFetchPartitionResponse {
        let (offsets, appends) = (&self.coordinator.offsets, &self.coordinator.out.appends);
        let committed =
            committed.filter(|_| !self.coordinator.stale_offsets.contains(self.group, topic, index));
        let mut answer = OffsetFetchPartitionResponse {
            partition_index: index,
            ..Default::default()
        };
        // A consumer that takes over a partition must not start at an offset that is about to be replaced. It
        // retries until the transaction has ended, or the record is committed.
        if self.require_stable
            && (offsets.is_in_transaction(self.group, topic, index)
                || appends.has_offset_in_flight(self.group, topic, index)
                || committed
                    .is_some_and(|committed| is_withheld(self.coordinator, self.group, topic, committed)))
        {
            answer.error_code = ErrorCode::UnstableOffsetCommit;
        } else if let Some(committed) = committed {
            answer.committed_offset = committed.value.offset;
            answer.committed_leader_epoch = committed.value.leader_epoch;
            answer.metadata = Some(committed.value.metadata.clone());
            answer.failover_offset = committed.value.failover_offset;
            answer.is_ahead = committed.value.is_ahead;
        }
        answer
    }
}

/// Whether the offset belongs to the requested topic, and not to a deleted topic of the same name. A request by name has
/// the nil id.
fn has_topic_id(committed: &Committed, requested: Uuid) -> bool {
    requested.is_nil() || committed.value.topic_id.is_none_or(|stored| stored == requested)
}
