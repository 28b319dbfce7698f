//! A follower returns from a restart with the backlog of one partition, and copies it slowly.

use std::path::Path;
use std::time::Duration;

use reactor::sim::seeds::Violation;

use super::scrape::{ADMIN_LISTENER, sum};
use super::{at_most, median_us};
use crate::access::{TOPIC, pause};
use crate::cluster::{Cluster, LOG_DIRS};
use crate::plan::Plan;
use crate::producer::{Acks, Producer};
use crate::scenario::Scenario;
use crate::steps;

const QUIET: usize = 0;
const BEHIND: usize = 1;
/// The backlog has small batches, which would usually go through the journal, and fills about 25 responses.
const BACKLOG_BATCHES: u64 = 300;
const PADDING_BYTES: usize = 256;
/// Each write of the backlog takes this long. A simulated disk has no throughput that the backlog could use up.
const DELAY: Duration = Duration::from_millis(200);

/// No producer waits for the backlog: it takes neither the window of the replicas in sync nor their journal, and holds back no high
/// watermark.
pub struct ReturningFollower;

impl Scenario for ReturningFollower {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "returning-follower";

    fn plan(_: u64) -> Plan {
        Plan {
            properties: &[ADMIN_LISTENER, "replica.fetch.response.max.bytes=4096"],
            ..Plan::quiet(3, 2)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let follower = if steps::find_controller(cluster)? == 1 {
            2
        } else {
            1
        };
        steps::make_assigned_topic(cluster, TOPIC, &[[0, 1, 2]; 2])?;
        steps::check_writes(cluster)?;
        let limit_us = 2 * median_us(cluster, 1, QUIET)?;

        let (host, process) = (cluster.brokers[follower].host, cluster.brokers[follower].process);
        cluster.absent.insert(follower);
        cluster.world.kill(process.expect("a started broker"));
        await_isr_sizes(cluster, [2, 2])?;
        steps::run(cluster, "the backlog is written", async |access| {
            let mut producer = Producer::new(2, Acks::All, Duration::ZERO, access);
            producer.padding_bytes = PADDING_BYTES;
            for _ in 0..BACKLOG_BATCHES {
                producer.write(BEHIND, 1).await;
            }
        })?;

        let (disk, folder) = (
            cluster.world.disk(host),
            Path::new(LOG_DIRS[0]).join(format!("{TOPIC}-{BEHIND}")),
        );
        disk.set_directory_delay(&folder, DELAY);
        cluster.absent.clear();
        await_isr_sizes(cluster, [3, 2])?;
        steps::step(cluster, 5 * DELAY)?;
        at_most("µs beside a backlog", median_us(cluster, 3, QUIET)?, limit_us)?;
        at_most("µs behind a backlog", median_us(cluster, 4, BEHIND)?, limit_us)?;
        // The measurement proves nothing unless the copy has outlasted it.
        await_isr_sizes(cluster, [3, 2])?;

        disk.set_directory_delay(&folder, Duration::ZERO);
        await_isr_sizes(cluster, [3, 3])?;
        let journalled = sum(cluster, &[follower], "ringlog_journal_batches_total")?;
        at_most(
            "batches in the follower's journal",
            journalled,
            BACKLOG_BATCHES / 3,
        )
    }
}

fn await_isr_sizes(cluster: &mut Cluster, sizes: [usize; 2]) -> Result<(), Violation> {
    let what = format!("the partitions have {sizes:?} replicas in sync");
    steps::run(cluster, &what, async move |access| {
        loop {
            let topic = access.topic_named(TOPIC).await;
            let partitions = topic.iter().flat_map(|topic| &topic.partitions);
            if partitions.map(|partition| partition.isr_nodes.len()).eq(sizes) {
                return;
            }
            pause().await;
        }
    })
}
