//! Heartbeats alone do not keep a leader at work.

use std::rc::Rc;
use std::time::Duration;

use reactor::sim::seeds::Violation;

use super::steps::{A_WHILE, VICTIM, check_records, restart_victim};
use crate::access::{Access, Leaders, TOPIC, pause};
use crate::cluster::Cluster;
use crate::invariants::DEPOSED_LEADER;
use crate::plan::Plan;
use crate::reader::Reader;
use crate::scenario::Scenario;
use crate::{requests, steps};

/// `broker.session.timeout.ms`
const SESSION: Duration = Duration::from_secs(1);
/// A broker has this time to learn that it leads a partition.
const APPOINTMENT_TIMEOUT: Duration = Duration::from_secs(10);
const SUCCESSOR: usize = 1;

/// A leader loses the store, and still reaches the controller. Then its partition moves. A reader asks only this broker.
pub struct BlindLeader;

impl Scenario for BlindLeader {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "blind-leader";
    const MOVES_LOGS: bool = true;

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
        check_reads_end(cluster, "its deposal", |cluster| reassign(cluster, &[SUCCESSOR]))?;
        cluster.reunite();
        check_records(cluster)
    }
}

/// A broker loses the store twice, and no election deposes it. First it becomes a leader, and then its topic is deleted.
pub struct BlindBroker;

impl Scenario for BlindBroker {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "blind-broker";
    const MOVES_LOGS: bool = true;

    fn plan(_: u64) -> Plan {
        Plan::quiet(3, 1)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        restart_victim(cluster)?;
        blind_victim(cluster);
        reassign(cluster, &[VICTIM])?;
        steps::step(cluster, APPOINTMENT_TIMEOUT)?;
        let access = Access::through(cluster.model.clone(), cluster.addresses(), SUCCESSOR);
        let observer = cluster.start_client("observer", async move {
            let none_known = Leaders::default();
            while access
                .leaders(&none_known)
                .await
                .is_none_or(|leaders| leaders.of(0).is_some())
            {
                pause().await;
            }
        });
        steps::wait_for(
            cluster,
            observer,
            "a broker that does not serve its partition loses it",
        )?;
        cluster.reunite();
        steps::check_writes(cluster)?;

        check_reads_end(cluster, "the deletion of its topic", |cluster| {
            let access = steps::access(cluster);
            let asking = cluster.start_client("deleter", async move {
                let answer = access.ask(SUCCESSOR, &requests::deletion(TOPIC)).await;
                assert_eq!(answer.expect("an answer").responses[0].error_code, 0);
            });
            steps::wait_for(cluster, asking, "a topic is deleted")
        })
    }
}

fn blind_victim(cluster: &Cluster) {
    cluster.log_mover.set_active(true);
    cluster.at_store(|store| store.set_partitioned(VICTIM as i32 + 1, true));
}

/// The victim leads, and loses the store. It must stop serving within a session of the change.
fn check_reads_end(
    cluster: &mut Cluster,
    event: &str,
    change: impl FnOnce(&mut Cluster) -> Result<(), Violation>,
) -> Result<(), Violation> {
    let access = Access::through(cluster.model.clone(), cluster.addresses(), VICTIM);
    let reader = Reader::new(1, Rc::new(access));
    cluster.start_client("blind-reader", reader.read_again_for_ever());
    blind_victim(cluster);
    change(cluster)?;
    let changed = cluster.world.now();
    steps::step(cluster, A_WHILE)?;

    let last = cluster
        .model
        .with(|state| state.served_epochs().map(|(_, served)| served.last_asked).max());
    match last.expect("the reader was served").saturating_since(changed) {
        late if late > SESSION => Err(Violation {
            invariant: DEPOSED_LEADER,
            text: format!("a broker without the store still serves {late:?} after {event}"),
        }),
        _ => Ok(()),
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
