//! Syncs one log, or many at once: which files, in which order. `log::write::sync` explains the loss that each step
//! prevents.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use reactor::disk::FileSystem;
use reactor::{File, OpenMode};

use super::direct::SegmentWrite;
use crate::cache::RecordCache;
use crate::planted::{self, Bug};
use crate::segment::active::SavedIndex;
use crate::segment::errors::{copy_of, is_disk_failure, is_shortage};
use crate::segment::file::write_whole;
use crate::segment::reuse::LengthToNote;
use crate::thresholds::{self, Guarded};
use types::Offset;

/// One sync: everything that must be on the disk before records below `target` count as synced.
pub(crate) struct Flush {
    pub(crate) target: Offset,
    pub(crate) active: File,
    /// Bytes of the active segment whose write-back has not begun.
    pub(crate) dirty_bytes: u64,
    /// A direct write of the batches that the active segment's file lacks. `None`: the file has them.
    pub(crate) write: Option<SegmentWrite>,
    /// Only if the active segment is reused. Such a log is never one of many in a sync.
    pub(crate) length: Option<LengthToNote>,
    pub(crate) closed: Vec<ClosedSync>,
    pub(crate) derived: Vec<PathBuf>,
    pub(crate) directory: Option<PathBuf>,
    /// Path and content of the leader epoch checkpoint.
    pub(crate) epochs: Option<(PathBuf, Vec<u8>)>,
    /// In a sync of many logs: the new leader epoch checkpoint is written, and waits for its name.
    pub(crate) is_staged: bool,
    /// Files that spare the next start from reading the log below the target.
    pub(crate) aids: Option<RecoveryAids>,
    /// In a sync of many logs: the error of this log alone, while the disk works.
    pub(crate) failure: Option<FlushError>,
}

/// Derived files that match a recovery point. Checkpoints write them.
pub(crate) struct RecoveryAids {
    pub(crate) offset: Offset,
    pub(crate) snapshot: PathBuf,
    pub(crate) snapshot_bytes: Vec<u8>,
    /// Path, position and bytes of each part.
    pub(crate) index_parts: Vec<(PathBuf, u64, Vec<u8>)>,
    pub(crate) saved_index: SavedIndex,
    /// An old snapshot that a newer, synced one has replaced.
    pub(crate) obsolete: Option<(Offset, PathBuf)>,
}

impl RecoveryAids {
    /// The files are not synced one by one. A start recognises a partial file and does without it.
    fn write(&self) -> io::Result<()> {
        write_whole(&self.snapshot, &self.snapshot_bytes)?;
        for (path, at, bytes) in &self.index_parts {
            // The file only grows. If a roll writes the whole index at the same time, it writes the same bytes here.
            File::open(path, OpenMode::Create)?.write_all_at(bytes, *at)?;
        }
        if let Some((_, path)) = &self.obsolete {
            let _may_be_gone = reactor::disk::remove_file(path);
        }
        Ok(())
    }
}

/// The failed step of a sync, and its error.
#[derive(Debug)]
pub(crate) struct FlushError {
    pub(crate) operation: &'static str,
    pub(crate) source: io::Error,
}

impl FlushError {
    pub(crate) fn to_io(&self) -> io::Error {
        copy_of(&self.source)
    }

    /// Descriptors, memory or disk space were short. A failed sync never counts as that (see
    /// [`reactor::disk::FileError`]).
    pub(crate) fn passes(&self) -> bool {
        is_shortage(&self.source) && !planted::is(Bug::SyncErrorRetried)
    }
}

pub(crate) fn failed(operation: &'static str) -> impl Fn(io::Error) -> FlushError {
    move |source| FlushError { operation, source }
}

impl Flush {
    /// Runs the sync without blocking the thread. Returns the `Flush`, so that the caller can try again.
    pub(crate) async fn run(self, cache: Option<&RecordCache>) -> (Flush, Result<(), FlushError>) {
        let (mut flush, mut synced) = self.run_files().await;
        if synced.is_ok() {
            synced = flush.sync_segments(cache).await;
        }
        (flush, synced)
    }

