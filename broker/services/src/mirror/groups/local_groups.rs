//! The changes of local offsets that no commit of the source causes: deletions, and the release of offsets for which consumers wait.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster, Commits, Committed, GroupType, ListedGroup, TopicPartitions};
use metadata::controller::promotion_ends;
use mirror::offsets::{IdleGroup, IdleTopic, OffsetCleanup};
use types::{ErrorCode, LeanCollect, Offset};

use super::clients::PooledClient;
use super::round::Round;
use super::source_groups::{GROUPS_PER_READ, SourceGroup, batches, by_topic, same_topics};

/// Lets consumers start at the offsets that the mirrors have reached. It does not need the source.
pub async fn release_reached(round: &Round<'_>, client: &PooledClient, here: &[&ListedGroup]) {
    let classic = Vec::from_iter(here.iter().copied().filter(|group| !group.is_share()));
    let change = async |group: &ListedGroup, _: GroupType, commits: Commits| {
        Box::pin(release(client, group, commits)).await
    };
    change_each(round, client, &classic, change).await;
}

/// Deletes or rewinds the offsets that the source does not have. `follows` gives [`IdleGroup::follows`].
pub async fn clean_up(
    round: &Round<'_>,
    source: &Cluster,
    client: &PooledClient,
    here: &[&ListedGroup],
    groups: &[SourceGroup],
    follows: &dyn Fn(&str) -> bool,
) {
    let at_source: BTreeMap<&str, &SourceGroup> = groups
        .iter()
        .map(|group| (group.id.as_str(), group))
        .lean_collect();
    let change = async |group: &ListedGroup, kind: GroupType, commits: Commits| {
        let idle = IdleGroup {
            is_share: group.is_share(),
            is_noted: round.notes.names(&group.id),
            follows: follows(&group.id),
            topics: idle_topics(
                round,
                at_source.get(group.id.as_str()).copied(),
                kind,
                commits.clone(),
            ),
        };
        // An adoption replaces the commits of clients on purpose, and must not wait for their open transactions.
        let expected = idle
            .topics
            .iter()
            .all(|topic| !topic.is_adopted)
            .then_some(&commits);
        match idle.cleanup() {
            OffsetCleanup::Delete(gone) => {
                Box::pin(delete(round, source, client, kind, group, gone, expected)).await
            }
            OffsetCleanup::Rewind(ends) if ends.is_empty() => Ok(()),
            OffsetCleanup::Rewind(ends) => {
                let ends = ends.into_iter().map(|(topic, index, end)| {
                    ((topic, index.0), Committed::new(end.0, None, String::new()))
                });
                let rewound: Commits = ends.lean_collect();
                client
                    .commit(group.coordinator, kind, &group.id, &rewound, None)
                    .await
            }
        }
    };
    let idle = Vec::from_iter(here.iter().copied().filter(|group| !group.has_members()));
    change_each(round, client, &idle, change).await;
}

/// Calls `change` for each selected group, with its commits for the mirrors that copy.
async fn change_each(
    round: &Round<'_>,
    client: &PooledClient,
    groups: &[&ListedGroup],
    change: impl AsyncFn(&ListedGroup, GroupType, Commits) -> Result<(), AskError>,
) {
    if !round.has_copying_topics() {
        return;
    }
    let selected = groups
        .iter()
        .copied()
        .filter(|group| round.selection.has_group(&group.id));
    for batch in batches(selected) {
        for listed in batch.groups.chunks(GROUPS_PER_READ) {
            let ids: Vec<&str> = listed.iter().map(|group| group.id.as_str()).collect();
            let mut answers = match client
                .cluster
                .find_commits(batch.coordinator, batch.kind, &ids)
                .await
            {
                Ok(answers) => answers,
                Err(error) => {
                    round.outcome().fail_here(None, &error);
                    break;
                }
            };
            for &group in listed {
                let mut commits = match answers.remove(&group.id) {
                    Some(Ok(found)) => found.commits,
                    Some(Err(error)) if error.is_retriable() => {
                        round.outcome().fail_here(Some(&group.id), &error);
                        continue;
                    }
                    Some(Err(_)) | None => continue,
                };
                commits.retain(|(topic, _), _| {
                    round
                        .targets
                        .get(topic)
                        .is_some_and(|target| target.mark.phase.copies())
                });
                if let Err(error) = change(group, batch.kind, commits).await {
                    round.outcome().fail_here(Some(&group.id), &error);
                }
            }
        }
    }
}

