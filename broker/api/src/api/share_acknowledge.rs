//! ShareAcknowledge: a member accepts, releases or rejects records, or asks for more time (KIP-932, KIP-1222).

use std::rc::Rc;

use net::messages::{
    ShareAcknowledgePartitionResponse, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
    ShareAcknowledgeTopicResponse,
};
use shard::Shard;
use shard::coordinators::groups;
use shard::shares::connections;
use shard::shares::sessions::{CLOSES, OPENS, SessionKey};
use types::{AclOperation, ErrorCode, ResourceType};

use super::Api;
use crate::handling::{share_acknowledgements, share_version};
use crate::request::{Call, Outcome};

pub static API: Api = Api::new(79, "ShareAcknowledge", (1, 2), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Read, ResourceType::Topic),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ShareAcknowledgeRequest = call.decode()?;
    let key = SessionKey::new(request.group_id.as_deref(), request.member_id.as_deref());
    let settings = groups::share_settings(&shard, &shard.image(), &key.group).records;
    let mut response = ShareAcknowledgeResponse::default();
    let epoch = request.share_session_epoch;
    let checked = share_version::check(&shard)
        .and_then(|()| call.context.authorize(ResourceType::Group, &key.group))
        .and_then(|()| share_acknowledgements::check_ids(&key))
        .and_then(|()| match epoch {
            OPENS => Err(ErrorCode::InvalidShareSessionEpoch),
            epoch => shard
                .share_sessions
                .borrow_mut()
                .advance(&key, &call.context.connection, epoch),
        });
    if let Err(code) = checked {
        response.error_code = code.code();
        return call.reply(&response);
    }
    response.acquisition_lock_timeout_ms = i32::try_from(settings.limits.lock_ms).unwrap_or(i32::MAX);
    let asked = share_acknowledgements::asked(&request.topics, request.is_renew_ack);
    let codes = share_acknowledgements::apply(&shard, &call.context, &key, settings, asked).await?;
    if epoch == CLOSES {
        let partitions = shard.share_sessions.borrow_mut().close(&key);
        let _ended = connections::end(&shard, &key, partitions).await;
    }
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            let index = partition.partition_index;
            let code = codes.get(&(topic.topic_id, index)).copied().unwrap_or_default();
            let is_moved = code == ErrorCode::NotLeaderOrFollower;
            ShareAcknowledgePartitionResponse {
                partition_index: index,
                error_code: code.code(),
                error_message: None,
                current_leader: is_moved
                    .then(|| share_acknowledgements::leader_of(&shard, topic.topic_id, index))
                    .flatten(),
            }
        });
        ShareAcknowledgeTopicResponse {
            topic_id: topic.topic_id,
            partitions: partitions.collect(),
        }
    });
    response.responses = topics.collect();
    let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    if partitions.any(|partition| partition.current_leader.is_some()) {
        response.node_endpoints = shard.cluster.node_endpoints(call.listener());
    }
    call.reply(&response)
}
