//! How far a group is behind the ends of its partitions.
//!
//! A partition without a commit counts from its first record. Its consumer may hang on that record, or still be busy with other
//! partitions. Without it, the lag would fall while the group falls behind.

use std::collections::{BTreeMap, BTreeSet};

use types::{ErrorCode, LeanCollect, LeanSort};

use super::committed::Commits;
use super::{Committed, Group, GroupType, Member, Offsets};
use crate::{AskError, Cluster, OffsetSpec, Topic, refused, retry};

/// A partition that a group reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionLag {
    pub topic: String,
    pub partition: i32,
    pub committed: Option<Committed>,
    /// `None` if no leader has told it, or the partition no longer exists.
    pub end: Option<i64>,
    /// Records that the group has yet to process: without a commit, all of them. `None`: unknown.
    pub lag: Option<i64>,
    /// Ids of the members that read the partition. A share group can have several.
    pub members: Vec<String>,
}

/// A group's offsets and members, before the leaders of its partitions are asked.
pub(super) struct Progress {
    kind: GroupType,
    partitions: Vec<PartitionLag>,
}

impl Cluster {
    /// The partitions of a group, in the order of topics and numbers. Waits for the leaders of those with a commit.
    ///
    /// # Errors
    /// GROUP_ID_NOT_FOUND for a dead group without offsets, as newer brokers answer themselves.
    #[reactor::boxed(?Send)]
    pub async fn lag(&self, group: &Group) -> Result<Vec<PartitionLag>, AskError> {
        let commits = self.commits(&group.id, group.kind).await?;
        if group.is_dead() && commits.is_empty() {
            refused(
                format!("group {}", group.id),
                ErrorCode::GroupIdNotFound.code(),
                None,
            )?;
        }
        retry(self.timeout(), async || {
            let (topics, progress) = progress(self, group, &commits).await?;
            for (name, index) in commits.keys() {
                // Offsets outlive their topic for a while.
                if let Some(topic) = find(&topics, name).filter(|topic| topic.partition(*index).is_ok()) {
                    topic.leader(*index)?;
                }
            }
            let (firsts, ends) = bounds(self, &topics, &[&progress]).await?;
            Ok(progress.lag(&firsts, &ends))
        })
        .await
    }

    /// Like [`Cluster::lag`], but does not wait for leaders.
    #[reactor::boxed(?Send)]
    pub async fn known_lag(&self, group: &Group) -> Result<Vec<PartitionLag>, AskError> {
        let commits = self.commits(&group.id, group.kind).await?;
        let (topics, progress) = progress(self, group, &commits).await?;
        let offsets = async |wanted: BTreeSet<(&str, i32)>, spec| {
            self.known_offsets(&topics, |topic, index| wanted.contains(&(topic, index)), spec)
                .await
        };
        let ends = offsets(progress.keys().lean_collect(), OffsetSpec::Latest).await;
        let firsts = offsets(progress.unread(&ends).lean_collect(), OffsetSpec::Earliest).await;
        Ok(progress.lag(&firsts, &ends))
    }
}

/// The progress of a group, and its topics that exist, and that the client may describe.
async fn progress(
    cluster: &Cluster,
    group: &Group,
    commits: &Commits,
) -> Result<(Vec<Topic>, Progress), AskError> {
    let names = Vec::from_iter(topic_names(&group.members, commits));
    let found = cluster.metadata(Some(&names)).await?.topics;
    let mut topics: Vec<Topic> = found.into_iter().flat_map(Topic::from_metadata).collect();
    topics.lean_sort_by(|one, other| one.name.cmp(&other.name));
    let progress = Progress::new(group.kind, &group.protocol_type, &group.members, commits, &topics);
    Ok((topics, progress))
}

