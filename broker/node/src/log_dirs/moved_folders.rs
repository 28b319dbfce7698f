//! Partitions whose folders an operator has moved to another log directory while the broker was down.
//!
//! Their checkpoints are still in the old directory. Without them, a start would not notice that such a log has lost records.
//! The entries in the old directory's journals follow with the replay: see [`super::replay`].

use std::collections::{BTreeMap, HashMap};

use metadata::image::{ClusterImage, TopicImage};
use types::{BrokerId, PartitionId, TopicPartition};

use super::directories::Directories;
use super::found::{Found, assigned, read};
use super::set::{Assigned, DirIndex};

impl Directories {
    /// Gives each partition that its directory's checkpoints do not name those of another directory.
    pub(super) fn follow_moved_folders(
        &self,
        image: &ClusterImage,
        own: BrokerId,
        found: &mut HashMap<String, BTreeMap<PartitionId, Found>>,
    ) {
        for topic in image.topics() {
            for (id, found) in found.get_mut(&*topic.name).into_iter().flatten() {
                if found.state.recovery_point.is_some() {
                    continue;
                }
                let partition = TopicPartition::new(&*topic.name, *id);
                let old = self.checkpoint_elsewhere(found.dir, &partition, topic);
                if let Some(mut old) = old {
                    // The old directory's journal may turn out to be unreadable, so the log must not count as intact.
                    old.replay.is_torn = !old.state.clean;
                    old.state.clean &= self.was_clean(found.dir);
                    *found = Found {
                        dir: found.dir,
                        ..old
                    };
                } else if self.set().assigned(assigned(topic, *id, own)) == Assigned::Unknown
                    && !self.was_clean(found.dir)
                {
                    found.replay.is_torn = true;
                    tracing::warn!(%partition,
                        "the folder comes from a log directory that is missing or offline: it may lack the records in that directory's journal");
                }
            }
        }
    }

    fn checkpoint_elsewhere(
        &self,
        here: DirIndex,
        partition: &TopicPartition,
        topic: &TopicImage,
    ) -> Option<Found> {
        self.online()
            .filter(|(index, _)| *index != here)
            .find_map(|(index, directory)| {
                let found = read(index, &directory.files(), partition, topic);
                found.state.recovery_point.is_some().then_some(found)
            })
    }

    fn was_clean(&self, dir: DirIndex) -> bool {
        let directory = self.set().get(dir).directory();
        directory.is_some_and(|directory| directory.files().was_clean())
    }
}
