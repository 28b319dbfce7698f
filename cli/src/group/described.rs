//! Asks the coordinator of a group for its state and its members, whatever the kind of the group.

use std::collections::BTreeMap;

use client::{
    AskError, Cluster, TopicPartitions, encode_assignment, encode_subscription, refused, retry, text,
};
use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup as ConsumerGroup;
use kafka_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use kafka_protocol::messages::share_group_describe_response::DescribedGroup as ShareGroup;
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, GroupId, ShareGroupDescribeRequest,
};
use types::ErrorCode;

use super::application::{Application, streams_group};
use super::list::Type;

/// A member type of ConsumerGroupDescribe.
const CLASSIC: i8 = 0;

/// A group of any kind.
pub struct FoundGroup {
    pub kind: Type,
    pub coordinator: i32,
    /// The group in the form of a classic one.
    pub group: DescribedGroup,
    /// `None` for a classic group.
    pub assigned: Option<Assigned>,
}

impl FoundGroup {
    pub fn application(&self) -> Option<&Application> {
        self.assigned.as_ref()?.application.as_ref()
    }

    /// Whether others write the topic, if the group reads it. Kafka Streams also reads topics that it writes itself.
    pub fn is_input(&self, topic: &str) -> bool {
        self.application()
            .is_none_or(|application| application.is_input(topic))
    }
}

/// What only groups have that the coordinator assigns.
#[derive(Default)]
pub struct Assigned {
    pub group_epoch: i32,
    pub assignment_epoch: i32,
    /// By member id.
    pub members: BTreeMap<String, AssignedMember>,
    /// Only of applications of Kafka Streams.
    pub application: Option<Application>,
}

pub struct AssignedMember {
    pub epoch: i32,
    /// What the member will have when the group is stable.
    pub target: TopicPartitions,
    /// Whether the client still uses the classic protocol.
    pub is_classic: bool,
}

/// A group, and the broker that coordinates it. Older brokers describe an unknown group as `Dead`.
pub async fn described_group(cluster: &Cluster, group: &str) -> Result<FoundGroup, AskError> {
    let request = DescribeGroupsRequest::default().with_groups(vec![GroupId(text(group))]);
    retry(cluster.timeout(), async || {
        let coordinator = cluster.coordinator(group).await?;
        let answer = cluster.ask_broker(coordinator, &request).await?;
        let found = answer.groups.into_iter().next();
        let found = found.ok_or_else(|| AskError::Incomplete {
            what: "DescribeGroups",
            lacks: group.to_owned(),
        })?;
        let is_unknown =
            found.error_code == ErrorCode::GroupIdNotFound.code() || &*found.group_state == "Dead";
        if is_unknown && let Some((kind, group, assigned)) = assigned_group(cluster, coordinator, group).await
        {
            return Ok(FoundGroup {
                kind,
                coordinator,
                group,
                assigned: Some(assigned),
            });
        }
        refused(
            format!("group {group}"),
            found.error_code,
            found.error_message.as_ref(),
        )?;
        Ok(FoundGroup {
            kind: Type::Classic,
            coordinator,
            group: found,
            assigned: None,
        })
    })
    .await
}

/// The group, if the coordinator assigns its members. Older brokers do not know the requests.
async fn assigned_group(
    cluster: &Cluster,
    coordinator: i32,
    group: &str,
) -> Option<(Type, DescribedGroup, Assigned)> {
    let ids = || vec![GroupId(text(group))];
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(ids());
    if let Ok(answer) = cluster.ask_broker(coordinator, &request).await
        && let Some(found) = answer.groups.into_iter().find(|found| found.error_code == 0)
    {
        let (group, assigned) = consumer_group(found);
        return Some((Type::Consumer, group, assigned));
    }
    let request = ShareGroupDescribeRequest::default().with_group_ids(ids());
    if let Ok(answer) = cluster.ask_broker(coordinator, &request).await
        && let Some(found) = answer.groups.into_iter().find(|found| found.error_code == 0)
    {
        let (group, assigned) = share_group(found);
        return Some((Type::Share, group, assigned));
    }
    let (group, assigned) = streams_group(cluster, coordinator, group).await?;
    Some((Type::Streams, group, assigned))
}

/// KIP-848.
fn consumer_group(found: ConsumerGroup) -> (DescribedGroup, Assigned) {
    let mut assigned = Assigned {
        group_epoch: found.group_epoch,
        assignment_epoch: found.assignment_epoch,
        ..Assigned::default()
    };
    let members = found.members.into_iter().map(|member| {
        let partitions =
            |topics: Vec<kafka_protocol::messages::consumer_group_describe_response::TopicPartitions>| {
                let topics = topics.into_iter();
                topics
                    .map(|topic| (topic.topic_name.to_string(), topic.partitions))
                    .collect::<TopicPartitions>()
            };
        let details = AssignedMember {
            epoch: member.member_epoch,
            target: partitions(member.target_assignment.topic_partitions),
            is_classic: member.member_type == CLASSIC,
        };
        assigned.members.insert(member.member_id.to_string(), details);
        let names = member.subscribed_topic_names.iter().map(|name| name.to_string());
        let pattern = member.subscribed_topic_regex.iter();
        let subscribed: Vec<String> = names.chain(pattern.map(|regex| regex.to_string())).collect();
        DescribedGroupMember::default()
            .with_member_id(member.member_id)
            .with_group_instance_id(member.instance_id)
            .with_client_id(member.client_id)
            .with_client_host(member.client_host)
            .with_member_metadata(encode_subscription(&subscribed))
            .with_member_assignment(encode_assignment(&partitions(member.assignment.topic_partitions)))
    });
    let members = members.collect();
    let group = DescribedGroup::default()
        .with_group_id(found.group_id)
        .with_group_state(found.group_state)
        .with_protocol_type(text("consumer"))
        .with_protocol_data(found.assignor_name)
        .with_members(members);
    (group, assigned)
}

/// KIP-932. Members get their partitions at once, so their targets are their assignments.
fn share_group(found: ShareGroup) -> (DescribedGroup, Assigned) {
    let mut assigned = Assigned {
        group_epoch: found.group_epoch,
        assignment_epoch: found.assignment_epoch,
        ..Assigned::default()
    };
    let members = found.members.into_iter().map(|member| {
        let topics = member.assignment.topic_partitions.into_iter();
        let partitions: TopicPartitions = topics
            .map(|topic| (topic.topic_name.to_string(), topic.partitions))
            .collect();
        let names = member.subscribed_topic_names.iter().map(|name| name.to_string());
        let described = DescribedGroupMember::default()
            .with_member_id(member.member_id.clone())
            .with_client_id(member.client_id)
            .with_client_host(member.client_host)
            .with_member_metadata(encode_subscription(&names.collect::<Vec<_>>()))
            .with_member_assignment(encode_assignment(&partitions));
        let details = AssignedMember {
            epoch: member.member_epoch,
            target: partitions,
            is_classic: false,
        };
        assigned.members.insert(member.member_id.to_string(), details);
        described
    });
    let members = members.collect();
    let group = DescribedGroup::default()
        .with_group_id(found.group_id)
        .with_group_state(found.group_state)
        .with_protocol_type(text("share"))
        .with_protocol_data(found.assignor_name)
        .with_members(members);
    (group, assigned)
}
