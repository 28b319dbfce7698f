//! Sending batches to partition leaders, in order, each exactly once when the producer is idempotent.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use bytes::{Bytes, BytesMut};
use engine::batch::BatchBuilder;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{InitProducerIdRequest, MetadataRequest, ProduceRequest, TopicName};
use net::produce;
use types::{ErrorCode, ProducerEpoch, ProducerId, Sequence};

use super::{AskError, Cluster, Topic, refused, retry, text};

/// The last version that names topics instead of giving their ids.
const VERSION_BY_NAME_MAX: i16 = 12;

/// Whose acknowledgement a producer waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acks {
    None,
    Leader,
    All,
}

impl Acks {
    pub fn code(self) -> i16 {
        match self {
            Acks::None => 0,
            Acks::Leader => 1,
            Acks::All => -1,
        }
    }
}

/// A producer of one topic. One batch per partition is on its way at a time: the caller awaits each [`Producer::send`],
/// so order needs no more rules, and a retried batch keeps its sequence.
pub struct Producer {
    topic: RefCell<Topic>,
    acks: Acks,
    identity: Option<(ProducerId, ProducerEpoch)>,
    next_sequence: RefCell<BTreeMap<i32, Sequence>>,
}

impl Producer {
    /// A producer with an id of its own: what it sends again after a lost answer is stored once.
    pub async fn idempotent(cluster: &Cluster, topic: Topic) -> Result<Producer, AskError> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(None)
            .with_transaction_timeout_ms(60_000) // of no meaning without transactions, but bounds are checked
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        let answer = retry(cluster.timeout(), async || {
            let answer = cluster.ask_any(&request).await?;
            refused("producer id", answer.error_code, None)?;
            Ok(answer)
        })
        .await?;
        let identity = (
            ProducerId(answer.producer_id.0),
            ProducerEpoch(answer.producer_epoch),
        );
        Ok(Producer {
            identity: Some(identity),
            ..Producer::plain(topic, Acks::All)
        })
    }

    /// A producer whose retries may store a batch twice.
    pub fn plain(topic: Topic, acks: Acks) -> Producer {
        Producer {
            topic: RefCell::new(topic),
            acks,
            identity: None,
            next_sequence: RefCell::default(),
        }
    }

    /// Builds and sends one batch; returns its first offset, or -1 when nobody was asked to tell.
    pub async fn send(
        &self,
        cluster: &Cluster,
        partition: i32,
        batch: BatchBuilder,
    ) -> Result<i64, AskError> {
        let record_count = batch.record_count();
        let sequence = self
            .next_sequence
            .borrow()
            .get(&partition)
            .copied()
            .unwrap_or(Sequence(0));
        let batch = match self.identity {
            Some((id, epoch)) => batch.producer(id, epoch, sequence),
            None => batch,
        };
        let bytes = batch.build().map(BytesMut::freeze)?;
        let offset = retry(cluster.timeout(), async || {
            self.send_once(cluster, partition, &bytes).await
        })
        .await?;
        self.next_sequence
            .borrow_mut()
            .insert(partition, sequence.advance(record_count));
        Ok(offset)
    }

    async fn send_once(&self, cluster: &Cluster, index: i32, batch: &Bytes) -> Result<i64, AskError> {
        let (name, leader) = {
            let topic = self.topic.borrow();
            (topic.name.clone(), topic.partition(index)?.leader)
        };
        if leader < 0 {
            self.refresh(cluster, &name).await?;
            return Err(AskError::NoLeader {
                topic: name,
                partition: index,
            });
        }
        let sent = match self.acks {
            Acks::None => self.send_unanswered(cluster, leader, index, batch).await,
            Acks::Leader | Acks::All => self.send_answered(cluster, leader, index, batch).await,
        };
        if sent.as_ref().is_err_and(AskError::is_retriable) {
            self.refresh(cluster, &name).await?;
        }
        sent
    }

    async fn send_answered(
        &self,
        cluster: &Cluster,
        leader: i32,
        index: i32,
        batch: &Bytes,
    ) -> Result<i64, AskError> {
        let data = PartitionProduceData::default()
            .with_index(index)
            .with_records(Some(batch.clone()));
        let topic_data = TopicProduceData::default()
            .with_name(TopicName(text(&self.topic.borrow().name)))
            .with_partition_data(vec![data]);
        let request = ProduceRequest::default()
            .with_acks(self.acks.code())
            .with_timeout_ms(cluster.timeout().as_millis() as i32)
            .with_topic_data(vec![topic_data]);
        self.ask(cluster, leader, &request).await
    }

    /// With acks=0 no answer comes, so nothing may wait for one.
    async fn send_unanswered(
        &self,
        cluster: &Cluster,
        leader: i32,
        index: i32,
        batch: &Bytes,
    ) -> Result<i64, AskError> {
        let topic = {
            let topic = self.topic.borrow();
            let records = Some(BytesMut::from(&batch[..])); // the sender owns what it sends; a tool can afford the copy
            let partitions = vec![produce::ProducePartition { index, records }];
            produce::ProduceTopic {
                name: text(&topic.name),
                topic_id: topic.id,
                partitions,
            }
        };
        let timeout_ms = cluster.timeout().as_millis() as i32;
        let request = produce::ProduceRequest {
            transactional_id: None,
            acks: 0,
            timeout_ms,
            topics: vec![topic],
        };
        cluster.send_unanswered(leader, request).await?;
        Ok(-1)
    }

    async fn ask(&self, cluster: &Cluster, leader: i32, request: &ProduceRequest) -> Result<i64, AskError> {
        let client = cluster.broker(leader).await?;
        let version = client.version_of::<ProduceRequest>()?.min(VERSION_BY_NAME_MAX);
        let answer = cluster.ask_broker_at(leader, version, request).await?;
        let partition = answer
            .responses
            .into_iter()
            .flat_map(|topic| topic.partition_responses)
            .next();
        let Some(partition) = partition else {
            return Err(AskError::Incomplete {
                what: "Produce",
                lacks: "the partition".to_owned(),
            });
        };
        match ErrorCode::from_code(partition.error_code) {
            // an earlier try arrived after all
            ErrorCode::DuplicateSequenceNumber => Ok(partition.base_offset),
            _ => {
                let what = format!("partition {}", partition.index);
                refused(what, partition.error_code, partition.error_message.as_ref())?;
                Ok(partition.base_offset)
            }
        }
    }

    /// Waits until the brokers have read what was sent without acknowledgement: answers keep the order of requests.
    pub async fn flush(&self, cluster: &Cluster) -> Result<(), AskError> {
        if self.acks != Acks::None {
            return Ok(());
        }
        let question = MetadataRequest::default().with_topics(Some(Vec::new()));
        // once more after a connection broke: acks=0 does not ask what was lost with it
        retry(cluster.timeout(), async || {
            let answered = self.ask_leaders(cluster, &question).await;
            if answered.as_ref().is_err_and(AskError::is_retriable) {
                let name = self.topic.borrow().name.clone();
                self.refresh(cluster, &name).await?;
            }
            answered
        })
        .await
    }

    async fn ask_leaders(&self, cluster: &Cluster, question: &MetadataRequest) -> Result<(), AskError> {
        let leaders: BTreeSet<i32> = {
            let topic = self.topic.borrow();
            let leaders = topic.partitions.iter().map(|partition| partition.leader);
            leaders.filter(|leader| *leader >= 0).collect()
        };
        for leader in leaders {
            cluster.ask_broker(leader, question).await?;
        }
        Ok(())
    }

    async fn refresh(&self, cluster: &Cluster, name: &str) -> Result<(), AskError> {
        match cluster.topic(name).await {
            Ok(topic) => *self.topic.borrow_mut() = topic,
            // a broker that has just started may not know it yet; whether it is gone, its leader says
            Err(AskError::NoTopic { .. }) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}
