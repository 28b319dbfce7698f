//! OffsetFetch: the committed offsets of groups.

use std::rc::Rc;

use api::Api;
use api::handling::repeats::Repeats;
use api::handling::{locate, older_clients};
use api::request::{Call, Outcome};
use metadata::controller::mirror_mark;
use net::messages::{
    OffsetFetchGroup, OffsetFetchGroupResponse, OffsetFetchPartitionResponse, OffsetFetchRequest,
    OffsetFetchResponse, OffsetFetchTopic, OffsetFetchTopicResponse,
};
use shard::coordinators::groups;
use shard::{Shard, TimeSlice};
use types::{AclOperation, ErrorCode, ResourceType};
use uuid::Uuid;

pub static API: Api = Api::new(9, "OffsetFetch", (1, 10), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Describe, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

const GROUP_ERROR_SINCE: i16 = 2;
const TOPIC_ID_SINCE: i16 = 10;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: OffsetFetchRequest = call.decode()?;
    let mut groups = Vec::new();
    let mut slice = TimeSlice::begin();
    let mut repeats = Repeats::default();
    for mut group in request.groups {
        slice.pause_if_over().await;
        if !repeats.admit(&group.group_id) {
            continue;
        }
        // The metadata of a commit is a thousand times as long as the number of its partition.
        let mut admit =
            |group: &str, topic: &str, topic_id: Uuid, index: i32| match call.version() < TOPIC_ID_SINCE {
                true => repeats.admit((group, topic, index)),
                false => repeats.admit((group, topic_id, index)),
            };
        for topic in group.topics.iter_mut().flatten() {
            let indexes = &mut topic.partition_indexes;
            indexes.retain(|index| admit(&group.group_id, &topic.name, topic.topic_id, *index));
        }
        let is_listing = group.topics.is_none();
        let mut response = fetch(&shard, &call, group, request.require_stable).await;
        // Only the response shows which partitions a listing answers.
        for topic in response.topics.iter_mut().filter(|_| is_listing) {
            let partitions = &mut topic.partitions;
            partitions.retain(|one| {
                admit(
                    &response.group_id,
                    &topic.name,
                    topic.topic_id,
                    one.partition_index,
                )
            });
        }
        groups.push(response);
    }
    call.reply(&OffsetFetchResponse {
        throttle_time_ms: 0,
        groups,
    })
}

async fn fetch(
    shard: &Rc<Shard>,
    call: &Call,
    mut group: OffsetFetchGroup,
    require_stable: bool,
) -> OffsetFetchGroupResponse {
    if let Err(code) = call.context.authorize(ResourceType::Group, &group.group_id) {
        return response_to(&group, Err(code), call.version());
    }
    let mut unknown = Vec::new();
    if let Some(topics) = &mut group.topics {
        let image = shard.image();
        topics.retain_mut(|topic| {
            let found = match call.version() < TOPIC_ID_SINCE {
                // Groups keep the offsets of deleted topics for a while.
                true => call.context.authorize(ResourceType::Topic, &topic.name),
                false => locate::by_id(&call.context, &image, topic.topic_id)
                    .map(|found| topic.name = found.name.to_string()),
            };
            unknown.extend(found.err().map(|code| without_offsets(topic, code)));
            found.is_ok()
        });
    }
    let answer = groups::ask(shard, &call.context, (group.clone(), require_stable)).await;
    let image = shard.image();
    let answer = match call.context.connection.is_ringlog() {
        true => answer,
        false => answer.and_then(|answer| {
            let is_mirror =
                |topic: &str| mirror_mark(&image, topic).is_some_and(|mark| mark.phase.is_read_only());
            withhold_uncopied(answer, &group, require_stable, is_mirror)
        }),
    };
    let mut response = response_to(&group, answer, call.version());
    response.topics.retain_mut(|topic| {
        if topic.topic_id.is_nil() {
            topic.topic_id = image.topic_id(&topic.name).unwrap_or_default();
        }
        let is_visible = group.topics.is_some() || call.context.may_see(ResourceType::Topic, &topic.name);
        // The newer versions name topics by id. Deleted topics have none, so they are omitted.
        is_visible && (call.version() < TOPIC_ID_SINCE || !topic.topic_id.is_nil())
    });
    if response.error_code.is_ok() || call.version() < GROUP_ERROR_SINCE {
        response.topics.extend(unknown);
    }
    if !call.context.connection.is_ringlog() {
        response.remove_private_tags();
    }
    response
}

