//! Reads the committed offsets of groups.

use std::collections::BTreeMap;

use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use kafka_protocol::messages::{GroupId, OffsetFetchRequest, OffsetFetchResponse};

use super::{GroupType, share_offsets};
use crate::{AskError, Cluster, refused, retry, text};

/// The first version that takes several groups (KIP-709).
const VERSION_OF_MANY: i16 = 8;
/// A guess: few round trips, and answers of some megabytes if each group reads a thousand partitions.
pub(super) const GROUPS_PER_REQUEST: usize = 200;
/// The last version with topic names in the response.
const VERSION_BY_NAME_MAX: i16 = 9;

/// Offsets by topic and partition.
pub type Offsets = BTreeMap<(String, i32), i64>;

/// Commits by topic and partition.
pub(super) type Commits = BTreeMap<(String, i32), Committed>;

/// The id of a group with its commits, or with the coordinator's refusal.
pub(super) type GroupCommits = (String, Result<Commits, AskError>);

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
    let answer = commits_at(cluster, coordinator, &[group]).await?.pop();
    let (_, commits) = answer.ok_or_else(|| AskError::Incomplete {
        what: "OffsetFetch",
        lacks: group.to_owned(),
    })?;
    commits
}

/// The commits of groups that have the same coordinator. Each group can fail by itself.
pub(super) async fn commits_at(
    cluster: &Cluster,
    coordinator: i32,
    groups: &[&str],
) -> Result<Vec<GroupCommits>, AskError> {
    let client = cluster.broker(coordinator).await?;
    let version = client
        .version_of::<OffsetFetchRequest>()?
        .min(VERSION_BY_NAME_MAX);
    let mut answers = Vec::with_capacity(groups.len());
    if version < VERSION_OF_MANY {
        for group in groups {
            let request = OffsetFetchRequest::default()
                .with_group_id(GroupId(text(group)))
                .with_topics(None);
            let answer = cluster.ask_broker_at(coordinator, version, &request).await?;
            answers.push(((*group).to_owned(), commits(in_newer_form(group, answer))));
        }
        return Ok(answers);
    }
    for groups in groups.chunks(GROUPS_PER_REQUEST) {
        let asked = groups.iter().map(|group| {
            OffsetFetchRequestGroup::default()
                .with_group_id(GroupId(text(group)))
                .with_member_epoch(-1)
                .with_topics(None)
        });
        let request = OffsetFetchRequest::default().with_groups(asked.collect());
        let found = cluster
            .ask_broker_at(coordinator, version, &request)
            .await?
            .groups;
        answers.extend(
            found
                .into_iter()
                .map(|group| (group.group_id.to_string(), commits(group))),
        );
    }
    Ok(answers)
}

fn commits(group: OffsetFetchResponseGroup) -> Result<Commits, AskError> {
    let what = format!("group {}", &*group.group_id.0);
    refused(&what, group.error_code, None)?;
    let mut commits = Commits::new();
    for topic in group.topics {
        for partition in topic.partitions {
            refused(&what, partition.error_code, None)?;
            // -1: no committed offset
            if partition.committed_offset >= 0 {
                let committed = Committed {
                    offset: partition.committed_offset,
                    leader_epoch: Some(partition.committed_leader_epoch).filter(|epoch| *epoch >= 0),
                    metadata: partition.metadata.unwrap_or_default().to_string(),
                    lag: None,
                };
                commits.insert((topic.name.to_string(), partition.partition_index), committed);
            }
        }
    }
    Ok(commits)
}

/// Versions for one group have the same fields in other types.
fn in_newer_form(group: &str, answer: OffsetFetchResponse) -> OffsetFetchResponseGroup {
    let topics = answer.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|partition| {
            OffsetFetchResponsePartitions::default()
                .with_partition_index(partition.partition_index)
                .with_committed_offset(partition.committed_offset)
                .with_committed_leader_epoch(partition.committed_leader_epoch)
                .with_metadata(partition.metadata)
                .with_error_code(partition.error_code)
        });
        OffsetFetchResponseTopics::default()
            .with_name(topic.name)
            .with_partitions(partitions.collect())
    });
    OffsetFetchResponseGroup::default()
        .with_group_id(GroupId(text(group)))
        .with_error_code(answer.error_code)
        .with_topics(topics.collect())
}
