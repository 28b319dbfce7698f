//! Heartbeat: keeps a group member alive, and tells it about a rebalance.

use std::rc::Rc;

use coordinator::group::{HeartbeatRequest as Beat, Request, Response};
use kafka_protocol::messages::{HeartbeatRequest, HeartbeatResponse};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};

use super::Api;
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(12, "Heartbeat", (0, 4), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Read, ResourceType::Group)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: HeartbeatRequest = call.decode()?;
    let group_id = request.group_id.to_string();
    let beat = Beat {
        group_id: group_id.clone(),
        generation_id: request.generation_id,
        member_id: request.member_id.to_string(),
        group_instance_id: request.group_instance_id.map(|id| id.to_string()),
    };
    let code = match groups::ask(&shard, &call.context, &group_id, Request::Heartbeat(beat)).await {
        Ok(Response::Heartbeat(answer)) => answer.error_code,
        Ok(other) => return Err(Hangup::unexpected_response(&other)),
        // As in Kafka: a member must not give up its assignment because the coordinator is still loading.
        Err(ErrorCode::CoordinatorLoadInProgress) => ErrorCode::None,
        Err(code) => code,
    };
    call.reply(&HeartbeatResponse::default().with_error_code(code.code()))
}
