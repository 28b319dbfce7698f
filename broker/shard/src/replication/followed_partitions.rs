//! The partitions of one shard that a follower fetches: this shard's share of the follower's fetch session.
//!
//! A fetch names only partitions that have moved since the last one. This shard remembers the others, and
//! each partition reports when it has data. So an idle partition costs one entry here, whatever the rate of
//! fetches.

use std::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

use engine::batch::BatchHeader;
use engine::log::{Absent, ReadError, ReadFrom, ReaderId, RemotePart};
use engine::planted::{self, Bug};
use engine::replica::{FollowerFetch, Sending};
use node::throttles::Lane;
use reactor::SendChunk;
use types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Offset, Timestamp, TopicIdPartition};

use super::leader_session::REPAIR_SUFFIX;
use super::leader_throttle::ThrottledRead;
use super::leader_transfer::{self, FormerLeader};
use super::throttles::Turns;
use crate::fetch::read::PartitionRead;
use crate::partition::{Follower, Partition, RemoteTier, Signal};
use crate::shard::Shard;

/// Identifies a fetcher: one connection of a follower's process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FetcherName {
    pub replica: i32,
    pub client: String,
}

/// Tells the shard with a follower's connection which shards it must ask.
#[derive(Default)]
pub struct FollowerSignals {
    /// The shards with news that the follower should get at once.
    pub ready: Signal,
    /// The shards with new watermarks. No fetch waits for them.
    pub watermarks: Signal,
}

/// A follower's position in a partition, as in its fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    pub leader_epoch: i32,
    pub offset: i64,
    pub last_epoch: i32,
    pub log_start: i64,
    /// Negative: see [`doubting`].
    pub max_bytes: i32,
}

/// The `max_bytes` of a follower that got invalid records. Fetches do not check CRCs, so the leader does not know of its damage. It
/// verifies the segment before it answers. Earlier releases read the value as 0, and send one batch.
pub(super) fn doubting(max_bytes: i32) -> i32 {
    -max_bytes.max(1)
}

#[derive(Debug)]
struct Followed {
    position: Position,
    /// `None` unless the session is a stream.
    stream: Option<Sending>,
    sent: Watermarks,
    /// Boxed, because most partitions are not tiered.
    sent_part: Option<Box<RemotePart>>,
    is_ready: bool,
    has_new_watermarks: bool,
    /// The partition gets no response until a fetch has confirmed the last one: that had an error, or records outside of a stream.
    is_unconfirmed: bool,
}

/// A follower's position, and where the next response begins.
#[derive(Clone, Copy)]
struct Progress {
    position: Position,
    from: Offset,
}

impl Followed {
    fn progress(&self) -> Progress {
        Progress {
            position: self.position,
            from: self
                .stream
                .map_or(Offset(self.position.offset), |stream| stream.sent_to()),
        }
    }

    /// Whether the follower has yet to learn of this remote part.
    fn lacks(&self, tier: Option<RemoteTier>) -> bool {
        tier.is_some_and(|tier| self.sent_part.as_deref() != Some(&tier.part))
    }

