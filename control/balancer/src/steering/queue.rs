//! The steps of the last plan that have not started. Each is checked again when its turn comes, which may be hours after the plan.

use std::collections::{BTreeMap, BTreeSet};

use config::{BalanceChange, BalanceGoal, MoveMark};

use super::action::Step;
use super::description;
use super::disk_usage::DiskUsage;
use super::key::PartitionKey;
use super::slots::{SlotPool, Slots, pools};
use super::view::{Observations, View, targets};
use crate::api::{STEPS_LISTED_MAX, Steps};
use crate::facts::{Facts, PartitionFacts, TopicFacts};
use crate::goal::{fill_percent, is_required};
use crate::layout::{Availability, Cooldown, Move};

#[derive(Default)]
pub(super) struct Queue {
    /// The most urgent first.
    entries: Vec<Entry>,
}

struct Entry {
    planned: Move,
    mark: MoveMark,
    /// The number of in-sync replicas, if the step replaces one that is not. Otherwise the maximum.
    copies: usize,
}

enum Verdict {
    Start,
    /// For slots, which less urgent steps must not take.
    WaitForSlots,
    Wait,
    Drop,
}

/// A new leader loads coordinators, redelivers locked records and writes a manifest, so only a few change at once.
const LEADER_CHANGES_MAX: usize = 50;

/// The state of one pass over the queue.
struct Dispatch<'v, 'a> {
    view: &'v View<'a>,
    disk_usage: &'v mut DiskUsage,
    slots: Slots,
    /// For each pool, the fewest copies among the steps that wait for it.
    reserved: BTreeMap<SlotPool, usize>,
    started: BTreeSet<PartitionKey>,
    leader_change_count: usize,
}

