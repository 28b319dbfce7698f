use std::time::Duration;

use bytes::BytesMut;
use config::{BrokerConfig, ConfigView, Overrides, Settings};
use engine::batch::{self, BatchBuilder, BatchError, Codec, Compression};
use engine::recovery::OpenState;
use engine::replica::{FollowerFetch, Leader};
use types::{BrokerEpoch, BrokerId, ErrorCode, PartitionId, Timestamp};
use uuid::Uuid;

use super::*;
use crate::partition::acknowledgements::Unacknowledged;
use crate::partition::append::Origin;
use crate::partition::produce_error::ProduceError;
use crate::partition::role::{RoleChange, RoleFacts};

/// A partition of a topic that stores batches uncompressed, at most 2,000 bytes each.
async fn uncompressed(dir: &std::path::Path) -> Partition {
    with_compression_type(dir, "uncompressed", 1 << 20).await
}

/// `broker_limit`: `ringlog.max.decompressed.batch.bytes`.
async fn with_compression_type(
    dir: &std::path::Path,
    compression_type: &str,
    broker_limit: usize,
) -> Partition {
    let (broker, _) = BrokerConfig::from_settings(Settings::default()).unwrap();
    let own = [
        ("compression.type", compression_type),
        ("max.message.bytes", "2000"),
    ];
    let own: Overrides = own
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into_iter()
        .collect();
    let none = Overrides::new();
    let config = ConfigView::new(&broker, &none, &none).topic(&own);
    let (log, _) = Log::open(&dir.join("t-0"), Rc::default(), OpenState::default(), None)
        .await
        .unwrap();
    let id = TopicIdPartition::new(Uuid::from_u128(1), PartitionId(0));
    Partition::new(id, "t".into(), log, 0, Arc::new(config), broker_limit)
}

/// Closes the log in `dir` and opens it again, as a move to another log directory does.
pub async fn reopened(partition: Partition, dir: &std::path::Path, role: RoleFacts) -> Partition {
    partition.log.close().await.unwrap();
    let last = partition.to_closed().last_state.unwrap();
    let (log, _) = Log::open(&dir.join("t-0"), Rc::default(), last.state, None)
        .await
        .unwrap();
    let partition = Partition::without_role(partition.id, "t".into(), log, partition.config(), 1 << 20)
        .with_last_state(&last);
    partition.take_role(role);
    partition.resume_leadership(&last);
    partition
}

/// A partition to inspect.
pub async fn partition(dir: &std::path::Path) -> Partition {
    uncompressed(dir).await
}

fn gzipped(value_bytes: usize) -> BatchBuilder {
    let mut batch = BatchBuilder::new(Offset(0)).compression(Compression {
        codec: Codec::Gzip,
        level: None,
    });
    batch.append(Timestamp(reactor::wall_ms()), None, Some(&vec![0; value_bytes]));
    batch
}

/// Breaks in production: a batch that is below `max.message.bytes` only when compressed is stored
/// uncompressed, or the log counts the wrong size.
#[test]
fn a_recompressed_batch_keeps_within_max_message_bytes() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = uncompressed(temp.path()).await;
        let small = partition
            .append(gzipped(1000).build().unwrap(), Origin::Client)
            .unwrap();
        partition.commit(small.commit_offset()).await.unwrap();
        assert!(partition.log.size_bytes() > 1000);
        let large = partition.append(gzipped(100_000).build().unwrap(), Origin::Client);
        assert!(
            matches!(
                large,
                Err(ProduceError::Batch(BatchError::TooLarge { max_bytes: 2000, .. }))
            ),
            "{large:?}"
        );
    })
    .unwrap();
}

/// Breaks in production: a topic with a codec rejects a record that its `max.message.bytes` allows.
#[test]
fn a_topic_with_a_codec_accepts_the_largest_record_of_every_other_codec() {
    reactor::run(reactor::Config::default(), async {
        for stored in ["gzip", "snappy", "lz4", "zstd"] {
            let temp = tempfile::tempdir().unwrap();
            let partition = with_compression_type(temp.path(), stored, 100).await;
            for sent in Codec::ALL {
                let append = |value_bytes| {
                    let batch = gzipped(value_bytes).compression(sent).build().unwrap();
                    partition.append(batch, Origin::Client)
                };
                let records_bytes = match sent {
                    Codec::None => 2000 - batch::HEADER_BYTES,
                    _ => 8000,
                };
                // A record has 9 bytes beside such a value.
                assert!(append(records_bytes - 8).is_err(), "{sent} to {stored}");
                let largest = append(records_bytes - 9).unwrap();
                partition.commit(largest.commit_offset()).await.unwrap();
            }
        }
    })
    .unwrap();
}

