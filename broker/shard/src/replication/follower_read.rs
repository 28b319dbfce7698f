//! Reads one partition for a follower: its records, its watermarks, or the reason why it gets neither.

use std::rc::Rc;
use std::sync::Arc;

use engine::batch::BatchHeader;
use engine::cache::ReaderId;
use engine::log::ReadError;
use engine::segment::{Absent, ReadFrom};
use node::throttles::Lane;
use reactor::SendChunk;
use types::{BrokerId, ErrorCode, Offset, TopicIdPartition};

use super::follower_position::{Position, Progress};
use super::leader_throttle::ThrottledRead;
use super::leader_transfer::{self, FormerLeader};
use super::response_share::ResponseShare;
use super::throttles::Turns;
use crate::fetch::read::PartitionRead;
use crate::partition::{Partition, RemoteTier};
use crate::shard::Shard;

/// One read of a partition in a follower's fetch session.
pub(super) struct FollowerRead<'a> {
    pub(super) shard: &'a Rc<Shard>,
    pub(super) key: &'a TopicIdPartition,
    pub(super) replica: BrokerId,
    pub(super) progress: Progress,
    /// The room that is left in the response. The first batch may exceed it.
    pub(super) left_bytes: u32,
    pub(super) share: &'a ResponseShare,
    pub(super) turns: &'a Turns,
    /// Logs keep records in memory for the follower while this exists.
    pub(super) presence: &'a Arc<()>,
    /// The follower asks for records that are damaged in its log.
    pub(super) is_repair: bool,
    /// The repair asks for whatever this replica has, and compares the epochs itself: see `super::salvage`.
    pub(super) is_salvage: bool,
    /// The follower doubts the segment at its position, and its verification has not ended.
    pub(super) is_verifying: bool,
}

pub(super) enum ReadResult {
    Nothing,
    AwaitMetadata,
    Throttled(Lane),
    /// Another shard has filled the response meanwhile.
    ResponseFull,
    /// A header or index page must be read from disk first.
    Absent(Absent),
    /// The response has an error, a diverging epoch or a new log start offset.
    WithoutRecords(PartitionRead),
    /// The response has the records up to this offset.
    Records(PartitionRead, Offset),
}

