//! Committed offsets of the groups. This is durable state: only `replay` changes it.

use std::collections::{BTreeMap, BTreeSet};

use types::{Offset, ProducerId};

use super::per_partition::PerPartition;
use super::record::{OffsetCommitKey, OffsetCommitValue};
use crate::TransactionResult;
use crate::planted::{self, Bug};

/// A committed offset and its position in the log.
#[derive(Clone, Debug)]
pub(super) struct Committed {
    pub(super) value: OffsetCommitValue,
    /// Position of the record among all replayed records. A transactional offset becomes visible with its
    /// marker, but keeps the position of its record: a plain commit between the two is newer.
    order: u64,
}

impl Committed {
    /// The offset at which the group continues. A negative one means none: KafkaJS commits -1 or -2 to reset a group.
    pub(super) fn position(&self) -> Option<Offset> {
        Some(self.value.offset).filter(|offset| offset.0 >= 0)
    }
}

/// The offsets of open transactions for one partition. Nearly always, there is one.
type Transactional = Vec<(ProducerId, Committed)>;

/// Invariant: `by_producer` has the keys under which `transactional` has an offset of that producer.
#[derive(Default)]
pub(super) struct Offsets {
    committed: PerPartition<Committed>,
    transactional: PerPartition<Transactional>,
    by_producer: BTreeMap<ProducerId, BTreeSet<OffsetCommitKey>>,
    replayed: u64,
}

impl Offsets {
    pub(super) fn replay(
        &mut self,
        producer: Option<ProducerId>,
        key: &OffsetCommitKey,
        value: Option<OffsetCommitValue>,
    ) {
        self.replayed += 1;
        let (group, topic, partition) = (key.group.as_str(), key.topic.as_str(), key.partition);
        match (
            value,
            producer.filter(|_| !planted::is(Bug::OffsetsVisibleBeforeCommit)),
        ) {
            (Some(value), None) => {
                self.committed.insert(
                    group,
                    topic,
                    partition,
                    Committed {
                        value,
                        order: self.replayed,
                    },
                );
            }
            (Some(value), Some(producer)) => {
                let committed = Committed {
                    value,
                    order: self.replayed,
                };
                match self.transactional.get_mut(group, topic, partition) {
                    Some(open) => {
                        open.retain(|(other, _)| *other != producer);
                        open.push((producer, committed));
                    }
                    None => {
                        drop(
                            self.transactional
                                .insert(group, topic, partition, vec![(producer, committed)]),
                        )
                    }
                }
                self.by_producer.entry(producer).or_default().insert(key.clone());
            }
            (None, _) => {
                self.committed.remove(group, topic, partition);
                // a tombstone also removes the partition's offsets from open transactions
                let open = self.transactional.remove(group, topic, partition);
                for (producer, _) in open.into_iter().flatten() {
                    if let Some(keys) = self.by_producer.get_mut(&producer)
                        && keys.remove(key)
                        && keys.is_empty()
                    {
                        self.by_producer.remove(&producer);
                    }
                }
            }
        }
    }

    pub(super) fn replay_end_transaction(&mut self, producer: ProducerId, result: TransactionResult) {
        for key in self.by_producer.remove(&producer).into_iter().flatten() {
            let offset = self.take_transactional(producer, &key);
            let before = self.committed.get(&key.group, &key.topic, key.partition);
            if let Some(offset) = offset
                && result == TransactionResult::Commit
                && before.is_none_or(|before| before.order < offset.order)
            {
                self.committed
                    .insert(&key.group, &key.topic, key.partition, offset);
            }
        }
    }

    fn take_transactional(&mut self, producer: ProducerId, key: &OffsetCommitKey) -> Option<Committed> {
        let open = self
            .transactional
            .get_mut(&key.group, &key.topic, key.partition)?;
        let at = open.iter().position(|(other, _)| *other == producer)?;
        let (_, offset) = open.swap_remove(at);
        if open.is_empty() {
            self.transactional.remove(&key.group, &key.topic, key.partition);
        }
        Some(offset)
    }

