//! StreamsGroupDescribe: topology, members and tasks of Kafka Streams applications (KIP-1071).

use std::rc::Rc;

use api::Api;
use api::handling::repeats;
use api::request::{Call, Outcome};
use coordinator::group::DescribeStreamsGroup;
use net::messages::{
    DescribedStreamsGroup, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, Topology,
};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

use super::describe_groups::authorized_operations;

pub static API: Api = Api::new(89, "StreamsGroupDescribe", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Describe, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

const ASSIGNOR: &str = "sticky";
/// The status of a broker without a plug-in that stores descriptions of topologies (KIP-1331).
const DESCRIPTION_NOT_STORED: i8 = 1;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: StreamsGroupDescribeRequest = call.decode()?;
    let mut groups = Vec::new();
    for group_id in repeats::bounded(request.group_ids) {
        let group = match groups::ask(&shard, &call.context, DescribeStreamsGroup(group_id.clone())).await {
            Ok(group) => visible(&call, *group),
            Err(code) => DescribedStreamsGroup::refused(&group_id, code, None),
        };
        let is_found = group.error_code.is_ok();
        let is_asked = request.include_authorized_operations && is_found;
        groups.push(DescribedStreamsGroup {
            authorized_operations: authorized_operations(&call, is_asked, &group.group_id),
            assignor_name: is_found.then(|| ASSIGNOR.to_owned()),
            topology_description_status: match is_found && request.include_topology_description {
                true => DESCRIPTION_NOT_STORED,
                false => 0,
            },
            ..group
        });
    }
    call.reply(&StreamsGroupDescribeResponse {
        throttle_time_ms: 0,
        groups,
    })
}

/// A client that may not describe one of the topics gets neither topology nor members, as in Kafka.
fn visible(call: &Call, group: DescribedStreamsGroup) -> DescribedStreamsGroup {
    let topics = group.topology.iter().flat_map(Topology::topics);
    match call.context.authorize_topics(topics) {
        Ok(()) => group,
        Err(code) => {
            let message = "The described group uses topics that the client is not authorized to describe.";
            DescribedStreamsGroup::refused(&group.group_id, code, Some(message.to_owned()))
        }
    }
}
