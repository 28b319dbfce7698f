//! Retention: removes segments that are below the log start, exceed the size limit, or exceed the age limit.
//!
//! The rules are Kafka's:
//! - `retention.bytes` removes a segment only if the rest of the log still has that size.
//! - `retention.ms` counts from the latest timestamp in a segment. If no record has a timestamp, it counts from the
//!   last change of the segment's file. A record with a future timestamp keeps its segment until then.
//! - Segments below the log start are removed under every policy. Unlike in Kafka, so is the active one: an idle log would
//!   keep its deleted records for ever.
//!
//! A tiered log also has local limits, see [`super::tier`].
//!
//! Retention removes whole segments from the front, never beyond the high watermark, and never the last one. It rolls
//! an expired active segment first, and removes it in the next call.
//!
//! No file is removed before the directory entry of a later segment is on the disk. Otherwise, offsets could be
//! assigned twice: all segments expire, a new one is created, and the old ones are removed. Power fails, and only the
//! removals are on the disk. The log starts again at offset 0.

use crate::format::{FileKind, ScanError};
use crate::log::{Log, ReadError, State, offer_later};
use crate::planted::{self, Bug};
use crate::segment::{Segment, copy_of, is_disk_failure, is_shortage, trash};
use types::{Offset, Timestamp};

/// Segments removed in one call. The next call removes more, see [`Retained::is_pending`]. Each costs about 30 us of
/// renames.
const REMOVE_MAX: usize = 64;

/// Result of one call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Retained {
    pub segments_removed: usize,
    pub bytes_removed: u64,
    /// There is more to remove: the active segment was rolled, the directory is not synced yet, or the call reached its
    /// limit.
    pub is_pending: bool,
}

/// Segments to remove, from the front.
#[derive(Default)]
pub(crate) struct Expired {
    pub(crate) base_offsets: Vec<(Offset, Removal)>,
    /// The active segment expired as well.
    pub(crate) is_active: bool,
}

/// Why a segment is removed.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum Removal {
    /// The segment exceeds `retention.bytes` or `retention.ms`.
    Expired,
    /// The segment exceeds a local limit, and the bucket has its records. They stay in the log.
    Uploaded,
    /// The segment exceeds no limit, but lies before the log start.
    BeforeStart,
}

impl State {
    /// Removes the expired segments from the log. The caller must delete the files of the returned segments. It may
    /// keep those for reuse that come with `true`.
    pub(crate) fn retain(&mut self, now: Timestamp) -> Result<(Retained, Vec<(Segment, bool)>), ScanError> {
        if self.flush.is_truncating() {
            // The truncation is reading the files of all segments. Nobody may wait for it: on a full disk it ends only when other logs
            // have removed theirs.
            return Ok((Retained::default(), Vec::new()));
        }
        let earliest = self.config.clock.earliest(now);
        let mut expired = match self.config.tiering {
            Some(tiering) => self.expired_in_tiers(tiering, earliest)?,
            None => self.expired(earliest)?,
        };
        if expired.is_active && self.active.segment.size_bytes > 0 {
            // During a direct write, the next call removes the segment.
            match self.roll_unless_written(now) {
                // The removal of the closed segments makes room for the roll.
                Err(error) if is_shortage(&error) && !expired.base_offsets.is_empty() => {
                    expired.is_active = false
                }
                Err(error) => {
                    self.refuse("roll", copy_of(&error));
                    return Err(error.into());
                }
                Ok(_) => {}
            }
        }
        let mut retained = Retained {
            is_pending: expired.is_active || expired.base_offsets.len() > REMOVE_MAX,
            ..Retained::default()
        };
        let mut removed = Vec::new();
        for (base_offset, removal) in expired.base_offsets.into_iter().take(REMOVE_MAX) {
            let end = self.end_of_closed(base_offset);
            if !self.flush.is_named(end) && !planted::is(Bug::RetentionBeforeDirectorySync) {
                retained.is_pending = true;
                break;
            }
            if let Some(segment) = self.closed.remove(&base_offset) {
                retained.segments_removed += 1;
                retained.bytes_removed += segment.size_bytes;
                removed.push((segment, removal != Removal::BeforeStart && self.wants_reuse()));
                self.transactions.base_offsets.remove(&base_offset);
                self.quarantines.remove(&base_offset);
                self.compaction.stop.take_if(|stop| *stop <= base_offset);
                self.local_start = self.local_start.max(end);
                if removal != Removal::Uploaded {
                    self.advance_log_start(end);
                }
            }
        }
        Ok((retained, removed))
    }

    /// Time at which the first segment expires, by its latest timestamp. `None`: never.
    pub(crate) fn next_expiry(&mut self) -> Result<Option<Timestamp>, ScanError> {
        if let Some(tiering) = self.config.tiering {
            return self.next_expiry_in_tiers(tiering);
        }
        let retention_ms = self.config.retention_ms;
        if !self.config.cleanup_policy.delete || retention_ms < 0 {
            return Ok(None);
        }
        let youngest = self.youngest(self.floor_segment(Offset::ZERO))?;
        Ok(Some(Timestamp(youngest.0.saturating_add(retention_ms))))
    }

