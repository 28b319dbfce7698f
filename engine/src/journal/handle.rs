//! A shard's handle to the journal of one log directory.

use std::future::poll_fn;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use reactor::sync::Notify;

use super::config::JournalConfig;
use super::error::{JournalError, JournalFault};
use super::load::DiskLoad;
use super::logs::JournaledLog;
use super::member::Member;
use super::ring::Ring;
use super::{checkpoint, write_behind};
use crate::cache::RecordCache;
use crate::journal::files::format::{EntryHeader, EntryKind, FRAME_HEADER_BYTES, entry_bytes, frame_bytes};
use crate::journal::ring::outbox::Body;
use crate::planted::{self, Bug};
use types::{Offset, TopicIdPartition};

/// Maximum bytes that the tail cache of one log keeps after they are written. The file serves older records just as
/// well.
const KEPT_BYTES_MAX: u64 = 256 << 10;

/// Receipted bytes that start a checkpoint, for each log that it must sync. A start after a crash checks as much.
const RECEIPTED_BYTES_PER_LOG: u64 = 4 << 20;

/// Time between the rolls of a shard's many logs. The files of one take the shard some 0.4 ms, and its helper threads as long.
const ROLL_EVERY: Duration = Duration::from_millis(3);

/// A shard's handle to a [`Ring`]. Cheap to clone; all clones are the same shard. Not `Send`.
///
/// [`ShardLogs`](crate::ShardLogs) keeps this contract:
/// - run [`replay`](crate::recovery::replay()) over a directory before you open its journal;
/// - pass the handle to [`Log::open`](crate::log::Log::open) for every log of this shard in that directory;
/// - close the logs before the handle. The last shard closes the journal. A closed journal is invalid, so the next start replays nothing.
#[derive(Clone)]
pub struct Journal {
    pub(super) member: Rc<Member>,
}

impl std::fmt::Debug for Journal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Journal({})", self.dir().display())
    }
}

/// Counts of one shard, for `/metrics`. Only the shard that joined first counts the work of the whole journal.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalMetrics {
    /// Writes of the whole journal.
    pub writes: u64,
    pub entries: u64,
    /// Bytes that the whole journal has written, padding included.
    pub bytes: u64,
    /// Bytes of batches in reused segments, for which the journal has written only receipts.
    pub receipted_bytes: u64,
    /// Checkpoints of the whole journal.
    pub checkpoints: u64,
    pub unwritten_bytes: u64,
    /// Acquisitions of the lock that all shards and the writer share.
    pub locks: u64,
}

impl Journal {
    /// Opens a ring and joins it, with a record cache of the default size.
    pub async fn open(log_dir: &Path, config: JournalConfig) -> Result<Journal, JournalError> {
        let ring = Ring::open(log_dir, config).await?;
        Ok(Journal::join(&ring, RecordCache::default()).expect("no shard has closed a new ring"))
    }

    /// Adds this reactor's shard to a ring. `cache` keeps what its direct writes bring to the segments. `None` if the ring is closed.
    pub fn join(ring: &Arc<Ring>, cache: RecordCache) -> Option<Journal> {
        let sequence = ring.frames().sequence_to_come();
        let member = Member::new(ring.clone(), ring.rounds.join(sequence)?, cache);
        let task = reactor::spawn(checkpoint::run_parts(member.clone()));
        member.checkpoint_task.set(Some(task));
        reactor::spawn(write_behind::run(member.clone())).detach();
        Some(Journal { member })
    }

    pub fn ring(&self) -> &Arc<Ring> {
        &self.member.ring
    }

    /// Adds an entry to the next write. Returns the sequence of this write, for [`Journal::durable`].
    pub(crate) fn push(&self, header: &EntryHeader, body: &[u8]) -> u64 {
        self.member.push(header, Body::Borrowed(body))
    }

    /// Like [`Journal::push`], but leaves the copy of a large batch to the writer.
    pub(crate) fn push_batch(&self, header: &EntryHeader, batch: &Bytes) -> u64 {
        self.member.push(header, Body::Shared(batch))
    }

    /// Like [`Journal::push`], for a receipt that covers `bytes` of a segment.
    pub(crate) fn push_receipt(&self, header: &EntryHeader, body: &[u8], bytes: u64) -> u64 {
        let (member, sequence) = (&self.member, self.push(header, body));
        member.receipted_bytes.set(member.receipted_bytes.get() + bytes);
        let due_at = self.load().dirty_logs() as u64 * RECEIPTED_BYTES_PER_LOG;
        let mut frames = member.ring.frames();
        frames.receipted_bytes += bytes;
        if frames.receipted_bytes >= due_at.max(2 * self.config().checkpoint_bytes) {
            frames.receipted_bytes = 0;
            drop(frames);
            self.request_checkpoint();
        }
        sequence
    }

