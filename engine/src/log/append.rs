//! Appends batches: the part of a produce request that must run in order.
//!
//! Cost of a batch: one hash lookup if it has a producer id, one copy into the journal's group, and a share of a later
//! write to the segment. Every `index.interval.bytes`, two pushes to a vector come on top. A large batch is not copied
//! for the journal. Without a journal, the batch costs a `pwrite` of the buffer it arrived in. Appending does not sync;
//! see `super::commit`.

use std::io;

use bytes::{Bytes, BytesMut};
use thiserror::Error;

use super::fault::{DiskFault, is_disk_failure, is_disk_full};
use super::producer_state::{self, ProducerError, Verdict};
use super::reuse::receipt::Receipt;
use super::route::Route;
use super::state::State;
use super::transaction_index::{self, AbortedTransaction};
use crate::batch::{
    Batch, BatchInfo, EndTransactionMarker, Origin, TimestampType, assign, set_log_append_time,
    set_max_timestamp,
};
use crate::journal::Journal;
use crate::journal::format::{EntryHeader, EntryKind};
use crate::planted::{self, Bug};
use types::{LeaderEpoch, Offset, Timestamp};

/// Details of an append that are not in the batch.
#[derive(Copy, Clone, Debug)]
pub struct AppendContext {
    /// Epoch in which this broker leads the partition. Under `Origin::Replication`, the batch keeps its own epoch.
    pub leader_epoch: LeaderEpoch,
    pub origin: Origin,
    pub now: Timestamp,
}

/// The place of a batch in the log.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Appended {
    pub base_offset: Offset,
    pub last_offset: Offset,
    /// `NONE` unless the topic has `message.timestamp.type=LogAppendTime`.
    pub log_append_time: Timestamp,
    pub log_start_offset: Offset,
    /// The log already had the batch. The offsets are those of the first append.
    pub duplicate: bool,
}

impl Appended {
    /// Offset to [`super::Log::commit`] before the producer is answered. Duplicates need it too: the first copy may not
    /// be on the disk yet.
    pub fn commit_offset(&self) -> Offset {
        if self.duplicate && planted::is(Bug::DuplicateNotCommitted) {
            return Offset::ZERO;
        }
        self.last_offset.next()
    }
}

/// Why a batch was not appended. The log is unchanged, except after `Offline`.
#[derive(Clone, Debug, Error)]
pub enum AppendError {
    #[error(transparent)]
    Offline(#[from] DiskFault),
    #[error("{partition} at offset {offset}: {source}")]
    Producer {
        partition: std::sync::Arc<str>,
        offset: Offset,
        source: ProducerError,
    },
    #[error("{partition}: batch of {size_bytes} bytes, a segment holds {segment_bytes}")]
    LargerThanSegment {
        partition: std::sync::Arc<str>,
        size_bytes: u64,
        segment_bytes: u64,
    },
    #[error("{partition}: batch has base offset {found}, expected at least {expected}")]
    UnexpectedOffset {
        partition: std::sync::Arc<str>,
        expected: Offset,
        found: Offset,
    },
    #[error("{partition} at offset {offset}: leader epoch {found}, the log has {expected}")]
    StaleEpoch {
        partition: std::sync::Arc<str>,
        offset: Offset,
        expected: LeaderEpoch,
        found: LeaderEpoch,
    },
    /// The leader of a mirror needs a higher epoch first.
    #[error(
        "{partition} at offset {offset}: the source's leader epoch {found} has reached the mirror's, {own}"
    )]
    EpochAhead {
        partition: std::sync::Arc<str>,
        offset: Offset,
        own: LeaderEpoch,
        found: LeaderEpoch,
    },
    /// Retriable. Reads and deletes still work, and appends work again once there is room.
    #[error("{partition} at offset {offset}: no space left for {size_bytes} bytes")]
    DiskFull {
        partition: std::sync::Arc<str>,
        offset: Offset,
        size_bytes: u64,
    },
    /// Retriable too: descriptors or memory are short, or an operator must repair a file. Existing records stay
    /// readable.
    #[error("{partition} at offset {offset}: {operation}: {source}")]
    Refused {
        partition: std::sync::Arc<str>,
        offset: Offset,
        operation: &'static str,
        source: std::sync::Arc<io::Error>,
    },
}

