//! The changes of local offsets that no commit of the source causes: deletions, and the release of offsets for which members wait.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster, Commits, Committed, GroupListing, GroupType, ListedGroup, TopicPartitions};
use metadata::controller::promotion_ends;
use types::{ErrorCode, LeanCollect, PartitionId};

use super::lanes::Lane;
use super::round::Round;
use super::source_groups::{GROUPS_PER_READ, SourceGroup, batches, same_topics};

/// `follows` says whether an earlier round has copied the group, and found no local commit.
pub async fn sweep(
    round: &Round<'_>,
    source: &Cluster,
    lane: &Lane,
    here: &GroupListing,
    groups: &[SourceGroup],
    follows: &dyn Fn(&str) -> bool,
) {
    if !round.targets.values().any(|target| target.mark.phase.copies()) {
        return;
    }
    let at_source: BTreeMap<&str, &SourceGroup> = groups
        .iter()
        .map(|group| (group.id.as_str(), group))
        .lean_collect();
    for batch in batches(
        here.groups
            .values()
            .filter(|group| round.selection.has_group(&group.id)),
    ) {
        for listed in batch.groups.chunks(GROUPS_PER_READ) {
            let ids: Vec<&str> = listed.iter().map(|group| group.id.as_str()).collect();
            let mut answers = match lane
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
            for group in listed {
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
                let swept = match group.has_members() {
                    true => Box::pin(release(lane, group, commits)).await,
                    false => {
                        let gone = outdated(
                            round,
                            group,
                            at_source.get(group.id.as_str()).copied(),
                            &commits,
                            follows,
                        );
                        match rewound_after_drill(round, &gone, &commits) {
                            Some(rewound) if rewound.is_empty() => Ok(()),
                            Some(rewound) => {
                                lane.commit(group.coordinator, batch.kind, &group.id, &rewound)
                                    .await
                            }
                            None => Box::pin(delete(round, source, lane, batch.kind, &group.id, gone)).await,
                        }
                    }
                };
                if let Err(error) = swept {
                    round.outcome().fail_here(Some(&group.id), &error);
                }
            }
        }
    }
}

/// Confirms the commits that the mirror has reached since they were copied.
async fn release(lane: &Lane, group: &ListedGroup, mut commits: Commits) -> Result<(), AskError> {
    commits.retain(|_, commit| commit.is_ahead());
    if commits.is_empty() {
        return Ok(());
    }
    let partitions = commits.keys().map(|(topic, index)| (topic.as_str(), *index));
    let ends = lane.cluster.known_ends(partitions.lean_collect()).await?;
    commits.retain(|partition, commit| ends.get(partition).is_some_and(|end| commit.offset <= *end));
    for copied in commits.values_mut().flat_map(|commit| &mut commit.copied) {
        copied.is_ahead = false;
    }
    match commits.is_empty() {
        true => Ok(()),
        false => {
            lane.commit(group.coordinator, GroupType::Classic, &group.id, &commits)
                .await
        }
    }
}

/// The offsets that this round has not found on the source, unless the group has moved.
fn outdated(
    round: &Round<'_>,
    group: &ListedGroup,
    at_source: Option<&SourceGroup>,
    commits: &Commits,
    follows: &dyn Fn(&str) -> bool,
) -> TopicPartitions {
    let mut gone = TopicPartitions::new();
    let is_adopted = |topic: &str| round.notes.is_just_adopted(&round.targets[topic]);
    // A group that has run here needs the copied offsets of its idle partitions.
    let has_own_commit = commits
        .iter()
        .any(|((topic, _), commit)| commit.copied.is_none() && !is_adopted(topic));
    let has_moved =
        round.notes.names(&group.id) || (has_own_commit && !(group.is_share() && follows(&group.id)));
    for (topic, index) in commits
        .keys()
        .filter(|(topic, _)| !has_moved || is_adopted(topic))
    {
        let there = at_source.and_then(|group| group.offsets.get(topic));
        // The offsets of a share group can be deleted only for a whole topic.
        if there.is_none_or(|there| !group.is_share() && !there.contains_key(&PartitionId(*index))) {
            gone.entry(topic.clone()).or_default().push(*index);
        }
    }
    gone
}

/// A group that runs only on the standby keeps its offsets after a drill, up to the ends at the failover. `None`: it is no such group.
fn rewound_after_drill(round: &Round<'_>, gone: &TopicPartitions, commits: &Commits) -> Option<Commits> {
    let mut rewound = None;
    for (topic, indexes) in gone {
        let target = &round.targets[topic];
        let ends = promotion_ends(&round.image, &round.link.name, target.id);
        let Some(ends) = ends.filter(|_| round.notes.is_just_adopted(target)) else {
            continue;
        };
        for key in indexes
            .iter()
            .map(|index| (topic.clone(), *index))
            .filter(|key| commits[key].copied.is_none())
        {
            let end = ends.get(key.1 as usize).map_or(0, |end| end.0);
            let beyond =
                (commits[&key].offset > end).then(|| (key, Committed::new(end, None, String::new())));
            rewound.get_or_insert_with(Commits::new).extend(beyond);
        }
    }
    rewound
}

async fn delete(
    round: &Round<'_>,
    source: &Cluster,
    lane: &Lane,
    kind: GroupType,
    group: &str,
    mut gone: TopicPartitions,
) -> Result<(), AskError> {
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
    match kind {
        GroupType::Share => lane.cluster.delete_share_offsets(group, &topics).await,
        _ => lane.cluster.delete_offsets(group, &gone).await,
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
