//! Creates the mirrors that are missing, and gives existing ones the source's partitions and configs.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use client::Cluster;
use config::MirrorLink;
use metadata::controller::{ApiError, MirrorChange};
use mirror::topics::AdoptionBackoff;
use mirror::{Problem, ProblemKind};
use node::Node;
use shard::Router;
use types::ErrorCode;

use super::plan::{Change, Plan};
use super::rejection::rejected;
use super::{SourceTopics, TopicsOutcome, adoption};
use crate::mirror::local;

/// Guesses. A command stays far below the controller's limits, and delays elections only briefly.
const TOPICS_PER_COMMAND: usize = 200;
const PARTITIONS_PER_COMMAND: usize = 2_000;

/// The existing mirrors whose configs a pass reads again. Those of new mirrors are always read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigRefresh {
    None,
    All,
    Named(BTreeSet<String>),
}

impl ConfigRefresh {
    pub(super) fn includes(&self, topic: &str) -> bool {
        match self {
            ConfigRefresh::None => false,
            ConfigRefresh::All => true,
            ConfigRefresh::Named(topics) => topics.contains(topic),
        }
    }
}

/// One pass. It never deletes a topic, and sends the controller nothing if nothing has changed.
pub async fn sync_topics(
    main: &Rc<Router>,
    node: &Arc<Node>,
    source: &Cluster,
    link: &MirrorLink,
    topics: &SourceTopics,
    configs: ConfigRefresh,
    backoff: &mut AdoptionBackoff,
) -> TopicsOutcome {
    let Some(image) = local::image(main).await else {
        return TopicsOutcome::default();
    };
    let mut plan = Plan::new(node, &image, link, topics, &configs);
    // Partitions come first, so that configs that are denied or rejected cannot keep records from being copied.
    let growth = std::mem::take(&mut plan.growth);
    let not_grown = apply(main, link, growth).await;
    Box::pin(plan.read_configs(main, node, source)).await;
    let (mut changes, mut outcome) = (plan.changes, plan.outcome);
    keep_same_topics(source, topics, &mut changes, &mut outcome).await;
    let (mut empty, others): (Vec<Change>, Vec<Change>) = changes
        .into_iter()
        .partition(|change| plan.empty.contains(&change.topic.name));
    let mut failures = apply(main, link, others).await;
    backoff.retain(&plan.empty);
    empty.retain(|change| {
        let rejection = backoff.recent_rejection(reactor::now(), &change.topic.name);
        failures.extend(rejection.map(|problem| (change.topic.name.clone(), problem.clone())));
        rejection.is_none()
    });
    // Only the controller's broker adopts, because a controller of an earlier release could not read these commands.
    if node.control.controller_broker() == Some(node.id) {
        for chunk in chunks(empty) {
            let count = chunk.len();
            let proven = Box::pin(adoption::fence(main, node, link, chunk)).await;
            outcome.is_complete &= proven.len() == count;
            for (name, problem) in apply(main, link, proven).await {
                backoff.handle_rejection(reactor::now(), &name, problem.clone());
                failures.push((name, problem));
            }
        }
        adoption::lift_fences(main, link).await;
    } else {
        outcome.is_complete &= empty.is_empty();
    }
    for (name, problem) in failures {
        outcome.fail_configs(&name, problem);
    }
    for (name, problem) in not_grown {
        outcome.current.remove(&name);
        outcome.fail(Some(name.as_str()), problem);
    }
    outcome
}