    pub(crate) fn is_durable(&self, sequence: u64) -> bool {
        self.ring().durable() >= sequence
    }

    pub(crate) fn config(&self) -> &JournalConfig {
        &self.ring().config
    }

    /// The directory of the journal's files.
    pub(crate) fn dir(&self) -> PathBuf {
        self.ring().layout.dir.clone()
    }

    /// Whether a frame has room for a batch of this size.
    pub(crate) fn has_frame_for(&self, body_bytes: usize) -> bool {
        let payload = (FRAME_HEADER_BYTES + entry_bytes(body_bytes)) as u64;
        frame_bytes(payload) <= self.ring().frame_bytes_max
    }

    /// Whether the ring fills up while its checkpoint waits for other shards, or is slowed down by a blocked one. This shard's logs then
    /// sync their own segments.
    pub(crate) fn is_held_up(&self) -> bool {
        let ring = self.ring();
        (ring.is_nearly_full() && ring.rounds.waits_for_others(&self.member.seat)
            || ring.is_slowed_down() && ring.rounds.has_blocked_shard(reactor::now()))
            && !planted::is(Bug::BlockedShardFillsJournal)
    }

    /// The writes of all shards to the disk of the log directory.
    pub(crate) fn load(&self) -> &DiskLoad {
        &self.ring().load.0
    }

    /// Distinguishes this shard from the others of the journal.
    pub(crate) fn shard_index(&self) -> usize {
        self.member.seat.index
    }

    /// Notified when a sync of this shard has ended, or when a log has the batches that it waited for.
    pub(crate) fn syncs_changed(&self) -> &Notify {
        &self.member.syncs_changed
    }

    /// Resolves when this write and all earlier ones are on stable storage. It must have an entry of this shard.
    pub(crate) fn durable(&self, sequence: u64) -> impl Future<Output = Result<(), JournalFault>> + use<> {
        let member = self.member.clone();
        poll_fn(move |cx| member.poll_durable(sequence, cx.waker()))
    }

    /// Removes all frames up to this sequence from the disk, within some seconds. Records in them were deleted.
    pub(crate) fn erase(&self, sequence: u64) {
        self.ring().request_erasure(sequence);
    }

    /// Whether a log may roll now. If so, the next of many must wait.
    pub(crate) fn take_turn_to_roll(&self) -> bool {
        let now = reactor::now();
        let may_roll = self.load().now().has_few_logs() || now >= self.member.next_roll.get();
        if may_roll {
            self.member.next_roll.set(now + ROLL_EVERY);
        }
        may_roll
    }

    /// Whether a checkpoint of many logs may use `syncfs`.
    pub(crate) fn can_sync_all(&self) -> bool {
        self.ring().file_system.can_sync_all()
    }

    /// Registers a log with entries that its synced segments may lack. A checkpoint will sync them.
    pub(crate) fn note_dirty(&self, log: Weak<dyn JournaledLog>) {
        self.member.dirty.borrow_mut().push(log);
        self.load().replace_dirty_logs(0, 1);
    }

    /// Registers a log with bytes that its file lacks.
    pub(crate) fn note_unwritten(&self, log: Weak<dyn JournaledLog>) {
        let member = &self.member;
        if member.unwritten_logs.borrow().is_empty() {
            member.unwritten.notify_one();
        }
        member.unwritten_logs.borrow_mut().push_back(log);
        member.count_active_logs();
    }

    /// Counts the bytes that tail caches hold and files lack: `added` by an append, `written` to a file.
    pub(crate) fn account_unwritten(&self, added: u64, written: u64) {
        let was_near_budget = self.is_near_budget();
        let bytes = (self.unwritten_bytes() + added).saturating_sub(written);
        self.member.unwritten_bytes.set(bytes);
        if !was_near_budget && self.is_near_budget() {
            self.member.pressure.notify_one();
        }
    }

    /// Whether the tail caches hold more unwritten bytes than they may. If so, an append writes to its file at once.
    pub(crate) fn is_over_budget(&self) -> bool {
        self.unwritten_bytes() > self.config().unwritten_bytes_max
    }

    /// Bytes that the tail caches of this shard hold and files lack.
    pub(crate) fn unwritten_bytes(&self) -> u64 {
        self.member.unwritten_bytes.get()
    }

