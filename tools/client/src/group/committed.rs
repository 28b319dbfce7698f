//! Reads the committed offsets of groups, and stores them unchanged in another cluster.

use std::collections::BTreeMap;

use bytes::Bytes;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use kafka_protocol::messages::{
    GroupId, OffsetCommitRequest, OffsetFetchRequest, OffsetFetchResponse, TopicName,
};
use mirror::offsets::Copied;
use reactor::join_all;
use types::{ErrorCode, LeanCollect, Offset};

use super::{GroupType, share_offsets};
use crate::{AskError, Cluster, refused, retry, text};

/// The first version that takes several groups (KIP-709).
const VERSION_OF_MANY: i16 = 8;
/// A guess: few round trips, and answers of some megabytes if each group reads a thousand partitions.
pub(super) const GROUPS_PER_REQUEST: usize = 200;
/// The last version with topic names in the response.
const VERSION_BY_NAME_MAX: i16 = 9;
/// The first version with `RequireStable` (KIP-447).
const VERSION_OF_STABLE: i16 = 7;
/// Requests in flight to a broker that takes one group at a time. A guess: enough to hide the round trip between regions.
const PIPELINED_MAX: usize = 50;
/// The records of one OffsetCommit are one batch. This is half of Kafka's default for `max.message.bytes`.
const COMMIT_BYTES_MAX: usize = 512 << 10;
/// The most that a record of `__consumer_offsets` takes beside its texts.
const COMMIT_FRAMING_BYTES: usize = 112;
/// ringlog's tagged fields of a partition in OffsetCommit and OffsetFetch.
const FAILOVER_OFFSET_TAG: i32 = 10_000;
const AHEAD_TAG: i32 = 10_001;
const EXPECTED_OFFSET_TAG: i32 = 10_002;

/// Offsets by topic and partition.
pub type Offsets = BTreeMap<(String, i32), i64>;

/// Commits by topic and partition.
pub type Commits = BTreeMap<(String, i32), Committed>;

/// The id of a group with its commits, or with the coordinator's refusal.
pub(super) type GroupCommits = (String, Result<Commits, AskError>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    pub offset: i64,
    /// `None`: the consumer did not send it, or the broker is older than 2.1.
    pub leader_epoch: Option<i32>,
    /// The consumer's own text.
    pub metadata: String,
    /// `None` unless a mirror of this cluster has copied the commit.
    pub copied: Option<Copied>,
    /// The lag as the broker computed it. `None`: the distance to the end of the partition.
    pub(super) lag: Option<i64>,
}

/// The commits of a group, as one question found them.
#[derive(Debug)]
pub struct FoundCommits {
    pub commits: Commits,
    /// A commit is in an open transaction or is not replicated yet. It may soon replace one of these.
    pub has_pending: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stability {
    /// A pending commit fails the group with UNSTABLE_OFFSET_COMMIT.
    Required,
    Ignored,
}

impl Committed {
    pub fn new(offset: i64, leader_epoch: Option<i32>, metadata: String) -> Committed {
        Committed {
            offset,
            leader_epoch,
            metadata,
            copied: None,
            lag: None,
        }
    }

    pub fn with_copied(self, copied: Option<Copied>) -> Committed {
        Committed { copied, ..self }
    }

    /// Whether the commit was beyond the end of its mirror when it was copied.
    pub fn is_ahead(&self) -> bool {
        self.copied.is_some_and(|copied| copied.is_ahead)
    }
}

impl Cluster {
    /// All committed offsets of a group. Those of a share group are its start offsets.
    #[reactor::boxed(?Send)]
    pub async fn committed_offsets(&self, group: &str, kind: GroupType) -> Result<Offsets, AskError> {
        let commits = self.commits(group, kind).await?.into_iter();
        Ok(commits
            .map(|(partition, committed)| (partition, committed.offset))
            .lean_collect())
    }

