//! Code that the heartbeats of consumer groups and of share groups have in common.

use coordinator::group::ConsumerGroupHeartbeatResponse as Answer;
use kafka_protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use kafka_protocol::messages::{ConsumerGroupHeartbeatResponse, TopicName};
use types::ResourceType;

use super::reply::optional;
use crate::request::{Call, Outcome};

/// Topics to which a member subscribes by name. It needs permission for each, and first for the group.
pub fn subscribed(
    call: &Call,
    group_id: &str,
    names: Option<Vec<TopicName>>,
) -> Result<Option<Vec<String>>, Answer> {
    let names: Option<Vec<String>> = names.map(|names| names.iter().map(|name| name.to_string()).collect());
    let may_join = call.context.authorize(ResourceType::Group, group_id);
    let may_describe = may_join.and_then(|()| call.context.authorize_topics(names.iter().flatten()));
    may_describe.map_err(|code| Answer::refused(code, None))?;
    Ok(names)
}

/// ShareGroupHeartbeat has another response type, with the same fields and bytes.
pub fn reply(call: &Call, answer: Answer) -> Outcome {
    let assignment = answer.assignment.map(|partitions| {
        let topics = partitions.into_iter().map(|(topic_id, partitions)| {
            TopicPartitions::default()
                .with_topic_id(topic_id)
                .with_partitions(partitions.into_iter().collect())
        });
        Assignment::default().with_topic_partitions(topics.collect())
    });
    call.reply(
        &ConsumerGroupHeartbeatResponse::default()
            .with_error_code(answer.error_code.code())
            .with_error_message(optional(answer.error_message))
            .with_member_id(optional(answer.member_id))
            .with_member_epoch(answer.member_epoch)
            .with_heartbeat_interval_ms(answer.heartbeat_interval_ms)
            .with_assignment(assignment),
    )
}
