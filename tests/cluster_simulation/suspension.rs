//! A broker that was suspended (SIGSTOP, a paused virtual machine) must not take the silence of others for their death. It deposes no
//! controller when it resumes, and it rejoins the ISR of partitions that nobody writes to.

use std::time::Duration;

use reactor::sim::seeds::Violation;

use crate::access::pause;
use crate::cluster::Cluster;
use crate::invariants::STEADY;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::{metadata, steps};

const SUSPENDED: Duration = Duration::from_secs(10);
const RUNNING: Duration = Duration::from_secs(5);

/// Suspends each of three brokers in turn, so also the controller.
pub struct Suspension;

impl Scenario for Suspension {
    const SEEDS: u64 = 10;
    const NAME: &'static str = "suspension";

    fn plan(_: u64) -> Plan {
        Plan::quiet(3, 3)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        cluster.run_for(RUNNING);
        steps::make_topic(cluster)?;
        cluster.run_for(RUNNING);
        for index in 0..cluster.brokers.len() {
            let Some(process) = cluster.brokers[index].process else {
                continue;
            };
            cluster.world.pause(process);
            cluster.run_for(SUSPENDED);
            let before = metadata::controller_epoch(cluster);
            cluster.world.resume(process);
            cluster.run_for(RUNNING);
            let after = metadata::controller_epoch(cluster);
            if before != after {
                return Err(Violation {
                    invariant: STEADY,
                    text: format!(
                        "broker {} resumed, and the controller epoch changed from {before:?} to {after:?}",
                        index + 1
                    ),
                });
            }
            let access = steps::access(cluster);
            let observer = cluster.start_client(&format!("observer-{index}"), async move {
                while !access.is_fully_replicated().await {
                    pause().await;
                }
            });
            steps::wait_for(cluster, observer, "the resumed broker is in every ISR")?;
        }
        Ok(())
    }
}
