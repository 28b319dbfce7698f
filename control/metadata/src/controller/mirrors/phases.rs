//! Promotion and failover: the phases by which a mirror becomes writable.
//!
//! | from | change | to | leader epochs |
//! |---|---|---|---|
//! | copying, promoting | `BeginPromotion` | promoting | stay |
//! | promoting | `CancelPromotion` | copying | stay |
//! | copying, promoting | `BeginFailover` | failing over | grow by 1, which fences the appends of fetched batches |
//! | promoting, failing over | `Complete` | promoted | become one epoch above all of them |
//! | promoted | `FollowAgain`, in [`super::rollback`] | copying | become one epoch above all of them |
//!
//! The topics that one command moves to a phase get the same generation, which no other read-only topic of the link has. By that, a new
//! controller knows which topics must become writable together.

use std::collections::BTreeSet;

use config::{MirrorLink, MirrorPhase, MirrorTopic};
use types::{ErrorCode, LeanCollect, Offset};

use super::command::Completion;
use super::draft::{Draft, highest_epoch, invalid, next_epoch};
use super::state::{ends_key, mirror_notes, mirror_topics, stops_key};
use crate::controller::error::ApiError;
use crate::controller::producer_ids::shared_before_restore;
use crate::controller::response::NamedResult;
use crate::image::TopicImage;

/// An offset has at most 19 digits, so a chunk fits into the value of a config.
const ENDS_PER_CHUNK: usize = 1_000;

