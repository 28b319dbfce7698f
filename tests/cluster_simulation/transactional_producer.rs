//! A transactional producer. It also commits an offset of a group in each transaction, and competes with its former self.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use engine::batch::BatchBuilder;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, GroupId, InitProducerIdRequest,
    TopicName, TransactionalId, TxnOffsetCommitRequest,
};
use kafka_protocol::protocol::{Request, StrBytes};
use net::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use reactor::Chance;
use types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use crate::access::{Access, Coordinated, Leaders, TOPIC, pause};
use crate::groups;
use crate::invariants::TRANSACTION_OFFSETS;

pub const PARTITIONS: usize = 2;
pub const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(20);
const ID: &str = "copier";
/// The group whose records the producer copies.
pub const GROUP: &str = "copied";

/// The outcome of each transaction, as it was reported to the producer. `None`: none yet.
pub type Outcomes = Rc<RefCell<BTreeMap<u64, Option<bool>>>>;

type Identity = (ProducerId, ProducerEpoch);

pub struct TransactionalProducer {
    access: Rc<Access>,
    /// The second protocol (KIP-890): the leaders add the partitions.
    has_own_epochs: bool,
    leaders: Leaders,
    identity: Option<Identity>,
    /// Identity of an earlier process with the same transactional id, which does not know yet that it was fenced.
    former: Option<Identity>,
    next_sequences: [i32; PARTITIONS],
    outcomes: Outcomes,
    /// The longest time for which a transaction stays open after its last write.
    linger_max: Option<Duration>,
}

/// The transaction is lost, and the producer needs a new identity.
struct Fenced;

impl TransactionalProducer {
    pub fn new(access: Rc<Access>, has_own_epochs: bool, outcomes: Outcomes) -> TransactionalProducer {
        TransactionalProducer {
            access,
            has_own_epochs,
            leaders: Leaders::default(),
            identity: None,
            former: None,
            next_sequences: [0; PARTITIONS],
            outcomes,
            linger_max: None,
        }
    }

    /// Keeps each transaction open for a random time.
    pub fn lingering(mut self, linger_max: Duration) -> TransactionalProducer {
        self.linger_max = Some(linger_max);
        self
    }

    /// Writes one transaction after the other, until the process is killed.
    pub async fn run(mut self) {
        for number in 0..u64::MAX {
            let is_committed = !reactor::random_u64().is_multiple_of(3);
            self.outcomes.borrow_mut().insert(number, None);
            if self.write(number, is_committed).await.is_ok() {
                self.outcomes.borrow_mut().insert(number, Some(is_committed));
                self.check_offset(number, is_committed).await;
            } else {
                reactor::sim::trace_line(&format!("transaction {number} is lost"));
                self.identity = None;
            }
            if reactor::random_u64().is_multiple_of(4) {
                self.former = self.identity.take();
            }
        }
    }

    /// Begins a transaction, and never ends it.
    pub async fn begin_and_leave(mut self) {
        self.identify().await;
        assert!(self.add_partitions().await.is_ok(), "no other producer runs");
    }

    /// Begins a transaction with an offset of the group, and returns the request that has added it.
    pub async fn begin_with_offset(mut self) -> TxnOffsetCommitRequest {
        self.identify().await;
        assert!(self.commit_offset(0).await.is_ok(), "no other producer runs");
        offset_request(self.identity.expect("an identity"), 0)
    }

    /// Adds a record of the first partition to the open transaction. Needs the second protocol.
    pub async fn put(&mut self, key: u8, value: Option<u8>) {
        let written = self
            .produce(0, Some(&[key]), value.as_ref().map(std::slice::from_ref))
            .await;
        assert!(written.is_ok(), "no other producer runs");
    }

    /// Commits the open transaction. With a number, the group gets [`offset_of`] it.
    pub async fn commit(&mut self, number: Option<u64>) {
        if let Some(number) = number {
            assert!(self.commit_offset(number).await.is_ok(), "no other producer runs");
        }
        assert!(self.end(true).await.is_ok(), "no other producer runs");
    }

    /// Aborts a transaction that would have given the group [`offset_of`] the number.
    pub async fn abort(&mut self, number: u64) {
        assert!(self.commit_offset(number).await.is_ok(), "no other producer runs");
        assert!(self.end(false).await.is_ok(), "no other producer runs");
    }

