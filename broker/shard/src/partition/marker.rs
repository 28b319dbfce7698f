//! Appends the markers that end transactions (KIP-98).

use bytes::BytesMut;
use engine::batch::{BatchBuilder, BuildError, ControlRecordType, EndTransactionMarker};
use types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use super::append::Origin;
use super::partition::Partition;
use super::produce_error::ProduceError;

/// Never has records: it ends the last transaction of a producer id.
const LAST_EPOCH: ProducerEpoch = ProducerEpoch(i16::MAX);

/// The outcome of a producer's transaction, as the coordinator sends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Marker {
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    pub is_committed: bool,
    pub coordinator_epoch: i32,
    /// The marker has a greater epoch than the records of its transaction (KIP-890).
    pub has_own_epoch: bool,
}

impl Marker {
    pub(super) fn to_batch(self) -> Result<BytesMut, BuildError> {
        let kind = match self.is_committed {
            true => ControlRecordType::Commit,
            false => ControlRecordType::Abort,
        };
        let value = EndTransactionMarker {
            coordinator_epoch: self.coordinator_epoch,
        };
        let now = Timestamp(reactor::wall_ms());
        let mut batch = BatchBuilder::new(Offset(0))
            .producer(self.producer_id, self.producer_epoch, Sequence::NONE)
            .transactional()
            .control();
        batch.append(now, Some(&kind.key()), Some(&value.value()));
        batch.build()
    }
}

impl Partition {
    /// Appends a marker, also if the producer wrote nothing here: later records with an older epoch are then rejected.
    /// Returns the offset up to which the log has to be replicated.
    pub fn append_marker(&self, marker: &Marker) -> Result<Offset, ProduceError> {
        if !self.leads() {
            return Err(ProduceError::Unavailable(ErrorCode::NotLeaderOrFollower));
        }
        self.check_in_sync().map_err(ProduceError::NotEnoughReplicas)?;
        if self
            .log
            .had_later_coordinator(marker.producer_id, marker.coordinator_epoch)
        {
            return Err(ProduceError::Transaction(ErrorCode::TransactionCoordinatorFenced));
        }
        let (id, epoch) = (marker.producer_id, marker.producer_epoch);
        // Timeline of the loss otherwise: a marker is sent twice, and the second one arrives in the next transaction.
        let is_late = marker.has_own_epoch && epoch < LAST_EPOCH && self.log.has_open_transaction(id, epoch);
        if is_late {
            return Err(ProduceError::Transaction(ErrorCode::InvalidProducerEpoch));
        }
        let appended = self.append(marker.to_batch()?, Origin::Coordinator)?;
        // A batch that waits for the answer of the coordinator came before the marker.
        self.transaction_queues.void(marker.producer_id);
        Ok(appended.commit_offset())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partition::tests::partition;

    const PRODUCER: ProducerId = ProducerId(7);

    /// A transactional batch with one record, the first of its epoch.
    fn write(partition: &Partition, epoch: i16) -> Result<(), ProduceError> {
        let mut batch = BatchBuilder::new(Offset(0))
            .producer(PRODUCER, ProducerEpoch(epoch), Sequence(0))
            .transactional();
        batch.append(Timestamp(reactor::wall_ms()), None, Some(b"value"));
        partition.append(batch.build()?, Origin::Client).map(drop)
    }

    fn marker(epoch: i16, coordinator_epoch: i32) -> Marker {
        Marker {
            producer_id: PRODUCER,
            producer_epoch: ProducerEpoch(epoch),
            is_committed: true,
            coordinator_epoch,
            has_own_epoch: true,
        }
    }

    fn code(appended: Result<Offset, ProduceError>) -> ErrorCode {
        appended.map_or_else(|error| error.code(), |_| ErrorCode::None)
    }

    /// Makes everything durable. Returns the distance between the last stable offset and the end of the log.
    async fn undecided(partition: &Partition) -> i64 {
        let end = partition.log.end_offset();
        partition.commit(end).await.unwrap();
        end.0 - partition.log.last_stable_offset().0
    }

    /// Breaks in production: the coordinator sends a marker again whose answer was lost, is rejected, and the producer waits for ever.
    /// Or the marker ends the next transaction.
    #[test]
    fn a_repeated_marker_is_accepted_between_transactions() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = partition(temp.path()).await;
            write(&partition, 3).unwrap();
            assert_eq!(undecided(&partition).await, 1);
            for _ in 0..2 {
                assert_eq!(code(partition.append_marker(&marker(4, 0))), ErrorCode::None);
                assert_eq!(undecided(&partition).await, 0);
            }
            write(&partition, 4).unwrap();
            assert_eq!(
                code(partition.append_marker(&marker(4, 0))),
                ErrorCode::InvalidProducerEpoch
            );
            assert_eq!(undecided(&partition).await, 1);
        })
        .unwrap();
    }

    /// Breaks in production: a coordinator that was suspended ends a transaction that its successor has not decided.
    #[test]
    fn a_former_coordinator_is_fenced() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = partition(temp.path()).await;
            write(&partition, 0).unwrap();
            assert_eq!(code(partition.append_marker(&marker(1, 6))), ErrorCode::None);
            write(&partition, 1).unwrap();
            let late = partition.append_marker(&marker(2, 5));
            assert_eq!(code(late), ErrorCode::TransactionCoordinatorFenced);
            assert_eq!(undecided(&partition).await, 1);
        })
        .unwrap();
    }

    /// Breaks in production: the last transaction of a producer id never ends, or a zombie writes after it.
    #[test]
    fn the_last_epoch_of_a_producer_id_ends_its_transaction() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = partition(temp.path()).await;
            write(&partition, i16::MAX - 1).unwrap();
            for _ in 0..2 {
                assert_eq!(
                    code(partition.append_marker(&marker(i16::MAX, 0))),
                    ErrorCode::None
                );
            }
            assert_eq!(undecided(&partition).await, 0);
            let late = write(&partition, i16::MAX - 1).unwrap_err();
            assert_eq!(late.code(), ErrorCode::InvalidProducerEpoch);
        })
        .unwrap();
    }
}
