//! A short-lived application with its own topic, client id, producers and groups. It deletes its topic, and abandons what can expire.

use std::net::SocketAddr;

use client::text;
use engine::batch::BatchBuilder;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, ConsumerGroupHeartbeatRequest, DeleteGroupsRequest, EndTxnRequest,
    FetchRequest, FindCoordinatorRequest, GroupId, InitProducerIdRequest, InitProducerIdResponse,
    JoinGroupRequest, OffsetCommitRequest, ProduceRequest, ShareGroupHeartbeatRequest, SyncGroupRequest,
    TopicName, TransactionalId,
};
use kafka_protocol::protocol::{Request, StrBytes};
use net::client::{Client, ClientOptions};
use types::{Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use crate::access::{TOPIC, pause};
use crate::requests;

const TIMEOUT_MS: i32 = 10_000;
const ATTEMPTS_MAX: usize = 100;

pub struct Application {
    name: StrBytes,
    /// One for each broker.
    connections: Vec<Client>,
}

impl Application {
    pub async fn run(number: usize, brokers: &[SocketAddr]) {
        let name = text(&format!("application-{number:06}"));
        let mut connections = Vec::new();
        for address in brokers {
            let options = ClientOptions {
                client_id: name.clone(),
                ..ClientOptions::default()
            };
            connections.push(Client::connect(*address, options).await.expect("a connection"));
        }
        let application = Application { name, connections };
        application.prepare().await;
        application.write_and_read(None).await;
        application.transact().await;
        application.join_classic_group().await;
        application.join_consumer_group().await;
        application.visit_share_group().await;
        application
            .ask(6, &requests::deletion(&application.name), |answer| {
                answer.responses[0].error_code
            })
            .await;
    }

    /// Asks the brokers in turn, until the leader or the coordinator answers without an error.
    async fn ask<R: Request>(
        &self,
        version: i16,
        request: &R,
        error_code: fn(&R::Response) -> i16,
    ) -> R::Response {
        let mut codes = Vec::new();
        for _ in 0..ATTEMPTS_MAX {
            codes.clear();
            for connection in &self.connections {
                let answer = connection.call_at(version, request).await.expect("an answer");
                match error_code(&answer) {
                    0 => return answer,
                    code => codes.push(code),
                }
            }
            pause().await;
        }
        panic!(
            "{}: API {} fails with the error codes {codes:?}",
            self.name,
            R::KEY
        );
    }

    /// The application's own topic, and the topic that outlasts all applications.
    fn topics(&self) -> [TopicName; 2] {
        [self.name.clone(), text(TOPIC)].map(TopicName)
    }

    fn group(&self, kind: &str) -> GroupId {
        GroupId(text(&format!("{}-{kind}", self.name)))
    }

    /// Creates its topic. The first search for a coordinator creates an internal one.
    async fn prepare(&self) {
        let creation = requests::creation(&self.name, 2, -1).with_timeout_ms(TIMEOUT_MS);
        self.ask(7, &creation, |answer| answer.topics[0].error_code).await;
        for key_type in [0, 1] {
            let find = FindCoordinatorRequest::default()
                .with_key_type(key_type)
                .with_key(self.name.clone());
            self.ask(3, &find, |answer| answer.error_code).await;
        }
    }

    /// A new producer writes a record to each topic, and a consumer reads it.
    async fn write_and_read(&self, id: Option<TransactionalId>) -> InitProducerIdResponse {
        let init = InitProducerIdRequest::default()
            .with_transactional_id(id.clone())
            .with_transaction_timeout_ms(TIMEOUT_MS);
        let producer = self.ask(4, &init, |answer| answer.error_code).await;
        for topic in self.topics() {
            let mut batch = BatchBuilder::new(Offset(0)).producer(
                ProducerId(producer.producer_id.0),
                ProducerEpoch(producer.producer_epoch),
                Sequence(0),
            );
            if id.is_some() {
                self.add_to_transaction(&producer, topic.clone()).await;
                batch = batch.transactional();
            }
            batch.append(Timestamp(reactor::wall_ms()), None, Some(b"value"));
            let partition =
                PartitionProduceData::default().with_records(Some(batch.build().expect("a batch").freeze()));
            let data = TopicProduceData::default()
                .with_name(topic.clone())
                .with_partition_data(vec![partition]);
            let produce = ProduceRequest::default()
                .with_transactional_id(id.clone())
                .with_acks(-1)
                .with_timeout_ms(TIMEOUT_MS)
                .with_topic_data(vec![data]);
            let answer = self
                .ask(9, &produce, |answer| {
                    answer.responses[0].partition_responses[0].error_code
                })
                .await;
            self.fetch(topic, answer.responses[0].partition_responses[0].base_offset)
                .await;
        }
        producer
    }

    /// Reads committed records, so it waits in vain for those of an open transaction.
    async fn fetch(&self, topic: TopicName, offset: i64) {
        let partition = FetchPartition::default()
            .with_fetch_offset(offset)
            .with_partition_max_bytes(1 << 10);
        let topic = FetchTopic::default()
            .with_topic(topic)
            .with_partitions(vec![partition]);
        let fetch = FetchRequest::default()
            .with_isolation_level(1)
            .with_min_bytes(1)
            .with_max_wait_ms(10)
            .with_topics(vec![topic]);
        self.ask(12, &fetch, |answer| answer.responses[0].partitions[0].error_code)
            .await;
    }

    async fn add_to_transaction(&self, producer: &InitProducerIdResponse, topic: TopicName) {
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(topic)
            .with_partitions(vec![0]);
        let add = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(TransactionalId(self.name.clone()))
            .with_v3_and_below_producer_id(producer.producer_id)
            .with_v3_and_below_producer_epoch(producer.producer_epoch)
            .with_v3_and_below_topics(vec![topic]);
        self.ask(3, &add, |answer| {
            answer.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
        })
        .await;
    }

    async fn transact(&self) {
        let id = TransactionalId(self.name.clone());
        let producer = self.write_and_read(Some(id.clone())).await;
        let end = EndTxnRequest::default()
            .with_transactional_id(id)
            .with_producer_id(producer.producer_id)
            .with_producer_epoch(producer.producer_epoch)
            .with_committed(reactor::random_u64().is_multiple_of(2));
        self.ask(3, &end, |answer| answer.error_code).await;
    }

    async fn join_classic_group(&self) {
        let join = JoinGroupRequest::default()
            .with_group_id(self.group("classic"))
            .with_session_timeout_ms(TIMEOUT_MS)
            .with_rebalance_timeout_ms(TIMEOUT_MS)
            .with_protocol_type(text("simulated"))
            .with_protocols(vec![JoinGroupRequestProtocol::default().with_name(text("range"))]);
        let joined = self.ask(3, &join, |answer| answer.error_code).await;
        let sync = SyncGroupRequest::default()
            .with_group_id(join.group_id)
            .with_generation_id(joined.generation_id)
            .with_member_id(joined.member_id);
        self.ask(3, &sync, |answer| answer.error_code).await;
        self.commit(sync.group_id, sync.member_id, sync.generation_id)
            .await;
    }

    async fn join_consumer_group(&self) {
        let join = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(self.group("consumer"))
            .with_member_id(self.name.clone())
            .with_rebalance_timeout_ms(TIMEOUT_MS)
            .with_subscribed_topic_names(Some(self.topics().into()))
            .with_topic_partitions(Some(Vec::new()));
        let joined = self.ask(1, &join, |answer| answer.error_code).await;
        self.commit(join.group_id, join.member_id, joined.member_epoch)
            .await;
    }

    async fn commit(&self, group: GroupId, member: StrBytes, epoch: i32) {
        let topics = self.topics().map(|name| {
            OffsetCommitRequestTopic::default()
                .with_name(name)
                .with_partitions(vec![OffsetCommitRequestPartition::default()])
        });
        let commit = OffsetCommitRequest::default()
            .with_group_id(group)
            .with_member_id(member)
            .with_generation_id_or_member_epoch(epoch)
            .with_topics(topics.into());
        self.ask(9, &commit, |answer| answer.topics[0].partitions[0].error_code)
            .await;
    }

    /// A share group never expires, so the application deletes it.
    async fn visit_share_group(&self) {
        let join = ShareGroupHeartbeatRequest::default()
            .with_group_id(self.group("share"))
            .with_member_id(self.name.clone())
            .with_subscribed_topic_names(Some(self.topics().into()));
        self.ask(1, &join, |answer| answer.error_code).await;
        pause().await;
        self.ask(1, &join.with_member_epoch(-1), |answer| answer.error_code)
            .await;
        let deletion = DeleteGroupsRequest::default().with_groups_names(vec![self.group("share")]);
        self.ask(2, &deletion, |answer| answer.results[0].error_code)
            .await;
    }
}
