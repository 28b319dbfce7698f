//! ConsumerGroupHeartbeat: a member of a consumer group joins, stays, gets partitions and leaves (KIP-848).

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use metadata::controller::serves_consumer_groups;
use net::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};
use uuid::Uuid;

pub static API: Api = Api::new(68, "ConsumerGroupHeartbeat", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ConsumerGroupHeartbeatRequest = call.decode()?;
    let refused = ConsumerGroupHeartbeatResponse::refused;
    let settings = {
        let image = shard.image();
        if !serves_consumer_groups(&image) {
            let message = "The cluster does not serve the consumer group protocol: the level of its feature group.version is 0.";
            return call.reply(&refused(ErrorCode::UnsupportedVersion, Some(message.to_owned())));
        }
        if let Err(code) = authorize_member(
            &call,
            &request.group_id,
            request.subscribed_topic_names.as_deref(),
        ) {
            return call.reply(&refused(code, None));
        }
        groups::consumer_settings(&shard, &image, &request.group_id)
    };
    let member_uuid = Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64());
    let answer = groups::ask(&shard, &call.context, (request, settings, member_uuid)).await;
    call.reply(&answer.unwrap_or_else(|code| refused(code, None)))
}

/// A member must be authorized for its group first, and then for each topic to which it subscribes by name.
pub(super) fn authorize_member(
    call: &Call,
    group_id: &str,
    topics: Option<&[String]>,
) -> Result<(), ErrorCode> {
    call.context.authorize(ResourceType::Group, group_id)?;
    call.context.authorize_topics(topics.unwrap_or_default())
}
