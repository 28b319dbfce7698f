//! The state of one consumer group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hashbrown::HashMap;
use types::Timestamp;
use uuid::Uuid;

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
#[derive(Clone, Debug, PartialEq)]
pub(in crate::group) struct ConsumerGroup {
    id: Arc<str>,
    pub(in crate::group) kind: GroupKind,
    pub(in crate::group) epoch: GroupEpoch,
    pub(in crate::group) target_epoch: TargetEpoch,
    members: BTreeMap<Arc<str>, ConsumerMember>,
    current: BTreeMap<Arc<str>, CurrentAssignment>,
    targets: BTreeMap<Arc<str>, TopicPartitions>,
    patterns: BTreeMap<Arc<str>, ResolvedPattern>,
    static_members: BTreeMap<String, Arc<str>>,
    /// The owner of each partition, in consumer groups only: members of other groups can have the same partition or task.
    owners: HashMap<(Uuid, i32), Arc<str>>,
    share_partitions: SharePartitions,
    topology: Option<Topology>,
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
            members: BTreeMap::new(),
            current: BTreeMap::new(),
            targets: BTreeMap::new(),
            patterns: BTreeMap::new(),
            static_members: BTreeMap::new(),
            owners: HashMap::new(),
            share_partitions: SharePartitions::new(),
            topology: None,
        }
    }

    /// Applies a record. Returns the record that takes it back.
    ///
    /// Compaction may have removed earlier records of the log, so a tombstone can name what was never there, and a
    /// member can get a partition before the record in which its former owner gives it up.
    pub(in crate::group) fn apply(&mut self, record: ConsumerGroupRecord) -> ConsumerGroupRecord {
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
                let instance_id = value.as_ref().and_then(|member| member.instance_id.clone());
                let before = set(&mut self.members, &id, value);
                if let Some(instance_id) = before.as_ref().and_then(|member| member.instance_id.as_ref())
                    && self.static_members.get(instance_id) == Some(&id)
                {
                    self.static_members.remove(instance_id);
                }
                if let Some(instance_id) = instance_id {
                    self.static_members.insert(instance_id, id.clone());
                }
                ConsumerGroupRecord::Member(id, before)
            }
            ConsumerGroupRecord::Target(id, value) => {
                let before = set(&mut self.targets, &id, value);
                ConsumerGroupRecord::Target(id, before)
            }
            ConsumerGroupRecord::Current(id, value) => {
                let before = self.current.remove(&id);
                for partition in before.iter().flat_map(had) {
                    if self.owners.get(&partition) == Some(&id) {
                        self.owners.remove(&partition);
                    }
                }
                for partition in value
                    .iter()
                    .filter(|_| self.kind == GroupKind::Consumer)
                    .flat_map(had)
                {
                    self.owners.insert(partition, id.clone());
                }
                set(&mut self.current, &id, value);
                ConsumerGroupRecord::Current(id, before)
            }
            ConsumerGroupRecord::Pattern(pattern, value) => {
                let before = set(&mut self.patterns, &pattern, value);
                ConsumerGroupRecord::Pattern(pattern, before)
            }
            ConsumerGroupRecord::SharePartitions(value) => {
                let before = std::mem::replace(&mut self.share_partitions, value.unwrap_or_default());
                ConsumerGroupRecord::SharePartitions(Some(before))
            }
            ConsumerGroupRecord::Topology(value) => {
                ConsumerGroupRecord::Topology(std::mem::replace(&mut self.topology, value))
            }
        }
    }

    pub(in crate::group) fn id(&self) -> &Arc<str> {
        &self.id
    }

    pub(in crate::group) fn members(&self) -> &BTreeMap<Arc<str>, ConsumerMember> {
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

    /// Whether the member has the partition, or has to give it up.
    pub(in crate::group) fn has(&self, id: &str, topic: &Uuid, partition: i32) -> bool {
        let current = self.current.get(id).into_iter();
        current
            .flat_map(|current| [&current.assigned, &current.pending_revocation])
            .filter_map(|topics| topics.get(topic))
            .any(|partitions| partitions.contains_key(&partition))
    }

    pub(in crate::group) fn target(&self, id: &str) -> &TopicPartitions {
        self.targets.get(id).unwrap_or(&NO_TARGET)
    }

    pub(super) fn targets(&self) -> &BTreeMap<Arc<str>, TopicPartitions> {
        &self.targets
    }

    pub(super) fn patterns(&self) -> &BTreeMap<Arc<str>, ResolvedPattern> {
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

    /// Whether all members have what the group epoch gives them. Share groups are stable before.
    pub(in crate::group) fn is_reconciled(&self) -> bool {
        self.members.is_empty()
            || self.epoch.epoch == self.target_epoch.epoch
                && self.members.keys().all(|id| self.has_target(id))
    }

    pub(in crate::group) fn state(&self) -> ConsumerGroupState {
        if self.members.is_empty() {
            ConsumerGroupState::Empty
        } else if self.kind == GroupKind::Share {
            ConsumerGroupState::Stable // its members never have to give up a partition first
        } else if self.epoch.epoch > self.target_epoch.epoch {
            ConsumerGroupState::Assigning
        } else if self.members.keys().all(|id| self.has_target(id)) {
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

    /// Topics that the members read. A topic may come several times.
    pub(in crate::group) fn input_topics(&self) -> impl Iterator<Item = &str> {
        let named = self
            .members
            .values()
            .flat_map(|member| member.subscribed_topic_names.iter());
        let matched = self.patterns.values().flat_map(|resolved| &resolved.topics);
        let running = self.topology.iter().filter(|_| !self.members.is_empty());
        let sources = running
            .flat_map(|topology| &topology.subtopologies)
            .flat_map(|subtopology| {
                let repartitioned = subtopology
                    .repartition_source_topics
                    .iter()
                    .map(|topic| &topic.name);
                subtopology.source_topics.iter().chain(repartitioned)
            });
        named.chain(matched).chain(sources).map(String::as_str)
    }

    pub(in crate::group) fn is_subscribed_to(&self, topic: &str) -> bool {
        let has = |topics: &BTreeSet<String>| topics.contains(topic);
        let is_input = |topology: &Topology| {
            let mut subtopologies = topology.subtopologies.iter();
            subtopologies.any(|subtopology| subtopology.inputs().any(|input| input == topic))
        };
        if !self.members.is_empty() && self.topology.as_ref().is_some_and(is_input) {
            return true;
        }
        self.members
            .values()
            .any(|member| has(&member.subscribed_topic_names))
            || self.patterns.values().any(|resolved| has(&resolved.topics))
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

/// The partitions that the member has or has to give up.
fn had(current: &CurrentAssignment) -> impl Iterator<Item = (Uuid, i32)> + '_ {
    [&current.assigned, &current.pending_revocation]
        .into_iter()
        .flatten()
        .flat_map(|(topic, partitions)| partitions.keys().map(|partition| (*topic, *partition)))
}
