//! Retention of a tiered log.
//!
//! | limits | remove a segment if | and raise |
//! |---|---|---|
//! | `retention.bytes` | the later local segments alone have that size | the log start |
//! | `retention.ms` | it has expired, and so have all earlier records of both tiers | the log start |
//! | `local.retention.*` | it exceeds them, and ends at or below the confirmed tiered end | the local log start |
//!
//! The first two rows need no manifest, so they bound the disk while the bucket is away. The leader applies the same limits
//! to the manifest, which shows more that has expired.

use crate::format::ScanError;
use crate::log::{State, Tiering};
use crate::planted::{self, Bug};
use crate::upkeep::retention::{Expired, Removal};
use types::{Offset, Timestamp};

impl State {
    pub(crate) fn expired_in_tiers(
        &mut self,
        tiering: Tiering,
        now: Timestamp,
    ) -> Result<Expired, ScanError> {
        let (retention_ms, retention_bytes) = self.whole_limits();
        let is_older = |timestamp: Timestamp, ms: i64| ms >= 0 && now.0.saturating_sub(timestamp.0) > ms;
        let part = self.tier.part;
        let mut expired = Expired::default();
        let mut log_start = self.log_start;
        let mut later_bytes = self.size_bytes();
        for segment in self.local_segments() {
            if segment.end > self.high_watermark || (segment.is_active && segment.size_bytes == 0) {
                break;
            }
            later_bytes -= segment.size_bytes;
            let is_surplus = |limit: i64| u64::try_from(limit).is_ok_and(|limit| later_bytes >= limit);
            let youngest = self.youngest(segment.base_offset)?;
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
    pub(crate) fn next_expiry_in_tiers(&mut self, tiering: Tiering) -> Result<Option<Timestamp>, ScanError> {
        let Some(first) = self.local_segments().into_iter().next() else {
            return Ok(None);
        };
        let (whole_ms, local_ms) = (self.whole_limits().0, tiering.local_retention_ms);
        if first.size_bytes == 0 || whole_ms.max(local_ms) < 0 {
            return Ok(None);
        }
        let youngest = self.youngest(first.base_offset)?;
        let on_disk_since = self.on_disk_since(first.base_offset, youngest, Timestamp(reactor::wall_ms()))?;
        let limits = [(youngest, whole_ms), (on_disk_since, local_ms)].into_iter();
        let limits = limits.filter(|(_, ms)| *ms >= 0);
        Ok(limits
            .map(|(since, ms)| Timestamp(since.0.saturating_add(ms)))
            .min())
    }

    /// The time from which `local.retention.ms` counts. One record with a future timestamp would keep its segment and all later ones
    /// on the disk, so the last change of the file counts instead (KAFKA-20609).
    fn on_disk_since(
        &mut self,
        base_offset: Offset,
        youngest: Timestamp,
        now: Timestamp,
    ) -> Result<Timestamp, ScanError> {
        match self.segment_mut(base_offset).filter(|_| youngest > now) {
            Some((segment, dir)) => Ok(youngest.min(Timestamp(segment.file(dir)?.modified_ms()?))),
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
            return self.high_watermark;
        }
        self.tier.part.map_or(Offset::ZERO, |part| part.end)
    }
}