impl Draft<'_> {
    pub(super) fn begin_promotion(&mut self, names: Vec<String>) -> Vec<NamedResult<()>> {
        if names.is_empty() {
            self.close();
        }
        let (generation, is_repeated) = (self.next_generation(), self.is_one_promotion(&names));
        self.for_topics(names, |draft, topic, mark| {
            if mark.phase == MirrorPhase::FailingOver {
                return Err(is_failing_over(topic));
            }
            if mark.phase.copies() && !is_repeated {
                draft.enter(topic, mark, MirrorPhase::Promoting, generation);
            }
            Ok(())
        })
    }

    /// Whether the named topics that still copy are exactly those of one promotion.
    fn is_one_promotion(&self, names: &[String]) -> bool {
        let names: BTreeSet<&str> = names.iter().map(String::as_str).lean_collect();
        let copying = mirror_topics(self.image, &self.link.name).filter(|(_, mark)| mark.phase.copies());
        let (named, others): (Vec<_>, Vec<_>) =
            copying.partition(|(topic, _)| names.is_empty() || names.contains(&*topic.name));
        let generation = named.first().map(|(_, mark)| mark.generation);
        let belongs = |(_, mark): &(&TopicImage, MirrorTopic)| {
            mark.phase == MirrorPhase::Promoting && Some(mark.generation) == generation
        };
        named.iter().all(belongs) && !others.iter().any(belongs)
    }

    pub(super) fn cancel_promotion(&mut self, names: Vec<String>) -> Vec<NamedResult<()>> {
        let (link, is_whole_link) = (self.link, names.is_empty());
        if is_whole_link && mirror_topics(self.image, &link.name).any(|(_, mark)| mark.phase.copies()) {
            self.set_link(&MirrorLink {
                is_closed: false,
                ..link.clone()
            });
        }
        let generation = self.next_generation();
        self.for_topics(names, |draft, topic, mark| {
            match mark.phase {
                MirrorPhase::Promoting => draft.enter(topic, mark, MirrorPhase::Copying, generation),
                MirrorPhase::FailingOver => return Err(is_failing_over(topic)),
                MirrorPhase::Promoted { .. } if !is_whole_link => {
                    return Err(invalid(format!(
                        "Topic {} is promoted already, and takes writes.",
                        topic.name
                    )));
                }
                MirrorPhase::Copying | MirrorPhase::Promoted { .. } => {}
            }
            Ok(())
        })
    }

    pub(super) fn begin_failover(&mut self, names: Vec<String>) -> Vec<NamedResult<()>> {
        if names.is_empty() {
            self.close();
        }
        let generation = self.next_generation();
        self.for_topics(names, |draft, topic, mark| {
            if mark.phase.copies() {
                draft.enter(topic, mark, MirrorPhase::FailingOver, generation);
                for (id, partition) in &topic.partitions {
                    draft.set_epoch(topic, *id, partition, next_epoch(partition.leader_epoch));
                }
            }
            Ok(())
        })
    }

    /// Any error rejects all topics: an application that writes to several of them must find all writable, or none.
    pub(super) fn complete(&mut self, completions: &[Completion]) -> Result<Vec<NamedResult<()>>, ApiError> {
        let restored_ids_below = shared_before_restore(self.image);
        let mut seen = BTreeSet::new();
        let mut results = Vec::with_capacity(completions.len());
        for completion in completions {
            let (topic, mut mark) = self.topic(completion.topic_id)?;
            if !seen.insert(topic.id) {
                return Err(invalid(format!("Topic {} is named twice.", topic.name)));
            }
            let is_repeated =
                !mark.phase.is_read_only() && mark.generation.checked_sub(1) == Some(completion.generation);
            if !is_repeated {
                self.check_evidence(topic, &mark, completion)?;
                // A restore moves the cluster's producer ids without a link, and may also come after the mirror was created.
                mark.own_producer_ids_below = mark.own_producer_ids_below.max(restored_ids_below);
                self.promote(topic, mark, completion);
            }
            results.push(NamedResult {
                name: topic.name.to_string(),
                result: Ok(()),
            });
        }
        Ok(results)
    }

    /// Timeline of the loss otherwise: a leader has the source's end. An unclean election gives the partition a shorter log. The
    /// promotion completes, and new records take the offsets of the source's last ones.
    fn check_evidence(
        &self,
        topic: &TopicImage,
        mark: &MirrorTopic,
        completion: &Completion,
    ) -> Result<(), ApiError> {
        let outdated = |code, what: &str| Err(ApiError::new(code, format!("Topic {} {what}.", topic.name)));
        let is_failover = mark.phase == MirrorPhase::FailingOver;
        if mark.generation != completion.generation || !(is_failover || mark.phase == MirrorPhase::Promoting)
        {
            return outdated(ErrorCode::InvalidUpdateVersion, "is in another phase now");
        }
        if completion.ends.len() != topic.partition_count() {
            return outdated(ErrorCode::InvalidUpdateVersion, "has more partitions now");
        }
        let mut ends = topic.partitions.values().zip(&completion.ends);
        let is_current = ends.all(|(partition, end)| match end {
            Some((leader_epoch, _)) => *leader_epoch == partition.leader_epoch,
            None => is_failover,
        });
        if !is_current {
            return outdated(
                ErrorCode::FencedLeaderEpoch,
                "has a partition whose end is unknown in its leader epoch",
            );
        }
        if !is_failover
            && mirror_notes(self.image, &self.link.name, &stops_key(topic.id))
                .next()
                .is_some()
        {
            return outdated(ErrorCode::InvalidUpdateVersion, "has a stopped partition");
        }
        Ok(())
    }

    fn promote(&mut self, topic: &TopicImage, mark: MirrorTopic, completion: &Completion) {
        let leader_epoch = next_epoch(highest_epoch(topic));
        let is_failover = mark.phase == MirrorPhase::FailingOver;
        let generation = mark.generation.saturating_add(1);
        self.enter(
            topic,
            mark,
            MirrorPhase::Promoted {
                leader_epoch,
                is_failover,
            },
            generation,
        );
        self.raise_epochs(topic, leader_epoch);
        self.remove_notes(&stops_key(topic.id));
        for (chunk, ends) in completion.ends.chunks(ENDS_PER_CHUNK).enumerate() {
            let ends = ends
                .iter()
                .map(|end| end.map_or(Offset::NONE, |(_, end)| end).to_string());
            self.set_note(
                &ends_key(topic.id, chunk),
                Some(ends.collect::<Vec<_>>().join(",")),
            );
        }
    }

    pub(super) fn next_generation(&self) -> u64 {
        let generations = mirror_topics(self.image, &self.link.name).map(|(_, mark)| mark.generation);
        generations.max().unwrap_or(0).saturating_add(1)
    }

    fn enter(&mut self, topic: &TopicImage, mark: MirrorTopic, phase: MirrorPhase, generation: u64) {
        self.set_mark(
            topic,
            &MirrorTopic {
                phase,
                generation,
                ..mark
            },
        );
    }

    fn close(&mut self) {
        let closed = MirrorLink {
            is_closed: true,
            ..self.link.clone()
        };
        self.set_link(&closed);
    }
}

fn is_failing_over(topic: &TopicImage) -> ApiError {
    invalid(format!(
        "Topic {} is failing over, which cannot be undone.",
        topic.name
    ))
}
