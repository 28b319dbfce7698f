//! A transaction hangs if it is open in a partition, and no coordinator will end it there. Consumers of committed records
//! stop at its first offset.

use std::collections::BTreeSet;
use std::time::Duration;

use kafka_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use kafka_protocol::messages::{ListTransactionsRequest, ProducerId, TopicName, WriteTxnMarkersRequest};
use types::{ErrorCode, LeanCollect};

use super::{ProducerState, Transaction};
use crate::{AskError, Cluster, refused, retry, text};

impl Cluster {
    /// Hanging transactions whose last record is at least `age_min` old, in the partitions that [`Cluster::producers`] takes.
    #[reactor::boxed(?Send)]
    pub async fn hanging_transactions(
        &self,
        topic: Option<&str>,
        partitions: Option<&[i32]>,
        age_min: Duration,
    ) -> Result<Vec<ProducerState>, AskError> {
        let mut open = self.producers(topic, partitions).await?;
        let now_ms = reactor::wall_ms();
        open.retain(|producer| {
            let age_ms = u64::try_from(now_ms.saturating_sub(producer.last_timestamp_ms)).unwrap_or(0);
            producer.start_offset.is_some() && Duration::from_millis(age_ms) >= age_min
        });
        let coordinated = self.coordinated_transactions(&open).await?;
        open.retain(|producer| !coordinated.iter().any(|transaction| transaction.covers(producer)));
        if !open.is_empty() {
            // A transaction that ended between the two questions is unknown to its coordinator, too.
            let later = self.producers(topic, partitions).await?;
            open.retain(|producer| later.iter().any(|later| later.has_transaction_of(producer)));
        }
        Ok(open)
    }

    /// The transactions that the coordinators have for these producers, as far as the client may see them.
    #[reactor::boxed(?Send)]
    pub async fn coordinated_transactions(
        &self,
        producers: &[ProducerState],
    ) -> Result<Vec<Transaction>, AskError> {
        let ids: BTreeSet<i64> = producers
            .iter()
            .map(|producer| producer.producer_id)
            .lean_collect();
        if ids.is_empty() {
            return Ok(Vec::new()); // an empty filter would select all
        }
        let request = ListTransactionsRequest::default()
            .with_producer_id_filters(ids.into_iter().map(ProducerId).collect());
        let mut transactions = Vec::new();
        for listed in retry(self.timeout(), async || self.transactions_now(&request).await).await? {
            match self.transaction(&listed.transactional_id).await {
                Ok(transaction) => transactions.push(transaction),
                // It has expired meanwhile.
                Err(error) if error.code() == Some(ErrorCode::TransactionalIdNotFound) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(transactions)
    }

    /// Aborts the producer's open transaction in this one partition, without its coordinator. Returns false if that
    /// transaction had ended before.
    #[reactor::boxed(?Send)]
    pub async fn abort_in_partition(&self, producer: &ProducerState) -> Result<bool, AskError> {
        let (name, index) = (&*producer.topic, producer.partition);
        let topic = WritableTxnMarkerTopic::default()
            .with_name(TopicName(text(name)))
            .with_partition_indexes(vec![index]);
        let marker = WritableTxnMarker::default()
            .with_producer_id(ProducerId(producer.producer_id))
            .with_producer_epoch(producer.producer_epoch as i16)
            // No coordinator has an epoch below 0, so this marker fences none.
            .with_coordinator_epoch(producer.coordinator_epoch.max(0))
            .with_transaction_result(false)
            .with_topics(vec![topic]);
        let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
        let mut is_sent = false;
        retry(self.timeout(), async || {
            // A marker names no offset. A late or repeated one would abort the producer's next transaction.
            let producers = self.producers(Some(name), Some(&[index])).await?;
            if !producers.iter().any(|now| now.has_transaction_of(producer)) {
                return Ok(is_sent);
            }
            let leader = self.topic(name).await?.partition(index)?.leader;
            is_sent = true;
            let answer = self.ask_broker(leader, &request).await?;
            let topics = answer.markers.iter().flat_map(|marker| &marker.topics);
            let result = topics.flat_map(|topic| &topic.partitions).next();
            let result = result.ok_or_else(|| AskError::Incomplete {
                what: "WriteTxnMarkers",
                lacks: format!("{name}-{index}"),
            })?;
            refused(format!("abort in {name}-{index}"), result.error_code, None)?;
            Ok(true)
        })
        .await
    }
}

impl Transaction {
    /// Whether the coordinator will end the producer's open transaction in its partition.
    pub fn covers(&self, producer: &ProducerState) -> bool {
        let is_partition =
            |(topic, index): &(String, i32)| *topic == producer.topic && *index == producer.partition;
        self.producer_id == producer.producer_id && self.partitions.iter().any(is_partition)
    }
}

impl ProducerState {
    fn has_transaction_of(&self, other: &ProducerState) -> bool {
        (self.start_offset, self.partition, &self.topic)
            == (other.start_offset, other.partition, &other.topic)
    }
}
