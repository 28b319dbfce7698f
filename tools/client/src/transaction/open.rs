//! The open transactions, and the partitions in which they stop consumers of committed records.
//!
//! A broker opens a log to tell its last stable offset, but not to tell its end. So a look asks only about partitions that are
//! in use: those of open transactions, those that have grown since the earlier look, and those that were held back then.

use std::collections::{BTreeMap, BTreeSet};

use kafka_protocol::messages::{DescribeTransactionsRequest, ListTransactionsRequest};
use reactor::join_all;
use types::LeanSort;

use super::producers::producers_of;
use super::{ProducerState, Transaction};
use crate::glance::{by_leader, in_time};
use crate::{AskError, Cluster, OffsetSpec, Offsets, Topic, refused, text};

/// A guess: few round trips, and answers below a megabyte.
const TRANSACTIONS_PER_REQUEST: usize = 500;

#[derive(Debug)]
pub struct OpenTransactions {
    /// The transactions, in the order of their ids.
    pub transactions: Vec<Transaction>,
    /// The brokers whose transactions are missing.
    pub failures: Vec<(i32, AskError)>,
    /// In the order of topics and numbers.
    pub held: Vec<HeldPartition>,
    ends: Offsets,
}

/// A partition whose last stable offset is before its end.
#[derive(Debug, Clone)]
pub struct HeldPartition {
    pub topic: String,
    pub partition: i32,
    pub last_stable: i64,
    pub end: i64,
    /// The producer of the oldest open transaction. `None` if that has just ended, or the client may not read the topic.
    pub holder: Option<ProducerState>,
    /// No coordinator had the transaction, and it was open both before and after they were asked.
    pub is_hanging: bool,
}

impl OpenTransactions {
    /// The states of a transaction that has begun and is not complete, in Kafka's spelling.
    pub const STATES: [&str; 4] = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];

    fn held_at(&self, topic: &str, index: i32) -> Option<&HeldPartition> {
        let found = self
            .held
            .binary_search_by(|held| (&*held.topic, held.partition).cmp(&(topic, index)));
        found.ok().map(|at| &self.held[at])
    }
}

impl Cluster {
    /// One try, with little time for each broker. Only a second look can tell that a transaction hangs.
    #[reactor::boxed(?Send)]
    pub async fn open_transactions(
        &self,
        earlier: Option<&OpenTransactions>,
    ) -> Result<OpenTransactions, AskError> {
        let topics = self.topics(None).await?;
        let (mut transactions, failures) = self
            .glance_at_all(async |broker| open_at(self, broker).await)
            .await;
        transactions.lean_sort_by(|one, other| one.transactional_id.cmp(&other.transactional_id));
        let mut producers_by_partition: BTreeMap<_, BTreeSet<i64>> = BTreeMap::new();
        for transaction in &transactions {
            for key in &transaction.partitions {
                producers_by_partition
                    .entry(key)
                    .or_default()
                    .insert(transaction.producer_id);
            }
        }
        // The ends come first. Otherwise any record that arrives between the two questions would seem to be held back.
        let ends = self.known_offsets(&topics, |_, _| true, OffsetSpec::Latest).await;
        let is_in_use = |topic: &str, index| {
            let key = (topic.to_owned(), index);
            let was_active = |earlier: &OpenTransactions| {
                let has_grown = earlier
                    .ends
                    .get(&key)
                    .is_some_and(|end| Some(end) != ends.get(&key));
                has_grown || earlier.held_at(topic, index).is_some()
            };
            ends.contains_key(&key)
                && (producers_by_partition.contains_key(&key) || earlier.is_some_and(was_active))
        };
        let mut stable = self
            .known_offsets(&topics, is_in_use, OffsetSpec::LastStable)
            .await;
        stable.retain(|key, offset| ends.get(key).is_some_and(|end| *offset < *end));
        let mut holders = holders(self, &topics, &stable).await;
        let lacks_coordinator =
            |topic: &Topic| topic.name == "__transaction_state" && topic.leaderless().is_some();
        let is_complete = failures.is_empty() && !topics.iter().any(lacks_coordinator);
        let held = stable.into_iter().map(|(key, last_stable)| {
            let holder = holders.remove(&key);
            let before = earlier.and_then(|earlier| earlier.held_at(&key.0, key.1));
            let is_uncoordinated = |holder: &ProducerState| {
                let coordinated = producers_by_partition.get(&key);
                !coordinated.is_some_and(|producers| producers.contains(&holder.producer_id))
            };
            HeldPartition {
                is_hanging: is_complete
                    && before.is_some_and(|before| before.last_stable == last_stable)
                    && holder.as_ref().is_some_and(is_uncoordinated),
                end: ends.get(&key).copied().unwrap_or(last_stable),
                topic: key.0,
                partition: key.1,
                last_stable,
                holder,
            }
        });
        let held = held.collect();
        Ok(OpenTransactions {
            transactions,
            failures,
            held,
            ends,
        })
    }
}

async fn open_at(cluster: &Cluster, broker: i32) -> Result<Vec<Transaction>, AskError> {
    let request =
        ListTransactionsRequest::default().with_state_filters(OpenTransactions::STATES.map(text).to_vec());
    let listed = cluster.ask_broker(broker, &request).await?;
    refused(
        format!("transactions of broker {broker}"),
        listed.error_code,
        None,
    )?;
    let mut transactions = Vec::new();
    for listed in listed.transaction_states.chunks(TRANSACTIONS_PER_REQUEST) {
        let ids = listed.iter().map(|found| found.transactional_id.clone());
        let request = DescribeTransactionsRequest::default().with_transactional_ids(ids.collect());
        for found in cluster.ask_broker(broker, &request).await?.transaction_states {
            transactions.push(Transaction::from_answer(found, broker)?);
        }
    }
    // Some have ended between the two questions.
    transactions.retain(|found| OpenTransactions::STATES.contains(&&*found.state));
    Ok(transactions)
}

/// For each partition, the producer whose open transaction is the oldest and starts no later than this offset.
async fn holders(
    cluster: &Cluster,
    topics: &[Topic],
    stable: &Offsets,
) -> BTreeMap<(String, i32), ProducerState> {
    let led = by_leader(topics, |topic, index| {
        stable.contains_key(&(topic.to_owned(), index))
    });
    let asked = led
        .iter()
        .map(|topics| in_time(producers_of(cluster, topics, |_, _| true)));
    let mut producers: Vec<ProducerState> = join_all(asked).await.into_iter().flatten().flatten().collect();
    producers.lean_sort_by_key(|producer| producer.start_offset);
    let mut holders = BTreeMap::new();
    for producer in producers {
        let key = (producer.topic.clone(), producer.partition);
        if producer.start_offset.is_some() && producer.start_offset.as_ref() <= stable.get(&key) {
            holders.entry(key).or_insert(producer);
        }
    }
    holders
}
