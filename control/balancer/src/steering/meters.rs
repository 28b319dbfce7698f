//! The last report of each broker, and the mean traffic of each partition.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use config::BalanceSettings;
use types::DirectoryId;

use super::key::PartitionKey;
use super::timing::Timing;
use crate::facts::{Facts, PartitionFacts};
use crate::report::{ReplicaReport, Report};

pub(super) struct LoadMeters {
    timing: Timing,
    brokers: BTreeMap<i32, BrokerMeter>,
    /// By partition and broker. They outlive a replica, so that a partition does not look idle after a move.
    flows: BTreeMap<(PartitionKey, i32), Vec<Flow>>,
    /// The sizes of partitions that have just moved, with the time. The reports of their new brokers may be older than that.
    carried: BTreeMap<PartitionKey, (Duration, u64)>,
    pruned_at: Duration,
}

pub(super) struct BrokerMeter {
    first_at: Duration,
    pub at: Duration,
    /// The last report, without its topics.
    pub report: Report,
    /// The last report of each replica, and whether the replica led.
    replicas: BTreeMap<PartitionKey, (ReplicaReport, bool)>,
    /// The replicas that are moving to another log directory.
    copying: BTreeSet<PartitionKey>,
    /// The sizes of the replicas that only the report before had.
    vanished: BTreeMap<PartitionKey, u64>,
}

/// The bytes that a replica has counted between two times, in seconds: from producers, and to consumers as the leader and as a follower.
struct Flow {
    begin: f64,
    end: f64,
    bytes: [f32; 3],
}

/// Means in bytes per second.
#[derive(Default)]
pub(super) struct Traffic {
    pub produced: f64,
    pub read_from_leader: f64,
    pub read_from_followers: f64,
    /// All reads, by broker.
    pub reads: Vec<(i32, f64)>,
}

/// More flows make the edge of the window sharper, and take more memory: 32 bytes each, for every busy replica.
const FLOWS_PER_WINDOW: f64 = 10.0;
/// Far more than any machine has. The planner keeps gauges for each shard.
const SHARDS_MAX: usize = 4096;

impl Default for LoadMeters {
    fn default() -> LoadMeters {
        LoadMeters {
            timing: Timing::of(&BalanceSettings::default()),
            brokers: BTreeMap::new(),
            flows: BTreeMap::new(),
            carried: BTreeMap::new(),
            pruned_at: Duration::ZERO,
        }
    }
}

impl LoadMeters {
    pub fn add(
        &mut self,
        now: Duration,
        broker: i32,
        mut report: Report,
        leads: impl Fn(PartitionKey) -> bool,
    ) {
        let topics = std::mem::take(&mut report.topics);
        let replicas = topics.iter().flat_map(|topic| {
            topic
                .replicas
                .iter()
                .map(|one| (PartitionKey::new(topic.id, one.partition), *one))
        });
        let replicas: BTreeMap<_, _> = replicas.map(|(key, one)| (key, (one, leads(key)))).collect();
        report.shard_count = report.shard_count.min(SHARDS_MAX);
        let earlier = self.brokers.remove(&broker);
        if let Some(earlier) = earlier.as_ref().filter(|earlier| earlier.at < now) {
            for (key, (replica, leads)) in replicas
                .iter()
                .filter(|(_, (one, _))| one.bytes_in > 0 || one.bytes_out > 0)
            {
                let (last, has_led) = earlier.replicas.get(key).copied().unwrap_or_default();
                // Both counters begin at 0 when the log is opened.
                let is_reset = replica.bytes_in < last.bytes_in || replica.bytes_out < last.bytes_out;
                let last = if is_reset { ReplicaReport::default() } else { last };
                let (produced, read) = (
                    (replica.bytes_in - last.bytes_in) as f32,
                    (replica.bytes_out - last.bytes_out) as f32,
                );
                let bytes = match *leads || has_led || produced > 0.0 {
                    true => [produced, read, 0.0],
                    false => [0.0, 0.0, read],
                };
                if produced + read > 0.0 {
                    let (begin, end) = (earlier.at.as_secs_f64(), now.as_secs_f64());
                    self.add_flow(*key, broker, Flow { begin, end, bytes });
                }
            }
        }
        let copying = replicas.iter().filter(|(_, (one, _))| one.future_bytes.is_some());
        let vanished = earlier
            .iter()
            .flat_map(|earlier| &earlier.replicas)
            .filter(|(key, _)| !replicas.contains_key(key));
        let meter = BrokerMeter {
            vanished: vanished.map(|(key, (one, _))| (*key, one.bytes)).collect(),
            copying: copying.map(|(key, _)| *key).collect(),
            first_at: earlier.map_or(now, |earlier| earlier.first_at),
            at: now,
            report,
            replicas,
        };
        self.brokers.insert(broker, meter);
    }

