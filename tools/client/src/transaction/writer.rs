//! A producer's side of transactions, in the first version of the protocol, which every Kafka since 0.11 has.

use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, GroupId, InitProducerIdRequest,
    TopicName, TransactionalId, TxnOffsetCommitRequest,
};
use kafka_protocol::protocol::Request;
use types::{ErrorCode, ProducerEpoch, ProducerId, Sequence};

use crate::{AskError, Cluster, Numbering, Producer, Topic, refused, retry, text};

/// Later versions of these requests belong to KIP-890, or to brokers.
const VERSION_MAX: i16 = 3;
/// Kafka's default. The transaction of a killed process holds up consumers for so long.
const TIMEOUT_MS: i32 = 60_000;
/// A commit is one batch of `__consumer_offsets`. With at most 4 kB for each partition, it stays below a megabyte.
const COMMIT_PARTITIONS_MAX: usize = 200;

/// The owner of a transactional id. After an error, the caller aborts and gives it up.
pub struct TransactionWriter<'a> {
    cluster: &'a Cluster,
    id: TransactionalId,
    producer_id: i64,
    epoch: i16,
}

impl<'a> TransactionWriter<'a> {
    /// Fences the earlier owner, and returns when its transaction has ended.
    pub async fn take_over(cluster: &'a Cluster, id: &str) -> Result<TransactionWriter<'a>, AskError> {
        let writer = TransactionWriter {
            cluster,
            id: TransactionalId(text(id)),
            producer_id: -1,
            epoch: -1,
        };
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(writer.id.clone()))
            .with_transaction_timeout_ms(TIMEOUT_MS)
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        let answer = Box::pin(retry(cluster.timeout(), async || {
            let answer = writer.ask(&request).await?;
            writer.check(answer.error_code).map(|()| answer)
        }))
        .await?;
        Ok(TransactionWriter {
            producer_id: answer.producer_id.0,
            epoch: answer.producer_epoch,
            ..writer
        })
    }

    /// Earlier owners have had the same id, with lower epochs.
    pub fn producer_id(&self) -> ProducerId {
        ProducerId(self.producer_id)
    }

    /// Call this only once for a topic, because the sequence numbers continue across transactions.
    pub fn producer(&self, topic: Topic) -> Producer {
        let first = Numbering {
            id: self.producer_id(),
            epoch: ProducerEpoch(self.epoch),
            sequence: Sequence(0),
        };
        Producer::numbered(topic, first, Some(self.id.clone()))
    }

    /// Must precede the transaction's first batch for each of these partitions.
    pub async fn add_partitions(&self, topic: &str, partitions: Vec<i32>) -> Result<(), AskError> {
        let added = AddPartitionsToTxnTopic::default()
            .with_name(TopicName(text(topic)))
            .with_partitions(partitions);
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.id.clone())
            .with_v3_and_below_producer_id(self.producer_id.into())
            .with_v3_and_below_producer_epoch(self.epoch)
            .with_v3_and_below_topics(vec![added]);
        Box::pin(retry(self.cluster.timeout(), async || {
            let topics = self.ask(&request).await?.results_by_topic_v3_and_below;
            let results = topics.iter().flat_map(|topic| &topic.results_by_partition);
            let codes = results
                .map(|result| result.partition_error_code)
                .filter(|code| *code != 0);
            let cause = codes.min_by_key(|code| *code == ErrorCode::OperationNotAttempted.code());
            refused(format!("topic {topic}"), cause.unwrap_or(0), None)
        }))
        .await
    }

    /// Adds commits of a group without members to the transaction: the partition, the offset and the metadata of each.
    pub async fn add_commits(
        &self,
        group: &str,
        topic: &str,
        commits: &[(i32, i64, String)],
    ) -> Result<(), AskError> {
        let request = AddOffsetsToTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer_id.into())
            .with_producer_epoch(self.epoch)
            .with_group_id(GroupId(text(group)));
        Box::pin(retry(self.cluster.timeout(), async || {
            self.check(self.ask(&request).await?.error_code)
        }))
        .await?;
        for commits in commits.chunks(COMMIT_PARTITIONS_MAX) {
            let partitions = commits.iter().map(|(partition, offset, metadata)| {
                TxnOffsetCommitRequestPartition::default()
                    .with_partition_index(*partition)
                    .with_committed_offset(*offset)
                    .with_committed_metadata(Some(text(metadata)))
            });
            let committed = TxnOffsetCommitRequestTopic::default()
                .with_name(TopicName(text(topic)))
                .with_partitions(partitions.collect());
            let request = TxnOffsetCommitRequest::default()
                .with_transactional_id(self.id.clone())
                .with_producer_id(self.producer_id.into())
                .with_producer_epoch(self.epoch)
                .with_group_id(GroupId(text(group)))
                .with_topics(vec![committed]);
            Box::pin(retry(self.cluster.timeout(), async || {
                let answer = self
                    .ask_at(self.cluster.coordinator(group).await?, &request)
                    .await?;
                let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
                partitions.try_for_each(|partition| {
                    refused(
                        format!("group {group}, topic {topic}"),
                        partition.error_code,
                        None,
                    )
                })
            }))
            .await?;
        }
        Ok(())
    }

    /// A request without a response is not repeated. It could still arrive later, and commit a part of the next transaction.
    pub async fn commit(&self) -> Result<(), AskError> {
        let request = self.end().with_committed(true);
        Box::pin(retry(self.cluster.timeout(), async || {
            match self.ask(&request).await {
                Err(error) if error.leaves_outcome_open() => Err(AskError::OutcomeUnknown(Box::new(error))),
                answer => self.check(answer?.error_code),
            }
        }))
        .await
    }

    /// One short try. Otherwise the next owner or the timeout aborts the transaction.
    pub async fn abort(self) {
        let request = self.end();
        let _ = reactor::timeout(self.cluster.broker_timeout(), Box::pin(self.ask(&request))).await;
    }

    fn end(&self) -> EndTxnRequest {
        EndTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer_id.into())
            .with_producer_epoch(self.epoch)
    }

    async fn ask<R: Request>(&self, request: &R) -> Result<R::Response, AskError> {
        self.ask_at(
            self.cluster.transaction_coordinator(self.id.0.as_str()).await?,
            request,
        )
        .await
    }

    async fn ask_at<R: Request>(&self, broker: i32, request: &R) -> Result<R::Response, AskError> {
        let version = self.cluster.broker(broker).await?.version_of::<R>()?;
        self.cluster
            .ask_broker_at(broker, version.min(VERSION_MAX), request)
            .await
    }

    fn check(&self, code: i16) -> Result<(), AskError> {
        refused(format!("transactional id {}", self.id.0.as_str()), code, None)
    }
}
