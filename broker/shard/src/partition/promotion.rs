//! When a mirror takes writes: only after its promotion, and after its leader has aborted the source's open transactions.
//!
//! No coordinator of this cluster knows these transactions, so `read_committed` consumers would stop at the first one for ever. Each
//! leader looks for them, because its predecessor may have died before its markers were replicated.

use std::rc::Rc;

use config::MirrorPhase;
use engine::batch::{Batch, BatchHeader, BatchProducer};
use engine::journal::Backlog;
use engine::planted::{self, Bug};
use types::{ErrorCode, LeaderEpoch, ProducerId};

use super::append::Origin;
use super::marker::Marker;
use super::partition::Partition;
use super::produce_error::ProduceError;

impl Partition {
    /// Decides whether a new leader takes writes at once.
    pub(super) fn begin_writes(&self) {
        let has_mark = self.mirror.mark.borrow().is_some();
        self.takes_writes
            .set(!has_mark || planted::is(Bug::MirrorTakesWrites));
        self.mirror
            .is_promotion_pending
            .set(has_mark && !self.is_mirror());
    }

    /// Fails unless this replica leads a topic that takes writes. Each append checks that. Call this before checks that have an effect,
    /// or whose error would mislead.
    pub fn check_writable(&self, records: &[u8]) -> Result<(), ProduceError> {
        if self.takes_writes.get() {
            return Ok(());
        }
        let mark = self.mirror.mark.borrow();
        let Some(mark) = mark.as_ref().filter(|_| self.leads()) else {
            return Err(ProduceError::Unavailable(ErrorCode::NotLeaderOrFollower));
        };
        let link = || mark.link.as_str().into();
        match mark.phase {
            MirrorPhase::Copying => Err(ProduceError::Mirror(link())),
            // A transaction that was committed before the rollback needs its marker.
            MirrorPhase::Promoted { .. } if mark.is_in_rollback && !is_marker(records) => {
                Err(ProduceError::Rollback(link()))
            }
            MirrorPhase::Promoted { .. } if !self.mirror.is_promotion_pending.get() => Ok(()),
            MirrorPhase::Promoting | MirrorPhase::FailingOver | MirrorPhase::Promoted { .. } => {
                if let Some(producer) = producer_of(records) {
                    self.note_rejected(&producer);
                }
                Err(ProduceError::Promoting(link()))
            }
        }
    }

    /// Decides about a batch while `takes_writes` is false.
    ///
    /// Timeline of the loss otherwise: the first batch of a producer is rejected during the promotion, and its second one arrives just
    /// after it. The log accepts any first sequence, and then rejects the retry for good.
    #[cold]
    pub(super) fn admit(&self, records: &[u8]) -> Result<(), ProduceError> {
        self.check_writable(records)?;
        match producer_of(records).is_some_and(|producer| self.is_after_rejected(&producer)) {
            true => Err(ProduceError::AfterRejected),
            false => Ok(()),
        }
    }

    /// Lets the new leader of a promoted topic take writes. Call it after each change of the role, and again from time to time: the
    /// disk may be full. Does nothing for other replicas.
    pub(crate) fn complete_promotion(self: &Rc<Partition>) {
        if !self.mirror.is_promotion_pending.replace(false) {
            return;
        }
        let mark = self.mirror.mark.borrow().clone();
        let Some(mark) = mark else { return };
        let MirrorPhase::Promoted { leader_epoch, .. } = mark.phase else {
            return;
        };
        let end = self.log.end_offset();
        let aborted = self.abort_transactions_before(leader_epoch);
        if self.log.end_offset() > end {
            self.commit_unawaited(Backlog::default());
        }
        if let Err(error) = aborted {
            tracing::debug!(topic = %self.topic, partition = self.id.partition.0, %error, "cannot abort the source's transactions yet");
            return self.mirror.is_promotion_pending.set(true);
        }
        // Only now, because the log keeps a producer with an open transaction.
        self.log
            .forget_restored_producers(mark.own_producer_ids_below, leader_epoch);
        self.takes_writes
            .set(!mark.is_in_rollback && !self.transaction_queues.has_rejected());
    }