    fn add_flow(&mut self, key: PartitionKey, broker: i32, flow: Flow) {
        let window = self.timing.window.as_secs_f64();
        let flows = self.flows.entry((key, broker)).or_default();
        match flows.last_mut() {
            Some(last) if flow.end - last.begin <= window / FLOWS_PER_WINDOW => {
                last.end = flow.end;
                last.bytes = [0, 1, 2].map(|kind| last.bytes[kind] + flow.bytes[kind]);
            }
            _ => {
                flows.retain(|old| old.end > flow.end - window);
                flows.push(flow);
            }
        }
    }

    /// Follows the window, and forgets brokers that have left and flows that have ended.
    pub fn follow(&mut self, now: Duration, facts: &Facts) {
        self.timing = Timing::of(&facts.settings);
        self.brokers.retain(|id, _| facts.broker(*id).is_some());
        let active = facts.brokers.iter().filter(|broker| broker.is_active());
        let oldest_report = active.filter_map(|broker| Some(self.last(broker.id)?.at)).min();
        let recent = now.saturating_sub(self.timing.report_age_max());
        let oldest_kept = oldest_report.map_or(recent, |at| at.min(recent));
        self.carried.retain(|_, (at, _)| *at >= oldest_kept);
        if now.saturating_sub(self.pruned_at) >= self.timing.window {
            self.pruned_at = now;
            let oldest = now
                .saturating_sub(self.timing.window + self.timing.report_age_max())
                .as_secs_f64();
            self.flows
                .retain(|_, flows| flows.last().is_some_and(|flow| flow.end > oldest));
        }
    }

    /// The last report, however old.
    pub fn last(&self, broker: i32) -> Option<&BrokerMeter> {
        self.brokers.get(&broker)
    }

    pub fn fresh(&self, now: Duration, broker: i32) -> Option<&BrokerMeter> {
        self.last(broker)
            .filter(|meter| now.saturating_sub(meter.at) <= self.timing.report_age_max())
    }

    /// A replica that a report leaves out is empty.
    pub fn replica(&self, broker: i32, key: PartitionKey) -> ReplicaReport {
        let found = self.last(broker).and_then(|meter| meter.replicas.get(&key));
        found.map(|(replica, _)| *replica).unwrap_or_default()
    }

    /// A replica has left a log directory of the broker. Returns its size, also if a report has come since its removal.
    pub fn remove(&mut self, now: Duration, broker: i32, key: PartitionKey) -> u64 {
        let vanished = self.last(broker).and_then(|meter| meter.vanished.get(&key));
        let bytes = vanished
            .copied()
            .unwrap_or_else(|| self.replica(broker, key).bytes);
        let carried = self.carried.entry(key).or_default();
        *carried = (now, bytes.max(carried.1));
        self.end_copy(broker, key);
        bytes
    }

    /// The broker begins the replica anew. Its last report may show an earlier one, which would look like a finished copy.
    pub fn begin_replica(&mut self, broker: i32, key: PartitionKey) {
        if let Some(meter) = self.brokers.get_mut(&broker) {
            meter.replicas.remove(&key);
        }
    }

    /// Whether the broker is copying its replica to another of its log directories.
    pub fn is_copying_inside(&self, now: Duration, broker: i32, key: PartitionKey) -> bool {
        self.fresh(now, broker)
            .is_some_and(|meter| meter.copying.contains(&key))
    }

    /// The broker's copy between its log directories has ended, although its last report has it.
    pub fn end_copy(&mut self, broker: i32, key: PartitionKey) {
        if let Some(meter) = self.brokers.get_mut(&broker) {
            meter.copying.remove(&key);
        }
    }

    /// The size of the largest replica, which a new one reaches sooner or later, also if it begins at the tiered end. Those that are
    /// out of sync may have stopped before retention has shrunk the others.
    pub fn bytes(&self, key: PartitionKey, partition: &PartitionFacts) -> u64 {
        let largest = |brokers: &[i32]| {
            brokers
                .iter()
                .map(|broker| self.replica(*broker, key).bytes)
                .max()
        };
        let of_isr = largest(&partition.isr).filter(|bytes| *bytes > 0);
        let reported = of_isr.or_else(|| largest(&partition.replicas));
        reported
            .max(self.carried.get(&key).map(|(_, bytes)| *bytes))
            .unwrap_or_default()
    }

