//! Decides about the local offsets that the source does not have.

use std::collections::BTreeMap;

use types::{Offset, PartitionId};

use super::Commits;

/// A group without members in this cluster.
#[derive(Debug, Default)]
pub struct IdleGroup<'a> {
    pub is_share: bool,
    /// The link's notes say that the group has moved.
    pub is_noted: bool,
    /// An earlier round has copied the group, and found no local commit.
    pub follows: bool,
    pub topics: Vec<IdleTopic<'a>>,
}

/// The offsets of an [`IdleGroup`] in one mirror.
#[derive(Debug)]
pub struct IdleTopic<'a> {
    pub name: String,
    pub local: Commits,
    pub source: Option<&'a Commits>,
    /// The topic has just become a mirror in a failback or after a drill.
    pub is_adopted: bool,
    /// The log ends at which this link once made the topic writable.
    pub promotion_ends: Option<Vec<Offset>>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum OffsetCleanup {
    /// Delete the offsets of these partitions, if the source confirms that it has none.
    Delete(BTreeMap<String, Vec<i32>>),
    /// Commit these offsets. A group that runs only on the standby keeps its offsets after a drill, up to the ends at the failover.
    Rewind(Vec<(String, PartitionId, Offset)>),
}

impl IdleGroup<'_> {
    pub fn cleanup(&self) -> OffsetCleanup {
        let has_moved = self.has_moved();
        let mut outdated: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        let mut rewound = None;
        // A group that has run here needs the copied offsets of its idle partitions.
        for topic in self.topics.iter().filter(|topic| !has_moved || topic.is_adopted) {
            for (partition, commit) in &topic.local {
                // The offsets of a share group can be deleted only for a whole topic.
                if topic
                    .source
                    .is_some_and(|source| self.is_share || source.contains_key(partition))
                {
                    continue;
                }
                outdated.entry(topic.name.clone()).or_default().push(partition.0);
                if let Some(ends) = &topic.promotion_ends
                    && topic.is_adopted
                    && commit.copied.is_none()
                {
                    let end = ends.get(partition.0 as usize).copied().unwrap_or(Offset::ZERO);
                    let beyond = (commit.offset > end).then(|| (topic.name.clone(), *partition, end));
                    rewound.get_or_insert_with(Vec::new).extend(beyond);
                }
            }
        }
        rewound.map_or(OffsetCleanup::Delete(outdated), OffsetCleanup::Rewind)
    }

    fn has_moved(&self) -> bool {
        let topics = self.topics.iter().filter(|topic| !topic.is_adopted);
        let has_own_commit = topics
            .flat_map(|topic| topic.local.values())
            .any(|commit| commit.copied.is_none());
        self.is_noted || (has_own_commit && !(self.is_share && self.follows))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::offsets::{Commit, Copied};

    /// Breaks in production: a deleted group returns after a failover, or a group of the standby loses its offsets or skips records.
    #[test]
    fn copies_are_deleted_and_own_commits_are_at_most_rewound() {
        let cleanup = |copied, is_adopted| {
            let commit = Commit {
                copied,
                ..Commit::at_end(Offset(10))
            };
            let topic = IdleTopic {
                name: "t".to_owned(),
                local: Commits::from([(PartitionId(0), commit)]),
                source: None,
                is_adopted,
                promotion_ends: Some(vec![Offset(7)]),
            };
            let group = IdleGroup {
                topics: vec![topic],
                ..IdleGroup::default()
            };
            group.cleanup()
        };
        let deleted = OffsetCleanup::Delete(BTreeMap::from([("t".to_owned(), vec![0])]));
        assert_eq!(cleanup(Some(Copied::safe(Offset(10))), false), deleted);
        assert_eq!(cleanup(None, false), OffsetCleanup::Delete(BTreeMap::new()));
        let rewound = OffsetCleanup::Rewind(vec![("t".to_owned(), PartitionId(0), Offset(7))]);
        assert_eq!(cleanup(None, true), rewound);
    }
}
