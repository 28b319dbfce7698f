//! Ends a transaction: decides its outcome, and completes it when all partitions have their marker.

use std::sync::Arc;

use types::{ErrorCode, ProducerEpoch, ProducerId};

use crate::planted::{self, Bug};
use crate::transaction::appends::Change;
use crate::transaction::coordinator::{Entry, TransactionCoordinator};
use crate::transaction::message::{EndTransaction, Request, Response};
use crate::transaction::state::{LAST_CLIENT_EPOCH, Transaction, TransactionState, TransactionVersion};
use crate::{Token, TransactionResult};

/// The effect of a request to end a transaction.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Step {
    /// The transaction has ended so before.
    Repeat,
    End,
    /// Nothing was written: only the epoch grows.
    AbortNothing,
}

pub(in crate::transaction) fn end_transaction(
    coordinator: &mut TransactionCoordinator,
    token: Token,
    request: EndTransaction,
) {
    let entry = coordinator.entries.get(request.transactional_id.as_str());
    let decided = match request.version {
        TransactionVersion::V1 => decide_v1(entry, &request),
        TransactionVersion::V2 => decide_v2(entry, &request),
    };
    let (transaction, step) = match decided {
        Ok((transaction, step)) => (transaction.clone(), step),
        Err(code) => return coordinator.respond(token, Response::Producer(Err(code))),
    };
    if step == Step::Repeat {
        return coordinator.respond(token, Response::Producer(Ok(transaction.next_identity())));
    }
    let raises_epoch = request.version == TransactionVersion::V2;
    let next_producer_id = match raises_epoch && transaction.is_epoch_exhausted() {
        false => ProducerId::NONE,
        true => match coordinator.producer_id_for(token, || Request::EndTransaction(request.clone())) {
            Some(id) => id,
            None => return,
        },
    };
    let now = coordinator.now.wall;
    let ended = transaction.end(request.result, raises_epoch, next_producer_id, now);
    let ended = Transaction {
        version: request.version,
        ..ended
    };
    let ended = match step {
        Step::AbortNothing => Transaction { start: now, ..ended }.complete(now),
        Step::End | Step::Repeat => ended,
    };
    let answer = Response::Producer(Ok(ended.next_identity()));
    let change = Change {
        transactional_id: request.transactional_id.into(),
        transaction: Some(ended),
        // a producer that has lost the answer may ask for its identity with the former epoch
        last_epoch: match raises_epoch {
            true => transaction.producer_epoch,
            false => ProducerEpoch::NONE,
        },
    };
    coordinator.change(change, vec![(token, answer)]);
}

type Decided<'a> = Result<(&'a Transaction, Step), ErrorCode>;

