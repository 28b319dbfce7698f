//! A repair that found no intact copy is tried again, also after its idle log has closed.

use std::time::Duration;

use reactor::Signal;
use reactor::sim::Chance;
use reactor::sim::seeds::Violation;

use super::stage::BROKERS;
use super::{Backup, Kind, Replica};
use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::{replicas, steps};

const INTACT: usize = BROKERS - 1;
const UNTIL_SETTLED: Duration = Duration::from_secs(5);
/// The scrubber finds the damage, in a closed log only after five minutes. Then each of the two replicas gives up on the other.
const UNTIL_ABANDONED: Duration = Duration::from_secs(440);
/// A replica that fetches from the other damaged one needs a second retry.
const UNTIL_RETRIED: Duration = Duration::from_secs(1_300);

/// One batch is damaged on two replicas, while the third is away. No client uses the partition after the
/// third has returned.
pub struct RepairRetry;

impl Scenario for RepairRetry {
    const SEEDS: u64 = 1;
    const NAME: &'static str = "repair-retry";

    fn plan(_: u64) -> Plan {
        Plan {
            properties: &["ringlog.scrub.interval.ms=60000", "ringlog.log.idle.ms=1000"],
            ..Plan::quiet(BROKERS, 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        steps::check_writes(cluster)?;
        steps::step(cluster, UNTIL_SETTLED)?;
        let intact = cluster.brokers[INTACT].process.expect("a started broker");
        cluster.world.signal(intact, Signal::Terminate);
        steps::step(cluster, UNTIL_SETTLED)?;

        cluster.model.with(|state| state.has_damage = true);
        for broker in 0..INTACT {
            let replica = Replica {
                cluster,
                broker,
                partition: 0,
            };
            let done = replica.damage(Kind::RecordBit, &Backup::default(), &mut Chance::new(seed));
            cluster.world.note(&done.expect("the replica has a batch"));
        }
        steps::step(cluster, UNTIL_ABANDONED)?;
        cluster.start_missing();
        steps::step(cluster, UNTIL_RETRIED)?;
        replicas::check_equal(cluster, 0, cluster.model.with(|state| state.acknowledged_end(0)))
    }
}
