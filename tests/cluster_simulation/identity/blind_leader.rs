//! Heartbeats alone do not keep a deposed leader at work.

use std::rc::Rc;
use std::time::Duration;

use reactor::sim::seeds::Violation;

use super::steps::{A_WHILE, VICTIM, check_records, restart_victim};
use crate::access::Access;
use crate::cluster::Cluster;
use crate::invariants::DEPOSED_LEADER;
use crate::plan::Plan;
use crate::reader::Reader;
use crate::scenario::Scenario;
use crate::{requests, steps};

/// `broker.session.timeout.ms`
const SESSION: Duration = Duration::from_secs(1);
const SUCCESSOR: usize = 1;

/// A leader loses the store, and still reaches the controller. Then its partition moves. A reader asks only this broker.
pub struct BlindLeader;

impl Scenario for BlindLeader {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "blind-leader";

    fn plan(_: u64) -> Plan {
        Plan::quiet(3, 1)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        steps::check_writes(cluster)?;
        restart_victim(cluster)?;
        for replicas in [&[VICTIM][..], &[VICTIM, SUCCESSOR]] {
            reassign(cluster, replicas)?;
            steps::step(cluster, SESSION)?;
        }
        let access = Access::through(cluster.model.clone(), cluster.addresses(), VICTIM);
        let reader = Reader::new(1, Rc::new(access));
        cluster.start_client("blind-reader", reader.read_again_for_ever());
        cluster.at_store(|store| store.set_partitioned(VICTIM as i32 + 1, true));
        reassign(cluster, &[SUCCESSOR])?;
        let deposed = cluster.world.now();
        steps::step(cluster, A_WHILE)?;

        let last = cluster
            .model
            .with(|state| state.served_epochs().map(|(_, served)| served.last_asked).max());
        let late = last.expect("the reader was served").saturating_since(deposed);
        if late > SESSION {
            return Err(Violation {
                invariant: DEPOSED_LEADER,
                text: format!("a broker without the store still serves {late:?} after its deposal"),
            });
        }
        cluster.reunite();
        check_records(cluster)
    }
}

fn reassign(cluster: &mut Cluster, brokers: &[usize]) -> Result<(), Violation> {
    let request = requests::reassignment(0, brokers.iter().map(|index| *index as i32 + 1));
    let access = steps::access(cluster);
    let asking = cluster.start_client("operator", async move {
        assert_eq!(
            access
                .ask(SUCCESSOR, &request)
                .await
                .expect("an answer")
                .error_code,
            0
        );
    });
    steps::wait_for(cluster, asking, "a reassignment is accepted")
}
