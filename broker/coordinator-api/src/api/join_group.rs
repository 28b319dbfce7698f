//! JoinGroup: a member joins the next generation of its group.

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use net::connection::Wait;
use net::messages::{JoinGroupRequest, JoinGroupResponse};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};
use uuid::Uuid;

pub static API: Api = Api::new(11, "JoinGroup", (0, 9), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Read, ResourceType::Group)])
.waiting(Wait::ForOthers);

const NULLABLE_PROTOCOL_NAME_SINCE: i16 = 7;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: JoinGroupRequest = call.decode()?;
    let member_id = request.member_id.clone();
    let member_uuid = Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64());
    let joined = groups::ask(&shard, &call.context, (request, member_uuid)).await;
    let mut response = joined.unwrap_or_else(|code| match code {
        ErrorCode::GroupAuthorizationFailed => JoinGroupResponse::refused("", code),
        _ => JoinGroupResponse::refused(&member_id, code),
    });
    if call.version() < NULLABLE_PROTOCOL_NAME_SINCE {
        response.protocol_name.get_or_insert_default();
    }
    call.reply(&response)
}