impl Queue {
    /// Within a goal, small steps go first, because they bring the most partitions to safety soonest.
    pub fn of(view: &View<'_>, moves: Vec<Move>) -> Queue {
        let entries = moves.into_iter().filter_map(|mut planned| {
            let mark = planned.mark.take()?;
            let (topic, partition) = view.facts.partition(&planned.topic, planned.index)?;
            let is_replaced = |id: &i32| {
                !planned.to.contains(id) || targets(&mark).iter().any(|place| place.broker.0 == *id)
            };
            let restores = planned
                .from
                .iter()
                .any(|id| is_replaced(id) && !partition.isr.contains(id));
            let copies = if restores && is_required(mark.goal) {
                partition.isr.len()
            } else {
                usize::MAX
            };
            let is_last = topic.is_internal && mark.goal >= BalanceGoal::Leaders;
            Some((
                (copies, mark.goal, is_last, planned.bytes),
                Entry {
                    planned,
                    mark,
                    copies,
                },
            ))
        });
        let mut entries: Vec<_> = entries.collect();
        entries.sort_by_key(|(urgency, _)| *urgency);
        Queue {
            entries: entries.into_iter().map(|(_, entry)| entry).collect(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn summary(&self, facts: &Facts, observed: &Observations) -> Steps {
        let first = self.entries.iter().take(STEPS_LISTED_MAX);
        Steps {
            count: self.entries.len(),
            bytes: self
                .entries
                .iter()
                .fold(0, |sum, entry| sum.saturating_add(entry.planned.bytes)),
            first: first
                .map(|entry| description::of_planned(facts, observed, &entry.planned, &entry.mark))
                .collect(),
        }
    }

    /// Returns the steps that start now, and whether any step no longer fits the cluster.
    pub fn dispatch(&mut self, view: &View<'_>, disk_usage: &mut DiskUsage) -> (Vec<Step>, bool) {
        let mut dispatch = Dispatch {
            view,
            disk_usage,
            slots: Slots::of(view),
            reserved: BTreeMap::new(),
            started: BTreeSet::new(),
            leader_change_count: 0,
        };
        let (mut steps, mut has_dropped) = (Vec::new(), false);
        self.entries.retain(|entry| {
            // Most entries end here, without a lookup of their partition.
            let planned_bytes = entry.planned.bytes / targets(&entry.mark).len().max(1) as u64;
            if !dispatch.has_slots(entry, None, planned_bytes) {
                dispatch.reserve(entry, None);
                return true;
            }
            let found = view.facts.partition(&entry.planned.topic, entry.planned.index);
            let Some((topic, partition)) = found.filter(|(topic, _)| topic.id == entry.planned.topic_id)
            else {
                return false;
            };
            let verdict = dispatch.judge(entry, topic, partition);
            match verdict {
                Verdict::Start => steps.push(dispatch.start(entry, partition)),
                Verdict::WaitForSlots => dispatch.reserve(entry, partition.leader),
                Verdict::Wait => {}
                Verdict::Drop => has_dropped = true,
            }
            matches!(verdict, Verdict::WaitForSlots | Verdict::Wait)
        });
        (steps, has_dropped)
    }
}

impl Dispatch<'_, '_> {
    fn has_slots(&self, entry: &Entry, leader: Option<i32>, bytes: u64) -> bool {
        if targets(&entry.mark).is_empty() {
            return self.leader_change_count < LEADER_CHANGES_MAX;
        }
        let is_reserved = |(pool, _)| {
            self.reserved
                .get(&pool)
                .is_some_and(|copies| *copies < entry.copies)
        };
        self.slots.admits(&entry.mark, leader, bytes) && !pools(&entry.mark, leader).any(is_reserved)
    }

    /// A step that needs slots on several brokers would otherwise lose each one to a less urgent step.
    fn reserve(&mut self, entry: &Entry, leader: Option<i32>) {
        for (pool, _) in pools(&entry.mark, leader).filter(|_| entry.copies < usize::MAX) {
            self.reserved.entry(pool).or_insert(entry.copies);
        }
    }

    /// The brokers need no new check but for lag, because any other change of them ends the plan.
    fn judge(&self, entry: &Entry, topic: &TopicFacts, partition: &PartitionFacts) -> Verdict {
        let (view, mark, key) = (self.view, &entry.mark, entry.key());
        if self.started.contains(&key) || partition.mark.is_some() {
            return Verdict::Wait;
        }
        if view.check_free(topic, partition).is_err() || !self.fits(entry, topic, partition) {
            return Verdict::Drop;
        }
        let (bytes, growth_bytes) = self.sizes(key, partition);
        if !self.has_slots(entry, partition.leader, bytes) {
            return Verdict::WaitForSlots;
        }
        let percent = fill_percent(view.facts.settings.disk_percent, mark.goal);
        let has_room = |place| {
            self.disk_usage.has_room(
                &view.observed.meters,
                place,
                bytes.saturating_add(growth_bytes),
                percent,
            )
        };
        let mut receivers = targets(mark)
            .iter()
            .map(|place| place.broker.0)
            .chain(entry.new_leader());
        let lags =
            !is_required(mark.goal) && receivers.any(|id| view.availability(id) == Availability::Lagging);
        match targets(mark).iter().all(has_room) && !lags {
            true => Verdict::Start,
            false => Verdict::Drop,
        }
    }

    /// Whether the partition is still as the plan has seen it.
    fn fits(&self, entry: &Entry, topic: &TopicFacts, partition: &PartitionFacts) -> bool {
        let (view, goal) = (self.view, entry.mark.goal);
        let is_unchanged = match &entry.mark.change {
            BalanceChange::Replicas { .. } => partition.replicas == entry.planned.from,
            BalanceChange::Directory(place) | BalanceChange::Recreate(place) => partition
                .directory_of(place.broker.0)
                .is_some_and(|directory| directory != place.directory),
        };
        let is_in_sync = partition
            .replicas
            .iter()
            .all(|id| view.is_in_sync(partition, *id));
        let is_pinned = view.cooldown(topic, partition.index) == Cooldown::Pinned;
        is_unchanged && (is_required(goal) || !is_pinned) && (is_in_sync || goal < BalanceGoal::Racks)
    }

    /// The bytes of one replica, and its growth during a move.
    fn sizes(&self, key: PartitionKey, partition: &PartitionFacts) -> (u64, u64) {
        let meters = &self.view.observed.meters;
        let bytes = meters.bytes(key, partition);
        (
            bytes,
            self.view
                .growth_bytes(meters.traffic(self.view.now, key).produced, bytes),
        )
    }

    fn start(&mut self, entry: &Entry, partition: &PartitionFacts) -> Step {
        let (view, mark) = (self.view, &entry.mark);
        let (bytes, growth_bytes) = self.sizes(entry.key(), partition);
        for place in targets(mark) {
            self.disk_usage.arrive(
                &view.observed.meters,
                (place.broker.0, place.directory),
                bytes,
                growth_bytes,
            );
        }
        match targets(mark).is_empty() {
            true => self.leader_change_count += 1,
            false => self.slots.take(mark, partition.leader, bytes, |_| bytes),
        }
        self.started.insert(entry.key());
        let mut status = description::of_planned(view.facts, view.observed, &entry.planned, mark);
        status.bytes = bytes.saturating_mul(targets(mark).len() as u64);
        Step {
            topic_id: entry.planned.topic_id,
            partition_epoch: partition.epoch,
            mark: mark.clone(),
            status,
        }
    }
}

impl Entry {
    fn key(&self) -> PartitionKey {
        PartitionKey::new(self.planned.topic_id, self.planned.index)
    }

    fn new_leader(&self) -> Option<i32> {
        self.planned
            .to
            .first()
            .copied()
            .filter(|_| self.mark.goal == BalanceGoal::Leaders)
    }
}
