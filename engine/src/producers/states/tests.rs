//! Sequences, duplicates, epochs and transactions of producers.

use super::*;

fn batch(epoch: i16, base: i32, records: i32) -> BatchProducer {
    BatchProducer {
        id: ProducerId(7),
        epoch: ProducerEpoch(epoch),
        base_sequence: Sequence(base),
        last_sequence: Sequence(base).advance(records - 1),
    }
}

/// The batch in the log at `base_offset`, outside a transaction. Both clocks show `ms`.
fn stored(producer: BatchProducer, base_offset: i64, ms: i64) -> ProducerBatch {
    let delta =
        (i64::from(producer.last_sequence.0) - i64::from(producer.base_sequence.0)).rem_euclid(1 << 31);
    ProducerBatch {
        producer,
        base_offset: Offset(base_offset),
        last_offset: Offset(base_offset + delta),
        max_timestamp: Timestamp(ms),
        now: Timestamp(ms),
        is_transactional: false,
        marker: None,
    }
}

fn transactional(producer: BatchProducer, base_offset: i64) -> ProducerBatch {
    ProducerBatch {
        is_transactional: true,
        ..stored(producer, base_offset, 1)
    }
}

fn marker(offset: i64, coordinator_epoch: i32) -> ProducerBatch {
    ProducerBatch {
        marker: Some(Some(coordinator_epoch)),
        ..transactional(batch(0, 0, 1), offset)
    }
}

/// Records the first batch of a producer, whose clock shows `stamped`.
fn write_as(states: &mut ProducerStates, id: i64, stamped: i64, now: i64) {
    let mut first = stored(batch(0, 0, 1), states.end_offset().0, stamped);
    (first.producer.id, first.now) = (ProducerId(id), Timestamp(now));
    states.record(&first);
}

fn write(states: &mut ProducerStates, producer: BatchProducer) -> Result<Verdict, ProducerError> {
    let verdict = states.check(&producer, false, false, Origin::Client)?;
    if verdict == Verdict::Append {
        states.record(&stored(producer, states.end_offset().0, 1000));
    }
    Ok(verdict)
}

fn expected(error: Result<Verdict, ProducerError>) -> Option<i32> {
    match error {
        Err(ProducerError::OutOfOrderSequence { expected, .. }) => Some(expected.0),
        _ => None,
    }
}

#[test]
fn the_last_five_batches_are_duplicates_and_the_sixth_is_out_of_order() {
    // A retry after a lost response must neither be stored twice nor fail the producer.
    let mut states = ProducerStates::new(Offset(0));
    for i in 0..6 {
        assert_eq!(write(&mut states, batch(0, i * 10, 10)), Ok(Verdict::Append));
    }
    for i in 1..6 {
        let Ok(Verdict::Duplicate(first)) = write(&mut states, batch(0, i * 10, 10)) else {
            panic!("batch {i} is a duplicate");
        };
        assert_eq!(first.first_offset(), Offset(i64::from(i) * 10));
    }
    assert_eq!(expected(write(&mut states, batch(0, 0, 10))), Some(60));
    assert_eq!(expected(write(&mut states, batch(0, 50, 11))), Some(60));
    assert_eq!(expected(write(&mut states, batch(0, 61, 1))), Some(60));
    assert_eq!(states.end_offset(), Offset(60));
}

#[test]
fn epochs_fence_and_restart_at_zero() {
    let mut states = ProducerStates::new(Offset(0));
    assert_eq!(write(&mut states, batch(3, 0, 1)), Ok(Verdict::Append));
    assert!(matches!(
        write(&mut states, batch(2, 1, 1)),
        Err(ProducerError::InvalidEpoch { .. })
    ));
    assert_eq!(expected(write(&mut states, batch(4, 1, 1))), Some(0));
    assert_eq!(write(&mut states, batch(4, 0, 1)), Ok(Verdict::Append));
}

