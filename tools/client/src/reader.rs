//! Reads ranges of partitions from all their leaders at once, and follows leaders that change.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use engine::batch::BatchError;
use reactor::{Instant, join_all};

use super::batches::{FetchedBatch, for_each_batch};
use super::fetch::{FetchConfig, FetchedBatches, Isolation, Position, Wanted, fetch};
use super::{AskError, Cluster, Topic, TransactionOutcome, Tries};

/// A consumer without a group.
pub struct Reader {
    isolation: Isolation,
    config: FetchConfig,
    /// See [`Reader::waiting_for_transactions`].
    transaction_wait: Duration,
    topics: BTreeMap<String, Topic>,
    cursors: BTreeMap<(String, i32), Cursor>,
    /// Whether the next fetch should not wait at an idle leader, because another leader has more records.
    is_catching_up: bool,
    /// A failure of the last fetch. The next one reports it or pauses, so that the caller first handles the records that did arrive.
    trouble: Option<AskError>,
    /// Since the last successful fetch.
    tries: Option<Tries>,
}

struct Cursor {
    /// The offsets that are left.
    offsets: Range<i64>,
    /// Whether the leader has accepted the position.
    is_confirmed: bool,
    /// The last fetch brought nothing, although the partition has more. A broker sends a batch above the limits only for the first
    /// partition with records, so this partition goes first.
    is_starved: bool,
    /// Below this offset the reader fetches with `read_committed`, to get the list of aborted transactions.
    committed_until: i64,
    /// The last stable offset at which the reader met an open transaction, and the end of the wait for that transaction.
    awaited: Option<(i64, Instant)>,
}

impl Cursor {
    /// A position behind the range is fetched once: if the log is shorter, that is an error and not an empty result.
    fn is_done(&self) -> bool {
        self.offsets.start == self.offsets.end || (self.offsets.is_empty() && self.is_confirmed)
    }
}

impl Reader {
    /// The end of a range that waits for new records for ever.
    pub const ENDLESS: i64 = i64::MAX;

    pub fn new(isolation: Isolation, config: FetchConfig) -> Reader {
        Reader {
            isolation,
            config,
            transaction_wait: Duration::ZERO,
            topics: BTreeMap::new(),
            cursors: BTreeMap::new(),
            is_catching_up: true,
            trouble: None,
            tries: None,
        }
    }

    /// Lets a read that reports outcomes wait this long for each open transaction, before it shows the records as undecided.
    pub fn waiting_for_transactions(mut self, wait: Duration) -> Reader {
        self.transaction_wait = wait;
        self
    }

    pub fn add(&mut self, topic: &Topic, partition: i32, offsets: Range<i64>) {
        let name = &topic.name;
        self.topics.entry(name.clone()).or_insert_with(|| topic.clone());
        let cursor = Cursor {
            offsets,
            is_confirmed: false,
            is_starved: false,
            committed_until: 0,
            awaited: None,
        };
        self.cursors.insert((name.clone(), partition), cursor);
    }

    /// Whether all ranges have been read.
    pub fn is_done(&self) -> bool {
        self.cursors.values().all(Cursor::is_done)
    }

    /// The next offset of each topic and partition.
    pub fn positions(&self) -> impl Iterator<Item = (&(String, i32), i64)> {
        self.cursors
            .iter()
            .map(|(key, cursor)| (key, cursor.offsets.start))
    }