    async fn write(&mut self, number: u64, is_committed: bool) -> Result<(), Fenced> {
        if self.identity.is_none() {
            self.identify().await;
        }
        if !self.has_own_epochs {
            self.add_partitions().await?;
        }
        for partition in 0..PARTITIONS {
            self.produce(partition, None, Some(&number.to_be_bytes())).await?;
            if let Some(former) = self.former.take() {
                let end = self.end_request(former, true);
                let _refused = self.ask_once(self.end_version(), &end).await;
            }
        }
        self.commit_offset(number).await?;
        if groups::committed_offset(&self.access, GROUP, 0, false).await == Some(offset_of(number)) {
            let text = format!("the offset of transaction {number} is visible before its end");
            self.access.model.violate(TRANSACTION_OFFSETS, text);
        }
        if let Some(linger_max) = self.linger_max {
            reactor::sleep(Chance::new(reactor::random_u64()).duration_below(linger_max)).await;
        }
        self.end(is_committed).await
    }

    async fn ask_once<R: Request>(&self, version: i16, request: &R) -> Option<R::Response> {
        let of = Coordinated::TransactionalId(ID);
        self.access.ask_coordinator(of, version, request).await
    }

    /// Asks the coordinator until it has a result.
    async fn ask<R: Request, T>(
        &self,
        of: Coordinated,
        version: i16,
        request: &R,
        result: impl Fn(R::Response) -> (i16, T),
    ) -> Result<T, Fenced> {
        loop {
            let answer = self.access.ask_coordinator(of, version, request).await;
            let Some((code, result)) = answer.map(&result) else {
                continue;
            };
            match ErrorCode::from_code(code) {
                ErrorCode::None => return Ok(result),
                code if code.is_retriable() => pause().await,
                code => {
                    reactor::sim::trace_line(&format!("the coordinator refuses: {code}"));
                    return Err(Fenced);
                }
            }
        }
    }

