//! ShareGroupHeartbeat: a member of a share group joins, stays and leaves (KIP-932).

use std::rc::Rc;

use coordinator::group::{
    ConsumerGroupHeartbeatResponse as Answer, Request, Response, ShareGroupHeartbeatRequest as Heartbeat,
};
use kafka_protocol::messages::ShareGroupHeartbeatRequest;
use shard::Shard;
use shard::coordinators::{groups, share_states};
use types::{AclOperation, ResourceType};

use super::Api;
use crate::handling::{assigned_member, share_version};
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(76, "ShareGroupHeartbeat", (1, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ShareGroupHeartbeatRequest = call.decode()?;
    let answer = match asked(&shard, &call, request) {
        Ok(heartbeat) => {
            share_states::create_topic(&shard).await;
            let group_id = heartbeat.group_id.clone();
            let request = Request::ShareGroupHeartbeat(heartbeat);
            match groups::ask(&shard, &call.context, &group_id, request).await {
                Ok(Response::ShareGroupHeartbeat(answer)) => answer,
                Ok(other) => return Err(Hangup::unexpected_response(&other)),
                Err(code) => Answer::refused(code, None),
            }
        }
        Err(refused) => refused,
    };
    assigned_member::reply(&call, answer)
}

fn asked(shard: &Shard, call: &Call, request: ShareGroupHeartbeatRequest) -> Result<Heartbeat, Answer> {
    let image = shard.image();
    share_version::check(shard)
        .map_err(|code| Answer::refused(code, Some(share_version::DISABLED.to_owned())))?;
    let group_id = request.group_id.to_string();
    let names = assigned_member::subscribed(call, &group_id, request.subscribed_topic_names)?;
    Ok(Heartbeat {
        settings: groups::share_settings(shard, &image, &group_id).membership,
        group_id,
        member_id: request.member_id.to_string(),
        member_epoch: request.member_epoch,
        rack_id: request.rack_id.map(|id| id.to_string()),
        subscribed_topic_names: names,
    })
}