    /// Like [`Cluster::committed_offsets`], with the metadata of each commit.
    #[reactor::boxed(?Send)]
    pub async fn commits(&self, group: &str, kind: GroupType) -> Result<Commits, AskError> {
        match kind {
            GroupType::Share => share_offsets::start_offsets(self, group).await,
            _ => retry(self.timeout(), async || commits_now(self, group).await).await,
        }
    }

    /// One try for groups with the same coordinator, which are all share groups or none. Each group can fail by itself.
    #[reactor::boxed(?Send)]
    pub async fn find_commits(
        &self,
        coordinator: i32,
        kind: GroupType,
        groups: &[&str],
    ) -> Result<BTreeMap<String, Result<FoundCommits, AskError>>, AskError> {
        let found = |answers: Vec<GroupCommits>, has_pending: bool| {
            answers.into_iter().map(move |(group, commits)| {
                (
                    group,
                    commits.map(|commits| FoundCommits { commits, has_pending }),
                )
            })
        };
        let stable = match kind {
            GroupType::Share => share_offsets::start_offsets_at(self, coordinator, groups).await?,
            _ => fetch(self, coordinator, groups, Stability::Required).await?,
        };
        let is_unstable = |error: &AskError| error.code() == Some(ErrorCode::UnstableOffsetCommit);
        let unstable = stable
            .iter()
            .filter(|(_, commits)| commits.as_ref().is_err_and(is_unstable));
        let unstable: Vec<&str> = unstable.map(|(group, _)| group.as_str()).collect();
        let pending = match unstable.is_empty() {
            true => Vec::new(),
            false => commits_at(self, coordinator, &unstable).await?,
        };
        let mut answers: BTreeMap<_, _> = found(stable, false).lean_collect();
        answers.extend(found(pending, true));
        Ok(answers)
    }

