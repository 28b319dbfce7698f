use std::path::Path;
use std::rc::Rc;

use config::MirrorPhase;
use engine::batch::BatchBuilder;
use engine::log::AppendError;
use types::{ErrorCode, ProducerId};
use uuid::Uuid;

use super::*;
use crate::fetch::read::diverging_from;
use crate::partition::tests::{facts, fetched, partition, reopened};
use crate::partition::{Origin, RoleFacts};

pub const EPOCH: LeaderEpoch = LeaderEpoch(1005);
pub const OWN_IDS_BELOW: i64 = 100;

/// The role of a mirror's only replica.
pub fn role(epoch: i32, phase: MirrorPhase) -> RoleFacts {
    let mark = MirrorTopic {
        link: "old-cluster".to_owned(),
        link_id: Uuid::from_u128(2),
        source_topic_id: Uuid::from_u128(3),
        phase,
        generation: 0,
        created_ms: 0,
        is_in_rollback: false,
        own_producer_ids_below: ProducerId(OWN_IDS_BELOW),
    };
    RoleFacts {
        mirror: Some(mark),
        ..RoleFacts::alone(epoch)
    }
}

/// An empty mirror that this broker leads in [`EPOCH`].
pub async fn mirror(dir: &Path) -> Rc<Partition> {
    let partition = Rc::new(partition(dir).await);
    partition.take_role(role(EPOCH.0, MirrorPhase::Copying));
    partition.log.sync().await.unwrap();
    partition
}

pub fn with_record(mut batch: BatchBuilder) -> BytesMut {
    batch.append(Timestamp(reactor::wall_ms()), None, Some(b"value"));
    batch.build().unwrap()
}

/// Appends and commits one record that has the source's leader epoch `epoch`.
pub async fn copy(partition: &Partition, batch: BatchBuilder, epoch: i32) {
    let batch = with_record(batch.leader_epoch(LeaderEpoch(epoch)));
    let appended = partition.append_mirrored(EPOCH, batch).unwrap().unwrap();
    partition.commit(appended.commit_offset()).await.unwrap();
}

fn at(offset: i64) -> BatchBuilder {
    BatchBuilder::new(Offset(offset))
}

/// Breaks in production: a batch loses its offset or epoch, the log's epochs pass the partition's, or a deposed leader goes on copying.
#[test]
fn batches_keep_their_offsets_and_epochs() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = mirror(temp.path()).await;
        let log = &partition.log;
        log.set_replicated(true);
        copy(&partition, at(0), -1).await;
        copy(&partition, at(1), 5).await;
        assert!(log.expects_no_gaps());
        copy(&partition, at(9), -1).await;
        assert!(!log.expects_no_gaps());
        let epochs = [0, 1, 9].map(|offset| log.epoch_of(Offset(offset)));
        assert_eq!(epochs, [0, 5, 5].map(|epoch| Some(LeaderEpoch(epoch))));
        assert_eq!(log.high_watermark(), Offset(10));
        assert_eq!(partition.metrics.messages_in.get(), 3);

        let ahead = partition.append_mirrored(EPOCH, with_record(at(10).leader_epoch(EPOCH)));
        assert!(matches!(
            ahead,
            Some(Err(FollowerAppendError::Append(AppendError::EpochAhead { .. })))
        ));
        partition.take_role(role(EPOCH.0 + 1, MirrorPhase::FailingOver));
        for epoch in [EPOCH, LeaderEpoch(EPOCH.0 + 1)] {
            assert!(partition.append_mirrored(epoch, with_record(at(10))).is_none());
        }
        assert_eq!(
            (log.end_offset(), log.latest_epoch()),
            (Offset(10), Some(LeaderEpoch(5)))
        );
    })
    .unwrap();
}

/// Breaks in production: on the way back, an election without records makes the source's next batch stale for ever.
#[test]
fn an_adopted_log_forgets_its_empty_epoch() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = partition(temp.path()).await;
        partition.append(with_record(at(0)), Origin::Client).unwrap();
        partition.take_role(RoleFacts::alone(9));
        partition.log.sync().await.unwrap();
        partition.take_role(role(EPOCH.0, MirrorPhase::Copying));
        assert_eq!(partition.log.latest_epoch(), Some(LeaderEpoch(0)));
        let early = partition.append_mirrored(EPOCH, with_record(at(1).leader_epoch(LeaderEpoch(3))));
        assert!(
            matches!(
                early,
                Some(Err(FollowerAppendError::Append(AppendError::Refused { .. })))
            ),
            "the disk still has epoch 9: {early:?}"
        );
        partition.log.sync().await.unwrap();
        copy(&partition, at(1), 3).await;
        assert_eq!(partition.log.latest_epoch(), Some(LeaderEpoch(3)));
    })
    .unwrap();
}

/// Breaks in production: a follower has records of an epoch that its new leader lacks, and never learns where to truncate.
#[test]
fn a_follower_with_a_later_epoch_learns_where_it_diverges() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = mirror(temp.path()).await;
        let diverging = |epoch, offset| diverging_from(&partition, LeaderEpoch(epoch), Offset(offset));
        assert_eq!(diverging(7, 0), Ok(None));
        assert_eq!(diverging(7, 4), Ok(Some((7, 0))));
        copy(&partition, at(0), 5).await;
        copy(&partition, at(1), 5).await;
        assert_eq!(diverging(5, 2), Ok(None));
        assert_eq!(diverging(5, 4), Ok(Some((5, 2))));
        assert_eq!(diverging(7, 1), Ok(Some((5, 2))));
    })
    .unwrap();
}

