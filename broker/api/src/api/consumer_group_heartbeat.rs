//! ConsumerGroupHeartbeat: a member of a consumer group joins, stays, gets partitions and leaves (KIP-848).

use std::rc::Rc;

use coordinator::group::{
    ConsumerGroupHeartbeatRequest as Heartbeat, ConsumerGroupHeartbeatResponse as Answer, Request, Response,
};
use kafka_protocol::messages::ConsumerGroupHeartbeatRequest;
use metadata::controller::serves_consumer_groups;
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};
use uuid::Uuid;

use super::Api;
use crate::handling::assigned_member;
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(68, "ConsumerGroupHeartbeat", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ConsumerGroupHeartbeatRequest = call.decode()?;
    let answer = match asked(&shard, &call, request) {
        Ok(heartbeat) => {
            let group_id = heartbeat.group_id.clone();
            let request = Request::ConsumerGroupHeartbeat(heartbeat);
            match groups::ask(&shard, &call.context, &group_id, request).await {
                Ok(Response::ConsumerGroupHeartbeat(answer)) => answer,
                Ok(other) => return Err(Hangup::unexpected_response(&other)),
                Err(code) => Answer::refused(code, None),
            }
        }
        Err(refused) => refused,
    };
    assigned_member::reply(&call, answer)
}

fn asked(shard: &Shard, call: &Call, request: ConsumerGroupHeartbeatRequest) -> Result<Heartbeat, Answer> {
    let image = shard.image();
    if !serves_consumer_groups(&image) {
        let message = "The cluster does not serve the consumer group protocol: the level of its feature group.version is 0.";
        return Err(Answer::refused(
            ErrorCode::UnsupportedVersion,
            Some(message.to_owned()),
        ));
    }
    let group_id = request.group_id.to_string();
    let names = assigned_member::subscribed(call, &group_id, request.subscribed_topic_names)?;
    let owned = request.topic_partitions.map(|topics| {
        let topics = topics.into_iter();
        topics
            .map(|topic| (topic.topic_id, topic.partitions.into_iter().collect()))
            .collect()
    });
    Ok(Heartbeat {
        settings: groups::consumer_settings(shard, &image, &group_id),
        group_id,
        member_id: request.member_id.to_string(),
        member_epoch: request.member_epoch,
        instance_id: request.instance_id.map(|id| id.to_string()),
        rack_id: request.rack_id.map(|id| id.to_string()),
        rebalance_timeout_ms: request.rebalance_timeout_ms,
        subscribed_topic_names: names,
        subscribed_topic_regex: request.subscribed_topic_regex.map(|regex| regex.to_string()),
        server_assignor: request.server_assignor.map(|name| name.to_string()),
        topic_partitions: owned,
        member_uuid: Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64()),
    })
}
