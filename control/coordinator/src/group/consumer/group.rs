//! The state of one consumer group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hashbrown::HashMap;
use types::Timestamp;
use uuid::Uuid;

use super::index::MemberIndex;
use crate::group::LargeMap;
use crate::group::record::{
    ConsumerGroupRecord, ConsumerMember, CurrentAssignment, GroupEpoch, GroupKind, MemberState, Record,
    ResolvedPattern, SharePartitions, TargetEpoch, TopicPartitions, Topology,
};
use crate::group::streams::task;

/// Epoch of a group that has had no member yet, as in Kafka. So the first member gets epoch 2.
const FIRST_EPOCH: i32 = 1;

/// Epoch of a static member that has left for a while.
pub(in crate::group) const LEFT_FOR_A_WHILE: i32 = -2;

/// Invariants: `owners` has every partition that a member has or has to give up; `static_members` has every member
/// with an instance id.
pub(in crate::group) struct ConsumerGroup {
    id: Arc<str>,
    pub(in crate::group) kind: GroupKind,
    pub(in crate::group) epoch: GroupEpoch,
    pub(in crate::group) target_epoch: TargetEpoch,
    members: LargeMap<ConsumerMember>,
    current: LargeMap<CurrentAssignment>,
    targets: LargeMap<TopicPartitions>,
    patterns: LargeMap<ResolvedPattern>,
    static_members: BTreeMap<String, Arc<str>>,
    /// The owner of each partition, in consumer groups only: members of other groups can have the same partition or task.
    owners: HashMap<(Uuid, i32), Arc<str>>,
    share_partitions: SharePartitions,
    topology: Option<Topology>,
    index: MemberIndex,
    revisions: Revisions,
}

/// Numbers that grow with each change, also with one that takes another back. A result that was derived from the group stays valid
/// while they are the same.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::group) struct Revisions {
    /// Changes of the set of subscribed topics, and of the topology.
    pub(in crate::group) topics: u64,
    /// Changes of the endpoints of a streams group, and of their tasks.
    endpoints: u64,
}

/// States of a consumer group, by Kafka's names.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(in crate::group) enum ConsumerGroupState {
    Empty,
    /// The target assignment is older than the group.
    Assigning,
    /// Members move to their targets.
    Reconciling,
    Stable,
}

impl ConsumerGroupState {
    pub(in crate::group) fn name(self) -> &'static str {
        match self {
            ConsumerGroupState::Empty => "Empty",
            ConsumerGroupState::Assigning => "Assigning",
            ConsumerGroupState::Reconciling => "Reconciling",
            ConsumerGroupState::Stable => "Stable",
        }
    }
}

static NO_TARGET: TopicPartitions = TopicPartitions::new();

impl ConsumerGroup {
    pub(in crate::group) fn new(id: Arc<str>, kind: GroupKind) -> ConsumerGroup {
        ConsumerGroup {
            id,
            kind,
            epoch: GroupEpoch {
                epoch: FIRST_EPOCH,
                ..GroupEpoch::default()
            },
            target_epoch: TargetEpoch {
                epoch: FIRST_EPOCH,
                computed_at: Timestamp(0),
            },
            members: LargeMap::default(),
            current: LargeMap::default(),
            targets: LargeMap::default(),
            patterns: LargeMap::default(),
            static_members: BTreeMap::new(),
            owners: HashMap::new(),
            share_partitions: SharePartitions::new(),
            topology: None,
            index: MemberIndex::default(),
            revisions: Revisions::default(),
        }
    }

    /// Applies a record. Returns the record that takes it back.
    ///
    /// Compaction may have removed earlier records of the log, so a tombstone can name what was never there, and a
    /// member can get a partition before the record in which its former owner gives it up.
    pub(in crate::group) fn apply(&mut self, record: ConsumerGroupRecord) -> ConsumerGroupRecord {
        self.count_if_stable(record.member_id(), -1);
        let revert = self.replace(record);
        self.count_if_stable(revert.member_id(), 1);
        if self.has_no_member_records() {
            // An empty group stays as long as its offsets, and emptied collections keep their memory.
            (self.members, self.current, self.targets, self.patterns) = Default::default();
            (self.static_members, self.owners, self.index) = Default::default();
        }
        revert
    }

