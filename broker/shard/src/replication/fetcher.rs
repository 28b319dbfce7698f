//! The task that fetches from one leading broker: one connection, one session, one fetch at a time.
//!
//! ```text
//! fetch (changed positions) --> response --> append all --> commit all (one journal write) --> fetch (acknowledges them)
//! ```
//! Only one fetch is in flight. The leader handles a connection's requests one after the other. A second
//! fetch would carry outdated positions when the leader reads it, and would get the same records as the
//! first. The next fetch does not wait for commits that are late (`super::commit_times`).

use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use bytes::BytesMut;
use engine::batch::{Batch, BatchHeader};
use engine::log::{AppendError, FollowerAppendError, Purge};
use engine::replica::{Diverging, FetchedPartition, FollowerAction, Refusal, Tiered};
use engine::thresholds;
use futures_util::future::{Either, select};
use net::fetch::{ReplicaFetchResponse, ReplicaFetchedPartition, to_i32};
use types::{Backoff, ErrorCode, LeaderEpoch, Offset, PartitionId, TopicIdPartition};

use super::bootstrap::Bootstrap;
use super::commits::{self, Commit};
use super::fetchers::{Fetcher, LinkState};
use super::follower_throttle::ResponseSize;
use super::leader_session::{FetchError, LeaderLink, Purpose, registration_of};
use super::link::LinkError;
use super::link_watch::LinkWatch;
use super::log_start::sync_and_report;
use super::repair::repair;
use super::room;
use crate::partition::{Partition, RemoteTier};
use crate::shard::Shard;

/// Pause before the next connection attempt. It ends early when partitions are added or removed.
const BACKOFF: Backoff = Backoff::from_millis(20, 1_000);

/// `max.wait.ms` of a fetch while another task truncates or commits a log, because only the next fetch can name that
/// partition. A guess: fifty fetches a second while the task waits for compaction or for free space.
const WAIT_WHILE_WORKING_MS: i32 = 20;

/// How long the other partitions of a response wait for logs that open. A guess: a few opens on a cloud disk.
const OPEN_WAIT_MAX: Duration = Duration::from_millis(50);

/// From this size on, the records of a new replica bypass the journal. Smaller responses cost the journal less than a segment's fsync
/// would cost the disk. A guess.
const BACKLOG_BYTES_MIN: u64 = 64 << 10;
const BACKLOG_BYTES_MIN_SIMULATED: u64 = 1 << 10;

/// Runs as long as the shard.
pub(super) async fn run(shard: Rc<Shard>, fetcher: Rc<Fetcher>) {
    let mut backoff = BACKOFF;
    let mut watch = LinkWatch::new(&shard, fetcher.leader);
    while !fetcher.is_stopped() {
        if fetcher.is_empty() && !watch.needs_probe() {
            fetcher.wake.notified().await;
            continue;
        }
        let began = reactor::now();
        match follow_leader(&shard, &fetcher, &mut watch).await {
            Ok(()) => backoff = BACKOFF,
            // The registration will follow soon.
            Err(FetchError::NotRegistered) => reactor::sleep(BACKOFF.first).await,
            Err(error) => {
                tracing::debug!(leader = %fetcher.leader, %error, "fetching from the leader was interrupted");
                if fetcher.may_delay_producers() {
                    watch.failed();
                }
                if reactor::now().saturating_since(began) > BACKOFF.max {
                    backoff = BACKOFF; // the session worked for a while
                }
                fetcher.link.set(match (&error, fetcher.link.get()) {
                    (FetchError::Link(LinkError::Lost(_)), LinkState::Works) => LinkState::Closed,
                    _ => LinkState::Broken,
                });
                let _woken_or_late = reactor::timeout(backoff.next_delay(), fetcher.wake.notified()).await;
            }
        }
    }
}

