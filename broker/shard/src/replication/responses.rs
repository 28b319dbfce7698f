//! Handles a leader's response on the follower: appends its records, or starts the work that the rules of `engine::replica` ask for.

use std::rc::Rc;
use std::time::Duration;

use bytes::BytesMut;
use engine::batch::{Batch, BatchHeader};
use engine::log::{AppendError, FollowerAppendError};
use engine::recovery::Purge;
use engine::replica::{Diverging, FetchedPartition, FollowerAction, Refusal, Tiered};
use engine::thresholds;
use net::fetch::ReplicaFetchedPartition;
use types::{ErrorCode, LeaderEpoch, Offset, PartitionId, TopicIdPartition};

use super::bootstrap::Bootstrap;
use super::commits::Commit;
use super::fetchers::Fetcher;
use super::follower_throttle::ResponseSize;
use super::leader_session::Purpose;
use super::log_start::sync_and_report;
use super::repair::repair;
use super::room;
use crate::partition::{Partition, RemoteTier};
use crate::shard::Shard;

/// How long the other partitions of a response wait for logs that open. A guess: a few opens on a cloud disk.
const OPEN_WAIT_MAX: Duration = Duration::from_millis(50);

/// From this size on, the records of a replica that is behind count as a backlog. Smaller responses cost the journal less than a
/// segment's fsync would cost the disk. A guess.
const BACKLOG_BYTES_MIN: u64 = 64 << 10;
const BACKLOG_BYTES_MIN_SIMULATED: u64 = 1 << 10;

/// The fetch that a response names.
#[derive(Clone, Copy)]
pub(super) struct Answered {
    pub(super) fetch_number: u64,
    pub(super) is_streamed: bool,
}

/// Returns when the records are appended. Their commits continue in other tasks.
pub(super) async fn handle(
    shard: &Rc<Shard>,
    fetcher: &Rc<Fetcher>,
    items: Vec<ReplicaFetchedPartition>,
    answered: Answered,
) {
    let mut closed = Vec::new();
    for fetched in items {
        let key = key_of(&fetched);
        if fetched.error == ErrorCode::FencedLeaderEpoch {
            // The image that ends this epoch starts the next fetch.
            if fetcher.is_current(&key, answered.fetch_number) {
                shard.replication.fetchers.unfollow(&key);
                shard.replication.transfers.wake();
            }
        } else if let Some(partition) = shard.partitions.opened(&key) {
            handle_partition(shard, fetcher, partition, fetched, answered);
        } else if needs_open_log(shard, fetcher, &fetched, answered) {
            closed.push(fetched);
        }
    }
    if !closed.is_empty() {
        let opens = closed
            .iter()
            .map(|fetched| async { shard.partition(&key_of(fetched)).await });
        let _opened_or_late = reactor::timeout(OPEN_WAIT_MAX, reactor::join_all(opens)).await;
    }
    for fetched in closed {
        match shard.partitions.opened(&key_of(&fetched)) {
            Some(partition) => handle_partition(shard, fetcher, partition, fetched, answered),
            None => fetch_when_open(shard, fetcher, key_of(&fetched), answered),
        }
    }
}

fn key_of(fetched: &ReplicaFetchedPartition) -> TopicIdPartition {
    TopicIdPartition::new(fetched.topic_id, PartitionId(fetched.index))
}

/// The leader's remote part, and the same if it is complete.
fn tiers_of(fetched: &ReplicaFetchedPartition) -> (Option<RemoteTier>, Option<RemoteTier>) {
    let tier = fetched.remote_tier.as_deref().and_then(RemoteTier::parse);
    (
        tier,
        tier.filter(|tier| tier.is_complete(Offset(fetched.log_start_offset))),
    )
}