/// Confirms the commits that the mirror has reached since they were copied.
async fn release(client: &PooledClient, group: &ListedGroup, mut commits: Commits) -> Result<(), AskError> {
    commits.retain(|_, commit| commit.is_ahead());
    if commits.is_empty() {
        return Ok(());
    }
    let partitions = commits.keys().map(|(topic, index)| (topic.as_str(), *index));
    let ends = client.cluster.known_ends(partitions.lean_collect()).await?;
    commits.retain(|partition, commit| ends.get(partition).is_some_and(|end| commit.offset <= *end));
    for copied in commits.values_mut().flat_map(|commit| &mut commit.copied) {
        copied.is_ahead = false;
    }
    match commits.is_empty() {
        true => Ok(()),
        false => {
            client
                .commit(
                    group.coordinator,
                    GroupType::Classic,
                    &group.id,
                    &commits,
                    Some(&commits),
                )
                .await
        }
    }
}

fn idle_topics<'a>(
    round: &Round<'_>,
    at_source: Option<&'a SourceGroup>,
    kind: GroupType,
    commits: Commits,
) -> Vec<IdleTopic<'a>> {
    let topics = by_topic(kind, commits).into_iter().map(|(name, local)| {
        let target = &round.targets[&name];
        IdleTopic {
            source: at_source.and_then(|group| group.offsets.get(&name)),
            is_adopted: round.notes.is_just_adopted(target),
            promotion_ends: promotion_ends(&round.image, &round.link.name, target.id),
            name,
            local,
        }
    });
    topics.collect()
}

async fn delete(
    round: &Round<'_>,
    source: &Cluster,
    client: &PooledClient,
    kind: GroupType,
    listed: &ListedGroup,
    mut gone: TopicPartitions,
    expected: Option<&Commits>,
) -> Result<(), AskError> {
    let group = listed.id.as_str();
    if gone.is_empty() || !round.outcome().is_complete {
        return Ok(());
    }
    match confirm(round, source, kind, group, &mut gone).await {
        Ok(()) if !gone.is_empty() => {}
        Err(error) if error.code() != Some(ErrorCode::GroupAuthorizationFailed) => {
            round
                .outcome()
                .for_group(group, |outcome| outcome.fail_at_source(&error));
            return Ok(());
        }
        Ok(()) | Err(_) => return Ok(()),
    }
    let topics: BTreeSet<String> = gone.keys().cloned().lean_collect();
    tracing::info!(
        link = round.link.name,
        group,
        ?topics,
        "deleting offsets that the source does not have"
    );
    match (kind, expected) {
        (GroupType::Share, _) => client.cluster.delete_share_offsets(group, &topics).await,
        (_, None) => client.cluster.delete_offsets(group, &gone).await,
        (_, Some(expected)) => delete_unchanged(client, listed, &gone, expected).await,
    }
}

/// Unlike OffsetDelete, a conditional commit of -1 spares the offsets if a client has committed since the read.
async fn delete_unchanged(
    client: &PooledClient,
    group: &ListedGroup,
    gone: &TopicPartitions,
    expected: &Commits,
) -> Result<(), AskError> {
    let mut deletions = Commits::new();
    for (topic, indexes) in gone {
        let none = Committed::new(Offset::NONE.0, None, String::new());
        deletions.extend(
            indexes
                .iter()
                .map(|index| ((topic.clone(), *index), none.clone())),
        );
    }
    let deleted = client.commit(
        group.coordinator,
        GroupType::Classic,
        &group.id,
        &deletions,
        Some(expected),
    );
    match deleted.await {
        // The group now runs here, so no promotion waits for it.
        Err(error) if error.code() == Some(ErrorCode::UnstableOffsetCommit) => Ok(()),
        deleted => deleted,
    }
}

/// Keeps only the offsets that the source denies having. Its lists silently omit the groups and topics that the link may not describe.
async fn confirm(
    round: &Round<'_>,
    source: &Cluster,
    kind: GroupType,
    group: &str,
    gone: &mut TopicPartitions,
) -> Result<(), AskError> {
    let there = match source.commits(group, kind).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Commits::new(),
        there => there?,
    };
    // The deletion of a topic deletes its offsets, too. The mirror keeps both.
    let same = same_topics(round, source, gone.keys()).await?;
    gone.retain(|topic, indexes| {
        indexes.retain(|index| !there.contains_key(&(topic.clone(), *index)));
        same.contains(topic) && !indexes.is_empty()
    });
    Ok(())
}