    /// Fetches once, and shows each batch. `visit` returns the offset to continue from, as [`FetchedBatch::for_each_record`] does.
    ///
    /// # Errors
    /// A batch is damaged, a failure is final, or temporary ones have lasted as long as a response may take.
    pub fn read(
        &mut self,
        cluster: &Cluster,
        mut visit: impl FnMut(&FetchedBatch<'_>) -> Result<i64, BatchError>,
    ) -> impl Future<Output = Result<(), AskError>> {
        self.fetch_once(cluster, move |reader, fetched| reader.take(fetched, &mut visit))
    }

    /// Like [`Reader::read`], with the outcome of each batch's transaction. It is always known below the last stable offset.
    pub fn read_with_outcomes(
        &mut self,
        cluster: &Cluster,
        mut visit: impl FnMut(&FetchedBatch<'_>, TransactionOutcome) -> Result<i64, BatchError>,
    ) -> impl Future<Output = Result<(), AskError>> {
        self.fetch_once(cluster, move |reader, fetched| {
            reader.take_with_outcomes(fetched, &mut visit)
        })
    }

    async fn fetch_once(
        &mut self,
        cluster: &Cluster,
        mut take: impl FnMut(&mut Reader, FetchedBatches) -> Result<(), AskError>,
    ) -> Result<(), AskError> {
        let tries = self.tries.get_or_insert_with(|| Tries::new(cluster.timeout()));
        if let Some(error) = self.trouble.take() {
            if !tries.pause(&error).await {
                return Err(error);
            }
            self.refresh(cluster).await?;
        }
        let answers = self.fetch_all(cluster).await;
        self.is_catching_up = false;
        for answer in answers {
            match answer {
                Ok(partitions) => partitions
                    .into_iter()
                    .try_for_each(|fetched| take(self, fetched))?,
                Err(error) => self.trouble = Some(error),
            }
        }
        if self.trouble.is_none() {
            self.tries = None;
        }
        Ok(())
    }

    async fn fetch_all(&self, cluster: &Cluster) -> Vec<Result<Vec<FetchedBatches>, AskError>> {
        let mut cursors: Vec<_> = self
            .cursors
            .iter()
            .filter(|(_, cursor)| !cursor.is_done())
            .collect();
        cursors.sort_by_key(|(_, cursor)| !cursor.is_starved);
        let mut by_leader: BTreeMap<(i32, Isolation), Vec<Wanted<'_>>> = BTreeMap::new();
        let mut answers = Vec::new();
        for ((topic, partition), cursor) in cursors {
            let (partition, offset) = (*partition, cursor.offsets.start);
            let isolation = match offset < cursor.committed_until {
                true => Isolation::ReadCommitted,
                false => self.isolation,
            };
            match self.topics[topic].leader(partition) {
                Ok(leader) => by_leader.entry((leader, isolation)).or_default().push(Wanted {
                    topic,
                    position: Position { partition, offset },
                    max_bytes: None,
                }),
                Err(error) => answers.push(Err(error)),
            }
        }
        let mut config = self.config;
        // all answers are in memory together
        config.max_bytes /= by_leader.len().max(1) as i32;
        if self.is_catching_up {
            config.max_wait = Duration::ZERO;
        }
        let asked = by_leader
            .iter()
            .map(|((leader, isolation), wanted)| fetch(cluster, *leader, wanted, config, *isolation));
        answers.extend(join_all(asked).await);
        answers
    }

    /// Stops before a transaction that has ended, but whose marker lies beyond this fetch. The next fetch asks the leader for its outcome.
    /// It also stops before an open transaction until the wait for it is over. The next fetch then waits at the leader for its end.
    fn take_with_outcomes(
        &mut self,
        mut fetched: FetchedBatches,
        mut visit: impl FnMut(&FetchedBatch<'_>, TransactionOutcome) -> Result<i64, BatchError>,
    ) -> Result<(), AskError> {
        // `take` reports a damaged batch, after it has shown the batches before it.
        let transaction_outcomes = fetched.transaction_outcomes().unwrap_or_default().into_iter();
        let transaction_outcomes =
            Vec::from_iter(transaction_outcomes.map(|(batch, outcome)| (batch.base_offset().0, outcome)));
        if self.isolation == Isolation::ReadUncommitted {
            fetched.aborted.clear();
        }
        let (key, stable) = (
            (fetched.topic.clone(), fetched.partition),
            fetched.last_stable_offset,
        );
        let lacks_aborts = fetched.isolation == Isolation::ReadUncommitted;
        let now = reactor::now();
        let deadline = match self.cursors.get(&key).and_then(|cursor| cursor.awaited) {
            Some((offset, deadline)) if offset == stable => deadline,
            _ => now + self.transaction_wait,
        };
        let mut has_stopped = false;
        self.take(fetched, |batch| {
            let outcome = match transaction_outcomes
                .binary_search_by_key(&batch.batch.base_offset().0, |(base, _)| *base)
            {
                Ok(at) => transaction_outcomes[at].1,
                Err(_) if batch.batch.attributes().is_transactional() => TransactionOutcome::Unknown,
                Err(_) => TransactionOutcome::Plain,
            };
            has_stopped = lacks_aborts
                && matches!(outcome, TransactionOutcome::Open | TransactionOutcome::Unknown)
                && (batch.wanted.start < stable || now < deadline);
            match has_stopped {
                true => Ok(batch.wanted.start),
                false => visit(batch, outcome),
            }
        })?;
        match self.cursors.get_mut(&key) {
            Some(cursor) if has_stopped && cursor.offsets.start >= stable => {
                cursor.awaited = Some((stable, deadline));
                cursor.committed_until = cursor.offsets.start + 1;
            }
            Some(cursor) if has_stopped || !lacks_aborts => {
                cursor.committed_until = stable;
                self.is_catching_up |= has_stopped;
            }
            _ => {}
        }
        Ok(())
    }

    fn take(
        &mut self,
        fetched: FetchedBatches,
        visit: impl FnMut(&FetchedBatch<'_>) -> Result<i64, BatchError>,
    ) -> Result<(), AskError> {
        if let Err(error) = fetched.outcome {
            self.trouble = Some(error);
            return Ok(());
        }
        let Some(cursor) = self.cursors.get_mut(&(fetched.topic.clone(), fetched.partition)) else {
            return Ok(());
        };
        let before = cursor.offsets.start;
        for_each_batch(&fetched, &mut cursor.offsets, visit).map_err(|source| AskError::Records {
            what: format!("{}-{}", fetched.topic, fetched.partition),
            source,
        })?;
        let has_more = cursor.offsets.start < fetched.end.min(cursor.offsets.end);
        let has_moved = cursor.offsets.start > before;
        cursor.is_confirmed = true;
        cursor.is_starved = has_more && !has_moved;
        self.is_catching_up |= has_more && has_moved;
        Ok(())
    }

    async fn refresh(&mut self, cluster: &Cluster) -> Result<(), AskError> {
        for known in self.topics.values_mut() {
            match cluster.topic(&known.name).await {
                Ok(topic) if topic.id == known.id => *known = topic,
                // created again: the positions mean nothing in the new topic
                Ok(topic) => return Err(AskError::NoTopic { topic: topic.name }),
                // a broker that has just started may not know the topic yet
                Err(AskError::NoTopic { .. }) => {}
                Err(error) if error.is_retriable() => break,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