/// Smallest allocation ahead, and the size at which a segment starts to allocate. Idle partitions reserve nothing.
const ALLOCATE_MIN_BYTES: u64 = 1 << 20;
/// Largest allocation ahead. It takes 23 us on ext4.
const ALLOCATE_MAX_BYTES: u64 = 64 << 20;
/// Free disk space that producers leave to the broker itself. A guess: some thousand checkpoints and metadata changes.
const ROOM_KEPT_BYTES: u64 = 16 << 20;
/// Growth of a log between two checks of the free disk space (2 us each). While space is short, every batch checks.
const ROOM_CHECK_BYTES: u64 = 256 << 10;
/// Blocks are reserved only if this many such reservations fit on the disk. A guess.
const ROOM_FACTOR: u64 = 16;

impl State {
    pub(crate) fn append(
        &mut self,
        batch: BytesMut,
        info: &BatchInfo,
        context: &AppendContext,
    ) -> Result<Appended, AppendError> {
        let mut buffer = batch;
        let batch = &mut buffer[..];
        self.check_online()?;
        let size_bytes = batch.len() as u64;
        debug_assert_eq!(
            info.size_bytes as u64, size_bytes,
            "the batch that was validated is the one appended"
        );
        let (base_offset, leader_epoch) = self.place(batch, context)?;
        let last_offset = base_offset.saturating_add(info.last_offset_delta.into());
        let log_append_time = match (context.origin, self.config.message_timestamp_type) {
            (Origin::Replication, _) | (_, TimestampType::CreateTime) => Timestamp::NONE,
            (_, TimestampType::LogAppendTime) => self.config.clock.latest(context.now),
        };
        if let Some(duplicate) = self.check_producer(info, context.origin, base_offset)? {
            let log_append_time = if log_append_time.is_some() {
                duplicate.timestamp
            } else {
                Timestamp::NONE
            };
            return Ok(Appended {
                base_offset: duplicate.first_offset(),
                last_offset: duplicate.last_offset,
                log_append_time,
                log_start_offset: self.log_start,
                duplicate: true,
            });
        }
        // Followers accept every batch that the leader accepted, even if `segment.bytes` was lowered since.
        if size_bytes > u64::from(self.config.segment_bytes) && context.origin != Origin::Replication {
            return Err(AppendError::LargerThanSegment {
                partition: self.partition.clone(),
                size_bytes,
                segment_bytes: self.config.segment_bytes.into(),
            });
        }

        // The batch has passed its checks, so its header may be changed now.
        let mut max_timestamp = info.max_timestamp;
        if context.origin != Origin::Replication {
            if log_append_time.is_some() {
                set_log_append_time(batch, log_append_time);
                max_timestamp = log_append_time;
            } else if info.max_timestamp_differs {
                set_max_timestamp(batch, info.max_timestamp);
            }
            assign(batch, base_offset, leader_epoch);
        }
        if context.origin == Origin::Client {
            self.check_room(size_bytes)?;
        }
        self.roll_for(base_offset, last_offset, max_timestamp, size_bytes, context.now)
            .map_err(|error| self.append_failed("create segment", error, size_bytes))?;
        let marker = self.marker_of(batch, info);
        let aborted = self.aborted_by(batch, info, last_offset);
        // Write the index entry before the marker. A marker without an entry would show aborted records to readers of
        // committed records. An entry without a marker is removed below, or by the next start.
        if let Some(aborted) = &aborted {
            self.note_aborted(aborted)
                .map_err(|error| self.append_failed("write transaction index", error, size_bytes))?;
        }
        let was_led = std::mem::replace(&mut self.is_led, context.origin != Origin::Replication);
        if was_led && !self.is_led {
            self.readers.leadership_ended();
        }
        if self.is_led && self.end_offset == Offset::ZERO {
            self.readers.expect_first(reactor::now());
        }
        let gap = base_offset.0 - self.end_offset.0;
        let position = self.active.segment.size_bytes;
        let stored = self.store(buffer.freeze(), base_offset, last_offset.next(), gap);
        if stored.is_err()
            && aborted.is_some()
            && let Err(error) = self.take_back_aborted()
        {
            return Err(self.fail("take back from transaction index", error).into());
        }
        let sequence = stored?;
        self.active.segment.size_bytes += size_bytes;
        if sequence.is_none() || self.is_large(size_bytes as usize) {
            self.active.large_bytes += size_bytes;
        }
        self.active.index.push(
            self.config.index_interval_bytes,
            position,
            size_bytes,
            last_offset,
            max_timestamp,
        );
        self.end_offset = last_offset.next();
        if !planted::is(Bug::EpochsNotFollowed) && self.epochs.assign(leader_epoch, base_offset) {
            self.flush.epochs_changed();
        }
        self.record_producer(marker, info, base_offset, last_offset, max_timestamp, context.now);
        self.flush.note_append(context.now);
        match sequence {
            Some(sequence) => self.follow_ups.is_newly_dirty |= self.flush.note_journaled(sequence),
            None => self.flush.note_unjournaled(self.end_offset),
        }
        if self.is_content_with_page_cache() {
            self.flush.note_committed(self.end_offset);
        }
        Ok(Appended {
            base_offset,
            last_offset,
            log_append_time,
            log_start_offset: self.log_start,
            duplicate: false,
        })
    }

