//! DescribeGroups: state, protocol and members of classic groups.

use std::rc::Rc;

use api::Api;
use api::handling::repeats;
use api::handling::reply::OPERATIONS_NOT_ASKED;
use api::request::{Call, Outcome};
use coordinator::group::DescribeGroup;
use net::messages::{DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup};
use shard::coordinators::groups;
use shard::{Shard, TimeSlice};
use types::{AclOperation, ResourceType};

pub static API: Api = Api::new(15, "DescribeGroups", (0, 6), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Group)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeGroupsRequest = call.decode()?;
    let mut groups = Vec::new();
    let mut slice = TimeSlice::begin();
    for id in repeats::bounded(request.groups) {
        slice.pause_if_over().await;
        let described = groups::ask(&shard, &call.context, DescribeGroup(id.clone())).await;
        let mut group = described.unwrap_or_else(|code| DescribedGroup::refused(&id, code, None));
        let is_asked = request.include_authorized_operations && group.error_code.is_ok();
        group.authorized_operations = authorized_operations(&call, is_asked, &id);
        groups.push(group);
    }
    call.reply(&DescribeGroupsResponse {
        throttle_time_ms: 0,
        groups,
    })
}

/// The operations that the client may perform on a group, if it has asked.
pub(super) fn authorized_operations(call: &Call, is_asked: bool, group_id: &str) -> i32 {
    match is_asked {
        true => call.context.authorized_operations(ResourceType::Group, group_id),
        false => OPERATIONS_NOT_ASKED,
    }
}
