//! After a power cut, the machines boot at different times.

use reactor::sim::seeds::Violation;

use super::steps::{A_WHILE, VICTIM, back_up, check_records, restore};
use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::steps;

/// The first broker that returns has an older copy of its directory, which shows no sign of a loss. It must not lead.
pub struct LateWitness;

impl Scenario for LateWitness {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "late-witness";

    fn plan(_: u64) -> Plan {
        Plan::quiet(3, 1)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        steps::check_writes(cluster)?;
        let backup = back_up(cluster);
        steps::check_writes(cluster)?;
        for broker in &cluster.brokers {
            cluster.world.power_cut(broker.host);
        }
        restore(cluster, &backup);
        cluster.start(VICTIM);
        steps::step(cluster, 4 * A_WHILE)?;
        check_records(cluster)
    }
}
