//! Appends a producer's records on the shard of their partition, and waits until they may be acknowledged.

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use bytes::BytesMut;
use engine::batch::{Batch, BatchInfo, BatchProducer};
use engine::journal::Backlog;
use engine::log::Appended;
use engine::planted::{self, Bug};
use futures_util::future::poll_immediate;
use net::connection::ConnectionId;
use node::RegistryHandle;
use shard::Shard;
use shard::coordinators::confirmation::{self, Claim};
use shard::partition::append_checks::{check_replicas, is_cut_off};
use shard::partition::{AppendTicket, Origin, Partition, ProduceError, Rejection};
use types::{Offset, TopicIdPartition};

pub const ACKS_NONE: i16 = 0;
pub const ACKS_ALL: i16 = -1;

/// Records that wait for followers check so often whether this broker is cut off. A guess.
const CUT_OFF_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The records for one partition.
pub struct Work {
    pub records: BytesMut,
    pub acks: i16,
    /// How long acks=all may wait for the followers.
    pub timeout: Duration,
    /// The transaction to which the records belong.
    pub claim: Option<Claim>,
    /// `None` for a broker. Its dead letters and audit events need no schema id, as if it led the partition itself.
    pub client: Option<ConnectionId>,
}

/// Records that are in the log, and not acknowledged yet.
pub struct Pending {
    partition: Rc<Partition>,
    appended: Appended,
    backlog: Cell<Backlog>,
    acks: i16,
    timeout: Duration,
}

/// Runs on the partition's shard. Appends at once, or in order after the waits that the records need, then waits for the disk.
pub async fn append(shard: Rc<Shard>, key: TopicIdPartition, work: Work) -> Result<Appended, Rejection> {
    let pending = match ready_partition(&shard, &key, &work) {
        Some(partition) => append_now(&shard, &partition, work)?,
        // boxed to keep the usual future small: a request can have hundreds of partitions
        None => Box::pin(open_and_append(&shard, key, work)).await?,
    };
    let acknowledged = pending.acknowledged(&shard).await;
    acknowledged.map_err(|error| pending.rejection(error))
}

/// The partition, if this shard has it open, and the records wait neither for its disk, nor for the schema registry or a coordinator.
pub fn ready_partition(shard: &Shard, key: &TopicIdPartition, work: &Work) -> Option<Rc<Partition>> {
    let is_plain = matches!(transactional_producer(&work.records), Ok(None));
    shard
        .partition_now(key)
        .filter(|partition| is_plain && !partition.checks_schema_ids() && partition.log.admits_at_once())
}

/// Appends to the result of [`ready_partition`].
pub fn append_now(shard: &Shard, partition: &Rc<Partition>, work: Work) -> Result<Pending, Rejection> {
    let reject = |error| Rejection::new(error, partition);
    check(shard, partition, &work).map_err(reject)?;
    let backlog = partition.log.backlog(work.records.len());
    store(shard, partition, work, None, backlog).map_err(reject)
}

/// Rejects the records for every cause that [`Pending::acknowledged`] would find and that exists already. Otherwise each retry of the
/// producer would be stored. No wait may lie between this check and the append.
#[inline]
fn check(shard: &Shard, partition: &Partition, work: &Work) -> Result<(), ProduceError> {
    match work.acks {
        ACKS_ALL => check_replicas(shard, partition)?,
        _ if shard.node.session.is_live(reactor::now()) => {}
        // The producer never retries, so a rejection loses its records. That only pays if it then finds another leader.
        ACKS_NONE if !is_cut_off(shard, partition) => {}
        _ => return Err(ProduceError::Deposed),
    }
    if shard.node.log_dirs.get(partition.dir()).is_full() {
        return Err(ProduceError::NoRoom);
    }
    if work.records.is_empty() {
        return Err(ProduceError::NoRecords);
    }
    Ok(())
}

#[inline]
fn store(
    shard: &Shard,
    partition: &Rc<Partition>,
    work: Work,
    validated: Option<&BatchInfo>,
    backlog: Backlog,
) -> Result<Pending, ProduceError> {
    let appended = partition
        .append_validated(work.records, validated, Origin::Client)
        .inspect_err(|_| shard.disk_failed(partition))?;
    if work.acks != ACKS_ALL {
        partition.note_leader_acks(appended.commit_offset());
    }
    Ok(Pending {
        partition: partition.clone(),
        appended,
        backlog: Cell::new(backlog),
        acks: work.acks,
        timeout: work.timeout,
    })
}

async fn open_and_append(shard: &Rc<Shard>, key: TopicIdPartition, work: Work) -> Result<Pending, Rejection> {
    let partition = shard.partition(&key).await.map_err(Rejection::unavailable)?;
    let appended = append_after_waits(shard, &partition, work).await;
    appended.map_err(|error| Rejection::new(error, &partition))
}