#[test]
fn an_unknown_producer_may_start_anywhere() {
    // After retention removed its records, a producer continues with its old sequence. Kafka 4 accepts that.
    let mut states = ProducerStates::new(Offset(0));
    assert_eq!(write(&mut states, batch(0, 500, 1)), Ok(Verdict::Append));
    assert_eq!(expected(write(&mut states, batch(0, 502, 1))), Some(501));
    states.expire(Timestamp(1999), 1000);
    assert_eq!(states.len(), 1);
    states.expire(Timestamp(2000), 1000);
    assert_eq!(write(&mut states, batch(0, 900, 1)), Ok(Verdict::Append));
}

/// Breaks in production: after a failover or a restart, records are acknowledged but not stored.
#[test]
fn a_producer_that_the_leader_had_forgotten_loses_its_earlier_batches() {
    let mut states = ProducerStates::new(Offset(0));
    assert_eq!(write(&mut states, batch(0, 0, 4)), Ok(Verdict::Append));
    assert_eq!(write(&mut states, batch(0, 4, 4)), Ok(Verdict::Append));
    states.record(&stored(batch(0, 0, 4), 8, 1000));
    let Ok(Verdict::Duplicate(retried)) = write(&mut states, batch(0, 0, 4)) else {
        panic!("a retry is a duplicate");
    };
    assert_eq!(retried.first_offset(), Offset(8));
    assert_eq!(write(&mut states, batch(0, 4, 4)), Ok(Verdict::Append));
}

#[test]
fn a_producer_of_old_records_is_remembered_while_it_writes() {
    // A copy of last year's topic must stay idempotent.
    let mut states = ProducerStates::new(Offset(0));
    write_as(&mut states, 7, 5, 1_000_000);
    states.expire(Timestamp(1_000_999), 1000);
    assert!(matches!(
        write(&mut states, batch(0, 0, 1)),
        Ok(Verdict::Duplicate(_))
    ));
    states.expire(Timestamp(1_001_000), 1000);
    assert!(states.is_empty());
}

#[test]
fn sequences_wrap_to_zero() {
    let mut states = ProducerStates::new(Offset(0));
    assert_eq!(write(&mut states, batch(0, i32::MAX - 1, 4)), Ok(Verdict::Append));
    assert!(matches!(
        write(&mut states, batch(0, i32::MAX - 1, 4)),
        Ok(Verdict::Duplicate(_))
    ));
    assert_eq!(write(&mut states, batch(0, 2, 1)), Ok(Verdict::Append));
}

#[test]
fn an_open_transaction_holds_back_stability() {
    let mut states = ProducerStates::new(Offset(0));
    states.record(&transactional(batch(0, 0, 1), 5));
    assert_eq!(states.first_unstable_offset(Offset(6)), Some(Offset(5)));
    assert!(states.has_open_transaction(ProducerId(7), ProducerEpoch(0)));
    let outside = states.check(&batch(0, 1, 1), false, false, Origin::Client);
    assert!(matches!(
        outside,
        Err(ProducerError::TransactionOpen { since: Offset(5), .. })
    ));
    states.record(&marker(6, 9));
    // If a follower without the marker becomes the leader, the outcome can still change.
    assert_eq!(states.first_unstable_offset(Offset(6)), Some(Offset(5)));
    states.replicated_to(Offset(6));
    assert_eq!(states.first_unstable_offset(Offset(6)), Some(Offset(5)));
    states.replicated_to(Offset(7));
    assert_eq!(states.first_unstable_offset(Offset(7)), None);
    assert!(!states.has_open_transaction(ProducerId(7), ProducerEpoch(0)));
    assert!(!states.had_later_coordinator(ProducerId(7), 9));
    assert!(states.had_later_coordinator(ProducerId(7), 8));
    assert_eq!(
        states.get(ProducerId(7)).map(|entry| entry.coordinator_epoch),
        Some(9)
    );
}

