//! JoinGroup: a member joins the next generation of its group.

use std::rc::Rc;

use coordinator::group::{
    JoinGroupProtocol, JoinGroupRequest as Join, JoinGroupResponse as Joined, Request, Response,
};
use kafka_protocol::messages::join_group_response::JoinGroupResponseMember;
use kafka_protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use net::connection::Wait;
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};
use uuid::Uuid;

use super::Api;
use crate::handling::reply::{optional, text};
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(11, "JoinGroup", (0, 9), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Read, ResourceType::Group)])
.waiting(Wait::ForOthers);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: JoinGroupRequest = call.decode()?;
    let group_id = request.group_id.to_string();
    let member_id = request.member_id.to_string();
    let protocols = request.protocols.into_iter();
    let join = Join {
        group_id: group_id.clone(),
        session_timeout_ms: request.session_timeout_ms,
        // Version 0 has one field for both timeouts.
        rebalance_timeout_ms: if call.version() == 0 {
            request.session_timeout_ms
        } else {
            request.rebalance_timeout_ms
        },
        member_id: member_id.clone(),
        group_instance_id: request.group_instance_id.map(|id| id.to_string()),
        protocol_type: request.protocol_type.to_string(),
        protocols: protocols
            .map(|protocol| JoinGroupProtocol {
                name: protocol.name.to_string(),
                metadata: protocol.metadata,
            })
            .collect(),
        reason: request.reason.map(|reason| reason.to_string()),
        member_uuid: Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64()),
    };
    let joined = match groups::ask(&shard, &call.context, &group_id, Request::JoinGroup(join)).await {
        Ok(Response::JoinGroup(joined)) => joined,
        Ok(other) => return Err(Hangup::unexpected_response(&other)),
        Err(code) => Joined::refused(&member_id, code),
    };
    // Up to version 6 the protocol name cannot be null on the wire.
    let protocol_name = if call.version() >= 7 {
        joined.protocol_name
    } else {
        Some(joined.protocol_name.unwrap_or_default())
    };
    let members = joined.members.into_iter().map(|member| {
        JoinGroupResponseMember::default()
            .with_member_id(text(member.member_id))
            .with_group_instance_id(optional(member.group_instance_id))
            .with_metadata(member.metadata)
    });
    call.reply(
        &JoinGroupResponse::default()
            .with_error_code(joined.error_code.code())
            .with_generation_id(joined.generation_id)
            .with_protocol_type(optional(joined.protocol_type))
            .with_protocol_name(optional(protocol_name))
            .with_leader(text(joined.leader))
            .with_skip_assignment(joined.skip_assignment)
            .with_member_id(text(joined.member_id))
            .with_members(members.collect()),
    )
}
