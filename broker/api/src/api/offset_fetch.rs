//! OffsetFetch: the committed offsets of groups.

use std::rc::Rc;

use net::messages::{
    OffsetFetchGroup, OffsetFetchGroupResponse, OffsetFetchPartitionResponse, OffsetFetchRequest,
    OffsetFetchResponse, OffsetFetchTopic, OffsetFetchTopicResponse,
};
use shard::coordinators::groups;
use shard::{Shard, TimeSlice};
use types::{AclOperation, ErrorCode, ResourceType};

use super::Api;
use crate::handling::{locate, older_clients};
use crate::request::{Call, Outcome};

pub static API: Api = Api::new(9, "OffsetFetch", (1, 10), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Describe, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

const TOPIC_ID_SINCE: i16 = 10;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: OffsetFetchRequest = call.decode()?;
    let mut groups = Vec::with_capacity(request.groups.len());
    let mut slice = TimeSlice::begin();
    for group in request.groups {
        slice.pause_if_over().await;
        groups.push(fetch(&shard, &call, group, request.require_stable).await);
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
    let mut response = response_to(&group, answer, call.version());
    let image = shard.image();
    response.topics.retain_mut(|topic| {
        if topic.topic_id.is_nil() {
            topic.topic_id = image.topic_id(&topic.name).unwrap_or_default();
        }
        let is_visible = group.topics.is_some() || call.context.may_see(ResourceType::Topic, &topic.name);
        // The newer versions name topics by id. Deleted topics have none, so they are omitted.
        is_visible && (call.version() < TOPIC_ID_SINCE || !topic.topic_id.is_nil())
    });
    response.topics.extend(unknown);
    if !call.context.connection.is_ringlog() {
        response.remove_private_tags();
    }
    response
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
    if version < 2 && !code.is_ok() {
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
