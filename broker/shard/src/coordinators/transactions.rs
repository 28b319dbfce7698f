//! Transaction coordinators: authorization, settings, and their work outside the partition.

use std::rc::Rc;
use std::time::Duration;

use coordinator::transaction::{
    AddMode, AddPartitions, Call, ListTransactions, Partitions, Reply, Request, Response, Transaction,
    TransactionConfig, TransactionCoordinator, TransactionVersion,
};
use futures_util::future::LocalBoxFuture;
use node::access::RequestContext;
use types::{Backoff, ErrorCode, RequestOf, ResourceType};

use super::ask;
use super::hosts::{Hosted, Hosts};
use super::{Coordinators, markers};
use crate::shard::{Shard, ShardGone};

/// A marker needs one write to the disk. Later pauses are longer.
const FIRST_PAUSE: Duration = Duration::from_micros(250);

impl Hosted for TransactionCoordinator {
    fn new(shard: &Shard) -> TransactionCoordinator {
        TransactionCoordinator::new(config(shard))
    }

    fn hosts(coordinators: &Coordinators) -> &Hosts<TransactionCoordinator> {
        &coordinators.transactions
    }

    fn is_read(request: &Request) -> bool {
        matches!(request, Request::Describe { .. } | Request::List)
    }

    fn perform(shard: Rc<Shard>, call: Call) -> LocalBoxFuture<'static, Reply> {
        Box::pin(async move {
            match call {
                Call::AllocateProducerId => Reply::ProducerId(shard.producer_ids.next(&shard).await),
                Call::WriteMarkers(markers) => {
                    markers::write(&shard, &markers).await;
                    Reply::MarkersWritten {
                        transactional_id: markers.transactional_id,
                        producer_id: markers.producer_id,
                        producer_epoch: markers.producer_epoch,
                    }
                }
            }
        })
    }
}

fn config(shard: &Shard) -> TransactionConfig {
    let transactions = &shard.node.config.transactions;
    TransactionConfig {
        max_timeout_ms: i32::try_from(transactions.timeout_max_ms).unwrap_or(i32::MAX),
        timeout_check_interval_ms: transactions.timeout_check_interval_ms.into(),
        id_expiration_ms: transactions.id_expiration_ms.into(),
        expiration_check_interval_ms: transactions.id_expiration_check_interval_ms.into(),
    }
}

/// Asks the coordinator of a transactional id.
///
/// # Errors
/// The code for the client, if this broker does not coordinate the id or the client may not use it.
pub async fn ask<R: RequestOf<Request, Any = Response>>(
    shard: &Rc<Shard>,
    context: &RequestContext,
    transactional_id: &str,
    request: R,
) -> Result<R::Response, ErrorCode> {
    context.authorize(ResourceType::TransactionalId, transactional_id)?;
    let (context, request) = (context.for_coordinator(), request.into_request());
    R::response(ask::ask::<TransactionCoordinator>(shard, context, transactional_id, request).await?)
}

/// Adds partitions to a transaction, or asks whether they belong to it. Returns those that do not. The caller has checked
/// permissions.
///
/// # Errors
/// The code for the client, if this broker does not coordinate the id.
pub async fn add_partitions(
    shard: &Rc<Shard>,
    context: &RequestContext,
    add: AddPartitions,
) -> Result<Partitions, ErrorCode> {
    let ask = async || add_partitions_as_broker(shard, context.for_coordinator(), add.clone()).await;
    match add.mode {
        AddMode::Add(TransactionVersion::V1) => after_markers(shard, ask).await,
        // From another broker, over one connection for many producers. That broker waits itself.
        AddMode::Add(TransactionVersion::V2) | AddMode::Verify => ask().await,
    }
}

/// Like [`add_partitions`], for the broker itself. Does not wait.
pub async fn add_partitions_as_broker(
    shard: &Rc<Shard>,
    context: coordinator::RequestContext,
    add: AddPartitions,
) -> Result<Partitions, ErrorCode> {
    let id = add.transactional_id.clone();
    AddPartitions::response(
        ask::ask::<TransactionCoordinator>(shard, context, &id, add.into_request()).await?,
    )?
}

/// Asks the coordinator again while it ends the transaction before.
///
/// The first partition of a transaction often comes while the markers of the one before are written. That takes less time
/// than the producer waits after an error.
pub async fn after_markers(
    shard: &Shard,
    ask: impl AsyncFn() -> Result<Partitions, ErrorCode>,
) -> Result<Partitions, ErrorCode> {
    let config = &shard.node.config.transactions;
    let until = reactor::now() + Duration::from_millis(config.add_retry_max_ms.into());
    let mut backoff = Backoff::new(FIRST_PAUSE, Duration::from_millis(config.add_retry_ms.into()));
    loop {
        let answer = ask().await;
        if answer != Err(ErrorCode::ConcurrentTransactions) || reactor::now() >= until {
            return answer;
        }
        reactor::sleep(backoff.next_delay()).await;
    }
}

/// The transactions of every coordinator on this broker.
///
/// # Errors
/// One of them is loading.
pub async fn list(
    shard: &Rc<Shard>,
    context: &RequestContext,
) -> Result<Result<Vec<(String, Transaction)>, ErrorCode>, ShardGone> {
    let mut all = Vec::new();
    for answer in ask::ask_all::<TransactionCoordinator>(shard, context, Request::List).await? {
        match answer.and_then(|answer| ListTransactions::response(answer)?) {
            Ok(found) => all.extend(
                found
                    .into_iter()
                    .map(|(id, transaction)| (id.to_string(), transaction)),
            ),
            Err(code) => return Ok(Err(code)),
        }
    }
    Ok(Ok(all))
}