async fn append_after_waits(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
    mut work: Work,
) -> Result<Pending, ProduceError> {
    check(shard, partition, &work)?;
    // The wait for the disk comes first, because a transaction's confirmation holds only until the next await.
    let mut admitted = None;
    if !partition.log.admits_at_once() {
        let (connection, began) = (work.client.map_or(u64::MAX, |client| client.0), reactor::now());
        admitted = Some(partition.log.admitted(connection, work.records.len()).await);
        work.timeout = work
            .timeout
            .saturating_sub(reactor::now().saturating_since(began));
    }
    let producer = transactional_producer(&work.records)?;
    let (validated, _turn) = {
        let mut verified = pin!(verify(shard, partition, &work, producer.as_ref()));
        match poll_immediate(&mut verified).await {
            Some(verified) => verified?,
            None => {
                admitted = None; // other producers must not wait for this one's coordinator
                verified.await?
            }
        }
    };
    if let Err(error) = check(shard, partition, &work) {
        if let Some(producer) = &producer {
            partition.note_rejected(producer); // its next batch waits behind this one, and must not overtake the retry
        }
        return Err(error);
    }
    let backlog = admitted.unwrap_or_else(|| partition.log.backlog(work.records.len()));
    store(shard, partition, work, validated.as_ref(), backlog)
}

/// Checks the schema ids and the transaction of the records, where these apply. Keep the ticket until the append.
async fn verify(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
    work: &Work,
    producer: Option<&BatchProducer>,
) -> Result<(Option<BatchInfo>, Option<AppendTicket>), ProduceError> {
    let records = &work.records;
    let validated = match work.client {
        Some(client) if partition.checks_schema_ids() => {
            partition.check_writable(records)?;
            Some(check_schema_ids(shard, partition, records, client).await?)
        }
        Some(_) | None => None,
    };
    let Some(producer) = producer else {
        return Ok((validated, None));
    };
    let claim = work.claim.as_ref().ok_or(ProduceError::NoTransactionalId)?;
    partition.check_writable(records)?;
    let confirmed = confirmation::confirm(shard, partition, claim, producer).await;
    Ok((validated, confirmed.map_err(ProduceError::Transaction)?))
}

impl Pending {
    /// Waits as long as the producer's `acks` demand.
    pub async fn acknowledged(&self, shard: &Shard) -> Result<Appended, ProduceError> {
        let (partition, end) = (&self.partition, self.appended.commit_offset());
        if self.acks == ACKS_NONE {
            partition.commit_unawaited(self.backlog.take());
        } else {
            let began = reactor::now();
            let committed = partition.commit(end).await;
            drop(self.backlog.take());
            if committed.is_err() && !partition.leads() {
                return Err(ProduceError::Deposed); // the records were truncated, which is no disk failure
            }
            committed.inspect_err(|_| shard.disk_failed(partition))?;
            let now = reactor::now();
            let took = now.saturating_since(began);
            shard.metrics.sync_latency.borrow_mut().observe(took);
            if self.acks == ACKS_ALL {
                let timeout = self.timeout.saturating_sub(took);
                // boxed to keep futures that only wait for the disk small: a request can have hundreds of
                // partitions
                if !is_replicated(partition, end) {
                    Box::pin(replicate(shard, partition, end, timeout)).await?;
                }
                partition
                    .check_in_sync()
                    .map_err(ProduceError::NotEnoughReplicasAfterAppend)?;
            } else if !shard.node.session.is_live(now) {
                // Checked again after the disk write: another leader may have been elected while this process was
                // suspended.
                return Err(ProduceError::Deposed);
            }
        }
        Ok(self.appended)
    }

    /// Completes an error of [`Pending::acknowledged`] for the producer.
    pub fn rejection(&self, error: ProduceError) -> Rejection {
        Rejection::new(error, &self.partition)
    }
}

/// The producer of a transactional batch.
fn transactional_producer(records: &[u8]) -> Result<Option<BatchProducer>, ProduceError> {
    match Batch::split_first(records) {
        Ok((batch, _)) if batch.attributes().is_transactional() => {
            batch.producer().map(Some).ok_or(ProduceError::NoTransactionalId)
        }
        // the log rejects what is no batch
        Ok(_) | Err(_) => Ok(None),
    }
}

async fn check_schema_ids(
    shard: &Rc<Shard>,
    partition: &Partition,
    records: &[u8],
    client: ConnectionId,
) -> Result<BatchInfo, ProduceError> {
    let asking = shard.clone();
    let catch_up = async move || match &asking.node.registry {
        Some(registry) => registry.catch_up().await.is_ok(),
        None => false,
    };
    let ids = shard.node.registry.as_ref().map(RegistryHandle::ids);
    partition.check_schema_ids(records, client, ids, catch_up).await
}

fn is_replicated(partition: &Partition, end: Offset) -> bool {
    partition.log.high_watermark() >= end || planted::is(Bug::AcknowledgedByLeaderAlone)
}

/// Waits until all in-sync replicas have the records. This depends on no clock: only the metadata defines the
/// ISR.
///
/// A broker that is cut off never learns of its successor. The producer would not look for that before its timeout, 30 s by default.
async fn replicate(
    shard: &Shard,
    partition: &Partition,
    end: Offset,
    mut timeout: Duration,
) -> Result<(), ProduceError> {
    let mut replicated = pin!(partition.replicated(end));
    loop {
        let wait = timeout.min(CUT_OFF_CHECK_INTERVAL);
        if let Ok(outcome) = reactor::timeout(wait, replicated.as_mut()).await {
            return Ok(outcome?);
        }
        timeout -= wait;
        if timeout.is_zero() {
            return Err(ProduceError::TimedOut);
        }
        if is_cut_off(shard, partition) {
            return Err(ProduceError::Deposed);
        }
    }
}