impl FollowerRead<'_> {
    /// `acknowledge` passes the follower's position to the leader, and returns whether both have the same leader epoch.
    pub(super) fn run(&self, acknowledge: impl FnOnce(&Partition) -> bool) -> ReadResult {
        let (shard, key, position) = (self.shard, self.key, &self.progress.position);
        let refuse = |code| ReadResult::WithoutRecords(PartitionRead::refused(code));
        let opened = shard.partitions.opened(key);
        let former = match self.is_salvage || opened.as_ref().is_some_and(|partition| partition.leads()) {
            true => None,
            false => leader_transfer::answer(shard, key, self.replica, position),
        };
        let tail_end = match former {
            Some(FormerLeader::Fenced) => return refuse(ErrorCode::FencedLeaderEpoch),
            Some(FormerLeader::ServesUpTo(end)) => Some(end),
            None => None,
        };
        let Some(partition) = opened else {
            if shard.needs_no_response(key, self.replica, position) {
                return ReadResult::Nothing;
            }
            // A follower that has a newer image must not make thousands of idle logs open.
            if self.is_salvage || tail_end.is_some() || shard.leads_in(key, position) {
                open(shard, *key);
            }
            return ReadResult::AwaitMetadata;
        };
        if !shard.node.log_dirs.get(partition.dir()).is_online() {
            return refuse(ErrorCode::KafkaStorageError);
        }
        // A salvage must not wait for new records.
        if self.is_salvage && !has_offset(&partition, Offset(position.offset)) {
            return refuse(ErrorCode::OffsetOutOfRange);
        }
        // Wait until both brokers have the same metadata. Then either the follower fetches with a new epoch,
        // or our role changes.
        if tail_end.is_none() && !self.is_salvage && !acknowledge(&partition) {
            return ReadResult::AwaitMetadata;
        }
        let (read, end) = (watermarks(&partition), partition.log.end_offset());
        match position.diverging(&partition) {
            // A former leader may have lost records since, and must not make anybody truncate.
            found
                if tail_end.is_some()
                    && (found != Ok(None) || !has_offset(&partition, Offset(position.offset))) =>
            {
                refuse(ErrorCode::FencedLeaderEpoch)
            }
            Ok(None) if self.is_verifying => ReadResult::Nothing,
            Ok(None) => self.add_records(
                &partition,
                read,
                tail_end.map_or(end, |tail_end| tail_end.min(end)),
            ),
            Ok(diverging) => ReadResult::WithoutRecords(PartitionRead { diverging, ..read }),
            Err(code) => ReadResult::WithoutRecords(PartitionRead { code, ..read }),
        }
    }

    /// Adds the next records below `end` to the watermarks in `read`.
    fn add_records(&self, partition: &Rc<Partition>, mut read: PartitionRead, end: Offset) -> ReadResult {
        let (shard, log, Progress { position, from }) = (self.shard, &partition.log, self.progress);
        let mut max_bytes = position.max_bytes.unsigned_abs();
        let throttled = ThrottledRead::of(shard, partition, self.replica, from).filter(|_| !self.is_salvage);
        if let Some(throttled) = &throttled {
            match throttled.max_bytes(self.turns, max_bytes) {
                Some(allowed_bytes) => max_bytes = allowed_bytes,
                None => return ReadResult::Throttled(throttled.lane),
            }
        }
        let slice = log.read_within(ReadFrom::Memory, from, self.left_bytes.min(max_bytes), end, true);
        // A repair gets the error instead: it would truncate intact records for an empty batch.
        if matches!(slice, Err(ReadError::Damaged { .. }))
            && !self.is_repair
            && let Some(batch) = shard.replication.damaged.filler(partition, from)
        {
            let next_offset = BatchHeader::peek(&batch).map_or(from, |header| header.next_offset());
            read.bytes = batch.len() as u32; // a header, and at most a marker
            if !self.share.claim(read.bytes) {
                return ReadResult::ResponseFull;
            }
            read.records = vec![SendChunk::Bytes(batch)];
            read.purge = purge(partition, from);
            return ReadResult::Records(read, next_offset);
        }
        let slice = match slice {
            Ok(slice) => slice,
            Err(ReadError::Absent(absent)) => return ReadResult::Absent(absent),
            Err(error) => {
                read.code = report(shard, partition, &error);
                return ReadResult::WithoutRecords(read);
            }
        };
        if !self.share.claim(slice.bytes) {
            return ReadResult::ResponseFull;
        }
        log.note_read(&ReaderId::transient(self.presence), from..slice.next_offset);
        if slice.bytes == 0 && position.log_start >= log.start_offset().0 {
            return ReadResult::Nothing;
        }
        if let Some(throttled) = &throttled {
            read.growth_bytes = throttled.charge(self.turns, slice.bytes);
        }
        read.purge = purge(partition, from);
        (read.records, read.bytes) = (slice.pieces, slice.bytes);
        match read.bytes {
            0 => ReadResult::WithoutRecords(read),
            _ => ReadResult::Records(read, slice.next_offset),
        }
    }
}

/// The watermarks that a follower may use: none unless this broker leads in its epoch. A closed log has watermarks to send only if it is tiered.
pub(super) fn current_watermarks(
    shard: &Shard,
    key: &TopicIdPartition,
    replica: BrokerId,
    position: &Position,
) -> Option<(PartitionRead, Option<RemoteTier>)> {
    if let Some(partition) = shard.partitions.opened(key) {
        let leads = partition.leads() && partition.leader_epoch() == position.leader_epoch;
        // Below our high watermark, a diverged log has other records.
        let applies = leads && position.agrees_with(&partition);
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
        .needs_no_response(key, replica, position)
        .then_some((read, Some(RemoteTier { local_start, part })))
}

/// The purge that a follower at `from` must learn of; see [`net::fetch::FetchPartitionResponse::purge`].
fn purge(partition: &Partition, from: Offset) -> Option<Box<(i64, u64, i64)>> {
    let log = &partition.log;
    // A new copy of a mirror has committed nothing at first, and its followers must discard their logs all the same.
    let purge = match partition.is_mirror() {
        true => log.last_purge().filter(|purge| from < purge.below),
        false => log.purge_beyond(from),
    }?;
    let cleaned = log.cleaned_offset().unwrap_or(Offset::ZERO);
    Some(Box::new((purge.below.0, purge.id, cleaned.0)))
}

/// Reports a fault of the disk or of the log, and returns the follower's error code.
fn report(shard: &Rc<Shard>, partition: &Rc<Partition>, error: &ReadError) -> ErrorCode {
    let code = match error {
        ReadError::OffsetOutOfRange { .. } => return ErrorCode::OffsetOutOfRange,
        ReadError::Remote { .. } => return ErrorCode::OffsetMovedToTieredStorage,
        ReadError::Damaged { .. } => ErrorCode::CorruptMessage,
        _ => ErrorCode::KafkaStorageError,
    };
    if shard.admits_replication_line() {
        tracing::error!(topic = %partition.topic, partition = partition.id.partition.0, %error, "cannot read records for a follower");
    }
    shard.disk_failed(partition);
    super::damage::check(shard, partition);
    code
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
