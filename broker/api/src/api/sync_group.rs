//! SyncGroup: the group leader sends the assignments, and each member gets its own.

use std::rc::Rc;

use bytes::Bytes;
use coordinator::group::{
    Request, Response, SyncGroupAssignment, SyncGroupRequest as Sync, SyncGroupResponse as Synced,
};
use kafka_protocol::messages::{SyncGroupRequest, SyncGroupResponse};
use net::connection::Wait;
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

use super::Api;
use crate::handling::reply::optional;
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(14, "SyncGroup", (0, 5), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Read, ResourceType::Group)])
.waiting(Wait::ForOthers);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: SyncGroupRequest = call.decode()?;
    let group_id = request.group_id.to_string();
    // Copied, because the group keeps them for a whole generation. A slice would keep the whole request in
    // memory.
    let assignments = request.assignments.into_iter().map(|part| SyncGroupAssignment {
        member_id: part.member_id.to_string(),
        assignment: Bytes::copy_from_slice(&part.assignment),
    });
    let sync = Sync {
        group_id: group_id.clone(),
        generation_id: request.generation_id,
        member_id: request.member_id.to_string(),
        group_instance_id: request.group_instance_id.map(|id| id.to_string()),
        protocol_type: request.protocol_type.map(|kind| kind.to_string()),
        protocol_name: request.protocol_name.map(|name| name.to_string()),
        assignments: assignments.collect(),
    };
    let synced = match groups::ask(&shard, &call.context, &group_id, Request::SyncGroup(sync)).await {
        Ok(Response::SyncGroup(synced)) => synced,
        Ok(other) => return Err(Hangup::unexpected_response(&other)),
        Err(code) => Synced::refused(code),
    };
    call.reply(
        &SyncGroupResponse::default()
            .with_error_code(synced.error_code.code())
            .with_protocol_type(optional(synced.protocol_type))
            .with_protocol_name(optional(synced.protocol_name))
            .with_assignment(synced.assignment),
    )
}
