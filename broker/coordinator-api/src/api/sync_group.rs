//! SyncGroup: the group leader sends the assignments, and each member gets its own.

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use bytes::Bytes;
use net::connection::Wait;
use net::messages::{SyncGroupRequest, SyncGroupResponse};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

pub static API: Api = Api::new(14, "SyncGroup", (0, 5), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Read, ResourceType::Group)])
.waiting(Wait::ForOthers);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let mut request: SyncGroupRequest = call.decode()?;
    // Copied, because the group keeps them for a whole generation. A slice would keep the whole request in
    // memory.
    for part in &mut request.assignments {
        part.assignment = Bytes::copy_from_slice(&part.assignment);
    }
    let synced = groups::ask(&shard, &call.context, request).await;
    let mut response = synced.unwrap_or_else(SyncGroupResponse::refused);
    response.error_code = call.for_client(response.error_code);
    call.reply(&response)
}
