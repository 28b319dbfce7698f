//! The whole state of a log, behind one `RefCell`. The methods are in the files of their topics: `append`, `roll`,
//! `commit`, `read`, `retention`, `compaction`.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use reactor::{Instant, Task};
use uuid::Uuid;

use super::config::LogConfig;
use super::durable_start::DurableStart;
use super::fault::{DiskFault, FaultScope};
use super::flush_state::FlushState;
use super::integrity::Integrity;
use super::progress::{CompactionProgress, Tier};
use super::read::{ReadError, ReadMemos};
use super::recent::Cached;
use super::roll::jitter_ms;
use super::routing::Routing;
use super::spares::Spares;
use crate::cache::{Readers, TailCache};
use crate::format::{BadRange, EpochCache, Quarantine, RemoteFile, SegmentIndex};
use crate::journal::{Journal, JournalFault};
use crate::producers::{ProducerStates, Snapshots, TransactionIndexes};
use crate::segment::{ClosedSegments, Reused, Segment, is_disk_failure};
use types::{LeaderEpoch, Offset, Timestamp, TopicIdPartition};

/// The segment that takes appends.
#[derive(Debug)]
pub(crate) struct ActiveSegment {
    pub(crate) segment: Segment,
    pub(crate) index: SegmentIndex,
    /// Time of its creation, or of the start that found it. The age of a segment without timestamps counts from it.
    pub(crate) created: Timestamp,
    /// See [`super::Log::active_checked`].
    pub(crate) checked: Timestamp,
    /// Bytes of the file that already have disk blocks.
    pub(crate) allocated_bytes: u64,
    /// Subtracted from `segment.ms` for this segment.
    pub(crate) jitter_ms: i64,
    /// The newest batches. `size_bytes` of the segment includes them, whether the file has them or not.
    pub(crate) tail: TailCache,
    /// Number of entries of the offset index and the time index that checkpoints have written to the files.
    pub(crate) saved_index: (usize, usize),
    /// Size of the segment when a checkpoint last wrote `recovery_aids`.
    pub(crate) aided_bytes: u64,
    /// Bytes of the file whose write-back was started.
    pub(crate) handed_to_disk: u64,
    /// The last write-back that waits for its turns.
    pub(crate) write_back: Option<Task<()>>,
    /// Begins the write-back of bytes that can wait for no turn at the disk.
    pub(crate) due_write_back: Option<Task<()>>,
    /// The segment became due to close during a direct write, or while it is reused.
    pub(crate) is_roll_due: bool,
    /// When a reader last needed records from the file because the tail no longer had them.
    pub(crate) read_behind_tail: Option<Instant>,
    /// `None`: the file has nothing but zeros behind its batches.
    pub(crate) reused: Option<Box<Reused>>,
    /// Bytes of the batches that bypassed the journal, or would in a reused segment.
    pub(crate) large_bytes: u64,
}

impl ActiveSegment {
    /// A segment whose file has all its batches.
    pub(super) fn new(
        segment: Segment,
        index: SegmentIndex,
        config: &LogConfig,
        now: Timestamp,
    ) -> ActiveSegment {
        ActiveSegment {
            index,
            created: now,
            checked: Timestamp::NONE,
            allocated_bytes: segment.size_bytes,
            jitter_ms: jitter_ms(config),
            tail: TailCache::new(segment.size_bytes),
            saved_index: (0, 0),
            aided_bytes: 0,
            handed_to_disk: segment.size_bytes,
            write_back: None,
            due_write_back: None,
            is_roll_due: false,
            read_behind_tail: None,
            reused: None,
            large_bytes: 0,
            segment,
        }
    }
}

/// The journal of the log's directory and shard, and the log's partition in it.
#[derive(Clone, Debug)]
pub(crate) struct JournalPort {
    pub(crate) journal: Journal,
    pub(crate) partition: TopicIdPartition,
}

/// Work that needs the log's handle, which does it when the state is no longer borrowed.
#[derive(Debug, Default)]
pub(crate) struct FollowUps {
    /// The journal must learn that synced segments lack entries.
    pub(crate) is_newly_dirty: bool,
    /// The journal must learn that the file lacks bytes.
    pub(crate) is_newly_unwritten: bool,
    /// The tail has enough bytes for a direct write, which a sync runs.
    pub(crate) is_flush_due: bool,
}

