//! Sending batches to partition leaders, in order, each exactly once when the producer is idempotent.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    InitProducerIdRequest, MetadataRequest, ProduceRequest, TopicName, TransactionalId,
};
use net::produce;
use reactor::join_all;
use types::{ErrorCode, ProducerEpoch, ProducerId, Sequence};

use super::{AskError, Cluster, Numbering, Resource, Topic, refused, retry, text};

/// The last version that names topics instead of giving their ids.
const VERSION_BY_NAME_MAX: i16 = 12;
/// Later versions belong to the second protocol of transactions (KIP-890).
const TRANSACTIONAL_VERSION_MAX: i16 = 11;
/// Brokers remember this many batches of a producer in each partition, and recognise them when they come again.
const IN_FLIGHT_MAX: usize = 5;
/// A larger batch is compared with `max.message.bytes` before it is sent. Above its limit for requests, a broker closes the
/// connection without a reason.
const UNCHECKED_BYTES_MAX: usize = 1 << 20;

/// The replicas whose acknowledgement a producer waits for.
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

/// A producer of one topic. The caller awaits each send to a partition before the next one, so order needs no more rules, and a
/// retried batch keeps its sequence.
pub struct Producer {
    topic: RefCell<Topic>,
    acks: Acks,
    transactional_id: Option<TransactionalId>,
    /// By partition. Empty unless the producer is idempotent.
    numberings: RefCell<BTreeMap<i32, Numbering>>,
    max_message_bytes: OnceCell<Option<usize>>,
}

