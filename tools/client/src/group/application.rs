//! Applications of Kafka Streams (KIP-1071): their topics and tasks.

use std::collections::BTreeSet;

use net::messages::{self, DescribedStreamsGroup, StreamsAssignment, StreamsTopic, TaskIds};
use types::LeanCollect;

use super::{Epochs, Group, GroupType, Member, TargetAssignment};
use crate::TopicPartitions;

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

#[derive(Debug, Clone)]
pub struct Application {
    pub subtopologies: Vec<Subtopology>,
}

#[derive(Debug, Clone, Default)]
pub struct Subtopology {
    pub id: String,
    /// Topics that others write.
    pub inputs: Vec<String>,
    /// Topics that the subtopology reads and another one writes.
    pub repartition_topics: Vec<String>,
    pub changelogs: Vec<String>,
}

/// The process and the tasks of a member. Tasks are named like `0_2`: subtopology and partition.
#[derive(Debug, Clone)]
pub struct Instance {
    pub process: String,
    pub topology_epoch: i32,
    pub active: Vec<String>,
    pub standby: Vec<String>,
    pub warmup: Vec<String>,
    pub target: Vec<String>,
}

/// The inputs of the active tasks stand for the tasks.
pub(super) fn streams_group(found: DescribedStreamsGroup, coordinator: i32) -> Group {
    let subtopologies = found.topology.map(|topology| topology.subtopologies);
    let application = Application {
        subtopologies: subtopologies.iter().flatten().map(subtopology).collect(),
    };
    let members = found.members.into_iter().map(|member| Member {
        id: member.member_id,
        instance_id: member.instance_id,
        client_id: member.client_id,
        client_host: member.client_host,
        assigned: application.inputs_of(&member.assignment),
        subscribed: None,
        target: Some(TargetAssignment {
            member_epoch: member.member_epoch,
            partitions: application.inputs_of(&member.target_assignment),
            is_classic: member.is_classic,
        }),
        instance: Some(Instance {
            process: member.process_id,
            topology_epoch: member.topology_epoch,
            active: names(&member.assignment.active_tasks),
            standby: names(&member.assignment.standby_tasks),
            warmup: names(&member.assignment.warmup_tasks),
            target: names(&member.target_assignment.active_tasks),
        }),
    });
    Group {
        id: found.group_id,
        kind: GroupType::Streams,
        state: found.group_state,
        protocol_type: "streams".to_owned(),
        assignor: found.assignor_name.unwrap_or_default(),
        coordinator,
        members: members.collect(),
        hides_members: false,
        epochs: Some(Epochs {
            group: found.group_epoch,
            assignment: found.assignment_epoch,
        }),
        application: Some(application),
    }
}

fn subtopology(found: &messages::Subtopology) -> Subtopology {
    let names = |topics: &[StreamsTopic]| topics.iter().map(|topic| topic.name.clone()).collect();
    Subtopology {
        id: found.id.clone(),
        inputs: found.source_topics.clone(),
        repartition_topics: names(&found.repartition_source_topics),
        changelogs: names(&found.state_changelog_topics),
    }
}

fn names(tasks: &TaskIds) -> Vec<String> {
    let tasks = tasks.iter();
    tasks
        .flat_map(|(subtopology, partitions)| {
            let partitions = partitions.iter();
            partitions.map(move |partition| format!("{subtopology}_{partition}"))
        })
        .collect()
}

impl Application {
    /// The partitions that the active tasks read.
    fn inputs_of(&self, assignment: &StreamsAssignment) -> TopicPartitions {
        let mut inputs = TopicPartitions::new();
        for (id, partitions) in &assignment.active_tasks {
            let subtopology = self.subtopologies.iter().find(|found| found.id == *id);
            let topics = subtopology
                .into_iter()
                .flat_map(|found| found.inputs.iter().chain(&found.repartition_topics));
            for topic in topics {
                inputs.insert(topic.clone(), partitions.clone());
            }
        }
        inputs
    }

    /// Whether the application reads the topic, and others write it.
    pub(super) fn is_input(&self, topic: &str) -> bool {
        let mut inputs = self.subtopologies.iter().flat_map(|found| &found.inputs);
        inputs.any(|input| input == topic)
    }

    /// Topics that only this application uses.
    pub fn internal_topics(&self, group: &str) -> BTreeSet<String> {
        let subtopologies = self.subtopologies.iter();
        subtopologies
            .flat_map(|found| found.changelogs.iter().chain(&found.repartition_topics))
            // The changelog of a table can be its input.
            .filter(|topic| is_internal(group, topic) && !self.is_input(topic))
            .cloned()
            .lean_collect()
    }
}

fn is_internal(group: &str, topic: &str) -> bool {
    let Some(name) = topic.strip_prefix(group).filter(|name| name.starts_with('-')) else {
        return false;
    };
    INTERNAL_ENDS.iter().any(|end| name.ends_with(end))
        || name.ends_with("-topic") && INTERNAL_JOINS.iter().any(|join| name.contains(join))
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
        let subtopology = Subtopology {
            inputs: vec!["shop-input-changelog".to_owned()],
            changelogs: ["shop-input-changelog", "shop-counts-changelog"]
                .map(str::to_owned)
                .into(),
            ..Subtopology::default()
        };
        let application = Application {
            subtopologies: vec![subtopology],
        };
        assert_eq!(
            application.internal_topics("shop"),
            ["shop-counts-changelog".to_owned()].into()
        );
    }
}
