//! A broker that is asked to stop ends soon, although new leaders make it truncate its logs meanwhile.

use std::time::Duration;

use reactor::Signal;
use reactor::sim::Latency;
use reactor::sim::seeds::Violation;

use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::{replicas, steps};

/// Enough for a restarted broker to join the ISR.
const RUNNING: Duration = Duration::from_secs(1);
/// The disk of the stopping broker: truncations take as long as the controller needs to let the broker go.
const BUSY_DISK: Latency = Latency {
    min_ns: 1_000_000,
    max_ns: 60_000_000,
    slow_ppm: 0,
    slow_ns: 0,
};

/// Restarts each of three brokers in turn, while clients write.
pub struct Restarts;

impl Scenario for Restarts {
    const SEEDS: u64 = 5;
    const NAME: &'static str = "restarts";

    fn plan(_: u64) -> Plan {
        Plan {
            producers: 1,
            // their last records are often on the leader only, which then has to truncate them
            acks_leader_producers: 4,
            producer_pause: Duration::from_millis(4),
            ..Plan::quiet(3, 12)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        let clients = steps::start_clients(cluster);
        for index in 0..cluster.brokers.len() {
            steps::step(cluster, RUNNING)?;
            let host = cluster.brokers[index].host;
            if let Some(process) = cluster.brokers[index].process {
                cluster.world.set_latency(host, BUSY_DISK);
                cluster.world.signal(process, Signal::Terminate);
                steps::wait_for(cluster, process, "a broker ends that was asked to stop")?;
                cluster.world.set_latency(host, Latency::default());
                cluster.start_missing();
            }
        }
        for client in clients {
            cluster.world.kill(client);
        }
        steps::check_writes(cluster)?;
        replicas::check(cluster)
    }
}
