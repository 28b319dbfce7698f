//! Weighs the load of each broker and core against its share, and gives each change a cost.
//!
//! A broker has four measures: bytes, in proportion to its disks; traffic, replicas and leaders, in proportion to its cores. The cost
//! is the sum of the squared deviations.

mod calibration;

use super::draft::{Draft, Slot};
use super::gauge::Gauge;
use crate::goal::Measure;
use crate::layout::{Availability, Partition};
use crate::load::leading_bytes_per_second;

#[derive(Default)]
pub(super) struct CostModel {
    hosts: Vec<HostGauges>,
    weights: Vec<Weight>,
    /// The largest scales of bytes and of traffic among the brokers, before any partition is damped.
    pub ceilings: [f64; 2],
    /// The mean scale of each measure.
    pub means: [f64; 4],
}

#[derive(Default)]
struct HostGauges {
    whole: [Gauge; 4],
    /// The traffic and the leaders of each core. Empty unless the broker has several.
    shards: Vec<[Gauge; 2]>,
}

/// The load of one replica of a partition.
#[derive(Clone, Copy)]
struct Weight {
    bytes: f64,
    count: f64,
    /// The only replica is no choice of a leader, so it counts as one only as far as it counts as a replica.
    leaders: f64,
    /// Below 1 for a partition that is busier than a broker's share. In full, it would drive all other replicas from its broker.
    damping: f64,
}

pub(super) const BYTES: usize = 0;
pub(super) const TRAFFIC: usize = 1;
pub(super) const REPLICAS: usize = 2;
pub(super) const LEADERS: usize = 3;
const MEASURES: [Measure; 4] = [
    Measure::Bytes,
    Measure::Traffic,
    Measure::Replicas,
    Measure::Leaders,
];

/// The balancer's least scales of bytes and traffic. Differences of a fifth of them are not worth a move. Guesses.
pub(super) const SCALES_MIN: [f64; 2] = [1e7, 1e5];
/// A replica of up to this size counts as one for the balancer, and one of twice the size as a half.
const SMALL_BYTES: f64 = 1e6;

impl CostModel {
    pub fn new(draft: &Draft<'_>) -> CostModel {
        let is_balancer = draft.goal.balancer_goals.is_some();
        let partitions = &draft.layout.partitions;
        let shard_count = |host: usize| draft.hosts[host].listed.map_or(0, |broker| broker.shard_count);
        let by_disks = fractions(draft, |host| draft.disks.capacity_bytes(host));
        let by_cores = fractions(draft, |host| shard_count(host) as f64);
        let weights = partitions.iter().map(|partition| {
            let count = if is_balancer {
                (SMALL_BYTES / partition.bytes as f64).min(1.0)
            } else {
                1.0
            };
            Weight {
                bytes: partition.bytes as f64,
                count,
                leaders: if partition.replicas.len() == 1 { count } else { 1.0 },
                damping: 1.0,
            }
        });
        let hosts = (0..draft.hosts.len()).map(|host| HostGauges {
            shards: vec![
                Default::default();
                if is_balancer && shard_count(host) > 1 {
                    shard_count(host)
                } else {
                    0
                }
            ],
            ..HostGauges::default()
        });
        let mut cost_model = CostModel {
            hosts: hosts.collect(),
            weights: weights.collect(),
            ..CostModel::default()
        };
        let mut sums = cost_model.fill(draft);
        if is_balancer && cost_model.damp(draft, &sums, [&by_disks, &by_cores]) {
            sums = cost_model.fill(draft);
        }
        let members: Vec<usize> = (0..draft.hosts.len())
            .filter(|host| draft.hosts[*host].has_share())
            .collect();
        let member_count = members.len().max(1) as f64;
        cost_model.means = sums.map(|sum| sum / member_count);
        for host in &members {
            for (measure, gauge) in cost_model.hosts[*host].whole.iter_mut().enumerate() {
                gauge.share = sums[measure]
                    * if measure == BYTES {
                        by_disks[*host]
                    } else {
                        by_cores[*host]
                    };
            }
        }
        match is_balancer {
            true => cost_model.calibrate_for_balancer(draft, &members, &by_cores),
            false => cost_model.calibrate_for_command(&members, &sums),
        }
        cost_model
    }

    /// Places all replicas. Returns the sums to share, which include the load of brokers that are down or drained.
    fn fill(&mut self, draft: &Draft<'_>) -> [f64; 4] {
        for host in &mut self.hosts {
            host.whole = Default::default();
            host.shards.fill(Default::default());
        }
        for (at, slots) in draft.slots.iter().enumerate() {
            self.place(at, draft.partition(at), slots, 1.0);
        }
        let hosts = draft.hosts.iter().zip(&self.hosts);
        let shared = hosts.filter(|(host, _)| {
            host.has_share() || host.is_drained || host.availability == Availability::Dead
        });
        [BYTES, TRAFFIC, REPLICAS, LEADERS]
            .map(|measure| shared.clone().map(|(_, own)| own.whole[measure].load).sum())
    }

    /// Lets no partition weigh more than a broker's share. Returns whether any did.
    fn damp(&mut self, draft: &Draft<'_>, sums: &[f64; 4], fractions: [&[f64]; 2]) -> bool {
        let largest = |measure: usize| fractions[measure].iter().copied().fold(0.0, f64::max);
        self.ceilings =
            [BYTES, TRAFFIC].map(|measure| (sums[measure] * largest(measure)).max(SCALES_MIN[measure]));
        let mut is_damped = false;
        for (at, weight) in self.weights.iter_mut().enumerate() {
            let [bytes, traffic] = draft.peak_load(at);
            weight.bytes = bytes.min(self.ceilings[BYTES]);
            weight.damping = (self.ceilings[TRAFFIC] / traffic).min(1.0);
            is_damped |= weight.bytes < bytes || weight.damping < 1.0;
        }
        is_damped
    }

