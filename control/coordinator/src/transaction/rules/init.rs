//! InitProducerId: gives a producer its identity, and fences the one before with the same transactional id.

use std::sync::Arc;

use types::{ErrorCode, ProducerEpoch, ProducerId, Timestamp};

use super::end;
use crate::Token;
use crate::transaction::appends::Change;
use crate::transaction::coordinator::{Entry, TransactionCoordinator};
use crate::transaction::message::{InitProducerId, Request, Response};
use crate::transaction::state::{
    LAST_CLIENT_EPOCH, Partitions, Transaction, TransactionState, TransactionVersion,
};

pub(in crate::transaction) fn init_producer_id(
    coordinator: &mut TransactionCoordinator,
    token: Token,
    request: InitProducerId,
) {
    if !(1..=coordinator.config.max_timeout_ms).contains(&request.timeout_ms) {
        return coordinator.respond(
            token,
            Response::Producer(Err(ErrorCode::InvalidTransactionTimeout)),
        );
    }
    let entry = coordinator.entries.get(request.transactional_id.as_str());
    let step = match decide(entry, &request) {
        Ok(step) => step,
        Err(code) => return coordinator.respond(token, Response::Producer(Err(code))),
    };
    let now = coordinator.now.wall;
    let (transaction, last_epoch) = match step {
        Step::Repeat(transaction) => {
            let identity = (transaction.producer_id, transaction.producer_epoch);
            return coordinator.respond(token, Response::Producer(Ok(identity)));
        }
        Step::Abort(last_epoch) => {
            let id: Arc<str> = request.transactional_id.into();
            let answer = Response::Producer(Err(ErrorCode::ConcurrentTransactions));
            return end::abort_and_fence(coordinator, &id, last_epoch, vec![(token, answer)]);
        }
        Step::KeepEpoch(before, last_epoch) => (begin(before.clone(), request.timeout_ms, now), last_epoch),
        Step::RaiseEpoch(before, last_epoch) => {
            let epoch = ProducerEpoch(before.producer_epoch.0.saturating_add(1));
            let raised = Transaction {
                producer_epoch: epoch,
                ..before.clone()
            };
            (begin(raised, request.timeout_ms, now), last_epoch)
        }
        Step::NewProducerId(before, last_epoch) => {
            let before = before.cloned();
            let Some(id) = coordinator.producer_id_for(token, || Request::InitProducerId(request.clone()))
            else {
                return;
            };
            let transaction = match before {
                Some(before) => before.with_producer_id(id),
                None => new(id),
            };
            (begin(transaction, request.timeout_ms, now), last_epoch)
        }
    };
    let answer = Response::Producer(Ok((transaction.producer_id, transaction.producer_epoch)));
    let change = Change {
        transactional_id: request.transactional_id.into(),
        transaction: Some(transaction),
        last_epoch,
    };
    coordinator.change(change, vec![(token, answer)]);
}

/// The epochs are those that the producer may ask with again.
enum Step<'a> {
    /// The producer has lost the answer. It gets the same one.
    Repeat(&'a Transaction),
    /// A transaction is open: abort it first.
    Abort(ProducerEpoch),
    /// The end of the producer's transaction has raised the epoch already.
    KeepEpoch(&'a Transaction, ProducerEpoch),
    RaiseEpoch(&'a Transaction, ProducerEpoch),
    NewProducerId(Option<&'a Transaction>, ProducerEpoch),
}

fn decide<'a>(entry: Option<&'a Entry>, request: &InitProducerId) -> Result<Step<'a>, ErrorCode> {
    let Some(entry) = entry else {
        return Ok(Step::NewProducerId(None, ProducerEpoch::NONE));
    };
    let Some(transaction) = entry.transaction.as_ref().filter(|_| !entry.is_changing) else {
        return Err(ErrorCode::ConcurrentTransactions);
    };
    if transaction.state.decided().is_some() {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let is_repeated = match request.current {
        None => false,
        Some((id, epoch)) if id == transaction.producer_id && epoch == transaction.producer_epoch => false,
        Some((id, epoch)) => {
            let had_id = id == transaction.producer_id
                || id == transaction.previous_producer_id && epoch >= LAST_CLIENT_EPOCH;
            if !had_id || epoch != entry.last_epoch {
                return Err(ErrorCode::ProducerFenced);
            }
            true
        }
    };
    let last_epoch = request.current.map_or(ProducerEpoch::NONE, |(_, epoch)| epoch);
    Ok(match transaction.state {
        // Only the owner of the open transaction may continue after its abort.
        TransactionState::Ongoing if is_repeated => Step::Abort(ProducerEpoch::NONE),
        TransactionState::Ongoing => Step::Abort(last_epoch),
        TransactionState::Empty if is_repeated => Step::Repeat(transaction),
        _ if is_repeated && transaction.producer_epoch <= LAST_CLIENT_EPOCH => {
            Step::KeepEpoch(transaction, last_epoch)
        }
        _ if transaction.is_epoch_exhausted() => Step::NewProducerId(Some(transaction), last_epoch),
        _ => Step::RaiseEpoch(transaction, last_epoch),
    })
}

fn new(producer_id: ProducerId) -> Transaction {
    Transaction {
        producer_id,
        producer_epoch: ProducerEpoch(0),
        previous_producer_id: ProducerId::NONE,
        next_producer_id: ProducerId::NONE,
        timeout_ms: 0,
        state: TransactionState::Empty,
        partitions: Partitions::new(),
        last_update: Timestamp::NONE,
        start: Timestamp::NONE,
        version: TransactionVersion::V1,
    }
}

fn begin(producer: Transaction, timeout_ms: i32, now: Timestamp) -> Transaction {
    Transaction {
        timeout_ms,
        state: TransactionState::Empty,
        partitions: Partitions::new(),
        last_update: now,
        start: Timestamp::NONE,
        ..producer
    }
}
