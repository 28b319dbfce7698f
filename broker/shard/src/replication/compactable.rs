//! How far each replica of a mirror may be compacted. Its configs arrive later than its records, so the broker asks the source first.

use std::cell::RefCell;
use std::collections::BTreeMap;

use types::{Offset, TopicIdPartition};
use uuid::Uuid;

use crate::shard::Shard;

#[derive(Default)]
pub struct CompactableEnds(RefCell<BTreeMap<TopicIdPartition, Ends>>);

#[derive(Clone, Copy)]
struct Ends {
    /// The end of the log before the last question to the source.
    noted: Offset,
    confirmed: Offset,
}

impl CompactableEnds {
    /// Call it before the source is asked for the configs of these topics.
    pub fn note_ends(&self, shard: &Shard, topic_ids: &[Uuid]) {
        let image = shard.image();
        for topic in topic_ids.iter().filter_map(|id| image.topic(*id)) {
            for index in topic.partitions.keys() {
                let key = TopicIdPartition::new(topic.id, *index);
                let of_open = shard
                    .partitions
                    .opened(&key)
                    .map(|opened| opened.log.end_offset());
                if let Some(noted) = of_open.or_else(|| Some(shard.partitions.known_end(&key)?.0)) {
                    let confirmed = self.of(&key);
                    self.0.borrow_mut().insert(key, Ends { noted, confirmed });
                }
            }
        }
    }

    /// The source still compacts these topics.
    pub fn confirm(&self, topic_ids: &[Uuid]) {
        for (key, ends) in self.0.borrow_mut().iter_mut() {
            if topic_ids.contains(&key.topic_id) {
                ends.confirmed = ends.noted;
            }
        }
    }

    pub(crate) fn of(&self, key: &TopicIdPartition) -> Offset {
        self.0
            .borrow()
            .get(key)
            .map_or(Offset::ZERO, |ends| ends.confirmed)
    }

    /// The log is deleted, or is truncated and gets other records.
    pub(crate) fn forget(&self, key: &TopicIdPartition) {
        self.0.borrow_mut().remove(key);
    }
}
