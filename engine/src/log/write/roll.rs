//! Rolls the log: closes the active segment and opens the next one.

use std::io;
use std::path::Path;

use reactor::{File, OpenMode};

use crate::format::{FileKind, relative};
use crate::log::config::LogConfig;
use crate::log::handle::Log;
use crate::log::health::DiskFault;
use crate::log::state::State;
use crate::planted::{self, Bug};
use crate::producers::producer_snapshot;
use crate::segment::{is_disk_failure, with_excess, write_whole};
use types::{Offset, Timestamp};

/// During a direct write, a segment of this size is due to close, although `segment.bytes` may be higher. The room up to
/// 2 GiB is for batches that arrive before the write has ended.
const ROLL_BEFORE_BYTES: u64 = (2 << 30) - (256 << 20);

/// When the active segment must be closed.
#[derive(Debug)]
pub(super) struct RollTimer {
    /// Time of its creation, or of the start that found it. The age of a segment without timestamps counts from it.
    created: Timestamp,
    /// Subtracted from `segment.ms` for this segment.
    jitter_ms: i64,
    /// The segment became due during a direct write, or while it is reused.
    is_due: bool,
    /// The error of the last attempt to close the segment, until [`Log::take_roll_failure`] takes it.
    failure: Option<Box<str>>,
}

impl RollTimer {
    pub(super) fn new(config: &LogConfig, created: Timestamp) -> RollTimer {
        // With more jitter than `segment.ms`, segments would be closed at once.
        let jitter_ms = match u64::try_from(config.segment_jitter_ms.min(config.segment_ms)) {
            Ok(max_ms) if max_ms > 0 => (reactor::random_u64() % max_ms) as i64,
            _ => 0,
        };
        RollTimer {
            created,
            jitter_ms,
            is_due: false,
            failure: None,
        }
    }

    pub(super) fn is_due(&self) -> bool {
        self.is_due
    }

    fn age_ms(&self, now: Timestamp) -> i64 {
        now.0.saturating_sub(self.created.0)
    }

    fn age_max_ms(&self, config: &LogConfig) -> i64 {
        config.roll_after_ms().saturating_sub(self.jitter_ms)
    }
}

impl Log {
    /// Closes the active segment if it is older than `segment.ms`. Returns whether it did. The clock decides, not the timestamps:
    /// otherwise, old records that are written now would get a segment each.
    pub fn roll_if_due(&self, now: Timestamp) -> Result<bool, DiskFault> {
        let mut state = self.state_mut();
        state.check_online()?;
        let timer = &state.writer.roll;
        if state.segments.active.size_bytes == 0 || timer.age_ms(now) <= timer.age_max_ms(&state.config) {
            return Ok(false);
        }
        match state.roll_unless_written(now) {
            Ok(is_rolled) => Ok(is_rolled),
            // The old segment stays active, and the next call tries again.
            Err(error) if !is_disk_failure(&error) => Ok(false),
            Err(error) => Err(state.fail("roll", error)),
        }
    }

    /// The base offset of the active segment and the last error, if its roll has failed since the previous call. Without a disk failure
    /// the log stays online, and a roll by age has no caller that would see the error.
    pub fn take_roll_failure(&self) -> Option<(Offset, Box<str>)> {
        let mut state = self.state_mut();
        let cause = state.writer.roll.failure.take()?;
        Some((state.segments.active.base_offset, cause))
    }

    /// Closes the active segment unless it is empty. Returns the base offset of the segment that is active then. Waits
    /// for a direct write to the old one, and for a truncation.
    pub async fn roll(&self, now: Timestamp) -> Result<Offset, DiskFault> {
        let active = self.state().segments.active.base_offset;
        loop {
            let synced = self.inner.synced.notified();
            {
                let mut state = self.state_mut();
                state.check_online()?;
                let base_offset = state.segments.active.base_offset;
                if base_offset != active || base_offset == state.end_offset() && state.is_reused() {
                    return Ok(base_offset);
                }
                if !state.is_active_file_taken() {
                    let end_offset = state.end_offset();
                    return match state.roll_at(end_offset, now) {
                        Ok(()) => Ok(state.segments.active.base_offset),
                        Err(error) => Err(state.refuse("roll", error)),
                    };
                }
                // The next write may begin before this task gets its turn.
                state.writer.roll.is_due = true;
            }
            self.inner.switch_if_due();
            synced.await;
        }
    }

    /// The timestamp of the active segment's first batch, but not later than the creation or opening of the segment. `None`
    /// if the segment is empty.
    pub fn active_since(&self) -> Option<Timestamp> {
        let state = self.state();
        let (active, created) = (&state.segments.active, state.writer.roll.created);
        let first = active.first_timestamp().unwrap_or(created);
        (active.size_bytes > 0).then_some(first.min(created))
    }

