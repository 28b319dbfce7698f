//! The journal of a log directory as all shards share it: its files, its group commit, its checkpoints and the load of its disk.
//!
//! A shard takes the lock of the frames to open a group, to reserve room in it, and for a receipt (`outbox`). The ring's tasks write
//! the frames, and wake each shard once for each frame that has its entries.
//! Nothing here waits for a shard, except the end of a checkpoint.

mod erase;
pub(super) mod frames;
pub(super) mod group;
mod growth;
pub(super) mod outbox;
mod stragglers;
pub(super) mod wakeup;
mod writer;

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::task::Waker;
use std::time::Duration;

use reactor::disk::{Device, FileSystem};
use reactor::sync::{OwnCacheLine, lock};

use super::checkpoint;
use super::config::JournalConfig;
use super::error::{JournalError, JournalFault};
use super::files::{self, Files, Layout, external};
use super::load::DiskLoad;
use crate::journal::checkpoint::rounds::Rounds;
use crate::journal::files::external::External;
use crate::journal::files::ring_file::OF_EARLIER_RUN;
use crate::planted::{self, Bug};
use frames::Frames;
use wakeup::Wakeup;

/// How long a journal that closes waits for its last writes. On a full disk, they could wait for room for ever. Nobody
/// waits for their records any more. A guess.
const LAST_WRITES_MAX: Duration = Duration::from_secs(5);
/// How long a journal that closes waits for the removal of its files from a disk of their own, which may hang. A guess.
const REMOVAL_MAX: Duration = Duration::from_secs(10);

/// The journal of a log directory. Shards use it through [`Journal::join`](super::Journal::join).
pub struct Ring {
    pub(super) config: JournalConfig,
    pub(super) layout: Layout,
    /// Size of the largest frame that fits into every file.
    pub(super) frame_bytes_max: u64,
    /// The file system of the log directory. Open from the start: the kernel reports a failed write-back only to
    /// descriptors that were open at that time.
    pub(super) file_system: FileSystem,
    /// The kernel reports such a failure once for each descriptor. A rescue must not take the report from a checkpoint's `syncfs`.
    pub(super) file_system_for_rescues: FileSystem,
    /// The disk of the journal's files.
    pub(super) device: Device,
    pub(super) external: Option<External>,
    /// The journal's files are on another disk than the logs.
    is_apart: bool,
    fault: OnceLock<JournalFault>,
    /// The fault, or a later one, is not only the journal's.
    has_directory_failed: AtomicBool,
    /// Further entries would soon have to wait for a checkpoint.
    is_nearly_full: AtomicBool,
    /// A copy of [`Brake::has_delayed`](checkpoint::Brake::has_delayed).
    is_slowed_down: AtomicBool,
    /// A copy of [`Frames::durable`], for readers without the lock.
    durable: OwnCacheLine<AtomicU64>,
    pub(super) load: OwnCacheLine<DiskLoad>,
    frames: OwnCacheLine<Mutex<Frames>>,
    pub(super) rounds: Rounds,
    /// An erasure is requested.
    pub(super) erase: Wakeup,
}

impl Ring {
    /// Opens the journal of a log directory, or creates it. Run [`replay`](crate::recovery::replay()) over the directory first.
    #[reactor::boxed(?Send)]
    pub async fn open(log_dir: &Path, config: JournalConfig) -> Result<Arc<Ring>, JournalError> {
        let log_dir = log_dir.to_owned();
        let ring = Arc::new(reactor::background(move || Ring::open_files(&log_dir, config)).await?);
        // On a shard's reactor, the commits of all shards would wait whenever that shard blocks.
        let own = ring.clone();
        let thread = (ring.config.shard_count > 1).then(|| reactor::io_thread("journal", || own.run()));
        if let Some(Err(error)) = &thread {
            tracing::warn!(%error, "cannot start the thread of a journal: a shard writes for all");
        }
        if !matches!(thread, Some(Ok(_))) {
            reactor::spawn(ring.clone().run()).detach();
        }
        // The last run may have ended before it had erased deleted records.
        ring.request_erasure(OF_EARLIER_RUN);
        Ok(ring)
    }

