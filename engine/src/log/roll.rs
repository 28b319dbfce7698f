//! Rolls the log: closes the active segment and opens the next one.

use std::io;
use std::path::Path;

use reactor::{File, OpenMode};

use super::config::LogConfig;
use super::fault::DiskFault;
use super::handle::Log;
use super::state::{ActiveSegment, State};
use crate::format::{FileKind, SegmentIndex, relative};
use crate::planted::{self, Bug};
use crate::producers::producer_snapshot;
use crate::segment::{ClosedSync, Segment, is_disk_failure, write_whole};
use types::{Offset, Timestamp};

/// During a direct write, a segment of this size is due to close, although `segment.bytes` may be higher. The room up to
/// 2 GiB is for batches that arrive before the write has ended.
const ROLL_BEFORE_BYTES: u64 = (2 << 30) - (256 << 20);

impl Log {
    /// Closes the active segment of a compacted log if its first batch is older than `max.compaction.lag.ms`, so that compaction
    /// reaches it. For an idle log: [`Log::maintain`] counts the age from the opening, and the log closes long before.
    pub async fn roll_if_overdue(&self, now: Timestamp) -> Result<(), DiskFault> {
        let is_overdue = {
            let state = self.inner.state.borrow();
            state.config.cleanup_policy.compact
                && state.waited_ms(now, now) > state.config.max_compaction_lag_ms
        };
        if is_overdue {
            self.roll(now).await?;
            self.request_flush();
            self.next_sync().await;
        }
        Ok(())
    }
}

impl State {
    /// Makes room for a batch. Rolls if the active segment is full, too old, out of index entries, or if its base
    /// offset is too far from the batch's offsets.
    pub(crate) fn roll_for(
        &mut self,
        base_offset: Offset,
        last_offset: Offset,
        max_timestamp: Timestamp,
        batch_bytes: u64,
        now: Timestamp,
    ) -> io::Result<()> {
        let segment = &self.active.segment;
        let end_bytes = segment.size_bytes + batch_bytes;
        // positions in the index have 31 bits
        let has_no_place = end_bytes > i32::MAX as u64
            || self
                .active
                .index
                .is_full(self.config.segment_index_bytes as usize)
            || relative(segment.base_offset, last_offset).is_none();
        let is_full = has_no_place || end_bytes > u64::from(self.config.segment_bytes);
        let is_old = segment.size_bytes > 0 && self.waited_ms(max_timestamp, now) > self.roll_after_ms();
        if (is_full || is_old) && !has_no_place && self.waits_for_turn(end_bytes) {
            return Ok(());
        }
        let must_wait = self.active.tail.is_being_written() || self.active.reused.is_some();
        if must_wait && (is_full || is_old || end_bytes > ROLL_BEFORE_BYTES) {
            self.put_off_roll(last_offset, batch_bytes)
        } else if is_full || is_old {
            // The new segment begins at the end of the log, even if the batch has a later offset (replicated from a
            // compacted log). If a segment began after the end of the previous one, a start would remove it as a
            // remnant of a power failure.
            let end_offset = self.end_offset;
            let is_within_reach = relative(end_offset, last_offset).is_some();
            self.roll_at(if is_within_reach { end_offset } else { base_offset }, now)
        } else {
            Ok(())
        }
    }

    /// Whether the segment stays open because another log has just rolled. Producers that go round the partitions fill all
    /// segments at once, and would wait 40 ms for the files of a hundred.
    fn waits_for_turn(&self, end_bytes: u64) -> bool {
        let bytes_max = with_excess(self.config.segment_bytes.into()).min(ROLL_BEFORE_BYTES);
        let port = self.journal.as_ref();
        end_bytes <= bytes_max
            && !self.active.is_roll_due
            && port.is_some_and(|port| !port.journal.take_turn_to_roll())
    }

    /// Lets the segment take more batches until its direct write or its reuse has ended. It exceeds `segment.bytes` by what arrives in a
    /// few milliseconds.
    fn put_off_roll(&mut self, last_offset: Offset, batch_bytes: u64) -> io::Result<()> {
        self.active.is_roll_due = true;
        let segment = &self.active.segment;
        let has_room = segment.size_bytes + batch_bytes <= i32::MAX as u64
            && relative(segment.base_offset, last_offset).is_some();
        match has_room {
            true => Ok(()),
            false => Err(io::Error::new(
                io::ErrorKind::Interrupted,
                "the segment is full, and its last batches are still being written",
            )),
        }
    }

