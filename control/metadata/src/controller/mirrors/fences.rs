//! The fence that keeps producers out of an empty local topic while a link adopts it.
//!
//! Timeline of the loss otherwise: the link finds the topic empty. A producer writes offset 0. The topic becomes a mirror and continues
//! at offset 1, so the source's first record is missing, and the source's retention deletes the local one.
//!
//! A fence is a mark with the link's name and a nil link id. So the topic is read-only, but nothing is copied to it, and its configs
//! stay. The mark's `source_topic_id` identifies the fence, so that evidence from an earlier fence adopts nothing.

use std::collections::BTreeSet;

use config::{MIRROR, MirrorPhase, MirrorTopic};
use types::{LeanCollect, ProducerId};
use uuid::Uuid;

use super::draft::{Draft, highest_epoch, next_epoch};
use super::state::{marked_topics, mirror_mark};
use crate::controller::configs;
use crate::controller::decider::Context;
use crate::image::{ClusterImage, ConfigResource, TopicImage};

/// The id of the link's fence on this topic.
pub fn mirror_fence(image: &ClusterImage, link: &str, topic: &str) -> Option<Uuid> {
    let mark = mirror_mark(image, topic).filter(|mark| mark.is_adoption_fence() && mark.link == link)?;
    Some(mark.source_topic_id)
}

pub fn fenced_topics<'a>(image: &'a ClusterImage, link: &'a str) -> impl Iterator<Item = &'a TopicImage> {
    marked_topics(image)
        .filter_map(move |(topic, mark)| (mark.is_adoption_fence() && mark.link == link).then_some(topic))
}

impl Draft<'_> {
    /// Skips the topics that are gone or have a mark.
    pub(super) fn fence(&mut self, context: &mut Context<'_>, ids: Vec<Uuid>) {
        let (image, link) = (self.image, self.link);
        if link.is_closed || link.is_paused {
            return;
        }
        let ids: BTreeSet<Uuid> = ids.into_iter().lean_collect();
        let topics = ids.into_iter().filter_map(|id| image.topic(id));
        for topic in topics.filter(|topic| mirror_mark(image, &topic.name).is_none()) {
            let fence = MirrorTopic {
                is_in_rollback: false,
                link: link.name.clone(),
                link_id: Uuid::nil(),
                source_topic_id: context.new_id(),
                // In this phase producers retry, so they notice nothing if the fence is lifted.
                phase: MirrorPhase::Promoting,
                generation: 0,
                created_ms: context.wall_clock.0,
                own_producer_ids_below: ProducerId(0),
            };
            self.set_mark(topic, &fence);
            self.raise_epochs(topic, next_epoch(highest_epoch(topic)));
        }
    }

    /// Each change of the link does this, too: after a pause, a failover or the deletion, no pass would come to do it.
    pub(super) fn lift_fences(&mut self) {
        let (image, link) = (self.image, self.link);
        for topic in fenced_topics(image, &link.name) {
            self.records
                .push(configs::record(&ConfigResource::topic(&topic.name), MIRROR, None));
            self.raise_epochs(topic, next_epoch(highest_epoch(topic)));
        }
    }
}