/// Handles one item of a response.
fn handle_partition(
    shard: &Rc<Shard>,
    fetcher: &Rc<Fetcher>,
    partition: Rc<Partition>,
    fetched: ReplicaFetchedPartition,
    answered: Answered,
) {
    let (key, (tier, complete_tier)) = (partition.id, tiers_of(&fetched));
    if !fetched.records.is_empty() {
        partition.mark_used();
    }
    if let Some(tier) = complete_tier {
        partition.follow_remote_tier(tier);
    }
    let result = to_fetched(&partition, &fetched, tier);
    let decided = fetcher.with_current(&key, answered.fetch_number, |follower| {
        follower.handle_fetched(reactor::now(), &result, &partition.log);
        (follower.poll_action(), follower.leader_epoch())
    });
    let Some((action, epoch)) = decided else { return };
    match action {
        None => {
            tracing::debug!(topic = %partition.topic, partition = key.partition.0, error = fetched.error.name(),
                    "the leader returned an error");
            let (leader, code) = (fetcher.leader, fetched.error.name());
            shard.replication_failed(
                &key,
                &format_args!("broker {leader} returns no usable records: {code}"),
            );
            fetcher.mark_changed(&key);
        }
        // The follower asks again after each pause, because the leader's log start may free the space that it lacks.
        Some(
            FollowerAction::Append {
                high_watermark,
                log_start,
            }
            | FollowerAction::StartOverWith {
                high_watermark,
                log_start,
                ..
            },
        ) if !has_room(shard, fetcher, &partition, &fetched.records) => {
            shard.replication_failed(&key, &"the disk is full");
            partition.follow_watermarks(epoch, high_watermark, log_start);
            sync_and_report(shard, fetcher, &partition);
            fetcher.with(&key, |follower| {
                follower.handle_log(&partition.log);
                follower.handle_failed(reactor::now());
            });
        }
        Some(FollowerAction::Append {
            high_watermark,
            log_start,
        }) => {
            let watermarks = (high_watermark, log_start);
            let records = (fetched.records, fetched.growth_bytes);
            append(
                shard,
                fetcher,
                partition,
                epoch,
                records,
                watermarks,
                answered.is_streamed,
            );
        }
        Some(FollowerAction::Commit) => {
            let commit = Commit {
                partition,
                follower_number: fetcher.number_of(&key),
                watermarks: None,
                size: ResponseSize::default(),
                is_streamed: false,
            };
            commit.start(shard, fetcher);
        }
        Some(FollowerAction::StartAtTieredEnd) => {
            let log_start = result.log_start;
            if result.refusal == Some(Refusal::OffsetMovedToTieredStorage) {
                // The logs do not diverge. DeleteRecords must not wait for the bucket.
                partition.follow_watermarks(epoch, result.high_watermark, log_start);
                sync_and_report(shard, fetcher, &partition);
            }
            if let Some(tier) = tier {
                let topic = partition.topic.clone();
                let bootstrap = Bootstrap {
                    key,
                    topic,
                    epoch,
                    log_start,
                    tier,
                };
                bootstrap.spawn(shard, fetcher);
            }
        }
        // In its own task: it may wait for compaction or another user of the log, and must not delay the
        // other partitions.
        Some(action) => {
            // Other actions need no records, and must not keep the whole response in memory.
            let records = match action {
                FollowerAction::StartOverWith { .. } => fetched.records,
                _ => BytesMut::new(),
            };
            spawn_repair(shard, fetcher, partition, epoch, action, records);
        }
    }
}

/// Whether the disk has room for the records. Logs when the partition pauses for that reason, and when it continues.
fn has_room(shard: &Shard, fetcher: &Fetcher, partition: &Partition, records: &[u8]) -> bool {
    let has_room = room::claim(shard, partition, records);
    if !records.is_empty() && fetcher.note_room(&partition.id, has_room) {
        let (topic, partition) = (&partition.topic, partition.id.partition.0);
        match has_room {
            true => tracing::info!(%topic, partition, "disk has free space again: replication continues"),
            false => tracing::warn!(%topic, partition, "disk full: replication pauses"),
        }
    }
    has_room
}

/// Truncates the log. The partition is fetched again when the task has ended.
fn spawn_repair(
    shard: &Rc<Shard>,
    fetcher: &Rc<Fetcher>,
    partition: Rc<Partition>,
    epoch: LeaderEpoch,
    action: FollowerAction,
    records: BytesMut,
) {
    let (shard, fetcher, key) = (shard.clone(), fetcher.clone(), partition.id);
    fetcher.work_begins();
    // The partition leaves the session. Otherwise the leader would answer each fetch at once, with the same response.
    fetcher.mark_changed(&key);
    let number = fetcher.number_of(&key);
    reactor::spawn(async move {
        let repaired = repair(&shard, &partition, fetcher.leader, epoch, action).await;
        if let Err(error) = &repaired {
            error.report(&shard, &partition);
        }
        match (repaired, action) {
            // A later follower may have a truncation of its own under way, and must not fetch before its end.
            _ if fetcher.number_of(&key) != number => {}
            (
                Ok(()),
                FollowerAction::StartOverWith {
                    high_watermark,
                    log_start,
                    ..
                },
            ) => {
                let watermarks = (high_watermark, log_start);
                append(
                    &shard,
                    &fetcher,
                    partition,
                    epoch,
                    (records, 0),
                    watermarks,
                    false,
                );
            }
            (Ok(()), _) => fetcher.with(&key, |follower| follower.handle_log(&partition.log)),
            (Err(_), _) => fetcher.with(&key, |follower| follower.handle_failed(reactor::now())),
        }
        fetcher.work_ends();
    })
    .detach();
}

