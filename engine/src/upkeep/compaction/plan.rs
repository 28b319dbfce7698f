//! Decides whether a log needs compaction, and which part of it.

use std::io;
use std::sync::Arc;

use super::cleaner::Cleaner;
use super::filter::{Filter, LastRecord};
use super::{CompactError, Purging, Source};
use crate::format::{FileKind, SCAN_BYTES, ScanError, Window};
use crate::log::{Log, State};
use crate::planted::{self, Bug};
use types::{Offset, Timestamp};

/// The part of a log to compact.
#[derive(Clone, Copy, Debug)]
pub(super) struct Plan {
    pub(super) first_dirty: Offset,
    /// Base offset of the first segment that compaction must not touch.
    pub(super) uncleanable: Offset,
    pub(super) purging: Purging,
}

impl Log {
    /// The end of the closed segments that are synced and decided. Compaction gets new work only when this offset grows, or with time.
    pub fn cleanable_end(&self) -> Offset {
        let state = self.inner.state.borrow();
        let synced = state.flush.recovery_point().min(state.last_stable_offset());
        state.floor_segment(synced)
    }
}

impl State {
    pub(super) fn plan_compaction(
        &mut self,
        now: Timestamp,
        purging: Purging,
    ) -> Result<Option<Plan>, ScanError> {
        if !self.config.cleanup_policy.compact {
            return Ok(None);
        }
        let first_dirty = self
            .compaction
            .cleaned_to
            .filter(|cleaned| *cleaned >= self.log_start && *cleaned <= self.end_offset)
            .unwrap_or(self.log_start);
        let uncleanable = self.first_uncleanable(first_dirty, self.config.clock.earliest(now))?;
        let (mut clean_bytes, mut dirty_bytes) = (0, 0);
        let mut first_dirty_segment = None;
        for source in self.sources(uncleanable) {
            if source.end <= first_dirty {
                clean_bytes += source.size_bytes;
            } else {
                dirty_bytes += source.size_bytes;
                first_dirty_segment.get_or_insert(source.base_offset);
            }
        }
        let Some(first_dirty_segment) = first_dirty_segment.filter(|_| dirty_bytes > 0) else {
            return Ok(None);
        };
        let ratio = dirty_bytes as f64 / (clean_bytes + dirty_bytes) as f64;
        let is_due =
            ratio > self.config.min_cleanable_dirty_ratio || self.is_overdue(first_dirty_segment, now)?;
        if is_due {
            self.check_transaction_indexes()?;
        }
        Ok(is_due.then_some(Plan {
            first_dirty,
            uncleanable,
            purging,
        }))
    }

    /// Where compaction must stop: at the active segment, at the first record that may still be aborted or lost, at the
    /// first segment that is too young, or at the first segment with unreadable bytes.
    fn first_uncleanable(&mut self, first_dirty: Offset, now: Timestamp) -> Result<Offset, ScanError> {
        let decided = if planted::is(Bug::UndecidedCompacted) {
            self.high_watermark
        } else {
            self.last_stable_offset()
        };
        let synced = self.flush.recovery_point().min(decided);
        let undecided = self.first_of_undecided(synced)?.unwrap_or(synced);
        let mut uncleanable = self
            .floor_segment(synced.min(undecided))
            .min(self.active.segment.base_offset);
        let damaged = self.quarantines.first_key_value().map(|(base, _)| *base);
        for stop in [damaged, self.compaction.stop].into_iter().flatten() {
            uncleanable = uncleanable.min(stop);
        }
        let lag_ms = self.config.min_compaction_lag_ms;
        if lag_ms > 0 {
            for source in self.sources(uncleanable) {
                if source.end > first_dirty
                    && self.youngest(source.base_offset)?.0 > now.0.saturating_sub(lag_ms)
                {
                    uncleanable = source.base_offset;
                    break;
                }
            }
        }
        Ok(uncleanable)
    }

    /// Start of the first transaction whose abort marker is not below `synced`. If a power cut removes the marker, the
    /// coordinator writes it again. Until then the records must stay, because readers know of them.
    fn first_of_undecided(&self, synced: Offset) -> io::Result<Option<Offset>> {
        let undecided = self.aborted_transactions(synced, Offset(i64::MAX))?;
        Ok(undecided.iter().map(|entry| entry.first_offset).min())
    }

    /// Whether a dirty record is older than `max.compaction.lag.ms`, judged by the first batch of each dirty segment.
    fn is_overdue(&mut self, first_dirty_segment: Offset, now: Timestamp) -> Result<bool, ScanError> {
        let max_lag_ms = self.config.max_compaction_lag_ms;
        if max_lag_ms == i64::MAX {
            return Ok(false);
        }
        let dirty: Vec<Offset> = self
            .closed
            .range(first_dirty_segment..)
            .map(|(base, _)| *base)
            .collect();
        let mut is_overdue = false;
        for base_offset in dirty {
            if let Some(segment) = self.closed.get_mut(&base_offset) {
                let file = segment.file(&self.dir)?;
                let first = Window::new(&file, segment.size_bytes, SCAN_BYTES).header(0)?;
                let timestamp = first.map_or(Timestamp::NONE, |batch| batch.header.max_timestamp());
                is_overdue = timestamp.0 > 0 && now.0.saturating_sub(timestamp.0) > max_lag_ms;
            }
            if is_overdue {
                break;
            }
        }
        Ok(is_overdue)
    }

    /// Closed segments before `uncleanable`.
    pub(super) fn sources(&self, uncleanable: Offset) -> Vec<Source> {
        let sources = self
            .closed
            .range(..uncleanable)
            .map(|(base_offset, segment)| Source {
                partition: self.partition.clone(),
                id: segment.id,
                base_offset: *base_offset,
                end: self.end_of_closed(*base_offset),
                must_reach_end: self.is_seamless_at(self.end_of_closed(*base_offset)),
                size_bytes: segment.size_bytes,
                path: segment.path(&self.dir, FileKind::Log),
            });
        sources.collect()
    }

    pub(super) fn cleaner(&self, now: Timestamp, purging: Purging) -> Cleaner {
        let (earliest, latest) = self.config.clock.bounds(reactor::now(), now);
        let last_records = self.producers.iter().map(|(id, entry)| {
            let last = match entry.last_batch() {
                Some(batch) => LastRecord::Data(batch.last_offset),
                None => LastRecord::Marker(entry.epoch),
            };
            (id, last)
        });
        Cleaner {
            dir: self.dir.clone(),
            index_interval_bytes: self.config.index_interval_bytes,
            map_bytes: self.config.cleaner_dedupe_buffer_bytes,
            map_load_factor: self.config.cleaner_load_factor,
            filter: Filter {
                expired_to: (purging == Purging::Allowed).then_some(earliest),
                new_horizon: Timestamp(latest.0.saturating_add(self.config.delete_retention_ms)),
                last_records: Arc::new(last_records.collect()),
            },
            transaction_files: self.transaction_files_by_segment(),
            purged_below: self.last_purge().map_or(Offset::ZERO, |purge| purge.below),
            hash_keys: std::array::from_fn(|_| reactor::random_u64()),
        }
    }

    pub(super) fn compact_error(&self, segment: Offset, error: ScanError) -> CompactError {
        CompactError::Io {
            partition: self.partition.clone(),
            segment,
            source: Arc::new(error.into_io()),
        }
    }
}