    /// Base offset and epoch for the batch. A replicated batch keeps those that its leader assigned.
    fn place(&self, batch: &[u8], context: &AppendContext) -> Result<(Offset, LeaderEpoch), AppendError> {
        let (base_offset, leader_epoch) = match (context.origin, Batch::only(batch)) {
            (Origin::Replication, Ok(batch)) => (batch.base_offset(), batch.leader_epoch()),
            _ => (self.end_offset, context.leader_epoch),
        };
        if base_offset < self.end_offset {
            return Err(AppendError::UnexpectedOffset {
                partition: self.partition.clone(),
                expected: self.end_offset,
                found: base_offset,
            });
        }
        match self.latest_epoch() {
            Some(expected) if leader_epoch.is_some() && leader_epoch < expected => {
                Err(AppendError::StaleEpoch {
                    partition: self.partition.clone(),
                    offset: base_offset,
                    expected,
                    found: leader_epoch,
                })
            }
            _ => Ok((base_offset, leader_epoch)),
        }
    }

    fn check_producer(
        &self,
        info: &BatchInfo,
        origin: Origin,
        offset: Offset,
    ) -> Result<Option<producer_state::WrittenBatch>, AppendError> {
        let Some(producer) = &info.producer else {
            return Ok(None);
        };
        match self
            .producers
            .check(producer, info.is_transactional, info.is_control, origin)
        {
            Ok(Verdict::Append) => Ok(None),
            Ok(Verdict::Duplicate(batch)) => Ok(Some(batch)),
            Err(source) => Err(AppendError::Producer {
                partition: self.partition.clone(),
                offset,
                source,
            }),
        }
    }

    /// Coordinator epoch of the marker in a control batch.
    fn marker_of(&self, batch: &[u8], info: &BatchInfo) -> Option<Option<i32>> {
        info.is_control.then(|| {
            Batch::only(batch)
                .ok()
                .and_then(|batch| coordinator_epoch(&batch))
        })
    }

    /// The transaction that the batch aborts, if it is an abort marker.
    fn aborted_by(&self, batch: &[u8], info: &BatchInfo, last_offset: Offset) -> Option<AbortedTransaction> {
        let producer = info.producer.filter(|_| info.is_control)?;
        let aborted = self.producers.aborted_by(producer.id, last_offset)?;
        transaction_index::is_abort(batch).then_some(aborted)
    }

    fn record_producer(
        &mut self,
        marker: Option<Option<i32>>,
        info: &BatchInfo,
        base_offset: Offset,
        last_offset: Offset,
        max_timestamp: Timestamp,
        now: Timestamp,
    ) {
        if let Some(producer) = info.producer {
            self.producers.record(&producer_state::Appended {
                producer,
                base_offset,
                last_offset,
                max_timestamp,
                now,
                is_transactional: info.is_transactional,
                marker,
            });
        }
        self.producers.advance_to(last_offset.next());
    }

