//! Decides which segments have expired. `retention` has the rules for a log on the disk alone. For a tiered log:
//!
//! | limits | remove a segment if | and raise |
//! |---|---|---|
//! | `retention.bytes` | the later local segments alone have that size | the log start |
//! | `retention.ms` | it has expired, and so have all earlier records of both tiers | the log start |
//! | `local.retention.*` | it exceeds them, and ends at or below the confirmed tiered end | the local log start |
//!
//! The first two rows need no manifest, so they bound the disk while the bucket is away. The leader applies the same limits
//! to the manifest, which shows more that has expired.

use crate::format::{RemotePart, ScanError};
use crate::log::{LogConfig, Offsets, State, Tiering};
use crate::planted::{self, Bug};
use crate::segment::Segments;
use types::{Offset, Timestamp};

/// Segments to remove, from the front.
#[derive(Default)]
pub(super) struct Expired {
    pub(super) base_offsets: Vec<(Offset, Removal)>,
    /// The active segment expired as well.
    pub(super) is_active: bool,
}

/// Why a segment is removed.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Removal {
    /// The segment exceeds `retention.bytes` or `retention.ms`.
    Expired,
    /// The segment exceeds a local limit, and the bucket has its records. They stay in the log.
    Uploaded,
    /// The segment exceeds no limit, but lies before the log start.
    BeforeStart,
}

pub(super) struct Expiry<'s> {
    segments: &'s mut Segments,
    config: &'s LogConfig,
    offsets: &'s Offsets,
    remote: Option<RemotePart>,
    wants_reuse: bool,
}