    /// Blocking.
    fn open_files(log_dir: &Path, mut config: JournalConfig) -> Result<Ring, JournalError> {
        let open = |dir: &Path| {
            FileSystem::open(dir).map_err(|source| JournalError::io(dir, "open directory", source))
        };
        let (file_system, journal_id) = (open(log_dir)?, files::new_id());
        let file_system_for_rescues = open(log_dir)?;
        external::remove_unused(log_dir)?;
        let external = config.external_dir.as_deref();
        let external = external
            .map(|root| External::create(log_dir, root, journal_id))
            .transpose()?;
        let layout = Layout {
            dir: match &external {
                Some(external) => external.dir().to_owned(),
                None => files::ring_dir(log_dir),
            },
            journal_id,
            file_bytes: config.file_bytes,
            reserved_bytes: config.reserved_bytes,
        };
        let files = Files::open(layout.clone(), config.files_max)?;
        let device = open(&layout.dir)?.device();
        let is_apart = reactor::disk::are_on_different_devices(log_dir, &layout.dir) && external.is_some();
        external.iter().try_for_each(External::begin)?;
        // A group that does not fit into a file would never be written.
        let frame_bytes_max = files.frame_bytes_max();
        config.group_bytes_max = (config.group_bytes_max as u64).min(frame_bytes_max) as usize;
        Ok(Ring {
            frames: OwnCacheLine(Mutex::new(Frames::new(files, config.writes_in_flight_max.max(1)))),
            load: OwnCacheLine(DiskLoad::new(file_system.device(), is_apart, &config)),
            config,
            layout,
            frame_bytes_max,
            file_system,
            file_system_for_rescues,
            device,
            external,
            is_apart,
            fault: OnceLock::new(),
            has_directory_failed: AtomicBool::new(false),
            is_nearly_full: AtomicBool::new(false),
            is_slowed_down: AtomicBool::new(false),
            durable: OwnCacheLine::default(),
            rounds: Rounds::default(),
            erase: Wakeup::default(),
        })
    }

    /// Runs the ring's tasks on this reactor until the ring is closed or fails.
    async fn run(self: Arc<Ring>) {
        let writers = (0..self.config.writes_in_flight_max.max(1))
            .map(|index| reactor::spawn(writer::run(self.clone(), index)));
        let mut tasks: Vec<_> = writers.collect();
        tasks.push(reactor::spawn(checkpoint::run(self.clone())));
        tasks.push(reactor::spawn(erase::run(self.clone())));
        let watched = tasks.into_iter().map(async |task| {
            if let Err(lost) = task.outcome().await {
                self.fail_with_directory("run journal", io::Error::other(lost.to_string()));
                self.rounds.end(true);
            }
        });
        reactor::join_all(watched).await;
        self.await_new_file().await;
    }