    /// Whether the tail caches hold half of the unwritten bytes that they may hold.
    pub(crate) fn is_near_budget(&self) -> bool {
        self.unwritten_bytes() > self.config().unwritten_bytes_max / 2
    }

    /// Counts bytes that bypass the journal. They move recovery points without a checkpoint.
    pub(crate) fn account_direct(&self, bytes: u64) {
        let (counted, config) = (&self.member.direct_bytes, self.config());
        counted.set(counted.get() + bytes);
        if counted.get() >= config.checkpoint_bytes {
            counted.set(0);
            config.checkpoints_done.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Maximum bytes that one log keeps for readers although its file has them: an equal share of the limit for all
    /// logs, at most a few responses.
    pub(crate) fn kept_bytes(&self) -> u64 {
        let logs = self.member.unwritten_logs.borrow().len().max(1) as u64;
        (self.config().kept_bytes_max / logs).min(KEPT_BYTES_MAX)
    }

    /// The recent records of this shard.
    pub(crate) fn cache(&self) -> &RecordCache {
        &self.member.cache
    }

    /// Whether a sync writes this many bytes of one log directly to its segment. While the tail caches exceed their
    /// limit, it uses the page cache: that write frees memory at once, and slows producers down.
    pub(crate) fn writes_directly(&self, unwritten_bytes: u64) -> bool {
        let (config, load) = (self.config(), self.load().now());
        let is_much = unwritten_bytes >= config.direct_write_min_bytes;
        let is_busy = load.is_behind(config) || load.was_overloaded || load.reads_wait;
        (is_much || unwritten_bytes > 0 && is_busy) && !self.is_over_budget()
    }

    /// Voids the journal's entries of a truncated log, whose segments must be synced. See [`EntryKind::Reset`].
    pub(crate) async fn reset(&self, partition: TopicIdPartition, end: Offset) -> Result<(), JournalFault> {
        let sequence = self.push(&EntryHeader::new(EntryKind::Reset, partition, end, 0), &[]);
        self.erase(sequence);
        self.durable(sequence).await
    }

    pub(crate) fn journal_fault(&self) -> Option<JournalFault> {
        self.ring().fault().cloned()
    }

    /// Why the journal failed, if it did. Every log of its directory is then offline.
    pub fn fault(&self) -> Option<String> {
        let fault = self.ring().fault()?;
        Some(format!("{}: {}", fault.operation, fault.source))
    }

    /// Marks the journal as failed, because its directory has failed elsewhere.
    pub fn fail(&self, reason: &str) {
        self.give_up("use the directory", io::Error::other(reason.to_owned()));
    }

    /// Marks the journal as failed, because its disk has reported this error.
    pub(crate) fn give_up(&self, operation: &'static str, error: io::Error) {
        self.ring().fail(operation, error);
    }

    /// Syncs the segments of all logs with new records, so that the journal can reuse its files.
    #[reactor::boxed(?Send)]
    pub async fn checkpoint(&self) {
        self.ring().rounds.run_next().await;
    }

    /// Requests a checkpoint and does not wait for it. Synced segments may then close their files.
    pub fn request_checkpoint(&self) {
        self.ring().rounds.request();
    }

    pub fn metrics(&self) -> JournalMetrics {
        let (member, ring) = (&self.member, self.ring());
        let mut metrics = JournalMetrics {
            entries: member.entry_count.get(),
            receipted_bytes: member.receipted_bytes.get(),
            unwritten_bytes: self.unwritten_bytes(),
            ..JournalMetrics::default()
        };
        if self.shard_index() == 0 {
            metrics.checkpoints = ring.rounds.ended_count();
            let frames = ring.frames();
            (metrics.writes, metrics.bytes) = (frames.write_count, frames.written_bytes);
            metrics.locks = frames.lock_count;
        }
        metrics
    }

    /// Leaves the journal after a checkpoint. Close the shard's logs first. The last shard waits for pending writes, and invalidates the
    /// files unless a log could not be synced.
    #[reactor::boxed(?Send)]
    pub async fn close(&self) -> Result<(), JournalError> {
        let (member, ring) = (&self.member, self.ring());
        self.checkpoint().await;
        let Some(task) = member.checkpoint_task.take() else {
            return ring.check(); // closed before
        };
        member.is_closing.set(true);
        member.seat.wakeup.wake();
        task.await;
        match ring.rounds.leave(&member.seat, member.is_synced()) {
            Some(is_synced) => ring.clone().close(is_synced).await,
            None => ring.check(),
        }
    }
}