    /// One try to store commits with their epochs and metadata. A group with members rejects them with NON_EMPTY_GROUP. After another
    /// error, any of them may be stored: an error of one partition does not stop the others.
    ///
    /// With `expected`, ringlog answers UNSTABLE_OFFSET_COMMIT if a partition no longer has the offset that it has there. Share groups,
    /// Kafka and releases before 0.5.0 ignore that condition.
    #[reactor::boxed(?Send)]
    pub async fn store_commits(
        &self,
        coordinator: i32,
        kind: GroupType,
        group: &str,
        commits: &Commits,
        expected: Option<&Commits>,
    ) -> Result<(), AskError> {
        if kind == GroupType::Share {
            let offsets = commits
                .iter()
                .map(|(partition, committed)| (partition.clone(), committed.offset));
            return share_offsets::set_at(self, coordinator, group, &offsets.lean_collect()).await;
        }
        let mut result = Ok(());
        for request in commit_requests(group, commits, expected) {
            for topic in self.ask_broker(coordinator, &request).await?.topics {
                for partition in &topic.partitions {
                    let code = match ErrorCode::from_code(partition.error_code) {
                        ErrorCode::None => continue,
                        ErrorCode::UnknownMemberId => ErrorCode::NonEmptyGroup,
                        code => code,
                    };
                    let what = format!("group {group}, {}-{}", &*topic.name.0, partition.partition_index);
                    result = result.and(refused(what, code.code(), None));
                }
            }
        }
        result
    }
}

fn commit_requests(group: &str, commits: &Commits, expected: Option<&Commits>) -> Vec<OffsetCommitRequest> {
    let (mut requests, mut bytes) = (Vec::new(), 0);
    let mut topics: Vec<OffsetCommitRequestTopic> = Vec::new();
    for (key @ (topic, index), committed) in commits {
        let record_bytes = COMMIT_FRAMING_BYTES + group.len() + topic.len() + committed.metadata.len();
        if bytes > 0 && bytes + record_bytes > COMMIT_BYTES_MAX {
            requests.push(std::mem::take(&mut topics));
            bytes = 0;
        }
        bytes += record_bytes;
        let mut tags = committed.copied.map(tags_of).unwrap_or_default();
        if let Some(expected) = expected {
            let offset = expected.get(key).map_or(Offset::NONE.0, |commit| commit.offset);
            tags.insert(EXPECTED_OFFSET_TAG, Bytes::copy_from_slice(&offset.to_be_bytes()));
        }
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(*index)
            .with_committed_offset(committed.offset)
            .with_committed_leader_epoch(committed.leader_epoch.unwrap_or(-1))
            .with_committed_metadata(Some(text(&committed.metadata)))
            .with_unknown_tagged_fields(tags);
        match topics.last_mut() {
            Some(last) if &*last.name.0 == topic.as_str() => last.partitions.push(partition),
            _ => topics.push(
                OffsetCommitRequestTopic::default()
                    .with_name(TopicName(text(topic)))
                    .with_partitions(vec![partition]),
            ),
        }
    }
    requests.push(topics);
    let requests = requests.into_iter().map(|topics| {
        OffsetCommitRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_generation_id_or_member_epoch(-1)
            .with_retention_time_ms(-1)
            .with_topics(topics)
    });
    requests.collect()
}

fn tags_of(copied: Copied) -> BTreeMap<i32, Bytes> {
    let offset = Bytes::copy_from_slice(&copied.failover_offset.0.to_be_bytes());
    let mut tags = BTreeMap::from([(FAILOVER_OFFSET_TAG, offset)]);
    tags.extend(copied.is_ahead.then(|| (AHEAD_TAG, Bytes::from_static(&[1]))));
    tags
}

fn copied_of(tags: &BTreeMap<i32, Bytes>) -> Option<Copied> {
    let offset = tags.get(&FAILOVER_OFFSET_TAG)?[..].try_into().ok()?;
    Some(Copied {
        failover_offset: Offset(i64::from_be_bytes(offset)),
        is_ahead: tags.contains_key(&AHEAD_TAG),
    })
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
    fetch(cluster, coordinator, groups, Stability::Ignored).await
}

async fn fetch(
    cluster: &Cluster,
    coordinator: i32,
    groups: &[&str],
    stability: Stability,
) -> Result<Vec<GroupCommits>, AskError> {
    let client = cluster.broker(coordinator).await?;
    let version = client
        .version_of::<OffsetFetchRequest>()?
        .min(VERSION_BY_NAME_MAX);
    let mut answers = Vec::with_capacity(groups.len());
    let requires_stable = stability == Stability::Required && version >= VERSION_OF_STABLE;
    if version < VERSION_OF_MANY {
        for groups in groups.chunks(PIPELINED_MAX) {
            let asked = groups.iter().map(|group| async move {
                let request = OffsetFetchRequest::default()
                    .with_group_id(GroupId(text(group)))
                    .with_topics(None)
                    .with_require_stable(requires_stable);
                cluster.ask_broker_at(coordinator, version, &request).await
            });
            for (group, answer) in groups.iter().zip(join_all(asked).await) {
                answers.push(((*group).to_owned(), commits(in_newer_form(group, answer?))));
            }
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
        let request = OffsetFetchRequest::default()
            .with_groups(asked.collect())
            .with_require_stable(requires_stable);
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
                    copied: copied_of(&partition.unknown_tagged_fields),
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the commits of a large group exceed `max.message.bytes`, or lose their epochs on the way.
    #[test]
    fn large_commits_are_split_and_stay_unchanged() {
        let committed = |index: i32| Committed::new(index.into(), Some(7), "m".repeat(4_000));
        let topic = |index: i32| format!("t{}", index / 100);
        let commits: Commits = (0..300)
            .map(|index| ((topic(index), index), committed(index)))
            .collect();
        let requests = commit_requests("g", &commits, None);
        assert_eq!(requests.len(), 3);
        let mut sent = Commits::new();
        for topic in requests.iter().flat_map(|request| &request.topics) {
            for partition in &topic.partitions {
                let metadata = partition.committed_metadata.clone().unwrap().to_string();
                let epoch = Some(partition.committed_leader_epoch);
                let committed = Committed::new(partition.committed_offset, epoch, metadata);
                sent.insert((topic.name.to_string(), partition.partition_index), committed);
            }
        }
        assert_eq!(sent, commits);
    }
}
