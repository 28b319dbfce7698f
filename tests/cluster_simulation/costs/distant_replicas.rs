//! The brokers are in different zones, and their connections are busy.

use std::time::Duration;

use reactor::sim::LinkSpeed;
use reactor::sim::seeds::Violation;

use super::{at_most, median_us};
use crate::access::TOPIC;
use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::producer::{Acks, Producer};
use crate::scenario::Scenario;
use crate::steps;

const NEIGHBOURS: u32 = 6;

/// A record takes one round trip between the brokers. With one fetch in flight, it would also wait for that of the records before it.
/// The seeds have round trips of 2 and 4 ms, and 1 and 16 shards.
pub struct DistantReplicas;

impl Scenario for DistantReplicas {
    const SEEDS: u64 = 4;
    const NAME: &'static str = "distant-replicas";

    fn plan(seed: u64) -> Plan {
        Plan {
            shards: if seed % 4 < 2 { 1 } else { 16 },
            ..Plan::quiet(3, 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::find_controller(cluster)?;
        steps::make_assigned_topic(cluster, TOPIC, &[[0, 1, 2]])?;
        steps::check_writes(cluster)?;
        for number in 1..=NEIGHBOURS {
            let pause = Duration::from_millis(2);
            let neighbour = Producer::new(100 + number, Acks::All, pause, steps::access(cluster));
            cluster.start_client("neighbour", neighbour.run());
        }
        let near_us = median_us(cluster, 1, 0)?;

        let one_way = Duration::from_millis(1 + seed % 2);
        let speed = Some(LinkSpeed {
            min: one_way,
            max: one_way,
        });
        for (from, to) in [(0, 1), (1, 0), (0, 2), (2, 0)] {
            let (from, to) = (cluster.brokers[from].host, cluster.brokers[to].host);
            cluster.world.set_link(from, to, speed);
        }
        let (far_us, round_trip_us) = (median_us(cluster, 2, 0)?, 2 * one_way.as_micros() as u64);
        assert!(far_us >= round_trip_us, "producers wait for the followers");
        at_most("µs between zones", far_us, near_us + round_trip_us * 9 / 8)
    }
}