    /// Runs the first part of the sync: everything besides the segments.
    pub(crate) async fn run_files(mut self) -> (Flush, Result<(), FlushError>) {
        let has_files = self.epochs.is_some()
            || self.directory.is_some()
            || self.aids.is_some()
            || !self.derived().is_empty();
        if !has_files {
            return (self, Ok(()));
        }
        reactor::background(move || {
            self.write_aids();
            let synced = self.sync_files().map(|()| self.forget_files());
            (self, synced)
        })
        .await
    }

    /// The files besides the segments are on stable storage. If the disk is too full for the segments, the next sync must
    /// not begin with these files again: retention, which frees space, waits for a synced directory.
    fn forget_files(&mut self) {
        self.directory = None;
        self.epochs = None;
        self.derived.clear();
        self.closed.iter_mut().for_each(|closed| closed.derived.clear());
    }

    async fn sync_segments(&mut self, cache: Option<&RecordCache>) -> Result<(), FlushError> {
        for closed in &self.closed {
            if planted::is(Bug::ClosedSegmentNotSynced) {
                break;
            }
            closed
                .log
                .sync_data()
                .await
                .map_err(failed("sync closed segment"))?;
        }
        if let Some(write) = &mut self.write {
            write
                .run(&self.active, cache)
                .await
                .map_err(failed("write segment"))?;
        }
        self.active.sync_data().await.map_err(failed("sync"))?;
        match &self.length {
            Some(LengthToNote { file, length }) if !planted::is(Bug::LengthNotNoted) => {
                length.write(file).map_err(failed("write length"))?;
                file.sync_data().await.map_err(failed("sync length"))
            }
            _ => Ok(()),
        }
    }

    fn derived(&self) -> Vec<&PathBuf> {
        let of_closed = self.closed.iter().flat_map(|closed| &closed.derived);
        of_closed.chain(&self.derived).collect()
    }

    /// Syncs leader epochs, indexes and the directory. Rarely needed, and runs on a helper thread.
    fn sync_files(&self) -> Result<(), FlushError> {
        self.write_epochs()?;
        for path in self.derived() {
            match File::open(path, OpenMode::ReadWrite) {
                Ok(file) => file.sync_data_blocking().map_err(failed("sync index"))?,
                // Retention or compaction has removed the file.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(failed("open index")(error)),
            }
        }
        if let Some(directory) = &self.directory {
            reactor::disk::sync_dir(directory).map_err(failed("sync directory"))?;
        }
        Ok(())
    }

    /// Writes the leader epochs to a temporary file, and returns whether it did. If the disk is full, the old file is
    /// removed instead.
    fn stage_epochs(&self) -> Result<bool, FlushError> {
        let Some((path, bytes)) = &self.epochs else {
            return Ok(false);
        };
        if planted::is(Bug::EpochsNotWritten) {
            return Ok(false);
        }
        match reactor::disk::stage(path, bytes) {
            Ok(()) => Ok(true),
            Err(error) if is_shortage(&error) => without_epochs(path, &error)
                .map(|()| false)
                .map_err(failed("remove leader epochs")),
            Err(error) => Err(failed("write leader epochs")(error)),
        }
    }

    fn write_epochs(&self) -> Result<(), FlushError> {
        match &self.epochs {
            _ if planted::is(Bug::EpochsNotWritten) => Ok(()),
            Some((path, bytes)) => write_epochs(path, bytes).map_err(failed("write leader epochs")),
            None => Ok(()),
        }
    }

