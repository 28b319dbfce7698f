//! The load of the brokers, and its balance.

use std::collections::BTreeMap;

use crate::layout::Partition;

/// The load of a broker, or the part of one replica.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Load {
    pub bytes: f64,
    /// Network traffic, in and out.
    pub bytes_per_second: f64,
    pub replicas: f64,
    pub leaders: f64,
}

impl Load {
    /// A follower receives what producers write. The leader also sends it to every follower.
    pub fn of_replica(partition: &Partition, leads: bool, replica_count: usize) -> Load {
        let follower = Load {
            bytes: partition.bytes as f64,
            bytes_per_second: partition.bytes_per_second,
            replicas: 1.0,
            leaders: 0.0,
        };
        match leads {
            true => follower.plus(&Load::of_leading(partition, replica_count), 1.0),
            false => follower,
        }
    }

    /// The additional load of the leader, compared with a follower.
    pub fn of_leading(partition: &Partition, replica_count: usize) -> Load {
        Load {
            bytes_per_second: partition.bytes_per_second * replica_count.saturating_sub(1) as f64,
            leaders: 1.0,
            ..Load::default()
        }
    }

    fn plus(&self, other: &Load, sign: f64) -> Load {
        Load {
            bytes: self.bytes + sign * other.bytes,
            bytes_per_second: self.bytes_per_second + sign * other.bytes_per_second,
            replicas: self.replicas + sign * other.replicas,
            leaders: self.leaders + sign * other.leaders,
        }
    }

    fn parts(&self) -> [f64; MEASURE_COUNT] {
        [self.bytes, self.bytes_per_second, self.replicas, self.leaders]
    }
}

const MEASURE_COUNT: usize = 4;
/// Below these sums over the whole cluster, there is nothing to balance: only small files, or very little
/// traffic.
const BYTES_MIN: f64 = 1e6;
const BYTES_PER_SECOND_MIN: f64 = 1e4;
/// Weight of the counts when bytes and traffic decide: they only break ties.
const TIE_BREAKER: f64 = 0.01;

/// The weight of each measure, and a broker's even share of it.
#[derive(Debug, Clone)]
pub struct Measures {
    share: [f64; MEASURE_COUNT],
    weight: [f64; MEASURE_COUNT],
    /// Differences that no move can remove.
    grain: [f64; MEASURE_COUNT],
}

/// The load of every broker, including drained ones.
#[derive(Debug, Clone)]
pub struct Loads {
    brokers: BTreeMap<i32, Load>,
    targets: Vec<i32>,
}

impl Loads {
    pub fn new(targets: &[i32]) -> Loads {
        Loads {
            brokers: targets.iter().map(|id| (*id, Load::default())).collect(),
            targets: targets.to_vec(),
        }
    }

    pub fn place(&mut self, partition: &Partition, replicas: &[i32]) {
        self.change(partition, replicas, 1.0);
    }

    pub fn remove(&mut self, partition: &Partition, replicas: &[i32]) {
        self.change(partition, replicas, -1.0);
    }

    fn change(&mut self, partition: &Partition, replicas: &[i32], sign: f64) {
        for (position, id) in replicas.iter().enumerate() {
            let load = Load::of_replica(partition, position == 0, replicas.len());
            let carried = self.brokers.entry(*id).or_default();
            *carried = carried.plus(&load, sign);
        }
    }

    pub fn by_broker(self) -> BTreeMap<i32, Load> {
        self.brokers
    }

    /// The measures to balance: bytes and traffic if there are any, otherwise the numbers of replicas and
    /// leaders.
    pub fn measures(&self) -> Measures {
        let mut sum = [0.0; MEASURE_COUNT];
        for load in self.brokers.values() {
            for (sum, part) in sum.iter_mut().zip(load.parts()) {
                *sum += part;
            }
        }
        let weigh = |sum: f64, least: f64| if sum >= least { 1.0 } else { 0.0 };
        let (bytes, traffic) = (weigh(sum[0], BYTES_MIN), weigh(sum[1], BYTES_PER_SECOND_MIN));
        let counts = if bytes + traffic > 0.0 { TIE_BREAKER } else { 1.0 };
        let targets = self.targets.len().max(1) as f64;
        Measures {
            share: sum.map(|sum| sum / targets),
            weight: [bytes, traffic, counts, counts],
            // A difference of less than one replica cannot be balanced.
            grain: [BYTES_MIN / targets, BYTES_PER_SECOND_MIN / targets, 0.999, 0.999],
        }
    }

    /// Brokers whose load differs from their share by more than the tolerance, with the largest difference
    /// first.
    pub fn uneven(&self, measures: &Measures, tolerance: f64) -> Vec<i32> {
        let mut uneven: Vec<(f64, i32)> = self
            .targets
            .iter()
            .filter_map(|id| {
                let excess = measures.excess(self.brokers.get(id)?, tolerance);
                (excess > 0.0).then_some((excess, *id))
            })
            .collect();
        uneven.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)));
        uneven.into_iter().map(|(_, id)| id).collect()
    }

    /// How much the balance improves if `moved` moves from one broker to another. The load of a drained
    /// broker does not count.
    pub fn gain(&self, moved: &Load, from: i32, to: i32, measures: &Measures) -> f64 {
        let load = |id: i32| self.brokers.get(&id).copied().unwrap_or_default();
        let square = |id: i32, load: &Load| match self.targets.contains(&id) {
            true => measures.square(load),
            false => 0.0,
        };
        let (source, target) = (load(from), load(to));
        let before = square(from, &source) + square(to, &target);
        let after = square(from, &source.plus(moved, -1.0)) + square(to, &target.plus(moved, 1.0));
        before - after
    }
}

impl Measures {
    /// The weighted sum of squared deviations from the share, in shares.
    fn square(&self, load: &Load) -> f64 {
        let parts = load.parts();
        (0..MEASURE_COUNT)
            .filter(|at| self.share[*at] > 0.0)
            .map(|at| self.weight[at] * ((parts[at] - self.share[at]) / self.share[at]).powi(2))
            .sum()
    }

    /// The largest deviation that exceeds the tolerance, in shares, among the measures that decide. 0 if none
    /// does.
    fn excess(&self, load: &Load, tolerance: f64) -> f64 {
        let parts = load.parts();
        (0..MEASURE_COUNT)
            .filter(|at| self.share[*at] > 0.0 && self.weight[*at] >= 1.0)
            .map(|at| {
                let deviation = (parts[at] - self.share[at]).abs();
                let allowed = (tolerance * self.share[at]).max(self.grain[at]);
                if deviation > allowed {
                    deviation / self.share[at]
                } else {
                    0.0
                }
            })
            .fold(0.0, f64::max)
    }
}
