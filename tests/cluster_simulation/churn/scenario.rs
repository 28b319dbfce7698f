//! Waves of applications use a cluster. Once everything of a wave has expired, the brokers have no more memory than after earlier waves.
//!
//! Retention times of days are set to a minute or less, so a wave stands for a week.
//!
//! The memory is measured after n, 2n and 4n waves. A leak shows in both intervals, even in a table that grows by doubling. A pool
//! that reaches a new peak shows in one. The trace of `SEED=n` is on the same heap, so replay a seed with `FIRST_SEED=n SEEDS=1`.

use std::time::Duration;

use reactor::sim::HostId;
use reactor::sim::seeds::Violation;

use super::application::Application;
use super::heap;
use crate::cluster::Cluster;
use crate::invariants::MEMORY_LEVELS_OFF;
use crate::plan::{Plan, StoreKind};
use crate::scenario::Scenario;
use crate::steps;

const PROPERTIES: &[&str] = &[
    "group.consumer.min.session.timeout.ms=10000",
    "group.consumer.session.timeout.ms=10000",
    "group.initial.rebalance.delay.ms=0",
    "log.cleaner.delete.retention.ms=10000",
    "log.retention.check.interval.ms=10000",
    "log.retention.ms=30000",
    "log.roll.ms=30000",
    "log.segment.delete.delay.ms=1000",
    "metadata.log.max.record.bytes.between.snapshots=8192",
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
/// A member's session, the retention of its offsets, and the checks that follow.
const EXPIRY: Duration = Duration::from_secs(90);
/// A broker keeps its rates for this time, and grows until then.
const METRICS_HISTORY: Duration = Duration::from_secs(15 * 60);
const APPLICATIONS_PER_WAVE: usize = 20;
/// A hundred bytes for each application. The simulator itself keeps 300 bytes of each wave, and pools vary by some KiB.
const BYTES_PER_WAVE_AND_BROKER_MAX: usize = 2000;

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
        Plan {
            store,
            shards: 2,
            min_insync: 1,
            properties: PROPERTIES,
            ..Plan::quiet(brokers, 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        let host = cluster.world.add_host("applications");
        steps::step(cluster, METRICS_HISTORY)?;
        // The gate runs the first seed, and a wave costs eight times as much on three brokers.
        let least = if seed == 0 || cluster.brokers.len() > 1 {
            4
        } else {
            12
        };
        let mut bytes = Vec::with_capacity(4 * least);
        for wave in 0..4 * least {
            bytes.push(run_wave(cluster, host, wave)?);
        }
        if std::env::var_os("STACKS").is_some() {
            println!("bytes after each wave: {bytes:?}");
            heap::print_stacks(|| run_wave(cluster, host, 4 * least))?;
        }
        let grows_after = |waves: usize| {
            let growth_max = waves * cluster.brokers.len() * BYTES_PER_WAVE_AND_BROKER_MAX;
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

/// Returns the memory of all brokers after the wave has expired.
fn run_wave(cluster: &mut Cluster, host: HostId, wave: usize) -> Result<i64, Violation> {
    let brokers = cluster.addresses();
    let process = cluster.world.start(host, "applications", async move {
        for number in 0..APPLICATIONS_PER_WAVE {
            Application::run(wave * APPLICATIONS_PER_WAVE + number, &brokers).await;
        }
    });
    while cluster.world.is_running(process) {
        steps::step(cluster, Duration::from_secs(1))?;
    }
    steps::step(cluster, EXPIRY)?;
    Ok(bytes_without_disks(cluster))
}

/// The simulated disks are on the same heap. A copy shows how much of it they take.
fn bytes_without_disks(cluster: &Cluster) -> i64 {
    let disks = cluster
        .brokers
        .iter()
        .map(|broker| cluster.world.disk(broker.host));
    let disk_bytes: i64 = disks
        .map(|disk| {
            disk.shrink_to_fit();
            let before = heap::live_bytes();
            let _copy = disk.fork();
            heap::live_bytes() - before
        })
        .sum();
    heap::live_bytes() - disk_bytes
}
