//! Applications of Kafka Streams (KIP-1071): their topics and tasks.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster, TopicPartitions, encode_assignment, text};
use kafka_protocol::messages::GroupId;
use kafka_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use net::versions_beyond_crate::{
    DescribedSubtopology, StreamsAssignment, StreamsGroupDescribeRequest, StreamsTaskIds,
};
use serde_json::json;

use super::described::{Assigned, AssignedMember, FoundGroup};
use crate::CliError;
use crate::output::{self, Table};
use crate::topic::delete_topic;

/// Ends of the names of internal topics. Kafka Streams makes them of the application's id and one of these.
const INTERNAL_ENDS: [&str; 4] = [
    "-changelog",
    "-repartition",
    "-subscription-registration-topic",
    "-subscription-response-topic",
];
/// Joins by foreign keys have a number in front of the end.
const INTERNAL_JOINS: [&str; 2] = [
    "-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-",
    "-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-",
];

#[derive(Debug, Default)]
pub struct Application {
    subtopologies: Vec<DescribedSubtopology>,
    /// By member id.
    instances: BTreeMap<String, Instance>,
}

/// Tasks are named like `0_2`: subtopology and partition.
#[derive(Debug, Default)]
pub struct Instance {
    pub process: String,
    pub topology_epoch: i32,
    pub active: Vec<String>,
    pub standby: Vec<String>,
    pub warmup: Vec<String>,
    pub target: Vec<String>,
}

/// The group, if it is an application of Kafka Streams. The inputs of its active tasks stand for the tasks.
pub async fn streams_group(
    cluster: &Cluster,
    coordinator: i32,
    group: &str,
) -> Option<(DescribedGroup, Assigned)> {
    let request = StreamsGroupDescribeRequest {
        group_ids: vec![text(group)],
        ..StreamsGroupDescribeRequest::default()
    };
    let answer = cluster.ask_broker(coordinator, &request).await.ok()?;
    let found = answer.groups.into_iter().find(|found| found.error_code == 0)?;
    let subtopologies = found.topology.and_then(|topology| topology.subtopologies);
    let mut application = Application {
        subtopologies: subtopologies.unwrap_or_default(),
        instances: BTreeMap::new(),
    };
    let mut members = Vec::with_capacity(found.members.len());
    let mut details = BTreeMap::new();
    for member in found.members {
        let id = member.member_id.to_string();
        let assigned = application.inputs_of(&member.assignment);
        let detail = AssignedMember {
            epoch: member.member_epoch,
            target: application.inputs_of(&member.target_assignment),
            is_classic: member.is_classic,
        };
        details.insert(id.clone(), detail);
        let instance = Instance {
            process: member.process_id.to_string(),
            topology_epoch: member.topology_epoch,
            active: names(&member.assignment.active_tasks),
            standby: names(&member.assignment.standby_tasks),
            warmup: names(&member.assignment.warmup_tasks),
            target: names(&member.target_assignment.active_tasks),
        };
        application.instances.insert(id, instance);
        members.push(
            DescribedGroupMember::default()
                .with_member_id(member.member_id)
                .with_group_instance_id(member.instance_id)
                .with_client_id(member.client_id)
                .with_client_host(member.client_host)
                .with_member_assignment(encode_assignment(&assigned)),
        );
    }
    let described = DescribedGroup::default()
        .with_group_id(GroupId(found.group_id))
        .with_group_state(found.group_state)
        .with_protocol_type(text("streams"))
        .with_protocol_data(found.assignor_name.unwrap_or_default())
        .with_members(members);
    let assigned = Assigned {
        group_epoch: found.group_epoch,
        assignment_epoch: found.assignment_epoch,
        members: details,
        application: Some(application),
    };
    Some((described, assigned))
}

fn names(tasks: &[StreamsTaskIds]) -> Vec<String> {
    let tasks = tasks.iter();
    tasks
        .flat_map(|tasks| {
            let subtopology = &tasks.subtopology_id;
            let partitions = tasks.partitions.iter();
            partitions.map(move |partition| format!("{}_{partition}", &**subtopology))
        })
        .collect()
}

impl Application {
    pub fn instance(&self, member: &str) -> Option<&Instance> {
        self.instances.get(member)
    }

    /// The partitions that the active tasks read.
    fn inputs_of(&self, assignment: &StreamsAssignment) -> TopicPartitions {
        let mut inputs = TopicPartitions::new();
        for tasks in &assignment.active_tasks {
            let of_tasks = self
                .subtopologies
                .iter()
                .find(|found| found.subtopology_id == tasks.subtopology_id);
            if let Some(subtopology) = of_tasks {
                let repartitioned = subtopology.repartition_source_topics.iter();
                let repartitioned = repartitioned.map(|topic| &topic.name);
                for topic in subtopology.source_topics.iter().chain(repartitioned) {
                    inputs.insert(topic.to_string(), tasks.partitions.clone());
                }
            }
        }
        inputs
    }