impl Expiry<'_> {
    pub(super) fn of(state: &mut State) -> Expiry<'_> {
        Expiry {
            wants_reuse: state.wants_reuse(),
            remote: state.tier.part(),
            segments: &mut state.segments,
            config: &state.config,
            offsets: &state.offsets,
        }
    }

    pub(super) fn expired(&mut self, now: Timestamp) -> Result<Expired, ScanError> {
        match self.config.tiering {
            Some(tiering) => self.expired_in_tiers(tiering, now),
            None => self.expired_locally(now),
        }
    }

    /// Time at which the first segment expires, by its latest timestamp. `None`: never.
    pub(super) fn next_expiry(&mut self) -> Result<Option<Timestamp>, ScanError> {
        if let Some(tiering) = self.config.tiering {
            return self.next_expiry_in_tiers(tiering);
        }
        let retention_ms = self.config.retention_ms;
        if !self.config.cleanup_policy.delete || retention_ms < 0 {
            return Ok(None);
        }
        let youngest = self.segments.youngest(self.segments.floor(Offset::ZERO))?;
        Ok(Some(Timestamp(youngest.0.saturating_add(retention_ms))))
    }

    fn expired_locally(&mut self, now: Timestamp) -> Result<Expired, ScanError> {
        let config = self.config;
        let by_policy = config.cleanup_policy.delete;
        let mut surplus_bytes = match u64::try_from(config.retention_bytes) {
            Ok(bytes) if by_policy => self.segments.size_bytes().saturating_sub(bytes),
            _ => 0,
        };
        let mut expired = Expired::default();
        for segment in self.segments.list() {
            let (base_offset, end, size_bytes) = (segment.base_offset, segment.end, segment.size_bytes);
            if end > self.offsets.high_watermark() || (segment.is_active && size_bytes == 0) {
                break;
            }
            let is_before_start = end <= self.offsets.log_start();
            let is_surplus = by_policy && surplus_bytes > 0 && size_bytes <= surplus_bytes;
            // The log start of a follower moves with its leader's retention, before its own comes to the segment.
            let is_old = by_policy
                && config.retention_ms >= 0
                && (!is_before_start || self.wants_reuse)
                && !is_surplus
                && now.0.saturating_sub(self.segments.youngest(base_offset)?.0) > config.retention_ms;
            if !(is_before_start || is_surplus || is_old) {
                break;
            }
            surplus_bytes = surplus_bytes.saturating_sub(size_bytes);
            if segment.is_active {
                expired.is_active = true;
            } else if is_surplus || is_old {
                expired.base_offsets.push((base_offset, Removal::Expired));
            } else {
                expired.base_offsets.push((base_offset, Removal::BeforeStart));
            }
        }
        Ok(expired)
    }

    fn expired_in_tiers(&mut self, tiering: Tiering, now: Timestamp) -> Result<Expired, ScanError> {
        let (retention_ms, retention_bytes) = self.whole_limits();
        let is_older = |timestamp: Timestamp, ms: i64| ms >= 0 && now.0.saturating_sub(timestamp.0) > ms;
        let part = self.remote;
        let mut expired = Expired::default();
        let mut log_start = self.offsets.log_start();
        let mut later_bytes = self.segments.size_bytes();
        for segment in self.segments.list() {
            if segment.end > self.offsets.high_watermark() || (segment.is_active && segment.size_bytes == 0) {
                break;
            }
            later_bytes -= segment.size_bytes;
            let is_surplus = |limit: i64| u64::try_from(limit).is_ok_and(|limit| later_bytes >= limit);
            let youngest = self.segments.youngest(segment.base_offset)?;
            let is_rest_old = log_start >= segment.base_offset
                || part.is_some_and(|part| {
                    part.end >= segment.base_offset && is_older(part.greatest_timestamp, retention_ms)
                });
            let exceeds_whole =
                is_surplus(retention_bytes) || (is_rest_old && is_older(youngest, retention_ms));
            let on_disk_since = self.on_disk_since(segment.base_offset, youngest, now)?;
            let exceeds_local = is_surplus(tiering.local_retention_bytes)
                || is_older(on_disk_since, tiering.local_retention_ms);
            if segment.is_active {
                // Only a closed segment is uploaded.
                expired.is_active = exceeds_whole || exceeds_local || segment.end <= log_start;
                break;
            }
            let removal = if exceeds_whole {
                log_start = log_start.max(segment.end);
                Removal::Expired
            } else if exceeds_local && segment.end <= self.tiered_end().max(log_start) {
                Removal::Uploaded
            } else if segment.end <= log_start {
                Removal::BeforeStart
            } else {
                break;
            };
            expired.base_offsets.push((segment.base_offset, removal));
        }
        Ok(expired)
    }

    /// Time at which the first local segment expires. `None`: never. If only its upload is missing, the time has passed.
    fn next_expiry_in_tiers(&mut self, tiering: Tiering) -> Result<Option<Timestamp>, ScanError> {
        let Some(first) = self.segments.list().into_iter().next() else {
            return Ok(None);
        };
        let (whole_ms, local_ms) = (self.whole_limits().0, tiering.local_retention_ms);
        if first.size_bytes == 0 || whole_ms.max(local_ms) < 0 {
            return Ok(None);
        }
        let youngest = self.segments.youngest(first.base_offset)?;
        let on_disk_since = self.on_disk_since(first.base_offset, youngest, Timestamp(reactor::wall_ms()))?;
        let limits = [(youngest, whole_ms), (on_disk_since, local_ms)].into_iter();
        let expiry = |(since, ms): (Timestamp, i64)| Timestamp(since.0.saturating_add(ms));
        Ok(limits.filter(|(_, ms)| *ms >= 0).map(expiry).min())
    }

    /// The time from which `local.retention.ms` counts. One record with a future timestamp would keep its segment and all later ones
    /// on the disk, so the last change of the file counts instead (KAFKA-20609).
    fn on_disk_since(
        &mut self,
        base_offset: Offset,
        youngest: Timestamp,
        now: Timestamp,
    ) -> Result<Timestamp, ScanError> {
        match self.segments.get_mut(base_offset).filter(|_| youngest > now) {
            Some(segment) => Ok(youngest.min(Timestamp(segment.file()?.modified_ms()?))),
            None => Ok(youngest),
        }
    }

    /// `retention.ms` and `retention.bytes`. An empty `cleanup.policy` has no limits.
    fn whole_limits(&self) -> (i64, i64) {
        match self.config.cleanup_policy.delete {
            true => (self.config.retention_ms, self.config.retention_bytes),
            false => (-1, -1),
        }
    }

    fn tiered_end(&self) -> Offset {
        if planted::is(Bug::DeletedBeforeUpload) {
            return self.offsets.high_watermark();
        }
        self.remote.map_or(Offset::ZERO, |part| part.end)
    }
}