/// One try at the first offsets and the ends that the lag of these groups needs.
pub(super) async fn bounds(
    cluster: &Cluster,
    topics: &[Topic],
    groups: &[&Progress],
) -> Result<(Offsets, Offsets), AskError> {
    let complete = async |known: &mut Offsets, mut wanted: BTreeSet<(&str, i32)>, spec| {
        wanted.retain(|(topic, index)| !known.contains_key(&((*topic).to_owned(), *index)));
        let is_wanted = |topic: &str, index| wanted.contains(&(topic, index));
        known.extend(cluster.offsets_now(topics, is_wanted, spec).await?);
        Ok::<(), AskError>(())
    };
    let all = groups.iter().flat_map(|group| group.keys()).lean_collect();
    let (mut firsts, mut ends) = cluster.unopened_bounds(topics, &all).await;
    complete(&mut ends, all, OffsetSpec::Latest).await?;
    let unread = groups.iter().flat_map(|group| group.unread(&ends)).lean_collect();
    complete(&mut firsts, unread, OffsetSpec::Earliest).await?;
    Ok((firsts, ends))
}

/// A member's pattern is among them. It names no topic, unless it matches that topic.
fn topic_names<'a>(members: &'a [Member], commits: &'a Commits) -> BTreeSet<&'a str> {
    let assigned = members.iter().flat_map(|member| member.assigned.keys());
    let committed = commits.keys().map(|(topic, _)| topic);
    let subscribed = members
        .iter()
        .flat_map(|member| member.subscribed.iter().flatten());
    assigned
        .chain(subscribed)
        .chain(committed)
        .map(String::as_str)
        .lean_collect()
}

/// `topics` are in the order of their names.
pub(super) fn find<'a>(topics: &'a [Topic], name: &str) -> Option<&'a Topic> {
    let at = topics.binary_search_by(|topic| topic.name.as_str().cmp(name));
    at.ok().map(|at| &topics[at])
}

impl Progress {
    /// Members subscribe to whole topics, so their group also reads the partitions that no member has now: it may be rebalancing, or
    /// stopped. A group without a protocol type has never had members. Its consumers choose their partitions themselves.
    pub(super) fn new(
        kind: GroupType,
        protocol_type: &str,
        members: &[Member],
        commits: &Commits,
        topics: &[Topic],
    ) -> Progress {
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
        let mut keys: BTreeSet<_> = commits.keys().chain(owners.keys()).cloned().lean_collect();
        if matches!(protocol_type, "consumer" | "streams") {
            for topic in topic_names(members, commits)
                .into_iter()
                .filter_map(|name| find(topics, name))
            {
                keys.extend(
                    topic
                        .partitions
                        .iter()
                        .map(|partition| (topic.name.clone(), partition.index)),
                );
            }
        }
        let partitions = keys.into_iter().map(|key| PartitionLag {
            committed: commits.get(&key).cloned(),
            members: owners.remove(&key).unwrap_or_default(),
            topic: key.0,
            partition: key.1,
            end: None,
            lag: None,
        });
        Progress {
            kind,
            partitions: partitions.collect(),
        }
    }

    fn keys(&self) -> impl Iterator<Item = (&str, i32)> {
        self.partitions
            .iter()
            .map(|found| (&*found.topic, found.partition))
    }

    /// The partitions whose first offset is needed. They are as few as possible, because a broker opens an idle log to tell it.
    fn unread(&self, ends: &Offsets) -> impl Iterator<Item = (&str, i32)> {
        let has_records =
            |found: &&PartitionLag| ends.get(&(found.topic.clone(), found.partition)) > Some(&0);
        let uncommitted = self.partitions.iter().filter(|found| found.committed.is_none());
        uncommitted
            .filter(has_records)
            .map(|found| (&*found.topic, found.partition))
    }

