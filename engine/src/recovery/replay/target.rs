//! A partition that replay appends to. Replay writes batches behind the end of the last segment, and the leader epochs.
//! The log rebuilds indexes and producers when it opens.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use reactor::{File, OpenMode, disk};

use super::owner::Owner;
use crate::batch::BatchHeader;
use crate::format::{
    EpochCache, FileKind, LEADER_EPOCH_CHECKPOINT, PARTITION_METADATA, Receipt, TailFindings,
    partition_metadata, stray_dir,
};
use crate::journal::{Entry, EntryKind, JournalError, Loss, Replayed};
use crate::recovery::flag_files::truncations::TruncationNotes;
use crate::recovery::producers::forget_unsynced;
use crate::recovery::{RecoveryRules, find_end};
use crate::segment::write_epochs;
use types::{LeaderEpoch, Offset, Timestamp, TopicIdPartition};

/// Entries are collected into writes of this size. Thousands of partitions may be open for replay at once.
const BUFFER_BYTES: usize = 16 << 10;
/// Size at which replay begins another segment. This is Kafka's default, because the topic's own value is not known
/// here.
const SEGMENT_BYTES: u64 = 1 << 30;

pub(crate) struct Target {
    dir: PathBuf,
    partition: Arc<str>,
    end_offset: Offset,
    /// Everything below was synced, according to the checkpoint and the partition's files.
    synced: Option<Offset>,
    interrupted: TruncationNotes,
    /// The log was truncated after the entries were made, so they prove nothing about it.
    has_diverged: bool,
    pub(super) findings: TailFindings,
    /// Base offset of the last segment, and its size including `buffer`. `None` if there is no segment yet.
    segment: Option<(Offset, u64)>,
    buffer: Vec<u8>,
    epochs: EpochCache,
    are_epochs_stale: bool,
    is_latest_epoch_unconfirmed: bool,
}

impl Target {
    /// Opens a partition's directory and truncates incomplete data. Creates the directory if a power cut removed it.
    pub(super) fn open(
        log_dir: &Path,
        key: TopicIdPartition,
        owner: &Owner,
        receipts: &[Receipt],
    ) -> Result<Target, JournalError> {
        let topic_id = key.topic_id;
        let partition: Arc<str> = Arc::from(format!("{}-{}", owner.topic, key.partition));
        let dir = log_dir.join(&*partition);
        let own_dir = dir.as_path();
        let failed = |operation| move |source| JournalError::io(own_dir, operation, source);
        let found = partition_metadata::read(&dir);
        if found.is_some_and(|found| found != topic_id) {
            // The directory of a deleted topic, restored by a power cut.
            disk::rename(&dir, &stray_dir(&dir)).map_err(failed("put aside"))?;
        }
        if found != Some(topic_id) {
            disk::create_dir_all(&dir).map_err(failed("create directory"))?;
            let metadata = partition_metadata::encode(topic_id);
            disk::write_atomic(&dir.join(PARTITION_METADATA), metadata.as_bytes())
                .map_err(failed("write partition.metadata"))?;
            disk::sync_dir(log_dir).map_err(failed("sync data directory"))?;
        }
        let rules = RecoveryRules {
            index_interval_bytes: 4096,
            is_compacted: owner.is_compacted,
            is_tiered: false, // a replay does not look at the log start
            producer_id_expiration_ms: i64::MAX,
            now: Timestamp(reactor::wall_ms()),
            earliest: Timestamp(0),
        };
        let found = find_end(&dir, &partition, owner.state, rules, receipts)?;
        if let Some((base_offset, _)) = found.last {
            // Check this before entries rely on the segment: a read-only file takes none.
            let path = FileKind::Log.path(&dir, base_offset);
            File::open(&path, OpenMode::ReadWrite).map_err(failed("open segment"))?;
        }
        forget_unsynced(&dir, &owner.state).map_err(failed("remove producer snapshots"))?;
        Ok(Target {
            dir,
            partition,
            end_offset: found.end_offset,
            synced: found.synced,
            interrupted: found.interrupted,
            has_diverged: false,
            findings: found.findings,
            segment: found.last,
            buffer: Vec::new(),
            epochs: found.epochs,
            are_epochs_stale: found.are_epochs_stale,
            is_latest_epoch_unconfirmed: found.is_latest_epoch_unconfirmed,
        })
    }

