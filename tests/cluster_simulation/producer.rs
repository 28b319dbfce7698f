//! A producer that retries until it knows the result.

use std::rc::Rc;
use std::time::Duration;

use engine::batch::BatchBuilder;
use kafka_protocol::messages::{InitProducerIdRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use net::client::ClientError;
use net::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use crate::access::{Access, Leaders, TOPIC, pause};
use crate::model::Record;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    Leader,
    /// Idempotent: the broker stores a retried batch once.
    All,
}

pub struct Producer {
    pub number: u32,
    pub acks: Acks,
    /// Pause between two batches.
    pub pause: Duration,
    /// Number of different keys. `None`: records have no key.
    pub key_count: Option<u64>,
    /// Size of a key that only makes each record larger.
    pub padding_bytes: usize,
    access: Rc<Access>,
    identity: Option<(ProducerId, ProducerEpoch)>,
    /// For each partition: the next record, and its sequence under the current producer id.
    next: Vec<(u64, i32)>,
    leaders: Leaders,
}

/// Result of one attempt.
enum Attempt {
    Stored(Option<i64>),
    Again,
    /// The broker rejects this producer id. Whether it stored the batch stays unknown.
    Refused(ErrorCode),
}

impl Producer {
    pub fn new(number: u32, acks: Acks, pause: Duration, access: Rc<Access>) -> Producer {
        let partition_count = access.model.with(|state| {
            if acks == Acks::All {
                state.add_idempotent(number);
            }
            state.partition_count()
        });
        Producer {
            number,
            acks,
            pause,
            key_count: None,
            padding_bytes: 0,
            access,
            identity: None,
            next: vec![(0, 0); partition_count],
            leaders: Leaders::default(),
        }
    }

    /// Writes until the process is killed.
    pub async fn run(mut self) {
        loop {
            let partition = (reactor::random_u64() % self.next.len() as u64) as usize;
            let count = 1 + reactor::random_u64() % 4;
            self.write(partition, count).await;
            let pause = self.pause.as_nanos() as u64;
            reactor::sleep(Duration::from_nanos(reactor::random_u64() % (2 * pause + 1))).await;
        }
    }

    /// Writes records to a partition. Returns when they are acknowledged, or when their result cannot be known.
    pub async fn write(&mut self, partition: usize, count: u64) {
        if self.acks == Acks::All {
            self.get_identity().await;
        }
        let first = self.next[partition].0;
        let records: Vec<Record> = (first..first + count)
            .map(|number| Record {
                producer: self.number,
                number,
            })
            .collect();
        self.next[partition].0 += count;
        self.access.model.with(|state| state.sent(partition, &records));
        loop {
            match self.attempt(partition, &records).await {
                Attempt::Stored(base_offset) => {
                    self.next[partition].1 += count as i32;
                    let is_kept =
                        self.acks == Acks::All || self.access.model.with(|state| state.keeps_leader_acks);
                    if let Some(base_offset) = base_offset.filter(|_| is_kept) {
                        self.access
                            .model
                            .with(|state| state.acknowledged(partition, base_offset, &records));
                    }
                    return;
                }
                Attempt::Again => {
                    self.access.model.with(|state| state.figures.retried += 1);
                    pause().await;
                    if let Some(leaders) = self.access.leaders(&self.leaders).await {
                        self.leaders = leaders;
                    }
                }
                Attempt::Refused(code) => {
                    reactor::sim::trace_line(&format!("the broker rejects the producer id: {code}"));
                    self.identity = None;
                    for next in &mut self.next {
                        next.1 = 0;
                    }
                    return;
                }
            }
        }
    }

    /// Retries until a broker assigns a producer id.
    pub async fn get_identity(&mut self) {
        while self.identity.is_none() {
            self.identify().await;
        }
    }

    async fn identify(&mut self) {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(None)
            .with_transaction_timeout_ms(60_000)
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        let broker = self.access.any_broker();
        match self.access.ask(broker, &request).await {
            Ok(answer) if answer.error_code == 0 => {
                self.identity = Some((
                    ProducerId(answer.producer_id.0),
                    ProducerEpoch(answer.producer_epoch),
                ));
            }
            Ok(_) | Err(_) => pause().await,
        }
    }

