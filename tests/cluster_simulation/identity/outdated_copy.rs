//! A directory from before a broker's last start does not count as complete.

use reactor::sim::seeds::Violation;

use super::steps::{A_WHILE, VICTIM, back_up, check_records, kill, restore};
use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::steps;

/// The last in-sync replica returns first, with a copy from before its last start. The others have the records that it lacks.
pub struct OutdatedCopy;

impl Scenario for OutdatedCopy {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "outdated-copy";

    fn plan(_: u64) -> Plan {
        Plan {
            min_insync: 1,
            ..Plan::quiet(3, 1)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        steps::check_writes(cluster)?;
        kill(cluster, VICTIM);
        let backup = back_up(cluster);
        cluster.start(VICTIM);
        steps::step(cluster, A_WHILE / 2)?;
        steps::check_writes(cluster)?;

        for other in [VICTIM + 1, VICTIM + 2] {
            kill(cluster, other);
        }
        steps::step(cluster, A_WHILE)?;
        kill(cluster, VICTIM);
        restore(cluster, &backup);
        cluster.start(VICTIM);
        steps::step(cluster, A_WHILE / 2)?;
        check_records(cluster)
    }
}
