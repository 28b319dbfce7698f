//! How a client reaches the brokers: connections, metadata, and recovery when either fails.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use engine::batch::BatchBuilder;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{FetchRequest, FindCoordinatorRequest, MetadataRequest, TopicName};
use kafka_protocol::protocol::{Request, StrBytes};
use net::client::{Client, ClientError, ClientOptions};
use net::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use types::{Offset, Timestamp};
use uuid::Uuid;

use crate::model::Model;

pub const TOPIC: &str = "simulated";
/// Timeout for one response.
const TIMEOUT: Duration = Duration::from_millis(2_000);

/// The leader of each partition, as the client knows it.
#[derive(Clone, Debug, Default)]
pub struct Leaders {
    pub topic_id: Uuid,
    of: Vec<Leader>,
}

#[derive(Clone, Copy, Debug)]
struct Leader {
    epoch: i32,
    /// Index of the broker.
    broker: Option<usize>,
}

impl Leaders {
    /// The leader's index and its epoch.
    pub fn of(&self, partition: usize) -> Option<(usize, i32)> {
        let leader = self.of.get(partition)?;
        Some((leader.broker?, leader.epoch))
    }

    /// A request with one record of this size, from a producer that is not idempotent. It does not wait for slow followers.
    pub fn produce(&self, partition: usize, acks: i16, value_bytes: usize) -> ProduceRequest {
        let mut batch = BatchBuilder::new(Offset(0));
        batch.append(Timestamp(reactor::wall_ms()), None, Some(&vec![0; value_bytes]));
        let partition = ProducePartition {
            index: partition as i32,
            records: Some(batch.build().expect("a batch of one record")),
        };
        let topic = ProduceTopic {
            name: StrBytes::from_static_str(TOPIC),
            topic_id: self.topic_id,
            partitions: vec![partition],
        };
        ProduceRequest {
            transactional_id: None,
            acks,
            timeout_ms: 100,
            topics: vec![topic],
        }
    }

    /// A consumer's request for the records of one partition, without a fetch session.
    pub fn fetch(&self, partition: usize, epoch: i32, from: i64) -> FetchRequest {
        let wanted = FetchPartition::default()
            .with_partition(partition as i32)
            .with_fetch_offset(from)
            .with_current_leader_epoch(epoch)
            .with_partition_max_bytes(64 << 10);
        let topic = FetchTopic::default()
            .with_topic(TopicName(StrBytes::from_static_str(TOPIC)))
            .with_topic_id(self.topic_id)
            .with_partitions(vec![wanted]);
        FetchRequest::default()
            .with_replica_id((-1).into())
            .with_max_wait_ms(100)
            .with_min_bytes(1)
            .with_max_bytes(1 << 20)
            .with_session_epoch(-1)
            .with_topics(vec![topic])
    }
}

