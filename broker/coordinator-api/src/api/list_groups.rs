//! ListGroups: the groups that this broker coordinates, filtered by state and type.

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use net::messages::{ListGroupsRequest, ListGroupsResponse, ListedGroup};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

pub static API: Api = Api::new(16, "ListGroups", (0, 5), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Group)])
.or_on_cluster(AclOperation::Describe);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ListGroupsRequest = call.decode()?;
    let mut response = ListGroupsResponse::default();
    for part in groups::list(&shard, &call.context, request).await? {
        let part = part.unwrap_or_else(ListGroupsResponse::refused);
        if !part.error_code.is_ok() {
            response.error_code = part.error_code;
        }
        let is_visible = |group: &ListedGroup| call.context.may_see(ResourceType::Group, &group.group_id);
        response.groups.extend(part.groups.into_iter().filter(is_visible));
    }
    call.reply(&response)
}
