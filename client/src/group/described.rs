//! Asks the coordinator of a group for its state and its members, whatever the type of the group.

use kafka_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup as ConsumerGroup,
};
use kafka_protocol::messages::describe_groups_response::DescribedGroup as ClassicGroup;
use kafka_protocol::messages::share_group_describe_response::DescribedGroup as ShareGroup;
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, GroupId, ShareGroupDescribeRequest,
};
use types::ErrorCode;

use super::application::{Application, Instance, streams_group};
use crate::assignment::decode_subscription;
use crate::{AskError, Cluster, TopicPartitions, decode_assignment, refused, retry, text};

/// A member type of ConsumerGroupDescribe.
const CLASSIC: i8 = 0;
/// Older brokers describe an unknown group with this state.
const DEAD: &str = "Dead";

#[derive(Debug, Clone)]
pub struct Group {
    pub id: String,
    pub kind: GroupType,
    /// In Kafka's spelling.
    pub state: String,
    pub protocol_type: String,
    /// The protocol that the members of a classic group have chosen, or the coordinator's assignor. May be empty.
    pub assignor: String,
    pub coordinator: i32,
    pub members: Vec<Member>,
    /// `None` for a classic group.
    pub epochs: Option<Epochs>,
    /// Only of applications of Kafka Streams.
    pub application: Option<Application>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupType {
    Classic,
    Consumer,
    Share,
    Streams,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Epochs {
    pub group: i32,
    pub assignment: i32,
}

#[derive(Debug, Clone, Default)]
pub struct Member {
    pub id: String,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<String>,
    pub client_id: String,
    pub client_host: String,
    pub assigned: TopicPartitions,
    /// Topics, and a pattern if there is one. `None`: the group is not stable, or its members are no consumers.
    pub subscribed: Option<Vec<String>>,
    /// `None` in a classic group.
    pub target: Option<TargetAssignment>,
    /// Only in applications of Kafka Streams.
    pub instance: Option<Instance>,
}

/// A member's way to the assignment that the coordinator has computed.
#[derive(Debug, Clone)]
pub struct TargetAssignment {
    pub member_epoch: i32,
    /// The partitions that the member will own when the group is stable.
    pub partitions: TopicPartitions,
    /// Whether the client still uses the classic protocol.
    pub is_classic: bool,
}

impl Group {
    /// Whether the coordinator knows no such group. It may still have offsets.
    pub fn is_dead(&self) -> bool {
        self.state == DEAD
    }

    /// Whether others write the topic, if the group reads it. Kafka Streams also reads topics that it writes itself.
    pub fn is_input(&self, topic: &str) -> bool {
        self.application
            .as_ref()
            .is_none_or(|application| application.is_input(topic))
    }
}

impl GroupType {
    pub fn name(self) -> &'static str {
        match self {
            GroupType::Classic => "classic",
            GroupType::Consumer => "consumer",
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}

impl Cluster {
    /// A group of any type. An unknown group is an error, or [dead](Group::is_dead) if the broker is older.
    pub async fn group(&self, group: &str) -> Result<Group, AskError> {
        let request = DescribeGroupsRequest::default().with_groups(vec![GroupId(text(group))]);
        retry(self.timeout(), async || {
            let coordinator = self.coordinator(group).await?;
            let answer = self.ask_broker(coordinator, &request).await?;
            let found = answer.groups.into_iter().next();
            let found = found.ok_or_else(|| AskError::Incomplete {
                what: "DescribeGroups",
                lacks: group.to_owned(),
            })?;
            let is_unknown =
                found.error_code == ErrorCode::GroupIdNotFound.code() || &*found.group_state == DEAD;
            if is_unknown && let Some(assigned) = assigned_group(self, coordinator, group).await {
                return Ok(assigned);
            }
            refused(
                format!("group {group}"),
                found.error_code,
                found.error_message.as_ref(),
            )?;
            Ok(classic_group(found, coordinator))
        })
        .await
    }
}

/// The group, if the coordinator assigns its members. Older brokers do not know the requests.
async fn assigned_group(cluster: &Cluster, coordinator: i32, group: &str) -> Option<Group> {
    let ids = || vec![GroupId(text(group))];
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(ids());
    if let Ok(answer) = cluster.ask_broker(coordinator, &request).await
        && let Some(found) = answer.groups.into_iter().find(|found| found.error_code == 0)
    {
        return Some(consumer_group(found, coordinator));
    }
    let request = ShareGroupDescribeRequest::default().with_group_ids(ids());
    if let Ok(answer) = cluster.ask_broker(coordinator, &request).await
        && let Some(found) = answer.groups.into_iter().find(|found| found.error_code == 0)
    {
        return Some(share_group(found, coordinator));
    }
    streams_group(cluster, coordinator, group).await
}

/// Members of other protocols than that of consumers have neither partitions nor a subscription.
fn classic_group(found: ClassicGroup, coordinator: i32) -> Group {
    let members = found.members.into_iter().map(|member| Member {
        id: member.member_id.to_string(),
        instance_id: member.group_instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        client_host: member.client_host.to_string(),
        assigned: decode_assignment(&member.member_assignment).unwrap_or_default(),
        subscribed: decode_subscription(&member.member_metadata).ok(),
        target: None,
        instance: None,
    });
    Group {
        id: found.group_id.to_string(),
        kind: GroupType::Classic,
        state: found.group_state.to_string(),
        protocol_type: found.protocol_type.to_string(),
        assignor: found.protocol_data.to_string(),
        coordinator,
        members: members.collect(),
        epochs: None,
        application: None,
    }
}

/// KIP-848.
fn consumer_group(found: ConsumerGroup, coordinator: i32) -> Group {
    let partitions = |assignment: Assignment| -> TopicPartitions {
        let topics = assignment.topic_partitions.into_iter();
        topics
            .map(|topic| (topic.topic_name.to_string(), topic.partitions))
            .collect()
    };
    let members = found.members.into_iter().map(|member| {
        let names = member.subscribed_topic_names.iter().map(|name| name.to_string());
        let pattern = member
            .subscribed_topic_regex
            .iter()
            .map(|regex| regex.to_string());
        Member {
            id: member.member_id.to_string(),
            instance_id: member.instance_id.map(|id| id.to_string()),
            client_id: member.client_id.to_string(),
            client_host: member.client_host.to_string(),
            assigned: partitions(member.assignment),
            subscribed: Some(names.chain(pattern).collect()),
            target: Some(TargetAssignment {
                member_epoch: member.member_epoch,
                partitions: partitions(member.target_assignment),
                is_classic: member.member_type == CLASSIC,
            }),
            instance: None,
        }
    });
    Group {
        id: found.group_id.to_string(),
        kind: GroupType::Consumer,
        state: found.group_state.to_string(),
        protocol_type: "consumer".to_owned(),
        assignor: found.assignor_name.to_string(),
        coordinator,
        members: members.collect(),
        epochs: Some(Epochs {
            group: found.group_epoch,
            assignment: found.assignment_epoch,
        }),
        application: None,
    }
}

/// KIP-932. Members get their partitions at once, so their targets are their assignments.
fn share_group(found: ShareGroup, coordinator: i32) -> Group {
    let members = found.members.into_iter().map(|member| {
        let topics = member.assignment.topic_partitions.into_iter();
        let partitions: TopicPartitions = topics
            .map(|topic| (topic.topic_name.to_string(), topic.partitions))
            .collect();
        let names = member.subscribed_topic_names.iter().map(|name| name.to_string());
        Member {
            id: member.member_id.to_string(),
            instance_id: None,
            client_id: member.client_id.to_string(),
            client_host: member.client_host.to_string(),
            assigned: partitions.clone(),
            subscribed: Some(names.collect()),
            target: Some(TargetAssignment {
                member_epoch: member.member_epoch,
                partitions,
                is_classic: false,
            }),
            instance: None,
        }
    });
    Group {
        id: found.group_id.to_string(),
        kind: GroupType::Share,
        state: found.group_state.to_string(),
        protocol_type: "share".to_owned(),
        assignor: found.assignor_name.to_string(),
        coordinator,
        members: members.collect(),
        epochs: Some(Epochs {
            group: found.group_epoch,
            assignment: found.assignment_epoch,
        }),
        application: None,
    }
}
