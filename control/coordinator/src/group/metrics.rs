//! Values of a coordinator for metrics.

use std::collections::BTreeMap;

use types::{Offset, Timestamp};

use super::coordinator::GroupCoordinator;
use super::rebalance_history::Cause;
use super::record::GroupKind;

/// Number of events since the coordinator was created.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    pub offset_commits: u64,
    pub offset_deletions: u64,
    pub offset_expirations: u64,
    pub rebalances_completed: u64,
    pub groups_removed: u64,
}

/// Rebalances of all groups of a coordinator.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct RebalanceCounts {
    /// Starts, in the order of [`Cause::ALL`].
    started: [u64; Cause::ALL.len()],
    /// Rebalances that ended with a stable group, by the first bound that their duration does not exceed.
    durations: [u64; RebalanceCounts::BOUNDS_MS.len() + 1],
    durations_sum_ms: u64,
}

impl RebalanceCounts {
    /// From a rebalance without any wait to two of Kafka's default `max.poll.interval.ms`, with
    /// `group.initial.rebalance.delay.ms` between them.
    pub const BOUNDS_MS: [u64; 13] = [
        10, 30, 100, 300, 1_000, 3_000, 5_000, 10_000, 30_000, 60_000, 120_000, 300_000, 600_000,
    ];

    pub(super) fn add_start(&mut self, cause: Cause) {
        let causes = Cause::ALL.iter().zip(&mut self.started);
        for (_, count) in causes.filter(|(known, _)| **known == cause) {
            *count += 1;
        }
    }

    pub(super) fn add_duration(&mut self, took_ms: u64) {
        let bucket = Self::BOUNDS_MS.partition_point(|bound| *bound < took_ms);
        self.durations[bucket] += 1;
        self.durations_sum_ms = self.durations_sum_ms.saturating_add(took_ms);
    }

    pub fn started(&self) -> impl Iterator<Item = (Cause, u64)> + '_ {
        Cause::ALL.into_iter().zip(self.started)
    }

    /// Number of durations per bucket. The last bucket has no bound.
    pub fn durations(&self) -> &[u64] {
        &self.durations
    }

    pub fn durations_sum_ms(&self) -> u64 {
        self.durations_sum_ms
    }
}

impl GroupCoordinator {
    /// Number of groups in each state, by Kafka's names.
    pub fn group_counts(&self) -> BTreeMap<&'static str, usize> {
        let mut counts = BTreeMap::new();
        let classic = self.groups.values().map(|group| group.state().name());
        let modern = self.modern.values().map(|group| self.state_name(group));
        for state in classic.chain(modern) {
            *counts.entry(state).or_default() += 1;
        }
        counts
    }

    pub fn counters(&self) -> Counters {
        self.out.counters
    }

    /// Rebalances since the last call. The caller adds them up: its totals must not shrink when the partition of this
    /// coordinator gets another leader.
    pub fn take_rebalance_counts(&self) -> RebalanceCounts {
        self.out.rebalances.take()
    }

    /// Number of members of each group, by group id.
    pub fn member_counts(&self) -> impl Iterator<Item = (&str, usize)> {
        let classic = self.groups.iter();
        let classic = classic.map(|(id, group)| (&**id, group.members().len()));
        let modern = self.modern.iter();
        classic.chain(modern.map(|(id, group)| (&**id, group.state.members().len())))
    }

    pub fn is_share_group(&self, id: &str) -> bool {
        self.modern
            .get(id)
            .is_some_and(|group| group.state.kind == GroupKind::Share)
    }

    /// Every committed position as (group, topic, partition, offset).
    pub fn committed_offsets(&self) -> impl Iterator<Item = (&str, &str, i32, Offset)> {
        let commits = self.offsets.committed().iter();
        commits.filter_map(|(group, topic, p, c)| Some((group, topic, p, c.position()?)))
    }

    /// Every commit as (group, topic, partition, offset, metadata), for a backup.
    pub fn commits(&self) -> impl Iterator<Item = (&str, &str, i32, Offset, &str)> {
        let commits = self.offsets.committed().iter();
        let commits = commits.filter(|(group, topic, p, _)| !self.stale_offsets.contains(group, topic, *p));
        commits.map(|(group, topic, p, c)| (group, topic, p, c.value.offset, c.value.metadata.as_str()))
    }

    /// The committed offset of one partition.
    pub fn committed_offset(&self, group: &str, topic: &str, partition: i32) -> Option<(Offset, Timestamp)> {
        let committed = self.offsets.committed().get(group, topic, partition)?;
        Some((committed.value.offset, committed.value.commit_timestamp))
    }
}
