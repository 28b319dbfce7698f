//! OffsetFetch: the committed offsets of groups.

use std::rc::Rc;

use coordinator::group::{OffsetFetchRequest as Fetch, OffsetFetchTopic, Request, Response};
use net::messages::{
    OffsetFetchGroup, OffsetFetchGroupResponse, OffsetFetchPartitionResponse, OffsetFetchRequest,
    OffsetFetchResponse, OffsetFetchTopicResponse,
};
use shard::coordinators::groups;
use shard::{Shard, TimeSlice};
use types::{AclOperation, ErrorCode, ResourceType};

use super::Api;
use crate::handling::locate;
use crate::handling::reply::text;
use crate::request::{Call, Hangup, Outcome};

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
        groups.push(fetch(&shard, &call, group, request.require_stable).await?);
    }
    call.reply(&OffsetFetchResponse {
        groups,
        ..Default::default()
    })
}

async fn fetch(
    shard: &Rc<Shard>,
    call: &Call,
    group: OffsetFetchGroup,
    require_stable: bool,
) -> Result<OffsetFetchGroupResponse, Hangup> {
    let version = call.version();
    let group_id = group.group_id.to_string();
    let mut response = OffsetFetchGroupResponse {
        group_id: group.group_id,
        ..OffsetFetchGroupResponse::default()
    };
    if let Err(code) = call.context.authorize(ResourceType::Group, &group_id) {
        let asked = group.topics.unwrap_or_default().into_iter();
        let asked = asked.map(|topic| OffsetFetchTopic {
            name: topic.name.to_string(),
            topic_id: None,
            partition_indexes: topic.partition_indexes,
        });
        refuse(&mut response, asked.collect(), code, version);
        return Ok(response);
    }
    let is_for_all = group.topics.is_none();
    let mut unknown = Vec::new();
    let asked = group.topics.map(|topics| {
        let image = shard.image();
        let mut known = Vec::with_capacity(topics.len());
        for topic in topics {
            let found = match version < TOPIC_ID_SINCE {
                // Groups keep the offsets of deleted topics for a while.
                true => {
                    let permitted = call.context.authorize(ResourceType::Topic, &topic.name);
                    permitted.map(|()| (topic.name.to_string(), None))
                }
                false => locate::by_id(&call.context, &image, topic.topic_id)
                    .map(|found| (found.name.to_string(), Some(topic.topic_id))),
            };
            let (name, topic_id) = match found {
                Ok(found) => found,
                Err(code) => {
                    unknown.push(OffsetFetchTopicResponse {
                        name: topic.name.clone(),
                        topic_id: topic.topic_id,
                        partitions: topic
                            .partition_indexes
                            .iter()
                            .map(|index| without_offset(*index, code.code()))
                            .collect(),
                    });
                    continue;
                }
            };
            known.push(OffsetFetchTopic {
                name,
                topic_id,
                partition_indexes: topic.partition_indexes,
            });
        }
        known
    });
    let request = Fetch {
        group_id: group_id.clone(),
        member_id: group.member_id.map(|id| id.to_string()),
        member_epoch: group.member_epoch,
        topics: asked.clone(),
        require_stable,
    };
    match groups::ask(shard, &call.context, &group_id, Request::OffsetFetch(request)).await {
        Ok(Response::OffsetFetch(answer)) => {
            response.error_code = answer.error_code.code();
            let image = shard.image();
            let may_see = |name: &str| !is_for_all || call.context.may_see(ResourceType::Topic, name);
            for topic in answer.topics.into_iter().filter(|topic| may_see(&topic.name)) {
                // These versions name topics by id. Deleted topics have none, so they are omitted.
                let topic_id = topic.topic_id.or_else(|| image.topic_id(&topic.name));
                if version >= TOPIC_ID_SINCE && topic_id.is_none() {
                    continue;
                }
                let partitions = topic
                    .partitions
                    .into_iter()
                    .map(|partition| OffsetFetchPartitionResponse {
                        partition_index: partition.partition_index,
                        committed_offset: partition.committed_offset.0,
                        committed_leader_epoch: partition.committed_leader_epoch.0,
                        metadata: Some(text(partition.metadata)),
                        error_code: partition.error_code.code(),
                    });
                response.topics.push(OffsetFetchTopicResponse {
                    name: text(topic.name),
                    topic_id: topic_id.unwrap_or_default(),
                    partitions: partitions.collect(),
                });
            }
        }
        Ok(other) => return Err(Hangup::unexpected_response(&other)),
        Err(code) => refuse(&mut response, asked.unwrap_or_default(), code, version),
    }
    response.topics.extend(unknown);
    Ok(response)
}

/// Version 1 has no field for an error of the group. The error is repeated for every partition.
fn refuse(
    response: &mut OffsetFetchGroupResponse,
    asked: Vec<OffsetFetchTopic>,
    code: ErrorCode,
    version: i16,
) {
    response.error_code = code.code();
    if version >= 2 {
        return;
    }
    response.topics.extend(asked.into_iter().map(|topic| {
        OffsetFetchTopicResponse {
            name: text(topic.name),
            topic_id: topic.topic_id.unwrap_or_default(),
            partitions: topic
                .partition_indexes
                .iter()
                .map(|index| without_offset(*index, code.code()))
                .collect(),
        }
    }));
}

fn without_offset(partition_index: i32, error_code: i16) -> OffsetFetchPartitionResponse {
    debug_assert_ne!(error_code, ErrorCode::None.code());
    OffsetFetchPartitionResponse {
        partition_index,
        metadata: Some(text("")),
        error_code,
        ..OffsetFetchPartitionResponse::default()
    }
}
