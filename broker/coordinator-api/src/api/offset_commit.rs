//! OffsetCommit: stores the offsets at which a group continues.

use std::collections::BTreeSet;
use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use audit::Change;
use net::messages::{
    OffsetCommitRequest, OffsetCommitResponse, OffsetCommitTopic, OffsetCommitTopicResponse,
};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

use crate::committed_offsets::CommittedOffsets;

pub static API: Api = Api::new(8, "OffsetCommit", (2, 10), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Read, ResourceType::Topic),
]);

const TOPIC_ID_SINCE: i16 = 10;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let mut request: OffsetCommitRequest = call.decode()?;
    let reply = |topics| {
        call.reply(&OffsetCommitResponse {
            throttle_time_ms: 0,
            topics,
        })
    };
    if let Err(code) = call.context.authorize(ResourceType::Group, &request.group_id) {
        return reply(CommittedOffsets::refuse_all(&request.topics, code));
    }
    let offsets = CommittedOffsets::locate(&call.context, &shard.image(), request.topics, TOPIC_ID_SINCE);
    if offsets.topics.is_empty() {
        return reply(offsets.answer(Ok(Vec::new())));
    }
    request.topics = offsets.topics.clone();
    let is_of_member = request.generation_id_or_member_epoch >= 0;
    let audited_group = (!is_of_member).then(|| request.group_id.clone());
    let answer = groups::ask(&shard, &call.context, request).await;
    if let (Some(group_id), Ok(answer)) = (&audited_group, &answer) {
        audit(&call, group_id, &offsets.topics, answer);
    }
    reply(offsets.answer(answer))
}

/// Reports the offsets that the coordinator has stored.
fn audit(call: &Call, group_id: &str, asked: &[OffsetCommitTopic], answer: &[OffsetCommitTopicResponse]) {
    let stored = answer.iter().flat_map(|topic| {
        let stored = topic
            .partitions
            .iter()
            .filter(|partition| partition.error_code.is_ok());
        stored.map(move |partition| (topic.name.as_str(), partition.partition_index))
    });
    if stored.clone().next().is_none() {
        return;
    }
    audit::committed_without_member(&call.context.requester(), group_id, || {
        let stored: BTreeSet<(&str, i32)> = stored.collect();
        let offsets = asked.iter().flat_map(|topic| {
            let partitions = topic.partitions.iter();
            partitions.map(move |partition| {
                (
                    topic.name.as_str(),
                    partition.partition_index,
                    partition.committed_offset.0,
                )
            })
        });
        Change::listed_offsets(offsets.filter(|(topic, index, _)| stored.contains(&(*topic, *index))))
    });
}