    /// Lets a follower forget the producers that its leader forgot, if `batch` is this cluster's first in a promoted or restored log.
    ///
    /// Timeline otherwise: a producer with the id of one of the source's opens a transaction, and inherits the epoch of the source's
    /// coordinator here. This replica is elected, and fences the coordinator that ends the transaction.
    pub(super) fn forget_foreign_producers_before(&self, batch: &[u8]) {
        let forget = |ids_below: ProducerId, first_epoch: LeaderEpoch| {
            let is_own = BatchHeader::peek(batch).is_some_and(|header| header.leader_epoch() >= first_epoch);
            if is_own && self.last_record_epoch() < first_epoch {
                self.log.forget_restored_producers(ids_below, first_epoch);
            }
        };
        if let Some(mark) = &*self.mirror.mark.borrow()
            && let MirrorPhase::Promoted { leader_epoch, .. } = mark.phase
        {
            forget(mark.own_producer_ids_below, leader_epoch);
        }
        if let Some(restored) = &self.config.borrow().remote.restored {
            forget(
                ProducerId(restored.producer_id),
                LeaderEpoch(restored.leader_epoch),
            );
        }
    }

    /// The markers have the producers' own epochs and the lowest coordinator epoch. So they fence nobody on the way back.
    fn abort_transactions_before(&self, epoch: LeaderEpoch) -> Result<(), ProduceError> {
        for (producer_id, producer_epoch) in self.log.transactions_before(epoch) {
            let marker = Marker {
                producer_id,
                producer_epoch,
                is_committed: false,
                coordinator_epoch: 0,
                has_own_epoch: false,
            };
            let appended = self.append(marker.to_batch()?, Origin::Coordinator)?;
            tracing::warn!(topic = %self.topic, partition = self.id.partition.0, %producer_id, offset = %appended.base_offset,
                "aborted a transaction that was open when the mirror was promoted");
        }
        Ok(())
    }
}

fn is_marker(records: &[u8]) -> bool {
    BatchHeader::peek(records).is_some_and(|header| header.attributes().is_control())
}

