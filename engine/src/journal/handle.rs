//! The handle to a shard's journal in one log directory.

use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};
use std::sync::atomic::Ordering;
use std::time::Duration;

use reactor::disk::FileSystem;

use super::config::JournalConfig;
use super::error::{JournalError, JournalFault};
use super::files::{self, Files, Layout};
use super::format::{EntryHeader, EntryKind, FRAME_HEADER_BYTES, entry_bytes, frame_bytes};
use super::ring_file::OF_EARLIER_RUN;
use super::shared::{JournalMetrics, Shared};
use super::{checkpoint, erase, settle, writer};
use crate::log::RecordCache;
use crate::log::handle::Inner as LogInner;
use crate::log::route::Load;
use crate::log::segment_syncs::SegmentSyncs;

/// Maximum bytes that the tail cache of one log keeps after they are written. The file serves older records just as
/// well.
const KEPT_BYTES_MAX: u64 = 256 << 10;

/// Receipted bytes that start a checkpoint, for each log that it must sync. A start after a crash checks as much.
const RECEIPTED_BYTES_PER_LOG: u64 = 4 << 20;

/// Time between the rolls of many logs. The files of one take the shard some 0.4 ms, and its helper threads as long.
const ROLL_EVERY: Duration = Duration::from_millis(3);

/// How long a journal that closes waits for its last writes. On a full disk, they could wait for room for ever. Nobody
/// waits for their records any more. A guess.
const LAST_WRITES_MAX: Duration = Duration::from_secs(5);

/// A shard's journal in one log directory. Cheap to clone; all clones share the same journal. Not `Send`.
///
/// Contract with the shard:
/// - run [`replay`](super::replay()) over a directory before you open its first journal;
/// - pass the journal to [`Log::open`](crate::log::Log::open) for every log of this shard in that directory;
/// - close the logs before the journal. A closed journal is invalid, so the next start replays nothing.
#[derive(Clone)]
pub struct Journal {
    pub(crate) shared: Rc<Shared>,
}

impl Journal {
    /// Opens the journal of a shard, or creates it, and starts its tasks on this reactor.
    #[reactor::boxed(?Send)]
    pub async fn open(log_dir: &Path, shard: u32, config: JournalConfig) -> Result<Journal, JournalError> {
        let layout = Layout {
            dir: files::shard_dir(log_dir, shard),
            journal_id: files::new_id(),
            shard,
            file_bytes: config.file_bytes,
            reserved_bytes: config.reserved_bytes,
        };
        let files_max = config.files_max;
        let files = reactor::background(move || Files::open(layout, files_max)).await?;
        let file_system = FileSystem::open(log_dir)
            .map_err(|source| JournalError::io(log_dir, "open directory", source))?;
        let shared = Rc::new(Shared::new(config, files, file_system));
        writer::start(&shared);
        reactor::spawn(checkpoint::run(shared.clone())).detach();
        reactor::spawn(settle::run(shared.clone())).detach();
        reactor::spawn(erase::run(shared.clone())).detach();
        let journal = Journal { shared };
        // The last run may have ended before it had erased deleted records.
        journal.erase(OF_EARLIER_RUN);
        Ok(journal)
    }

    /// Adds an entry to the next write. Returns the sequence of this write, for [`Journal::durable`].
    pub(crate) fn push(&self, header: &EntryHeader, body: &[u8]) -> u64 {
        self.shared.push(header, body)
    }

    /// The same for a receipt that covers `bytes` of a segment.
    pub(crate) fn push_receipt(&self, header: &EntryHeader, body: &[u8], bytes: u64) -> u64 {
        let sequence = self.push(header, body);
        let mut state = self.shared.state.borrow_mut();
        state.metrics.receipted_bytes += bytes;
        state.receipted_bytes += bytes;
        let due_at = state.dirty.len() as u64 * RECEIPTED_BYTES_PER_LOG;
        if state.receipted_bytes >= due_at.max(2 * self.shared.config.checkpoint_bytes) {
            state.receipted_bytes = 0;
            self.shared.checkpoint.notify_one();
        }
        sequence
    }

    pub(crate) fn is_durable(&self, sequence: u64) -> bool {
        self.shared.is_durable(sequence)
    }

    pub(crate) fn config(&self) -> &JournalConfig {
        &self.shared.config
    }