/// One partition's log.
///
/// Invariants, checked by [`State::assert_invariants`]:
/// - log start <= last stable offset <= high watermark <= end offset; recovery point <= end offset.
/// - log start <= local log start <= high watermark. The two starts differ only with tiered storage.
/// - base offsets of segments grow; the active segment's is the greatest; every base offset <= end offset.
/// - epochs and their start offsets grow; all lie within the log.
#[derive(Debug)]
pub(crate) struct State {
    pub(crate) dir: PathBuf,
    pub(crate) partition: Arc<str>,
    pub(crate) topic_id: Option<Uuid>,
    pub(crate) config: Rc<LogConfig>,
    pub(crate) closed: ClosedSegments,
    pub(crate) active: ActiveSegment,
    /// Start of the whole log, the remote log included.
    pub(crate) log_start: Offset,
    pub(crate) durable_start: DurableStart,
    pub(crate) local_start: Offset,
    pub(crate) tier: Tier,
    pub(crate) end_offset: Offset,
    pub(crate) high_watermark: Offset,
    pub(crate) epochs: EpochCache,
    pub(crate) producers: ProducerStates,
    pub(crate) snapshots: Snapshots,
    pub(crate) flush: FlushState,
    /// `None`: commits sync the segment.
    pub(crate) journal: Option<JournalPort>,
    pub(crate) routing: Routing,
    pub(crate) fault: Option<DiskFault>,
    /// The log is being deleted. Syncs no longer wait for free space, which may appear only after the deletion.
    pub(crate) is_doomed: bool,
    /// The last check found too little free space for a producer's batch.
    pub(crate) is_short_of_room: bool,
    pub(crate) follow_ups: FollowUps,
    pub(crate) cached: Cached,
    pub(crate) memos: ReadMemos,
    pub(crate) readers: Readers,
    pub(crate) compaction: CompactionProgress,
    pub(crate) transactions: TransactionIndexes,
    /// The bad ranges of closed segments.
    pub(crate) quarantines: BTreeMap<Offset, Quarantine>,
    pub(crate) integrity: Integrity,
    pub(crate) next_segment_id: u64,
    pub(crate) spares: Spares,
}

/// A file that is idle for this time is closed.
const IDLE_FILE_MS: u64 = 60_000;

impl State {
    pub(crate) fn assert_invariants(&self) {
        let stable = self.last_stable_offset();
        assert!(
            self.log_start <= stable
                && stable <= self.high_watermark
                && self.high_watermark <= self.end_offset
                && self.flush.recovery_point() <= self.end_offset,
            "{}: log start {} <= last stable {stable} <= high watermark {} <= end {}; recovery point {}",
            self.partition,
            self.log_start,
            self.high_watermark,
            self.end_offset,
            self.flush.recovery_point(),
        );
        debug_assert!(self.log_start <= self.local_start && self.local_start <= self.high_watermark);
        debug_assert!(self.active.segment.base_offset <= self.end_offset);
        debug_assert!(
            self.closed
                .last_key_value()
                .is_none_or(|(base, _)| *base < self.active.segment.base_offset)
        );
        debug_assert!(
            self.epochs
                .latest()
                .is_none_or(|latest| latest.start_offset <= self.end_offset)
        );
    }

    pub(crate) fn last_stable_offset(&self) -> Offset {
        self.producers
            .first_unstable_offset(self.high_watermark)
            .map_or(self.high_watermark, |unstable| unstable.min(self.high_watermark))
            .max(self.log_start)
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        self.closed.size_bytes() + self.active.segment.size_bytes
    }