    pub fn replace(&mut self, at: usize, partition: &Partition, earlier: &[Slot], later: &[Slot]) {
        self.place(at, partition, earlier, -1.0);
        self.place(at, partition, later, 1.0);
    }

    fn place(&mut self, at: usize, partition: &Partition, slots: &[Slot], sign: f64) {
        let leading = self.leading(at, partition, slots.len());
        for (position, slot) in slots.iter().enumerate() {
            let mut part = self.following(at, partition, slot.reads);
            if position == 0 {
                part = part.leading(leading);
            }
            let host = &mut self.hosts[slot.host];
            for (gauge, added) in host.whole.iter_mut().zip(part.whole) {
                gauge.load += sign * added;
            }
            if let Some(shard) = host.shard_of(&part) {
                host.shards[shard][0].load += sign * part.whole[TRAFFIC];
                host.shards[shard][1].load += sign * part.whole[LEADERS];
            }
        }
    }

    /// The load of a follower from which consumers read `reads` bytes per second.
    pub fn following(&self, at: usize, partition: &Partition, reads: f64) -> ReplicaLoad {
        let weight = self.weights[at];
        ReplicaLoad {
            whole: [
                weight.bytes,
                (partition.bytes_per_second + reads) * weight.damping,
                weight.count,
                0.0,
            ],
            key: (partition.topic_id.as_u64_pair().1).wrapping_add(u64::from(partition.index.unsigned_abs())),
        }
    }

    /// The traffic and the count that the leader has on top of a follower's load.
    pub fn leading(&self, at: usize, partition: &Partition, replica_count: usize) -> (f64, f64) {
        let weight = self.weights[at];
        (
            leading_bytes_per_second(partition, replica_count) * weight.damping,
            weight.leaders,
        )
    }

    /// By how much the cost grows if the broker gains (`sign` 1) or loses (-1) this load.
    pub fn cost_of(&self, host: usize, part: &ReplicaLoad, sign: f64) -> f64 {
        let host = &self.hosts[host];
        let of = |measure: usize| host.whole[measure].cost_of(sign * part.whole[measure]);
        let mut cost = of(BYTES) + of(TRAFFIC) + of(REPLICAS) + of(LEADERS);
        if let Some(shard) = host.shard_of(part) {
            let [traffic, leaders] = &host.shards[shard];
            cost += traffic.cost_of(sign * part.whole[TRAFFIC]) + leaders.cost_of(sign * part.whole[LEADERS]);
        }
        cost
    }

    /// The deviations of a broker and its cores. An idle core does no harm, so those of cores are never negative.
    pub fn deviations(&self, host: usize) -> impl Iterator<Item = (Measure, f64)> {
        let host = &self.hosts[host];
        let of_shards = host
            .shards
            .iter()
            .enumerate()
            .flat_map(|(shard, [traffic, leaders])| {
                [
                    (Measure::ShardTraffic(shard), traffic),
                    (Measure::ShardLeaders(shard), leaders),
                ]
            });
        let whole = MEASURES.into_iter().zip(host.whole.iter().map(Gauge::deviation));
        whole.chain(of_shards.map(|(measure, gauge)| (measure, gauge.deviation().max(0.0))))
    }
}

/// The load of one replica, or of a leadership.
#[derive(Clone, Copy)]
pub(super) struct ReplicaLoad {
    pub whole: [f64; 4],
    /// Modulo a broker's number of shards, the replica's shard.
    key: u64,
}

impl ReplicaLoad {
    /// This follower as the leader.
    pub fn leading(mut self, (traffic, count): (f64, f64)) -> ReplicaLoad {
        self.whole[TRAFFIC] += traffic;
        self.whole[LEADERS] = count;
        self
    }

    /// The difference between this follower and the leader.
    pub fn leadership(self, (traffic, count): (f64, f64)) -> ReplicaLoad {
        let whole = [0.0, traffic, 0.0, count];
        ReplicaLoad { whole, ..self }
    }
}

impl HostGauges {
    fn shard_of(&self, part: &ReplicaLoad) -> Option<usize> {
        let shard = part.key.checked_rem(self.shards.len() as u64)?;
        Some(shard as usize)
    }
}

impl Draft<'_> {
    /// The bytes and the traffic of the partition's leader.
    pub fn peak_load(&self, at: usize) -> [f64; 2] {
        let (partition, slots) = (self.partition(at), &self.slots[at]);
        let following = partition.bytes_per_second + slots.first().map_or(0.0, |slot| slot.reads);
        [
            partition.bytes as f64,
            following + leading_bytes_per_second(partition, slots.len()),
        ]
    }
}

/// Each host's part of the load, in proportion to `size`. A member of the size 0 counts as an average one.
fn fractions(draft: &Draft<'_>, size: impl Fn(usize) -> f64) -> Vec<f64> {
    let hosts = draft.hosts.iter().enumerate();
    let sizes: Vec<Option<f64>> = hosts
        .map(|(at, host)| host.has_share().then(|| size(at)))
        .collect();
    let known = sizes.iter().flatten().filter(|size| **size > 0.0);
    let mean = (known.clone().sum::<f64>() / known.count().max(1) as f64).max(1.0);
    let sum = mean * sizes.iter().flatten().count() as f64;
    let fraction =
        |size: &Option<f64>| size.map_or(0.0, |size| if size > 0.0 { size / sum } else { mean / sum });
    sizes.iter().map(fraction).collect()
}
