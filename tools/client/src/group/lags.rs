//! The lag of many groups, with a few requests to each broker.

use std::collections::{BTreeMap, BTreeSet};

use reactor::join_all;
use types::ErrorCode;

use super::committed::{Commits, commits_at};
use super::described::{describe_active, hides_members};
use super::lag::{Progress, bounds, find};
use super::share_offsets::start_offsets_at;
use super::{GroupType, ListedGroup, Member, PartitionLag};
use crate::{AskError, Cluster, Topic, refused, retry};

const OFFSETS_TOPIC: &str = "__consumer_offsets";

#[derive(Debug, Clone)]
pub struct Lags {
    /// The groups, in the order of their ids.
    pub groups: Vec<GroupLag>,
    /// Some groups may be missing, because a partition of `__consumer_offsets` has no leader.
    pub lacks_coordinator: bool,
}

#[derive(Debug, Clone)]
pub struct GroupLag {
    pub group: ListedGroup,
    /// The existing partitions that the group reads, without the members of a share group. The lag is `None` while a partition has
    /// no leader.
    pub partitions: Vec<PartitionLag>,
    /// The group's members also read topics that the client may not describe, and `partitions` lacks those.
    pub has_hidden_topics: bool,
}

impl Cluster {
    /// The lag of these groups, or of all groups that read topics if there are no names. Does not wait for partitions
    /// without a leader: their lag matters most during a failure, and so does that of the others.
    #[reactor::boxed(?Send)]
    pub async fn lags(&self, names: &[String]) -> Result<Lags, AskError> {
        let skipped = [ErrorCode::GroupIdNotFound];
        retry(self.timeout(), async || lags_now(self, names, &skipped).await).await
    }

    /// Like [`Cluster::lags`] of all groups, without those that the client may list but not describe.
    #[reactor::boxed(?Send)]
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
    let asked = by_coordinator.iter().map(async |(coordinator, groups)| {
        let commits = commits(cluster, *coordinator, groups, skipped).await?;
        Ok::<_, AskError>((commits, members(cluster, *coordinator, groups).await?))
    });
    let (mut commits, mut members) = (BTreeMap::new(), BTreeMap::new());
    for of_coordinator in join_all(asked).await {
        let (its_commits, its_members) = of_coordinator?;
        commits.extend(its_commits);
        members.extend(its_members);
    }
    // The coordinator of a classic group does not read the assignments, so it withholds nothing.
    let hidden = hidden_topics(cluster, &topics, members.values().flatten().flatten()).await?;
    let groups = groups.into_iter().filter_map(|group| {
        let (commits, members) = (commits.remove(&group.id)?, members.remove(&group.id));
        let members = members.unwrap_or(Some(Vec::new()));
        let is_visible = |member: &Member| member.assigned.keys().all(|name| !hidden.contains(name));
        let has_hidden_topics = !members
            .as_ref()
            .is_some_and(|members| members.iter().all(is_visible));
        let (kind, members) = (
            group.group_type().unwrap_or(GroupType::Classic),
            members.unwrap_or_default(),
        );
        let progress = Progress::new(kind, &group.protocol_type, &members, &commits, &topics);
        Some((group, has_hidden_topics, progress))
    });
    let groups: Vec<_> = groups.collect();
    // The ends come after the commits. Otherwise a quick consumer would seem to be beyond the end.
    let progress: Vec<&Progress> = groups.iter().map(|(.., progress)| progress).collect();
    let (firsts, ends) = bounds(cluster, &topics, &progress).await?;
    let groups = groups.into_iter().map(|(group, has_hidden_topics, progress)| {
        let mut partitions = progress.lag(&firsts, &ends);
        // Offsets outlive their topic for a while.
        partitions.retain(|found| {
            find(&topics, &found.topic).is_some_and(|topic| topic.partition(found.partition).is_ok())
        });
        GroupLag {
            group,
            partitions,
            has_hidden_topics,
        }
    });
    Ok(Lags {
        groups: groups.collect(),
        lacks_coordinator,
    })
}

/// The members' topics that the client may not describe. The list of all topics lacks them, but it lacks deleted ones, too.
async fn hidden_topics(
    cluster: &Cluster,
    listed: &[Topic],
    members: impl Iterator<Item = &Member>,
) -> Result<BTreeSet<String>, AskError> {
    let assigned = members.flat_map(|member| member.assigned.keys().map(String::as_str));
    let unlisted = BTreeSet::from_iter(assigned.filter(|name| find(listed, name).is_none()));
    if unlisted.is_empty() {
        return Ok(BTreeSet::new());
    }
    let topics = cluster
        .metadata(Some(&Vec::from_iter(unlisted)))
        .await?
        .topics
        .into_iter();
    let denied = topics.filter(|topic| topic.error_code == ErrorCode::TopicAuthorizationFailed.code());
    Ok(denied
        .filter_map(|topic| Some(topic.name?.0.to_string()))
        .collect())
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
        let group = cluster.visible_group(name).await?;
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

/// The members by group, `None` if the coordinator withholds them. Share groups need none: each partition that they have fetched has
/// an offset.
async fn members(
    cluster: &Cluster,
    coordinator: i32,
    groups: &[&ListedGroup],
) -> Result<Vec<(String, Option<Vec<Member>>)>, AskError> {
    let groups: Vec<&ListedGroup> = groups.iter().copied().filter(|group| !is_shared(group)).collect();
    let mut members = Vec::new();
    for (id, described) in describe_active(cluster, coordinator, &groups).await? {
        match described {
            Ok(group) => members.push((id, Some(group.members))),
            Err(error) if hides_members(&error) => members.push((id, None)),
            Err(error) if error.is_retriable() => return Err(error),
            // The request for the offsets has failed in the same way, or the group has changed its type since it was listed.
            Err(_) => {}
        }
    }
    Ok(members)
}

fn is_shared(group: &&ListedGroup) -> bool {
    group.group_type() == Some(GroupType::Share)
}