/// Breaks in production: Java's producer hangs after a hand-over, or a batch is acknowledged although it was never stored.
#[test]
fn an_older_batch_is_a_duplicate_only_if_the_log_is_known_to_have_it() {
    let mut states = ProducerStates::new(Offset(0));
    for i in 1..8 {
        write(&mut states, batch(0, i * 10, 10)).unwrap();
    }
    let stored = |retry, ms| states.stored_before(&retry, false, Timestamp(ms));
    assert_eq!(stored(batch(0, 10, 10), 999), Some(Offset(20)));
    assert_eq!(stored(batch(0, 20, 10), 999), Some(Offset(20)));
    assert_eq!(stored(batch(0, 20, 10), 1000), None);
    for other in [
        batch(0, 9, 10),
        batch(0, 20, 11),
        batch(0, 90, 1),
        batch(1, 10, 10),
    ] {
        assert_eq!(stored(other, 999), None, "{other:?}");
    }
}

#[test]
fn an_older_batch_is_a_duplicate_only_within_its_transaction() {
    let mut states = ProducerStates::new(Offset(0));
    for sequence in 0..14 {
        let offset = 2 * i64::from(sequence);
        states.record(&transactional(batch(0, sequence, 1), offset));
        if sequence == 6 {
            states.record(&marker(offset + 1, 0));
        }
        let stored_before = |old| states.stored_before(&batch(0, old, 1), true, Timestamp(0));
        let stored = (0..14).filter(|old| stored_before(*old).is_some());
        let first = if sequence < 6 { 0 } else { 7 };
        assert_eq!(Vec::from_iter(stored), Vec::from_iter(first..sequence - 4));
    }
}

/// Breaks in production: records of a transaction are committed, but never stored.
#[test]
fn a_batch_is_no_copy_of_one_whose_transaction_has_ended() {
    let mut states = ProducerStates::new(Offset(0));
    states.record(&transactional(batch(0, 0, 3), 0));
    let again = |states: &ProducerStates| states.check(&batch(0, 0, 3), true, false, Origin::Client);
    assert!(matches!(again(&states), Ok(Verdict::Duplicate(_))));
    states.record(&marker(3, 0));
    assert_eq!(expected(again(&states)), Some(3));
    states.record(&transactional(batch(0, 3, 1), 4));
    assert_eq!(expected(again(&states)), Some(4));
    let next = states.check(&batch(0, 3, 1), true, false, Origin::Client);
    assert!(matches!(next, Ok(Verdict::Duplicate(_))));
}

#[test]
fn memory_is_bounded() {
    let mut states = ProducerStates::new(Offset(0));
    for id in 0..=PRODUCERS_MAX as i64 {
        write_as(&mut states, id, id, id);
    }
    assert!(states.len() <= PRODUCERS_MAX);
    assert!(states.get(ProducerId(0)).is_none());
    assert!(states.get(ProducerId(PRODUCERS_MAX as i64)).is_some());
}

#[test]
fn a_producer_that_copies_old_records_is_not_the_first_to_be_forgotten() {
    // Otherwise it would lose its sequences between two batches, and a retry would be stored twice.
    let mut states = ProducerStates::new(Offset(0));
    for id in 0..PRODUCERS_MAX as i64 {
        write_as(&mut states, id, 1000 + id, 1000 + id);
    }
    let now = 1000 + PRODUCERS_MAX as i64;
    write_as(&mut states, -7, 1, now); // one too many: a quarter is removed
    assert!(states.len() <= PRODUCERS_MAX);
    assert!(states.get(ProducerId(-7)).is_some());
    assert!(states.get(ProducerId(0)).is_none());
}

/// Breaks in production: each partition keeps the memory for the most producers that it has ever had.
#[test]
fn expired_producers_keep_no_memory() {
    let table_bytes = |count: i64| {
        let entries = (0..count).map(|id| {
            let mut entry = ProducerEntry::new(ProducerEpoch(0));
            entry.last_timestamp = Timestamp(id);
            (ProducerId(id), entry)
        });
        let mut states = ProducerStates::from_entries(Offset(0), entries, Timestamp(0), 4);
        states.expire(Timestamp(count), 4);
        assert_eq!(states.len(), 3);
        states.producers.allocation_size()
    };
    assert_eq!(table_bytes(100), table_bytes(1000));
}
