//! Transactions as their coordinators know them.

use std::time::Duration;

use kafka_protocol::messages::describe_transactions_response::TransactionState;
use kafka_protocol::messages::{
    DescribeTransactionsRequest, InitProducerIdRequest, ListTransactionsRequest, TransactionalId,
};
use types::LeanSort;

use crate::{AskError, Cluster, refused, retry, text};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedTransaction {
    pub transactional_id: String,
    pub coordinator: i32,
    pub producer_id: i64,
    /// In Kafka's spelling.
    pub state: String,
}

/// The running or the last transaction of a transactional id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    pub transactional_id: String,
    pub coordinator: i32,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub state: String,
    pub timeout_ms: i32,
    pub start_ms: Option<i64>,
    /// The partitions in which the coordinator has yet to end the transaction.
    pub partitions: Vec<(String, i32)>,
}

impl Transaction {
    pub(super) fn from_answer(found: TransactionState, coordinator: i32) -> Result<Transaction, AskError> {
        let id = found.transactional_id.to_string();
        refused(format!("transactional id {id}"), found.error_code, None)?;
        let mut partitions = Vec::new();
        for topic in &found.topics {
            partitions.extend(
                topic
                    .partitions
                    .iter()
                    .map(|index| (topic.topic.to_string(), *index)),
            );
        }
        partitions.sort();
        Ok(Transaction {
            transactional_id: id,
            coordinator,
            producer_id: found.producer_id.0,
            producer_epoch: found.producer_epoch,
            state: found.transaction_state.to_string(),
            timeout_ms: found.transaction_timeout_ms,
            start_ms: Some(found.transaction_start_time_ms).filter(|start| *start >= 0),
            partitions,
        })
    }

    /// Whether the transaction has begun, and is neither committed nor aborted.
    pub fn is_ongoing(&self) -> bool {
        self.state == "Ongoing"
    }
}

impl Cluster {
    /// Transactions in the order of their ids. Without `states`, those in any state.
    #[reactor::boxed(?Send)]
    pub async fn transactions(
        &self,
        states: &[String],
        age_min: Option<Duration>,
    ) -> Result<Vec<ListedTransaction>, AskError> {
        let age_ms = |age: Duration| age.as_millis().try_into().unwrap_or(i64::MAX);
        let request = ListTransactionsRequest::default()
            .with_state_filters(states.iter().map(|state| text(state)).collect())
            .with_duration_filter(age_min.map_or(-1, age_ms));
        retry(self.timeout(), async || self.transactions_now(&request).await).await
    }

    /// Fails while a coordinator is missing: its transactions would seem not to exist.
    pub(super) async fn transactions_now(
        &self,
        request: &ListTransactionsRequest,
    ) -> Result<Vec<ListedTransaction>, AskError> {
        let states = match self.topic("__transaction_state").await {
            Ok(topic) => Some(topic),
            Err(AskError::NoTopic { .. }) => None,
            Err(error) if error.is_forbidden() => None,
            Err(error) => return Err(error),
        };
        if let Some(topic) = states
            && let Some(partition) = topic.leaderless()
        {
            return Err(AskError::NoLeader {
                topic: topic.name,
                partition,
            });
        }
        let mut transactions = Vec::new();
        for (broker, answer) in self.ask_all(request).await? {
            refused(
                format!("transactions of broker {broker}"),
                answer.error_code,
                None,
            )?;
            transactions.extend(
                answer
                    .transaction_states
                    .into_iter()
                    .map(|found| ListedTransaction {
                        transactional_id: found.transactional_id.to_string(),
                        coordinator: broker,
                        producer_id: found.producer_id.0,
                        state: found.transaction_state.to_string(),
                    }),
            );
        }
        transactions.lean_sort_by(|a, b| a.transactional_id.cmp(&b.transactional_id));
        Ok(transactions)
    }

    #[reactor::boxed(?Send)]
    pub async fn transaction(&self, id: &str) -> Result<Transaction, AskError> {
        let request =
            DescribeTransactionsRequest::default().with_transactional_ids(vec![TransactionalId(text(id))]);
        retry(self.timeout(), async || {
            let coordinator = self.transaction_coordinator(id).await?;
            let answer = self.ask_broker(coordinator, &request).await?;
            let found = answer.transaction_states.into_iter().next();
            let found = found.ok_or_else(|| AskError::Incomplete {
                what: "DescribeTransactions",
                lacks: id.to_owned(),
            })?;
            Transaction::from_answer(found, coordinator)
        })
        .await
    }

    /// Takes the transactional id from its producer, as a successor would. Returns when the coordinator has ended the open
    /// transaction in all its partitions.
    #[reactor::boxed(?Send)]
    pub async fn fence_producer(&self, transaction: &Transaction) -> Result<(), AskError> {
        let id = &transaction.transactional_id;
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(TransactionalId(text(id))))
            .with_transaction_timeout_ms(transaction.timeout_ms);
        retry(self.timeout(), async || {
            let coordinator = self.transaction_coordinator(id).await?;
            let answer = self.ask_broker(coordinator, &request).await?;
            refused(format!("transactional id {id}"), answer.error_code, None)
        })
        .await
    }
}
