//! Asks the coordinator of a group for its state and its members, whatever the type of the group.

use kafka_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup as ConsumerGroup,
};
use kafka_protocol::messages::describe_groups_response::DescribedGroup as ClassicGroup;
use kafka_protocol::messages::share_group_describe_response::DescribedGroup as ShareGroup;
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, GroupId, ListGroupsRequest,
    ShareGroupDescribeRequest,
};
use net::messages::StreamsGroupDescribeRequest;
use types::{ErrorCode, LeanCollect};

use super::ListedGroup;
use super::application::{Application, Instance, streams_group};
use super::committed::GROUPS_PER_REQUEST;
use super::list::listed;
use crate::assignment::decode_subscription;
use crate::{AskError, Cluster, TopicPartitions, decode_assignment, refused, retry, text};

/// A member type of ConsumerGroupDescribe.
const CLASSIC: i8 = 0;
/// Older brokers describe an unknown group with this state.
const DEAD: &str = "Dead";
const HIDDEN_TOPICS: &str =
    "it reads topics that this user may not describe; allow DESCRIBE on all its topics";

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
    /// The client may not describe one of the group's topics, so the coordinator withholds its members, assignor and epochs.
    pub hides_members: bool,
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

    /// `None` if the coordinator withholds the members.
    pub fn member_count(&self) -> Option<usize> {
        (!self.hides_members).then_some(self.members.len())
    }

    /// Whether others write the topic, if the group reads it. Kafka Streams also reads topics that it writes itself.
    pub fn is_input(&self, topic: &str) -> bool {
        self.application
            .as_ref()
            .is_none_or(|application| application.is_input(topic))
    }
}

impl GroupType {
    const ALL: [GroupType; 4] = [
        GroupType::Classic,
        GroupType::Consumer,
        GroupType::Share,
        GroupType::Streams,
    ];

    pub fn name(self) -> &'static str {
        match self {
            GroupType::Classic => "classic",
            GroupType::Consumer => "consumer",
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}

impl ListedGroup {
    /// Brokers that tell no type have only classic groups. `None`: a type of a later broker.
    pub(super) fn group_type(&self) -> Option<GroupType> {
        let is_named = |kind: &GroupType| self.kind.is_empty() || self.kind.eq_ignore_ascii_case(kind.name());
        GroupType::ALL.into_iter().find(is_named)
    }
}

impl Cluster {
    /// A group of any type. An unknown group is an error, or [dead](Group::is_dead) if the broker is older.
    ///
    /// # Errors
    /// TOPIC_AUTHORIZATION_FAILED if the coordinator withholds the members. A change must not take such a group for an empty one.
    #[reactor::boxed(?Send)]
    pub async fn group(&self, group: &str) -> Result<Group, AskError> {
        retry(self.timeout(), async || group_now(self, group).await).await
    }

