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
use crate::handling::locate;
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
        return refused(&group, code, call.version());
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
    let mut response = match groups::ask(shard, &call.context, (group.clone(), require_stable)).await {
        Ok(mut response) => {
            let image = shard.image();
            response.topics.retain_mut(|topic| {
                if topic.topic_id.is_nil() {
                    topic.topic_id = image.topic_id(&topic.name).unwrap_or_default();
                }
                let is_visible =
                    group.topics.is_some() || call.context.may_see(ResourceType::Topic, &topic.name);
                // The newer versions name topics by id. Deleted topics have none, so they are omitted.
                is_visible && (call.version() < TOPIC_ID_SINCE || !topic.topic_id.is_nil())
            });
            response
        }
        Err(code) => refused(&group, code, call.version()),
    };
    response.topics.extend(unknown);
    response
}

/// Version 1 has no field for an error of the group. The error is repeated for every partition.
fn refused(group: &OffsetFetchGroup, code: ErrorCode, version: i16) -> OffsetFetchGroupResponse {
    let mut response = OffsetFetchGroupResponse::refused(&group.group_id, code);
    if version < 2 {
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
