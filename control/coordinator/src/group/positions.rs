//! The partitions that a group reads, with its offsets, to compute its lag.

use std::collections::BTreeMap;

use types::Offset;

use super::coordinator::GroupCoordinator;

impl GroupCoordinator {
    /// The groups with an offset or a member.
    pub fn reader_ids(&self) -> impl Iterator<Item = &str> {
        let committed = self.offsets.committed();
        let members = self.member_counts();
        let others = members.filter(|(id, count)| *count > 0 && !committed.contains_group(id));
        committed.groups().chain(others.map(|(id, _)| id))
    }

    /// By topic and partition, with `None` where nobody has committed. Nothing for a share group: the share coordinators have its
    /// positions.
    ///
    /// Members subscribe to whole topics, so their group reads all partitions of those. A group that has never had members reads only
    /// the partitions with a commit.
    pub fn positions(&self, id: &str) -> BTreeMap<(&str, i32), Option<Offset>> {
        let (image, committed) = (&self.cluster.image, self.offsets.committed());
        let topics = self.subscriptions_of(id).into_iter();
        let mut positions = BTreeMap::new();
        for topic in topics.filter_map(|name| image.topic_by_name(name)) {
            let indexes = 0..topic.partition_count() as i32;
            positions.extend(indexes.map(|index| ((&*topic.name, index), None)));
        }
        for (topic, commits) in committed.topics_of(id) {
            for (partition, commit) in commits {
                positions.extend(
                    commit
                        .position()
                        .map(|offset| ((topic, *partition), Some(offset))),
                );
            }
        }
        positions
    }
}