/// Makes a consumer wait for an offset beyond a mirror's end, also one that joins no group or cannot ask for stable offsets. After a
/// failover it would skip the new records below that offset. Consumers name their partitions, and tools that list a group do not.
fn withhold_uncopied(
    mut answer: OffsetFetchGroupResponse,
    group: &OffsetFetchGroup,
    require_stable: bool,
    is_mirror: impl Fn(&str) -> bool,
) -> Result<OffsetFetchGroupResponse, ErrorCode> {
    for topic in answer.topics.iter_mut().filter(|_| group.topics.is_some()) {
        let ahead = topic.partitions.iter_mut().filter(|partition| partition.is_ahead);
        for partition in ahead.filter(|_| is_mirror(&topic.name)) {
            if !require_stable {
                // Such a client retries only after an error of the whole group.
                return Err(ErrorCode::CoordinatorLoadInProgress);
            }
            *partition = OffsetFetchPartitionResponse {
                partition_index: partition.partition_index,
                error_code: ErrorCode::UnstableOffsetCommit,
                ..Default::default()
            };
        }
    }
    Ok(answer)
}

/// Version 1 has no field for an error of the group. The error is repeated for every partition.
fn response_to(
    group: &OffsetFetchGroup,
    answer: Result<OffsetFetchGroupResponse, ErrorCode>,
    version: i16,
) -> OffsetFetchGroupResponse {
    let mut response = answer.unwrap_or_else(|code| OffsetFetchGroupResponse::refused(&group.group_id, code));
    let code = older_clients::translate(API.key, version, response.error_code);
    response.error_code = code;
    if version < GROUP_ERROR_SINCE && !code.is_ok() {
        let topics = group.topics.iter().flatten();
        response.topics = topics.map(|topic| without_offsets(topic, code)).collect();
    }
    response
}

fn without_offsets(topic: &OffsetFetchTopic, error_code: ErrorCode) -> OffsetFetchTopicResponse {
    let partitions = topic
        .partition_indexes
        .iter()
        .map(|&partition_index| OffsetFetchPartitionResponse {
            partition_index,
            error_code,
            ..Default::default()
        });
    OffsetFetchTopicResponse {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: partitions.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a consumer starts beyond the end of a standby and skips records, or no tool can list its group.
    #[test]
    fn only_a_listing_gets_an_offset_beyond_the_end_of_a_mirror() {
        let partitions = [false, true].map(|is_ahead| OffsetFetchPartitionResponse {
            is_ahead,
            ..Default::default()
        });
        let answer = OffsetFetchGroupResponse {
            topics: vec![OffsetFetchTopicResponse {
                partitions: partitions.to_vec(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let codes = |topics: Option<Vec<OffsetFetchTopic>>, require_stable, is_mirror| {
            let group = OffsetFetchGroup {
                topics,
                ..Default::default()
            };
            let answer = withhold_uncopied(answer.clone(), &group, require_stable, |_| is_mirror)?;
            Ok([0, 1].map(|index| answer.topics[0].partitions[index].error_code))
        };
        let (named, served) = (Some(vec![OffsetFetchTopic::default()]), [ErrorCode::None; 2]);
        assert_eq!(
            codes(named.clone(), false, true),
            Err(ErrorCode::CoordinatorLoadInProgress)
        );
        assert_eq!(
            codes(named.clone(), true, true),
            Ok([ErrorCode::None, ErrorCode::UnstableOffsetCommit])
        );
        assert_eq!(codes(named, false, false), Ok(served));
        assert_eq!(codes(None, false, true), Ok(served));
    }

    /// Breaks in production: an old consumer takes a failed request for a group without offsets, and resets its position.
    #[test]
    fn version_1_reports_an_error_of_the_group_for_each_partition() {
        let topic = OffsetFetchTopic {
            partition_indexes: vec![0, 3],
            ..Default::default()
        };
        let group = OffsetFetchGroup {
            topics: Some(vec![topic]),
            ..Default::default()
        };
        let code = ErrorCode::NotCoordinator;
        for answer in [Err(code), Ok(OffsetFetchGroupResponse::refused("", code))] {
            let partitions = &response_to(&group, answer.clone(), 1).topics[0].partitions;
            let errors = partitions.iter().map(|one| (one.partition_index, one.error_code));
            assert_eq!(errors.collect::<Vec<_>>(), [(0, code), (3, code)]);
            assert_eq!(
                response_to(&group, answer, 2),
                OffsetFetchGroupResponse::refused("", code)
            );
        }
    }
}