    /// Closes the active segment if a direct write has delayed that. If it cannot be closed now, the next append tries
    /// again.
    pub(crate) fn roll_if_put_off(&mut self) -> io::Result<()> {
        if self.active.reused.is_some() || !std::mem::take(&mut self.active.is_roll_due) {
            return Ok(());
        }
        match self.roll_at(self.end_offset, State::now()) {
            Err(error) if is_disk_failure(&error) || self.fault.is_some() => Err(error),
            _ => Ok(()),
        }
    }

    /// Rolls a segment that was created longer ago than `segment.ms`. The clock decides, not the timestamps: otherwise,
    /// old records that are written now would get a segment each.
    pub(crate) fn roll_if_due(&mut self, now: Timestamp) -> io::Result<bool> {
        let age_ms = now.0.saturating_sub(self.active.created.0);
        if self.active.segment.size_bytes == 0 || age_ms <= self.roll_after_ms() {
            return Ok(false);
        }
        self.roll_unless_written(now)
    }

    /// Whether a direct write or a truncation has the active segment's file to itself, or the file still has old bytes.
    pub(crate) fn is_active_file_taken(&self) -> bool {
        self.active.tail.is_being_written() || self.flush.is_truncating() || self.active.reused.is_some()
    }

    /// Closes the active segment. If its file is taken, the next sync closes it. Returns whether it is closed now.
    pub(crate) fn roll_unless_written(&mut self, now: Timestamp) -> io::Result<bool> {
        if self.is_active_file_taken() {
            self.active.is_roll_due = true;
            return Ok(false);
        }
        self.roll_at(self.end_offset, now)?;
        Ok(true)
    }

    fn roll_after_ms(&self) -> i64 {
        self.config.roll_after_ms().saturating_sub(self.active.jitter_ms)
    }

    /// Age of the active segment for a new record: by timestamps if the first batch has one, otherwise by the clock.
    fn waited_ms(&self, max_timestamp: Timestamp, now: Timestamp) -> i64 {
        match self.active.index.first_timestamp {
            Some(first) if first.is_some() => max_timestamp.0.saturating_sub(first.0),
            _ => now.0.saturating_sub(self.active.created.0),
        }
    }

    /// Closes the active segment and opens a new one that begins at `base_offset`.
    pub(crate) fn roll_at(&mut self, base_offset: Offset, now: Timestamp) -> io::Result<()> {
        debug_assert!(base_offset >= self.end_offset);
        debug_assert!(!self.is_active_file_taken());
        if self.active.segment.base_offset == base_offset {
            return Ok(()); // the active segment is empty, and begins there already
        }
        self.settle()?;
        // Creates the new file first: if there is no room for it, nothing has changed.
        let segment = Segment::new(self.new_segment_id(), base_offset, 0);
        let path = segment.path(&self.dir, FileKind::Log);
        let file = File::open(&path, OpenMode::Create)?;
        file.advise_random();
        // If the file existed before, nothing in it belongs to the log.
        if let Err(error) = file.set_len(0).and_then(|()| self.close_active()) {
            self.remove_unused_segment(&path);
            return Err(error);
        }
        let segment = segment.with_file(file);
        self.judge_reuse(now);
        let active = ActiveSegment {
            checked: now,
            tail: self.active.tail.next_segment(),
            // Readers of the old segment will continue in this one.
            read_behind_tail: self.active.read_behind_tail,
            ..ActiveSegment::new(segment, SegmentIndex::new(base_offset), &self.config, now)
        };
        let closed = std::mem::replace(&mut self.active, active);
        // If the journal has this log in its queue, it will find the new tail instead of the old one.
        self.active.tail.is_queued = closed.tail.is_queued;
        if self.config.preallocate {
            self.preallocate();
        }
        let closed_base = closed.segment.base_offset;
        self.closed.insert(closed.segment);
        match base_offset == self.end_offset {
            true => self.note_segment_end(closed_base, true),
            false => self.accept_gap_before(base_offset),
        }
        self.producers.advance_to(base_offset);
        let _slower_start = self.take_snapshot(base_offset);
        if !planted::is(Bug::DirectoryNotSyncedAfterRoll) {
            self.flush.directory_changed();
        }
        Ok(())
    }

