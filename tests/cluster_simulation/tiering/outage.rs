//! The bucket is away for an hour. Producers and consumers of new records notice nothing, and afterwards the uploads catch up.

use std::time::Duration;

use reactor::sim::seeds::Violation;
use tiered::bucket::simulated::Faults;

use super::consumer::Isolation;
use super::episodes::quick_bucket;
use super::stage::Stage;
use super::topic::{Retention, Topic};
use crate::cluster::Cluster;
use crate::invariants::LIVENESS;
use crate::plan::{Plan, StoreKind};
use crate::scenario::Scenario;
use crate::steps;
use crate::transactional_producer::PARTITIONS;

const OUTAGE: Duration = Duration::from_secs(3_600);
/// Mean time between two batches.
const PACE: Duration = Duration::from_secs(10);

/// One broker, because the heartbeats of a cluster would take most of the test's time.
pub struct LongOutage;

impl Scenario for LongOutage {
    const SEEDS: u64 = 1;
    const NAME: &'static str = "bucket-outage";

    fn plan(_: u64) -> Plan {
        Plan {
            store: StoreKind::Embedded,
            min_insync: 1,
            producers: 1,
            producer_pause: PACE,
            properties: &[
                "ringlog.remote.url=file:///simulated",
                "remote.log.manager.task.interval.ms=5000",
                "ringlog.remote.upload.ms=30000",
                "ringlog.remote.delete.delay.ms=10000",
                "log.retention.check.interval.ms=5000",
            ],
            ..Plan::quiet(1, PARTITIONS)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let topic = Topic {
            segment_bytes: 2_048,
            local_bytes: 1,
            retention: Retention::Unlimited,
            is_unclean: false,
            is_switched_off: false,
        };
        let mut stage = Stage::new(cluster, topic)?;
        stage.check_every = PACE / 2;
        steps::start_clients(stage.cluster);
        let hot = stage.consumer(Isolation::ReadUncommitted);
        stage.cluster.start_client("hot-consumer", hot.follow(PACE / 4));
        stage.run_for(20 * PACE)?;

        stage.cluster.bucket.set_faults(Faults::outage());
        let cold = stage.consumer(Isolation::ReadUncommitted);
        stage.cluster.start_client("cold-consumer", cold.follow(PACE / 4));
        let retried = stage.cluster.model.with(|state| state.figures.retried);
        stage.run_for(OUTAGE)?;
        let retries = stage.cluster.model.with(|state| state.figures.retried) - retried;
        let lag_of =
            |at| stage.cluster.model.with(|state| state.acknowledged_end(at)) - stage.history.end(at);
        let lag: i64 = (0..PARTITIONS).map(lag_of).sum();
        // The producer writes at most four records at a time.
        if retries > 0 || lag > 40 {
            return Err(Violation {
                invariant: LIVENESS,
                text: format!(
                    "without the bucket, {retries} writes failed, and the consumer lags by {lag} records"
                ),
            });
        }

        stage.cluster.bucket.set_faults(quick_bucket());
        // The sweep for the failed uploads is up to the next leader.
        if let Some(process) = stage.cluster.brokers[0].process {
            stage.run_for(20 * PACE)?;
            stage.cluster.world.kill(process);
        }
        stage.check_writes()?;
        stage.settle()?;
        stage.read_all()
    }
}
