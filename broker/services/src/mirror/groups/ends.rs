//! Reads the log ends of both clusters, which decide what a copied commit stores for a failover.

use client::{Cluster, GroupType};
use metadata::controller::mirror_stop;
use mirror::offsets::{CommitContext, Commits};
use mirror::safe_offsets::{Ends, GroupOffsets, SafeOffsets};
use mirror::{Problem, SourceEnds};
use types::{LeanCollect, Offset, PartitionId, TopicIdPartition};

use super::round::Round;
use super::source_groups::SourceGroup;
use crate::mirror::link_task::source_ends::{self, Isolation};
use crate::mirror::source::problem_of;

#[derive(Default)]
pub struct CopiedEnds {
    safe: SafeOffsets,
    /// The log ends of the mirrors, as of the last round that had new offsets.
    local: SourceEnds,
    /// The position of the metadata when the mirrors last had everything. A truncation changes it.
    level_at: Option<Offset>,
}

impl CopiedEnds {
    /// Asks nothing while all offsets are safe. After a failure, the earlier offsets stay the safe ones.
    pub async fn refresh(
        &mut self,
        round: &Round<'_>,
        source: &Cluster,
        local: &Cluster,
        groups: &[SourceGroup],
    ) {
        let offsets = of_mirrors(round, groups);
        let position = round.image.position().offset;
        if offsets.is_empty() || (self.safe.are(&offsets) && self.level_at == Some(position)) {
            return;
        }
        let at_source = Box::pin(read_source(round, source)).await;
        let mirrors = round
            .targets
            .iter()
            .filter(|(_, target)| target.mark.phase.copies());
        let names = Vec::from_iter(mirrors.map(|(name, _)| name.as_str()));
        let here = Box::pin(source_ends::read(
            local,
            &names,
            &[Isolation::Uncommitted, Isolation::Committed],
        ))
        .await;
        match (at_source, here) {
            (Ok(at_source), Ok(here)) => {
                self.local = here.ends;
                self.safe
                    .advance(offsets, at_source, &stable_ends(round, &self.local));
                self.level_at = self.safe.is_level().then_some(position);
            }
            (Err(problem), _) | (_, Err(problem)) => round.outcome().delay(problem),
        }
        round.outcome().held_back_by = self.safe.held_back_by().cloned();
    }

    /// The group's commits for a topic, as this cluster must store them. `stored` are the present ones.
    pub fn commits(&self, round: &Round<'_>, group: &SourceGroup, topic: &str, stored: &Commits) -> Commits {
        let (target, mut commits) = (&round.targets[topic], group.offsets[topic].clone());
        let ends = self.local.get(topic).and_then(|logs| logs.as_ref().ok());
        for (partition, commit) in &mut commits {
            let end = ends
                .zip(partition.index())
                .and_then(|(logs, index)| logs.ends.get(index));
            let context = CommitContext {
                is_share: group.kind == GroupType::Share,
                phase: target.mark.phase,
                is_adopted: round.notes.is_just_adopted(target),
                stored: stored.get(partition),
                safe_offset: self
                    .safe
                    .get(&group.id, TopicIdPartition::new(target.id, *partition)),
                end: end.copied().filter(|end| end.is_some()),
            };
            context.adapt(commit);
        }
        commits
    }
}

fn of_mirrors(round: &Round<'_>, groups: &[SourceGroup]) -> GroupOffsets {
    let mut offsets = GroupOffsets::new();
    for group in groups {
        for (topic, commits) in &group.offsets {
            let target = &round.targets[topic];
            if target.mark.phase.copies() {
                let commits = commits
                    .iter()
                    .map(|(index, commit)| (TopicIdPartition::new(target.id, *index), commit.offset));
                offsets.entry(group.id.clone()).or_default().extend(commits);
            }
        }
    }
    offsets
}

/// The ends of the topics that the link copies, or whose mirrors it has yet to create.
async fn read_source(round: &Round<'_>, source: &Cluster) -> Result<Ends, Problem> {
    let mut topics = source
        .metadata(None)
        .await
        .map_err(|error| problem_of(&error))?
        .topics;
    topics.retain(|topic| {
        let Some(name) = &topic.name else { return false };
        let name: &str = &name.0;
        match round.targets.get(name) {
            Some(target) => target.mark.phase.copies() && target.copies(topic.topic_id),
            None => {
                let is_selected =
                    !topic.is_internal && !round.link.is_closed && round.selection.has_topic(name);
                is_selected && round.image.topic_by_name(name).is_none()
            }
        }
    });
    let read = source_ends::read_topics(source, &topics, &[Isolation::Uncommitted]).await;
    round.outcome().has_lost_source |= read.has_lost_source;
    let ends = read.ends.into_iter();
    Ok(ends
        .map(|(name, logs)| (name, logs.map_or(vec![Offset::NONE], |logs| logs.ends)))
        .lean_collect())
}

/// A stopped partition may have other records than the source, so its end does not count.
fn stable_ends(round: &Round<'_>, local: &SourceEnds) -> Ends {
    let topics = local.iter().filter_map(|(name, logs)| {
        let (id, mut ends) = (
            round.targets.get(name)?.id,
            logs.as_ref().ok()?.stable_ends.clone(),
        );
        for (index, end) in (0..).zip(&mut ends) {
            if mirror_stop(
                &round.image,
                &round.link.name,
                TopicIdPartition::new(id, PartitionId(index)),
            )
            .is_some()
            {
                *end = Offset::NONE;
            }
        }
        Some((name.clone(), ends))
    });
    topics.lean_collect()
}
