//! A follower copies a backlog over a link of limited bandwidth, which the connections of all its shards share.

use std::time::Duration;

use reactor::sim::seeds::Violation;

use super::at_most;
use crate::access::{TOPIC, pause};
use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::producer::{Acks, Producer};
use crate::scenario::Scenario;
use crate::steps;

const BYTES_PER_SECOND: u64 = 200_000;
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// The follower's start, and the changes of the ISRs.
const OVERHEAD_MS: u64 = 2_500;

/// Each response takes 9 s, which is longer than the follower's timeout and the leader's idle timeout. No byte is sent twice. The responses
/// of all shards together have half of the backlog, so half of the replicas are in sync early.
pub struct SlowLink;

impl Scenario for SlowLink {
    const SEEDS: u64 = 1;
    const NAME: &'static str = "slow-link";

    fn plan(_: u64) -> Plan {
        Plan {
            shards: 4,
            min_insync: 1,
            properties: &[
                "connections.max.idle.ms=3000",
                "replica.fetch.max.bytes=460000",
                "replica.fetch.response.max.bytes=1840000",
            ],
            ..Plan::quiet(2, 8)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let backlog = Backlog {
            partitions: &[0, 1, 2, 3, 4, 5, 6, 7],
            batch_count: 9,
            batch_bytes: 50_000,
        };
        let (first_ms, _) = backlog.copy(cluster, "ringlog.cores=0-3")?;
        at_most(
            "ms until the first replica",
            first_ms,
            backlog.transfer_ms() * 3 / 4,
        )
    }
}

/// The leader has 64 shards, and its follower 63. So one connection has partitions of several shards, each with batches larger than a
/// response. The leader asserts that no response has two of them. The shards take turns, so the partitions catch up together.
pub struct UnequalShards;

impl Scenario for UnequalShards {
    const SEEDS: u64 = 1;
    const NAME: &'static str = "unequal-shards";

    fn plan(_: u64) -> Plan {
        Plan {
            shards: 64,
            min_insync: 1,
            properties: &["replica.fetch.response.max.bytes=4096"],
            ..Plan::quiet(2, 2 * 63 + 1)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let backlog = Backlog {
            partitions: &[0, 63, 2 * 63],
            batch_count: 10,
            batch_bytes: 20_000,
        };
        let (first_ms, last_ms) = backlog.copy(cluster, "ringlog.cores=0-62")?;
        at_most(
            "ms from the first replica to the last",
            last_ms - first_ms,
            backlog.transfer_ms() / 3,
        )
    }
}

#[derive(Clone, Copy)]
struct Backlog {
    partitions: &'static [usize],
    /// Each partition has this many batches.
    batch_count: u64,
    batch_bytes: usize,
}

impl Backlog {
    fn transfer_ms(self) -> u64 {
        (self.partitions.len() * self.batch_bytes) as u64 * self.batch_count * 1000 / BYTES_PER_SECOND
    }

    /// Writes the backlog while the follower is down, and starts that with `cores`. Returns the milliseconds until the first and the last
    /// replica are in sync again.
    fn copy(self, cluster: &mut Cluster, cores: &str) -> Result<(u64, u64), Violation> {
        let leader = steps::find_controller(cluster)?;
        let follower = 1 - leader;
        let assignment = vec![[leader, follower]; cluster.plan.partitions];
        steps::make_assigned_topic(cluster, TOPIC, &assignment)?;
        cluster.absent.insert(follower);
        let process = cluster.brokers[follower].process;
        cluster.world.kill(process.expect("a started broker"));
        steps::run(cluster, "the backlog is written", async move |access| {
            let mut producer = Producer::new(1, Acks::All, Duration::ZERO, access);
            producer.padding_bytes = self.batch_bytes;
            for partition in self.partitions {
                for _ in 0..self.batch_count {
                    producer.write(*partition, 1).await;
                }
            }
        })?;

        let (from, to) = (cluster.brokers[leader].host, cluster.brokers[follower].host);
        cluster.world.set_bandwidth(from, to, BYTES_PER_SECOND);
        cluster.properties.insert(follower, vec![cores.to_owned()]);
        cluster.absent.clear();
        cluster.start_missing();
        let (began, limit_ms) = (cluster.world.now(), self.transfer_ms() + OVERHEAD_MS);
        let (mut in_sync_count, mut first_ms, mut ms) = (0, None, 0);
        while in_sync_count < self.partitions.len() && ms <= limit_ms {
            steps::step(cluster, CHECK_EVERY)?;
            in_sync_count = self.in_sync_count(cluster)?;
            ms = cluster.world.now().saturating_since(began).as_millis() as u64;
            first_ms = first_ms.or((in_sync_count > 0).then_some(ms));
        }
        assert!(ms >= self.transfer_ms(), "the link limits the copy");
        at_most("ms to catch up", ms, limit_ms)?;
        Ok((first_ms.unwrap_or(ms), ms))
    }

    fn in_sync_count(self, cluster: &mut Cluster) -> Result<usize, Violation> {
        steps::run(cluster, "the topic is described", async move |access| {
            loop {
                if let Some(topic) = access.topic_named(TOPIC).await {
                    let is_in_sync = |index: &&usize| topic.partitions[**index].isr_nodes.len() == 2;
                    return self.partitions.iter().filter(is_in_sync).count();
                }
                pause().await;
            }
        })
    }
}
