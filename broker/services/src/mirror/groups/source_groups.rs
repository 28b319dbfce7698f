//! Reads the selected groups of the source, with their offsets for the link's topics.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster, FoundCommits, GroupListing, GroupType, ListedGroup};
use mirror::offsets::{Commit, Commits};
use mirror::{Omission, Problem, ProblemKind};
use net::client::ClientError;
use reactor::join_all;
use types::{ErrorCode, LeaderEpoch, LeanCollect, Offset, PartitionId};

use super::round::Round;

/// Only this many groups are in memory with their offsets for all topics, for each broker of the source.
pub const GROUPS_PER_READ: usize = 200;

pub struct SourceGroup {
    pub id: String,
    /// `Share`, or `Classic` for all groups that commit offsets.
    pub kind: GroupType,
    pub has_members: bool,
    /// By the names of the round's targets. Never empty.
    pub offsets: BTreeMap<String, Commits>,
}

/// Groups that one request can name.
pub struct Batch<'a> {
    pub coordinator: i32,
    pub kind: GroupType,
    pub groups: Vec<&'a ListedGroup>,
}

pub async fn read(round: &Round<'_>, source: &Cluster, listing: &GroupListing) -> Vec<SourceGroup> {
    let selected = listing
        .groups
        .values()
        .filter(|group| round.selection.has_group(&group.id));
    let batches = batches(selected);
    let found = join_all(batches.iter().map(|batch| read_batch(round, source, batch))).await;
    let mut groups: Vec<SourceGroup> = found.into_iter().flatten().collect();
    // Asked after the offsets. In the other order, a topic could be created again between the two questions.
    match same_topics(
        round,
        source,
        groups.iter().flat_map(|group| group.offsets.keys()),
    )
    .await
    {
        Ok(same) => groups.retain_mut(|group| {
            group.offsets.retain(|topic, _| same.contains(topic));
            !group.offsets.is_empty()
        }),
        Err(error) => {
            round.outcome().fail_at_source(&error);
            groups.clear();
        }
    }
    groups
}

pub fn batches<'a>(groups: impl Iterator<Item = &'a ListedGroup>) -> Vec<Batch<'a>> {
    let mut batches: BTreeMap<(i32, bool), Batch<'a>> = BTreeMap::new();
    for group in groups {
        let batch = batches
            .entry((group.coordinator, group.is_share()))
            .or_insert(Batch {
                coordinator: group.coordinator,
                kind: if group.is_share() {
                    GroupType::Share
                } else {
                    GroupType::Classic
                },
                groups: Vec::new(),
            });
        batch.groups.push(group);
    }
    batches.into_values().collect()
}

pub fn by_topic(kind: GroupType, commits: client::Commits) -> BTreeMap<String, Commits> {
    let mut topics: BTreeMap<String, Commits> = BTreeMap::new();
    for ((topic, partition), committed) in commits {
        // For a share group, brokers name the partition's present epoch. It is not part of the start offset.
        let leader_epoch = committed.leader_epoch.filter(|_| kind != GroupType::Share);
        let commit = Commit {
            offset: Offset(committed.offset),
            leader_epoch: leader_epoch.map_or(LeaderEpoch::NONE, LeaderEpoch),
            metadata: committed.metadata,
            copied: committed.copied,
        };
        topics
            .entry(topic)
            .or_default()
            .insert(PartitionId(partition), commit);
    }
    topics
}

async fn read_batch(round: &Round<'_>, source: &Cluster, batch: &Batch<'_>) -> Vec<SourceGroup> {
    let mut groups = Vec::new();
    for listed in batch.groups.chunks(GROUPS_PER_READ) {
        let ids: Vec<&str> = listed.iter().map(|group| group.id.as_str()).collect();
        let mut answers = match source.find_commits(batch.coordinator, batch.kind, &ids).await {
            Ok(answers) => answers,
            Err(AskError::Connection(ClientError::NotServed { .. })) if batch.kind == GroupType::Share => {
                round.outcome().omit(Omission::of_link(
                    "the start offsets of share groups",
                    "The source does not support DescribeShareGroupOffsets.",
                ));
                break;
            }
            Err(error) => {
                round.outcome().fail_at_source(&error);
                break;
            }
        };
        for group in listed {
            match answers.remove(&group.id) {
                Some(Ok(found)) => groups.extend(source_group(round, group, batch.kind, found)),
                // The group was deleted after it was listed.
                Some(Err(error)) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
                Some(Err(error)) => round
                    .outcome()
                    .for_group(&group.id, |outcome| outcome.fail_at_source(&error)),
                None => round.outcome().is_complete = false,
            }
        }
    }
    groups
}

fn source_group(
    round: &Round<'_>,
    listed: &ListedGroup,
    kind: GroupType,
    found: FoundCommits,
) -> Option<SourceGroup> {
    let mut offsets: BTreeMap<String, Commits> = BTreeMap::new();
    for (topic, commits) in by_topic(kind, found.commits) {
        let Some(target) = round.targets.get(&topic) else {
            continue;
        };
        let commits = commits.into_iter();
        let mut commits: Commits = commits
            .filter_map(|(partition, commit)| Some((partition, target.commit_for(partition, commit)?)))
            .lean_collect();
        // Without its offset the group would skip or repeat records, so only the text is left out.
        for commit in commits.values_mut() {
            if commit.metadata.encode_utf16().count() > round.metadata_length_max {
                commit.metadata = String::new();
                let reason = "It is longer than this cluster's offset.metadata.max.bytes.";
                round.outcome().omit(Omission {
                    topic: Some(topic.clone()),
                    ..Omission::of_group(&listed.id, "the offset metadata", reason)
                });
            }
        }
        if !commits.is_empty() {
            offsets.insert(topic, commits);
        }
    }
    // A running application nearly always has a commit under way. For one that has stopped, it is the last one.
    if found.has_pending && !listed.has_members() && !offsets.is_empty() {
        let problem = Problem::new(
            ProblemKind::Other,
            format!(
                "Group {} has offsets in an open transaction on the source.",
                listed.id
            ),
            "Wait for the transaction's timeout, or let its producer end it.",
        );
        round
            .outcome()
            .confine(&listed.id, offsets.keys(), |outcome| outcome.delay(problem));
    }
    (!offsets.is_empty()).then(|| SourceGroup {
        id: listed.id.clone(),
        kind,
        has_members: listed.has_members(),
        offsets,
    })
}

/// The named topics that the source has neither deleted nor replaced.
pub async fn same_topics(
    round: &Round<'_>,
    source: &Cluster,
    names: impl Iterator<Item = &String>,
) -> Result<BTreeSet<String>, AskError> {
    let names: BTreeSet<&str> = names.map(String::as_str).lean_collect();
    if names.is_empty() {
        return Ok(BTreeSet::new());
    }
    let names = Vec::from_iter(names);
    let found = source.metadata(Some(names.as_slice())).await?.topics;
    let same = found.into_iter().filter_map(|topic| {
        let name = topic.name.as_ref()?.to_string();
        let exists = ErrorCode::from_code(topic.error_code).is_ok();
        (exists && round.targets.get(&name)?.copies(topic.topic_id)).then_some(name)
    });
    Ok(same.lean_collect())
}