    pub(super) fn append(&mut self, entry: &Entry<'_>, replayed: &mut Replayed) -> Result<(), JournalError> {
        if entry.header.kind == EntryKind::Receipt {
            return Ok(()); // the opening has used it
        }
        let Some(header) = BatchHeader::peek(entry.body) else {
            return Ok(()); // the frame's checksum is correct, so no writer wrote this
        };
        let (base_offset, next_offset) = (header.base_offset(), header.next_offset());
        let end_before = Offset(base_offset.0.saturating_sub(i64::from(entry.header.gap)));
        if self.segment.is_none() {
            self.end_offset = end_before;
            self.begin_segment(end_before)?;
        }
        if next_offset <= self.end_offset {
            return Ok(());
        }
        if std::mem::take(&mut self.is_latest_epoch_unconfirmed) && end_before == self.end_offset {
            self.limit_latest_epoch(header.leader_epoch());
        }
        let is_of_earlier_epoch = self
            .epochs
            .latest()
            .is_some_and(|latest| header.leader_epoch() < latest.epoch && latest.start_offset <= base_offset);
        if end_before > self.end_offset || base_offset < self.end_offset || is_of_earlier_epoch {
            // If an earlier batch bypassed the journal and was not synced, this one was never acknowledged. If this
            // batch has an older epoch than the log's end, it was truncated.
            replayed.batches_without_place += 1;
            self.findings.is_torn = true;
            self.has_diverged |= end_before <= self.end_offset;
            tracing::debug!(partition = %self.partition, end = %self.end_offset, base = %base_offset, next = %next_offset,
                "a batch of the journal has no place behind the end of the log");
            return Ok(());
        }
        let (base, size) = self.segment.unwrap_or((self.end_offset, 0));
        let is_full = size + entry.body.len() as u64 > SEGMENT_BYTES && size > 0
            || next_offset.0 - base.0 > i64::from(i32::MAX);
        if is_full {
            self.flush()?;
            // As at a roll: a gap between two segments would look like a loss.
            let is_within_reach = next_offset.0 - self.end_offset.0 <= i64::from(i32::MAX);
            let end_offset = self.end_offset;
            self.begin_segment(if is_within_reach { end_offset } else { base_offset })?;
        }
        self.buffer.extend_from_slice(entry.body);
        if let Some((_, size)) = &mut self.segment {
            *size += entry.body.len() as u64;
        }
        self.end_offset = next_offset;
        if self
            .epochs
            .latest()
            .is_none_or(|latest| header.leader_epoch() > latest.epoch)
        {
            self.are_epochs_stale |= self.epochs.assign(header.leader_epoch(), base_offset);
        }
        replayed.batches_appended += 1;
        replayed.bytes_appended += entry.body.len() as u64;
        if self.buffer.len() >= BUFFER_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    /// Lowers the epoch of the last batch to that of the next one, which the frame's checksum covers.
    fn limit_latest_epoch(&mut self, next: LeaderEpoch) {
        if let Some(latest) = self.epochs.latest()
            && next.is_some()
            && next < latest.epoch
            && Some(next) >= self.epochs.epoch_before(latest.start_offset)
        {
            self.epochs.truncate_from_end(latest.start_offset);
            self.epochs.assign_if_later(next, latest.start_offset);
            self.are_epochs_stale = true;
        }
    }

    /// The records that the log still lacks after all entries. The journal proves that it was durable up to `durable_end`.
    pub(super) fn loss(&self, durable_end: Offset) -> Option<Loss> {
        let durable_end = self.synced.max((!self.has_diverged).then_some(durable_end))?;
        let lacking = self.end_offset..durable_end;
        (!lacking.is_empty() && !self.interrupted.explain(&lacking)).then_some(Loss {
            end: self.end_offset,
            durable_end,
        })
    }

    /// Writes all batches, without a sync. Returns the end of the log and its directory. The log opens
    /// from this end and does not read the epochs before it, so they are written here.
    pub(super) fn finish(mut self) -> Result<(Offset, PathBuf), JournalError> {
        self.flush()?;
        if self.are_epochs_stale {
            write_epochs(&self.dir.join(LEADER_EPOCH_CHECKPOINT), &self.epochs.encode())
                .map_err(|source| JournalError::io(&self.dir, "write leader epochs", source))?;
        }
        Ok((self.end_offset, self.dir))
    }

    fn begin_segment(&mut self, base_offset: Offset) -> Result<(), JournalError> {
        File::open(&FileKind::Log.path(&self.dir, base_offset), OpenMode::Create)
            .and_then(|file| file.set_len(0))
            .map_err(|source| JournalError::io(&self.dir, "create segment", source))?;
        self.segment = Some((base_offset, 0));
        Ok(())
    }

    fn flush(&mut self) -> Result<(), JournalError> {
        let Some((base_offset, size)) = self.segment.filter(|_| !self.buffer.is_empty()) else {
            return Ok(());
        };
        let position = size - self.buffer.len() as u64;
        File::open(&FileKind::Log.path(&self.dir, base_offset), OpenMode::ReadWrite)
            .and_then(|file| file.write_all_at(&self.buffer, position))
            .map_err(|source| JournalError::io(&self.dir, "write segment", source))?;
        self.buffer.clear();
        Ok(())
    }
}