    fn expired(&mut self, now: Timestamp) -> Result<Expired, ScanError> {
        let config = self.config.clone();
        let by_policy = config.cleanup_policy.delete;
        let mut surplus_bytes = match u64::try_from(config.retention_bytes) {
            Ok(bytes) if by_policy => self.size_bytes().saturating_sub(bytes),
            _ => 0,
        };
        let mut expired = Expired::default();
        for base_offset in self.base_offsets() {
            let is_active = base_offset == self.active.segment.base_offset;
            let (end, size_bytes) = if is_active {
                (self.end_offset, self.active.segment.size_bytes)
            } else {
                match self.closed.get(&base_offset) {
                    Some(segment) => (self.end_of_closed(base_offset), segment.size_bytes),
                    None => break,
                }
            };
            if end > self.high_watermark || (is_active && size_bytes == 0) {
                break;
            }
            let is_before_start = end <= self.log_start;
            let is_surplus = by_policy && surplus_bytes > 0 && size_bytes <= surplus_bytes;
            // The log start of a follower moves with its leader's retention, before its own comes to the segment.
            let is_old = by_policy
                && config.retention_ms >= 0
                && (!is_before_start || self.wants_reuse())
                && !is_surplus
                && now.0.saturating_sub(self.youngest(base_offset)?.0) > config.retention_ms;
            if !(is_before_start || is_surplus || is_old) {
                break;
            }
            surplus_bytes = surplus_bytes.saturating_sub(size_bytes);
            if is_active {
                expired.is_active = true;
            } else if is_surplus || is_old {
                expired.base_offsets.push((base_offset, Removal::Expired));
            } else {
                expired.base_offsets.push((base_offset, Removal::BeforeStart));
            }
        }
        Ok(expired)
    }

    /// The latest timestamp of a segment's records. If they have none, the time of the last change of its file, as in
    /// Kafka. A record with a future timestamp keeps its segment until then.
    pub(crate) fn youngest(&mut self, base_offset: Offset) -> Result<Timestamp, ScanError> {
        let largest = match self.largest_of(base_offset) {
            Ok(largest) => largest.map(|largest| largest.timestamp),
            // The time index is missing, and the headers are not readable. Damage must not keep the whole log forever.
            Err(ScanError::Damaged(_)) => None,
            Err(error) => return Err(error),
        };
        if let Some(timestamp) = largest.filter(|timestamp| timestamp.0 >= 0) {
            return Ok(timestamp);
        }
        match self.segment_mut(base_offset) {
            Some((segment, dir)) => Ok(Timestamp(segment.file(dir)?.modified_ms()?)),
            None => Ok(Timestamp::NONE),
        }
    }
}

impl Log {
    /// Removes segments that lie before log start, exceed the size limit or are too old. If `is_pending`, call again
    /// after [`Log::next_sync`].
    pub fn apply_retention(&self, now: Timestamp) -> Result<Retained, ReadError> {
        let (retained, paths, delay_ms) = {
            let mut state = self.inner.state.borrow_mut();
            state.check_online()?;
            let log_start = state.log_start;
            let retained = state.retain(now);
            // A disk error in the roll takes the log offline.
            state.check_online()?;
            let (retained, removed) = retained.map_err(|error| state.read_error(log_start, error))?;
            if !removed.is_empty() {
                state.name_retained_start();
            }
            let mut paths = Vec::new();
            for (segment, may_be_reused) in &removed {
                match trash::discard(&state.dir, segment) {
                    Ok(mut discarded) => {
                        if *may_be_reused {
                            let log = trash::deleted_path(&state.dir, segment, FileKind::Log);
                            for log in discarded.extract_if(.., |path| *path == log) {
                                offer_later(&self.inner, log, state.config.file_delete_delay_ms);
                            }
                        }
                        paths.extend(discarded);
                    }
                    Err(error) if is_disk_failure(&error) => {
                        return Err(state.fail("rename deleted segment", error).into());
                    }
                    // The segment no longer belongs to the log, whatever its files are called.
                    Err(error) => {
                        tracing::warn!(partition = %state.partition, segment = %segment.base_offset, %error,
                            "files of a deleted segment stay until the next start");
                    }
                }
                paths.extend(state.discard_snapshot(segment.base_offset));
            }
            (retained, paths, state.config.file_delete_delay_ms)
        };
        trash::unlink_later(paths, delay_ms);
        if retained.is_pending {
            self.request_flush();
        }
        Ok(retained)
    }

    /// When the next segment expires by age, for [`Log::apply_retention`] to remove. `None`: never.
    pub fn next_expiry(&self) -> Result<Option<Timestamp>, ReadError> {
        let mut state = self.inner.state.borrow_mut();
        let log_start = state.log_start;
        state
            .next_expiry()
            .map_err(|error| state.read_error(log_start, error))
    }
}
