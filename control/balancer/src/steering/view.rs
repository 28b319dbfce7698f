//! All that the balancer knows at one moment.

use std::time::Duration;

use config::{BalanceChange, BalanceMode, MoveMark, ReplicaPlace};

use super::cluster_state::{ClusterState, Delays};
use super::history::{Departure, History};
use super::key::PartitionKey;
use super::liveness::BrokerLiveness;
use super::meters::LoadMeters;
use super::replica_summary::{MarkedMove, ReplicaSummary};
use super::timing::Timing;
use crate::facts::{Facts, PartitionFacts, TopicFacts};
use crate::layout::{Availability, Cooldown};
use crate::obstacle::Cause;

/// The knowledge that the metadata does not have.
#[derive(Default)]
pub(super) struct Observations {
    pub meters: LoadMeters,
    pub liveness: BrokerLiveness,
    pub history: History,
    /// The recent ones, each with its time and its bytes.
    pub departures: Vec<(Departure, Duration, u64)>,
}

pub(super) struct View<'a> {
    pub now: Duration,
    pub facts: &'a Facts,
    pub observed: &'a Observations,
    pub summary: ReplicaSummary<'a>,
    pub state: ClusterState,
    pub timing: Timing,
}

impl<'a> View<'a> {
    pub fn new(
        now: Duration,
        facts: &'a Facts,
        summary: ReplicaSummary<'a>,
        observed: &'a Observations,
        mode: BalanceMode,
        delays: Delays,
    ) -> View<'a> {
        View {
            now,
            facts,
            observed,
            state: ClusterState::of(now, facts, &summary, observed, mode, delays),
            summary,
            timing: Timing::of(&facts.settings),
        }
    }

    pub fn availability(&self, broker: i32) -> Availability {
        match self.state.availability(broker) {
            Availability::Open if self.summary.lagging.contains(&broker) => Availability::Lagging,
            availability => availability,
        }
    }

    pub fn cooldown(&self, topic: &TopicFacts, index: i32) -> Cooldown {
        match topic.is_excluded {
            true => Cooldown::Pinned,
            false => self.observed.history.cooldown(PartitionKey::new(topic.id, index)),
        }
    }

    pub fn is_in_sync(&self, partition: &PartitionFacts, broker: i32) -> bool {
        let has_failed = || {
            partition
                .directory_of(broker)
                .is_some_and(|id| self.summary.failed.contains(&(broker, id)))
        };
        partition.isr.contains(&broker) && (self.summary.failed.is_empty() || !has_failed())
    }

    /// Whether a step of the partition can start. The error has a cause unless the balancer itself is busy with the partition.
    pub fn check_free(&self, topic: &TopicFacts, partition: &PartitionFacts) -> Result<(), Option<Cause>> {
        let (key, meters) = (
            PartitionKey::new(topic.id, partition.index),
            &self.observed.meters,
        );
        if !partition
            .leader
            .is_some_and(|leader| self.is_in_sync(partition, leader))
        {
            return Err(Some(Cause::NoLeader));
        }
        if partition.mark.is_some() || self.observed.history.is_pausing(self.now, key, self.timing) {
            return Err(None);
        }
        if partition.is_reassigning()
            || partition
                .isr
                .iter()
                .any(|id| meters.is_copying_inside(self.now, *id, key))
        {
            return Err(Some(Cause::OperatorMove));
        }
        // A decommissioned broker of an older version never reports. The upper limit of the disks guards the moves of its replicas.
        let tells_size = |id: &i32| {
            meters.fresh(self.now, *id).is_some()
                || self.facts.broker(*id).is_some_and(|one| !one.knows_balancer)
        };
        if !partition.isr.iter().any(tells_size) {
            return Err(Some(Cause::NoReport));
        }
        let is_whole = partition.isr.len() >= partition.replicas.len();
        match topic.is_tiered && self.state.is_bucket_away && is_whole {
            true => Err(Some(Cause::NoBucket)),
            false => Ok(()),
        }
    }

    /// The bytes that producers add while `bytes` are copied at half the rate. Retention takes bytes away meanwhile, so they count as
    /// at most `bytes` again.
    pub fn growth_bytes(&self, produced_per_second: f64, bytes: u64) -> u64 {
        let rate = self.facts.settings.bytes_per_second.max(1) as f64;
        (bytes as f64 * (2.0 * produced_per_second / rate).min(1.0)) as u64
    }
}

impl Observations {
    /// The bytes that a place of a running move has copied.
    pub fn copied_bytes(&self, key: PartitionKey, marked: MarkedMove<'_>, broker: i32) -> u64 {
        let (replica, bytes) = (
            self.meters.replica(broker, key),
            self.meters.bytes(key, marked.partition),
        );
        match marked.mark.change {
            BalanceChange::Directory(_) => replica.future_bytes.unwrap_or_default().min(bytes),
            _ if marked.partition.isr.contains(&broker) => bytes,
            _ => replica.bytes.min(bytes),
        }
    }
}

/// The places to which a step copies.
pub(super) fn targets(mark: &MoveMark) -> &[ReplicaPlace] {
    match &mark.change {
        BalanceChange::Replicas { added, .. } => added,
        BalanceChange::Directory(place) | BalanceChange::Recreate(place) => std::slice::from_ref(place),
    }
}
