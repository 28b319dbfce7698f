//! Heartbeat: keeps a group member alive, and tells it about a rebalance.

use std::rc::Rc;

use net::messages::{HeartbeatRequest, HeartbeatResponse};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};

use super::Api;
use crate::request::{Call, Outcome};

pub static API: Api = Api::new(12, "Heartbeat", (0, 4), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Read, ResourceType::Group)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: HeartbeatRequest = call.decode()?;
    let response = match groups::ask(&shard, &call.context, request).await {
        Ok(response) => response,
        // As in Kafka: a member must not give up its assignment because the coordinator is still loading.
        Err(ErrorCode::CoordinatorLoadInProgress) => HeartbeatResponse::default(),
        Err(code) => HeartbeatResponse::refused(code),
    };
    call.reply(&response)
}