    /// Rejects a producer's batch before the disk is completely full. The metadata log, group offsets, checkpoints and
    /// deletes need free space to continue. A file system may also need some to use reserved blocks.
    fn check_room(&mut self, size_bytes: u64) -> Result<(), AppendError> {
        let position = self.active.segment.size_bytes;
        let is_due = position / ROOM_CHECK_BYTES != (position + size_bytes) / ROOM_CHECK_BYTES;
        if !is_due && !self.is_short_of_room {
            return Ok(());
        }
        // If the free space is unknown, the write shows whether there is room.
        let free = reactor::disk::space(&self.dir).map_or(u64::MAX, |space| space.free);
        let unwritten_bytes = self
            .journal
            .as_ref()
            .map_or(0, |port| port.journal.unwritten_bytes());
        let needed = size_bytes.saturating_add(ROOM_KEPT_BYTES + unwritten_bytes);
        self.is_short_of_room = free < needed;
        if self.is_short_of_room {
            return Err(self.disk_full(size_bytes));
        }
        // Over the memory budget, write the tail to the segment first. If that fails, for example for lack of
        // descriptors, reject the batch: unwritten records must not fill the memory.
        let is_over_budget = self
            .journal
            .as_ref()
            .is_some_and(|port| port.journal.is_over_budget());
        if is_over_budget && let Err(error) = self.settle() {
            self.is_short_of_room = true;
            return Err(self.append_failed("write segment", error, size_bytes));
        }
        Ok(())
    }

    /// Stores the batch at the end of the log: in the journal and the in-memory tail, only in the tail for the next sync
    /// of the segment, or directly in the segment. Returns the sequence of the journal's write if the journal has the
    /// batch. On failure, the end of the log does not move.
    fn store(
        &mut self,
        batch: Bytes,
        base_offset: Offset,
        next_offset: Offset,
        gap: i64,
    ) -> Result<Option<u64>, AppendError> {
        let route = self.route(batch.len(), gap);
        let Some(port) = self.journal.as_ref().filter(|_| route != Route::PageCache) else {
            self.settle()
                .map_err(|error| self.append_failed("write segment", error, batch.len() as u64))?;
            self.write_through(&batch)?;
            self.keep_written(batch, base_offset, next_offset);
            return Ok(None);
        };
        let (journal, size_bytes) = (port.journal.clone(), batch.len() as u64);
        let gap = u32::try_from(gap).unwrap_or(u32::MAX); // the journal takes only gaps that fit
        let sequence = (route == Route::Journal)
            .then_some(port.partition)
            .map(|partition| {
                let header = EntryHeader {
                    kind: EntryKind::Batch,
                    partition,
                    offset: base_offset,
                    body_bytes: size_bytes as u32, // it fits into a frame
                    gap,
                };
                self.push_to_journal(&journal, &header, &batch)
            });
        if route == Route::Segment {
            journal.segment_syncs().add_waiting(&mut self.waiting, size_bytes);
        }
        let position = self.active.segment.size_bytes;
        self.active
            .tail
            .push(base_offset, next_offset, gap, position, batch);
        journal.account_unwritten(size_bytes, 0);
        if sequence.is_none() && self.active.reused.is_none() {
            journal.account_direct(size_bytes);
        }
        // A sync that is due anyway writes the batch, directly if there are enough bytes.
        let is_sync_due = sequence.is_none() || self.flush.has_gap();
        let is_write_due = !is_sync_due && self.is_write_due();
        if is_write_due || journal.is_over_budget() {
            match self.settle() {
                Ok(()) => self.keep_recent(),
                // The batch is in memory. Later batches of producers are rejected until there is room.
                Err(error) if !is_disk_failure(&error) => self.is_short_of_room = true,
                Err(error) => return Err(self.fail("write segment", error).into()),
            }
        }
        self.follow_ups.is_newly_unsettled |= !std::mem::replace(&mut self.active.tail.is_queued, true);
        Ok(sequence)
    }

    /// Adds the batch to the journal's next write, and returns the sequence of that write.
    ///
    /// The first batch after a sync follows a receipt for that sync. Without it, a replay that finds a hole before the batch
    /// could not distinguish lost records from a large batch that was never synced.
    fn push_to_journal(&mut self, journal: &Journal, header: &EntryHeader, batch: &[u8]) -> u64 {
        if let Some(recovery_point) = self.flush.take_new_recovery_point() {
            let (header, body) = Receipt::of_sync(header.partition, recovery_point);
            journal.push(&header, body);
        }
        journal.push(header, batch)
    }

