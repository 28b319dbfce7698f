//! ConsumerGroupDescribe: state, epochs and members of consumer groups (KIP-848).

use std::rc::Rc;

use api::Api;
use api::handling::repeats;
use api::request::{Call, Outcome};
use coordinator::group::DescribeConsumerGroup;
use net::messages::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribedConsumerGroup};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};

use super::describe_groups::authorized_operations;

pub static API: Api = Api::new(69, "ConsumerGroupDescribe", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Describe, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ConsumerGroupDescribeRequest = call.decode()?;
    let mut groups = Vec::new();
    for id in repeats::bounded(request.group_ids) {
        let described = groups::ask(&shard, &call.context, DescribeConsumerGroup(id.clone())).await;
        groups.push(for_client(
            &call,
            &id,
            described,
            request.include_authorized_operations,
        ));
    }
    call.reply(&ConsumerGroupDescribeResponse {
        throttle_time_ms: 0,
        groups,
    })
}

/// The coordinator's description as the client may see it. A client that may not describe one of the topics gets no
/// members at all, as in Kafka.
pub(super) fn for_client(
    call: &Call,
    id: &str,
    described: Result<DescribedConsumerGroup, ErrorCode>,
    include_authorized_operations: bool,
) -> DescribedConsumerGroup {
    let mut group = described.unwrap_or_else(|code| DescribedConsumerGroup::refused(id, code, None));
    let members = group.members.iter();
    let topics = members.flat_map(|member| member.assignment.iter().chain(&member.target_assignment));
    if let Err(code) = call
        .context
        .authorize_topics(topics.map(|topic| &topic.topic_name))
    {
        let message = "The group has described topic(s) that the client is not authorized to describe.";
        return DescribedConsumerGroup::refused(id, code, Some(message.to_owned()));
    }
    if call.context.connection.is_ringlog() {
        // The commands of releases up to 0.5.0 would show the empty pattern as a subscription.
        for member in &mut group.members {
            member.subscribed_topic_regex.take_if(|regex| regex.is_empty());
        }
    }
    let is_asked = include_authorized_operations && group.error_code.is_ok();
    group.authorized_operations = authorized_operations(call, is_asked, id);
    group
}