/// Whether a response item has records, or other work on the log. Otherwise the log stays closed, and only its high watermark rises.
fn needs_open_log(
    shard: &Shard,
    fetcher: &Fetcher,
    fetched: &ReplicaFetchedPartition,
    answered: Answered,
) -> bool {
    let (key, (_, tier)) = (key_of(fetched), tiers_of(fetched));
    let has_watermarks_only =
        fetched.error.is_ok() && fetched.records.is_empty() && fetched.diverging_epoch.is_none();
    let log_start = fetcher.with_current(&key, answered.fetch_number, |follower| {
        follower.position().log_start
    });
    let has_records_to_delete = log_start.is_some_and(|own| fetched.log_start_offset > own.0);
    let has_new_part = tier.is_some_and(|tier| tier.is_news_to(shard.partitions.known_remote_part(&key)));
    let is_needed = !has_watermarks_only || has_records_to_delete || has_new_part;
    // The high watermark of an outdated response may belong to other records than those of this log.
    if !is_needed && log_start.is_some() {
        shard
            .partitions
            .raise_high_watermark(&key, Offset(fetched.high_watermark));
    }
    is_needed
}

/// Pauses a partition until its log is open. The other partitions continue, and this one gets its records again.
fn fetch_when_open(shard: &Rc<Shard>, fetcher: &Rc<Fetcher>, key: TopicIdPartition, answered: Answered) {
    if !fetcher.is_current(&key, answered.fetch_number) {
        return;
    }
    let (shard, fetcher, number) = (shard.clone(), fetcher.clone(), fetcher.number_of(&key));
    fetcher.with(&key, |follower| follower.handle_failed(reactor::now()));
    fetcher.work_begins();
    reactor::spawn(async move {
        match shard.partition(&key).await {
            Ok(partition) if fetcher.number_of(&key) == number && fetcher.is_paused(&key) => {
                fetcher.with(&key, |follower| follower.handle_log(&partition.log));
            }
            Ok(_) => {}
            Err(code) => {
                shard.replication_failed(&key, &format_args!("cannot open the log: {}", code.name()))
            }
        }
        fetcher.work_ends();
    })
    .detach();
}

fn to_fetched(
    partition: &Partition,
    fetched: &ReplicaFetchedPartition,
    tier: Option<RemoteTier>,
) -> FetchedPartition {
    let tiered_end = tier.map(|tier| tier.tiered_end());
    let tiered = tiered_end
        .filter(|end| end.0 > fetched.log_start_offset)
        .map(|end| Tiered {
            end,
            is_copy_disabled: partition.config().remote.is_copy_disabled,
        });
    let first_batch = BatchHeader::peek(&fetched.records);
    FetchedPartition {
        refusal: match fetched.error {
            ErrorCode::None => None,
            ErrorCode::OffsetOutOfRange => Some(Refusal::OffsetOutOfRange),
            ErrorCode::OffsetMovedToTieredStorage => Some(Refusal::OffsetMovedToTieredStorage),
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::UnknownTopicId
            | ErrorCode::UnknownTopicOrPartition => Some(Refusal::NotLeader),
            _ => Some(Refusal::Other),
        },
        high_watermark: Offset(fetched.high_watermark),
        log_start: Offset(fetched.log_start_offset),
        diverging: fetched.diverging_epoch.map(|diverging| Diverging {
            epoch: LeaderEpoch(diverging.epoch),
            end_offset: Offset(diverging.end_offset),
        }),
        first_batch: first_batch.map(|header| (header.base_offset(), header.leader_epoch())),
        tiered,
        purge: fetched.purge.map(|(below, id, _)| Purge {
            below: Offset(below),
            id,
        }),
        cleaned: Offset(fetched.purge.map_or(0, |(.., cleaned)| cleaned)),
    }
}

