//! Ends the transactions that began in uploaded records and have no marker in the log.
//!
//! A segment is uploaded only below the last stable offset. So each of these transactions was decided, and the last segment's
//! indexes list it if it was aborted.

use bytes::BytesMut;
use engine::batch::{BatchBuilder, BuildError, ControlRecordType, EndTransactionMarker};
use engine::log::{Log, ProducerInfo};
use tiered::format::Indexes;
use types::{LeaderEpoch, LeanSort, Offset, Sequence, Timestamp};

/// The producers whose open transactions begin below `end`, oldest first.
pub fn open_below(log: &Log, end: Offset) -> Vec<ProducerInfo> {
    let mut open = log.producers();
    open.retain(|producer| {
        producer
            .current_transaction_start
            .is_some_and(|start| start < end)
    });
    open.lean_sort_by_key(|producer| producer.current_transaction_start);
    open
}

/// The marker at `offset` for the producer's open transaction.
pub fn marker(
    producer: &ProducerInfo,
    last: &Indexes,
    offset: Offset,
    epoch: LeaderEpoch,
) -> Result<BytesMut, BuildError> {
    // Earlier transactions of the same producer have their markers below the end.
    let mut aborted = last.aborted.iter();
    let kind = match aborted
        .any(|aborted| aborted.producer_id == producer.producer_id && aborted.last_offset >= last.end)
    {
        true => ControlRecordType::Abort,
        false => ControlRecordType::Commit,
    };
    let value = EndTransactionMarker {
        coordinator_epoch: producer.coordinator_epoch.max(0),
    };
    let mut batch = BatchBuilder::new(offset)
        .leader_epoch(epoch)
        .producer(producer.producer_id, producer.epoch, Sequence::NONE)
        .transactional()
        .control();
    batch.append(
        Timestamp(reactor::wall_ms()),
        Some(&kind.key()),
        Some(&value.value()),
    );
    batch.build()
}
