//! `ringlog bench transactions`: small transactions, one after the other. Latency: of the commit, from its request to its
//! answer.

use std::cell::Cell;
use std::time::Duration;

use clap::Args;
use cli::CliError;
use client::{AskError, Cluster, Topic, refused, retry, text};
use engine::batch::BatchBuilder;
use kafka_protocol::messages::{EndTxnRequest, InitProducerIdRequest, TransactionalId};
use net::client::{Client, ClientError, ClientOptions};
use net::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use reactor::join_all;
use types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use super::flags::{self, Common};
use super::progress::Shown;
use super::properties::client_config;
use super::run::Run;
use super::setup::connected;

const TRANSACTION_TIMEOUT_MS: i32 = 60_000;
const DEFAULT_LENGTH: Duration = Duration::from_secs(10);

/// Each connection is a producer of its own. It needs a cluster with the second version of the protocol (KIP-890).
#[derive(Debug, Args)]
pub struct Transactions {
    #[command(flatten)]
    common: Common,
}

struct Producer {
    transactional_id: TransactionalId,
    coordinator: Client,
    /// The partition that gets the records.
    partition: i32,
    leader: Client,
    id: ProducerId,
    epoch: ProducerEpoch,
}

impl Transactions {
    pub fn run(self) -> Result<(), CliError> {
        let config = client_config(&self.common.target, |_| Ok(()))?;
        connected(config, async |cluster| self.measure(&cluster).await)
    }

    async fn measure(&self, cluster: &Cluster) -> Result<(), CliError> {
        let topic = self.common.topic(cluster).await?;
        let mut producers = Vec::new();
        for number in 0..self.common.connections {
            producers.push(self.producer(cluster, &topic, number).await?);
        }
        let (common, run) = (&self.common, Run::new(cluster.timeout(), 0));
        let described = common.to_json(cluster, &topic).await;
        let settings = flags::settings("transactions", cluster.bootstrap(), "commit");
        let settings = flags::merged([settings, described]);
        let progress = common.progress(Shown::Requests, common.records)?;
        run.begin(
            reactor::now(),
            common.warmup,
            common.seconds.or(Some(DEFAULT_LENGTH)),
        );
        let left = Cell::new(common.records.unwrap_or(u64::MAX));
        let loops = producers.into_iter().map(async |mut producer| {
            while !run.is_over() && left.get() > 0 {
                left.set(left.get() - 1);
                match reactor::timeout(run.timeout, producer.transaction(&topic)).await {
                    Ok(Ok((committing, committed))) => {
                        run.tally.borrow_mut().completed(committing, committed, 1, 0)
                    }
                    failed => {
                        let error = failed.ok().and_then(Result::err);
                        let why = error.map_or("a transaction has timed out".to_owned(), |error| {
                            error.to_string()
                        });
                        run.tally.borrow_mut().failed(1, || why.clone());
                        run.lasted_until(reactor::now());
                        run.fail(why);
                    }
                }
            }
        });
        run.supervise_requests(&progress, common.watch_pid, join_all(loops))
            .await;
        common.report(&run, progress, &run.figures_of(&run.tally), settings)
    }

    async fn producer(&self, cluster: &Cluster, topic: &Topic, number: u32) -> Result<Producer, CliError> {
        let id = text(&format!("ringlog-bench-{:016x}-{number}", reactor::random_u64()));
        let options = ClientOptions {
            timeout: cluster.timeout(),
            ..ClientOptions::default()
        };
        let coordinator = cluster.transaction_coordinator(&id).await?;
        let coordinator = cluster.endpoint(coordinator).await?;
        let coordinator = coordinator.client(options.clone()).await;
        let coordinator = coordinator.map_err(AskError::from)?;
        let partition = topic
            .partitions
            .get(number as usize % topic.partitions.len().max(1));
        let (partition, leader) = partition.map_or((0, -1), |partition| (partition.index, partition.leader));
        let leader = cluster.endpoint(leader).await?;
        let transactional_id = TransactionalId(id);
        let init = InitProducerIdRequest::default()
            .with_transactional_id(Some(transactional_id.clone()))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT_MS)
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        let answer = retry(cluster.timeout(), async || {
            let answer = coordinator.call(&init).await?;
            refused("InitProducerId".to_owned(), answer.error_code, None)?;
            Ok(answer)
        });
        let answer = answer.await?;
        Ok(Producer {
            transactional_id,
            partition,
            leader: leader.client(options).await.map_err(AskError::from)?,
            coordinator,
            id: ProducerId(answer.producer_id.0),
            epoch: ProducerEpoch(answer.producer_epoch),
        })
    }
}

impl Producer {
    /// One record, and the commit. Returns when the commit began and ended.
    async fn transaction(&mut self, topic: &Topic) -> Result<(reactor::Instant, reactor::Instant), CliError> {
        let mut batch = BatchBuilder::new(Offset(0))
            .producer(self.id, self.epoch, Sequence(0))
            .transactional();
        batch.append(Timestamp(reactor::wall_ms()), None, Some(&[7; 100]));
        let records = batch
            .build()
            .map_err(|error| CliError::Usage(error.to_string()))?;
        until_accepted("Produce", async || {
            let partition = ProducePartition {
                index: self.partition,
                records: Some(records.clone()),
            };
            let produce = ProduceRequest {
                transactional_id: Some(self.transactional_id.0.clone()),
                acks: -1,
                timeout_ms: TRANSACTION_TIMEOUT_MS,
                topics: vec![ProduceTopic {
                    name: text(&topic.name),
                    topic_id: topic.id,
                    partitions: vec![partition],
                }],
            };
            let Some(pending) = self.leader.send_produce(produce).await? else {
                return Ok((ErrorCode::None.code(), ()));
            };
            let answer = pending.answer().await?;
            let topics = answer.responses.iter();
            let code = topics
                .flat_map(|topic| &topic.partition_responses)
                .next()
                .map_or(ErrorCode::UnknownServerError.code(), |found| found.error_code);
            Ok((code, ()))
        })
        .await?;
        let committing = reactor::now();
        let commit = EndTxnRequest::default()
            .with_transactional_id(self.transactional_id.clone())
            .with_producer_id(self.id.0.into())
            .with_producer_epoch(self.epoch.0)
            .with_committed(true);
        let answer = until_accepted("EndTxn", async || {
            let answer = self.coordinator.call(&commit).await?;
            Ok((answer.error_code, answer))
        });
        let answer = answer.await?;
        let committed = reactor::now();
        self.id = ProducerId(answer.producer_id.0);
        self.epoch = ProducerEpoch(answer.producer_epoch);
        Ok((committing, committed))
    }
}

/// While the transaction before ends, producers ask again.
async fn until_accepted<T>(
    name: &str,
    ask: impl AsyncFn() -> Result<(i16, T), ClientError>,
) -> Result<T, CliError> {
    loop {
        let (code, answer) = ask().await.map_err(AskError::from)?;
        if code != ErrorCode::ConcurrentTransactions.code() {
            refused(name.to_owned(), code, None)?;
            return Ok(answer);
        }
        reactor::sleep(Duration::from_millis(1)).await;
    }
}
