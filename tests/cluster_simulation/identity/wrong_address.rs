//! A follower does not stay with a broker that it has reached by mistake.

use std::cell::Cell;
use std::net::IpAddr;
use std::rc::Rc;

use bytes::BytesMut;
use net::listener::Listener;
use net::transport::Transport;
use reactor::SendChunk;
use reactor::sim::seeds::Violation;

use super::steps::{A_WHILE, VICTIM, check_records, restart_victim};
use crate::cluster::{CONTROL_PORT, Cluster, PORT};
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::steps;

/// For a while, a leader's name leads to another broker. A relay stands for the name server: it decides where new connections go.
pub struct WrongAddress;

impl Scenario for WrongAddress {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "wrong-address";

    fn plan(_: u64) -> Plan {
        Plan::quiet(3, 3)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let [right, wrong] = [VICTIM, VICTIM + 1].map(|index| cluster.brokers[index].host.ip());
        let target = Rc::new(Cell::new(wrong));
        let host = cluster.world.add_host("relay");
        cluster.world.start(host, "relay", relay(PORT, target.clone()));
        cluster.world.start(
            host,
            "control-relay",
            relay(CONTROL_PORT, Rc::new(Cell::new(right))),
        );
        cluster.brokers[VICTIM].advertised_host = "relay".to_owned();
        restart_victim(cluster)?;
        steps::make_topic(cluster)?;
        steps::step(cluster, A_WHILE)?;
        target.set(right);
        check_records(cluster)
    }
}

async fn relay(port: u16, target: Rc<Cell<IpAddr>>) {
    let listener = Listener::bind(([0, 0, 0, 0], port).into()).expect("a free port");
    while let Ok(incoming) = listener.accept().await {
        if let Ok(client) = incoming.accept().await
            && let Ok(broker) = Transport::connect((target.get(), port).into()).await
        {
            reactor::spawn(forward(client.clone(), broker.clone())).detach();
            reactor::spawn(forward(broker, client)).detach();
        }
    }
}

async fn forward(from: Transport, to: Transport) {
    let mut bytes = BytesMut::new();
    while let Ok(1..) = from.recv(&mut bytes).await {
        if to
            .send(vec![SendChunk::Bytes(bytes.split().freeze())])
            .await
            .is_err()
        {
            break;
        }
    }
    to.shutdown();
}