    /// The directory of the journal's files.
    pub(crate) fn dir(&self) -> PathBuf {
        self.shared.state.borrow().files.layout.dir.clone()
    }

    /// Whether a frame has room for a batch of this size.
    pub(crate) fn has_frame_for(&self, body_bytes: usize) -> bool {
        let payload = (FRAME_HEADER_BYTES + entry_bytes(body_bytes)) as u64;
        frame_bytes(payload) <= self.shared.state.borrow().files.frame_bytes_max()
    }

    /// The present write load of this journal's logs.
    pub(crate) fn load(&self) -> Load {
        let (state, syncs) = (self.shared.state.borrow(), self.segment_syncs());
        let waiting_bytes = state.backlog_bytes + syncs.waiting_bytes();
        Load {
            active_logs: state.unsettled.len(),
            waiting_bytes,
            journal_bytes: state.backlog_bytes,
            syncs_overlap: syncs.overlap(),
            disk: (waiting_bytes > 0).then(|| syncs.speed.borrow().kind(reactor::now)),
        }
    }

    /// Resolves when this write and all earlier ones are on stable storage.
    pub(crate) fn durable(&self, sequence: u64) -> impl Future<Output = Result<(), JournalFault>> + use<> {
        self.shared.durable(sequence)
    }

    /// Removes all frames up to this sequence from the disk, within some seconds. Records in them were deleted.
    pub(crate) fn erase(&self, sequence: u64) {
        let mut state = self.shared.state.borrow_mut();
        let request = state.erasure.get_or_insert_with(|| {
            self.shared.erase.notify_one();
            let since = reactor::now();
            erase::Request { sequence, since }
        });
        request.sequence = request.sequence.max(sequence);
    }

    /// Whether a log may roll now. If so, the next of many must wait.
    pub(crate) fn take_turn_to_roll(&self) -> bool {
        let (now, is_one_of_few) = (reactor::now(), self.load().has_few_logs());
        let mut state = self.shared.state.borrow_mut();
        let may_roll = is_one_of_few || now >= state.next_roll;
        if may_roll {
            state.next_roll = now + ROLL_EVERY;
        }
        may_roll
    }

    /// Whether a checkpoint of many logs may use `syncfs`.
    pub(crate) fn can_sync_all(&self) -> bool {
        self.shared.file_system.can_sync_all()
    }

    /// Registers a log with entries that its synced segments may lack. A checkpoint will sync them.
    pub(crate) fn note_dirty(&self, log: Weak<LogInner>) {
        self.shared.state.borrow_mut().dirty.push(log);
    }

    /// Registers a log with bytes that its file lacks.
    pub(crate) fn note_unsettled(&self, log: Weak<LogInner>) {
        let mut state = self.shared.state.borrow_mut();
        if state.unsettled.is_empty() {
            self.shared.unwritten.notify_one();
        }
        state.unsettled.push_back(log);
    }

    /// Counts the bytes that tail caches hold and files lack: `added` by an append, `written` to a file.
    pub(crate) fn account_unwritten(&self, added: u64, written: u64) {
        let mut state = self.shared.state.borrow_mut();
        let before = state.unwritten_bytes;
        state.unwritten_bytes = (before + added).saturating_sub(written);
        let half = self.shared.config.unwritten_bytes_max / 2;
        if before <= half && state.unwritten_bytes > half {
            self.shared.pressure.notify_one();
        }
    }

    /// Whether the tail caches hold more unwritten bytes than they may. If so, an append writes to its file at once.
    pub(crate) fn is_over_budget(&self) -> bool {
        self.shared.state.borrow().unwritten_bytes > self.shared.config.unwritten_bytes_max
    }

    /// Bytes that the tail caches hold and files lack.
    pub(crate) fn unwritten_bytes(&self) -> u64 {
        self.shared.state.borrow().unwritten_bytes
    }

    /// Whether the tail caches hold half of the unwritten bytes that they may hold.
    pub(crate) fn is_near_budget(&self) -> bool {
        self.shared.state.borrow().unwritten_bytes > self.shared.config.unwritten_bytes_max / 2
    }

