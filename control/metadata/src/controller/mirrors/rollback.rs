//! The ways back from a promotion or a failover. Each change raises the leader epochs, because leaders take the mark with their role.

use config::{MirrorLink, MirrorPhase, MirrorStop, MirrorTopic};
use types::{Offset, Timestamp, TopicIdPartition, UuidText};

use super::draft::{Draft, highest_epoch, invalid, next_epoch};
use super::state::{RecordedStop, mirror_topics, promotion_ends, stop_key};
use crate::controller::response::NamedResult;

impl Draft<'_> {
    /// Changes only promoted topics.
    pub(super) fn set_rollback(&mut self, names: Vec<String>, is_in_rollback: bool) -> Vec<NamedResult<()>> {
        self.for_topics(names, |draft, topic, mark| {
            if !mark.phase.is_read_only() && mark.is_in_rollback != is_in_rollback {
                draft.set_mark(
                    topic,
                    &MirrorTopic {
                        is_in_rollback,
                        ..mark
                    },
                );
                draft.raise_epochs(topic, next_epoch(highest_epoch(topic)));
            }
            Ok(())
        })
    }

    /// The source does not know the leader epochs since the promotion, so it cannot say where the logs diverge. The stored ends do.
    pub(super) fn follow_again(&mut self, names: Vec<String>, now: Timestamp) -> Vec<NamedResult<()>> {
        let (link, is_whole_link, generation) = (self.link, names.is_empty(), self.next_generation());
        // Newer than all other marks, also if the clock of an earlier controller was ahead.
        let later = mirror_topics(self.image, &link.name).map(|(_, mark)| mark.created_ms.saturating_add(1));
        let created_ms = later.fold(now.0, i64::max);
        let results = self.for_topics(names, |draft, topic, mark| {
            if mark.phase.is_read_only() {
                return Ok(());
            }
            let ends = promotion_ends(draft.image, &link.name, topic.id)
                .filter(|ends| ends.iter().all(|end| end.is_some()));
            let ends = ends.ok_or_else(|| {
                invalid(format!(
                    "The ends of topic {} at its failover are unknown.",
                    topic.name
                ))
            })?;
            for (index, partition) in topic.partitions.keys().enumerate() {
                let common_end = Some(ends.get(index).copied().unwrap_or(Offset::ZERO));
                let recorded = RecordedStop {
                    stop: MirrorStop::Diverged {
                        end: Offset::NONE,
                        common_end,
                    },
                    may_truncate: true,
                };
                draft.set_note(
                    &stop_key(TopicIdPartition::new(topic.id, *partition)),
                    Some(recorded.to_json()),
                );
            }
            // The ends stay, because the groups of this cluster return to them.
            draft.remove_notes(&format!("failover.{}", UuidText(topic.id)));
            draft.set_mark(
                topic,
                &MirrorTopic {
                    phase: MirrorPhase::Copying,
                    generation,
                    created_ms,
                    is_in_rollback: false,
                    ..mark
                },
            );
            draft.raise_epochs(topic, next_epoch(highest_epoch(topic)));
            Ok(())
        });
        let has_adopted = !self.records.is_empty();
        if has_adopted && is_whole_link {
            self.remove_notes("moved.");
        }
        if has_adopted && !link.is_failback {
            // The other topics are not adopted, so the groups that have moved keep their offsets in them.
            self.set_note("adopted.until", Some((created_ms - 1).to_string()));
        }
        self.set_link(&MirrorLink {
            is_failback: link.is_failback || has_adopted,
            is_closed: link.is_closed && !is_whole_link,
            ..link.clone()
        });
        results
    }
}