    /// Keeps a batch in memory for readers at the end of the log, although the segment file has it. Without a journal
    /// no task would ever drop the batch, so it is not kept.
    fn keep_written(&mut self, batch: Bytes, base_offset: Offset, next_offset: Offset) {
        let size_bytes = batch.len() as u64;
        let position = self.active.segment.size_bytes;
        let Some(port) = &self.journal else {
            self.active.tail.restart(position + size_bytes);
            return;
        };
        port.journal.account_direct(size_bytes);
        let tail = &mut self.active.tail;
        tail.push(base_offset, next_offset, 0, position, batch);
        tail.note_written(size_bytes);
        self.follow_ups.is_newly_unsettled |= !std::mem::replace(&mut tail.is_queued, true);
        self.keep_recent();
    }

    /// Writes at the end of the segment file, which has all earlier batches. On failure, the size of the file does not
    /// change.
    fn write_through(&mut self, batch: &[u8]) -> Result<(), AppendError> {
        let size_bytes = batch.len() as u64;
        let position = self.active.segment.size_bytes;
        let file = match self.active.segment.file(&self.dir) {
            Ok(file) => file,
            Err(error) => return Err(self.append_failed("open segment", error, size_bytes)),
        };
        self.allocate_ahead(&file, position + size_bytes);
        let Err(error) = file.write_all_at(batch, position) else {
            self.active.segment.set_final_bytes(position + size_bytes);
            return Ok(());
        };
        // The next start would take a partial batch for damage.
        if let Err(error) = file.set_len(position) {
            return Err(self.fail("truncate after a failed write", error).into());
        }
        self.active.allocated_bytes = position;
        Err(self.append_failed("write", error, size_bytes))
    }

    /// Takes the log offline if the disk failed. Any other error only rejects the append.
    fn append_failed(&mut self, operation: &'static str, error: io::Error, size_bytes: u64) -> AppendError {
        if is_disk_failure(&error) {
            return self.fail(operation, error).into();
        }
        if is_disk_full(&error) {
            return self.disk_full(size_bytes);
        }
        AppendError::Refused {
            partition: self.partition.clone(),
            offset: self.end_offset,
            operation,
            source: std::sync::Arc::new(error),
        }
    }

    fn disk_full(&self, size_bytes: u64) -> AppendError {
        AppendError::DiskFull {
            partition: self.partition.clone(),
            offset: self.end_offset,
            size_bytes,
        }
    }

    /// Reserves disk blocks in steps that double with the segment. Writes to reserved blocks cost a third less.
    pub(super) fn allocate_ahead(&mut self, file: &reactor::File, needed: u64) {
        let size_bytes = self.active.segment.size_bytes;
        if needed <= self.active.allocated_bytes || size_bytes < ALLOCATE_MIN_BYTES {
            return;
        }
        let ahead = size_bytes.clamp(ALLOCATE_MIN_BYTES, ALLOCATE_MAX_BYTES);
        let target = (needed + ahead).min(u64::from(self.config.segment_bytes).max(needed));
        let from = self.active.allocated_bytes.max(size_bytes);
        // On a nearly full disk, blocks reserved for one log would make appends to other logs fail.
        let is_roomy = reactor::disk::space(&self.dir)
            .is_ok_and(|space| space.free / ROOM_FACTOR > target.saturating_sub(from));
        // Best effort: if no blocks can be reserved, the write itself shows whether there is room.
        if is_roomy && target > from && file.allocate(from, target - from).is_ok() {
            self.active.allocated_bytes = target;
        } else {
            self.active.allocated_bytes = needed.max(from);
        }
    }
}

/// Coordinator epoch of a transaction marker. `None` if the batch is not a readable marker.
pub(crate) fn coordinator_epoch(batch: &Batch<'_>) -> Option<i32> {
    /// A marker is one record with a value of 6 bytes.
    const MARKER_BYTES_MAX: usize = 4096;
    let records = batch.records(MARKER_BYTES_MAX).ok()?;
    let record = records.iter().next()?.ok()?;
    EndTransactionMarker::parse(record.value?)
        .ok()
        .map(|marker| marker.coordinator_epoch)
}
