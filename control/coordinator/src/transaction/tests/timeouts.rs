//! Transactions that nobody ends, and transactional ids that nobody uses.

use types::ErrorCode;

use super::host::{TestHost, at_epoch};
use crate::Coordinator;
use crate::TransactionResult::Abort;
use crate::transaction::{TransactionState, TransactionVersion};

const DAY_MS: u64 = 24 * 3_600_000;

#[test]
fn a_transaction_is_aborted_after_its_timeout() {
    // Otherwise a crashed producer would block consumers of committed records for ever.
    for version in [TransactionVersion::V1, TransactionVersion::V2] {
        let mut host = TestHost::new();
        host.version = version;
        let producer = host.init(None).unwrap();
        host.add(producer, &[0]).unwrap();
        host.advance(59_000);
        assert_eq!(host.state(), Some(TransactionState::Ongoing));
        host.advance(12_000);
        assert_eq!(host.state(), Some(TransactionState::CompleteAbort));
        assert_eq!(host.markers[0].result, Abort);
        // The producer must not commit the second half alone.
        assert_eq!(host.add(producer, &[1]), Err(ErrorCode::ProducerFenced));
        assert_eq!(host.commit_transaction(producer), Err(ErrorCode::ProducerFenced));
    }
}

/// Breaks in production: a producer that gives up at the moment of its timeout has to be closed, although it did nothing
/// wrong.
#[test]
fn a_producer_may_abort_what_has_timed_out() {
    let mut host = TestHost::new();
    host.version = TransactionVersion::V2;
    let producer = host.init(None).unwrap();
    host.add(producer, &[0]).unwrap();
    host.writes_markers = false;
    host.advance(71_000);
    assert_eq!(host.state(), Some(TransactionState::PrepareAbort));
    assert_eq!(host.end(producer, Abort), Err(ErrorCode::ConcurrentTransactions));
    host.markers_arrive();
    assert_eq!(host.end(producer, Abort), Ok(at_epoch(producer, 1)));
    assert_eq!(host.markers.len(), 1);
}

/// Breaks in production: a clock that jumps ahead fences every transactional producer.
#[test]
fn an_id_expires_only_when_all_clocks_have_passed_its_time() {
    let mut host = TestHost::new();
    host.init(None).unwrap();
    host.doubt_ms = 2 * DAY_MS as i64;
    host.advance(8 * DAY_MS);
    assert!(host.transaction().is_some());
    host.doubt_ms = 0;
    host.advance(DAY_MS / 20);
    assert!(host.transaction().is_none());
}

#[test]
fn unused_ids_are_forgotten_for_good() {
    let mut host = TestHost::new();
    let producer = host.init(None).unwrap();
    host.advance(6 * DAY_MS);
    assert!(host.transaction().is_some());
    host.advance(DAY_MS + DAY_MS / 20);
    assert!(host.transaction().is_none());
    host.fail_over();
    assert_eq!(host.add(producer, &[0]), Err(ErrorCode::InvalidProducerIdMapping));
    assert_eq!(
        host.coordinator.next_deadline(),
        None,
        "an idle coordinator sleeps"
    );
}