    /// Removes the file of a roll that has failed. Timeline of the loss otherwise: appends continue in the old segment, past
    /// the base offset of that file. A start takes the file for a segment, and truncates the log there.
    fn remove_unused_segment(&mut self, path: &Path) {
        match reactor::disk::remove_file(path) {
            // A power cut must not bring the file back.
            Ok(()) => self.flush.directory_changed(),
            Err(error) => drop(self.fail("remove the segment of a failed roll", error)),
        }
    }

    /// Writes the derived files of the active segment, and hands all files to the next sync. A derived file may fail: a
    /// missing one is rebuilt.
    fn close_active(&mut self) -> io::Result<()> {
        let dir = self.dir.clone();
        let active = &mut self.active;
        let file = active.segment.file(&dir)?;
        if active.allocated_bytes > active.segment.size_bytes && !planted::is(Bug::ZerosKeptAtRoll) {
            file.set_len(active.segment.size_bytes)?; // releases preallocated blocks
        }
        active.segment.end_direct_writes();
        active.index.finish();
        let mut derived = Vec::new();
        match active.segment.write_index(&dir, &active.index) {
            Ok(()) => {
                derived.push(active.segment.path(&dir, FileKind::OffsetIndex));
                derived.push(active.segment.path(&dir, FileKind::TimeIndex));
            }
            Err(error) => {
                tracing::warn!(partition = %self.partition, %error, "index not written, to be rebuilt");
                // an incomplete index that looks complete must not stay
                for kind in [FileKind::OffsetIndex, FileKind::TimeIndex] {
                    let _ = reactor::disk::remove_file(&active.segment.path(&dir, kind));
                }
            }
        }
        self.flush.segment_closed(ClosedSync { log: file, derived });
        Ok(())
    }

    /// Writes the producer state at `offset`. Recovery after a crash works without this file, but is slower. A start
    /// after a clean stop reads no headers, and relies on the file.
    pub(crate) fn take_snapshot(&mut self, offset: Offset) -> io::Result<()> {
        // A snapshot of a checkpoint has no sync of its own. Write it again, and sync it with the other files.
        if self.snapshots.has_lasting(offset) {
            return Ok(());
        }
        let earliest = self.config.clock.earliest(State::now());
        self.producers
            .expire(earliest, self.config.producer_id_expiration_ms);
        let path = FileKind::ProducerSnapshot.path(&self.dir, offset);
        let bytes = if planted::is(Bug::ProducersLostOnRoll) {
            producer_snapshot::encode(&Default::default(), i64::MAX)
        } else {
            producer_snapshot::encode(&self.producers, self.config.producer_id_expiration_ms)
        };
        match write_whole(&path, &bytes) {
            Ok(_) => {
                self.snapshots.add(offset);
                self.flush.derived_written(path);
                Ok(())
            }
            Err(error) => {
                tracing::warn!(partition = %self.partition, %error, "producer snapshot not written");
                let _ = reactor::disk::remove_file(&path);
                Err(error)
            }
        }
    }

    pub(crate) fn preallocate(&mut self) {
        let bytes = u64::from(self.config.segment_bytes);
        if let Ok(file) = self.active.segment.file(&self.dir)
            && file.allocate(0, bytes).is_ok()
        {
            self.active.allocated_bytes = bytes;
        }
    }
}

/// The size that a segment of `bytes` may reach while it waits for its turn to roll.
pub(super) fn with_excess(bytes: u64) -> u64 {
    bytes + bytes / 8
}

/// A random part of `segment.jitter.ms`, which is limited to `segment.ms`: otherwise, segments would be closed at once.
pub(super) fn jitter_ms(config: &LogConfig) -> i64 {
    match u64::try_from(config.segment_jitter_ms.min(config.segment_ms)) {
        Ok(max_ms) if max_ms > 0 => (reactor::random_u64() % max_ms) as i64,
        _ => 0,
    }
}
