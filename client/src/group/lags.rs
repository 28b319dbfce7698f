//! The lag of many groups, with a few requests to each broker.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use types::ErrorCode;

use super::committed::{Commits, commits_at};
use super::lag::lag;
use super::share_offsets::start_offsets_at;
use super::{GroupType, ListedGroup, Offsets, PartitionLag};
use crate::{AskError, Cluster, OffsetSpec, Topic, refused, retry};

const OFFSETS_TOPIC: &str = "__consumer_offsets";

#[derive(Debug, Clone)]
pub struct Lags {
    /// In the order of their ids.
    pub groups: Vec<GroupLag>,
    /// Some groups may be missing, because a partition of `__consumer_offsets` has no leader.
    pub lacks_coordinator: bool,
}

#[derive(Debug, Clone)]
pub struct GroupLag {
    pub group: ListedGroup,
    /// Existing partitions with a commit, without their members. The lag is `None` while a partition has no leader.
    pub partitions: Vec<PartitionLag>,
}

impl Cluster {
    /// The lag of these groups, or of all groups that read topics if there are no names. Does not wait for partitions
    /// without a leader: their lag matters most during a failure, and so does that of the others.
    pub async fn lags(&self, names: &[String]) -> Result<Lags, AskError> {
        let skipped = [ErrorCode::GroupIdNotFound];
        retry(self.timeout(), async || lags_now(self, names, &skipped).await).await
    }

    /// Like [`Cluster::lags`] of all groups, without those that the client may list but not describe.
    pub async fn permitted_lags(&self) -> Result<Lags, AskError> {
        let skipped = [ErrorCode::GroupIdNotFound, ErrorCode::GroupAuthorizationFailed];
        retry(self.timeout(), async || lags_now(self, &[], &skipped).await).await
    }
}

async fn lags_now(cluster: &Cluster, names: &[String], skipped: &[ErrorCode]) -> Result<Lags, AskError> {
    let topics = cluster.topics(None).await?;
    let is_short = |topic: &Topic| topic.name == OFFSETS_TOPIC && topic.leaderless().is_some();
    let lacks_coordinator = names.is_empty() && topics.iter().any(is_short);
    let groups = select(cluster, names).await?;
    let mut by_coordinator: BTreeMap<i32, Vec<&ListedGroup>> = BTreeMap::new();
    for group in &groups {
        by_coordinator.entry(group.coordinator).or_default().push(group);
    }
    let asked = by_coordinator
        .iter()
        .map(|(coordinator, groups)| commits(cluster, *coordinator, groups, skipped));
    let mut commits = BTreeMap::new();
    for of_coordinator in join_all(asked).await {
        commits.extend(of_coordinator?);
    }
    // The ends come after the commits. Otherwise a quick consumer would seem to be beyond the end.
    let ends = ends(cluster, &topics, &commits).await?;
    let existing: BTreeSet<(&str, i32)> = topics
        .iter()
        .flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|partition| (&*topic.name, partition.index))
        })
        .collect();
    let groups = groups.into_iter().filter_map(|group| {
        let mut partitions = lag(&[], &commits.remove(&group.id)?, &ends);
        // Offsets outlive their topic for a while.
        partitions.retain(|found| existing.contains(&(&*found.topic, found.partition)));
        Some(GroupLag { group, partitions })
    });
    Ok(Lags {
        groups: groups.collect(),
        lacks_coordinator,
    })
}

async fn select(cluster: &Cluster, names: &[String]) -> Result<Vec<ListedGroup>, AskError> {
    let mut groups = Vec::new();
    if names.is_empty() {
        groups = cluster.groups_now(&[], &[]).await?;
        // Kafka Connect and others use groups for their own protocols. Without a type, a group has only offsets.
        groups.retain(|group| matches!(&*group.protocol_type, "consumer" | "share" | "streams" | ""));
        // Two brokers may list a group while its coordinator changes. If the wrong one remains, it refuses, and all begins again.
        groups.dedup_by(|one, other| one.id == other.id);
    }
    // Only its coordinator can tell that a group does not exist. The lists may lack it during a change of coordinators.
    for name in BTreeSet::from_iter(names) {
        let group = cluster.group(name).await?;
        if group.is_dead() {
            refused(format!("group {name}"), ErrorCode::GroupIdNotFound.code(), None)?;
        }
        groups.push(ListedGroup {
            id: group.id,
            kind: group.kind.name().to_owned(),
            protocol_type: group.protocol_type,
            state: group.state,
            coordinator: group.coordinator,
        });
    }
    Ok(groups)
}

/// The commits by group. Leaves out groups that fail with a `skipped` code, such as those deleted after they were listed.
async fn commits(
    cluster: &Cluster,
    coordinator: i32,
    groups: &[&ListedGroup],
    skipped: &[ErrorCode],
) -> Result<Vec<(String, Commits)>, AskError> {
    let is_shared = |group: &&ListedGroup| group.kind.eq_ignore_ascii_case(GroupType::Share.name());
    let (shared, others): (Vec<&ListedGroup>, Vec<_>) = groups.iter().copied().partition(is_shared);
    let names: Vec<&str> = others.iter().map(|group| &*group.id).collect();
    let mut answers = commits_at(cluster, coordinator, &names).await?;
    let names: Vec<&str> = shared.iter().map(|group| &*group.id).collect();
    answers.extend(start_offsets_at(cluster, coordinator, &names).await?);
    let answers = answers.into_iter().filter_map(|(group, commits)| match commits {
        Err(error) if error.code().is_some_and(|code| skipped.contains(&code)) => None,
        commits => Some(commits.map(|commits| (group, commits))),
    });
    answers.collect()
}

async fn ends(
    cluster: &Cluster,
    topics: &[Topic],
    commits: &BTreeMap<String, Commits>,
) -> Result<Offsets, AskError> {
    let keys = commits.values().flat_map(Commits::keys);
    let committed: BTreeSet<(&str, i32)> = keys.map(|(topic, index)| (&**topic, *index)).collect();
    let is_committed = |topic: &str, index| committed.contains(&(topic, index));
    cluster
        .offsets_now(topics, is_committed, OffsetSpec::Latest)
        .await
}