    fn replace(&mut self, record: ConsumerGroupRecord) -> ConsumerGroupRecord {
        match record {
            ConsumerGroupRecord::Group(value) => {
                let value = value.unwrap_or_else(|| GroupEpoch {
                    epoch: FIRST_EPOCH,
                    ..GroupEpoch::default()
                });
                ConsumerGroupRecord::Group(Some(std::mem::replace(&mut self.epoch, value)))
            }
            ConsumerGroupRecord::TargetEpoch(value) => {
                let value = value.unwrap_or(TargetEpoch {
                    epoch: FIRST_EPOCH,
                    computed_at: Timestamp(0),
                });
                ConsumerGroupRecord::TargetEpoch(Some(std::mem::replace(&mut self.target_epoch, value)))
            }
            ConsumerGroupRecord::Member(id, value) => {
                let before = self.replace_member(&id, value);
                ConsumerGroupRecord::Member(id, before)
            }
            ConsumerGroupRecord::Target(id, value) => {
                let before = set(&mut self.targets, &id, value);
                ConsumerGroupRecord::Target(id, before)
            }
            ConsumerGroupRecord::Current(id, value) => {
                let before = self.replace_current(&id, value);
                ConsumerGroupRecord::Current(id, before)
            }
            ConsumerGroupRecord::Pattern(pattern, value) => {
                let before = self.replace_pattern(&pattern, value);
                ConsumerGroupRecord::Pattern(pattern, before)
            }
            ConsumerGroupRecord::SharePartitions(value) => {
                let before = std::mem::replace(&mut self.share_partitions, value.unwrap_or_default());
                ConsumerGroupRecord::SharePartitions(Some(before))
            }
            ConsumerGroupRecord::Topology(value) => {
                self.revisions.topics += 1;
                ConsumerGroupRecord::Topology(std::mem::replace(&mut self.topology, value))
            }
        }
    }

    fn replace_member(&mut self, id: &Arc<str>, value: Option<ConsumerMember>) -> Option<ConsumerMember> {
        let before = self.members.remove(id);
        if let Some(instance_id) = before.as_ref().and_then(|member| member.instance_id.as_ref())
            && self.static_members.get(instance_id) == Some(id)
        {
            self.static_members.remove(instance_id);
        }
        if let Some(instance_id) = value.as_ref().and_then(|member| member.instance_id.clone()) {
            self.static_members.insert(instance_id, id.clone());
        }
        // The new state counts first, so that a topic of both never leaves the index.
        for (member, change) in [(&value, 1), (&before, -1)] {
            let Some(member) = member else { continue };
            self.revisions.topics += u64::from(self.index.count_member(member, change));
            if let Some(pattern) = &member.subscribed_topic_regex {
                self.index_pattern(pattern);
            }
        }
        self.revisions.endpoints += u64::from(endpoint(before.as_ref()) != endpoint(value.as_ref()));
        set(&mut self.members, id, value);
        before
    }

    fn replace_current(
        &mut self,
        id: &Arc<str>,
        value: Option<CurrentAssignment>,
    ) -> Option<CurrentAssignment> {
        let before = self.current.remove(id);
        match self.kind {
            GroupKind::Consumer => {
                for partition in before.iter().flat_map(had) {
                    if self.owners.get(&partition) == Some(id) {
                        self.owners.remove(&partition);
                    }
                }
                self.owners.extend(
                    value
                        .iter()
                        .flat_map(had)
                        .map(|partition| (partition, id.clone())),
                );
            }
            GroupKind::Streams => {
                for task in before.iter().flat_map(had) {
                    self.index.task_holders.remove(&(task, id.clone()));
                }
                self.index
                    .task_holders
                    .extend(value.iter().flat_map(had).map(|task| (task, id.clone())));
            }
            GroupKind::Share => {}
        }
        if endpoint(self.members.get(id)).is_some() {
            let [old, new] =
                [&before, &value].map(|current| current.as_ref().map(|current| &current.assigned));
            self.revisions.endpoints += u64::from(old != new);
        }
        set(&mut self.current, id, value);
        before
    }

    fn replace_pattern(
        &mut self,
        pattern: &Arc<str>,
        value: Option<ResolvedPattern>,
    ) -> Option<ResolvedPattern> {
        for (resolved, change) in [(value.as_ref(), 1), (self.patterns.get(pattern), -1)] {
            if let Some(resolved) = resolved {
                self.revisions.topics += u64::from(self.index.count_topics(&resolved.topics, change));
            }
        }
        let before = set(&mut self.patterns, pattern, value);
        self.index_pattern(pattern);
        before
    }

    fn index_pattern(&mut self, pattern: &Arc<str>) {
        let has_members = self.index.patterns.get(pattern) > 0;
        match has_members == self.patterns.contains_key(pattern) {
            true => self.index.unsettled_patterns.remove(pattern),
            false => self.index.unsettled_patterns.insert(pattern.clone()),
        };
    }

