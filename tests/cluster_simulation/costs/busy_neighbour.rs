//! One partition is busy, and shares a follower's connection with quiet partitions of the leader's other shards.

use std::time::Duration;

use reactor::sim::seeds::Violation;

use super::at_most;
use crate::access::{Leaders, TOPIC};
use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::producer::{Acks, Producer};
use crate::scenario::Scenario;
use crate::steps;

const PARTITIONS: usize = 9;
const BUSY: usize = 0;
const FOLLOWER: usize = 1;
/// The busy partition gets a record this often, so no fetch of the follower reaches its timeout.
const PAUSE: Duration = Duration::from_millis(50);

/// The follower learns the high watermarks of the quiet partitions within about `replica.fetch.wait.max.ms`. Until then, its consumers
/// cannot read their last records.
pub struct BusyNeighbour;

impl Scenario for BusyNeighbour {
    const SEEDS: u64 = 2;
    const NAME: &'static str = "busy-neighbour";

    fn plan(_: u64) -> Plan {
        Plan {
            shards: 4,
            spare_brokers: 1,
            ..Plan::quiet(2, PARTITIONS)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        // With one shard, the follower fetches from all shards of the leader in one session.
        let one_shard = vec!["ringlog.cores=0".to_owned()];
        cluster.properties.insert(FOLLOWER, one_shard);
        cluster.absent.clear();
        steps::find_controller(cluster)?;
        steps::make_assigned_topic(cluster, TOPIC, &[[0, FOLLOWER]; PARTITIONS])?;
        let mut neighbour = Producer::new(0, Acks::All, Duration::ZERO, steps::access(cluster));
        cluster.start_client("neighbour", async move {
            loop {
                neighbour.write(BUSY, 1).await;
                reactor::sleep(PAUSE).await;
            }
        });
        steps::step(cluster, cluster.plan.fetch_wait)?;

        steps::check_writes(cluster)?;
        steps::step(cluster, 2 * cluster.plan.fetch_wait)?;
        let behind_count = steps::run(cluster, "the follower is read", async |access| {
            let leaders = access.leaders(&Leaders::default()).await.expect("the topic");
            let mut behind_count = 0;
            for partition in BUSY + 1..PARTITIONS {
                let request = leaders.fetch(partition, -1, 0);
                let response = access.ask(FOLLOWER, &request).await.expect("a response");
                behind_count += u64::from(response.responses[0].partitions[0].high_watermark < 1);
            }
            behind_count
        })?;
        at_most("quiet partitions whose follower hides a record", behind_count, 0)
    }
}
