//! Decides which committed offsets of the source are written here. The copy never overwrites the progress of a group that has moved.
//!
//! Each topic of a group either *follows* the source or has *moved*. A topic that follows gets the source's commits, also lower ones.
//! Nothing is written while the group has members here, or while one of its commits is pending.
//!
//! The first snapshot of a topic has no memory, for example after a change of controller. But each commit stores whether it was copied. The
//! first matching row decides:
//!
//! | first snapshot | state | reason |
//! |---|---|---|
//! | the topic was just adopted, on the way back | follows | the local offsets are from before the failover |
//! | the link's notes say that the group has moved | moved | |
//! | the group is a share group | follows | its offsets cannot store their origin, and at worst it repeats records |
//! | a local commit was not copied, and differs from the source's | moved | a consumer or an operator has written it |
//! | otherwise | follows | only copies are overwritten |
//!
//! Later snapshots compare both sides with the previous snapshot:
//!
//! | state | event | next state |
//! |---|---|---|
//! | follows | a local commit is not one that the copy wrote | moved |
//! | follows | the group has members and offsets here. An adopted topic ignores members from before its first copy | moved |
//! | follows | a local offset has expired or was deleted | follows, so it is written again |
//! | moved | the source has advanced since the last local change, no local offset is above it, and no member is here | follows |
//! | moved | another topic of the group has just returned, and this one has the source's offsets | follows |

mod outdated;
mod stored;

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use types::{LeaderEpoch, Offset, PartitionId, Timestamp};
use uuid::Uuid;

pub use outdated::{IdleGroup, IdleTopic, OffsetCleanup};
pub use stored::CommitContext;

/// The state of one group between two rounds. It takes a few words for each partition.
#[derive(Debug)]
pub struct GroupState {
    /// The notes say that the group has moved, and there has been no snapshot yet.
    is_noted: bool,
    topics: BTreeMap<Uuid, TopicState>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    pub offset: Offset,
    pub leader_epoch: LeaderEpoch,
    pub metadata: String,
    /// `None`: a client has written the commit.
    pub copied: Option<Copied>,
}

/// The fields that a copied commit stores beside its offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Copied {
    /// A failover moves the group back to this offset, see [`crate::safe_offsets`].
    pub failover_offset: Offset,
    /// The commit lies beyond the end of the mirror, so the group's members wait for it.
    pub is_ahead: bool,
}

impl Copied {
    /// The mirrors have all records that the source had at the commit of `offset`.
    pub fn safe(offset: Offset) -> Copied {
        Copied {
            failover_offset: offset,
            is_ahead: false,
        }
    }
}

pub type Commits = BTreeMap<PartitionId, Commit>;

/// One snapshot of a group in both clusters.
#[derive(Clone, Debug)]
pub struct GroupSnapshot {
    pub now: Timestamp,
    /// This cluster expires offsets after this time. `None`: never, as for share groups.
    pub retention_ms: Option<i64>,
    /// The group has members in this cluster.
    pub has_members: bool,
    /// A local commit is in a transaction, or is not replicated yet. A copied commit would replace it.
    pub has_pending_commit: bool,
    /// The topics for which the source has offsets, by their local ids.
    pub topics: BTreeMap<Uuid, TopicOffsets>,
}

#[derive(Clone, Debug, Default)]
pub struct TopicOffsets {
    /// The topic has become a mirror on the way back, and no complete round has followed.
    pub is_adopted: bool,
    /// Release 0.4.0 may have copied the local commits. A lower one then counts as a copy.
    pub may_have_unmarked_copies: bool,
    /// The source's commits, as this cluster must store them.
    pub source: Commits,
    pub local: Commits,
}

impl Commit {
    /// A commit that replaces one beyond `end`. With the other's epoch, a consumer would suspect a truncation or wait for that epoch.
    /// The other's metadata may list records relative to its offset.
    pub fn at_end(end: Offset) -> Commit {
        Commit {
            offset: end,
            leader_epoch: LeaderEpoch::NONE,
            metadata: String::new(),
            copied: None,
        }
    }

    fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (self.offset.0, self.leader_epoch.0, &self.metadata).hash(&mut hasher);
        hasher.finish()
    }
}

impl GroupState {
    /// `is_noted`: the link's notes say that the group has moved.
    pub fn new(is_noted: bool) -> GroupState {
        GroupState {
            is_noted,
            topics: BTreeMap::new(),
        }
    }

    /// Whether the link's notes must name the group.
    pub fn is_moved(&self) -> bool {
        self.is_noted || self.topics.values().any(|topic| topic.owner == Owner::Local)
    }

    /// Returns the commits to write, by topic. Until [`GroupState::confirm`], each of them may or may not have been stored.
    pub fn decide(&mut self, snapshot: &GroupSnapshot) -> BTreeMap<Uuid, Commits> {
        let may_write = !snapshot.has_members && !snapshot.has_pending_commit;
        let (was_moved, mut has_returned) = (self.is_moved(), false);
        for (id, offsets) in &snapshot.topics {
            // A moved group may later get a new mirror. It has no progress there.
            let is_noted = self.is_noted || (was_moved && !offsets.local.is_empty());
            let first_state = || TopicState::new(offsets, is_noted);
            let topic = self.topics.entry(*id).or_insert_with(first_state);
            // After a drill, a known topic is adopted.
            if !std::mem::replace(&mut topic.is_adopted, offsets.is_adopted) && offsets.is_adopted {
                *topic = TopicState::new(offsets, false);
            }
            topic.compare(offsets, snapshot.has_members);
            if may_write && topic.owner == Owner::Local && topic.is_source_newer && !offsets.is_local_ahead()
            {
                topic.owner = Owner::Source;
                has_returned = true;
            }
        }
        self.is_noted &= snapshot.topics.is_empty();
        let mut writes = BTreeMap::new();
        for (id, offsets) in snapshot.topics.iter().filter(|_| may_write) {
            let Some(topic) = self.topics.get_mut(id) else {
                continue;
            };
            if topic.owner == Owner::Local && !(has_returned && offsets.are_level()) {
                continue;
            }
            topic.owner = Owner::Source;
            let commits = topic.due(offsets, snapshot);
            if !commits.is_empty() {
                writes.insert(*id, commits);
            }
        }
        writes
    }

    /// The coordinator has stored the commits that the last [`GroupState::decide`] returned for this topic.
    pub fn confirm(&mut self, topic_id: Uuid, now: Timestamp) {
        let Some(topic) = self.topics.get_mut(&topic_id) else {
            return;
        };
        for partition in topic.partitions.values_mut() {
            partition.local = partition.sent.take().or(partition.local);
        }
        if topic.is_refreshing {
            topic.refreshed_at = Some(now);
        }
    }

    /// Forgets the topics whose offsets are no longer copied.
    pub fn retain_topics(&mut self, is_copied: impl Fn(Uuid) -> bool) {
        self.topics.retain(|id, _| is_copied(*id));
    }
}

impl TopicOffsets {
    /// The local commit and the source's, for the partitions that have both.
    fn pairs(&self) -> impl Iterator<Item = (&Commit, &Commit)> {
        let source = self.source.iter();
        source.filter_map(|(partition, source)| Some((self.local.get(partition)?, source)))
    }

    fn is_local_ahead(&self) -> bool {
        self.pairs().any(|(local, source)| local.offset > source.offset)
    }

    fn are_level(&self) -> bool {
        self.pairs()
            .filter(|(local, source)| local.offset == source.offset)
            .count()
            == self.source.len()
    }
}

#[derive(Debug)]
struct TopicState {
    owner: Owner,
    /// As at the previous snapshot.
    is_adopted: bool,
    /// The source has advanced since the last local change.
    is_source_newer: bool,
    /// When all partitions were last written. `None`: unknown, so they may expire soon.
    refreshed_at: Option<Timestamp>,
    /// The last decision writes all partitions.
    is_refreshing: bool,
    partitions: BTreeMap<PartitionId, PartitionState>,
}

