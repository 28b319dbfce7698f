//! One of a follower's two log directories is slow.

use std::path::Path;
use std::time::Duration;

use reactor::sim::seeds::Violation;

use super::{at_most, median_us};
use crate::access::TOPIC;
use crate::cluster::{Cluster, LOG_DIRS};
use crate::plan::Plan;
use crate::producer::{Acks, Producer};
use crate::scenario::Scenario;
use crate::steps;

const DELAY: Duration = Duration::from_millis(20);

/// Two partitions share the follower's connection, and both get records all the time. The one in the other directory keeps its latency.
pub struct SlowDirectory;

impl Scenario for SlowDirectory {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "slow-directory";

    fn plan(seed: u64) -> Plan {
        Plan {
            log_dirs: 2,
            // One batch in the slow directory then fills the window.
            properties: match seed % 2 {
                0 => &[],
                _ => &["replica.fetch.response.max.bytes=64"],
            },
            ..Plan::quiet(3, 2)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::find_controller(cluster)?;
        steps::make_assigned_topic(cluster, TOPIC, &[[0, 1, 2]; 2])?;
        steps::check_writes(cluster)?;
        let mut neighbour = Producer::new(0, Acks::All, Duration::ZERO, steps::access(cluster));
        let neighbour = cluster.start_client("neighbour", async move {
            loop {
                neighbour.write(1, 1).await;
            }
        });
        let usual_us = median_us(cluster, 1, 0)?;

        let disk = cluster.world.disk(cluster.brokers[1].host);
        let dir_of = |partition: usize| {
            let has_it = |dir: &&&str| {
                disk.names(Path::new(dir))
                    .contains(&format!("{TOPIC}-{partition}"))
            };
            Path::new(*LOG_DIRS.iter().find(has_it).expect("a directory"))
        };
        disk.set_directory_delay(dir_of(1), DELAY);
        at_most(
            "µs beside a slow directory",
            median_us(cluster, 4, 0)?,
            usual_us * 5 / 4,
        )?;

        cluster.world.kill(neighbour);
        let (slow_us, delay_us) = (median_us(cluster, 5, 1)?, DELAY.as_micros() as u64);
        assert!(slow_us >= delay_us, "producers wait for the slow follower");
        at_most("µs in the slow directory", slow_us, (delay_us + usual_us) * 5 / 4)
    }
}
