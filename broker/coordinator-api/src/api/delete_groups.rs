//! DeleteGroups: deletes empty groups and their offsets.

use std::collections::BTreeSet;
use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use audit::Change;
use coordinator::group::DeleteGroup;
use net::messages::{DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

use super::share_group_offsets;

pub static API: Api = Api::new(42, "DeleteGroups", (0, 3), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Delete, ResourceType::Group)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DeleteGroupsRequest = call.decode()?;
    let mut results = Vec::with_capacity(request.groups_names.len());
    // A second deletion would report that the deleted group does not exist.
    let mut seen = BTreeSet::new();
    for id in request
        .groups_names
        .into_iter()
        .filter(|id| seen.insert(id.clone()))
    {
        let deleted = match share_group_offsets::delete_all(&shard, &call, &id).await {
            Ok(()) => groups::ask(&shard, &call.context, DeleteGroup(id.clone())).await,
            Err(code) => Err(code),
        };
        results.push(deleted.unwrap_or_else(|code| DeletableGroupResult::refused(&id, code, None)));
    }
    for deleted in results.iter().filter(|result| result.error_code.is_ok()) {
        call.log(&Change::GroupDeleted {
            group: deleted.group_id.clone(),
        });
    }
    call.reply(&DeleteGroupsResponse {
        throttle_time_ms: 0,
        results,
    })
}