    /// Closes the active segment of a compacted log if its first batch is older than `max.compaction.lag.ms`, so that compaction
    /// reaches it. For an idle log: [`Log::maintain`] counts the age from the opening, and the log closes long before.
    pub async fn roll_if_overdue(&self, now: Timestamp) -> Result<(), DiskFault> {
        let is_overdue = {
            let state = self.state();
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
    pub(super) fn roll_for(
        &mut self,
        base_offset: Offset,
        last_offset: Offset,
        max_timestamp: Timestamp,
        batch_bytes: u64,
        now: Timestamp,
    ) -> io::Result<()> {
        let active = &self.segments.active;
        let end_bytes = active.size_bytes + batch_bytes;
        let has_no_place = !active.can_address(last_offset, batch_bytes)
            || active.is_index_full(self.config.segment_index_bytes);
        let is_full = has_no_place || end_bytes > u64::from(self.config.segment_bytes);
        let is_old = active.size_bytes > 0
            && self.waited_ms(max_timestamp, now) > self.writer.roll.age_max_ms(&self.config);
        if (is_full || is_old) && !has_no_place && self.waits_for_turn(end_bytes) {
            return Ok(());
        }
        if self.segments.active.is_file_held() && (is_full || is_old || end_bytes > ROLL_BEFORE_BYTES) {
            self.put_off_roll(last_offset, batch_bytes)
        } else if is_full || is_old {
            // The new segment begins at the end of the log, even if the batch has a later offset (replicated from a
            // compacted log). If a segment began after the end of the previous one, a start would remove it as a
            // remnant of a power failure.
            let end_offset = self.end_offset();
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
            && !self.writer.roll.is_due
            && port.is_some_and(|port| !port.take_turn_to_roll())
    }

    /// Lets the segment take more batches until its direct write or its reuse has ended. It exceeds `segment.bytes` by what arrives in a
    /// few milliseconds.
    fn put_off_roll(&mut self, last_offset: Offset, batch_bytes: u64) -> io::Result<()> {
        self.writer.roll.is_due = true;
        match self.segments.active.can_address(last_offset, batch_bytes) {
            true => Ok(()),
            false => Err(io::Error::new(
                io::ErrorKind::Interrupted,
                "the segment is full, and its last batches are still being written",
            )),
        }
    }

    /// Closes the active segment if a direct write has delayed that. If it cannot be closed now, the next append tries
    /// again.
    pub(super) fn roll_if_put_off(&mut self) -> io::Result<()> {
        if self.is_reused() || !std::mem::take(&mut self.writer.roll.is_due) {
            return Ok(());
        }
        match self.roll_at(self.end_offset(), State::now()) {
            Err(error) if is_disk_failure(&error) || self.health.fault().is_some() => Err(error),
            _ => Ok(()),
        }
    }

    /// Whether a direct write or a truncation has the active segment's file to itself, or the file still has old bytes.
    pub(crate) fn is_active_file_taken(&self) -> bool {
        self.segments.active.is_file_held() || self.flush.is_truncating()
    }

    /// Closes the active segment. If its file is taken, the next sync closes it. Returns whether it is closed now.
    pub(crate) fn roll_unless_written(&mut self, now: Timestamp) -> io::Result<bool> {
        if self.is_active_file_taken() {
            self.writer.roll.is_due = true;
            return Ok(false);
        }
        self.roll_at(self.end_offset(), now)?;
        Ok(true)
    }

    /// Age of the active segment for a new record: by timestamps if the first batch has one, otherwise by the clock.
    fn waited_ms(&self, max_timestamp: Timestamp, now: Timestamp) -> i64 {
        match self.segments.active.first_timestamp() {
            Some(first) => max_timestamp.0.saturating_sub(first.0),
            None => self.writer.roll.age_ms(now),
        }
    }

    /// Closes the active segment and opens a new one that begins at `base_offset`.
    fn roll_at(&mut self, base_offset: Offset, now: Timestamp) -> io::Result<()> {
        let rolled = self.replace_active(base_offset, now);
        self.writer.roll.failure = rolled.as_ref().err().map(|error| error.to_string().into());
        rolled
    }

    fn replace_active(&mut self, base_offset: Offset, now: Timestamp) -> io::Result<()> {
        debug_assert!(base_offset >= self.end_offset());
        debug_assert!(!self.is_active_file_taken());
        if self.segments.active.base_offset == base_offset {
            return Ok(()); // the active segment is empty, and begins there already
        }
        self.write_tail()?;
        // Creates the new file first: if there is no room for it, nothing has changed.
        let path = FileKind::Log.path(&self.dir, base_offset);
        let file = File::open(&path, OpenMode::Create)?;
        file.advise_random();
        let (closed_base, closed_bytes) = (self.segments.active.base_offset, self.segments.active.size_bytes);
        // If the file existed before, nothing in it belongs to the log.
        let rolled = file
            .set_len(0)
            .and_then(|()| self.segments.roll(base_offset, file));
        let to_sync = rolled.inspect_err(|_| self.remove_unused_segment(&path))?;
        self.flush.segment_closed(to_sync);
        self.writer
            .spares
            .judge(closed_bytes, self.writer.roll.age_ms(now));
        self.writer.roll = RollTimer::new(&self.config, now);
        self.integrity.note_active_checked(now);
        if self.config.preallocate {
            self.segments.active.preallocate(self.config.segment_bytes);
        }
        match base_offset == self.end_offset() {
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
}
