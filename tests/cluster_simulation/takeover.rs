//! A new leader must acknowledge records although its followers' fetches still wait for records of other partitions.

use std::time::Duration;

use reactor::sim::seeds::Violation;

use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::steps;

/// Longer than a partition may take to accept writes. A leader that waits for such a fetch to end is too late.
const FETCH_WAIT: Duration = Duration::from_secs(60);
/// Enough to elect new leaders after a death, and for a restarted broker to join the ISR.
const A_WHILE: Duration = Duration::from_secs(2);

/// Kills and restarts each of three brokers in turn, without writes in between.
pub struct Takeover;

impl Scenario for Takeover {
    const SEEDS: u64 = 10;
    const NAME: &'static str = "takeover";

    fn plan(_: u64) -> Plan {
        Plan {
            fetch_wait: FETCH_WAIT,
            ..Plan::quiet(3, 3)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        steps::check_writes(cluster)?;
        for index in 0..cluster.brokers.len() {
            let Some(process) = cluster.brokers[index].process else {
                continue;
            };
            cluster.run_for(A_WHILE);
            cluster.world.kill(process);
            cluster.run_for(A_WHILE);
            let told = |violation: Violation| Violation {
                text: format!("broker {} died; {}", index + 1, violation.text),
                ..violation
            };
            steps::check_writes(cluster).map_err(told)?; // this also restarts the broker
        }
        Ok(())
    }
}