    /// Whether the application reads the topic, and others write it.
    pub fn is_input(&self, topic: &str) -> bool {
        let mut inputs = self.subtopologies.iter().flat_map(|found| &found.source_topics);
        inputs.any(|input| **input == *topic)
    }

    /// Topics that only this application uses.
    fn internal_topics(&self, group: &str) -> BTreeSet<String> {
        let subtopologies = self.subtopologies.iter();
        let topics = subtopologies.flat_map(|found| {
            let stores = found.state_changelog_topics.iter();
            stores.chain(&found.repartition_source_topics)
        });
        topics
            .map(|topic| topic.name.to_string())
            // The changelog of a table can be its input.
            .filter(|topic| is_internal(group, topic) && !self.is_input(topic))
            .collect()
    }

    pub fn topology(&self) -> Table {
        let mut table = Table::new(["SUBTOPOLOGY", "INPUTS", "REPARTITION TOPICS", "CHANGELOGS"]);
        for subtopology in &self.subtopologies {
            let names = |topics: &[net::versions_beyond_crate::StreamsTopicInfo]| -> Vec<String> {
                topics.iter().map(|topic| topic.name.to_string()).collect()
            };
            let inputs: Vec<&str> = subtopology.source_topics.iter().map(|topic| &**topic).collect();
            table.row([
                json!(&*subtopology.subtopology_id),
                json!(inputs),
                json!(names(&subtopology.repartition_source_topics)),
                json!(names(&subtopology.state_changelog_topics)),
            ]);
        }
        table
    }
}

fn is_internal(group: &str, topic: &str) -> bool {
    let Some(name) = topic.strip_prefix(group).filter(|name| name.starts_with('-')) else {
        return false;
    };
    INTERNAL_ENDS.iter().any(|end| name.ends_with(end))
        || name.ends_with("-topic") && INTERNAL_JOINS.iter().any(|join| name.contains(join))
}

/// Internal topics to delete with the offsets of a group, or with the group.
#[derive(Default)]
pub struct Obsolete(BTreeSet<String>);

impl Obsolete {
    /// All internal topics, or those with these names. Other groups have none.
    pub fn find(
        found: Option<&FoundGroup>,
        group: &str,
        all: bool,
        names: &[String],
    ) -> Result<Obsolete, CliError> {
        let application = found.and_then(FoundGroup::application);
        let internal = application.map(|application| application.internal_topics(group));
        let internal = internal.unwrap_or_default();
        if let Some(unknown) = names.iter().find(|name| !internal.contains(*name)) {
            let text = format!("{unknown} is no internal topic of group {group}");
            return Err(CliError::Usage(text));
        }
        Ok(Obsolete(match all {
            true => internal,
            false => names.iter().cloned().collect(),
        }))
    }

    /// Returns the topics that existed.
    pub async fn delete(self, cluster: &Cluster, is_silent: bool) -> Result<Vec<String>, AskError> {
        let mut deleted = Vec::new();
        for topic in self.0 {
            if cluster.has_topic(&topic).await? {
                delete_topic(cluster, &topic).await?;
                if !is_silent {
                    output::line(&format!("deleted topic {topic}"));
                }
                deleted.push(topic);
            }
        }
        Ok(deleted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a command deletes records that another application needs.
    #[test]
    fn only_topics_of_the_application_are_internal() {
        for (topic, expected) in [
            ("shop-counts-changelog", true),
            ("shop-by-word-repartition", true),
            ("shop-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000012-topic", true),
            ("shop-orders", false),
            ("shops-counts-changelog", false),
            ("orders-changelog", false),
        ] {
            assert_eq!(is_internal("shop", topic), expected, "{topic}");
        }
        let subtopology = DescribedSubtopology {
            source_topics: vec![text("shop-input-changelog")],
            state_changelog_topics: ["shop-input-changelog", "shop-counts-changelog"]
                .map(|name| net::versions_beyond_crate::StreamsTopicInfo {
                    name: text(name),
                    ..Default::default()
                })
                .into(),
            ..DescribedSubtopology::default()
        };
        let application = Application {
            subtopologies: vec![subtopology],
            instances: BTreeMap::new(),
        };
        assert_eq!(
            application.internal_topics("shop"),
            ["shop-counts-changelog".to_owned()].into()
        );
    }
}
