//! Heartbeat: keeps a group member alive, and tells it about a rebalance.

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use net::messages::{HeartbeatRequest, HeartbeatResponse};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

pub static API: Api = Api::new(12, "Heartbeat", (0, 4), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Read, ResourceType::Group)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: HeartbeatRequest = call.decode()?;
    let answer = groups::ask(&shard, &call.context, request).await;
    let mut response = answer.unwrap_or_else(HeartbeatResponse::refused);
    response.error_code = call.for_client(response.error_code);
    call.reply(&response)
}