/// Drops the changes of topics that the source has replaced since the listing, because DescribeConfigs knows only names. Otherwise the
/// new topic's retention would delete the old topic's records here.
async fn keep_same_topics(
    source: &Cluster,
    before: &SourceTopics,
    changes: &mut Vec<Change>,
    outcome: &mut TopicsOutcome,
) {
    if changes.is_empty() {
        return;
    }
    let now = match source.list_topics().await {
        Ok(listing) => listing.topics,
        Err(error) => {
            outcome.lose_source(&error);
            Vec::new()
        }
    };
    changes.retain(|change| {
        let name = &change.topic.name;
        let found = now.binary_search_by(|topic| topic.name.cmp(name));
        let both = found.ok().and_then(|at| now.get(at)).zip(before.get(name));
        let is_same = both.is_some_and(|(now, before)| {
            now.id == before.id && now.partitions.len() >= before.partitions.len()
        });
        if !is_same {
            outcome.is_complete = false;
            outcome.current.remove(name);
        }
        is_same
    });
}

/// Returns the topics that have not changed, with the reason.
async fn apply(main: &Rc<Router>, link: &MirrorLink, changes: Vec<Change>) -> Vec<(String, Problem)> {
    let mut failures = Vec::new();
    let mut refusal = None;
    for chunk in chunks(changes) {
        let names: Vec<String> = chunk.iter().map(|change| change.topic.name.clone()).collect();
        // Each further command would wait as long for a controller that does not answer.
        if refusal.is_none() {
            let topics = chunk.into_iter().map(|change| change.topic).collect();
            match local::command(main, link, MirrorChange::SyncTopics(topics)).await {
                Ok(results) => {
                    let failed = results
                        .into_iter()
                        .filter_map(|one| Some((one.name, not_synced(&one.result.err()?))));
                    failures.extend(failed);
                }
                Err(error) => refusal = Some(not_synced(&error)),
            }
        }
        if let Some(problem) = &refusal {
            failures.extend(names.into_iter().map(|name| (name, problem.clone())));
        }
    }
    failures
}

fn not_synced(error: &ApiError) -> Problem {
    let mut problem = rejected("the topic's partitions and configs", error);
    match error.code {
        ErrorCode::TopicAlreadyExists => problem.kind = ProblemKind::NameTaken,
        ErrorCode::InconsistentTopicId => problem.kind = ProblemKind::SourceReplaced,
        ErrorCode::InvalidConfig => {
            problem.remedy = "Change the topic's config on the source, or the mirror's local configs with `ringlog config set`.".to_owned();
        }
        _ => {}
    }
    problem
}

/// A topic with more partitions than a command should have gets a command of its own.
fn chunks(changes: Vec<Change>) -> Vec<Vec<Change>> {
    let mut chunks: Vec<Vec<Change>> = Vec::new();
    let mut partition_count = 0;
    for change in changes {
        partition_count += change.new_partition_count;
        match chunks.last_mut() {
            Some(last) if last.len() < TOPICS_PER_COMMAND && partition_count <= PARTITIONS_PER_COMMAND => {
                last.push(change)
            }
            _ => {
                partition_count = change.new_partition_count;
                chunks.push(vec![change]);
            }
        }
    }
    chunks
}

#[cfg(test)]
mod tests {
    use metadata::controller::SourceTopic;
    use types::LeaderEpoch;
    use uuid::Uuid;

    use super::*;

    /// Breaks in production: the controller rejects the mirrors of a large source as an excessively large request.
    #[test]
    fn commands_have_few_topics_and_partitions() {
        let lengths = |counts: &[usize]| {
            let changes = counts.iter().map(|count| Change {
                topic: SourceTopic {
                    name: "t".to_owned(),
                    source_topic_id: Uuid::nil(),
                    partition_count: 1,
                    replication_factor: 1,
                    wanted_replication_factor: 1,
                    source_epoch: LeaderEpoch(0),
                    configs: None,
                    local_configs: Vec::new(),
                    adopts: None,
                },
                new_partition_count: *count,
                is_source_tiered: false,
            });
            Vec::from_iter(chunks(changes.collect()).iter().map(Vec::len))
        };
        assert_eq!(lengths(&[1; 450]), [200, 200, 50]);
        assert_eq!(lengths(&[1, 5_000, 1_000, 1_000, 1]), [1, 1, 2, 1]);
    }
}