/// The group or transactional id whose coordinator gets a request.
#[derive(Clone, Copy, Debug)]
pub enum Coordinated {
    Group(&'static str),
    TransactionalId(&'static str),
}

impl Coordinated {
    fn key(self) -> (i8, StrBytes) {
        match self {
            Coordinated::Group(id) => (0, StrBytes::from_static_str(id)),
            Coordinated::TransactionalId(id) => (1, StrBytes::from_static_str(id)),
        }
    }
}

pub struct Access {
    pub model: Model,
    brokers: Vec<SocketAddr>,
    /// The broker that the client asks for metadata; `None`: any broker.
    informant: Option<usize>,
    connections: RefCell<BTreeMap<usize, Rc<Client>>>,
}

impl Access {
    pub fn new(model: Model, brokers: Vec<SocketAddr>) -> Access {
        Access {
            model,
            brokers,
            informant: None,
            connections: RefCell::default(),
        }
    }

    /// Takes metadata from this broker only.
    pub fn through(model: Model, brokers: Vec<SocketAddr>, informant: usize) -> Access {
        Access {
            informant: Some(informant),
            ..Access::new(model, brokers)
        }
    }

    pub fn any_broker(&self) -> usize {
        (reactor::random_u64() % self.brokers.len() as u64) as usize
    }

    pub async fn client(&self, broker: usize) -> Result<Rc<Client>, ClientError> {
        if let Some(client) = self.connections.borrow().get(&broker) {
            return Ok(client.clone());
        }
        let options = ClientOptions {
            client_id: StrBytes::from_static_str("simulated"),
            timeout: TIMEOUT,
            ..ClientOptions::default()
        };
        let client = Rc::new(Client::connect(self.brokers[broker], options).await?);
        self.connections.borrow_mut().insert(broker, client.clone());
        Ok(client)
    }

    /// Closes the connection. The next request opens a new one.
    pub fn forget(&self, broker: usize) {
        let gone = self.connections.borrow_mut().remove(&broker);
        drop(gone);
    }

    pub async fn ask<R: Request>(&self, broker: usize, request: &R) -> Result<R::Response, ClientError> {
        let answer = match self.client(broker).await {
            Ok(client) => client.call(request).await,
            Err(error) => Err(error),
        };
        if answer.is_err() {
            self.forget(broker);
        }
        answer
    }

    /// Looks for the coordinator and asks it. `None` after an error and a pause: the caller asks again.
    pub async fn ask_coordinator<R: Request>(
        &self,
        of: Coordinated,
        version: i16,
        request: &R,
    ) -> Option<R::Response> {
        let answer = self.try_coordinator(of, version, request).await;
        if answer.is_none() {
            pause().await;
        }
        answer
    }

    async fn try_coordinator<R: Request>(
        &self,
        of: Coordinated,
        version: i16,
        request: &R,
    ) -> Option<R::Response> {
        let (key_type, key) = of.key();
        let find = FindCoordinatorRequest::default()
            .with_key_type(key_type)
            .with_coordinator_keys(vec![key]);
        let found = self.ask(self.any_broker(), &find).await.ok()?;
        let broker = usize::try_from(found.coordinators.first()?.node_id.0 - 1).ok()?;
        let answer = self.client(broker).await.ok()?.call_at(version, request).await;
        if answer.is_err() {
            self.forget(broker);
        }
        answer.ok()
    }

    async fn topic(&self) -> Option<MetadataResponseTopic> {
        self.topic_named(TOPIC).await
    }

    /// Fetches metadata. `None` if the broker does not answer or does not know the topic.
    pub async fn topic_named(&self, name: &'static str) -> Option<MetadataResponseTopic> {
        let name = TopicName(StrBytes::from_static_str(name));
        let request = MetadataRequest::default()
            .with_topics(Some(vec![MetadataRequestTopic::default().with_name(Some(name))]))
            .with_allow_auto_topic_creation(false);
        let informant = self.informant.unwrap_or_else(|| self.any_broker());
        let answer = self.ask(informant, &request).await.ok()?;
        answer
            .topics
            .into_iter()
            .next()
            .filter(|topic| topic.error_code == 0)
    }

    /// Whether a broker says that all replicas are in sync.
    pub async fn is_fully_replicated(&self) -> bool {
        self.topic().await.is_some_and(|topic| {
            let mut partitions = topic.partitions.iter();
            partitions.all(|partition| partition.isr_nodes.len() == partition.replica_nodes.len())
        })
    }

    /// Updates the leaders from a broker's metadata. `None` if it does not answer or does not know the topic.
    pub async fn leaders(&self, known: &Leaders) -> Option<Leaders> {
        let topic = self.topic().await?;
        let mut leaders = known.clone();
        leaders.topic_id = topic.topic_id;
        let partition_count = self.model.with(|state| state.partition_count());
        let unknown = Leader {
            epoch: -1,
            broker: None,
        };
        leaders.of.resize(partition_count, unknown);
        for partition in &topic.partitions {
            let index = partition.partition_index as usize;
            let (leader, epoch) = (partition.leader_id.0, partition.leader_epoch);
            self.model.with(|state| state.leader(index, epoch, leader));
            let slot = leaders.of.get_mut(index)?;
            // ignore older epochs, as Kafka's clients do (KIP-320): this broker may not know the last election yet
            if epoch >= slot.epoch {
                let broker = usize::try_from(leader - 1).ok();
                *slot = Leader {
                    epoch,
                    broker: broker.filter(|broker| *broker < self.brokers.len()),
                };
            }
        }
        Some(leaders)
    }
}

/// Waits before the next attempt.
pub async fn pause() {
    reactor::sleep(Duration::from_millis(20 + reactor::random_u64() % 100)).await;
}
