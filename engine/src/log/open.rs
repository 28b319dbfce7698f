//! Opens a log: runs recovery on a helper thread, and builds the state from its result.

use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use super::config::LogConfig;
use super::durable_start::DurableStart;
use super::handle::Log;
use super::health::Health;
use super::integrity::Integrity;
use super::offsets::Offsets;
use super::progress::{CompactionProgress, Tier};
use super::state::State;
use super::write::Writer;
use crate::cache::RecentRecords;
use crate::journal::Journal;
use crate::log::write::flush_state::FlushState;
use crate::log::write::journal_port::JournalPort;
use crate::producers::Snapshots;
use crate::recovery::{self, Loaded, OpenState, RecoveryReport};
use crate::segment::{OpenError, Segments};
use types::{Offset, Timestamp};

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
        let journal = journal.and_then(|journal| JournalPort::new(journal, loaded.topic_id, name));
        let report = loaded.report.clone();
        let identity = Identity {
            dir: dir.into(),
            partition,
            config,
            journal,
            cleaned_to: start.cleaned,
        };
        Ok((Log::from_state(identity.state_of(loaded, None, now)), report))
    }

    /// Gives a log that was opened without a journal the one of its directory and shard. Does nothing if the log has one,
    /// is offline, or is being truncated.
    ///
    /// Records that are not synced yet count as having bypassed the journal, so commits wait for the segment until they are.
    pub fn attach_journal(&self, journal: &Journal) {
        let mut state = self.state_mut();
        if state.journal.is_none() && state.health.fault().is_none() && !state.flush.is_truncating() {
            state.journal = JournalPort::new(journal, state.topic_id, &state.partition);
        }
    }
}

/// The parts of a log's state that do not come from its files.
pub(super) struct Identity {
    pub(super) dir: Arc<Path>,
    pub(super) partition: Arc<str>,
    pub(super) config: Rc<LogConfig>,
    pub(super) journal: Option<JournalPort>,
    pub(super) cleaned_to: Option<Offset>,
}

impl Identity {
    /// `before` is the state of the same log before a truncation.
    pub(super) fn state_of(self, loaded: Loaded, before: Option<&State>, now: Timestamp) -> State {
        let (end_offset, interval_bytes) = (loaded.segments.end_offset, self.config.index_interval_bytes);
        let mut flush = FlushState::new(end_offset);
        if loaded.has_epoch_file {
            flush.note_epoch_file();
        } else if !loaded.epochs.entries().is_empty() {
            flush.defer_epochs();
        }
        let mut tier = before.map_or(Tier::default(), |before| before.tier);
        tier.begin_change();
        tier.confirm(loaded.remote_part);
        let earlier = before.map(|before| &before.segments);
        let mut state = State {
            segments: Segments::new(&self.dir, loaded.segments, interval_bytes, earlier),
            writer: Writer::new(&self.config, now),
            dir: self.dir,
            partition: self.partition,
            topic_id: loaded.topic_id,
            config: self.config,
            offsets: Offsets::new(loaded.log_start, loaded.local_start),
            durable_start: DurableStart::new(loaded.log_start, loaded.named_start),
            epochs: loaded.epochs,
            producers: loaded.producers,
            snapshots: Snapshots::found(loaded.snapshots),
            transactions: loaded.transactions,
            recent: RecentRecords::default(),
            flush,
            journal: self.journal,
            health: Health::default(),
            integrity: Integrity::new(loaded.flag_files),
            compaction: CompactionProgress::at(self.cleaned_to.filter(|cleaned| *cleaned <= end_offset)),
            tier,
        };
        state.end_tiering_if_off();
        state.assert_invariants();
        state
    }
}
