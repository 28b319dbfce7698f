//! The brokers' part of `ringlog mirror rollback`. The command itself writes to the old cluster.

use client::{AskError, Cluster, GroupType};
use config::{MirrorLink, MirrorPhase};
use metadata::controller::{MirrorChange, mirror_topics, promotion_ends};
use metadata::image::ClusterImage;
use mirror::rollback::{RollbackProgress, rollback_id};
use mirror::{MirrorResponse, PromotedTopic, Refusal, RollbackStep, strays};
use types::{ErrorCode, Offset};

use super::host::Host;
use super::refusals::{of_controller, of_source};
use super::source::problem_of;
use super::source_marks::source_marks;
use super::status;

pub async fn answer(
    host: &Host,
    image: &ClusterImage,
    link: &MirrorLink,
    topics: Vec<String>,
    step: RollbackStep,
) -> Result<MirrorResponse, Refusal> {
    let change = match step {
        RollbackStep::Describe => return Ok(MirrorResponse::Promoted(promoted(image, link, &topics)?)),
        RollbackStep::Ends => {
            let mirrors = status::with_ends(host, image, link, |mark| mark.is_in_rollback).await;
            let partitions = mirrors.into_iter().flat_map(|mirror| mirror.partitions);
            return Ok(MirrorResponse::Progress(
                partitions.filter_map(|partition| partition.progress).collect(),
            ));
        }
        RollbackStep::Begin | RollbackStep::Cancel => MirrorChange::SetRollback {
            topics,
            is_in_rollback: step == RollbackStep::Begin,
        },
        RollbackStep::CheckDiscard | RollbackStep::Discard => {
            let found = promoted(image, link, &topics)?;
            let source = host.source(link, None).await.map_err(of_source)?;
            check_source(&source, &found).await?;
            if found.iter().any(|topic| topic.mark.is_in_rollback) {
                check_appended(host, image, link, &source, &found).await?;
            }
            if step == RollbackStep::CheckDiscard {
                return Ok(MirrorResponse::Done);
            }
            MirrorChange::FollowAgain(topics)
        }
    };
    for topic in host.change(link, change).await.map_err(of_controller)? {
        topic.result.map_err(of_controller)?;
    }
    Ok(MirrorResponse::Done)
}

fn promoted(
    image: &ClusterImage,
    link: &MirrorLink,
    names: &[String],
) -> Result<Vec<PromotedTopic>, Refusal> {
    let mut found = Vec::new();
    for (topic, mark) in mirror_topics(image, &link.name) {
        let name = topic.name.to_string();
        match mark.phase {
            _ if !names.is_empty() && !names.contains(&name) => continue,
            MirrorPhase::Copying => continue,
            MirrorPhase::Promoting => {
                return Err(rejection(
                    &name,
                    "its promotion has not ended. Run `ringlog mirror promote --cancel`",
                ));
            }
            MirrorPhase::FailingOver => {
                return Err(rejection(&name, "its failover has not ended. Wait for that"));
            }
            MirrorPhase::Promoted { .. } => {}
        }
        let ends =
            promotion_ends(image, &link.name, topic.id).filter(|ends| ends.iter().all(|end| end.is_some()));
        let unknown = "a partition was offline at the failover, so its end is unknown. Delete the topic, or name the others with --topic";
        let mut ends = ends.ok_or_else(|| rejection(&name, unknown))?;
        ends.resize(topic.partition_count(), Offset::ZERO);
        found.push(PromotedTopic {
            name,
            id: topic.id,
            mark,
            ends,
        });
    }
    Ok(found)
}

/// A topic gives up its records only for a source that it can follow.
async fn check_source(source: &Cluster, topics: &[PromotedTopic]) -> Result<(), Refusal> {
    let names = Vec::from_iter(topics.iter().map(|topic| topic.name.as_str()));
    let gone = "the source no longer has it. Delete it here, or name the others with --topic";
    let listed = source.topics(Some(&names)).await.map_err(|error| match error {
        AskError::NoTopic { topic } => rejection(&topic, gone),
        error => of_source(problem_of(&error)),
    })?;
    let marks = source_marks(source, topics.iter().map(|topic| topic.name.clone()).collect())
        .await
        .map_err(of_source)?;
    for topic in topics {
        let there = listed
            .iter()
            .find(|there| there.name == topic.name && topic.has_source(there.id));
        if there
            .ok_or_else(|| rejection(&topic.name, gone))?
            .partitions
            .len()
            < topic.ends.len()
        {
            return Err(rejection(
                &topic.name,
                "it has more partitions than the source's topic. Add them there, or delete it here",
            ));
        }
        if marks
            .iter()
            .any(|(_, mark)| mark.phase.is_read_only() && strays::is_way_back(mark, topic.id))
        {
            return Err(rejection(&topic.name, "the source's topic has become its mirror"));
        }
    }
    Ok(())
}

/// An operator who has begun a rollback wants to keep the records, and may have missed that it was interrupted.
async fn check_appended(
    host: &Host,
    image: &ClusterImage,
    link: &MirrorLink,
    source: &Cluster,
    topics: &[PromotedTopic],
) -> Result<(), Refusal> {
    let stored = source.commits(&rollback_id(link), GroupType::Classic).await;
    let stored = stored.map_err(|error| of_source(problem_of(&error)))?;
    for mirror in status::with_ends(host, image, link, |mark| mark.is_in_rollback).await {
        let Some(topic) = topics.iter().find(|topic| topic.id == mirror.id) else {
            continue;
        };
        for partition in mirror.partitions {
            let end = partition.progress.ok_or_else(Refusal::busy)?.end;
            let commit = stored.get(&(topic.name.clone(), partition.index.0));
            let progress =
                commit.and_then(|commit| RollbackProgress::parse(&commit.metadata, &topic.promotion()));
            if progress.is_none_or(|progress| progress.next < end.0) {
                let reason = "the source may lack some of its records. Repeat the rollback without --discard, or give them up with \
                    --cancel and then --discard";
                return Err(rejection(&topic.name, reason));
            }
        }
    }
    Ok(())
}

fn rejection(topic: &str, reason: &str) -> Refusal {
    Refusal::new(
        ErrorCode::PolicyViolation,
        format!("Topic {topic} cannot be rolled back: {reason}."),
    )
}