/// The cluster whose offsets count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Owner {
    Source,
    /// The source, before the first copy. A cluster that returns from an outage keeps its old members until their sessions end.
    Adopted,
    Local,
}

#[derive(Clone, Copy, Debug, Default)]
struct PartitionState {
    /// The fingerprint of the last known local commit.
    local: Option<u64>,
    /// The fingerprint of a copied commit whose outcome is unknown.
    sent: Option<u64>,
    source: Option<Offset>,
}

impl TopicState {
    fn new(offsets: &TopicOffsets, is_noted: bool) -> TopicState {
        let is_of_client = |(local, source): (&Commit, &Commit)| {
            source.copied.is_some()
                && local.copied.is_none()
                && (local.offset > source.offset
                    || (local.fingerprint() != source.fingerprint() && !offsets.may_have_unmarked_copies))
        };
        let owner = if offsets.is_adopted {
            Owner::Adopted
        } else if is_noted || offsets.pairs().any(is_of_client) {
            Owner::Local
        } else {
            Owner::Source
        };
        let mut partitions: BTreeMap<PartitionId, PartitionState> = BTreeMap::new();
        for (id, commit) in &offsets.local {
            partitions.entry(*id).or_default().local = Some(commit.fingerprint());
        }
        for (id, commit) in &offsets.source {
            partitions.entry(*id).or_default().source = Some(commit.offset);
        }
        TopicState {
            owner,
            is_adopted: offsets.is_adopted,
            is_source_newer: false,
            refreshed_at: None,
            is_refreshing: false,
            partitions,
        }
    }

    /// Notes what has changed since the previous snapshot. If both sides have, the local change counts as the later one.
    fn compare(&mut self, offsets: &TopicOffsets, has_members: bool) {
        for (id, commit) in &offsets.source {
            let previous = self
                .partitions
                .entry(*id)
                .or_default()
                .source
                .replace(commit.offset);
            self.is_source_newer |= previous < Some(commit.offset);
        }
        for id in offsets.local.keys() {
            self.partitions.entry(*id).or_default();
        }
        let mut has_changed = false;
        for (id, partition) in &mut self.partitions {
            let found = offsets.local.get(id).map(Commit::fingerprint);
            if partition.sent.take_if(|sent| Some(*sent) == found).is_none() && found != partition.local {
                has_changed |= (offsets.local.get(id))
                    .map_or(self.owner == Owner::Local, |commit| commit.copied.is_none());
            }
            partition.local = found;
        }
        let is_in_use = has_members && self.owner == Owner::Source && !offsets.local.is_empty();
        if has_changed || is_in_use {
            self.owner = Owner::Local;
            self.refreshed_at = None;
        }
        // A source with nothing new is no reason to return later.
        self.is_source_newer &= !has_changed && !offsets.are_level();
    }

    fn due(&mut self, offsets: &TopicOffsets, snapshot: &GroupSnapshot) -> Commits {
        self.is_refreshing = snapshot.retention_ms.is_some_and(|retention_ms| {
            let is_old = |then: Timestamp| {
                snapshot.now.0.saturating_sub(then.0) >= retention_ms / REFRESHES_PER_RETENTION
            };
            self.refreshed_at.is_none_or(is_old)
        });
        let mut due = Commits::new();
        for (id, partition) in &mut self.partitions {
            let wanted = offsets.source.get(id);
            let wanted = wanted.filter(|commit| self.is_refreshing || offsets.local.get(id) != Some(*commit));
            partition.sent = wanted.map(Commit::fingerprint);
            due.extend(wanted.map(|commit| (*id, commit.clone())));
        }
        due
    }
}

/// The offsets survive an outage of the link for three quarters of `offsets.retention.minutes`.
const REFRESHES_PER_RETENTION: i64 = 4;

#[cfg(test)]
mod tests;