    async fn attempt(&mut self, partition: usize, records: &[Record]) -> Attempt {
        let Some((leader, _)) = self.leaders.of(partition) else {
            return Attempt::Again;
        };
        match self.send(leader, partition, records).await {
            Ok((ErrorCode::None, base_offset)) => Attempt::Stored(Some(base_offset)),
            // the broker stored the first copy but does not return its offset
            Ok((ErrorCode::DuplicateSequenceNumber, _)) => Attempt::Stored(None),
            Ok((code, _)) if code.is_retriable() => Attempt::Again,
            Ok((code, _)) => Attempt::Refused(code),
            Err(_) => {
                self.access.forget(leader);
                Attempt::Again
            }
        }
    }

    async fn send(
        &self,
        leader: usize,
        partition: usize,
        records: &[Record],
    ) -> Result<(ErrorCode, i64), ClientError> {
        let client = self.access.client(leader).await?;
        let topic = ProduceTopic {
            name: StrBytes::from_static_str(TOPIC),
            topic_id: self.leaders.topic_id,
            partitions: vec![ProducePartition {
                index: partition as i32,
                records: Some(self.batch(partition, records)),
            }],
        };
        let request = ProduceRequest {
            transactional_id: None,
            acks: match self.acks {
                Acks::Leader => 1,
                Acks::All => -1,
            },
            timeout_ms: 1_500,
            topics: vec![topic],
        };
        let answer = async {
            match client.send_produce(request).await? {
                Some(pending) => pending.answer().await,
                None => Err(ClientError::Lost(std::io::ErrorKind::InvalidData.into())),
            }
        };
        let timeout = Duration::from_secs(2);
        let answer = reactor::timeout(timeout, answer)
            .await
            .unwrap_or(Err(ClientError::Timeout(timeout)))?;
        let answered = answer
            .responses
            .first()
            .and_then(|topic| topic.partition_responses.first())
            .ok_or(ClientError::Lost(std::io::ErrorKind::InvalidData.into()))?;
        Ok((ErrorCode::from_code(answered.error_code), answered.base_offset))
    }

    fn batch(&self, partition: usize, records: &[Record]) -> bytes::BytesMut {
        let mut batch = BatchBuilder::new(Offset(0));
        if let Some((id, epoch)) = self.identity {
            batch = batch.producer(id, epoch, Sequence(self.next[partition].1));
        }
        for record in records {
            let key = self.key_count.map(|count| (record.number % count).to_string());
            let key = key.or_else(|| (self.padding_bytes > 0).then(|| "k".repeat(self.padding_bytes)));
            let (key, value) = (key.as_ref().map(String::as_bytes), record.to_value());
            batch.append(Timestamp(reactor::wall_ms()), key, Some(&value));
        }
        batch.build().expect("a batch of few records")
    }
}

/// Creates the topic; retries until it exists.
pub async fn create_topic(access: &Access, replication_factor: i16) {
    create_topic_with::<i64>(access, replication_factor, &[]).await;
}

/// Creates the topic with these configs; retries until it exists.
pub async fn create_topic_with<V: ToString>(
    access: &Access,
    replication_factor: i16,
    configs: &[(&'static str, V)],
) {
    use kafka_protocol::messages::CreateTopicsRequest;
    use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
    let configs = configs.iter().map(|(name, value)| {
        CreatableTopicConfig::default()
            .with_name(StrBytes::from_static_str(name))
            .with_value(Some(StrBytes::from_string(value.to_string())))
    });
    let partitions = access.model.with(|state| state.partition_count());
    let topic = CreatableTopic::default()
        .with_name(TopicName(StrBytes::from_static_str(TOPIC)))
        .with_num_partitions(partitions as i32)
        .with_replication_factor(replication_factor)
        .with_configs(configs.collect());
    let request = CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(1_500);
    loop {
        if let Ok(answer) = access.ask(access.any_broker(), &request).await
            && let Some(topic) = answer.topics.first()
        {
            match ErrorCode::from_code(topic.error_code) {
                ErrorCode::None | ErrorCode::TopicAlreadyExists => return,
                code => reactor::sim::trace_line(&format!("the topic was not created: {code}")),
            }
        }
        pause().await;
    }
}