/// Breaks in production: a consumer that is ahead of the mirror resets its position, or one whose records were truncated keeps it.
#[test]
fn the_last_epoch_is_open_unless_it_was_just_truncated() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = mirror(temp.path()).await;
        let open = || [-1, 4, 5, 7, 8].map(|epoch| partition.is_epoch_open(LeaderEpoch(epoch)));
        assert_eq!(open(), [false, true, true, true, true]);
        assert!(partition.lags_behind(Offset(5000)));
        copy(&partition, at(0), 5).await;
        assert_eq!(open(), [false, false, true, true, true]);
        partition.set_truncated(Some(Truncated {
            end: Offset(1),
            last_epoch: LeaderEpoch(7),
        }));
        assert_eq!(open(), [false, false, false, false, true]);
        copy(&partition, at(1), 5).await;
        assert_eq!(open(), [false, false, true, true, true]);

        let promoted = MirrorPhase::Promoted {
            leader_epoch: LeaderEpoch(2000),
            is_failover: false,
        };
        partition.take_role(role(2000, promoted));
        assert_eq!(open(), [false; 5]);
        assert!(!partition.lags_behind(Offset(5000)));
        assert_eq!(partition.end_of_epoch(EPOCH), Some((LeaderEpoch(5), Offset(2))));
    })
    .unwrap();
}

/// Breaks in production: records that the source has deleted stay readable, or its retention erases a mirror that it has overtaken.
#[test]
fn the_log_start_follows_the_source_within_the_log() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = mirror(temp.path()).await;
        copy(&partition, at(0), 5).await;
        partition.follow_source_start(EPOCH, Offset(50));
        assert_eq!(partition.log.start_offset(), Offset(0));
        let batch = with_record(at(1).leader_epoch(LeaderEpoch(5)));
        partition.append_mirrored(EPOCH, batch).unwrap().unwrap();
        partition.follow_source_start(EPOCH, Offset(2));
        assert_eq!(partition.log.start_offset(), Offset(1));
        partition.commit(Offset(2)).await.unwrap();
        assert_eq!(partition.log.start_offset(), Offset(2));
        assert!(partition.is_at_rest());
    })
    .unwrap();
}

/// Breaks in production: a mirror moves to another disk while its followers lag, and keeps records that the source has deleted.
#[test]
fn the_source_start_outlives_the_open_log_within_its_epoch() {
    let replicated = |epoch| RoleFacts {
        mirror: role(epoch, MirrorPhase::Copying).mirror,
        ..facts(epoch, true, &[1, 2, 3])
    };
    for (later_epoch, start) in [(EPOCH.0, Offset(2)), (EPOCH.0 + 1, Offset(0))] {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = partition(temp.path()).await;
            partition.take_role(replicated(EPOCH.0));
            partition.log.sync().await.unwrap();
            for offset in 0..3 {
                copy(&partition, at(offset), 5).await;
            }
            partition.follow_source_start(EPOCH, Offset(2));
            let moved = reopened(partition, temp.path(), replicated(later_epoch)).await;
            assert_eq!(moved.log.start_offset(), Offset(0));
            for follower in [2, 3] {
                moved.follower_fetched(fetched(follower, 3));
            }
            assert_eq!(
                (moved.log.start_offset(), moved.log.high_watermark()),
                (start, Offset(3))
            );
        })
        .unwrap();
    }
}

/// Breaks in production: a change of the ISR or a move to another disk lets a truncated leader serve in its old epoch, where no consumer
/// validates its position.
#[test]
fn a_withdrawn_leader_returns_only_in_the_next_epoch() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = mirror(temp.path()).await;
        partition.withdraw();
        partition.take_role(role(EPOCH.0, MirrorPhase::Copying));
        assert!(!partition.leads() && !partition.is_at_rest());
        let same_role = role(EPOCH.0, MirrorPhase::Copying);
        let partition = reopened(Rc::into_inner(partition).unwrap(), temp.path(), same_role).await;
        assert!(!partition.leads() && !partition.is_at_rest());
        let error = partition.append(with_record(at(0)), Origin::Client).unwrap_err();
        assert_eq!(error.code(), ErrorCode::NotLeaderOrFollower);
        partition.take_role(role(EPOCH.0 + 1, MirrorPhase::Copying));
        assert!(partition.copies_in(LeaderEpoch(EPOCH.0 + 1)) && partition.is_at_rest());
    })
    .unwrap();
}

/// Breaks in production: the source's first batch begins below its log start, and the leader's old high watermark stops the broker.
#[test]
fn the_high_watermark_follows_an_empty_log_that_starts_over() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = mirror(temp.path()).await;
        for start in [150, 100] {
            partition.log.start_over(Offset(start)).await.unwrap();
            partition.advance();
            partition.after_truncation();
        }
        copy(&partition, at(100), 5).await;
        assert_eq!(partition.log.high_watermark(), Offset(101));
        assert_eq!(
            partition.leading(|leader| leader.epoch_start()),
            Some(Offset(100))
        );
    })
    .unwrap();
}