    fn count_if_stable(&mut self, id: Option<&Arc<str>>, change: isize) {
        if let Some(id) = id
            && let Some(current) = self.current.get(id)
            && current.state == MemberState::Stable
            && self.members.contains_key(id)
        {
            self.index.stable_epochs.add(current.epoch, change);
        }
    }

    fn has_no_member_records(&self) -> bool {
        self.members.is_empty()
            && self.current.is_empty()
            && self.targets.is_empty()
            && self.patterns.is_empty()
    }

    /// Whether the group is as [`ConsumerGroup::new`] has made it.
    pub(in crate::group) fn is_new(&self) -> bool {
        let new = ConsumerGroup::new(self.id.clone(), self.kind);
        self.has_no_member_records()
            && self.epoch == new.epoch
            && self.target_epoch == new.target_epoch
            && self.share_partitions.is_empty()
            && self.topology.is_none()
    }

    pub(super) fn index(&self) -> &MemberIndex {
        &self.index
    }

    pub(in crate::group) fn revisions(&self) -> Revisions {
        self.revisions
    }

    pub(in crate::group) fn id(&self) -> &Arc<str> {
        &self.id
    }

    pub(in crate::group) fn members(&self) -> &LargeMap<ConsumerMember> {
        &self.members
    }

    pub(in crate::group) fn member(&self, id: &str) -> Option<(&Arc<str>, &ConsumerMember)> {
        self.members.get_key_value(id)
    }

    pub(in crate::group) fn static_member(&self, instance_id: &str) -> Option<&Arc<str>> {
        self.static_members.get(instance_id)
    }

    /// The epoch and partitions of a member. A new member has none.
    pub(in crate::group) fn current(&self, id: &str) -> CurrentAssignment {
        self.current.get(id).cloned().unwrap_or_default()
    }

    /// The members of a streams group that have the task, or have to give it up.
    pub(in crate::group) fn holders(
        &self,
        task: (Uuid, i32),
    ) -> impl Iterator<Item = (&Arc<str>, &ConsumerMember)> {
        let holders = self.index.task_holders.range((task, Arc::default())..);
        holders
            .take_while(move |(found, _)| *found == task)
            .filter_map(|(_, id)| self.member(id))
    }

    pub(in crate::group) fn target(&self, id: &str) -> &TopicPartitions {
        self.targets.get(id).unwrap_or(&NO_TARGET)
    }

    pub(super) fn targets(&self) -> &LargeMap<TopicPartitions> {
        &self.targets
    }

    pub(super) fn patterns(&self) -> &LargeMap<ResolvedPattern> {
        &self.patterns
    }

    pub(in crate::group) fn share_partitions(&self) -> &SharePartitions {
        &self.share_partitions
    }

    /// The topology of the application that the members run.
    pub(in crate::group) fn topology(&self) -> Option<&Topology> {
        self.topology.as_ref()
    }

    /// The record as the log has it.
    pub(in crate::group) fn logged(&self, record: ConsumerGroupRecord) -> Record {
        Record::ConsumerGroup {
            kind: self.kind,
            group: self.id.clone(),
            record,
        }
    }

    /// Whether another member still has the partition.
    pub(super) fn is_held_by_other(&self, member: &str, partition: (Uuid, i32)) -> bool {
        if self.kind == GroupKind::Streams {
            return task::is_held(self, member, partition);
        }
        self.owners
            .get(&partition)
            .is_some_and(|owner| &**owner != member)
    }

    /// Whether the member has what the last target assignment gives it.
    pub(in crate::group) fn has_target(&self, id: &str) -> bool {
        self.current.get(id).is_some_and(|current| {
            current.state == MemberState::Stable && current.epoch == self.target_epoch.epoch
        })
    }

    fn have_all_their_targets(&self) -> bool {
        self.index.stable_epochs.get(&self.target_epoch.epoch) == self.members.len()
    }

    /// Whether all members have what the group epoch gives them. Share groups are stable before.
    pub(in crate::group) fn is_reconciled(&self) -> bool {
        self.members.is_empty()
            || self.epoch.epoch == self.target_epoch.epoch && self.have_all_their_targets()
    }

    pub(in crate::group) fn state(&self) -> ConsumerGroupState {
        if self.members.is_empty() {
            ConsumerGroupState::Empty
        } else if self.kind == GroupKind::Share {
            ConsumerGroupState::Stable // its members never have to give up a partition first
        } else if self.epoch.epoch > self.target_epoch.epoch {
            ConsumerGroupState::Assigning
        } else if self.have_all_their_targets() {
            ConsumerGroupState::Stable
        } else {
            ConsumerGroupState::Reconciling
        }
    }

