//! The offsets of groups in a rollback.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster, Commits, Committed, GroupType, refused, retry};
use mirror::rollback::{ID_PREFIX, Translation};
use operations::listed;
use types::{ErrorCode, LeanCollect};

use super::prepare::TopicPair;
use super::rejection;
use super::scope::Scope;
use crate::{CliError, output};

/// A group of this cluster, with its commits in the topics of the rollback.
pub struct LocalGroup {
    id: String,
    kind: GroupType,
    has_members: bool,
    pub commits: Commits,
}

/// The ids of groups.
#[derive(Default)]
pub struct GroupsOutcome {
    pub translated: Vec<String>,
    /// Groups that will process some records again.
    pub repeating: BTreeSet<String>,
    /// Groups that were reset here to an offset that they have passed in the old cluster. They keep the old
    /// cluster's offset.
    pub skipping: BTreeSet<String>,
    /// Groups that need another run.
    pub unfinished: Vec<String>,
}

pub async fn local(scope: &Scope<'_>) -> Result<Vec<LocalGroup>, AskError> {
    let (names, mut found) = (BTreeSet::from_iter(scope.names()), Vec::new());
    for group in scope.cluster.groups(&[], &[]).await? {
        let kind = if group.is_share() {
            GroupType::Share
        } else {
            GroupType::Classic
        };
        let mut commits = scope.cluster.commits(&group.id, kind).await?;
        commits.retain(|(topic, _), _| names.contains(topic));
        // The link copies the group with the progress like any other.
        if !commits.is_empty() && !group.id.starts_with(ID_PREFIX) {
            found.push(LocalGroup {
                has_members: group.has_members(),
                id: group.id,
                kind,
                commits,
            });
        }
    }
    Ok(found)
}

/// Waits until no commit of the group is in a transaction.
pub async fn stable_commits(cluster: &Cluster, group: &str, kind: GroupType) -> Result<Commits, AskError> {
    retry(cluster.timeout(), async || {
        let mut found = cluster
            .find_commits(cluster.coordinator(group).await?, kind, &[group])
            .await?;
        match found.remove(group).ok_or_else(|| AskError::Incomplete {
            what: "OffsetFetch",
            lacks: group.to_owned(),
        })? {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(Commits::new()),
            Err(error) => Err(error),
            Ok(found) => {
                let code = if found.has_pending {
                    ErrorCode::UnstableOffsetCommit
                } else {
                    ErrorCode::None
                };
                refused(format!("group {group}"), code.code(), None).map(|()| found.commits)
            }
        }
    })
    .await
}