impl Producer {
    /// A producer with an id of its own: what it sends again after a lost answer is stored once.
    #[reactor::boxed(?Send)]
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
        let first = Numbering {
            id: ProducerId(answer.producer_id.0),
            epoch: ProducerEpoch(answer.producer_epoch),
            sequence: Sequence(0),
        };
        Ok(Producer::numbered(topic, first, None))
    }

    pub(crate) fn numbered(
        topic: Topic,
        first: Numbering,
        transactional_id: Option<TransactionalId>,
    ) -> Producer {
        let numberings = topic.partitions.iter().map(|partition| (partition.index, first));
        Producer {
            transactional_id,
            numberings: RefCell::new(numberings.collect()),
            ..Producer::plain(topic, Acks::All)
        }
    }

    /// A producer whose retries may store a batch twice.
    pub fn plain(topic: Topic, acks: Acks) -> Producer {
        Producer {
            topic: RefCell::new(topic),
            acks,
            transactional_id: None,
            numberings: RefCell::default(),
            max_message_bytes: OnceCell::new(),
        }
    }

    /// The numbering of the next batch of a partition. `None` unless the producer is idempotent.
    pub fn numbering(&self, partition: i32) -> Option<Numbering> {
        self.numberings.borrow().get(&partition).copied()
    }

    /// Continues the numbering of an earlier process. The broker then stores no batch twice, even if one of that process is still on
    /// its way.
    pub fn continue_at(&self, partition: i32, numbering: Numbering) {
        self.numberings.borrow_mut().insert(partition, numbering);
    }

    /// The topic's limit for a batch. `None` if the cluster does not tell it, for example to a user who may only write.
    #[reactor::boxed(?Send)]
    pub async fn max_message_bytes(&self, cluster: &Cluster) -> Option<usize> {
        if let Some(known) = self.max_message_bytes.get() {
            return *known;
        }
        let topic = Resource::Topic(self.topic.borrow().name.clone());
        let configs = cluster.configs(&topic).await.unwrap_or_default();
        let config = configs
            .into_iter()
            .find(|config| config.name == "max.message.bytes");
        *self.max_message_bytes.get_or_init(|| config?.value?.parse().ok())
    }

    /// Connects to the leaders. Otherwise each of many simultaneous sends would open a connection of its own.
    #[reactor::boxed(?Send)]
    pub async fn connect(&self, cluster: &Cluster) {
        // a send retries, and reports a failure
        join_all(self.leaders().into_iter().map(|leader| cluster.broker(leader))).await;
    }

    /// Sends one batch; returns its first offset, or -1 if the broker does not tell it.
    #[reactor::boxed(?Send)]
    pub async fn send(&self, cluster: &Cluster, partition: i32, batch: BytesMut) -> Result<i64, AskError> {
        let mut next = self.numbering(partition);
        let batch = self.stamped(batch, &mut next);
        let offset = self.deliver(cluster, partition, &batch).await?;
        self.numberings
            .borrow_mut()
            .extend(next.map(|next| (partition, next)));
        Ok(offset)
    }

    /// Sends batches of an idempotent producer, several at a time. Calls `stored` for each, in order, with the result of
    /// [`Producer::send`].
    pub async fn send_in_order(
        &self,
        cluster: &Cluster,
        partition: i32,
        batches: Vec<BytesMut>,
        mut stored: impl FnMut(i64),
    ) -> Result<(), AskError> {
        let mut batches = batches.into_iter();
        // The first batch goes alone. A broker that does not know the producer accepts any sequence, so the second batch could take
        // the place of a first one that failed.
        if let Some(first) = batches.next() {
            stored(self.send(cluster, partition, first).await?);
        }
        while batches.len() > 0 {
            let mut next = self.numbering(partition);
            let window = batches.by_ref().take(IN_FLIGHT_MAX);
            let window: Vec<_> = window
                .map(|batch| (self.stamped(batch, &mut next), next))
                .collect();
            let sends = window
                .iter()
                .map(|(batch, _)| self.send_once(cluster, partition, batch));
            let mut outcomes = join_all(sends).await.into_iter().map_while(Result::ok).fuse();
            for (batch, next) in &window {
                // from the first failure on, the batches go again, one after the other
                let offset = match outcomes.next() {
                    Some(offset) => offset,
                    None => self.deliver(cluster, partition, batch).await?,
                };
                self.numberings
                    .borrow_mut()
                    .extend(next.map(|next| (partition, next)));
                stored(offset);
            }
        }
        Ok(())
    }

    /// Sends a batch until the outcome is final. The refusal of a large one names its size and the limit.
    async fn deliver(&self, cluster: &Cluster, partition: i32, batch: &Bytes) -> Result<i64, AskError> {
        if batch.len() > UNCHECKED_BYTES_MAX {
            self.check_size(cluster, partition, batch).await?;
        }
        let sent = retry(cluster.timeout(), async || {
            self.send_once(cluster, partition, batch).await
        })
        .await;
        if sent
            .as_ref()
            .is_err_and(|error| error.code() == Some(ErrorCode::MessageTooLarge))
        {
            self.check_size(cluster, partition, batch).await?;
        }
        sent
    }

    async fn check_size(&self, cluster: &Cluster, partition: i32, batch: &Bytes) -> Result<(), AskError> {
        match self.max_message_bytes(cluster).await {
            Some(max) if batch.len() > max => Err(AskError::Refused {
                what: format!("partition {partition}"),
                code: ErrorCode::MessageTooLarge,
                message: Some(format!(
                    "the batch has {} bytes, and topic {} has max.message.bytes={max}",
                    batch.len(),
                    self.topic.borrow().name
                )),
            }),
            _ => Ok(()),
        }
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
            .with_transactional_id(self.transactional_id.clone())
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
        let version_max = self
            .transactional_id
            .as_ref()
            .map_or(VERSION_BY_NAME_MAX, |_| TRANSACTIONAL_VERSION_MAX);
        let version = client.version_of::<ProduceRequest>()?.min(version_max);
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
    #[reactor::boxed(?Send)]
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
        for leader in self.leaders() {
            cluster.ask_broker(leader, question).await?;
        }
        Ok(())
    }

    fn leaders(&self) -> BTreeSet<i32> {
        let topic = self.topic.borrow();
        let leaders = topic.partitions.iter().map(|partition| partition.leader);
        leaders.filter(|leader| *leader >= 0).collect()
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

    fn stamped(&self, mut batch: BytesMut, numbering: &mut Option<Numbering>) -> Bytes {
        if let Some(numbering) = numbering {
            numbering.stamp(&mut batch, self.transactional_id.as_ref());
        }
        batch.freeze()
    }
}
