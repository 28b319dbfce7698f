//! Commits and aborts, and their repetitions, in both protocols.

use types::{ErrorCode, ProducerEpoch};

use super::host::{TestHost, at_epoch, orders};
use crate::TransactionResult::{Abort, Commit};
use crate::transaction::{Response, TransactionState, TransactionVersion};

const CONCURRENT: ErrorCode = ErrorCode::ConcurrentTransactions;
const INVALID: ErrorCode = ErrorCode::InvalidTxnState;
const FENCED: ErrorCode = ErrorCode::ProducerFenced;

#[test]
fn a_transaction_commits_on_all_its_partitions() {
    let mut host = TestHost::new();
    let producer = host.init(None).unwrap();
    host.add(producer, &[0]).unwrap();
    host.add(producer, &[0, 2]).unwrap();
    assert_eq!(host.transaction().unwrap().partitions, orders(&[0, 2]));
    assert_eq!(host.commit_transaction(producer), Ok(producer));
    assert_eq!(host.markers.len(), 1);
    assert_eq!(host.markers[0].partitions, orders(&[0, 2]));
    assert_eq!(host.markers[0].result, Commit);
    assert_eq!(host.state(), Some(TransactionState::CompleteCommit));
    assert_eq!(host.add(producer, &[1]), Ok(()));
}

/// Columns: the same request again, and the other result, while the state is as named.
#[test]
fn repeated_requests_of_the_first_protocol() {
    for (result, other) in [(Commit, Abort), (Abort, Commit)] {
        let mut host = TestHost::new();
        let producer = host.init(None).unwrap();
        assert_eq!(host.end(producer, Commit), Err(INVALID));
        assert_eq!(host.end(producer, Abort), Ok(producer)); // Flink aborts transactions with nothing in them
        host.add(producer, &[0]).unwrap();
        host.writes_markers = false;
        assert_eq!(host.end(producer, result), Ok(producer));
        for again in [result, other] {
            assert_eq!(host.end(producer, again), Err(CONCURRENT));
        }
        assert_eq!(host.add(producer, &[0]), Err(CONCURRENT));
        host.markers_arrive();
        assert_eq!(host.end(producer, result), Ok(producer));
        assert_eq!(host.end(producer, other), Err(INVALID));
        assert_eq!(host.end(at_epoch(producer, 1), result), Err(FENCED));
        assert_eq!(host.markers.len(), 1, "one marker for each partition");
    }
}

#[test]
fn requests_of_the_second_protocol() {
    let new_host = || {
        let mut host = TestHost::new();
        host.version = TransactionVersion::V2;
        let producer = host.init(None).unwrap();
        (host, producer)
    };
    for (result, other) in [(Commit, Abort), (Abort, Commit)] {
        let (mut host, producer) = new_host();
        host.add(producer, &[0]).unwrap();
        host.writes_markers = false;
        let next = at_epoch(producer, 1);
        assert_eq!(host.end(producer, result), Ok(next));
        assert_eq!(host.markers[0].producer_epoch, ProducerEpoch(1));
        for again in [result, other] {
            assert_eq!(host.end(producer, again), Err(CONCURRENT));
            // A producer that goes on at once, and aborts before it has written anything (franz-go).
            assert_eq!(host.end(next, again), Err(CONCURRENT));
        }
        host.markers_arrive();
        assert_eq!(host.end(producer, result), Ok(next));
        // The next transaction is open: the late request of the former one changes nothing.
        host.add(next, &[0]).unwrap();
        assert_eq!(host.end(producer, result), Err(FENCED));
        assert_eq!(host.state(), Some(TransactionState::Ongoing));
    }
    let (mut host, producer) = new_host();
    assert_eq!(host.end(producer, Commit), Err(INVALID));
    assert_eq!(host.end(producer, Abort), Ok(at_epoch(producer, 1)));
    assert_eq!(host.end(producer, Abort), Ok(at_epoch(producer, 1)));
    assert_eq!(host.end(producer, Commit), Err(FENCED));
    assert!(host.markers.is_empty(), "nothing was written");
}

#[test]
fn a_fast_client_is_not_fenced_by_its_own_transaction() {
    let mut host = TestHost::new();
    host.version = TransactionVersion::V2;
    let producer = host.init(None).unwrap();
    host.add(producer, &[0]).unwrap();
    host.commits = false;
    let request = host.end_request(producer, Commit);
    let ending = host.ask(request);
    assert_eq!(host.answer(ending), None, "the decision is not replicated");
    assert_eq!(host.commit_transaction(producer), Err(CONCURRENT));
    host.commits = true;
    host.commit();
    let next = Response::Producer(Ok(at_epoch(producer, 1)));
    assert_eq!(host.answer(ending), Some(&next));
}

#[test]
fn leaders_ask_for_partitions_of_the_open_transaction() {
    // Without the question, a late batch would open a transaction that nobody ends, and block consumers for ever.
    let mut host = TestHost::new();
    let producer = host.init(None).unwrap();
    assert_eq!(host.verify(producer, &[0]), Ok(orders(&[0])));
    host.add(producer, &[0]).unwrap();
    assert_eq!(host.verify(producer, &[0, 1]), Ok(orders(&[1])));
    host.commit_transaction(producer).unwrap();
    assert_eq!(host.verify(producer, &[0]), Ok(orders(&[0])));
    assert_eq!(host.verify(at_epoch(producer, 9), &[0]), Err(FENCED));
}

/// Breaks in production: a filter for long transactions lists a producer that has only aborted an empty one.
#[test]
fn an_empty_transaction_starts_with_its_abort() {
    let mut host = TestHost::new();
    host.version = TransactionVersion::V2;
    let producer = host.init(None).unwrap();
    host.end(producer, Abort).unwrap();
    let ended = host.transaction().unwrap();
    assert_eq!(ended.start, ended.last_update);
}
