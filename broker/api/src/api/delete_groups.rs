//! DeleteGroups: deletes empty groups and their offsets.

use std::rc::Rc;

use coordinator::group::{DeletableGroupResult as Deleted, DeleteGroupsRequest as Delete, Request, Response};
use net::messages::{DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse};
use node::audit::Change;
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

use super::{Api, share_group_offsets};
use crate::handling::reply::{optional, text};
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(42, "DeleteGroups", (0, 3), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Delete, ResourceType::Group)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DeleteGroupsRequest = call.decode()?;
    let mut results = Vec::with_capacity(request.groups_names.len());
    for group_id in request.0.groups_names {
        let group_id = group_id.to_string();
        if let Err(error_code) = share_group_offsets::delete_all(&shard, &call, &group_id).await? {
            results.push(Deleted {
                group_id,
                error_code,
                error_message: None,
            });
            continue;
        }
        let delete = Delete {
            groups_names: vec![group_id.clone()],
        };
        match groups::ask(&shard, &call.context, &group_id, Request::DeleteGroups(delete)).await {
            Ok(Response::DeleteGroups(answer)) => results.extend(answer.results),
            Ok(other) => return Err(Hangup::unexpected_response(&other)),
            Err(error_code) => results.push(Deleted {
                group_id,
                error_code,
                error_message: None,
            }),
        }
    }
    for deleted in results.iter().filter(|result| result.error_code.code() == 0) {
        call.log(&Change::GroupDeleted {
            group: deleted.group_id.clone(),
        });
    }
    let results = results.into_iter().map(|result| DeletableGroupResult {
        group_id: text(result.group_id),
        error_code: result.error_code.code(),
        error_message: optional(result.error_message),
    });
    call.reply(&DeleteGroupsResponse {
        results: results.collect(),
        ..Default::default()
    })
}