/// Appends the records of a response, and starts their commit. An error pauses the follower.
fn append(
    shard: &Rc<Shard>,
    fetcher: &Rc<Fetcher>,
    partition: Rc<Partition>,
    epoch: LeaderEpoch,
    (records, growth_bytes): (BytesMut, u32),
    (high_watermark, log_start): (Offset, Offset),
    is_streamed: bool,
) {
    let (key, bytes) = (partition.id, records.len());
    let is_large = bytes as u64 >= thresholds::pick(BACKLOG_BYTES_MIN, BACKLOG_BYTES_MIN_SIMULATED);
    // The high watermark waits for every replica that producers wait for.
    let is_backlog = is_large && partition.log.end_offset() < high_watermark;
    if is_backlog {
        partition.log.set_appending_backlog(true);
    }
    let appended = append_batches(fetcher, &partition, epoch, records);
    if is_backlog {
        partition.log.set_appending_backlog(false);
    }
    match &appended {
        Ok(_) if bytes > 0 => fetcher.set_doubt(&key, false),
        Ok(_) => {}
        Err(
            ReplicateError::Gap { .. }
            | ReplicateError::Overlap { .. }
            | ReplicateError::Append(
                FollowerAppendError::Batch(_)
                | FollowerAppendError::Append(AppendError::UnexpectedOffset { .. }),
            ),
        ) => fetcher.set_doubt(&key, true),
        // A flipped bit has lowered the epoch of the leader's batch, or raised that of an earlier one.
        Err(ReplicateError::Append(FollowerAppendError::Append(AppendError::StaleEpoch { .. }))) => {
            if fetcher.has_doubt(&key) {
                partition.log.doubt_latest_epoch();
            }
            fetcher.set_doubt(&key, true);
        }
        Err(ReplicateError::Append(FollowerAppendError::Append(_))) => {}
    }
    match appended {
        Ok(is_whole) => {
            let is_behind = partition.log.end_offset() < high_watermark;
            let is_leaving = match fetcher.purpose {
                Purpose::CatchUp => !is_behind && !shard.marks.is_copying(&key, shard.node.id),
                Purpose::Replication | Purpose::Repair | Purpose::Salvage => is_behind && is_backlog,
            };
            if is_leaving {
                fetcher.note_leaving(key);
            }
            let has_room = fetcher.undurable.has_room(shard, partition.dir(), bytes);
            let is_streamed = is_streamed && is_whole && !is_leaving && has_room;
            if is_streamed {
                fetcher.with(&key, |follower| follower.handle_appended(&partition.log));
                // For consumers that read from this follower: the commit may end long after that of the records below.
                partition.follow_watermarks(epoch, high_watermark, log_start);
            }
            let commit = Commit {
                size: ResponseSize { bytes, growth_bytes },
                follower_number: fetcher.number_of(&key),
                watermarks: Some((epoch, high_watermark, log_start)),
                partition,
                is_streamed,
            };
            commit.start(shard, fetcher);
        }
        Err(error) => {
            // A mirror has the gaps of its source. The next fetch has the leader verify them.
            let is_expected = partition.is_mirror() && matches!(error, ReplicateError::Gap { .. });
            if !is_expected && shard.admits_replication_line() {
                tracing::error!(topic = %partition.topic, partition = key.partition.0, %error, "cannot append replicated records");
            }
            shard.replication_failed(&key, &error);
            shard.disk_failed(&partition);
            fetcher.with(&key, |follower| follower.handle_failed(reactor::now()));
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum ReplicateError {
    #[error(transparent)]
    Append(#[from] FollowerAppendError),
    #[error("the leader's batch begins at offset {found}, but the log ends at {end} and is not compacted")]
    Gap { end: Offset, found: Offset },
    #[error("the leader's batch at offset {found} overlaps the next one")]
    Overlap { found: Offset },
}

/// Appends whole batches. Returns whether the replica has taken all of them.
fn append_batches(
    fetcher: &Fetcher,
    partition: &Partition,
    epoch: LeaderEpoch,
    mut records: BytesMut,
) -> Result<bool, ReplicateError> {
    while !records.is_empty() {
        let (batch, rest) = Batch::split_first(&records).map_err(FollowerAppendError::from)?;
        let (size_bytes, found, end) = (
            batch.size_bytes(),
            batch.base_offset(),
            partition.log.end_offset(),
        );
        // Where gaps are normal, only the next batch shows that a flipped bit has raised this offset.
        if found > end && batch.overlaps_next(rest) {
            return Err(ReplicateError::Overlap { found });
        }
        if found > end && partition.log.expects_no_gaps() {
            // No checksum covers a base offset. If the leader has verified it, the topic was compacted in the past.
            if !fetcher.has_doubt(&partition.id) {
                return Err(ReplicateError::Gap { end, found });
            }
            partition.log.accept_gaps();
        }
        let batch = records.split_to(size_bytes);
        match partition.append_as_follower(epoch, batch) {
            Some(appended) => appended?,
            None => return Ok(false), // the replica follows another leader now
        };
    }
    Ok(true)
}