    pub(super) fn frames(&self) -> MutexGuard<'_, Frames> {
        let mut frames = lock(&self.frames.0);
        frames.lock_count += 1;
        frames
    }

    /// Ends a change of the frames: publishes it, releases the lock, and wakes a writer if one can start.
    pub(super) fn publish(&self, mut frames: MutexGuard<'_, Frames>) {
        self.load.0.set_journal_bytes(frames.backlog_bytes);
        let is_nearly_full = frames.files.is_nearly_full(frames.backlog_bytes);
        if self.is_nearly_full() != is_nearly_full {
            self.is_nearly_full.store(is_nearly_full, Ordering::Relaxed);
        }
        if self.is_slowed_down() != frames.brake.has_delayed() {
            self.is_slowed_down
                .store(frames.brake.has_delayed(), Ordering::Relaxed);
        }
        let writer = frames.writer_to_call();
        drop(frames);
        writer.into_iter().for_each(Waker::wake);
    }

    /// Like [`Ring::publish`], after a change that may let the next frame fit.
    fn publish_room(&self, mut frames: MutexGuard<'_, Frames>) {
        frames.is_full = false;
        self.publish(frames);
    }

    pub(super) fn is_nearly_full(&self) -> bool {
        self.is_nearly_full.load(Ordering::Relaxed)
    }

    pub(super) fn is_slowed_down(&self) -> bool {
        self.is_slowed_down.load(Ordering::Relaxed)
    }

    /// This sequence and all earlier ones are on stable storage.
    pub(super) fn durable(&self) -> u64 {
        self.durable.0.load(Ordering::Acquire)
    }

    fn set_durable(&self, sequence: u64) {
        self.durable.0.fetch_max(sequence, Ordering::Release);
    }

    /// Removes all frames up to this sequence from the disk, within some seconds. Records in them were deleted.
    pub(super) fn request_erasure(&self, sequence: u64) {
        let mut frames = self.frames();
        let (is_first, since) = (frames.erasure.is_none(), reactor::now());
        let request = frames.erasure.get_or_insert(erase::Request { sequence, since });
        request.sequence = request.sequence.max(sequence);
        drop(frames);
        if is_first {
            self.erase.wake();
        }
    }

    /// Marks the journal as failed. The kernel reports a failed write only once, so no later success can be trusted.
    pub(super) fn fail(&self, operation: &'static str, error: io::Error) {
        self.fault.get_or_init(|| {
            tracing::error!(journal = %self.layout.dir.display(), operation, %error,
                "journal given up: the logs of its directory go offline");
            let source = Arc::new(error);
            JournalFault { operation, source }
        });
        let waiters = self.frames().take_waiters();
        self.wake_tasks();
        waiters.into_iter().for_each(Waker::wake);
    }

    /// Like [`Ring::fail`], if the disk of the logs has failed, or a panic has left their state unknown.
    pub(crate) fn fail_with_directory(&self, operation: &'static str, error: io::Error) {
        if !planted::is(Bug::RescuedAfterFailedSync) {
            self.has_directory_failed.store(true, Ordering::Release);
        }
        self.fail(operation, error);
    }

    /// Whether logs that are offline may still write and sync their records. They may not after a failure of their own disk: an fsync
    /// could succeed although the kernel has dropped the pages.
    pub(crate) fn allows_rescue(&self) -> bool {
        self.fault().is_none()
            || self.is_apart
                && !self.has_directory_failed.load(Ordering::Acquire)
                && !planted::is(Bug::FailedJournalNotRescued)
    }

    pub(super) fn fault(&self) -> Option<&JournalFault> {
        self.fault.get()
    }

    pub(super) fn has_ended(&self) -> bool {
        self.fault().is_some() || self.frames().is_closing
    }

    fn wake_tasks(&self) {
        let writers = self.frames().take_writers();
        writers.into_iter().for_each(Waker::wake);
        self.rounds.wake_all();
        self.erase.wake();
    }

    /// Closes the ring after the last shard has left. `is_synced`: the segments have all entries, so the files are invalidated.
    pub(super) async fn close(self: Arc<Ring>, is_synced: bool) -> Result<(), JournalError> {
        let give_up = reactor::now() + LAST_WRITES_MAX;
        while !self.frames().is_idle() && self.fault().is_none() && reactor::now() < give_up {
            reactor::sleep(Duration::from_millis(1)).await;
        }
        self.frames().is_closing = true;
        self.wake_tasks();
        self.check()?;
        if !is_synced {
            return Ok(()); // a log could not be synced: its entries stay here for the next start
        }
        if !self.is_apart {
            return self.invalidate().await;
        }
        let removed = reactor::timeout(REMOVAL_MAX, self.clone().invalidate()).await;
        let timed_out = |_| JournalError::io(&self.layout.dir, "remove", io::ErrorKind::TimedOut.into());
        removed.map_err(timed_out)?
    }

    async fn invalidate(self: Arc<Ring>) -> Result<(), JournalError> {
        // A file that is half made is removed now, and must not vanish between the listing and its opening.
        self.await_new_file().await;
        reactor::background(move || match &self.external {
            Some(external) => external.remove(),
            None => files::retire_all(&self.layout.dir),
        })
        .await
    }

    async fn await_new_file(&self) {
        while self.frames().files.is_making() {
            reactor::sleep(Duration::from_millis(1)).await;
        }
    }

    pub(super) fn check(&self) -> Result<(), JournalError> {
        let failed =
            |fault: &JournalFault| JournalError::io(&self.layout.dir, fault.operation, fault.to_io());
        self.fault().map(failed).map_or(Ok(()), Err)
    }
}
