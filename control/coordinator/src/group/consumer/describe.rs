//! ConsumerGroupDescribe.

use types::ErrorCode;
use wire::messages::{DescribedConsumer, DescribedConsumerGroup, NamedTopicPartitions};

use super::group::ConsumerGroup;
use super::heartbeat::names;
use super::target::preferred_assignor;
use crate::Token;
use crate::group::coordinator::GroupCoordinator;
use crate::group::message::Response;
use crate::group::record::{GroupKind, TopicPartitions};

pub(in crate::group) fn describe(coordinator: &mut GroupCoordinator, token: Token, id: &str) {
    let group = match coordinator.modern.get(id) {
        Some(group) if !group.is_dead && group.state.kind == GroupKind::Consumer => {
            described(coordinator, &group.state)
        }
        _ => {
            let message = coordinator.not_found(id, "consumer");
            DescribedConsumerGroup::refused(id, ErrorCode::GroupIdNotFound, Some(message))
        }
    };
    coordinator
        .out
        .respond(token, Response::ConsumerGroupDescribe(group));
}

pub(in crate::group) fn described(
    coordinator: &GroupCoordinator,
    group: &ConsumerGroup,
) -> DescribedConsumerGroup {
    let image = &coordinator.cluster.image;
    let named = |partitions: TopicPartitions| -> Vec<NamedTopicPartitions> {
        let topics = partitions.into_iter().filter_map(|(topic_id, partitions)| {
            Some(NamedTopicPartitions {
                topic_id,
                topic_name: image.topic(topic_id)?.name.to_string(),
                partitions: partitions.into_iter().collect(),
            })
        });
        topics.collect()
    };
    let members = group.members().iter().map(|(id, member)| {
        let current = group.current(id);
        // The member reads a revoked partition until it confirms the revocation.
        let mut owned = names(&current);
        for (topic, partitions) in &current.pending_revocation {
            owned
                .entry(*topic)
                .or_default()
                .extend(partitions.keys().copied());
        }
        DescribedConsumer {
            member_id: id.to_string(),
            instance_id: member.instance_id.clone(),
            rack_id: member.rack_id.clone(),
            member_epoch: current.epoch,
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            subscribed_topic_names: member.subscribed_topic_names.iter().cloned().collect(),
            subscribed_topic_regex: Some(
                member
                    .subscribed_topic_regex
                    .as_deref()
                    .unwrap_or_default()
                    .to_owned(),
            ),
            assignment: named(owned),
            target_assignment: named(group.target(id).clone()),
            member_type: i8::from(member.classic.is_none()),
        }
    });
    DescribedConsumerGroup {
        group_id: group.id().to_string(),
        group_state: group.state().name().to_owned(),
        group_epoch: group.epoch.epoch,
        assignment_epoch: group.target_epoch.epoch,
        assignor_name: preferred_assignor(group, &coordinator.out.config.consumer_assignors)
            .name()
            .to_owned(),
        members: members.collect(),
        ..Default::default()
    }
}
