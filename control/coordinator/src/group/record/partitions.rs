//! Partitions by topic, as the records of the newer protocols store them.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

/// Partitions by topic id.
pub type TopicPartitions = BTreeMap<Uuid, BTreeSet<i32>>;

/// Partitions by topic id, each with the member epoch at which the member got it (KIP-1251).
pub type AssignedPartitions = BTreeMap<Uuid, BTreeMap<i32, i32>>;

wire::structures! {
    /// The partitions of a member in one topic.
    pub struct AssignedTopic {
        topic_id: Uuid,
        partitions: Vec<i32>,
    }
    tagged {
        0 epochs: Option<Vec<i32>>,
    }
}

impl AssignedTopic {
    pub(super) fn list(topics: &AssignedPartitions) -> Vec<AssignedTopic> {
        let topics = topics.iter().map(|(topic_id, partitions)| AssignedTopic {
            topic_id: *topic_id,
            partitions: partitions.keys().copied().collect(),
            epochs: Some(partitions.values().copied().collect()),
        });
        topics.collect()
    }
}

/// Kafka before 4.4 stores no epochs. `member_epoch` stands for them.
pub(super) fn assigned(
    topics: impl IntoIterator<Item = AssignedTopic>,
    member_epoch: i32,
) -> AssignedPartitions {
    let mut assigned = AssignedPartitions::new();
    for topic in topics {
        let epochs = topic
            .epochs
            .into_iter()
            .flatten()
            .chain(std::iter::repeat(member_epoch));
        assigned
            .entry(topic.topic_id)
            .or_default()
            .extend(topic.partitions.into_iter().zip(epochs));
    }
    assigned
}
