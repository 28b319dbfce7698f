//! ListGroups: the groups that this broker coordinates, filtered by state and type.

use std::rc::Rc;

use coordinator::group::{ListGroupsRequest as List, Request, Response};
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::{GroupId, ListGroupsRequest, ListGroupsResponse};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

use super::Api;
use crate::handling::reply::text;
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(16, "ListGroups", (0, 5), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Group)])
.or_on_cluster(AclOperation::Describe);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ListGroupsRequest = call.decode()?;
    let list = List {
        states_filter: request
            .states_filter
            .iter()
            .map(|state| state.to_string())
            .collect(),
        types_filter: request.types_filter.iter().map(|kind| kind.to_string()).collect(),
    };
    let mut response = ListGroupsResponse::default();
    for answer in groups::ask_all(&shard, &call.context, Request::ListGroups(list)).await? {
        match answer {
            Ok(Response::ListGroups(part)) => {
                if !part.error_code.is_ok() {
                    response.error_code = part.error_code.code();
                }
                let visible = part.groups.into_iter();
                let visible =
                    visible.filter(|group| call.context.may_see(ResourceType::Group, &group.group_id));
                response.groups.extend(visible.map(|group| {
                    ListedGroup::default()
                        .with_group_id(GroupId(text(group.group_id)))
                        .with_protocol_type(text(group.protocol_type))
                        .with_group_state(text(group.group_state))
                        .with_group_type(text(group.group_type))
                }));
            }
            Ok(other) => return Err(Hangup::unexpected_response(&other)),
            Err(code) => response.error_code = code.code(),
        }
    }
    call.reply(&response)
}
