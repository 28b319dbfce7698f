//! Reads the committed offsets of a group.

use std::collections::BTreeMap;

use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{GroupId, OffsetFetchRequest};
use kafka_protocol::protocol::StrBytes;

use super::{GroupType, share_offsets};
use crate::{AskError, Cluster, refused, retry, text};

/// The last version with topic names in the response.
const VERSION_BY_NAME_MAX: i16 = 9;

/// Offsets by topic and partition.
pub type Offsets = BTreeMap<(String, i32), i64>;

/// Commits by topic and partition.
pub(super) type Commits = BTreeMap<(String, i32), Committed>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    pub offset: i64,
    /// `None`: the consumer did not send it, or the broker is older than 2.1.
    pub leader_epoch: Option<i32>,
    /// The consumer's own text.
    pub metadata: String,
    /// As the broker computed it. `None`: the distance to the end of the partition.
    pub(super) lag: Option<i64>,
}

impl Cluster {
    /// All committed offsets of a group. Those of a share group are its start offsets.
    pub async fn committed_offsets(&self, group: &str, kind: GroupType) -> Result<Offsets, AskError> {
        let commits = self.commits(group, kind).await?.into_iter();
        Ok(commits
            .map(|(partition, committed)| (partition, committed.offset))
            .collect())
    }

    /// Like [`Cluster::committed_offsets`], with the metadata of each commit.
    pub async fn commits(&self, group: &str, kind: GroupType) -> Result<Commits, AskError> {
        match kind {
            GroupType::Share => share_offsets::start_offsets(self, group).await,
            _ => retry(self.timeout(), async || commits_now(self, group).await).await,
        }
    }
}

async fn commits_now(cluster: &Cluster, group: &str) -> Result<Commits, AskError> {
    let coordinator = cluster.coordinator(group).await?;
    let version = cluster
        .broker(coordinator)
        .await?
        .version_of::<OffsetFetchRequest>()?
        .min(VERSION_BY_NAME_MAX);
    let what = || format!("group {group}");
    let mut commits = BTreeMap::new();
    let mut keep = |topic: &str, partition: i32, offset: i64, epoch: i32, metadata: Option<StrBytes>| {
        // -1: no committed offset
        if offset >= 0 {
            let committed = Committed {
                offset,
                leader_epoch: (epoch >= 0).then_some(epoch),
                metadata: metadata.map(|metadata| metadata.to_string()).unwrap_or_default(),
                lag: None,
            };
            commits.insert((topic.to_owned(), partition), committed);
        }
    };
    // one group up to v7, several from v8 on
    if version >= 8 {
        let asked = OffsetFetchRequestGroup::default()
            .with_group_id(GroupId(text(group)))
            .with_member_epoch(-1)
            .with_topics(None);
        let request = OffsetFetchRequest::default().with_groups(vec![asked]);
        let answer = cluster.ask_broker_at(coordinator, version, &request).await?;
        for found in answer.groups {
            refused(what(), found.error_code, None)?;
            for topic in found.topics {
                for partition in topic.partitions {
                    refused(what(), partition.error_code, None)?;
                    keep(
                        &topic.name.0,
                        partition.partition_index,
                        partition.committed_offset,
                        partition.committed_leader_epoch,
                        partition.metadata,
                    );
                }
            }
        }
    } else {
        let request = OffsetFetchRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_topics(None);
        let answer = cluster.ask_broker_at(coordinator, version, &request).await?;
        refused(what(), answer.error_code, None)?;
        for topic in answer.topics {
            for partition in topic.partitions {
                refused(what(), partition.error_code, None)?;
                keep(
                    &topic.name.0,
                    partition.partition_index,
                    partition.committed_offset,
                    partition.committed_leader_epoch,
                    partition.metadata,
                );
            }
        }
    }
    Ok(commits)
}
