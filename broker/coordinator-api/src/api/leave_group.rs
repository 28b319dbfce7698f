//! LeaveGroup: members leave before their session expires.

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use net::messages::{LeaveGroupRequest, LeaveGroupResponse, MemberIdentity};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

pub static API: Api = Api::new(13, "LeaveGroup", (0, 5), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Read, ResourceType::Group)]);

const MEMBER_LIST_SINCE: i16 = 3;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let mut request: LeaveGroupRequest = call.decode()?;
    if call.version() < MEMBER_LIST_SINCE {
        request.members.push(MemberIdentity {
            member_id: std::mem::take(&mut request.member_id),
            ..Default::default()
        });
    }
    let left = groups::ask(&shard, &call.context, request).await;
    let mut response = left.unwrap_or_else(LeaveGroupResponse::refused);
    response.error_code = response.top_level_error(call.version());
    call.reply(&response)
}