/// Runs one connection. Returns `Ok` when no partition is left to follow.
async fn follow_leader(
    shard: &Rc<Shard>,
    fetcher: &Rc<Fetcher>,
    watch: &mut LinkWatch<'_>,
) -> Result<(), FetchError> {
    let mut session = LeaderSession::begin(shard, fetcher).await?;
    if fetcher.is_empty() {
        fetcher.link.set(LinkState::Works);
        watch.works();
    }
    fetcher.begin_session();
    loop {
        let is_over = fetcher.is_empty() && session.leader.in_flight.is_none();
        if is_over || fetcher.is_stopped() {
            return Ok(());
        }
        // The leader ties fetches to one broker epoch. A new registration needs a new session.
        if shard.node.session.broker_epoch().map(|epoch| epoch.0) != Some(session.leader.fetch.broker_epoch) {
            return Err(FetchError::NotRegistered);
        }
        // The leader's previous process answers no more, and may not have closed the connection.
        if registration_of(shard, fetcher.leader) != Some(session.leader.registration) {
            return Err(FetchError::LeaderRestarted);
        }
        if fetcher.purpose == Purpose::CatchUp && session.leader.in_flight.is_none() {
            shard.replication.fetchers.hand_over(shard, fetcher);
        }
        session.send_if_due(watch).await?;
        match session.next_event(watch).await? {
            Event::Changed => {}
            Event::Answer(answer) => handle_response(shard, fetcher, answer).await,
        }
    }
}

enum Event {
    Answer(ReplicaFetchResponse),
    Changed,
}

/// The session of a fetcher with its leader.
struct LeaderSession<'a> {
    shard: &'a Rc<Shard>,
    fetcher: &'a Rc<Fetcher>,
    leader: LeaderLink,
}

impl<'a> LeaderSession<'a> {
    async fn begin(shard: &'a Rc<Shard>, fetcher: &'a Rc<Fetcher>) -> Result<LeaderSession<'a>, FetchError> {
        let mut leader = LeaderLink::connect(shard, fetcher.leader, fetcher.purpose).await?;
        leader.open_session().await?;
        fetcher
            .commits
            .note_fetch(reactor::now().saturating_since(leader.sent));
        Ok(LeaderSession {
            shard,
            fetcher,
            leader,
        })
    }

    /// Sends the next fetch if none is in flight and there is a partition to follow.
    async fn send_if_due(&mut self, watch: &LinkWatch<'_>) -> Result<(), FetchError> {
        let is_due = self.fetcher.has_changes() || self.fetcher.has_session_partitions();
        if self.leader.in_flight.is_some() || !is_due {
            return Ok(());
        }
        let max_bytes = to_i32(self.shard.node.config.replication.fetch_max_bytes);
        let now = reactor::now();
        let (named, forgotten) = self.fetcher.changes(now, max_bytes);
        if named.is_empty() && forgotten.is_empty() && !self.fetcher.has_session_partitions() {
            return Ok(());
        }
        let wait = self.leader.fetch.max_wait_ms;
        if self.fetcher.is_working() {
            self.leader.fetch.max_wait_ms = wait.min(WAIT_WHILE_WORKING_MS);
        }
        if let Some(limit) = self.fetcher.commits.fetch_wait(now) {
            let limit_ms = limit.as_millis().clamp(1, WAIT_WHILE_WORKING_MS as u128) as i32;
            self.leader.fetch.max_wait_ms = wait.min(limit_ms);
        }
        // Only the next fetch can name a partition whose turn has come.
        if !self.fetcher.turns.is_empty()
            && let Some(at) = self.fetcher.turns.next_grant_at(self.shard)
        {
            let until_ms = i32::try_from(at.saturating_since(now).as_millis() + 1).unwrap_or(wait);
            self.leader.fetch.max_wait_ms = self.leader.fetch.max_wait_ms.min(until_ms);
        }
        // Only the response ends the report of a broken link, so an idle leader must not hold it back.
        if watch.is_broken() {
            self.leader.fetch.max_wait_ms = 0;
        }
        let sent = self.leader.send(&named, &forgotten).await;
        self.leader.fetch.max_wait_ms = wait;
        sent
    }

    /// Waits for a response, or for a change to report to the leader.
    async fn next_event(&mut self, watch: &mut LinkWatch<'_>) -> Result<Event, FetchError> {
        let (now, timeout) = (reactor::now(), watch.timeout());
        let silence_ends = match self.leader.in_flight {
            Some(_) => self.leader.sent + timeout,
            None => now + timeout,
        };
        let deadline = self
            .fetcher
            .next_deadline(now)
            .map_or(silence_ends, |at| at.min(silence_ends));
        let until = deadline.saturating_since(now);
        let Some(in_flight) = self.leader.in_flight else {
            watch.works(); // no response could show it
            let _woken_or_late = reactor::timeout(until, self.fetcher.wake.notified()).await;
            return Ok(Event::Changed);
        };
        let event = {
            let receive = pin!(self.leader.link.receive());
            let changed = pin!(reactor::timeout(until, self.fetcher.wake.notified()));
            match select(receive, changed).await {
                Either::Left((frame, _)) => Some(frame?),
                Either::Right((Err(_), _)) if reactor::now() >= silence_ends => {
                    watch.waited(timeout);
                    return Err(FetchError::TimedOut(timeout));
                }
                Either::Right(_) => None,
            }
        };
        let Some(frame) = event else {
            return Ok(Event::Changed);
        };
        let took = reactor::now().saturating_since(self.leader.sent);
        self.fetcher.commits.note_fetch(took);
        watch.waited(took);
        watch.works();
        Ok(Event::Answer(self.leader.accept(in_flight, frame)?))
    }
}