    /// Without these files, the next start reads more of the log.
    fn write_aids(&mut self) {
        let Some(aids) = &self.aids else { return };
        if let Err(error) = aids.write() {
            tracing::debug!(snapshot = %aids.snapshot.display(), %error, "recovery aids not written");
            let _half = reactor::disk::remove_file(&aids.snapshot);
            self.aids = None; // must not be recorded as written
        }
    }

    fn file_count(&self) -> usize {
        let of_epochs = if self.epochs.is_some() { 2 } else { 0 };
        1 + self.closed.len() + self.derived().len() + usize::from(self.directory.is_some()) + of_epochs
    }

    /// Stores an error that affects only this log, and returns any other.
    fn keep_own(&mut self, result: Result<(), FlushError>) -> Result<(), FlushError> {
        match result {
            Err(error) if !is_disk_failure(&error.source) => {
                self.failure = Some(error);
                Ok(())
            }
            result => result,
        }
    }

    /// Runs the whole sync. Blocking.
    fn sync_blocking(&mut self) -> Result<(), FlushError> {
        self.write_aids();
        self.sync_files()?;
        for closed in &self.closed {
            if planted::is(Bug::ClosedSegmentNotSynced) {
                break;
            }
            closed
                .log
                .sync_data_blocking()
                .map_err(failed("sync closed segment"))?;
        }
        self.active.sync_data_blocking().map_err(failed("sync"))
    }
}

/// From this number of files on, one sync of the whole file system costs less than one sync per file. 18,000 files took
/// 0.35 s at once, against some 100 us each (`reference/dataplane.md` of the design, 4.6).
const SYNC_ALL_FROM: u64 = 64;
const SYNC_ALL_FROM_SIMULATED: u64 = 4;

/// Whether one sync of the file system serves these logs better than a sync of each file.
pub(crate) fn are_many(flushes: &[Flush], file_system: &FileSystem) -> bool {
    let files: usize = flushes.iter().map(Flush::file_count).sum();
    files as u64 >= thresholds::pick(SYNC_ALL_FROM, SYNC_ALL_FROM_SIMULATED) && file_system.can_sync_all()
}

/// Syncs the files of some logs one by one. An error means that the disk failed, and affects all logs. Blocking.
pub(crate) fn sync_each(flushes: &mut [Flush]) -> Result<(), FlushError> {
    flushes.iter_mut().try_for_each(|flush| {
        let synced = flush.sync_blocking();
        flush.keep_own(synced)
    })
}

/// An fsync that takes longer has made a round trip to the disk.
const QUICK_SYNC_MAX: Duration = Duration::from_micros(200);
const SLOW_SYNCS_MAX: u32 = 6;

/// Counts by how many the slow fsyncs of a checkpoint have lately outnumbered the quick ones.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SlowSyncs(u32);

impl SlowSyncs {
    fn note(&mut self, took: Duration) {
        self.0 = self
            .0
            .saturating_add_signed(if took > QUICK_SYNC_MAX { 1 } else { -1 });
    }

    /// Adds the fsyncs that another thread has counted from `before` to `after`.
    pub(crate) fn add_change(&mut self, before: SlowSyncs, after: SlowSyncs) {
        self.0 = (self.0 + after.0).saturating_sub(before.0);
    }

    pub(crate) fn are_too_many(self) -> bool {
        self.0 >= SLOW_SYNCS_MAX
    }
}

/// Writes the active segments of some logs to the disk, and then syncs the logs in order. The first fsync commits the file system's
/// journal for all. On a disk without a volatile cache, the others have nothing left to do. Elsewhere they are slow, and this stops
/// early. Returns the number of synced logs. An error means that the disk failed, and affects all logs. Blocking.
pub(crate) fn sync_while_quick(flushes: &mut [Flush], slow: &mut SlowSyncs) -> Result<usize, FlushError> {
    start_write_back(flushes);
    wait_for_write_back(flushes)?;
    for (index, flush) in flushes.iter_mut().enumerate() {
        if slow.are_too_many() {
            return Ok(index);
        }
        let began = reactor::now();
        sync_each(std::slice::from_mut(flush))?;
        if index > 0 {
            slow.note(reactor::now().saturating_since(began));
        }
    }
    Ok(flushes.len())
}