    pub(crate) fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest().map(|entry| entry.epoch)
    }

    /// End of a closed segment: the base offset of the next one.
    pub(crate) fn end_of_closed(&self, base_offset: Offset) -> Offset {
        let behind = (std::ops::Bound::Excluded(base_offset), std::ops::Bound::Unbounded);
        self.closed
            .range(behind)
            .next()
            .map_or(self.active.segment.base_offset, |(base, _)| *base)
    }

    /// Whether the log may still write to its files: it has not failed, and is not being deleted.
    pub(crate) fn is_in_service(&self) -> bool {
        !self.is_doomed && self.check_online().is_ok()
    }

    pub(crate) fn check_online(&self) -> Result<(), DiskFault> {
        if let Some(fault) = &self.fault {
            return Err(fault.clone());
        }
        match self
            .journal
            .as_ref()
            .and_then(|port| port.journal.journal_fault())
        {
            Some(fault) => Err(self.journal_fault_of(&fault)),
            None => Ok(()),
        }
    }

    /// Describes a fault. The log stays online.
    pub(crate) fn fault_of(&self, operation: &'static str, error: io::Error) -> DiskFault {
        DiskFault {
            partition: self.partition.clone(),
            operation,
            offset: self.end_offset,
            scope: match is_disk_failure(&error) {
                true => FaultScope::Directory,
                false => FaultScope::Log,
            },
            source: Arc::new(error),
        }
    }

    /// Takes the log offline, and the whole directory if the disk fails.
    pub(crate) fn fail(&mut self, operation: &'static str, error: io::Error) -> DiskFault {
        let fault = self.fault_of(operation, error);
        // The other logs of the directory are on the same disk.
        if fault.is_of_directory()
            && let Some(port) = &self.journal
        {
            let error = io::Error::other(fault.source.to_string());
            port.journal.ring().fail_with_directory(operation, error);
        }
        self.take_offline(fault)
    }

    /// The journal failed: takes all logs of the directory offline.
    pub(crate) fn journal_failed(&mut self, fault: &JournalFault) -> DiskFault {
        let fault = self.journal_fault_of(fault);
        self.take_offline(fault)
    }

    /// Reports a failed call. The log goes offline only if the disk fails. Otherwise, the call has changed nothing.
    pub(crate) fn refuse(&mut self, operation: &'static str, error: io::Error) -> DiskFault {
        match is_disk_failure(&error) {
            true => self.fail(operation, error),
            false => self.fault_of(operation, error),
        }
    }

    fn journal_fault_of(&self, fault: &JournalFault) -> DiskFault {
        DiskFault {
            scope: FaultScope::Directory,
            ..self.fault_of(fault.operation, fault.to_io())
        }
    }

    /// Keeps the first fault, unless a disk failure follows it.
    fn take_offline(&mut self, new: DiskFault) -> DiskFault {
        if self.fault.is_none() {
            tracing::error!(partition = %self.partition, operation = new.operation, error = %new.source, "log goes offline");
            // The journal may be full already, and wait for records that only this log has there.
            if let Some(port) = &self.journal {
                port.journal.request_checkpoint();
            }
        }
        let is_worse =
            |known: &DiskFault| !known.is_of_directory() && !known.is_gone() && new.is_of_directory();
        let fault = match self.fault.take() {
            Some(known) if !is_worse(&known) => known,
            _ => new,
        };
        self.fault = Some(fault.clone());
        fault
    }

    pub(crate) fn new_segment_id(&mut self) -> u64 {
        self.next_segment_id += 1;
        self.next_segment_id
    }

    /// The segment with this base offset, closed or active, and its directory.
    pub(crate) fn segment_mut(&mut self, base_offset: Offset) -> Option<(&mut Segment, &Path)> {
        let dir = self.dir.as_path();
        if self.active.segment.base_offset == base_offset {
            return Some((&mut self.active.segment, dir));
        }
        self.closed.get_mut(&base_offset).map(|segment| (segment, dir))
    }

    /// Closes the files of idle segments.
    pub(crate) fn close_idle_files(&mut self, now: Instant) {
        let is_idle = |segment: &Segment| {
            now.saturating_since(segment.last_used()).as_millis() >= u128::from(IDLE_FILE_MS)
        };
        self.closed.release_if(is_idle);
        if is_idle(&self.active.segment) && self.flush.is_clean(self.end_offset) {
            self.active.segment.release();
        }
    }

    /// Closes the files of all segments that are on stable storage.
    pub(crate) fn release_files(&mut self) {
        self.closed.release_if(|_| true);
        if self.flush.is_clean(self.end_offset) && self.active.tail.unwritten_bytes() == 0 {
            self.active.segment.release();
        }
    }

    pub(crate) fn now() -> Timestamp {
        Timestamp(reactor::wall_ms())
    }

    /// Advances the log start, and removes the leader epochs before it.
    pub(crate) fn advance_log_start(&mut self, log_start: Offset) {
        if log_start <= self.log_start {
            return;
        }
        self.log_start = log_start;
        self.local_start = self.local_start.max(log_start);
        if self.epochs.truncate_from_start(log_start) {
            self.flush.epochs_changed();
        }
        self.producers.advance_to(log_start);
        self.erase_from_journal();
        self.assert_invariants();
    }

    /// Makes the journal overwrite its copies of this log's records, once synced segments have those that remain.
    pub(crate) fn erase_from_journal(&self) {
        if let Some((port, sequence)) = self.journal.as_ref().zip(self.flush.batch_sequence()) {
            port.journal.erase(sequence);
        }
    }

    /// If tiered storage is off, gives up the remote records: the log starts where the disk does. A crash repeats this.
    pub(crate) fn end_tiering_if_off(&mut self) {
        if self.config.tiering.is_some() {
            return;
        }
        self.tier.change_count += 1;
        let had_part = self.tier.part.take().is_some();
        self.advance_log_start(self.local_start);
        if had_part && let Err(error) = RemoteFile::remove(&self.dir) {
            tracing::warn!(partition = %self.partition, %error, "cannot remove ringlog-remote");
        }
    }

    pub(crate) fn remote_error(&self, offset: Offset) -> ReadError {
        ReadError::Remote {
            partition: self.partition.clone(),
            local_start: self.local_start,
            found: offset,
        }
    }

    /// The first bad range with records that are not deleted, and the base offset of its segment.
    pub(crate) fn first_bad_range(&self) -> Option<(Offset, BadRange)> {
        self.quarantines.iter().find_map(|(base_offset, quarantine)| {
            let mut ranges = quarantine.ranges().iter();
            Some((
                *base_offset,
                *ranges.find(|range| range.next_offset > self.local_start)?,
            ))
        })
    }
}