/// Handles a response. When this returns, the appended records are on disk, unless their commits are late.
async fn handle_response(shard: &Rc<Shard>, fetcher: &Rc<Fetcher>, answer: ReplicaFetchResponse) {
    fetcher.link.set(LinkState::Works);
    let (mut appended, mut closed) = (Vec::new(), Vec::new());
    for fetched in answer.partitions {
        let key = key_of(&fetched);
        if fetched.error == ErrorCode::FencedLeaderEpoch {
            // The image that ends this epoch starts the next fetch.
            if fetcher.with_current(&key, |_| ()).is_some() {
                shard.replication.fetchers.unfollow(&key);
                shard.replication.transfers.wake();
            }
        } else if let Some(partition) = shard.partitions.opened(&key) {
            appended.extend(handle_partition(shard, fetcher, partition, fetched).map(Commit::begin));
        } else if needs_open_log(shard, fetcher, &fetched) {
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
            Some(partition) => {
                appended.extend(handle_partition(shard, fetcher, partition, fetched).map(Commit::begin))
            }
            None => fetch_when_open(shard, fetcher, key_of(&fetched)),
        }
    }
    commits::await_all(shard, fetcher, appended).await;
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

/// Handles one item of a response. Returns the commit that it needs.
fn handle_partition(
    shard: &Rc<Shard>,
    fetcher: &Rc<Fetcher>,
    partition: Rc<Partition>,
    fetched: ReplicaFetchedPartition,
) -> Option<Commit> {
    let (key, (tier, complete_tier)) = (partition.id, tiers_of(&fetched));
    if !fetched.records.is_empty() {
        partition.mark_used();
    }
    if let Some(tier) = complete_tier {
        partition.follow_remote_tier(tier);
    }
    let result = to_fetched(&partition, &fetched, tier);
    let decided = fetcher.with_current(&key, |follower| {
        follower.handle_fetched(reactor::now(), &result, &partition.log);
        (follower.poll_action(), follower.leader_epoch())
    });
    let (action, epoch) = decided?;
    match action {
        None => {
            tracing::debug!(topic = %partition.topic, partition = key.partition.0, error = fetched.error.name(),
                    "the leader returned an error");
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
            return append(shard, fetcher, partition, epoch, records, watermarks);
        }
        Some(FollowerAction::Commit) => {
            return Some(Commit {
                partition,
                follower_number: fetcher.number_of(&key),
                watermarks: None,
                size: ResponseSize::default(),
            });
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
    None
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
                if let Some(commit) = append(&shard, &fetcher, partition, epoch, (records, 0), watermarks) {
                    let (commit, end) = commit.begin();
                    commit.end(&shard, &fetcher, end.await);
                }
            }
            (Ok(()), _) => fetcher.with(&key, |follower| follower.handle_log(&partition.log)),
            (Err(_), _) => fetcher.with(&key, |follower| follower.handle_failed(reactor::now())),
        }
        fetcher.work_ends();
        fetcher.wake.notify_one();
    })
    .detach();
}