    /// Topics that the member subscribes to, by name or by its pattern.
    pub(super) fn subscribed_topics<'a>(&'a self, member: &'a ConsumerMember) -> BTreeSet<&'a str> {
        let pattern = member.subscribed_topic_regex.as_ref();
        let matched = pattern.and_then(|pattern| self.patterns.get(pattern));
        let matched = matched.into_iter().flat_map(|resolved| &resolved.topics);
        member
            .subscribed_topic_names
            .iter()
            .chain(matched)
            .map(String::as_str)
            .collect()
    }

    /// Topics that any member subscribes to, by name or by a pattern.
    pub(in crate::group) fn all_subscribed_topics(&self) -> impl Iterator<Item = &str> {
        self.index.topics.keys().map(|topic| &**topic)
    }

    /// Topics that the members of a streams group read.
    fn topology_inputs(&self) -> impl Iterator<Item = &str> {
        let running = self.topology.iter().filter(|_| !self.members.is_empty());
        running
            .flat_map(|topology| &topology.subtopologies)
            .flat_map(|subtopology| subtopology.inputs())
    }

    /// Topics that the members read. A topic may come several times.
    pub(in crate::group) fn input_topics(&self) -> impl Iterator<Item = &str> {
        self.all_subscribed_topics().chain(self.topology_inputs())
    }

    pub(in crate::group) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.index.topics.get(topic) > 0 || self.topology_inputs().any(|input| input == topic)
    }

    /// Tombstones for all records of the group, in an order that leaves a valid group after each of them.
    pub(in crate::group) fn tombstones(&self) -> Vec<ConsumerGroupRecord> {
        let mut records = Vec::new();
        records.extend(
            self.current
                .keys()
                .map(|id| ConsumerGroupRecord::Current(id.clone(), None)),
        );
        records.extend(
            self.targets
                .keys()
                .map(|id| ConsumerGroupRecord::Target(id.clone(), None)),
        );
        records.push(ConsumerGroupRecord::TargetEpoch(None));
        records.extend(
            self.members
                .keys()
                .map(|id| ConsumerGroupRecord::Member(id.clone(), None)),
        );
        records.extend(
            self.patterns
                .keys()
                .map(|pattern| ConsumerGroupRecord::Pattern(pattern.clone(), None)),
        );
        if self.kind == GroupKind::Share {
            records.push(ConsumerGroupRecord::SharePartitions(None));
        }
        if self.kind == GroupKind::Streams {
            records.push(ConsumerGroupRecord::Topology(None));
        }
        records.push(ConsumerGroupRecord::Group(None));
        records
    }

    #[cfg(test)]
    pub(in crate::group) fn assert_invariants(&self) {
        let mut rebuilt = ConsumerGroup::new(self.id.clone(), self.kind);
        for (pattern, resolved) in &self.patterns {
            rebuilt.apply(ConsumerGroupRecord::Pattern(
                pattern.clone(),
                Some(resolved.clone()),
            ));
        }
        for (id, current) in &self.current {
            rebuilt.apply(ConsumerGroupRecord::Current(id.clone(), Some(current.clone())));
        }
        for (id, member) in &self.members {
            rebuilt.apply(ConsumerGroupRecord::Member(id.clone(), Some(member.clone())));
        }
        assert_eq!(self.index, rebuilt.index, "{}", self.id);
        assert_eq!(
            self.have_all_their_targets(),
            self.members.keys().all(|id| self.has_target(id))
        );
        if self.kind != GroupKind::Consumer {
            return assert!(self.owners.is_empty(), "{}", self.id);
        }
        for (id, current) in &self.current {
            for partition in had(current) {
                assert_eq!(self.owners.get(&partition), Some(id), "{}: two owners", self.id);
            }
        }
        let held: usize = self.current.values().map(|current| had(current).count()).sum();
        assert_eq!(held, self.owners.len(), "{}", self.id);
        assert!(self.target_epoch.epoch <= self.epoch.epoch, "{}", self.id);
    }
}

fn set<K: Clone + Ord, V>(map: &mut BTreeMap<K, V>, key: &K, value: Option<V>) -> Option<V> {
    match value {
        Some(value) => map.insert(key.clone(), value),
        None => map.remove(key),
    }
}

fn endpoint(member: Option<&ConsumerMember>) -> Option<&(String, u16)> {
    member?.streams.as_ref()?.user_endpoint.as_ref()
}

/// The partitions that the member has or has to give up.
fn had(current: &CurrentAssignment) -> impl Iterator<Item = (Uuid, i32)> + '_ {
    [&current.assigned, &current.pending_revocation]
        .into_iter()
        .flatten()
        .flat_map(|(topic, partitions)| partitions.keys().map(|partition| (*topic, *partition)))
}