fn decide_v1<'a>(entry: Option<&'a Entry>, request: &EndTransaction) -> Decided<'a> {
    let (entry, transaction) = known(entry)?;
    if transaction.producer_id != request.producer_id {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    if transaction.producer_epoch != request.producer_epoch && !planted::is(Bug::FormerEpochEnds) {
        return Err(ErrorCode::ProducerFenced);
    }
    if is_ending(entry, transaction) {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let step = match (transaction.state, request.result) {
        (TransactionState::Ongoing, _) => Step::End,
        (TransactionState::CompleteCommit, TransactionResult::Commit)
        | (TransactionState::CompleteAbort, TransactionResult::Abort)
        // Kafka rejects it, and clients that abort without need (Flink) have to know that. Nothing is there to abort.
        | (TransactionState::Empty, TransactionResult::Abort) => Step::Repeat,
        _ => return Err(ErrorCode::InvalidTxnState),
    };
    Ok((transaction, step))
}

/// Each transaction has its own epoch here. So a late request for the one before can be told from a repeated one.
fn decide_v2<'a>(entry: Option<&'a Entry>, request: &EndTransaction) -> Decided<'a> {
    let (entry, transaction) = known(entry)?;
    // Before the epoch, which the change in flight raises: a fast client would be fenced by its own transaction.
    if is_ending(entry, transaction) {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let (id, epoch) = (request.producer_id, request.producer_epoch);
    let has_new_id = id == transaction.previous_producer_id
        && epoch == LAST_CLIENT_EPOCH
        && transaction.producer_epoch == ProducerEpoch(0);
    if transaction.producer_id != id && !has_new_id {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    let is_repeated = has_new_id || epoch.0.checked_add(1) == Some(transaction.producer_epoch.0);
    if !is_repeated && epoch != transaction.producer_epoch {
        return Err(ErrorCode::ProducerFenced);
    }
    use TransactionResult::{Abort, Commit};
    use TransactionState::{CompleteAbort, CompleteCommit, Empty, Ongoing};
    let step = match (transaction.state, request.result, is_repeated) {
        (Ongoing, _, false) => Step::End,
        (CompleteCommit, Commit, true) | (CompleteAbort, Abort, true) => Step::Repeat,
        (Empty | CompleteCommit | CompleteAbort, Abort, false) => Step::AbortNothing,
        (Empty | CompleteCommit | CompleteAbort, Commit, false) | (CompleteCommit, Abort, true) => {
            return Err(ErrorCode::InvalidTxnState);
        }
        // Among them a commit after this coordinator has aborted the transaction for its timeout.
        _ => return Err(ErrorCode::ProducerFenced),
    };
    Ok((transaction, step))
}

/// Whether a change is in flight, or markers are on their way. Clients ask again.
fn is_ending(entry: &Entry, transaction: &Transaction) -> bool {
    entry.is_changing || transaction.state.decided().is_some()
}

fn known(entry: Option<&Entry>) -> Result<(&Entry, &Transaction), ErrorCode> {
    entry
        .and_then(|entry| Some((entry, entry.transaction.as_ref()?)))
        .ok_or(ErrorCode::InvalidProducerIdMapping)
}

/// Aborts an open transaction and fences its producer. The clients get their answers when the decision is replicated.
/// With `last_epoch`, the producer can still ask for its next epoch.
pub(in crate::transaction) fn abort_and_fence(
    coordinator: &mut TransactionCoordinator,
    id: &Arc<str>,
    last_epoch: ProducerEpoch,
    answers: Vec<(Token, Response)>,
) {
    let entry = coordinator.entries.get(id);
    let transaction = entry.and_then(|entry| entry.transaction.clone());
    let Some(transaction) = transaction else { return };
    // With the first protocol, the next InitProducerId replaces a producer id whose epochs are used up.
    let needs_id = transaction.version == TransactionVersion::V2 && transaction.is_epoch_exhausted();
    let next_producer_id = match needs_id.then(|| coordinator.producer_id()) {
        None => ProducerId::NONE,
        Some(Some(id)) => id,
        // The next attempt finds one.
        Some(None) => {
            for (token, response) in answers {
                coordinator.respond(token, response);
            }
            return;
        }
    };
    let now = coordinator.now.wall;
    let change = Change {
        transactional_id: id.clone(),
        transaction: Some(transaction.end(TransactionResult::Abort, true, next_producer_id, now)),
        last_epoch,
    };
    coordinator.change(change, answers);
}

/// All partitions have the marker of this producer.
pub(in crate::transaction) fn markers_written(
    coordinator: &mut TransactionCoordinator,
    id: &Arc<str>,
    producer: (ProducerId, ProducerEpoch),
) {
    let entry = coordinator.entries.get(id);
    let transaction = entry.and_then(|entry| entry.transaction.as_ref());
    let is_expected = |transaction: &Transaction| {
        (transaction.producer_id, transaction.producer_epoch) == producer
            && transaction.state.decided().is_some()
    };
    if transaction.is_some_and(is_expected) {
        complete(coordinator, id);
    }
}

pub(in crate::transaction) fn complete(coordinator: &mut TransactionCoordinator, id: &Arc<str>) {
    let Some(entry) = coordinator.entries.get(id).filter(|entry| !entry.is_changing) else {
        return;
    };
    let Some(transaction) = entry.transaction.as_ref() else {
        return;
    };
    let change = Change {
        transactional_id: id.clone(),
        transaction: Some(transaction.complete(coordinator.now.wall)),
        last_epoch: entry.last_epoch,
    };
    coordinator.change(change, Vec::new());
}