    /// Each broker's part is a mean over the window that ends with its last report.
    pub fn traffic(&self, now: Duration, key: PartitionKey) -> Traffic {
        let mut traffic = Traffic::default();
        for ((_, broker), flows) in self.flows.range((key, i32::MIN)..=(key, i32::MAX)) {
            let Some(meter) = self.last(*broker) else {
                continue;
            };
            let end = self.fresh(now, *broker).map_or(now, |_| meter.at);
            let begin = end
                .saturating_sub(self.timing.window)
                .max(meter.first_at)
                .as_secs_f64();
            let seconds = end.as_secs_f64() - begin;
            let mut rates = [0.0; 3];
            for flow in flows.iter().filter(|flow| flow.end > begin && seconds > 0.0) {
                let per_second = (flow.end - flow.begin.max(begin)) / (flow.end - flow.begin) / seconds;
                for (rate, bytes) in rates.iter_mut().zip(flow.bytes) {
                    *rate += f64::from(bytes) * per_second;
                }
            }
            traffic.produced += rates[0];
            traffic.read_from_leader += rates[1];
            traffic.read_from_followers += rates[2];
            if rates[1] + rates[2] > 0.0 {
                traffic.reads.push((*broker, rates[1] + rates[2]));
            }
        }
        traffic
    }
}

impl BrokerMeter {
    /// The position of a log directory's file system in the report. A directory without an id yet is probably on the first one.
    pub fn file_system(&self, directory: DirectoryId) -> Option<usize> {
        let is_unnamed = directory.is_reserved() && directory != DirectoryId::LOST;
        let found = self
            .report
            .directories
            .iter()
            .filter(|one| is_unnamed || one.id == Some(directory));
        found
            .filter_map(|one| one.file_system)
            .find(|at| *at < self.report.file_systems.len())
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::report::TopicReport;

    const KEY: PartitionKey = PartitionKey::new(Uuid::from_u128(7), 0);

    fn add(meters: &mut LoadMeters, seconds: u64, broker: i32, bytes_in: u64, bytes_out: u64) {
        let replicas = vec![ReplicaReport {
            bytes_in,
            bytes_out,
            ..ReplicaReport::default()
        }];
        let report = Report {
            topics: vec![TopicReport {
                id: Uuid::from_u128(KEY.topic),
                replicas,
            }],
            ..Report::default()
        };
        meters.add(Duration::from_secs(seconds), broker, report, |_| broker == 1);
    }

    fn rates(meters: &LoadMeters, seconds: u64) -> [f64; 3] {
        let traffic = meters.traffic(Duration::from_secs(seconds), KEY);
        [
            traffic.produced,
            traffic.read_from_leader,
            traffic.read_from_followers,
        ]
        .map(f64::round)
    }

    /// Breaks in production: all that a broker has counted since its start looks like a burst, or a reopened log like a huge one.
    #[test]
    fn counters_that_begin_anywhere_and_reset_give_a_steady_rate() {
        let mut meters = LoadMeters::default();
        add(&mut meters, 0, 1, 1 << 40, 1 << 41);
        assert_eq!(rates(&meters, 0), [0.0; 3]);
        add(&mut meters, 30, 1, (1 << 40) + 3000, (1 << 41) + 6000);
        add(&mut meters, 60, 1, 3000, 6000);
        assert_eq!(rates(&meters, 70), [100.0, 200.0, 0.0]);
    }

    /// Breaks in production: a partition looks idle after its leader has changed, or stays busy for ever after its broker has died.
    #[test]
    fn the_traffic_of_all_brokers_in_the_window_adds_up() {
        let mut meters = LoadMeters::default();
        for seconds in (0..=900).step_by(30) {
            add(&mut meters, seconds, 1, 100 * seconds.min(600), 0);
            add(&mut meters, seconds, 2, 100 * seconds.saturating_sub(600), 0);
            add(&mut meters, seconds, 3, 0, 40 * seconds);
        }
        assert_eq!(rates(&meters, 900), [100.0, 0.0, 40.0]);
        assert_eq!(rates(&meters, 1500), [0.0; 3]);
    }
}
