//! A store without space blocks elections and metadata changes. Produce and consume continue, even if the controller dies.

use std::rc::Rc;
use std::time::Duration;

use reactor::sim::seeds::Violation;

use crate::access::{Access, Leaders, pause};
use crate::cluster::Cluster;
use crate::invariants::SERVES;
use crate::plan::Plan;
use crate::producer::{Acks, Producer};
use crate::reader::Reader;
use crate::scenario::Scenario;
use crate::steps;

/// Longer than the store's leases and the brokers' sessions.
const A_WHILE: Duration = Duration::from_secs(8);
const SERVED_WITHIN: Duration = Duration::from_secs(5);

/// Brokers that die at the same time.
const DEATHS: [&[usize]; 6] = [&[0], &[1], &[2], &[0, 1], &[1, 2], &[2, 0]];

/// While the store is full, one or two of three brokers die. In some cases the controller is among them.
pub struct FullStore;

impl Scenario for FullStore {
    const SEEDS: u64 = 10;
    const NAME: &'static str = "full-store";

    fn plan(_: u64) -> Plan {
        Plan::quiet(3, 6)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        for dead in DEATHS {
            steps::check_writes(cluster)?; // this also restarts the brokers of the last round
            cluster.run_for(A_WHILE);
            cluster.at_store(|store| store.set_full(true));
            for process in dead.iter().filter_map(|index| cluster.brokers[*index].process) {
                cluster.world.kill(process);
            }
            cluster.run_for(A_WHILE);
            let violation = |text: String| Violation {
                invariant: SERVES,
                text: format!("brokers {dead:?} of 0 to 2 died while the store was full; {text}"),
            };
            for other in (0..cluster.brokers.len()).filter(|other| !dead.contains(other)) {
                if !cluster.is_running(other) {
                    return Err(violation(format!("broker {other} has ended")));
                }
            }
            let access = Rc::new(Access::new(cluster.model.clone(), cluster.addresses()));
            let client =
                cluster.start_client(&format!("client-{dead:?}"), use_partitions_without(dead, access));
            cluster.run_for(SERVED_WITHIN);
            if cluster.world.is_running(client) {
                return Err(violation(
                    "the other brokers do not serve the partitions that they lead".to_owned(),
                ));
            }
            cluster.at_store(|store| store.set_full(false));
        }
        steps::check_writes(cluster)
    }
}

/// Writes to and reads from every partition whose leader is alive.
async fn use_partitions_without(dead: &[usize], access: Rc<Access>) {
    let leaders = loop {
        match access.leaders(&Leaders::default()).await {
            Some(leaders) => break leaders,
            None => pause().await,
        }
    };
    let number = dead.iter().fold(7, |number, index| number * 10 + *index as u32);
    let mut producer = Producer::new(number, Acks::Leader, Duration::ZERO, access.clone());
    // Java's producers request a producer id with any acks.
    producer.get_identity().await;
    let mut reader = Reader::new(number, access.clone());
    for partition in 0..access.model.with(|state| state.partition_count()) {
        if leaders
            .of(partition)
            .is_some_and(|(leader, _)| !dead.contains(&leader))
        {
            producer.write(partition, 1).await;
            reader.read_once(partition).await;
        }
    }
}