fn start_write_back(flushes: &[Flush]) {
    for flush in flushes {
        // Only a hint: the wait reports its errors.
        let _hint = flush.active.start_writeback(0, i64::MAX as u64);
    }
}

fn wait_for_write_back(flushes: &[Flush]) -> Result<(), FlushError> {
    for flush in flushes {
        match flush.active.wait_writeback_blocking() {
            Err(_) if planted::is(Bug::WriteBackErrorIgnored) => {}
            waited => waited.map_err(failed("write back"))?,
        }
    }
    Ok(())
}

/// Writes the files of some logs to the disk, so that [`sync_file_system`] finds little left. An error means that the disk
/// failed, and affects all logs. Blocking.
pub(crate) fn write_back(flushes: &mut [Flush]) -> Result<(), FlushError> {
    start_write_back(flushes);
    for flush in flushes.iter_mut() {
        flush.write_aids();
        match flush.stage_epochs() {
            Ok(is_staged) => flush.is_staged = is_staged,
            Err(error) => flush.keep_own(Err(error))?,
        }
    }
    wait_for_write_back(flushes)
}

/// Ends the sync of logs that [`write_back`] has handled. Needs two syncs at most, however many files are replaced. The
/// first makes the new files and everything else durable, the second the renames. Blocking.
pub(crate) fn sync_file_system(flushes: &mut [Flush], file_system: &FileSystem) -> Result<(), FlushError> {
    thresholds::reached(Guarded::FileSystemSync);
    let sync = || {
        file_system
            .sync_all_blocking()
            .map_err(failed("sync file system"))
    };
    sync()?;
    if flushes.iter().all(|flush| !flush.is_staged) {
        return Ok(());
    }
    for flush in flushes {
        if let Some((path, _)) = flush.epochs.as_ref().filter(|_| flush.is_staged) {
            let published = reactor::disk::publish_staged(path).map_err(failed("replace leader epochs"));
            flush.keep_own(published)?;
        }
    }
    sync()
}

/// A full disk must not take the log offline. The checkpoint is then removed, and the next start rebuilds it from the
/// batches.
pub(crate) fn write_epochs(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let error = match reactor::disk::write_atomic(path, bytes) {
        Ok(()) => return Ok(()),
        Err(error) => error,
    };
    if !is_shortage(&error) {
        return Err(error);
    }
    without_epochs(path, &error)
}

fn without_epochs(path: &Path, error: &io::Error) -> io::Result<()> {
    tracing::warn!(path = %path.display(), %error, "leader epochs not written, to be rebuilt");
    match reactor::disk::remove_file(path) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    }
    path.parent().map_or(Ok(()), reactor::disk::sync_dir)
}

/// A segment closed since the last sync, and the files derived from it.
#[derive(Debug)]
pub(crate) struct ClosedSync {
    pub(crate) log: File,
    pub(crate) derived: Vec<PathBuf>,
}

/// The work of a sync besides the active segment.
pub(crate) struct Taken {
    pub(crate) closed: Vec<ClosedSync>,
    pub(crate) derived: Vec<PathBuf>,
    pub(crate) is_directory_dirty: bool,
    pub(crate) are_epochs_dirty: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leader_epochs_that_find_no_room_are_left_to_be_rebuilt() {
        // Otherwise, a start on a full disk takes every partition offline, even for readers, until there is room and
        // another start.
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("leader-epoch-checkpoint");
        std::fs::write(&path, "old").unwrap();
        std::os::unix::fs::symlink("/dev/full", dir.path().join("leader-epoch-checkpoint.tmp")).unwrap();
        write_epochs(&path, b"new").unwrap();
        assert!(!path.exists(), "the old one would be wrong");
    }
}