/// Whether a response item has records, or other work on the log. Otherwise the log stays closed, and only its high watermark rises.
fn needs_open_log(shard: &Shard, fetcher: &Fetcher, fetched: &ReplicaFetchedPartition) -> bool {
    let (key, (_, tier)) = (key_of(fetched), tiers_of(fetched));
    let has_watermarks_only =
        fetched.error.is_ok() && fetched.records.is_empty() && fetched.diverging_epoch.is_none();
    let has_records_to_delete = fetcher
        .with_current(&key, |follower| {
            fetched.log_start_offset > follower.position().log_start.0
        })
        .unwrap_or(false);
    let has_new_part = tier.is_some_and(|tier| tier.is_news_to(shard.partitions.known_remote_part(&key)));
    let is_needed = !has_watermarks_only || has_records_to_delete || has_new_part;
    if !is_needed {
        shard
            .partitions
            .raise_high_watermark(&key, Offset(fetched.high_watermark));
    }
    is_needed
}

/// Pauses a partition until its log is open. The other partitions continue, and this one gets its records again.
fn fetch_when_open(shard: &Rc<Shard>, fetcher: &Rc<Fetcher>, key: TopicIdPartition) {
    let (shard, fetcher, number) = (shard.clone(), fetcher.clone(), fetcher.number_of(&key));
    fetcher.with(&key, |follower| follower.handle_failed(reactor::now()));
    fetcher.work_begins();
    reactor::spawn(async move {
        match shard.partition(&key).await {
            Ok(partition) if fetcher.number_of(&key) == number && fetcher.is_paused(&key) => {
                fetcher.with(&key, |follower| follower.handle_log(&partition.log));
            }
            Ok(_) => {}
            Err(code) => tracing::debug!(partition = key.partition.0, ?code, "cannot open a follower's log"),
        }
        fetcher.work_ends();
        fetcher.wake.notify_one();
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

/// Appends the records of a response. `None` after an error, which pauses the follower.
fn append(
    shard: &Shard,
    fetcher: &Fetcher,
    partition: Rc<Partition>,
    epoch: LeaderEpoch,
    (records, growth_bytes): (BytesMut, u32),
    (high_watermark, log_start): (Offset, Offset),
) -> Option<Commit> {
    let (key, bytes) = (partition.id, records.len());
    let is_backlog = fetcher.purpose == Purpose::CatchUp
        && bytes as u64 >= thresholds::pick(BACKLOG_BYTES_MIN, BACKLOG_BYTES_MIN_SIMULATED);
    if is_backlog {
        partition.log.set_journal_bypassed(true);
    }
    let appended = append_batches(fetcher, &partition, epoch, records);
    if is_backlog {
        partition.log.set_journal_bypassed(false);
    }
    match &appended {
        Ok(()) if bytes > 0 => fetcher.set_doubt(&key, false),
        Ok(()) => {}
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
        Ok(()) => Some(Commit {
            size: ResponseSize { bytes, growth_bytes },
            follower_number: fetcher.number_of(&key),
            watermarks: Some((epoch, high_watermark, log_start)),
            partition,
        }),
        Err(error) => {
            // A mirror has the gaps of its source. The next fetch has the leader verify them.
            if !(partition.is_mirror() && matches!(error, ReplicateError::Gap { .. })) {
                tracing::error!(topic = %partition.topic, partition = key.partition.0, %error, "cannot append replicated records");
            }
            shard.disk_failed(&partition);
            fetcher.with(&key, |follower| follower.handle_failed(reactor::now()));
            None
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

/// Appends whole batches.
fn append_batches(
    fetcher: &Fetcher,
    partition: &Partition,
    epoch: LeaderEpoch,
    mut records: BytesMut,
) -> Result<(), ReplicateError> {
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
            None => break, // the replica follows another leader now
        };
    }
    Ok(())
}
