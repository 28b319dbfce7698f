//! OffsetCommit: stores the offsets at which a group continues.

use std::collections::BTreeSet;
use std::rc::Rc;

use coordinator::group::{
    OffsetCommitRequest as Commit, OffsetCommitResponse as Answer, OffsetCommitTopic, Request, Response,
};
use net::messages::{OffsetCommitRequest, OffsetCommitResponse};
use node::audit::Change;
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

use super::Api;
use crate::handling::committed_offsets::CommittedOffsets;
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(8, "OffsetCommit", (2, 10), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Read, ResourceType::Topic),
]);

const TOPIC_ID_SINCE: i16 = 10;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: OffsetCommitRequest = call.decode()?;
    let group_id = request.group_id.to_string();
    if let Err(code) = call.context.authorize(ResourceType::Group, &group_id) {
        return call.reply(&OffsetCommitResponse {
            topics: CommittedOffsets::refuse_all(&request.topics, code),
            ..Default::default()
        });
    }
    let is_of_member = request.generation_id_or_member_epoch >= 0;
    let offsets = CommittedOffsets::locate(&call.context, &shard.image(), request.topics, TOPIC_ID_SINCE);
    let answer = if offsets.topics.is_empty() {
        Ok(Answer::default())
    } else {
        let commit = Commit {
            group_id: group_id.clone(),
            generation_id: request.generation_id_or_member_epoch,
            member_id: request.member_id.to_string(),
            group_instance_id: request.group_instance_id.map(|id| id.to_string()),
            retention_time_ms: request.retention_time_ms,
            topics: offsets.topics.clone(),
        };
        match groups::ask(&shard, &call.context, &group_id, Request::OffsetCommit(commit)).await {
            Ok(Response::OffsetCommit(answer)) => Ok(answer),
            Ok(other) => return Err(Hangup::unexpected_response(&other)),
            Err(code) => Err(code),
        }
    };
    if !is_of_member && let Ok(answer) = &answer {
        audit(&call, &group_id, &offsets.topics, answer);
    }
    call.reply(&OffsetCommitResponse {
        topics: offsets.answer(answer),
        ..Default::default()
    })
}

/// Reports the offsets that the coordinator has stored.
fn audit(call: &Call, group_id: &str, asked: &[OffsetCommitTopic], answer: &Answer) {
    let stored = answer.topics.iter().flat_map(|topic| {
        let stored = topic
            .partitions
            .iter()
            .filter(|partition| partition.error_code.is_ok());
        stored.map(move |partition| (topic.name.as_str(), partition.partition_index))
    });
    if stored.clone().next().is_none() {
        return;
    }
    call.context.requester().committed_without_member(group_id, || {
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
