//! Records that a checkpoint has released from the journal survive a power cut.

use std::time::Duration;

use reactor::sim::seeds::Violation;

use crate::cluster::Cluster;
use crate::plan::{Plan, StoreKind};
use crate::reader::Reader;
use crate::scenario::Scenario;
use crate::steps;

/// Longer than the time between two checkpoints.
const UNTIL_CHECKPOINT: Duration = Duration::from_secs(6);

/// The only broker takes small records, runs a checkpoint, and loses power. The faults of the scenario `faults` mostly end before
/// the first checkpoint, and its other replicas hide a loss.
pub struct Checkpoint;

impl Scenario for Checkpoint {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "checkpoint";

    fn plan(_: u64) -> Plan {
        Plan {
            store: StoreKind::Embedded,
            min_insync: 1,
            ..Plan::quiet(1, 12)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        steps::check_writes(cluster)?;
        steps::step(cluster, UNTIL_CHECKPOINT)?;
        // The journal stores the result of a checkpoint with its next write.
        steps::check_writes(cluster)?;
        cluster.world.power_cut(cluster.brokers[0].host);

        steps::check_writes(cluster)?;
        let reader = Reader::new(0, steps::access(cluster));
        let reading = cluster.start_client("reader", reader.read_all());
        steps::wait_for(cluster, reading, "all records are read")
    }
}