/// Sets the offsets of the link's groups in the old cluster. A group that is rejected does not hold up the others.
pub async fn translate(
    scope: &Scope<'_>,
    old: &Cluster,
    pairs: &[TopicPair<'_>],
) -> Result<GroupsOutcome, CliError> {
    let (selection, mut outcome) = (
        scope.link.selection().map_err(rejection)?,
        GroupsOutcome::default(),
    );
    let pairs: BTreeMap<&str, &TopicPair<'_>> = pairs
        .iter()
        .map(|pair| (pair.here.name.as_str(), pair))
        .lean_collect();
    for group in local(scope).await? {
        if !selection.has_group(&group.id) {
            output::warn(&format!(
                "the link does not select group {}, so its offsets are not translated",
                group.id
            ));
            continue;
        }
        let reason = match group.has_members {
            true => "it still has members here; stop them".to_owned(),
            false => match Box::pin(translate_one(scope.cluster, old, &group, &pairs, &mut outcome)).await {
                Ok(()) => continue,
                Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => {
                    "it has members in the old cluster; stop them".to_owned()
                }
                Err(error) if error.code().is_some() => error.to_string(),
                Err(error) => return Err(error.into()),
            },
        };
        output::warn(&format!(
            "the offsets of group {} are not translated: {reason}",
            group.id
        ));
        outcome.unfinished.push(group.id);
    }
    Ok(outcome)
}

async fn translate_one(
    cluster: &Cluster,
    old: &Cluster,
    group: &LocalGroup,
    pairs: &BTreeMap<&str, &TopicPair<'_>>,
    outcome: &mut GroupsOutcome,
) -> Result<(), AskError> {
    let (id, mut changed) = (&group.id, Commits::new());
    let present = match old.commits(id, group.kind).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Commits::new(),
        commits => commits?,
    };
    for (key, commit) in stable_commits(cluster, id, group.kind).await? {
        let progress = pairs
            .get(key.0.as_str())
            .and_then(|pair| pair.progress.get(key.1 as usize));
        let old_offset = present.get(&key).map(|commit| commit.offset);
        let (offset, doubt) = match progress
            .and_then(|progress| progress.translate(commit.offset, old_offset))
        {
            None => {
                // A copied offset is behind if its group has stayed in the old cluster. Those of share groups have no mark.
                let is_local = commit.copied.is_none() && group.kind != GroupType::Share;
                let is_replay =
                    |old: &i64| progress.is_some_and(|progress| progress.ends_replay(commit.offset, *old));
                if let Some(old_offset) = old_offset.filter(|old| is_local && is_replay(old)) {
                    output::warn(&format!(
                        "group {id} is at offset {} of {}-{}, but continues at {old_offset} in the old cluster; \
                             reset it there to finish its replay",
                        commit.offset, key.0, key.1
                    ));
                    outcome.skipping.insert(id.clone());
                }
                continue;
            }
            Some(Translation::Exact(offset)) => (offset, None),
            Some(Translation::Earlier(offset)) => (
                offset,
                Some("the nearest one that the rollback has kept".to_owned()),
            ),
            Some(Translation::AtStrays { offset, skipping }) => (
                offset,
                Some(format!(
                    "where other producers have written; offset {skipping} would skip their records"
                )),
            ),
        };
        if let Some(doubt) = doubt {
            output::warn(&format!(
                "group {id} will repeat records of {}-{} from offset {offset}, {doubt}",
                key.0, key.1
            ));
            outcome.repeating.insert(id.clone());
        }
        if Some(offset) != old_offset {
            // The old cluster does not know this cluster's leader epochs, and the metadata may list records relative to its offset.
            let metadata = if offset == commit.offset {
                commit.metadata
            } else {
                String::new()
            };
            changed.insert(key, Committed::new(offset, None, metadata));
        }
    }
    if !changed.is_empty() {
        store(old, group, &changed).await?;
        outcome.translated.push(id.clone());
    }
    Ok(())
}

/// Moves the local groups back to the ends at the promotion. Otherwise they would skip the source's records at the discarded offsets.
pub async fn rewind(scope: &Scope<'_>) -> Result<(), CliError> {
    let ends: BTreeMap<_, _> = scope
        .topics
        .iter()
        .map(|topic| (topic.name.as_str(), &topic.ends))
        .lean_collect();
    let mut groups = local(scope).await?;
    for group in &mut groups {
        let beyond = group.commits.iter().filter_map(|(key, commit)| {
            let end = ends.get(key.0.as_str())?.get(key.1 as usize)?.0;
            (commit.offset > end).then(|| (key.clone(), Committed::new(end, None, String::new())))
        });
        group.commits = beyond.lean_collect();
    }
    // A member may be further than its commit.
    let active = Vec::from_iter(
        groups
            .iter()
            .filter(|group| group.has_members)
            .map(|group| &group.id),
    );
    if !active.is_empty() {
        return Err(rejection(format!(
            "stop the members of {} first: they may have read records that would be removed",
            listed("group", &active)
        )));
    }
    for group in groups.iter().filter(|group| !group.commits.is_empty()) {
        store(scope.cluster, group, &group.commits).await?;
    }
    Ok(())
}

async fn store(cluster: &Cluster, group: &LocalGroup, commits: &Commits) -> Result<(), AskError> {
    retry(cluster.timeout(), async || {
        cluster
            .store_commits(
                cluster.coordinator(&group.id).await?,
                group.kind,
                &group.id,
                commits,
                None,
            )
            .await
    })
    .await
}
