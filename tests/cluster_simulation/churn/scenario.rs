//! Waves of applications use a cluster. Once everything of a wave has expired, the brokers have no more memory than after earlier waves.
//!
//! Retention times of days are set to a minute or less, so a wave stands for a week. Seed 2 closes no segment and writes no snapshot of the
//! metadata, and so shows what is kept until then. It leaves out the indexes, which do grow with an open segment.
//!
//! The memory is measured after n, 2n and 4n waves. A leak shows in both intervals, even in a table that grows by doubling. A pool
//! that reaches a new peak shows in one. The trace of `SEED=n` is on the same heap, so replay a seed with `FIRST_SEED=n SEEDS=1`.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use reactor::sim::ProcessId;
use reactor::sim::seeds::Violation;

use super::application::Application;
use crate::cluster::Cluster;
use crate::invariants::MEMORY_LEVELS_OFF;
use crate::plan::{Plan, StoreKind};
use crate::scenario::Scenario;
use crate::{heap, steps};

const PROPERTIES: &[&str] = &[
    "group.consumer.min.session.timeout.ms=10000",
    "group.consumer.session.timeout.ms=10000",
    "group.initial.rebalance.delay.ms=0",
    "offsets.retention.check.interval.ms=5000",
    "offsets.retention.minutes=1",
    "offsets.topic.num.partitions=2",
    "producer.id.expiration.check.interval.ms=5000",
    "producer.id.expiration.ms=30000",
    "share.coordinator.state.topic.num.partitions=2",
    "transaction.remove.expired.transaction.cleanup.interval.ms=5000",
    "transaction.state.log.num.partitions=2",
    "transactional.id.expiration.ms=30000",
];
const SHORT_SEGMENTS: &[&str] = &[
    "log.cleaner.delete.retention.ms=10000",
    "log.retention.check.interval.ms=10000",
    "log.retention.ms=30000",
    "log.roll.ms=30000",
    "log.segment.delete.delay.ms=1000",
    "metadata.log.max.record.bytes.between.snapshots=8192",
];
const OPEN_SEGMENTS: &[&str] = &["log.index.interval.bytes=1000000000"];
/// A member's session, the retention of its offsets, and the checks that follow.
const EXPIRY: Duration = Duration::from_secs(90);
/// A broker keeps its rates for this time, and grows until then.
const METRICS_HISTORY: Duration = Duration::from_secs(15 * 60);
const APPLICATIONS_PER_WAVE: usize = 20;
/// Pools and tables that reach a new peak need this much. The indexes of open segments would take twice as much.
const BYTES_PER_APPLICATION_AND_BROKER_MAX: usize = 20;

pub struct Churn;

impl Scenario for Churn {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "churn";

    fn plan(seed: u64) -> Plan {
        // The memory of a simulated etcd would count as that of the brokers.
        let (store, brokers) = match seed % 2 {
            0 => (StoreKind::Embedded, 1),
            _ => (StoreKind::Quorum, 3),
        };
        let segments = if seed % 4 == 2 {
            OPEN_SEGMENTS
        } else {
            SHORT_SEGMENTS
        };
        Plan {
            store,
            shards: 2,
            min_insync: 1,
            properties: [PROPERTIES, segments].concat().leak(),
            ..Plan::quiet(brokers, 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        let waves = Waves::start(cluster);
        steps::step(cluster, METRICS_HISTORY)?;
        // The gate runs the first seed. The pools of three brokers reach new peaks for a dozen waves.
        let least = if seed == 0 { 4 } else { 12 };
        let mut bytes = Vec::with_capacity(4 * least);
        for _ in 0..4 * least {
            bytes.push(waves.run_next(cluster)?);
        }
        if let Some(count) = std::env::var("STACKS").ok().and_then(|count| count.parse().ok()) {
            println!("bytes after each wave: {bytes:?}");
            heap::print_stacks(|| (0usize..count).try_for_each(|_| waves.run_next(cluster).map(drop)))?;
        }
        cluster.world.kill(waves.process);
        let grows_after = |waves: usize| {
            let growth_max =
                waves * APPLICATIONS_PER_WAVE * cluster.brokers.len() * BYTES_PER_APPLICATION_AND_BROKER_MAX;
            bytes[2 * waves - 1] - bytes[waves - 1] > growth_max as i64
        };
        match grows_after(least) && grows_after(2 * least) {
            true => Err(Violation {
                invariant: MEMORY_LEVELS_OFF,
                text: format!(
                    "bytes after each wave: {bytes:?}; STACKS=1 FIRST_SEED={seed} SEEDS=1 shows their origin"
                ),
            }),
            false => Ok(()),
        }
    }
}

/// One process runs all applications, because the simulator keeps some memory for each process that has ended.
struct Waves {
    process: ProcessId,
    /// The applications that the current wave still lacks.
    left: Rc<Cell<usize>>,
}

impl Waves {
    fn start(cluster: &mut Cluster) -> Waves {
        let (host, brokers) = (cluster.world.add_host("applications"), cluster.addresses());
        let left = Rc::new(Cell::new(0));
        let wanted = left.clone();
        let process = cluster.world.start(host, "applications", async move {
            for number in 0..usize::MAX {
                while wanted.get() == 0 {
                    reactor::sleep(Duration::from_secs(1)).await;
                }
                Application::run(number, &brokers).await;
                wanted.update(|count| count - 1);
            }
        });
        Waves { process, left }
    }

    /// Returns the memory of all brokers after the wave has expired.
    fn run_next(&self, cluster: &mut Cluster) -> Result<i64, Violation> {
        self.left.set(APPLICATIONS_PER_WAVE);
        while self.left.get() > 0 && cluster.world.is_running(self.process) {
            steps::step(cluster, Duration::from_secs(1))?;
        }
        steps::step(cluster, EXPIRY)?;
        Ok(heap::bytes_without_disks(cluster))
    }
}
