//! Reads the committed offsets of a group.

use std::collections::BTreeMap;

use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{GroupId, OffsetFetchRequest};
use kafka_protocol::protocol::StrBytes;

use super::list::Type;
use super::offsets_file::Offsets;
use super::share_offsets;

/// The last version with topic names in the response.
const VERSION_BY_NAME_MAX: i16 = 9;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    pub offset: i64,
    /// `None`: the consumer did not send it, or the broker is older than 2.1.
    pub leader_epoch: Option<i32>,
    /// The consumer's own text.
    pub metadata: String,
    /// As the broker computed it. `None`: the distance to the end of the partition.
    pub lag: Option<i64>,
}

/// All commits of a group, by topic and partition.
async fn commits(cluster: &Cluster, group: &str) -> Result<BTreeMap<(String, i32), Committed>, AskError> {
    retry(cluster.timeout(), async || commits_now(cluster, group).await).await
}

/// All committed offsets of a group, by topic and partition.
pub async fn committed_offsets(cluster: &Cluster, group: &str) -> Result<Offsets, AskError> {
    offsets_of(cluster, group, Type::Classic).await
}

/// The offsets of a group of any kind. Those of a share group are its start offsets.
pub async fn commits_of(
    cluster: &Cluster,
    group: &str,
    kind: Type,
) -> Result<BTreeMap<(String, i32), Committed>, AskError> {
    match kind {
        Type::Share => share_offsets::start_offsets(cluster, group).await,
        _ => commits(cluster, group).await,
    }
}

pub async fn offsets_of(cluster: &Cluster, group: &str, kind: Type) -> Result<Offsets, AskError> {
    let commits = commits_of(cluster, group, kind).await?.into_iter();
    Ok(commits
        .map(|(partition, committed)| (partition, committed.offset))
        .collect())
}

async fn commits_now(cluster: &Cluster, group: &str) -> Result<BTreeMap<(String, i32), Committed>, AskError> {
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
