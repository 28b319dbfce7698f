//! StreamsGroupDescribe.

use metadata::image::ClusterImage;
use types::ErrorCode;
use wire::messages::{DescribedStreamsGroup, DescribedStreamsMember, StreamsAssignment};

use super::task::by_role;
use super::topology::{Plan, plan};
use crate::Token;
use crate::group::consumer::describe::described;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::heartbeat::names;
use crate::group::consumer::subscription::partition_count;
use crate::group::coordinator::GroupCoordinator;
use crate::group::message::Response;
use crate::group::record::{GroupKind, TopicPartitions, Topology};

/// The state of a group by Kafka's names. An application that waits for its topics is not ready.
pub(in crate::group) fn state_name(group: &ConsumerGroup, image: &ClusterImage) -> &'static str {
    let is_blocked = group
        .topology()
        .is_some_and(|topology| matches!(plan(topology, image), Plan::Blocked(_)));
    match is_blocked && !group.members().is_empty() {
        true => "NotReady",
        false => group.state().name(),
    }
}

pub(in crate::group) fn describe(coordinator: &mut GroupCoordinator, token: Token, group_id: String) {
    let found = coordinator.modern.get(group_id.as_str());
    let group = match found.filter(|group| !group.is_dead && group.state.kind == GroupKind::Streams) {
        Some(group) => {
            let common = described(coordinator, &group.state);
            let members = common.members.into_iter().map(|consumer| {
                let member = group.state.member(&consumer.member_id);
                let streams = *member
                    .and_then(|(_, member)| member.streams.clone())
                    .unwrap_or_default();
                let (task_offsets, task_end_offsets) = group.streams.progress.described(&consumer.member_id);
                DescribedStreamsMember {
                    assignment: assignment(&names(&group.state.current(&consumer.member_id))),
                    target_assignment: assignment(group.state.target(&consumer.member_id)),
                    member_id: consumer.member_id,
                    member_epoch: consumer.member_epoch,
                    instance_id: consumer.instance_id,
                    rack_id: consumer.rack_id,
                    client_id: consumer.client_id,
                    client_host: consumer.client_host,
                    topology_epoch: streams.topology_epoch,
                    process_id: streams.process_id,
                    user_endpoint: streams.user_endpoint,
                    client_tags: streams.client_tags,
                    task_offsets,
                    task_end_offsets,
                    is_classic: false,
                }
            });
            DescribedStreamsGroup {
                group_id,
                group_state: state_name(&group.state, &coordinator.cluster.image).to_owned(),
                group_epoch: common.group_epoch,
                assignment_epoch: common.assignment_epoch,
                topology: group
                    .state
                    .topology()
                    .map(|topology| with_partition_counts(topology, &coordinator.cluster.image)),
                members: members.collect(),
                ..DescribedStreamsGroup::default()
            }
        }
        None => {
            let message = coordinator.not_found(&group_id, "streams");
            DescribedStreamsGroup::refused(&group_id, ErrorCode::GroupIdNotFound, Some(message))
        }
    };
    let answer = Response::StreamsGroupDescribe(Box::new(group));
    coordinator.out.respond(token, answer);
}

/// Once the application can run, its internal topics are described with the partition counts that the broker has derived.
fn with_partition_counts(topology: &Topology, image: &ClusterImage) -> Topology {
    let mut described = topology.clone();
    if matches!(plan(topology, image), Plan::Ready(_)) {
        for subtopology in &mut described.subtopologies {
            let repartitioned = subtopology.repartition_source_topics.iter_mut();
            for topic in repartitioned.chain(&mut subtopology.state_changelog_topics) {
                if let Some(existing) = image.topic_by_name(&topic.name) {
                    topic.partition_count = partition_count(existing);
                }
            }
        }
    }
    described
}

fn assignment(tasks: &TopicPartitions) -> StreamsAssignment {
    let [active_tasks, standby_tasks, warmup_tasks] = by_role(tasks);
    StreamsAssignment {
        active_tasks,
        standby_tasks,
        warmup_tasks,
    }
}
