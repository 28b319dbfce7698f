//! Offsets of share groups (KIP-932): where the records begin that the group has not finished.

use std::collections::{BTreeMap, BTreeSet};

use kafka_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use kafka_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use kafka_protocol::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequest as CrateRequest, DescribeShareGroupOffsetsRequestGroup,
};
use kafka_protocol::messages::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, GroupId, TopicName,
};
use net::messages::DescribeShareGroupOffsetsRequest;

use super::committed::{Commits, Committed, GROUPS_PER_REQUEST, GroupCommits, Offsets};
use crate::{AskError, Cluster, refused, retry, text};

/// The start offsets of a share group, by topic and partition. Partitions that the group has not begun have none.
#[reactor::boxed(?Send)]
pub async fn start_offsets(cluster: &Cluster, group: &str) -> Result<Commits, AskError> {
    retry(cluster.timeout(), async || {
        let coordinator = cluster.coordinator(group).await?;
        let answer = start_offsets_at(cluster, coordinator, &[group]).await?.pop();
        answer.map_or_else(|| Ok(Commits::new()), |(_, commits)| commits)
    })
    .await
}

/// The start offsets of share groups that have the same coordinator. Each group can fail by itself.
#[reactor::boxed(?Send)]
pub async fn start_offsets_at(
    cluster: &Cluster,
    coordinator: i32,
    groups: &[&str],
) -> Result<Vec<GroupCommits>, AskError> {
    let mut answers = Vec::with_capacity(groups.len());
    for groups in groups.chunks(GROUPS_PER_REQUEST) {
        let asked = groups.iter().map(|group| {
            DescribeShareGroupOffsetsRequestGroup::default()
                .with_group_id(GroupId(text(group)))
                .with_topics(None)
        });
        let request = DescribeShareGroupOffsetsRequest(CrateRequest::default().with_groups(asked.collect()));
        for found in cluster.ask_broker(coordinator, &request).await?.groups {
            let what = format!("group {}", &*found.group_id);
            let read = || {
                refused(&what, found.error_code, found.error_message.as_ref())?;
                let mut offsets = Commits::new();
                for topic in &found.topics {
                    for partition in &topic.partitions {
                        let index = partition.partition_index;
                        let what = format!("{what}, {}-{index}", &*topic.topic_name);
                        refused(what, partition.error_code, partition.error_message.as_ref())?;
                        if partition.start_offset >= 0 {
                            let committed = Committed {
                                offset: partition.start_offset,
                                leader_epoch: Some(partition.leader_epoch),
                                metadata: String::new(),
                                copied: None,
                                lag: Some(partition.lag).filter(|lag| *lag >= 0),
                            };
                            offsets.insert((topic.topic_name.to_string(), index), committed);
                        }
                    }
                }
                Ok(offsets)
            };
            answers.push((found.group_id.to_string(), read()));
        }
    }
    Ok(answers)
}

/// Sets start offsets. Creates the group if it does not exist.
#[reactor::boxed(?Send)]
pub async fn set(cluster: &Cluster, group: &str, offsets: &Offsets) -> Result<(), AskError> {
    retry(cluster.timeout(), async || {
        set_at(cluster, cluster.coordinator(group).await?, group, offsets).await
    })
    .await
}

/// One try of [`set`].
#[reactor::boxed(?Send)]
pub async fn set_at(
    cluster: &Cluster,
    coordinator: i32,
    group: &str,
    offsets: &Offsets,
) -> Result<(), AskError> {
    let mut topics: BTreeMap<&str, Vec<AlterShareGroupOffsetsRequestPartition>> = BTreeMap::new();
    for ((topic, partition), offset) in offsets {
        let partition = AlterShareGroupOffsetsRequestPartition::default()
            .with_partition_index(*partition)
            .with_start_offset(*offset);
        topics.entry(topic).or_default().push(partition);
    }
    let topics = topics.into_iter().map(|(topic, partitions)| {
        AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(TopicName(text(topic)))
            .with_partitions(partitions)
    });
    let request = AlterShareGroupOffsetsRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(topics.collect());
    let answer = cluster.ask_broker(coordinator, &request).await?;
    refused(
        format!("group {group}"),
        answer.error_code,
        answer.error_message.as_ref(),
    )?;
    for topic in &answer.responses {
        for partition in &topic.partitions {
            let index = partition.partition_index;
            let what = format!("group {group}, {}-{index}", &*topic.topic_name.0);
            refused(what, partition.error_code, partition.error_message.as_ref())?;
        }
    }
    Ok(())
}

impl Cluster {
    /// Deletes the offsets of a share group, which has them for whole topics.
    #[reactor::boxed(?Send)]
    pub async fn delete_share_offsets(&self, group: &str, topics: &BTreeSet<String>) -> Result<(), AskError> {
        let topics = topics.iter().map(|topic| {
            DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(TopicName(text(topic)))
        });
        let request = DeleteShareGroupOffsetsRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_topics(topics.collect());
        retry(self.timeout(), async || {
            let answer = self.ask_coordinator(group, &request).await?;
            refused(
                format!("group {group}"),
                answer.error_code,
                answer.error_message.as_ref(),
            )?;
            for topic in &answer.responses {
                let what = format!("group {group}, topic {}", &*topic.topic_name.0);
                refused(what, topic.error_code, topic.error_message.as_ref())?;
            }
            Ok(())
        })
        .await
    }
}
