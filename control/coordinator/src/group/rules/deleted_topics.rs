//! Deletes the offsets of deleted topics. No client would ask again, so the coordinator repeats an append that has failed.
//!
//! A topic may also be deleted while no coordinator sees it, or its tombstones may be lost with a leader. So a new coordinator compares the
//! topic id of each offset with the metadata.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::image::ClusterImage;
use uuid::Uuid;

use super::tombstones;
use crate::group::appends::NextStep;
use crate::group::offsets::{Committed, Offsets};
use crate::group::outbox::Outbox;
use crate::group::per_partition::PerPartition;
use crate::group::record::OffsetCommitKey;
use crate::{MonotonicMs, Ticket, UNKNOWN_TOPIC_TIMEOUT_MS};

/// Pause between two repeated batches. A guess: appends fail while replicas are missing, which lasts seconds at least.
const REPEAT_PAUSE_MS: i64 = 1_000;

/// Offsets of deleted topics whose tombstones are not committed yet.
#[derive(Default)]
pub(in crate::group) struct StaleOffsets {
    /// Each key has the last append before the deletion of its topic.
    keys: PerPartition<Ticket>,
    repeat_at: Option<MonotonicMs>,
    /// The topics of loaded offsets that the metadata lacks, and the time from which they count as deleted.
    unknown: BTreeSet<(Arc<str>, Uuid)>,
    unknown_until: MonotonicMs,
}

impl StaleOffsets {
    /// Looks for loaded offsets of topics that are gone.
    pub(in crate::group) fn loaded(&mut self, offsets: &Offsets, out: &mut Outbox, image: &ClusterImage) {
        let mut last_id = None;
        for (topic, offset) in offsets.all() {
            if let Some(id) = offset.value.topic_id
                && last_id.replace(id) != Some(id)
                && image.topic(id).is_none()
            {
                self.unknown.insert((topic.into(), id));
            }
        }
        self.unknown_until = out.deadline(UNKNOWN_TOPIC_TIMEOUT_MS);
        self.check_unknown(offsets, out, image);
    }

    /// Deletes the offsets of an unknown topic when another topic has its name, or when the time is up.
    pub(in crate::group) fn check_unknown(
        &mut self,
        offsets: &Offsets,
        out: &mut Outbox,
        image: &ClusterImage,
    ) {
        let is_due = self.unknown_until <= out.now.monotonic;
        for (topic, id) in std::mem::take(&mut self.unknown) {
            match image.topic_id(&topic) {
                Some(current) if current == id => {}
                None if !is_due => drop(self.unknown.insert((topic, id))),
                Some(_) | None => self.delete_of_id(offsets, out, &topic, id),
            }
        }
    }

    /// Spares a partition with a newer offset, even an uncommitted one: the tombstone would delete that, too.
    fn delete_of_id(&mut self, offsets: &Offsets, out: &mut Outbox, topic: &Arc<str>, id: Uuid) {
        let has_id = |offset: &Committed| offset.value.topic_id == Some(id);
        let keys = offsets.committed().keys_of_topic(topic);
        let mut stale = Vec::new();
        for (group, partition) in keys.chain(offsets.transactional().keys_of_topic(topic)) {
            if offsets.of_partition(group, topic, partition).all(has_id)
                && !out.appends.has_offset_in_flight(group, topic, partition)
                && !self.contains(group, topic, partition)
            {
                self.keys
                    .insert(group, topic, partition, out.appends.last_ticket());
                stale.push((group, &**topic, partition));
            }
        }
        out.counters.offset_deletions += stale.len() as u64;
        tombstones::append_all(out, stale.into_iter());
        self.repeat_at.get_or_insert(out.deadline(REPEAT_PAUSE_MS));
    }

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
        let unknown_until = (!self.unknown.is_empty()).then_some(self.unknown_until);
        self.repeat_at.into_iter().chain(unknown_until).min()
    }

    pub(in crate::group) fn run_if_due(&mut self, offsets: &Offsets, out: &mut Outbox, image: &ClusterImage) {
        if !self.unknown.is_empty() && self.unknown_until <= out.now.monotonic {
            self.check_unknown(offsets, out, image);
        }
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