/// Breaks in production: a consumer whose pattern matches 10,000 topics never joins its group.
#[test]
fn a_coordinator_has_its_own_limit_for_batches() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = uncompressed(temp.path()).await;
        let append = |value_bytes, origin| {
            let mut batch = BatchBuilder::new(Offset(0));
            batch.append(Timestamp(reactor::wall_ms()), None, Some(&vec![0; value_bytes]));
            let appended = partition.append(batch.build().unwrap(), origin);
            appended.map_err(|error| error.code())
        };
        let (limit, too_large) = (coordinator::APPEND_BYTES_MAX, Some(ErrorCode::MessageTooLarge));
        assert_eq!(append(2000, Origin::Client).err(), too_large);
        assert_eq!(append(limit, Origin::Coordinator).err(), too_large);
        let largest = append(limit - 100, Origin::Coordinator).unwrap();
        partition.commit(largest.commit_offset()).await.unwrap();
    })
    .unwrap();
}

/// This broker is 1 of three replicas.
pub fn facts(leader_epoch: i32, leads: bool, isr: &[i32]) -> RoleFacts {
    let replica = |id: i32| engine::replica::Replica {
        id: BrokerId(id),
        broker_epoch: Some(BrokerEpoch(i64::from(id))),
        is_active: true,
        is_impaired: false,
    };
    RoleFacts {
        own: BrokerId(1),
        lag_max: Duration::from_secs(30),
        leads,
        mirror: None,
        min_insync_max: usize::MAX,
        state: engine::replica::PartitionState {
            leader_epoch: LeaderEpoch(leader_epoch),
            partition_epoch: types::PartitionEpoch(0),
            replicas: [1, 2, 3].map(replica).to_vec(),
            isr: isr.iter().copied().map(BrokerId).collect(),
            min_insync: 2,
        },
    }
}

pub fn fetched(replica: i32, offset: i64) -> FollowerFetch {
    FollowerFetch {
        replica: BrokerId(replica),
        broker_epoch: BrokerEpoch(i64::from(replica)),
        offset: Offset(offset),
        log_start: Offset(0),
        sent_to: Offset(offset),
    }
}

pub fn one_record() -> BytesMut {
    let mut batch = BatchBuilder::new(Offset(0));
    batch.append(Timestamp(reactor::wall_ms()), None, Some(b"value"));
    batch.build().unwrap()
}

/// Breaks in production: behind an open transaction, a `read_committed` consumer polls as often as the producer writes, or misses the commit.
#[test]
fn a_fetch_wakes_only_for_records_that_its_reader_may_read() {
    use futures_util::FutureExt;
    use types::{ProducerEpoch, ProducerId, Sequence};

    use crate::partition::marker::Marker;
    use crate::partition::{FetchWaiter, ReadableEnd};

    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = uncompressed(temp.path()).await;
        let (producer_id, producer_epoch) = (ProducerId(7), ProducerEpoch(0));
        let woken_by = async |end: Offset| {
            let waits = [ReadableEnd::HighWatermark, ReadableEnd::LastStableOffset].map(|readable| {
                let (waiter, woken) = FetchWaiter::once();
                partition.watch(waiter, readable);
                woken
            });
            partition.commit(end).await.unwrap();
            waits.map(|woken| woken.now_or_never().is_some())
        };
        let append = |batch| partition.append(batch, Origin::Client).unwrap().commit_offset();
        assert_eq!(woken_by(append(one_record())).await, [true, true]);
        let mut open = BatchBuilder::new(Offset(0))
            .producer(producer_id, producer_epoch, Sequence(0))
            .transactional();
        open.append(Timestamp(reactor::wall_ms()), None, Some(b"value"));
        assert_eq!(woken_by(append(open.build().unwrap())).await, [true, false]);
        assert_eq!(woken_by(append(one_record())).await, [true, false]);
        let marker = Marker {
            producer_id,
            producer_epoch,
            coordinator_epoch: 0,
            is_committed: true,
            has_own_epoch: false,
        };
        assert_eq!(
            woken_by(partition.append_marker(&marker).unwrap()).await,
            [true, true]
        );
    })
    .unwrap();
}

