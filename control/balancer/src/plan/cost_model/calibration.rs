//! Decides how much each measure counts.
//!
//! For a command, bytes and traffic decide if the cluster has any, and otherwise the counts do. The balancer weighs again and again
//! while the cluster grows, so it cannot have such a threshold: on each side, it would undo the moves of the other. All its measures
//! always decide, and they fade instead. Bytes and traffic have a least scale, and a replica counts the less the larger it is.

use super::{BYTES, CostModel, HostGauges, LEADERS, REPLICAS, SCALES_MIN, TRAFFIC};
use crate::plan::draft::Draft;
use crate::plan::gauge::Gauge;

/// A difference of less than one replica cannot be balanced.
const COUNT_GRAIN: f64 = 0.999;
/// Below these sums of bytes and traffic over the whole cluster, a command has nothing to balance.
const COMMAND_SUMS_MIN: [f64; 2] = [1e6, 1e4];
/// Weight of the counts in a command when bytes and traffic decide: they only break ties.
const TIE_BREAKER: f64 = 0.01;
/// One grain costs at most as much as a deviation of a tenth. Otherwise the counts of a few partitions would overrule their bytes.
const GRAINS_PER_SCALE_MIN: f64 = 10.0;
/// A broker that leads a very busy partition should rather lead fewer others than have more than its share of the traffic.
const LEADERS_WEIGHT: f64 = 0.2;
/// Above 1, so that a leader leaves a crowded core even if its broker then leads one too few. A second step makes up for that.
const SHARD_WEIGHT: f64 = 1.5;

impl CostModel {
    pub(super) fn calibrate_for_command(&mut self, members: &[usize], sums: &[f64; 4]) {
        let [has_bytes, has_traffic] =
            [BYTES, TRAFFIC].map(|measure| sums[measure] >= COMMAND_SUMS_MIN[measure]);
        let of_counts = if has_bytes || has_traffic {
            TIE_BREAKER
        } else {
            1.0
        };
        let weights = [f64::from(has_bytes), f64::from(has_traffic), of_counts, of_counts];
        for host in members {
            let gauges = self.hosts[*host].whole.iter_mut().enumerate();
            for (measure, gauge) in gauges.filter(|(_, gauge)| gauge.share > 0.0) {
                gauge.scale = if weights[measure] < 1.0 { 0.0 } else { gauge.share };
                gauge.grain = COMMAND_SUMS_MIN
                    .get(measure)
                    .map_or(COUNT_GRAIN, |sum| sum / members.len() as f64);
                gauge.unit = weights[measure] / (gauge.share * self.means[measure]);
                gauge.slack = f64::INFINITY;
            }
        }
    }

    pub(super) fn calibrate_for_balancer(&mut self, draft: &Draft<'_>, members: &[usize], by_cores: &[f64]) {
        // Small replicas are measured against all replicas, so that a few of them among large ones count for little.
        let replica_count = draft.slots.iter().map(Vec::len).sum::<usize>() as f64;
        self.means[REPLICAS] = replica_count / members.len().max(1) as f64;
        let floors = [
            SCALES_MIN[BYTES],
            SCALES_MIN[TRAFFIC],
            GRAINS_PER_SCALE_MIN,
            GRAINS_PER_SCALE_MIN,
        ];
        self.means =
            [BYTES, TRAFFIC, REPLICAS, LEADERS].map(|measure| self.means[measure].max(floors[measure]));
        let traffic = |at: usize| draft.peak_load(at)[TRAFFIC] * self.weights[at].damping;
        let busiest = (0..draft.slots.len()).map(traffic).fold(0.0, f64::max);
        let (means, aim) = (self.means, draft.aim());
        let calibrate = |gauge: &mut Gauge, measure: usize, scale: f64, grain: f64, weight: f64| {
            gauge.scale = scale.max(SCALES_MIN.get(measure).copied().unwrap_or(1.0));
            gauge.grain = grain;
            let weight = if measure == LEADERS {
                weight * LEADERS_WEIGHT
            } else {
                weight
            };
            gauge.unit = weight / (gauge.scale.max(GRAINS_PER_SCALE_MIN * grain) * means[measure]);
            gauge.slack = (aim * gauge.scale).max(grain / 2.0);
        };
        for host in members {
            let HostGauges { whole, shards } = &mut self.hosts[*host];
            for (measure, gauge) in whole.iter_mut().enumerate() {
                let scale = if measure == REPLICAS {
                    replica_count * by_cores[*host]
                } else {
                    gauge.share
                };
                calibrate(
                    gauge,
                    measure,
                    scale,
                    if measure < REPLICAS { 0.0 } else { COUNT_GRAIN },
                    1.0,
                );
            }
            let shard_count = shards.len() as f64;
            for shard in shards {
                for (gauge, (measure, grain)) in
                    shard.iter_mut().zip([(TRAFFIC, busiest), (LEADERS, COUNT_GRAIN)])
                {
                    gauge.share = whole[measure].share / shard_count;
                    calibrate(gauge, measure, gauge.share, grain, SHARD_WEIGHT);
                }
                // A core has few partitions, so its traffic is coarse and noisy. It may have the busiest one on top of its share.
                (shard[0].allowance, shard[0].scale) = (busiest, shard[0].scale.max(2.0 * busiest));
            }
        }
    }
}