    /// Gets a new identity, which aborts the open transaction of an earlier process.
    pub async fn identify(&mut self) {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(id()))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT.as_millis() as i32)
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        while self.identity.is_none() {
            let asked = self.ask(Coordinated::TransactionalId(ID), 4, &request, |answer| {
                let identity = (
                    ProducerId(answer.producer_id.0),
                    ProducerEpoch(answer.producer_epoch),
                );
                (answer.error_code, identity)
            });
            self.identity = asked.await.ok();
        }
        self.next_sequences = [0; PARTITIONS];
    }

    async fn add_partitions(&self) -> Result<(), Fenced> {
        let (producer, epoch) = self.identity.ok_or(Fenced)?;
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(TopicName(StrBytes::from_static_str(TOPIC)))
            .with_partitions((0..PARTITIONS as i32).collect());
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(id())
            .with_v3_and_below_producer_id(producer.0.into())
            .with_v3_and_below_producer_epoch(epoch.0)
            .with_v3_and_below_topics(vec![topic]);
        self.ask(Coordinated::TransactionalId(ID), 3, &request, |answer| {
            let topics = answer.results_by_topic_v3_and_below.iter();
            let mut codes = topics
                .flat_map(|topic| &topic.results_by_partition)
                .map(|result| result.partition_error_code);
            (codes.find(|code| *code != 0).unwrap_or(0), ())
        })
        .await
    }

    /// The group has read its records up to this transaction.
    async fn commit_offset(&self, number: u64) -> Result<(), Fenced> {
        let (producer, epoch) = self.identity.ok_or(Fenced)?;
        if !self.has_own_epochs {
            let request = AddOffsetsToTxnRequest::default()
                .with_transactional_id(id())
                .with_producer_id(producer.0.into())
                .with_producer_epoch(epoch.0)
                .with_group_id(group());
            self.ask(Coordinated::TransactionalId(ID), 3, &request, |answer| {
                (answer.error_code, ())
            })
            .await?;
        }
        let request = offset_request((producer, epoch), number);
        let version = if self.has_own_epochs { 5 } else { 3 };
        self.ask(Coordinated::Group(GROUP), version, &request, |answer| {
            let partition = answer.topics.first().and_then(|topic| topic.partitions.first());
            (partition.map_or(-1, |partition| partition.error_code), ())
        })
        .await
    }

    /// Checks that the group's offset, once stable, matches the outcome that the transaction's coordinator
    /// has decided.
    async fn check_offset(&self, number: u64, is_committed: bool) {
        let found = loop {
            match groups::committed_offset(&self.access, GROUP, 0, true).await {
                Some(found) => break found,
                None => pause().await,
            }
        };
        if (found == offset_of(number)) != is_committed {
            let text =
                format!("transaction {number}, committed: {is_committed}: the group's offset is {found}");
            self.access.model.violate(TRANSACTION_OFFSETS, text);
        }
    }

    fn end_version(&self) -> i16 {
        if self.has_own_epochs { 5 } else { 4 }
    }

    fn end_request(&self, (producer, epoch): Identity, is_committed: bool) -> EndTxnRequest {
        EndTxnRequest::default()
            .with_transactional_id(id())
            .with_producer_id(producer.0.into())
            .with_producer_epoch(epoch.0)
            .with_committed(is_committed)
    }

    async fn end(&mut self, is_committed: bool) -> Result<(), Fenced> {
        let request = self.end_request(self.identity.ok_or(Fenced)?, is_committed);
        let of = Coordinated::TransactionalId(ID);
        let ended = self.ask(of, self.end_version(), &request, |answer| {
            let identity = (
                ProducerId(answer.producer_id.0),
                ProducerEpoch(answer.producer_epoch),
            );
            (answer.error_code, identity)
        });
        let next = ended.await?;
        if self.has_own_epochs {
            self.identity = Some(next);
            self.next_sequences = [0; PARTITIONS];
        }
        Ok(())
    }

    async fn produce(
        &mut self,
        partition: usize,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<(), Fenced> {
        let (id, epoch) = self.identity.ok_or(Fenced)?;
        loop {
            let mut batch = BatchBuilder::new(Offset(0))
                .producer(id, epoch, Sequence(self.next_sequences[partition]))
                .transactional();
            batch.append(Timestamp(reactor::wall_ms()), key, value);
            let records = batch.build().expect("a batch of one record");
            match self.send(partition, records).await {
                Some(ErrorCode::None | ErrorCode::DuplicateSequenceNumber) => {
                    self.next_sequences[partition] += 1;
                    return Ok(());
                }
                Some(code) if !code.is_retriable() => {
                    reactor::sim::trace_line(&format!("partition {partition} refuses: {code}"));
                    return Err(Fenced);
                }
                _ => {}
            }
            pause().await;
            if let Some(leaders) = self.access.leaders(&self.leaders).await {
                self.leaders = leaders;
            }
        }
    }

    async fn send(&self, partition: usize, records: bytes::BytesMut) -> Option<ErrorCode> {
        let (leader, _) = self.leaders.of(partition)?;
        let topic = ProduceTopic {
            name: StrBytes::from_static_str(TOPIC),
            topic_id: self.leaders.topic_id,
            partitions: vec![ProducePartition {
                index: partition as i32,
                records: Some(records),
            }],
        };
        let request = ProduceRequest {
            transactional_id: Some(StrBytes::from_static_str(ID)),
            acks: -1,
            timeout_ms: 1_500,
            topics: vec![topic],
        };
        let client = self.access.client(leader).await.ok()?;
        let answer = async { client.send_produce(request).await.ok()??.answer().await.ok() };
        let answered = reactor::timeout(Duration::from_secs(2), answer)
            .await
            .ok()
            .flatten();
        let Some(answered) = answered else {
            self.access.forget(leader);
            return None;
        };
        let partition = answered.responses.first()?.partition_responses.first()?;
        Some(ErrorCode::from_code(partition.error_code))
    }
}

fn id() -> TransactionalId {
    TransactionalId(StrBytes::from_static_str(ID))
}

/// 0 would also be the offset of a group that has none.
pub fn offset_of(number: u64) -> i64 {
    number as i64 + 1
}

fn group() -> GroupId {
    GroupId(StrBytes::from_static_str(GROUP))
}

fn offset_request((producer, epoch): Identity, number: u64) -> TxnOffsetCommitRequest {
    let partition = TxnOffsetCommitRequestPartition::default().with_committed_offset(offset_of(number));
    let topic = TxnOffsetCommitRequestTopic::default()
        .with_name(TopicName(StrBytes::from_static_str(TOPIC)))
        .with_partitions(vec![partition]);
    TxnOffsetCommitRequest::default()
        .with_transactional_id(id())
        .with_group_id(group())
        .with_producer_id(producer.0.into())
        .with_producer_epoch(epoch.0)
        .with_topics(vec![topic])
}
