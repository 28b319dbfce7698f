//! ShareGroupHeartbeat: a member of a share group joins, stays and leaves (KIP-932).

use std::rc::Rc;

use api::Api;
use api::handling::share_version;
use api::request::{Call, Outcome};
use net::messages::{ConsumerGroupHeartbeatResponse, ShareGroupHeartbeatRequest};
use shard::Shard;
use shard::coordinators::{groups, share_states};
use types::{AclOperation, ResourceType};

use super::consumer_group_heartbeat::authorize_member;

pub static API: Api = Api::new(76, "ShareGroupHeartbeat", (1, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ShareGroupHeartbeatRequest = call.decode()?;
    let refused = ConsumerGroupHeartbeatResponse::refused;
    if let Err(code) = share_version::check(&shard) {
        return call.reply(&refused(code, Some(share_version::DISABLED.to_owned())));
    }
    if let Err(code) = authorize_member(
        &call,
        &request.group_id,
        request.subscribed_topic_names.as_deref(),
    ) {
        return call.reply(&refused(code, None));
    }
    let settings = groups::share_settings(&shard, &shard.image(), &request.group_id).membership;
    share_states::create_topic(&shard).await;
    let answer = groups::ask(&shard, &call.context, (request, settings)).await;
    call.reply(&answer.unwrap_or_else(|code| refused(code, None)))
}
