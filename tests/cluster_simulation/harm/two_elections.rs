//! A partition changes its leader twice while one of the new leaders is suspended. That broker then reads both changes at once.

use std::time::Duration;

use kafka_protocol::messages::ElectLeadersRequest;
use reactor::sim::LinkSpeed;
use reactor::sim::seeds::Violation;

use crate::access::TOPIC;
use crate::cluster::Cluster;
use crate::plan::{Plan, StoreKind};
use crate::reader::Reader;
use crate::scenario::Scenario;
use crate::steps::{self, run};
use crate::{replicas, requests};

const BROKERS: usize = 4;
/// Followers then always lack the last records.
const BETWEEN_REPLICAS: LinkSpeed = LinkSpeed {
    min: Duration::from_millis(20),
    max: Duration::from_millis(40),
};
/// Long enough for the second leader to acknowledge records, and shorter than a session.
const BETWEEN_ELECTIONS: Duration = Duration::from_millis(400);
const SETTLE: Duration = Duration::from_secs(3);

pub struct TwoElections;

impl Scenario for TwoElections {
    const SEEDS: u64 = 8;
    const NAME: &'static str = "two-elections";

    fn plan(seed: u64) -> Plan {
        Plan {
            store: [StoreKind::Quorum, StoreKind::Memory][seed as usize % 2],
            acks_leader_producers: 4,
            producer_pause: Duration::from_millis(25),
            ..Plan::quiet(BROKERS, 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        cluster.model.with(|state| state.keeps_leader_acks = true);
        let controller = steps::find_controller(cluster)?;
        let [first, second, third] = [1, 2, 3].map(|step| (controller + step) % BROKERS);
        steps::make_assigned_topic(cluster, TOPIC, &[[first, second, third]])?;
        let hosts = [first, second, third].map(|index| cluster.brokers[index].host);
        for from in hosts {
            for to in hosts.into_iter().filter(|to| *to != from) {
                cluster.world.set_link(from, to, Some(BETWEEN_REPLICAS));
            }
        }
        let clients = steps::start_clients(cluster);
        steps::step(cluster, SETTLE)?;

        let late = [second, third][seed as usize / 2 % 2];
        let late = cluster.brokers[late].process.expect("it runs");
        cluster.world.pause(late);
        elect(cluster, controller, [second, third, first])?;
        steps::step(cluster, BETWEEN_ELECTIONS)?;
        elect(cluster, controller, [third, first, second])?;
        cluster.world.resume(late);
        steps::step(cluster, SETTLE)?;

        clients.into_iter().for_each(|client| cluster.world.kill(client));
        steps::check_writes(cluster)?;
        run(cluster, "all records are read", async |access| {
            Reader::new(0, access).read_all().await
        })?;
        replicas::check(cluster)
    }
}

/// Asks the controller, because another broker may be suspended.
fn elect(cluster: &mut Cluster, controller: usize, order: [usize; 3]) -> Result<(), Violation> {
    run(cluster, "a leader is elected", async move |access| {
        let reassignment = requests::reassignment(0, order.into_iter().map(|index| index as i32 + 1));
        access.ask(controller, &reassignment).await.expect("an answer");
        let election = ElectLeadersRequest::default().with_topic_partitions(None);
        access.ask(controller, &election).await.expect("an answer");
    })
}
