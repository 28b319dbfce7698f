//! Identities of producers, and who is fenced.

use types::{ErrorCode, ProducerEpoch, ProducerId};

use super::host::{TestHost, at_epoch, init};
use crate::transaction::{Request, Response, TransactionState, TransactionVersion};

#[test]
fn each_start_of_a_producer_raises_the_epoch() {
    // Otherwise a zombie with the same transactional id could write beside its successor.
    let mut host = TestHost::new();
    let first = host.init(None).unwrap();
    assert_eq!(first, (ProducerId(1000), ProducerEpoch(0)));
    host.fail_over();
    assert_eq!(host.state(), Some(TransactionState::Empty));
    assert_eq!(host.init(None), Ok(at_epoch(first, 1)));
    assert_eq!(host.add(first, &[0]), Err(ErrorCode::ProducerFenced));
    assert_eq!(host.init(Some(first)), Err(ErrorCode::ProducerFenced));
}

#[test]
fn a_producer_that_lost_the_answer_gets_the_same_one() {
    let mut host = TestHost::new();
    let first = host.init(None).unwrap();
    let second = host.init(Some(first)).unwrap();
    assert_eq!(second, at_epoch(first, 1));
    assert_eq!(host.init(Some(first)), Ok(second));
    // The epoch before is not stored, so the next coordinator cannot tell a retry from a zombie.
    host.fail_over();
    assert_eq!(host.init(Some(first)), Err(ErrorCode::ProducerFenced));
    assert_eq!(host.init(Some(second)), Ok(at_epoch(first, 2)));
}

#[test]
fn a_new_producer_aborts_the_transaction_of_the_one_before() {
    let mut host = TestHost::new();
    let old = host.init(None).unwrap();
    host.add(old, &[0, 1]).unwrap();
    host.writes_markers = false;
    assert_eq!(host.init(None), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(host.state(), Some(TransactionState::PrepareAbort));
    assert_eq!(host.init(None), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(host.commit_transaction(old), Err(ErrorCode::ProducerFenced));
    host.markers_arrive();
    assert_eq!(host.markers.len(), 1);
    assert_eq!(host.markers[0].producer_epoch, ProducerEpoch(1));
    assert_eq!(host.init(None), Ok(at_epoch(old, 2)));
}

/// Breaks in production: a producer that asks for a new epoch in its own transaction is fenced by its own request.
#[test]
fn a_producer_continues_after_it_has_aborted_its_transaction_with_a_new_epoch() {
    let mut host = TestHost::new();
    let first = host.init(None).unwrap();
    host.add(first, &[0]).unwrap();
    assert_eq!(host.init(Some(first)), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(host.state(), Some(TransactionState::CompleteAbort));
    let second = at_epoch(first, 1);
    assert_eq!(host.init(Some(first)), Ok(second));
    assert_eq!(host.state(), Some(TransactionState::Empty));

    // A successor that starts between the two requests fences the producer.
    host.add(second, &[0]).unwrap();
    assert_eq!(host.init(Some(second)), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(host.init(None), Ok(at_epoch(first, 3)));
    assert_eq!(host.init(Some(second)), Err(ErrorCode::ProducerFenced));
}

#[test]
fn a_zombie_does_not_abort_the_transaction_of_its_successor() {
    let mut host = TestHost::new();
    let zombie = host.init(None).unwrap();
    let producer = host.init(None).unwrap();
    host.add(producer, &[0]).unwrap();
    assert_eq!(host.init(Some(zombie)), Err(ErrorCode::ProducerFenced));
    assert_eq!(host.state(), Some(TransactionState::Ongoing));
}

#[test]
fn after_the_last_epoch_a_producer_gets_a_new_id() {
    let mut host = TestHost::new();
    let last = host.init_with_last_epoch();
    let next = host.init(Some(last)).unwrap();
    assert_eq!(next, (ProducerId(1001), ProducerEpoch(0)));
    assert_eq!(host.init(Some(last)), Ok(next)); // the answer was lost
    assert_eq!(host.add(last, &[0]), Err(ErrorCode::InvalidProducerIdMapping));
}

#[test]
fn a_transaction_at_the_last_epoch_ends_with_a_new_id() {
    let mut host = TestHost::new();
    host.version = TransactionVersion::V2;
    let last = host.init_with_last_epoch();
    host.add(last, &[0]).unwrap();
    let next = (ProducerId(1001), ProducerEpoch(0));
    assert_eq!(host.commit_transaction(last), Ok(next));
    assert_eq!(
        (host.markers[0].producer_id, host.markers[0].producer_epoch),
        at_epoch(last, i16::MAX)
    );
    assert_eq!(host.commit_transaction(last), Ok(next)); // the answer was lost
    assert_eq!(host.add(next, &[0]), Ok(()));
}

#[test]
fn a_timeout_at_the_last_epoch_leaves_a_usable_id() {
    let mut host = TestHost::new();
    host.version = TransactionVersion::V2;
    let last = host.init_with_last_epoch();
    host.add(last, &[0]).unwrap();
    host.advance(80_000);
    assert_eq!(host.state(), Some(TransactionState::CompleteAbort));
    assert_eq!(host.init(None), Ok((ProducerId(1001), ProducerEpoch(1))));
}

#[test]
fn timeouts_are_limited() {
    let mut host = TestHost::new();
    for timeout_ms in [0, -1, 900_001] {
        let token = host.ask(Request::InitProducerId(crate::transaction::InitProducerId {
            timeout_ms,
            ..init(None)
        }));
        let refused = Response::Producer(Err(ErrorCode::InvalidTransactionTimeout));
        assert_eq!(host.answer(token), Some(&refused));
    }
}

#[test]
fn producers_wait_for_ids_without_a_fatal_error() {
    let mut host = TestHost::new();
    host.has_producer_ids = false;
    assert_eq!(host.init(None), Err(ErrorCode::CoordinatorLoadInProgress));
    host.has_producer_ids = true;
    assert!(host.init(None).is_ok());
}