    /// Like [`Cluster::group`], for a display: the group may [hide its members](Group::hides_members).
    #[reactor::boxed(?Send)]
    pub async fn visible_group(&self, group: &str) -> Result<Group, AskError> {
        retry(self.timeout(), async || match group_now(self, group).await {
            Err(error) if hides_members(&error) => listed_group(self, group).await?.ok_or(error),
            found => found,
        })
        .await
    }
}

pub(super) fn hides_members(refusal: &AskError) -> bool {
    refusal.code() == Some(ErrorCode::TopicAuthorizationFailed)
}

async fn group_now(cluster: &Cluster, group: &str) -> Result<Group, AskError> {
    let coordinator = cluster.coordinator(group).await?;
    let describe = async |kind| {
        let answer = describe_at(cluster, coordinator, kind, &[group]).await?.pop();
        answer
            .map(|(_, found)| found)
            .ok_or_else(|| AskError::Incomplete {
                what: "DescribeGroups",
                lacks: group.to_owned(),
            })?
    };
    let classic = describe(GroupType::Classic).await;
    let is_unknown = match &classic {
        Ok(found) => found.is_dead(),
        Err(error) => error.code() == Some(ErrorCode::GroupIdNotFound),
    };
    if is_unknown {
        for kind in [GroupType::Consumer, GroupType::Share, GroupType::Streams] {
            match describe(kind).await {
                // The group has another type, or the broker is too old for this request.
                Err(error) if !error.is_retriable() && !hides_members(&error) => {}
                found => return found,
            }
        }
    }
    classic
}

/// A group as the list of its coordinator has it, which needs no permission on topics.
async fn listed_group(cluster: &Cluster, group: &str) -> Result<Option<Group>, AskError> {
    let coordinator = cluster.coordinator(group).await?;
    let answer = cluster
        .ask_broker(coordinator, &ListGroupsRequest::default())
        .await?;
    let found = listed(coordinator, answer)?
        .into_iter()
        .find(|found| found.id == group);
    Ok(found.and_then(|found| {
        Some(Group {
            kind: found.group_type()?,
            id: found.id,
            state: found.state,
            protocol_type: found.protocol_type,
            assignor: String::new(),
            coordinator,
            members: Vec::new(),
            hides_members: true,
            epochs: None,
            application: None,
        })
    }))
}

/// The id of a group with its description, or with the coordinator's refusal.
type Description = (String, Result<Group, AskError>);

/// Describes those of a coordinator's groups that may have members. Each group can fail by itself.
pub(super) async fn describe_active(
    cluster: &Cluster,
    coordinator: i32,
    groups: &[&ListedGroup],
) -> Result<Vec<Description>, AskError> {
    let mut described = Vec::new();
    for kind in GroupType::ALL {
        let asked = groups
            .iter()
            .filter(|group| group.state != "Empty" && group.group_type() == Some(kind));
        let names: Vec<&str> = asked.map(|group| &*group.id).collect();
        for names in names.chunks(GROUPS_PER_REQUEST) {
            described.extend(describe_at(cluster, coordinator, kind, names).await?);
        }
    }
    Ok(described)
}

async fn describe_at(
    cluster: &Cluster,
    coordinator: i32,
    kind: GroupType,
    names: &[&str],
) -> Result<Vec<Description>, AskError> {
    let ids = || names.iter().map(|name| GroupId(text(name))).collect();
    let checked = |code: i16, message, group: Group| {
        let is_hidden = code == ErrorCode::TopicAuthorizationFailed.code();
        let message = is_hidden.then(|| text(HIDDEN_TOPICS)).or(message);
        let accepted = refused(format!("group {}", group.id), code, message.as_ref());
        (group.id.clone(), accepted.map(|()| group))
    };
    Ok(match kind {
        GroupType::Classic => {
            let request = DescribeGroupsRequest::default().with_groups(ids());
            let found = cluster
                .ask_broker(coordinator, &request)
                .await?
                .groups
                .into_iter();
            found
                .map(|found| {
                    checked(
                        found.error_code,
                        found.error_message.clone(),
                        classic_group(found, coordinator),
                    )
                })
                .collect()
        }
        GroupType::Consumer => {
            let request = ConsumerGroupDescribeRequest::default().with_group_ids(ids());
            let found = cluster
                .ask_broker(coordinator, &request)
                .await?
                .groups
                .into_iter();
            found
                .map(|found| checked(found.error_code, None, consumer_group(found, coordinator)))
                .collect()
        }
        GroupType::Share => {
            let request = ShareGroupDescribeRequest::default().with_group_ids(ids());
            let found = cluster
                .ask_broker(coordinator, &request)
                .await?
                .groups
                .into_iter();
            found
                .map(|found| checked(found.error_code, None, share_group(found, coordinator)))
                .collect()
        }
        GroupType::Streams => {
            let request = StreamsGroupDescribeRequest {
                group_ids: names.iter().map(|name| (*name).to_owned()).collect(),
                ..StreamsGroupDescribeRequest::default()
            };
            let found = cluster
                .ask_broker(coordinator, &request)
                .await?
                .groups
                .into_iter();
            found
                .map(|found| checked(found.error_code.code(), None, streams_group(found, coordinator)))
                .collect()
        }
    })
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
        hides_members: false,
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
            .lean_collect()
    };
    let members = found.members.into_iter().map(|member| {
        let names = member.subscribed_topic_names.iter().map(|name| name.to_string());
        let pattern = member
            .subscribed_topic_regex
            .iter()
            .filter(|regex| !regex.is_empty())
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
        hides_members: false,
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
            .lean_collect();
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
        hides_members: false,
        epochs: Some(Epochs {
            group: found.group_epoch,
            assignment: found.assignment_epoch,
        }),
        application: None,
    }
}