fn producer_of(records: &[u8]) -> Option<BatchProducer> {
    Batch::split_first(records).ok()?.0.producer()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use config::{Restored, TopicConfig};
    use engine::batch::{BatchBuilder, assign};
    use types::{Offset, ProducerEpoch, Sequence};

    use super::*;
    use crate::partition::RoleFacts;
    use crate::partition::mirror::tests::{EPOCH, OWN_IDS_BELOW, copy, mirror, role, with_record};

    const PROMOTED: MirrorPhase = MirrorPhase::Promoted {
        leader_epoch: LeaderEpoch(2000),
        is_failover: true,
    };

    fn of(producer: i64, sequence: i32, offset: i64) -> BatchBuilder {
        BatchBuilder::new(Offset(offset)).producer(ProducerId(producer), ProducerEpoch(0), Sequence(sequence))
    }

    /// The offset of the batch, and whether it is a duplicate.
    fn write(partition: &Partition, batch: BatchBuilder) -> Result<(i64, bool), ErrorCode> {
        let appended = partition.append(with_record(batch), Origin::Client);
        appended
            .map(|appended| (appended.base_offset.0, appended.duplicate))
            .map_err(|error| error.code())
    }

    fn promote(partition: &Rc<Partition>, epoch: i32) {
        partition.take_role(role(epoch, PROMOTED));
        partition.complete_promotion();
    }

    /// Breaks in production: a producer's record takes an offset of the source, or its error does not say why the topic is read-only.
    #[test]
    fn a_mirror_rejects_producers_and_names_its_link() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = mirror(temp.path()).await;
            let error = partition
                .append(with_record(of(7, 0, 0)), Origin::Client)
                .unwrap_err();
            assert_eq!(error.code(), ErrorCode::PolicyViolation);
            assert!(error.to_string().contains("old-cluster"), "{error}");
            for (epoch, phase) in [
                (EPOCH.0, MirrorPhase::Promoting),
                (EPOCH.0 + 1, MirrorPhase::FailingOver),
            ] {
                partition.take_role(role(epoch, phase));
                partition.complete_promotion();
                assert_eq!(write(&partition, of(7, 0, 0)), Err(ErrorCode::NotEnoughReplicas));
            }
            assert_eq!(partition.log.end_offset(), Offset(0));
        })
        .unwrap();
    }

    /// Breaks in production: a batch overtakes the one that was rejected a moment before the promotion, which is then lost.
    #[test]
    fn a_producer_keeps_its_order_across_the_promotion() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = mirror(temp.path()).await;
            partition.take_role(role(EPOCH.0, MirrorPhase::Promoting));
            assert_eq!(write(&partition, of(7, 0, 0)), Err(ErrorCode::NotEnoughReplicas));
            promote(&partition, 2000);
            assert_eq!(
                write(&partition, of(7, 1, 0)),
                Err(ErrorCode::OutOfOrderSequenceNumber)
            );
            assert_eq!(write(&partition, of(7, 0, 0)), Ok((0, false)));
            assert_eq!(write(&partition, of(7, 1, 0)), Ok((1, false)));
        })
        .unwrap();
    }

    /// Breaks in production: the first record of a local producer passes for a duplicate of the source's, and is lost. Or a producer
    /// repeats a batch whose answer the source lost, and it is stored twice.
    #[test]
    fn only_producers_with_colliding_ids_are_forgotten() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = mirror(temp.path()).await;
            copy(&partition, of(OWN_IDS_BELOW - 1, 0, 0), 5).await;
            copy(&partition, of(OWN_IDS_BELOW, 0, 1), 5).await;
            promote(&partition, 2000);
            assert_eq!(write(&partition, of(OWN_IDS_BELOW, 0, 0)), Ok((1, true)));
            assert_eq!(write(&partition, of(OWN_IDS_BELOW - 1, 0, 0)), Ok((2, false)));
            promote(&partition, 2001);
            assert_eq!(write(&partition, of(OWN_IDS_BELOW - 1, 0, 0)), Ok((2, true)));
        })
        .unwrap();
    }

    /// Follows in epoch 2000, where a colliding id opens a transaction. Then leads, and gets the marker that ends it.
    async fn commit_after_election(
        partition: &Rc<Partition>,
        facts: fn(i32) -> RoleFacts,
    ) -> Result<Offset, ErrorCode> {
        let marker = |coordinator_epoch| Marker {
            producer_id: ProducerId(OWN_IDS_BELOW - 1),
            producer_epoch: ProducerEpoch(0),
            is_committed: true,
            coordinator_epoch,
            has_own_epoch: false,
        };
        partition.take_role(RoleFacts {
            leads: false,
            ..facts(2000)
        });
        let of_source = marker(9).to_batch().unwrap();
        let own = with_record(of(OWN_IDS_BELOW - 1, 0, 0).transactional());
        for (mut batch, offset, epoch) in [(of_source, 0, 5), (own, 1, 2000)] {
            assign(&mut batch, Offset(offset), LeaderEpoch(epoch));
            let appended = partition.append_as_follower(LeaderEpoch(2000), batch);
            appended.unwrap().unwrap();
        }
        partition.log.commit(Offset(2)).await.unwrap();
        partition.take_role(facts(2001));
        partition.complete_promotion();
        partition.append_marker(&marker(0)).map_err(|error| error.code())
    }

    /// Breaks in production: after an election, the epoch of the source's coordinator fences this cluster's. The transaction stays open.
    #[test]
    fn a_follower_of_a_promoted_topic_forgets_colliding_ids() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = mirror(temp.path()).await;
            let committed = commit_after_election(&partition, |epoch| role(epoch, PROMOTED)).await;
            assert_eq!(committed, Ok(Offset(3)));
        })
        .unwrap();
    }

    /// Breaks in production: the same with the coordinator of the cluster that wrote the bucket.
    #[test]
    fn a_follower_of_a_restored_topic_forgets_colliding_ids() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = Rc::new(crate::partition::tests::partition(temp.path()).await);
            let mut config = TopicConfig::clone(&partition.config());
            config.remote.restored = Some(Restored {
                generation: 1,
                leader_epoch: 2000,
                producer_id: OWN_IDS_BELOW,
                prefix: "old/topics/t".to_owned(),
            });
            *partition.config.borrow_mut() = Arc::new(config);
            let committed = commit_after_election(&partition, RoleFacts::alone).await;
            assert_eq!(committed, Ok(Offset(3)));
        })
        .unwrap();
    }

    /// Breaks in production: `read_committed` consumers stop at a transaction of the source for ever. Or a later leader aborts a
    /// transaction of this cluster, which its coordinator then commits.
    #[test]
    fn any_leader_aborts_the_transactions_of_the_source_and_no_others() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = mirror(temp.path()).await;
            copy(&partition, of(500, 0, 0).transactional(), 5).await;
            copy(&partition, of(501, 0, 1).transactional(), 5).await;
            // The leader of epoch 2000 has died.
            partition.take_role(role(2001, PROMOTED));
            assert_eq!(
                write(&partition, BatchBuilder::new(Offset(0))),
                Err(ErrorCode::NotEnoughReplicas)
            );
            partition.complete_promotion();
            assert_eq!(write(&partition, of(900, 0, 0).transactional()), Ok((4, false)));
            promote(&partition, 2002);
            partition.commit(Offset(5)).await.unwrap();
            let log = &partition.log;
            assert_eq!(
                (log.last_stable_offset(), log.end_offset()),
                (Offset(4), Offset(5))
            );
            let aborted = log.aborted_transactions(Offset(0), Offset(5)).unwrap();
            let aborted: Vec<i64> = aborted.iter().map(|aborted| aborted.producer_id.0).collect();
            assert_eq!(aborted, [500, 501]);
        })
        .unwrap();
    }
}