    /// Leaves out empty partitions with neither a commit nor a member.
    pub(super) fn lag(mut self, firsts: &Offsets, ends: &Offsets) -> Vec<PartitionLag> {
        for found in &mut self.partitions {
            let key = (found.topic.clone(), found.partition);
            found.end = ends.get(&key).copied();
            found.lag = match (&found.committed, found.end) {
                (Some(committed), end) => committed.lag.or(end.map(|end| end - committed.offset)),
                (None, None) => None,
                (None, Some(0)) => Some(0),
                // The first fetch of a share group chooses its start, and by default that is the end.
                (None, Some(_)) if self.kind == GroupType::Share => None,
                (None, Some(end)) => firsts.get(&key).map(|first| (end - first).max(0)),
            };
        }
        self.partitions
            .retain(|found| found.committed.is_some() || !found.members.is_empty() || found.lag != Some(0));
        self.partitions
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Partition;

    fn key(partition: i32) -> (String, i32) {
        ("orders".to_owned(), partition)
    }

    fn commit(offset: i64, lag: Option<i64>) -> Committed {
        Committed {
            copied: None,
            offset,
            leader_epoch: None,
            metadata: String::new(),
            lag,
        }
    }

    fn member(id: &str, partitions: &[i32]) -> Member {
        Member {
            id: id.to_owned(),
            assigned: [("orders".to_owned(), partitions.to_vec())].into(),
            ..Member::default()
        }
    }

    /// Breaks in production: an operator misses a partition that nobody reads, or sees lag where there is none.
    #[test]
    fn partitions_with_a_commit_or_a_member_are_listed() {
        let commits = [
            (key(0), commit(4, None)),
            (key(2), commit(4, Some(1))),
            (key(3), commit(4, None)),
        ];
        let members = [member("a", &[2, 1]), member("b", &[2])];
        let found = Progress::new(GroupType::Share, "share", &members, &commits.into(), &[]).lag(
            &[(key(1), 0)].into(),
            &[(key(0), 10), (key(1), 10), (key(2), 10)].into(),
        );
        let found: Vec<_> = found
            .iter()
            .map(|found| (found.partition, found.lag, found.members.join(",")))
            .collect();
        let expected = [
            (0, Some(6), ""),
            (1, None, "a"),      // the share group has no start offset yet
            (2, Some(1), "a,b"), // the broker's figure leaves out records that a share group has finished
            (3, None, ""),       // no longer exists
        ];
        assert_eq!(
            found,
            expected.map(|(partition, lag, members)| (partition, lag, members.to_owned()))
        );
    }

    /// Breaks in production: a consumer that hangs on its first record, or has crashed there, seems to have caught up.
    #[test]
    fn a_partition_without_a_commit_counts_from_its_first_record() {
        let partition = |index| Partition {
            index,
            leader: 1,
            leader_epoch: 0,
            replicas: vec![1],
            isr: vec![1],
            offline: Vec::new(),
        };
        let topics = [Topic {
            name: "orders".to_owned(),
            id: uuid::Uuid::nil(),
            is_internal: false,
            partitions: (0..4).map(partition).collect(),
        }];
        // Partition 2 is empty, and the leader of partition 3 does not answer.
        let ends = [(key(0), 10), (key(1), 1000), (key(2), 0)].into();
        let lags = |protocol_type, members: &[Member]| {
            let commits = [(key(0), commit(4, None))].into();
            let progress = Progress::new(GroupType::Classic, protocol_type, members, &commits, &topics);
            let firsts = progress
                .unread(&ends)
                .map(|(_, index)| (key(index), 100))
                .collect();
            let found = progress.lag(&firsts, &ends);
            Vec::from_iter(found.iter().map(|found| (found.partition, found.lag)))
        };
        let running = lags("consumer", &[member("a", &[0, 1, 2, 3])]);
        assert_eq!(running, [(0, Some(6)), (1, Some(900)), (2, Some(0)), (3, None)]);
        assert_eq!(lags("consumer", &[]), [(0, Some(6)), (1, Some(900)), (3, None)]);
        assert_eq!(lags("", &[]), [(0, Some(6))]);

        let joining = [Member {
            subscribed: Some(vec!["orders".to_owned()]),
            ..Member::default()
        }];
        let progress = Progress::new(GroupType::Classic, "consumer", &joining, &Commits::new(), &topics);
        assert_eq!(progress.keys().count(), 4, "before the first assignment");
    }
}