    pub(super) fn committed(&self) -> &PerPartition<Committed> {
        &self.committed
    }

    pub(super) fn transactional(&self) -> &PerPartition<Transactional> {
        &self.transactional
    }

    /// Each offset with the name of its topic, also those of open transactions.
    pub(super) fn all(&self) -> impl Iterator<Item = (&str, &Committed)> {
        let committed = self.committed.iter().map(|(_, topic, _, offset)| (topic, offset));
        let open = self.transactional.iter();
        committed
            .chain(open.flat_map(|(_, topic, _, open)| open.iter().map(move |(_, offset)| (topic, offset))))
    }

    /// The committed offset of a partition, and those of open transactions.
    pub(super) fn of_partition(
        &self,
        group: &str,
        topic: &str,
        partition: i32,
    ) -> impl Iterator<Item = &Committed> {
        let open = self
            .transactional
            .get(group, topic, partition)
            .into_iter()
            .flatten();
        open.map(|(_, offset)| offset)
            .chain(self.committed.get(group, topic, partition))
    }

    pub(super) fn has_open_transaction(&self, group: &str) -> bool {
        self.transactional.contains_group(group)
    }

    /// Whether an open transaction has written an offset for the partition.
    pub(super) fn is_in_transaction(&self, group: &str, topic: &str, partition: i32) -> bool {
        self.transactional.get(group, topic, partition).is_some()
    }

    /// Groups with any offset.
    pub(super) fn groups(&self) -> impl Iterator<Item = &str> {
        self.committed.groups().chain(self.transactional.groups())
    }

    pub(super) fn contains_group(&self, group: &str) -> bool {
        self.committed.contains_group(group) || self.has_open_transaction(group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{LeaderEpoch, Offset, Timestamp};

    fn key() -> OffsetCommitKey {
        OffsetCommitKey {
            group: "g".into(),
            topic: "t".into(),
            partition: 0,
        }
    }

    fn value(offset: i64) -> Option<OffsetCommitValue> {
        Some(OffsetCommitValue {
            offset: Offset(offset),
            leader_epoch: LeaderEpoch::NONE,
            metadata: String::new(),
            commit_timestamp: Timestamp(0),
            expire_timestamp: None,
            topic_id: None,
            ..Default::default()
        })
    }

    fn offset(offsets: &Offsets) -> Option<i64> {
        offsets.committed().get("g", "t", 0).map(|c| c.value.offset.0)
    }

    /// If a consumer saw the offsets of an aborted transaction, it would skip records that were never
    /// processed.
    #[test]
    fn transactional_offsets_wait_for_their_marker() {
        let producer = ProducerId(7);
        let mut offsets = Offsets::default();
        offsets.replay(Some(producer), &key(), value(5));
        assert_eq!(offset(&offsets), None);
        assert!(offsets.is_in_transaction("g", "t", 0));
        offsets.replay_end_transaction(producer, TransactionResult::Abort);
        assert_eq!(offset(&offsets), None);
        assert!(!offsets.contains_group("g"));

        offsets.replay(Some(producer), &key(), value(6));
        offsets.replay_end_transaction(producer, TransactionResult::Commit);
        assert_eq!(offset(&offsets), Some(6));
    }

    /// Compaction may remove the older of two commits. The result must not depend on it.
    #[test]
    fn a_plain_commit_after_the_transactional_record_wins() {
        let producer = ProducerId(7);
        let mut offsets = Offsets::default();
        offsets.replay(Some(producer), &key(), value(5));
        offsets.replay(None, &key(), value(9));
        offsets.replay_end_transaction(producer, TransactionResult::Commit);
        assert_eq!(offset(&offsets), Some(9));
    }

    #[test]
    fn a_tombstone_removes_offsets_of_open_transactions() {
        let producer = ProducerId(7);
        let mut offsets = Offsets::default();
        offsets.replay(None, &key(), value(1));
        offsets.replay(Some(producer), &key(), value(5));
        offsets.replay(None, &key(), None);
        offsets.replay_end_transaction(producer, TransactionResult::Commit);
        assert_eq!(offset(&offsets), None);
    }
}
