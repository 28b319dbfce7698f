//! One broker has another `ringlog.remote.url`, and uploads nothing. When the others have got that URL, too, all uploads catch up.

use std::time::Duration;

use reactor::sim::seeds::Violation;

use super::stage::Stage;
use super::topic::{Retention, Topic};
use crate::cluster::Cluster;
use crate::invariants::IN_A_TIER;
use crate::offsets_steps::{BROKERS, others, stop};
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::steps;
use crate::transactional_producer::PARTITIONS;

const UNTIL_UPLOADED: Duration = Duration::from_secs(3);

/// Both URLs lead to the simulated bucket, as after an operator has copied the objects.
pub struct OtherUrl;

impl Scenario for OtherUrl {
    const SEEDS: u64 = BROKERS as u64;
    const NAME: &'static str = "other-url";

    fn plan(_: u64) -> Plan {
        Plan {
            properties: &[
                "ringlog.remote.url=file:///simulated",
                "remote.log.manager.task.interval.ms=200",
                "ringlog.remote.upload.ms=500",
                "ringlog.remote.delete.delay.ms=2000",
            ],
            ..Plan::quiet(BROKERS, PARTITIONS)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let first = seed as usize % BROKERS;
        steps::find_controller(cluster)?;
        change_url(cluster, first)?;
        let topic = Topic {
            segment_bytes: 2_048,
            local_bytes: 1,
            retention: Retention::Unlimited,
            is_unclean: false,
            is_switched_off: false,
        };
        let mut stage = Stage::new(cluster, topic)?;
        stage.check_writes()?;
        stage.run_for(UNTIL_UPLOADED)?;
        for partition in 0..PARTITIONS {
            let latest = stage.cluster.model.with(|state| state.latest_leader(partition));
            let (leader, _) = latest.expect("a client has written");
            let end = stage.history.tiered_end(partition);
            if (end == 0) != (leader == first) {
                let (leader, first) = (leader + 1, first + 1);
                return Err(Violation {
                    invariant: IN_A_TIER,
                    text: format!(
                        "broker {first} has another URL, and broker {leader} has uploaded up to {end}"
                    ),
                });
            }
        }
        for broker in others(first) {
            change_url(stage.cluster, broker)?;
            stage.await_replicas()?;
            stage.check_writes()?;
        }
        stage.settle()?;
        stage.read_all()
    }
}

fn change_url(cluster: &mut Cluster, broker: usize) -> Result<(), Violation> {
    stop(cluster, [broker])?;
    let url = "ringlog.remote.url=file:///other".to_owned();
    cluster.properties.insert(broker, vec![url]);
    steps::find_controller(cluster).map(drop)
}
