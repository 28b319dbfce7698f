//! Changes the offsets of a group, and deletes groups.

use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::{
    DeleteGroupsRequest, GroupId, OffsetCommitRequest, OffsetDeleteRequest, TopicName,
};
use types::ErrorCode;

use super::{GroupType, Offsets, share_offsets};
use crate::membership::commit_topics;
use crate::{AskError, Cluster, TopicPartitions, change, refused, retry, text};

impl Cluster {
    /// Sets the offsets of a group without members. Creates the group if it does not exist.
    #[reactor::boxed(?Send)]
    pub async fn set_offsets(&self, group: &str, kind: GroupType, offsets: &Offsets) -> Result<(), AskError> {
        if kind == GroupType::Share {
            return share_offsets::set(self, group, offsets).await;
        }
        self.commit_from_outside(group, commit_topics(offsets)).await
    }

    /// Like [`Cluster::set_offsets`] for a consumer group, with the partition, the offset and the metadata of each commit.
    #[reactor::boxed(?Send)]
    pub async fn set_commits(
        &self,
        group: &str,
        topic: &str,
        commits: &[(i32, i64, String)],
    ) -> Result<(), AskError> {
        let partitions = commits.iter().map(|(partition, offset, metadata)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(*partition)
                .with_committed_offset(*offset)
                .with_committed_metadata(Some(text(metadata)))
        });
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName(text(topic)))
            .with_partitions(partitions.collect());
        self.commit_from_outside(group, vec![topic]).await
    }

    async fn commit_from_outside(
        &self,
        group: &str,
        topics: Vec<OffsetCommitRequestTopic>,
    ) -> Result<(), AskError> {
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_generation_id_or_member_epoch(-1)
            .with_retention_time_ms(-1)
            .with_topics(topics);
        retry(self.timeout(), async || {
            let answer = self.ask_coordinator(group, &request).await?;
            for topic in &answer.topics {
                for partition in &topic.partitions {
                    let index = partition.partition_index;
                    if ErrorCode::from_code(partition.error_code) == ErrorCode::UnknownMemberId {
                        // brokers return this code if the group has members
                        refused(format!("group {group}"), ErrorCode::NonEmptyGroup.code(), None)?;
                    }
                    let what = format!("group {group}, {}-{index}", &*topic.name.0);
                    refused(what, partition.error_code, None)?;
                }
            }
            Ok(())
        })
        .await
    }

    /// Deletes committed offsets. Not for share groups.
    #[reactor::boxed(?Send)]
    pub async fn delete_offsets(&self, group: &str, partitions: &TopicPartitions) -> Result<(), AskError> {
        let partition = |index: &i32| OffsetDeleteRequestPartition::default().with_partition_index(*index);
        let topics = partitions.iter().map(|(topic, partitions)| {
            OffsetDeleteRequestTopic::default()
                .with_name(TopicName(text(topic)))
                .with_partitions(partitions.iter().map(partition).collect())
        });
        let request = OffsetDeleteRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_topics(topics.collect());
        retry(self.timeout(), async || {
            let answer = self.ask_coordinator(group, &request).await?;
            refused(format!("group {group}"), answer.error_code, None)?;
            for topic in &answer.topics {
                for partition in &topic.partitions {
                    let what = format!("offset of {}-{}", &*topic.name.0, partition.partition_index);
                    refused(what, partition.error_code, None)?;
                }
            }
            Ok(())
        })
        .await
    }

    /// Deletes a group without members.
    #[reactor::boxed(?Send)]
    pub async fn delete_group(&self, group: &str) -> Result<(), AskError> {
        let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text(group))]);
        change(self.timeout(), ErrorCode::GroupIdNotFound, async || {
            let answer = self.ask_coordinator(group, &request).await?;
            let Some(found) = answer.results.first() else {
                return Err(AskError::Incomplete {
                    what: "DeleteGroups",
                    lacks: group.to_owned(),
                });
            };
            refused(format!("group {group}"), found.error_code, None)
        })
        .await?;
        Ok(())
    }
}