    fn note_sent(&mut self, read: &PartitionRead, tier: Option<RemoteTier>) {
        self.sent = Watermarks {
            high_watermark: read.high_watermark,
            log_start: read.log_start_offset,
        };
        if tier.is_none() || self.lacks(tier) {
            self.sent_part = tier.map(|tier| Box::new(tier.part));
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Watermarks {
    high_watermark: i64,
    log_start: i64,
}

/// See the module's documentation. Each queue holds a partition at most once.
pub struct FollowedPartitions {
    session_id: i32,
    replica: BrokerId,
    broker_epoch: BrokerEpoch,
    shard: usize,
    signals: Arc<FollowerSignals>,
    /// Logs keep records in memory for the follower while this exists.
    presence: Arc<()>,
    followed: RefCell<HashMap<TopicIdPartition, Followed>>,
    /// Partitions with records, an error or a diverging epoch to send.
    ready: RefCell<VecDeque<TopicIdPartition>>,
    /// Partitions with new watermarks. They do not wake a waiting fetch.
    new_watermarks: RefCell<VecDeque<TopicIdPartition>>,
    /// The follower's metadata is newer or older than ours. The partitions wait until both have the same
    /// leader epoch.
    awaiting_metadata: RefCell<HashSet<TopicIdPartition>>,
    turns: Turns,
    /// Partitions whose segment is being verified for this follower.
    verifying: RefCell<HashSet<TopicIdPartition>>,
    /// Partitions in the last response that had more than watermarks. Empty in a stream.
    unconfirmed: RefCell<Vec<TopicIdPartition>>,
    is_closed: Cell<bool>,
    /// Send a new high watermark at once, because consumers may read from followers. Otherwise it waits for
    /// the next records, which saves fetches (KAFKA-9731).
    sends_watermarks_at_once: bool,
    /// The follower asks for records that are damaged in its log. Its positions acknowledge nothing.
    is_repair: bool,
    is_stream: bool,
}

/// The properties of a fetch session that all shards need.
#[derive(Clone, Copy)]
pub struct SessionFacts {
    pub id: i32,
    pub broker_epoch: i64,
    pub is_stream: bool,
}

/// The changes to the session that one fetch carries.
#[derive(Debug, Default)]
pub struct Changes {
    pub named: Vec<(TopicIdPartition, Position)>,
    pub forgotten: Vec<TopicIdPartition>,
}

/// Whether a response may have watermarks only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatermarkPolicy {
    Never,
    WithRecords,
    Always,
}

/// Watermarks in one response. A guess: 64 KiB of them.
const WATERMARKS_MAX: usize = 1024;

/// Fetchers that one shard serves. A guess: 256 brokers with 128 shards, and two connections for each.
const FOLLOWERS_MAX: usize = 65_536;

pub type Answers = Vec<(TopicIdPartition, PartitionRead, Option<RemoteTier>)>;

/// All fetchers that fetch partitions of this shard.
#[derive(Default)]
pub struct Followers {
    by_fetcher: RefCell<HashMap<FetcherName, Rc<FollowedPartitions>>>,
}

impl Followers {
    fn all(&self) -> Vec<Rc<FollowedPartitions>> {
        self.by_fetcher.borrow().values().cloned().collect()
    }

    pub fn get(&self, name: &FetcherName, session_id: i32) -> Option<Rc<FollowedPartitions>> {
        let fetchers = self.by_fetcher.borrow();
        fetchers
            .get(name)
            .filter(|followed| followed.session_id == session_id)
            .cloned()
    }

    /// Begins a session. It replaces the fetcher's previous one.
    pub fn begin(
        &self,
        shard: usize,
        name: &FetcherName,
        session: SessionFacts,
        signals: Arc<FollowerSignals>,
        sends_watermarks_at_once: bool,
    ) {
        let is_repair = name.client.ends_with(REPAIR_SUFFIX);
        let followed = Rc::new(FollowedPartitions {
            session_id: session.id,
            replica: BrokerId(name.replica),
            broker_epoch: BrokerEpoch(session.broker_epoch),
            is_stream: session.is_stream,
            shard,
            signals,
            followed: RefCell::default(),
            ready: RefCell::default(),
            new_watermarks: RefCell::default(),
            awaiting_metadata: RefCell::default(),
            turns: Turns::default(),
            verifying: RefCell::default(),
            is_repair,
            unconfirmed: RefCell::default(),
            presence: Arc::default(),
            is_closed: Cell::new(false),
            sends_watermarks_at_once: sends_watermarks_at_once && !is_repair,
        });
        let mut fetchers = self.by_fetcher.borrow_mut();
        if fetchers.len() >= FOLLOWERS_MAX
            && let Some(any) = fetchers.keys().find(|known| *known != name).cloned()
            && let Some(evicted) = fetchers.remove(&any)
        {
            evicted.close();
        }
        let before = fetchers.insert(name.clone(), followed);
        if let Some(before) = before {
            before.close();
        }
    }

    /// The log of a partition that this broker leads was opened: passes the known positions of its followers
    /// to it.
    pub fn attach(&self, partition: &Partition) {
        let key = partition.id;
        for followed in self.all() {
            followed.attach(&key, partition);
        }
    }

    /// Another broker leads the partition. Its followers here get their last answers: see `leader_transfer`.
    pub fn leadership_lost(&self, key: &TopicIdPartition) {
        for followed in self.by_fetcher.borrow().values() {
            followed.records_available(key);
        }
    }

    /// The cluster image has changed: the held partitions can be checked again.
    pub fn metadata_changed(&self) {
        for followed in self.all() {
            let awaiting_metadata = std::mem::take(&mut *followed.awaiting_metadata.borrow_mut());
            for key in awaiting_metadata {
                followed.records_available(&key);
            }
        }
    }
}

impl FollowedPartitions {
    /// The follower's next fetch gets an error, and it begins another session.
    fn close(&self) {
        self.is_closed.set(true);
        self.wake_fetch();
    }

    fn wake_fetch(&self) {
        self.signals.ready.raise(self.shard, Signal::URGENT);
    }

    fn announce_watermarks(&self) {
        match self.sends_watermarks_at_once {
            true => self.wake_fetch(),
            false => _ = self.signals.watermarks.raise(self.shard, 0),
        }
    }

    fn attach(self: &Rc<FollowedPartitions>, key: &TopicIdPartition, partition: &Partition) {
        let progress = self.followed.borrow().get(key).map(Followed::progress);
        if let Some(progress) = progress {
            self.acknowledge(partition, &progress);
            self.records_available(key);
            if partition.remote_tier().is_some() {
                self.watermarks_changed(key);
            }
        }
    }

    /// Records the follower's position, if it fetches with the epoch in which this broker leads. Returns
    /// whether it does.
    fn acknowledge(self: &Rc<FollowedPartitions>, partition: &Partition, progress: &Progress) -> bool {
        let position = &progress.position;
        let is_follower = partition.leads()
            && (partition.leader_epoch() == position.leader_epoch || planted::is(Bug::OldEpochFetchAccepted))
            && partition.accepts_fetch_of(self.replica, self.broker_epoch);
        if !is_follower {
            return false;
        }
        partition.add_follower(self);
        // If the logs diverge, the follower has other records below its offset. Its position counts only
        // after it has truncated them.
        let offset = Offset(position.offset);
        if self.is_repair || offset > partition.log.end_offset() || diverging(partition, position) != Ok(None)
        {
            return true;
        }
        partition.follower_fetched(FollowerFetch {
            replica: self.replica,
            broker_epoch: self.broker_epoch,
            offset,
            log_start: Offset(position.log_start),
            sent_to: progress.from,
        });
        true
    }

    /// Applies the changes of a fetch.
    pub fn apply(self: &Rc<FollowedPartitions>, shard: &Rc<Shard>, changes: Changes) {
        let unconfirmed = std::mem::take(&mut *self.unconfirmed.borrow_mut());
        self.forget(&changes.forgotten);
        for (key, position) in changes.named {
            self.update_position(shard, key, position);
        }
        // The last response gave the follower data for these partitions, but this fetch does not name them.
        // So the follower did not append the data, and gets it again.
        for key in unconfirmed {
            let is_unnamed = self
                .followed
                .borrow_mut()
                .get_mut(&key)
                .is_some_and(|followed| std::mem::take(&mut followed.is_unconfirmed));
            if is_unnamed {
                self.records_available(&key);
            }
        }
    }

    fn forget(&self, keys: &[TopicIdPartition]) {
        let (mut followed, mut was_queued) = (self.followed.borrow_mut(), false);
        for key in keys {
            was_queued |= followed
                .remove(key)
                .is_some_and(|entry| entry.is_ready || entry.has_new_watermarks);
            self.turns.end(key);
        }
        if was_queued {
            for queue in [&self.ready, &self.new_watermarks] {
                queue.borrow_mut().retain(|key| followed.contains_key(key));
            }
        }
    }

    fn update_position(
        self: &Rc<FollowedPartitions>,
        shard: &Rc<Shard>,
        key: TopicIdPartition,
        position: Position,
    ) {
        tracing::trace!(replica = %self.replica, broker_epoch = ?self.broker_epoch, topic_id = %key.topic_id,
            partition = key.partition.0, ?position, "follower's position");
        let progress = {
            let mut followed = self.followed.borrow_mut();
            let entry = followed.entry(key).or_insert(Followed {
                position,
                stream: self.is_stream.then(|| Sending::new(Offset(position.offset))),
                sent: Watermarks {
                    high_watermark: -1,
                    log_start: -1,
                },
                sent_part: None,
                is_ready: false,
                has_new_watermarks: false,
                is_unconfirmed: false,
            });
            entry.position = position;
            match &mut entry.stream {
                Some(stream) => stream.handle_report(Offset(position.offset)),
                None => entry.is_unconfirmed = false,
            }
            entry.progress()
        };
        if position.max_bytes < 0 {
            self.verify(shard, key, Offset(position.offset));
        }
        match shard.partitions.opened(&key) {
            Some(partition) => {
                if !self.acknowledge(&partition, &progress) || self.has_data(&partition, &progress) {
                    self.records_available(&key);
                } else {
                    // No read follows, so the cache would keep the last records for this follower.
                    let offset = progress.from;
                    partition
                        .log
                        .note_read(&ReaderId::transient(&self.presence), offset..offset);
                }
                self.watermarks_changed(&key);
            }
            None if !shard.needs_no_response(&key, self.replica, &position) => self.records_available(&key),
            None if shard.partitions.known_remote_part(&key).is_some() => self.watermarks_changed(&key),
            None => {}
        }
    }

    /// Verifies the segment that has `offset`. The follower gets no records of the partition meanwhile.
    fn verify(self: &Rc<FollowedPartitions>, shard: &Rc<Shard>, key: TopicIdPartition, offset: Offset) {
        if !self.verifying.borrow_mut().insert(key) {
            return;
        }
        let (followed, shard) = (self.clone(), shard.clone());
        reactor::spawn(async move {
            if let Ok(partition) = shard.visit(&key).await
                && let Ok(scrubbed) = partition
                    .log
                    .verify_at(offset, Timestamp(reactor::wall_ms()))
                    .await
            {
                shard.metrics.upkeep.scrubbed(&scrubbed);
                super::damage::check(&shard, &partition);
            }
            followed.verifying.borrow_mut().remove(&key);
            followed.records_available(&key);
        })
        .detach();
    }

    fn has_data(&self, partition: &Partition, Progress { position, from }: &Progress) -> bool {
        let is_behind =
            *from != partition.log.end_offset() || position.log_start < partition.log.start_offset().0;
        is_behind || diverging(partition, position) != Ok(None)
    }

    /// Reads the ready partitions, and adds new watermarks. Without `max_bytes`, the partitions stay ready.
    pub fn collect(
        self: &Rc<FollowedPartitions>,
        shard: &Rc<Shard>,
        max_bytes: Option<u32>,
        watermarks: WatermarkPolicy,
    ) -> Answers {
        self.signals.ready.clear(self.shard);
        let mut answers = Vec::new();
        let mut left = max_bytes.unwrap_or(0);
        let mut rounds = max_bytes.map_or(0, |_| self.ready.borrow().len());
        while rounds > 0 && (left > 0 || answers.is_empty()) {
            rounds -= 1;
            let Some(key) = self.ready.borrow_mut().pop_front() else {
                break;
            };
            let Some(progress) = self.take_ready(&key) else {
                continue;
            };
            match self.read(shard, &key, &progress, left) {
                ReadResult::Nothing => {}
                ReadResult::AwaitMetadata => {
                    self.awaiting_metadata.borrow_mut().insert(key);
                }
                ReadResult::Throttled(lane) => self.await_turn(shard, key, lane),
                ReadResult::Absent(absent) => self.load_page(key, absent),
                ReadResult::Found(read) => {
                    left = left.saturating_sub(read.bytes);
                    let tier = shard
                        .partitions
                        .opened(&key)
                        .and_then(|partition| partition.remote_tier());
                    self.record_sent(&key, &read, tier);
                    answers.push((key, read, tier));
                }
            }
        }
        let keeps_urgent_watermarks = watermarks == WatermarkPolicy::Never
            && self.sends_watermarks_at_once
            && !self.new_watermarks.borrow().is_empty();
        if keeps_urgent_watermarks || !self.ready.borrow().is_empty() {
            self.wake_fetch();
        }
        let sends_watermarks = match watermarks {
            WatermarkPolicy::Never => false,
            WatermarkPolicy::WithRecords => self.sends_watermarks_at_once || !answers.is_empty(),
            WatermarkPolicy::Always => true,
        };
        if sends_watermarks {
            self.add_watermarks(shard, &mut answers);
            if !self.new_watermarks.borrow().is_empty() {
                self.announce_watermarks();
            }
        }
        answers
    }

    /// Makes the partition ready when the throttle has granted its next piece, or no longer applies.
    fn await_turn(self: &Rc<FollowedPartitions>, shard: &Rc<Shard>, key: TopicIdPartition, lane: Lane) {
        if self.turns.is_waiting(&key) {
            return;
        }
        let (followed, shard) = (self.clone(), shard.clone());
        reactor::spawn_now(Box::pin(async move {
            let is_throttled = || followed.must_wait(&shard, &key);
            followed.turns.wait(&shard, key, lane, is_throttled).await;
            followed.records_available(&key);
        }));
    }

    fn must_wait(&self, shard: &Shard, key: &TopicIdPartition) -> bool {
        let from = self.followed.borrow().get(key).map(|entry| entry.progress().from);
        let (Some(partition), Some(from)) = (shard.partitions.opened(key), from) else {
            return false;
        };
        let throttled = ThrottledRead::of(shard, &partition, self.replica, from);
        !self.is_closed.get() && throttled.is_some_and(|throttled| throttled.may_wait)
    }

    /// Reads the index page that was missing in the page cache, then makes the partition ready again.
    fn load_page(self: &Rc<FollowedPartitions>, key: TopicIdPartition, absent: Absent) {
        let followed = self.clone();
        reactor::spawn(async move {
            absent.fetch().await;
            followed.records_available(&key);
        })
        .detach();
    }

    fn take_ready(&self, key: &TopicIdPartition) -> Option<Progress> {
        let mut followed = self.followed.borrow_mut();
        let entry = followed.get_mut(key)?;
        entry.is_ready = false;
        // In both cases, the follower's next position makes the partition ready again.
        let is_full = |stream: Sending| !stream.has_room(entry.position.max_bytes.unsigned_abs());
        (!entry.is_unconfirmed && !entry.stream.is_some_and(is_full)).then(|| entry.progress())
    }

    fn record_sent(&self, key: &TopicIdPartition, read: &PartitionRead, tier: Option<RemoteTier>) {
        if let Some(entry) = self.followed.borrow_mut().get_mut(key) {
            entry.note_sent(read, tier);
            let has_failed = read.diverging.is_some() || !read.code.is_ok();
            if self.is_stream {
                entry.is_unconfirmed = has_failed; // until the follower begins another stream
            } else if (read.bytes > 0 || has_failed) && !entry.is_unconfirmed {
                entry.is_unconfirmed = true;
                self.unconfirmed.borrow_mut().push(*key);
            }
        }
    }

    /// Moves a stream behind the records of a response. If the log has more, the next response gets them without a report.
    fn advance_stream(&self, partition: &Partition, next_offset: Offset, bytes: u32) {
        if !self.is_stream || bytes == 0 {
            return;
        }
        let mut followed = self.followed.borrow_mut();
        if let Some(stream) = followed
            .get_mut(&partition.id)
            .and_then(|entry| entry.stream.as_mut())
        {
            stream.handle_sent(next_offset, bytes);
        }
        drop(followed);
        if next_offset < partition.log.end_offset() {
            self.records_available(&partition.id);
        }
    }

    fn add_watermarks(&self, shard: &Shard, answers: &mut Answers) {
        for _ in 0..WATERMARKS_MAX {
            let Some(key) = self.new_watermarks.borrow_mut().pop_front() else {
                break;
            };
            let mut followed = self.followed.borrow_mut();
            let Some(entry) = followed.get_mut(&key) else {
                continue;
            };
            entry.has_new_watermarks = false;
            let Some((read, tier)) = self.current_watermarks(shard, &key, &entry.position) else {
                continue;
            };
            // A watermark helps the follower only up to the end of its own log.
            let is_useful = read.high_watermark.min(entry.position.offset)
                > entry.sent.high_watermark.min(entry.position.offset)
                || read.log_start_offset > entry.sent.log_start
                || entry.lacks(tier);
            if is_useful && !entry.is_unconfirmed {
                entry.note_sent(&read, tier);
                answers.push((key, read, tier));
            }
        }
    }

    /// `None` if this broker does not lead in the follower's epoch. A closed log has watermarks to send only if it is tiered.
    fn current_watermarks(
        &self,
        shard: &Shard,
        key: &TopicIdPartition,
        position: &Position,
    ) -> Option<(PartitionRead, Option<RemoteTier>)> {
        if let Some(partition) = shard.partitions.opened(key) {
            let leads = partition.leads() && partition.leader_epoch() == position.leader_epoch;
            // Below our high watermark, a diverged log has other records.
            let applies = leads && diverging(&partition, position) == Ok(None);
            return applies.then(|| (watermarks(&partition), partition.remote_tier()));
        }
        let part = shard.partitions.known_remote_part(key)?;
        let (high_watermark, _) = shard.led_closed_end(key)?;
        let read = PartitionRead {
            high_watermark: high_watermark.0,
            log_start_offset: position.log_start,
            ..PartitionRead::refused(ErrorCode::None)
        };
        // The follower has the whole log, so the local log start does not matter to it.
        let local_start = Offset(position.log_start);
        shard
            .needs_no_response(key, self.replica, position)
            .then_some((read, Some(RemoteTier { local_start, part })))
    }

    fn read(
        self: &Rc<FollowedPartitions>,
        shard: &Rc<Shard>,
        key: &TopicIdPartition,
        progress: &Progress,
        left: u32,
    ) -> ReadResult {
        let (position, from) = (&progress.position, progress.from);
        let opened = shard.partitions.opened(key);
        let former = match opened.as_ref().is_some_and(|partition| partition.leads()) {
            true => None,
            false => leader_transfer::answer(shard, key, self.replica, position),
        };
        let tail_end = match former {
            Some(FormerLeader::Fenced) => {
                return ReadResult::Found(PartitionRead::refused(ErrorCode::FencedLeaderEpoch));
            }
            Some(FormerLeader::ServesUpTo(end)) => Some(end),
            None => None,
        };
        let Some(partition) = opened else {
            if shard.needs_no_response(key, self.replica, position) {
                return ReadResult::Nothing;
            }
            // A follower that has a newer image must not make thousands of idle logs open.
            if tail_end.is_some() || shard.leads_in(key, position) {
                open(shard, *key);
            }
            return ReadResult::AwaitMetadata;
        };
        if !shard.node.log_dirs.get(partition.dir()).is_online() {
            return ReadResult::Found(PartitionRead::refused(ErrorCode::KafkaStorageError));
        }
        // Wait until both brokers have the same metadata. Then either the follower fetches with a new epoch,
        // or our role changes.
        if tail_end.is_none() && !self.acknowledge(&partition, progress) {
            return ReadResult::AwaitMetadata;
        }
        let mut read = watermarks(&partition);
        match diverging(&partition, position) {
            // A former leader may have lost records since, and must not make anybody truncate.
            found
                if tail_end.is_some()
                    && (found != Ok(None) || !has_offset(&partition, Offset(position.offset))) =>
            {
                return ReadResult::Found(PartitionRead::refused(ErrorCode::FencedLeaderEpoch));
            }
            Ok(None) => {}
            Ok(diverging) => {
                return ReadResult::Found(PartitionRead { diverging, ..read });
            }
            Err(code) => {
                return ReadResult::Found(PartitionRead { code, ..read });
            }
        }
        if position.max_bytes < 0 && self.verifying.borrow().contains(key) {
            return ReadResult::Nothing;
        }
        let mut max_bytes = position.max_bytes.unsigned_abs();
        let end = partition
            .log
            .end_offset()
            .min(tail_end.unwrap_or(Offset(i64::MAX)));
        let throttled = ThrottledRead::of(shard, &partition, self.replica, from);
        if let Some(throttled) = &throttled {
            match throttled.max_bytes(&self.turns, max_bytes) {
                Some(allowed_bytes) => max_bytes = allowed_bytes,
                None => return ReadResult::Throttled(throttled.lane),
            }
        }
        let slice = partition
            .log
            .read_within(ReadFrom::Memory, from, left.min(max_bytes), end, true);
        // A new copy of a mirror has committed nothing at first, and its followers must discard their logs all the same.
        let purge = match partition.is_mirror() {
            true => partition.log.last_purge().filter(|purge| from < purge.below),
            false => partition.log.purge_beyond(from),
        };
        let purge = purge.map(|purge| {
            let cleaned = partition.log.cleaned_offset().unwrap_or(Offset::ZERO);
            Box::new((purge.below.0, purge.id, cleaned.0))
        });
        // A repair gets the error instead: it would truncate intact records for an empty batch.
        if matches!(slice, Err(ReadError::Damaged { .. }))
            && !self.is_repair
            && let Some(batch) = shard.replication.damaged.filler(&partition, from)
        {
            read.bytes = batch.len() as u32; // a header, and at most a marker
            if let Some(header) = BatchHeader::peek(&batch) {
                self.advance_stream(&partition, header.next_offset(), read.bytes);
            }
            read.records = vec![SendChunk::Bytes(batch)];
            read.purge = purge;
            return ReadResult::Found(read);
        }
        match slice {
            Ok(slice) => {
                let reader = ReaderId::transient(&self.presence);
                partition.log.note_read(&reader, from..slice.next_offset);
                let moved = position.log_start < partition.log.start_offset().0;
                if slice.bytes == 0 && !moved {
                    return ReadResult::Nothing;
                }
                if let Some(throttled) = &throttled {
                    read.growth_bytes = throttled.charge(&self.turns, slice.bytes);
                }
                self.advance_stream(&partition, slice.next_offset, slice.bytes);
                read.purge = purge;
                read.records = slice.pieces;
                read.bytes = slice.bytes;
            }
            Err(ReadError::Absent(absent)) => return ReadResult::Absent(absent),
            Err(ReadError::OffsetOutOfRange { .. }) => read.code = ErrorCode::OffsetOutOfRange,
            Err(ReadError::Remote { .. }) => read.code = ErrorCode::OffsetMovedToTieredStorage,
            Err(error) => {
                tracing::error!(topic = %partition.topic, partition = key.partition.0, %error, "cannot read records for a follower");
                shard.disk_failed(&partition);
                super::damage::check(shard, &partition);
                read.code = match error {
                    ReadError::Damaged { .. } => ErrorCode::CorruptMessage,
                    _ => ErrorCode::KafkaStorageError,
                };
            }
        }
        ReadResult::Found(read)
    }
}

/// Fetches for other partitions do not wait: the partition becomes ready when it is open.
fn open(shard: &Rc<Shard>, key: TopicIdPartition) {
    let shard = shard.clone();
    reactor::spawn(async move {
        if let Err(code) = shard.visit(&key).await {
            tracing::debug!(
                partition = key.partition.0,
                ?code,
                "cannot open a log that a follower fetches"
            );
        }
    })
    .detach();
}

enum ReadResult {
    Nothing,
    AwaitMetadata,
    Throttled(Lane),
    /// A header or index page must be read from disk first.
    Absent(Absent),
    Found(PartitionRead),
}

fn has_offset(partition: &Partition, offset: Offset) -> bool {
    (partition.log.local_start_offset()..partition.log.end_offset()).contains(&offset)
}

fn watermarks(partition: &Partition) -> PartitionRead {
    let log = &partition.log;
    PartitionRead {
        high_watermark: log.high_watermark().0,
        last_stable_offset: log.last_stable_offset().0,
        log_start_offset: log.start_offset().0,
        ..PartitionRead::refused(ErrorCode::None)
    }
}

/// Where the logs of the follower and this leader diverge; see [`crate::fetch::read::diverging_from`].
fn diverging(partition: &Partition, position: &Position) -> Result<Option<(i32, i64)>, ErrorCode> {
    crate::fetch::read::diverging_from(
        partition,
        LeaderEpoch(position.last_epoch),
        Offset(position.offset),
    )
}

impl Follower for FollowedPartitions {
    fn records_available(&self, key: &TopicIdPartition) {
        if self.turns.is_waiting(key) {
            return;
        }
        if let Some(followed) = self.followed.borrow_mut().get_mut(key)
            && !followed.is_ready
        {
            followed.is_ready = true;
            self.ready.borrow_mut().push_back(*key);
            if self.ready.borrow().len() == 1 {
                self.wake_fetch();
            }
        }
    }

    fn watermarks_changed(&self, key: &TopicIdPartition) {
        if let Some(followed) = self.followed.borrow_mut().get_mut(key)
            && !followed.has_new_watermarks
        {
            followed.has_new_watermarks = true;
            self.new_watermarks.borrow_mut().push_back(*key);
            if self.new_watermarks.borrow().len() == 1 {
                self.announce_watermarks();
            }
        }
    }

    fn is_closed(&self) -> bool {
        self.is_closed.get()
    }
}
