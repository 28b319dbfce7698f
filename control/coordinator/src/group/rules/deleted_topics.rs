//! Deletes the offsets of deleted topics. No client would ask again, so the coordinator repeats an append that has failed.

use std::sync::Arc;

use super::tombstones;
use crate::group::appends::NextStep;
use crate::group::offsets::Offsets;
use crate::group::outbox::Outbox;
use crate::group::per_partition::PerPartition;
use crate::group::record::OffsetCommitKey;
use crate::{MonotonicMs, Ticket};

/// Pause between two repeated batches. A guess: appends fail while replicas are missing, which lasts seconds at least.
const REPEAT_PAUSE_MS: i64 = 1_000;

/// Offsets of deleted topics whose tombstones are not committed yet.
#[derive(Default)]
pub(in crate::group) struct StaleOffsets {
    /// Each key has the last append before the deletion of its topic.
    keys: PerPartition<Ticket>,
    repeat_at: Option<MonotonicMs>,
}

impl StaleOffsets {
    /// Deletes the offsets of all groups for a topic, also those that are not committed yet.
    pub(in crate::group) fn delete(&mut self, offsets: &Offsets, out: &mut Outbox, topic: &Arc<str>) {
        let keys = offsets
            .committed()
            .keys_of_topic(topic)
            .chain(offsets.transactional().keys_of_topic(topic))
            .chain(out.appends.offsets_in_flight().keys_of_topic(topic));
        for (group, partition) in keys {
            let before = self
                .keys
                .insert(group, topic, partition, out.appends.last_ticket());
            out.counters.offset_deletions += u64::from(before.is_none());
        }
        let keys = self.keys.keys_of_topic(topic);
        tombstones::append_all(out, keys.map(|(group, partition)| (group, &**topic, partition)));
        self.repeat_at.get_or_insert(out.deadline(REPEAT_PAUSE_MS));
    }

    /// Notes a committed record. After the deletion it is the tombstone, or an offset for a new topic of that name, which must stay.
    pub(in crate::group) fn committed(&mut self, ticket: Ticket, key: &OffsetCommitKey) {
        let deleted_after = self.keys.get(&key.group, &key.topic, key.partition);
        if deleted_after.is_some_and(|last| *last < ticket) {
            self.keys.remove(&key.group, &key.topic, key.partition);
        }
    }

    pub(in crate::group) fn contains(&self, group: &str, topic: &str, partition: i32) -> bool {
        self.keys.get(group, topic, partition).is_some()
    }

    pub(in crate::group) fn next_deadline(&self) -> Option<MonotonicMs> {
        self.repeat_at
    }

    pub(in crate::group) fn repeat_if_due(&mut self, out: &mut Outbox) {
        if self.keys.is_empty() {
            self.repeat_at = None;
        }
        if self.repeat_at.is_none_or(|at| at > out.now.monotonic) {
            return;
        }
        self.repeat_at = Some(out.deadline(REPEAT_PAUSE_MS));
        let keys = self.keys.iter().map(|(group, topic, p, _)| (group, topic, p));
        let failed = keys.filter(|(group, topic, p)| !out.appends.has_offset_in_flight(group, topic, *p));
        let records = tombstones::next_batch(&mut failed.peekable());
        if !records.is_empty() {
            out.append(records, NextStep::Nothing);
        }
    }
}
