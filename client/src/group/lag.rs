//! How far a group is behind the ends of its partitions.

use std::collections::{BTreeMap, BTreeSet};

use types::ErrorCode;

use super::committed::Commits;
use super::{Committed, Group, Member, Offsets};
use crate::{AskError, Cluster, OffsetSpec, list_offsets, refused};

/// A partition for which a group has an offset or a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionLag {
    pub topic: String,
    pub partition: i32,
    pub committed: Option<Committed>,
    /// `None` without a commit, and if the partition no longer exists.
    pub end: Option<i64>,
    /// Records that the group has yet to process.
    pub lag: Option<i64>,
    /// Ids of the members that read the partition. A share group can have several.
    pub members: Vec<String>,
}

impl Cluster {
    /// The partitions of a group, in the order of topics and numbers.
    ///
    /// # Errors
    /// GROUP_ID_NOT_FOUND for a dead group without offsets, as newer brokers answer themselves.
    pub async fn lag(&self, group: &Group) -> Result<Vec<PartitionLag>, AskError> {
        let commits = self.commits(&group.id, group.kind).await?;
        if group.is_dead() && commits.is_empty() {
            refused(
                format!("group {}", group.id),
                ErrorCode::GroupIdNotFound.code(),
                None,
            )?;
        }
        let ends = ends(self, commits.keys()).await?;
        Ok(lag(&group.members, &commits, &ends))
    }

    /// Like [`Cluster::lag`], but does not wait for leaders. Also tells the ends of partitions without a commit.
    pub async fn known_lag(&self, group: &Group) -> Result<Vec<PartitionLag>, AskError> {
        let commits = self.commits(&group.id, group.kind).await?;
        let partitions = lag(&group.members, &commits, &Offsets::new());
        let wanted = partitions.iter().map(|found| (&*found.topic, found.partition));
        let ends = self.known_ends(wanted.collect()).await?;
        Ok(lag(&group.members, &commits, &ends))
    }
}

/// The end offsets of the partitions that still exist.
async fn ends(
    cluster: &Cluster,
    committed: impl Iterator<Item = &(String, i32)>,
) -> Result<Offsets, AskError> {
    let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in committed {
        by_topic.entry(topic).or_default().push(*partition);
    }
    let mut ends = BTreeMap::new();
    for (topic, partitions) in by_topic {
        match list_offsets(cluster, topic, &partitions, OffsetSpec::Latest).await {
            Ok(found) => ends.extend(
                found
                    .into_iter()
                    .map(|(partition, end)| ((topic.to_owned(), partition), end)),
            ),
            // offsets outlive their topic for a while
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            Err(AskError::UnknownPartition { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(ends)
}

pub(super) fn lag(members: &[Member], commits: &Commits, ends: &Offsets) -> Vec<PartitionLag> {
    let mut owners: BTreeMap<(String, i32), Vec<String>> = BTreeMap::new();
    for member in members {
        for (topic, partitions) in &member.assigned {
            for partition in partitions {
                owners
                    .entry((topic.clone(), *partition))
                    .or_default()
                    .push(member.id.clone());
            }
        }
    }
    let keys: BTreeSet<_> = commits.keys().chain(owners.keys()).collect();
    let partitions = keys.into_iter().map(|key| {
        let committed = commits.get(key);
        let end = ends.get(key).copied();
        PartitionLag {
            topic: key.0.clone(),
            partition: key.1,
            committed: committed.cloned(),
            end,
            lag: committed.and_then(|committed| committed.lag.or(end.map(|end| end - committed.offset))),
            members: owners.get(key).cloned().unwrap_or_default(),
        }
    });
    partitions.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an operator misses a partition that nobody reads, or sees lag where there is none.
    #[test]
    fn partitions_with_a_commit_or_a_member_are_listed() {
        let key = |partition| ("orders".to_owned(), partition);
        let commit = |offset, lag| Committed {
            offset,
            leader_epoch: None,
            metadata: String::new(),
            lag,
        };
        let member = |id: &str, partitions: &[i32]| Member {
            id: id.to_owned(),
            assigned: [("orders".to_owned(), partitions.to_vec())].into(),
            ..Member::default()
        };
        let commits = [
            (key(0), commit(4, None)),
            (key(2), commit(4, Some(1))),
            (key(3), commit(4, None)),
        ];
        let ends = [(key(0), 10), (key(2), 10)];
        let found = lag(
            &[member("a", &[2, 1]), member("b", &[2])],
            &commits.into(),
            &ends.into(),
        );
        let found: Vec<_> = found
            .iter()
            .map(|found| (found.partition, found.lag, found.members.join(",")))
            .collect();
        let expected = [
            (0, Some(6), ""),
            (1, None, "a"),      // no commit yet
            (2, Some(1), "a,b"), // the broker's figure leaves out records that a share group has finished
            (3, None, ""),       // no longer exists
        ];
        assert_eq!(
            found,
            expected.map(|(partition, lag, members)| (partition, lag, members.to_owned()))
        );
    }
}