    /// Counts bytes that bypass the journal. They move recovery points without a checkpoint.
    pub(crate) fn account_direct(&self, bytes: u64) {
        let mut state = self.shared.state.borrow_mut();
        state.direct_bytes += bytes;
        if state.direct_bytes >= self.shared.config.checkpoint_bytes {
            state.direct_bytes = 0;
            self.shared
                .config
                .checkpoints_done
                .fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Maximum bytes that one log keeps for readers although its file has them: an equal share of the limit for all
    /// logs, at most a few responses.
    pub(crate) fn kept_bytes(&self) -> u64 {
        let logs = self.shared.state.borrow().unsettled.len().max(1) as u64;
        (self.shared.config.kept_bytes_max / logs).min(KEPT_BYTES_MAX)
    }

    /// The recent records of this journal's shard.
    pub(crate) fn cache(&self) -> &RecordCache {
        &self.shared.config.cache
    }

    /// Whether a sync writes this many bytes of one log directly to its segment. While the tail caches exceed their
    /// limit, it uses the page cache: that write frees memory at once, and slows producers down.
    pub(crate) fn writes_directly(&self, unwritten_bytes: u64, backlog_bytes: u64) -> bool {
        let (config, load) = (&self.shared.config, self.load());
        let is_much = unwritten_bytes >= config.direct_write_bytes;
        let is_busy = load.is_behind(config) || load.favours_own_syncs(backlog_bytes, config);
        (is_much || unwritten_bytes > 0 && is_busy) && !self.is_over_budget()
    }

    pub(crate) fn segment_syncs(&self) -> &SegmentSyncs {
        &self.shared.segment_syncs
    }

    /// Voids the journal's entries of a truncated log, whose segments must be synced. See [`EntryKind::Reset`].
    pub(crate) async fn reset(&self, header: EntryHeader) -> Result<(), JournalFault> {
        debug_assert_eq!(header.kind, EntryKind::Reset);
        let sequence = self.push(&header, &[]);
        self.erase(sequence);
        self.durable(sequence).await
    }

    pub(crate) fn journal_fault(&self) -> Option<JournalFault> {
        self.shared.fault()
    }

    /// Why the journal failed, if it did. Every log of its directory and shard is then offline.
    pub fn fault(&self) -> Option<String> {
        self.shared
            .fault()
            .map(|fault| format!("{}: {}", fault.operation, fault.source))
    }

    /// Marks the journal as failed, because its directory has failed elsewhere.
    pub fn fail(&self, reason: &str) {
        self.shared
            .fail("use the directory", std::io::Error::other(reason.to_owned()));
    }

    /// Syncs the segments of all logs with new records, so that the journal can reuse its files.
    #[reactor::boxed(?Send)]
    pub async fn checkpoint(&self) {
        checkpoint::wait(&self.shared).await;
    }

    /// Requests a checkpoint and does not wait for it. Synced segments may then close their files.
    pub fn request_checkpoint(&self) {
        self.shared.checkpoint.notify_one();
    }

    /// Counts for `/metrics`.
    pub fn metrics(&self) -> JournalMetrics {
        let state = self.shared.state.borrow();
        JournalMetrics {
            unwritten_bytes: state.unwritten_bytes,
            checkpoints: state.checkpoints,
            ..state.metrics
        }
    }

    /// Closes the journal: waits for pending writes, syncs segments and invalidates the files. Close its logs first.
    #[reactor::boxed(?Send)]
    pub async fn close(&self) -> Result<(), JournalError> {
        checkpoint::wait(&self.shared).await;
        let give_up = reactor::now() + LAST_WRITES_MAX;
        while !self.shared.is_idle() && self.shared.fault().is_none() && reactor::now() < give_up {
            reactor::sleep(Duration::from_millis(1)).await;
        }
        let (layout, is_whole) = {
            let mut state = self.shared.state.borrow_mut();
            state.is_closing = true;
            (state.files.layout.clone(), checkpoint::is_clean(&state))
        };
        self.shared.work.notify_one();
        self.shared.checkpoint.notify_one();
        self.shared.unwritten.notify_one();
        self.shared.pressure.notify_one();
        self.shared.erase.notify_one();
        if let Some(fault) = self.shared.fault() {
            return Err(JournalError::io(&layout.dir, fault.operation, fault.to_io()));
        }
        if !is_whole {
            return Ok(()); // a log could not be synced: its entries stay here for the next start
        }
        // A file that is half made is removed now, and must not vanish between the listing and its opening.
        while self.shared.state.borrow().files.is_making() {
            reactor::sleep(Duration::from_millis(1)).await;
        }
        reactor::background(move || super::replay::retire_all(&layout.dir)).await
    }
}
