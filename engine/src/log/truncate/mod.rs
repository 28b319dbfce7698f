//! Truncation: a follower removes the records that its leader does not have.
//!
//! Truncation is rare, so it is simple and slow. It truncates and syncs the files, and loads the log from them as at a
//! start. Only then does the journal forget its records of the log ([`EntryKind::Reset`]).
//!
//! The opposite order could lose records: the journal forgets, and power fails before the truncation is on the disk.
//! Remaining records that only the journal had are lost. In our order, a start may restore truncated records, and the
//! follower truncates them again.

mod bootstrap;
mod purge;

use std::future::poll_fn;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use reactor::{File, OpenMode, disk};
use thiserror::Error;

use super::handle::Log;
use super::health::DiskFault;
use super::state::State;
use crate::format::{FileKind, LEADER_EPOCH_CHECKPOINT, RemoteFile, SCAN_BYTES, ScanError, Window};
use crate::producers::SnapshotError;
use crate::recovery::{self, OpenState, log_start, truncations};
use crate::segment::{LocalSegment, OpenError, floor_position, is_shortage};
use bootstrap::Bootstrap;
use types::Offset;

/// Reason why a log was not truncated.
#[derive(Clone, Debug, Error)]
pub enum TruncateError {
    #[error(transparent)]
    Offline(#[from] DiskFault),
    /// The log could not be loaded again, and is offline.
    #[error(transparent)]
    Reload(#[from] OpenError),
    #[error("{partition}: cannot be cut at {found}, the local log starts at {start}")]
    BelowStart {
        partition: Arc<str>,
        start: Offset,
        found: Offset,
    },
    #[error("{partition}: invalid producer snapshot at the tiered end: {source}")]
    Snapshot {
        partition: Arc<str>,
        source: SnapshotError,
    },
}

impl Log {
    /// Truncates the batch that holds `to`, and everything after it. Returns the new end, at or before `to`. The
    /// truncation is on stable storage when the future resolves. Commits that wait for truncated records fail.
    ///
    /// The caller must append nothing meanwhile. Before its next append, it must write the lower recovery point to the
    /// checkpoint file, and then call [`Log::finish_truncations`]: a start trusts everything below the recovery point in that file.
    ///
    /// If the log start is inside the truncated batch, it moves back to the new end, as in Kafka. The log must accept
    /// the leader's batch there, and a start would put the whole log aside if the log start were after the end.
    ///
    /// The whole log is synced first. Otherwise, records could be lost: the segments before the truncation are only in
    /// the page cache, and the journal has their records. The truncation makes the journal forget them, and power
    /// fails.
    #[reactor::boxed(?Send)]
    pub async fn truncate(&self, to: Offset) -> Result<Offset, TruncateError> {
        self.sync().await?;
        self.wait_idle().await;
        if to >= self.end_offset() {
            self.forget_empty_epoch().await?;
            return Ok(self.end_offset());
        }
        {
            let state = self.state();
            state.check_online()?;
            if to < state.offsets.local_start() {
                return Err(TruncateError::BelowStart {
                    partition: state.partition.clone(),
                    start: state.offsets.local_start(),
                    found: to,
                });
            }
        }
        self.cut(Cut::To(to)).await
    }

    /// Removes the latest epoch if it has no record: it would contradict the next leader's epochs forever. The removal
    /// is on stable storage when the future resolves.
    ///
    /// Otherwise, records could be lost. The next leader has more records of an earlier epoch, and the log appends and
    /// acknowledges them. Power fails, and the segment loses some of them. The start finds that the log ends in the
    /// later epoch, and has no place for the journal's records of the earlier one.
    async fn forget_empty_epoch(&self) -> Result<(), TruncateError> {
        {
            let mut state = self.state_mut();
            state.check_online()?;
            let end_offset = state.end_offset();
            if !state.epochs.truncate_from_end(end_offset) {
                return Ok(());
            }
            state.flush.epochs_changed();
        }
        Ok(self.sync().await?)
    }

    /// Removes all records, and begins the log again at `start`, where the leader's log begins. The leader no longer
    /// has any of the removed records. The rules of [`Log::truncate`] for commits, appends and the checkpoint file also
    /// apply here.
    #[reactor::boxed(?Send)]
    pub async fn start_over(&self, start: Offset) -> Result<Offset, TruncateError> {
        self.sync().await?;
        self.wait_idle().await;
        self.cut(Cut::All { start }).await
    }

    /// Makes the journal forget the records of a log that was just opened, and has lost some of them. Otherwise a start after a crash
    /// would replay them in place of the next records at their offsets. The caller must append nothing meanwhile.
    #[reactor::boxed(?Send)]
    pub async fn reset_journal(&self) -> Result<(), DiskFault> {
        let Some(reset) = self.state().journal_reset() else {
            return Ok(());
        };
        reset
            .await
            .map_err(|fault| self.state_mut().journal_failed(&fault))
    }

    pub(super) async fn cut(&self, cut: Cut) -> Result<Offset, TruncateError> {
        let (dir, partition, rules, start, segments, remote_part) = {
            let mut state = self.state_mut();
            state.check_online()?;
            if let Err(error) = state.write_tail() {
                return Err(state.refuse("write segment", error).into());
            }
            state.flush.begin_truncation();
            state.tier.begin_change();
            let rules = state.config.recovery_rules(State::now());
            let start = OpenState {
                clean: false,
                recovery_point: None,
                log_start: Some(state.offsets.log_start()),
                cleaned: None,
            };
            let segments = state.segments.list();
            let (dir, partition) = (state.dir.clone(), state.partition.clone());
            (dir, partition, rules, start, segments, state.tier.part())
        };
        let old_end = self.end_offset();
        let reloaded = reactor::background(move || {
            let failed = |source| OpenError::Io {
                partition: partition.clone(),
                operation: "truncate",
                source: Arc::new(source),
            };
            // The file has a log start, which must not outlast a lower one.
            let forget_remote_part = || match rules.is_tiered || remote_part.is_some() {
                true => RemoteFile::remove(&dir).and_then(|()| disk::sync_dir(&dir)),
                false => Ok(()),
            };
            let start = match cut {
                Cut::To(to) => {
                    let end = cut_files(&dir, &segments, to..old_end).map_err(failed)?;
                    if start.log_start > Some(end) {
                        forget_remote_part().map_err(failed)?;
                    }
                    OpenState {
                        recovery_point: Some(end),
                        log_start: start.log_start.map(|log_start| log_start.min(end)),
                        ..start
                    }
                }
                Cut::All { start: at } => {
                    truncations::store(&dir, Offset::ZERO..old_end.max(at)).map_err(failed)?;
                    remove_files(&dir, &segments).map_err(failed)?;
                    forget_remote_part().map_err(failed)?;
                    OpenState {
                        recovery_point: Some(at),
                        log_start: Some(at),
                        ..start
                    }
                }
                Cut::ToTieredEnd(bootstrap) => {
                    bootstrap.install(&dir).map_err(failed)?;
                    OpenState {
                        recovery_point: Some(bootstrap.file.part.end),
                        ..start
                    }
                }
            };
            log_start::lower_to(&dir, start.log_start.unwrap_or(Offset::ZERO)).map_err(failed)?;
            recovery::load(&dir, &partition, start, rules)
        })
        .await;
        let (reset, outcome) = {
            let mut state = self.state_mut();
            // If something failed meanwhile, perhaps the journal, reading the files again does not repair it.
            if let Err(fault) = state.check_online() {
                state.flush.end_exclusive();
                self.inner.synced.notify_waiters();
                return Err(fault.into());
            }
            match reloaded {
                Ok(loaded) => {
                    state.reload(loaded);
                    (state.journal_reset(), Ok(state.end_offset()))
                }
                // Some files are truncated already. The whole log was synced before, so the journal must forget it
                // here, too.
                Err(error) => {
                    state.fail("truncate", error.to_io());
                    state.flush.distrust_files();
                    (state.journal_reset(), Err(error))
                }
            }
        };
        let forgotten = match reset {
            Some(reset) => self.unless_deleted(reset).await,
            None => Some(Ok(())),
        };
        let mut state = self.state_mut();
        state.flush.end_exclusive();
        self.inner.synced.notify_waiters();
        let end_offset = outcome?;
        match forgotten {
            Some(Ok(())) => Ok(end_offset),
            Some(Err(fault)) => Err(state.journal_failed(&fault).into()),
            None => Err(state
                .fault_of(DiskFault::GONE, io::Error::other("deleted"))
                .into()),
        }
    }

    /// `None` if the deletion of the log begins first. A journal on a full disk may get room only from deletions.
    async fn unless_deleted<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut work = pin!(work);
        let mut doomed = pin!(self.wait_until(|state| state.health.is_being_deleted()));
        poll_fn(|cx| match work.as_mut().poll(cx) {
            Poll::Ready(done) => Poll::Ready(Some(done)),
            Poll::Pending => doomed.as_mut().poll(cx).map(|()| None),
        })
        .await
    }
}

/// The part of a log to truncate.
#[derive(Clone, Debug)]
pub(super) enum Cut {
    /// The batch that holds this offset, and everything after it.
    To(Offset),
    /// Everything. The log then begins at `start`.
    All { start: Offset },
    /// Nothing, because the log is empty. It then ends at the tiered end.
    ToTieredEnd(Box<Bootstrap>),
}

/// Removes the leader epochs, which would describe removed records, and all segments, last one first. If this is
/// interrupted, a start finds a shorter log. Without any segment, it begins where the checkpoint of log starts says.
fn remove_files(dir: &Path, segments: &[LocalSegment]) -> io::Result<()> {
    disk::remove_if_present(&dir.join(LEADER_EPOCH_CHECKPOINT))?;
    remove_segments(dir, segments)
}

/// Removes the last segment first, and syncs the directory.
fn remove_segments(dir: &Path, segments: &[LocalSegment]) -> io::Result<()> {
    for segment in segments.iter().rev() {
        for kind in FileKind::all() {
            disk::remove_if_present(&kind.path(dir, segment.base_offset))?;
        }
    }
    disk::sync_dir(dir)
}

/// Removes the batch that holds the first of `offsets`, and all later ones. Syncs everything, and returns the new end of the log.
fn cut_files(dir: &Path, segments: &[LocalSegment], offsets: Range<Offset>) -> io::Result<Offset> {
    let to = offsets.start;
    let last = segments
        .partition_point(|segment| segment.base_offset <= to)
        .saturating_sub(1);
    let Some([segment, later @ ..]) = segments.get(last..) else {
        return Ok(to);
    };
    let file = File::open(&FileKind::Log.path(dir, segment.base_offset), OpenMode::ReadWrite)?;
    let (position, end) =
        place_of(dir, &file, segment.base_offset, segment.size_bytes, to).map_err(ScanError::into_io)?;
    truncations::store(dir, end..offsets.end)?;
    remove_segments(dir, later)?;
    file.set_len(position)?;
    file.sync_data_blocking()?;
    Ok(end)
}

/// The position of the batch that holds `to`, or of the first one after it, and the end offset of the batches before.
fn place_of(
    dir: &Path,
    file: &File,
    base: Offset,
    size: u64,
    to: Offset,
) -> Result<(u64, Offset), ScanError> {
    if to <= base {
        return Ok((0, base)); // also if the first header is damaged
    }
    let floor = floor_position(dir, base, file, size, to);
    let (mut position, mut end) = (floor, base);
    let mut window = Window::new(file, size, SCAN_BYTES);
    while let Some(batch) = window.header(position)? {
        if batch.header.next_offset() > to {
            if position == floor && position > 0 {
                // the index pointed to this batch; the previous one ends at this base offset, or earlier if there is a
                // hole
                end = batch.header.base_offset();
            }
            break;
        }
        (position, end) = (batch.end(), batch.header.next_offset());
    }
    Ok((position, end))
}

/// The pause while file descriptors or disk space are short.
const REMOVE_AGAIN_AFTER: Duration = Duration::from_millis(100);

impl Log {
    /// Removes the notes, the files that name the truncated offsets. Call it after the checkpoint is written, and before the next append:
    /// a note would hide the loss of new records at these offsets.
    #[reactor::boxed(?Send)]
    pub async fn finish_truncations(&self) {
        let notes = self.state_mut().integrity.flag_files.take_truncations();
        if notes.is_empty() {
            return;
        }
        loop {
            let (dir, notes) = (self.dir(), notes.clone());
            let Err(error) = reactor::background(move || notes.remove(&dir)).await else {
                return;
            };
            if self.fault().is_some() {
                return; // such a log takes no appends
            }
            if !is_shortage(&error) {
                self.state_mut().fail("remove truncation note", error);
                return;
            }
            reactor::sleep(REMOVE_AGAIN_AFTER).await;
        }
    }
}