/// Breaks in production: acks=all is answered when only the leader has the record, or by a broker that no
/// longer leads. Or producers write to a follower.
#[test]
fn producers_wait_for_the_isr_until_the_leadership_ends() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = Rc::new(uncompressed(temp.path()).await);
        partition.take_role(facts(1, true, &[1, 2, 3]));
        let wait = |up_to: i64| {
            let partition = partition.clone();
            reactor::spawn(async move { partition.replicated(Offset(up_to)).await })
        };
        for _ in 0..2 {
            let appended = partition.append(one_record(), Origin::Client).unwrap();
            partition.commit(appended.commit_offset()).await.unwrap();
        }
        assert_eq!(partition.log.high_watermark(), Offset(0));
        let (first, second) = (wait(1), wait(2));
        partition.follower_fetched(fetched(2, 2));
        partition.follower_fetched(fetched(3, 1));
        assert_eq!(first.await, Ok(()));
        assert_eq!(partition.log.high_watermark(), Offset(1));
        assert_eq!(
            partition.take_role(facts(2, false, &[2, 3])),
            RoleChange::BecameFollower
        );
        assert_eq!(second.await, Err(Unacknowledged));
        assert!(matches!(
            partition.append(one_record(), Origin::Client),
            Err(ProduceError::Unavailable(ErrorCode::NotLeaderOrFollower))
        ));
        assert_eq!(
            partition.take_role(facts(1, true, &[1])),
            RoleChange::None,
            "an old image"
        );
    })
    .unwrap();
}

/// Breaks in production: consumers read uncommitted records from a follower, or it appends records of a
/// former leader.
#[test]
fn a_follower_takes_its_high_watermark_from_the_leader() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = uncompressed(temp.path()).await;
        partition.take_role(facts(5, false, &[2, 3]));
        let batch = |offset: i64, epoch: i32| {
            let mut batch = one_record();
            batch::assign(&mut batch, Offset(offset), LeaderEpoch(epoch));
            batch
        };
        assert!(
            partition
                .append_as_follower(LeaderEpoch(4), batch(0, 4))
                .is_none()
        );
        for offset in 0..3 {
            let appended = partition.append_as_follower(LeaderEpoch(5), batch(offset, 5));
            appended.unwrap().unwrap();
        }
        let gap = partition.append_as_follower(LeaderEpoch(5), batch(7, 5));
        assert_eq!(
            gap.unwrap().unwrap().base_offset,
            Offset(7),
            "compaction leaves gaps"
        );
        assert!(
            partition
                .append_as_follower(LeaderEpoch(5), batch(2, 5))
                .unwrap()
                .is_err()
        );
        partition.follow_watermarks(LeaderEpoch(5), Offset(8), Offset(0));
        assert_eq!(
            partition.log.high_watermark(),
            Offset(0),
            "nothing is on the disk"
        );
        partition.log.commit(Offset(8)).await.unwrap();
        partition.follow_watermarks(LeaderEpoch(5), Offset(2), Offset(1));
        assert_eq!(
            (partition.log.high_watermark(), partition.log.start_offset()),
            (Offset(2), Offset(1))
        );
        // Elected as leader, it keeps its high watermark, which advances when the others have fetched.
        assert_eq!(
            partition.take_role(facts(6, true, &[1, 2])),
            RoleChange::BecameLeader
        );
        assert_eq!(partition.log.high_watermark(), Offset(2));
        assert_eq!(partition.leading(Leader::epoch_start), Some(Offset(8)));
        partition.follower_fetched(fetched(2, 8));
        assert_eq!(partition.log.high_watermark(), Offset(8));
    })
    .unwrap();
}

/// Breaks in production: the scrubber finds a wrong leader epoch in an idle log. The log closes, and is never repaired.
#[test]
fn a_closed_partition_remembers_its_false_epoch() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = uncompressed(temp.path()).await;
        let appended = partition.append(gzipped(10).build().unwrap(), Origin::Client);
        partition.commit(appended.unwrap().commit_offset()).await.unwrap();
        let remembered = || partition.to_closed().last_state.unwrap().false_epoch;
        assert_eq!(remembered(), None);
        partition.log.doubt_latest_epoch();
        assert_eq!(remembered(), Some(Offset::ZERO));
    })
    .unwrap();
}

/// Breaks in production: retention deletes all records and the broker restarts. Consumers at the end of the
/// log name the epoch of their last record, and learn at every fetch that the logs diverge.
#[test]
fn an_empty_log_has_its_leader_epoch() {
    let temp = tempfile::tempdir().unwrap();
    reactor::run(reactor::Config::default(), async {
        let partition = uncompressed(temp.path()).await;
        assert_eq!(
            partition.log.offset_for_leader_epoch(LeaderEpoch(0)),
            Some((LeaderEpoch(0), Offset(0)))
        );
        partition.take_role(RoleFacts::alone(3));
        partition.take_role(RoleFacts::alone(2)); // an older image must not lower the epoch
        assert_eq!(partition.log.latest_epoch(), Some(LeaderEpoch(3)));
    })
    .unwrap();
}
