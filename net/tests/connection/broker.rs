//! The toy service behind a listener, and requests for it.

use std::future::Future;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::BytesMut;
use kafka_protocol::messages::MetadataRequest;
use net::client::{Client, ClientOptions};
use net::connection::{Connections, Limits};
use net::listener::Listener;
use net::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use reactor::Config;
use reactor::sync::Budget;

use crate::toy::{Toy, ToyService};

pub struct Broker {
    pub toy: Rc<Toy>,
    pub connections: Connections<ToyService>,
    pub budget: Budget,
    pub address: SocketAddr,
}

impl Broker {
    pub fn start(limits: Limits, budget_bytes: usize) -> Broker {
        Broker::start_with(limits, Budget::new(budget_bytes))
    }

    pub fn start_with(limits: Limits, budget: Budget) -> Broker {
        let toy = Rc::new(Toy::default());
        let connections = Connections::new(Rc::new(ToyService(toy.clone())), limits, budget.clone(), 0, 1);
        let listening = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        let address = listening.local_addr();
        let accepting = connections.clone();
        let name: Rc<str> = "PLAINTEXT".into();
        reactor::spawn(async move {
            while let Ok(incoming) = listening.accept().await {
                accepting.serve(incoming.accept().await.unwrap(), &name, ());
            }
        })
        .detach();
        Broker {
            toy,
            connections,
            budget,
            address,
        }
    }

    pub async fn client(&self) -> Client {
        Client::connect(self.address, ClientOptions::default())
            .await
            .unwrap()
    }

    pub fn closed(&self, label: &str) -> u64 {
        let closed = self.connections.counters().closed();
        closed
            .iter()
            .find(|(name, _)| *name == label)
            .map_or(0, |(_, count)| *count)
    }

    /// Checks that no connection and no memory is left when all clients are gone.
    pub async fn settled(&self) {
        until(|| self.connections.is_empty()).await;
        assert_eq!(self.connections.counters().connections_open.get(), 0);
        assert_eq!(self.budget.available(), self.budget.total());
    }
}

pub async fn until(condition: impl Fn() -> bool) {
    let polling = async {
        while !condition() {
            reactor::sleep(Duration::from_millis(1)).await;
        }
    };
    reactor::timeout(Duration::from_secs(60), polling)
        .await
        .expect("does not happen");
}

/// Runs the test on every backend the machine allows.
pub fn on_each_backend<F: Future<Output = ()>>(test: impl Fn() -> F) {
    for backend in reactor::backends_to_test() {
        let config = Config {
            backend,
            name: "net-test".into(),
            ..Config::default()
        };
        reactor::run(config, async {
            reactor::timeout(Duration::from_secs(300), test())
                .await
                .expect("stuck")
        })
        .unwrap();
    }
}

pub fn produce(acks: i16, record: u8) -> ProduceRequest {
    let partition = ProducePartition {
        index: 0,
        records: Some(BytesMut::from(&[record; 100][..])),
    };
    ProduceRequest {
        transactional_id: None,
        acks,
        timeout_ms: 1000,
        topics: vec![ProduceTopic {
            partitions: vec![partition],
            ..ProduceTopic::default()
        }],
    }
}

pub fn metadata_request(answer_bytes: usize) -> MetadataRequest {
    let topic = kafka_protocol::messages::metadata_request::MetadataRequestTopic::default();
    let name = kafka_protocol::protocol::StrBytes::from_string(answer_bytes.to_string());
    MetadataRequest::default().with_topics(Some(vec![topic.with_name(Some(name.into()))]))
}
