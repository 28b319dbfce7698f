//! Opens a log: runs recovery on a helper thread, and builds the state from its result.

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use uuid::Uuid;

use super::config::LogConfig;
use super::durable_start::DurableStart;
use super::flush_state::FlushState;
use super::handle::Log;
use super::integrity::Integrity;
use super::progress::{CompactionProgress, Tier};
use super::read::ReadMemos;
use super::state::{ActiveSegment, JournalPort, State};
use crate::journal::Journal;
use crate::producers::Snapshots;
use crate::recovery::{self, Loaded, OpenState, RecoveryReport};
use crate::segment::{ClosedSegments, Found, OpenError, Segment};
use types::{Offset, PartitionId, Timestamp, TopicIdPartition};

impl Log {
    /// Opens the log in `dir`, a directory named `topic-partition`, and creates the directory if it is missing. The
    /// caller holds the lock of the data directory.
    ///
    /// With a journal, commits wait for the journal. It must be this shard's handle for the directory, and it needs a
    /// `partition.metadata` file to identify the topic. Without a journal, commits sync the segment.
    ///
    /// The high watermark starts at the local log start. The caller knows the real one, and sets it.
    #[reactor::boxed(?Send)]
    pub async fn open(
        dir: &Path,
        config: Rc<LogConfig>,
        start: OpenState,
        journal: Option<&Journal>,
    ) -> Result<(Log, RecoveryReport), OpenError> {
        let now = State::now();
        let name = dir.file_name().and_then(|name| name.to_str()).unwrap_or("?");
        let partition: Arc<str> = Arc::from(name);
        let rules = config.recovery_rules(now);
        let loaded = {
            let (dir, partition) = (dir.to_owned(), partition.clone());
            reactor::background(move || recovery::load(&dir, &partition, start, rules)).await?
        };
        let journal = journal.and_then(|journal| port(journal, loaded.topic_id, name));
        let report = loaded.report.clone();
        let identity = Identity {
            dir: dir.to_owned(),
            partition,
            config,
            journal,
            cleaned_to: start.cleaned,
            segment_ids_used: 0,
        };
        Ok((Log::from_state(identity.state_of(loaded, now)), report))
    }

    /// Gives a log that was opened without a journal the one of its directory and shard. Does nothing if the log has one,
    /// is offline, or is being truncated.
    ///
    /// Records that are not synced yet count as having bypassed the journal, so commits wait for the segment until they are.
    pub fn attach_journal(&self, journal: &Journal) {
        let mut state = self.inner.state.borrow_mut();
        if state.journal.is_none() && state.fault.is_none() && !state.flush.is_truncating() {
            state.journal = port(journal, state.topic_id, &state.partition);
        }
    }
}

/// `None` if entries could not name the partition. `name` is `topic-partition`.
fn port(journal: &Journal, topic_id: Option<Uuid>, name: &str) -> Option<JournalPort> {
    let index = PartitionId(name.rsplit_once('-')?.1.parse().ok()?);
    Some(JournalPort {
        journal: journal.clone(),
        partition: TopicIdPartition::new(topic_id?, index),
    })
}

/// The parts of a log's state that do not come from its files.
pub(super) struct Identity {
    pub(super) dir: PathBuf,
    pub(super) partition: Arc<str>,
    pub(super) config: Rc<LogConfig>,
    pub(super) journal: Option<JournalPort>,
    pub(super) cleaned_to: Option<Offset>,
    pub(super) segment_ids_used: u64,
}

impl Identity {
    pub(super) fn state_of(self, loaded: Loaded, now: Timestamp) -> State {
        let mut next_segment_id = self.segment_ids_used;
        let mut segment = |found: &Found| {
            next_segment_id += 1;
            Segment::new(next_segment_id, found.base_offset, found.size_bytes)
        };
        let mut closed = ClosedSegments::default();
        for found in &loaded.closed {
            closed.insert(segment(found));
        }
        let active = ActiveSegment::new(segment(&loaded.active), loaded.active_index, &self.config, now);
        let mut flush = FlushState::new(loaded.end_offset);
        if loaded.has_epoch_file {
            flush.note_epoch_file();
        } else if !loaded.epochs.entries().is_empty() {
            flush.defer_epochs();
        }
        let mut state = State {
            dir: self.dir,
            partition: self.partition,
            topic_id: loaded.topic_id,
            config: self.config,
            closed,
            active,
            log_start: loaded.log_start,
            durable_start: DurableStart::new(loaded.log_start, loaded.named_start),
            local_start: loaded.local_start,
            tier: Tier {
                part: loaded.remote_part,
                change_count: 0,
            },
            end_offset: loaded.end_offset,
            high_watermark: loaded.local_start,
            epochs: loaded.epochs,
            producers: loaded.producers,
            snapshots: Snapshots::found(loaded.snapshots),
            flush,
            journal: self.journal,
            routing: Default::default(),
            follow_ups: Default::default(),
            cached: Default::default(),
            readers: Default::default(),
            fault: None,
            is_doomed: false,
            is_short_of_room: false,
            memos: ReadMemos::default(),
            compaction: CompactionProgress::at(
                self.cleaned_to.filter(|cleaned| *cleaned <= loaded.end_offset),
            ),
            transactions: loaded.transactions,
            quarantines: loaded.quarantines,
            integrity: Integrity::new(loaded.flag_files, loaded.has_skipped_damage),
            next_segment_id,
            spares: Default::default(),
        };
        state.end_tiering_if_off();
        state.assert_invariants();
        state
    }
}
