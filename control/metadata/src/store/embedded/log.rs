//! The embedded log: appends, reads, snapshots.

use std::cell::{Cell, RefCell};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use engine::segment::is_disk_failure;
use reactor::sync::Notify;
use types::{BrokerId, ControllerEpoch, Offset, Timestamp};

use super::recover::{self, Before, Recovered, Repairs};
use super::reserve;
use super::segment::Segment;
use super::snapshot;
use crate::image::ClusterImage;
use crate::record::Record;
use crate::store::batch::{self, Control, LogBatch};
use crate::store::error::{AppendError, LogFault, OpenError, ReadError, SnapshotError};
use crate::store::meta_log::{Appended, Leadership, Member, Snapshot, SnapshotId};
use crate::store::quorum::Quorum;

/// The log's directory in the data directory: topic `__cluster_metadata`, partition 0.
pub const LOG_DIR: &str = "__cluster_metadata-0";

/// Handle of the log. It belongs to the reactor on which the log was opened.
#[derive(Clone)]
pub struct EmbeddedMetaLog(Rc<Shared>);

struct Shared {
    dir: PathBuf,
    member: Member,
    /// Set once this process has begun its epoch.
    leads: Cell<Option<ControllerEpoch>>,
    led: Notify,
    state: RefCell<State>,
    /// Repairs that wait until this process leads: it may find before that it must not serve this cluster.
    repairs: Cell<Option<Repairs>>,
    /// A write is in progress. Recovery relies on one batch at a time.
    writing: Cell<bool>,
    written: Notify,
    /// Why the last write was rejected, as long as there is no space.
    refusal: RefCell<Option<String>>,
    #[cfg(test)]
    fail_sync: Cell<bool>,
    #[cfg(test)]
    full_disk: Cell<bool>,
}

/// A disk has space again when this much fits: hundreds of small changes. A guess.
const WANTED_BYTES: u64 = 256 << 10;
/// How often a full disk is checked for space.
const ROOM_INTERVAL: Duration = Duration::from_secs(1);

/// Invariants: `segments` is not empty once this process leads. `snapshot.end_offset <= end_offset`.
/// Everything below `end_offset` is durable.
struct State {
    segments: Vec<Segment>,
    snapshot: Option<SnapshotId>,
    epoch: ControllerEpoch,
    quorum: Quorum,
    end_offset: Offset,
    fault: Option<LogFault>,
}

impl EmbeddedMetaLog {
    /// Opens the log in `data_dir`, which the caller has locked. Writes nothing before
    /// [`EmbeddedMetaLog::lead`].
    pub fn open(data_dir: &Path, member: Member) -> Result<Self, OpenError> {
        let dir = data_dir.join(LOG_DIR);
        let (found, repairs) = recover::find(&dir, Before::Missing)?;
        let Recovered {
            segments,
            snapshot,
            epoch,
            quorum,
            ..
        } = found;
        let snapshot_end = snapshot.map_or(Offset::ZERO, |id| id.end_offset);
        let end_offset = segments.last().map_or(snapshot_end, |last| last.end_offset);
        Ok(EmbeddedMetaLog(Rc::new(Shared {
            dir,
            member,
            leads: Cell::new(None),
            led: Notify::new(),
            state: RefCell::new(State {
                segments,
                snapshot,
                epoch,
                quorum,
                end_offset,
                fault: None,
            }),
            repairs: Cell::new(Some(repairs)),
            writing: Cell::new(false),
            written: Notify::new(),
            refusal: RefCell::default(),
            #[cfg(test)]
            fail_sync: Cell::new(false),
            #[cfg(test)]
            full_disk: Cell::new(false),
        })))
    }

    /// Only this process can be the controller: it has locked the directory.
    pub fn controller(&self) -> Option<Leadership> {
        let epoch = self.0.leads.get()?;
        Some(Leadership {
            controller: self.0.member.id,
            epoch,
            endpoint: self.0.member.endpoint.clone(),
        })
    }

    pub async fn controller_changed(&self, seen: Option<&Leadership>) -> Option<Leadership> {
        loop {
            let led = self.0.led.notified();
            let controller = self.controller();
            if controller.as_ref() != seen {
                return controller;
            }
            led.await;
        }
    }

    pub async fn lead(&self) -> Result<ControllerEpoch, AppendError> {
        let controller = self.0.member.id;
        let log = self.clone();
        let task = reactor::spawn(async move {
            let _turn = log.turn().await;
            log.repair()?;
            let current = log.0.state.borrow().epoch;
            let next = current.0.checked_add(1).ok_or(AppendError::EpochsExhausted)?;
            let epoch = ControllerEpoch(next);
            let control = Control::LeaderChange {
                leader: controller,
                voters: vec![controller],
            };
            let bytes =
                batch::encode_control(log.end_offset(), epoch, now(), std::slice::from_ref(&control))?;
            log.write(bytes, 1).await?;
            let mut state = log.0.state.borrow_mut();
            state.epoch = epoch;
            state.quorum.replay(&control);
            log.0.leads.set(Some(epoch));
            log.0.led.notify_waiters();
            Ok(epoch)
        });
        task.await
    }

    fn repair(&self) -> Result<(), LogFault> {
        let Some(repairs) = self.0.repairs.take() else {
            return Ok(());
        };
        let mended = repairs.carry_out(&mut self.0.state.borrow_mut().segments);
        mended.map_err(|error| {
            self.fail(match error {
                OpenError::Io {
                    operation,
                    path,
                    source,
                } => LogFault::new(operation, &path, &source),
                other => LogFault::new("recovery", &self.0.dir, &std::io::Error::other(other)),
            })
        })
    }

    pub async fn append(&self, epoch: ControllerEpoch, records: &[Record]) -> Result<Appended, AppendError> {
        let log = self.clone();
        let records = records.to_vec();
        // Runs as a task, so that a caller that stops waiting does not leave a batch without its sync.
        let task = reactor::spawn(async move {
            let _turn = log.turn().await;
            let current = log.0.state.borrow().epoch;
            if epoch != current {
                return Err(AppendError::Fenced { own: epoch, current });
            }
            let bytes = batch::encode(log.end_offset(), epoch, now(), &records)?;
            log.write(bytes, records.len() as i64).await
        });
        task.await
    }

    /// Writes one batch at the end and makes it durable. After the first failure there are no more writes.
    async fn write(&self, bytes: Vec<u8>, record_count: i64) -> Result<Appended, AppendError> {
        let (file, path, position) = {
            let state = self.0.state.borrow();
            if let Some(fault) = &state.fault {
                return Err(fault.clone().into());
            }
            let Some(segment) = state.segments.last() else {
                return Err(AppendError::Empty);
            };
            (segment.file.clone(), segment.path.clone(), segment.size_bytes)
        };
        // A write that fails half-way ends the log and so the broker. Without this check, the creation of a
        // topic on a full disk would cut off all consumers.
        let reserved = match self.has_space(bytes.len() as u64) {
            true => Ok(()),
            false => Err(AppendError::NoSpace { bytes: bytes.len() }),
        };
        *self.0.refusal.borrow_mut() = reserved.as_ref().err().map(ToString::to_string);
        reserved?;
        if let Err(error) = file.write_all_at(&bytes, position) {
            // File systems without reservation (ZFS) report missing space only now. Remove the partial batch:
            // the next one must follow the last whole batch.
            if !is_disk_failure(&error) && reserve::truncate(&file, position).is_ok() {
                tracing::warn!(path = %path.display(), %error, "metadata was not written");
                return Err(AppendError::NoSpace { bytes: bytes.len() });
            }
            return Err(self.fail(LogFault::new("write", &path, &error)).into());
        }
        #[allow(unused_mut)]
        let mut synced = file.sync_data().await;
        #[cfg(test)]
        if self.0.fail_sync.get() {
            synced = Err(std::io::Error::other("planted"));
        }
        if let Err(error) = synced {
            return Err(self.fail(LogFault::new("sync", &path, &error)).into());
        }
        let mut state = self.0.state.borrow_mut();
        let base_offset = state.end_offset;
        let end_offset = base_offset.saturating_add(record_count);
        if let Some(segment) = state.segments.last_mut() {
            segment.appended(end_offset, bytes.len() as u64);
        }
        state.end_offset = end_offset;
        Ok(Appended {
            base_offset,
            last_offset: end_offset.saturating_add(-1),
        })
    }

    fn has_space(&self, bytes: u64) -> bool {
        #[cfg(test)]
        if self.0.full_disk.get() {
            return false;
        }
        self.fits(bytes, 0)
    }

    /// See [`reserve::fits`].
    pub(in crate::store) fn fits(&self, bytes: u64, spare_bytes: u64) -> bool {
        let state = self.0.state.borrow();
        state
            .segments
            .last()
            .is_none_or(|last| last.fits(bytes, spare_bytes))
    }

    /// See [`crate::store::MetaLog::refusal`].
    pub fn refusal(&self) -> Option<String> {
        self.0.refusal.borrow().clone()
    }

    /// See [`crate::store::MetaLog::refusal_changed`]. Reacts to writes, and regularly checks the disk for
    /// space.
    pub async fn refusal_changed(&self, seen: Option<&str>) -> Option<String> {
        loop {
            let written = self.0.written.notified();
            let refusal = self.refusal();
            if refusal.as_deref() != seen {
                return refusal;
            }
            if refusal.is_none() {
                written.await;
                continue;
            }
            let _written_or_late = reactor::timeout(ROOM_INTERVAL, written).await;
            if !self.0.writing.get() && self.has_space(WANTED_BYTES) {
                *self.0.refusal.borrow_mut() = None;
            }
        }
    }

    fn fail(&self, fault: LogFault) -> LogFault {
        tracing::error!(%fault, "the metadata log accepts no further writes");
        self.0.state.borrow_mut().fault.get_or_insert(fault).clone()
    }

    pub fn read(&self, from: Offset, max_bytes: usize) -> Result<Vec<LogBatch>, ReadError> {
        let state = self.0.state.borrow();
        let log_start = state
            .segments
            .first()
            .map_or(Offset::ZERO, |first| first.base_offset);
        if from < log_start {
            return Err(ReadError::BehindLog { from, log_start });
        }
        if from > state.end_offset {
            return Err(ReadError::PastEnd {
                from,
                end: state.end_offset,
            });
        }
        let mut batches = Vec::new();
        let mut left = max_bytes;
        let needed = state.segments.iter().filter(|segment| segment.end_offset > from);
        for segment in needed {
            if left == 0 && !batches.is_empty() {
                break;
            }
            left = segment.read(from, left, &mut batches)?;
        }
        Ok(batches)
    }

    pub fn snapshot(&self) -> Result<Option<Snapshot>, OpenError> {
        let id = self.0.state.borrow().snapshot;
        let loaded = id.map(|id| recover::load_snapshot(&self.0.dir, id)).transpose()?;
        Ok(loaded.map(|(snapshot, _)| snapshot))
    }

    /// Begins a new log file first. Appends continue in it while the snapshot is written, and the older files
    /// can then be removed as a whole.
    pub async fn write_snapshot(&self, image: ClusterImage) -> Result<SnapshotId, SnapshotError> {
        let position = image.position();
        let id = SnapshotId {
            end_offset: position.offset.next(),
            epoch: position.epoch,
        };
        self.begin_segment(id.end_offset).await?;
        let path = self.0.dir.join(snapshot::file_name(id));
        let target = path.clone();
        let now = now();
        let quorum = self.0.state.borrow().quorum.clone();
        let written = reactor::background(move || {
            let bytes = snapshot::encode(id, now, &quorum, &image.to_records())?;
            snapshot::write(&target, id, &bytes).map_err(|source| SnapshotError::Io {
                operation: "write",
                path: target,
                source,
            })
        });
        written.await?;
        snapshot::remove_superseded(self.forget_behind(id)).await?;
        Ok(id)
    }

    async fn begin_segment(&self, snapshot_end: Offset) -> Result<(), SnapshotError> {
        let _turn = self.turn().await;
        let mut state = self.0.state.borrow_mut();
        let end = state.end_offset;
        if snapshot_end > end {
            return Err(SnapshotError::PastEnd {
                offset: snapshot_end,
                end,
            });
        }
        let Some(last) = state.segments.last().filter(|last| last.base_offset != end) else {
            return Ok(());
        };
        match last.successor(&self.0.dir) {
            Ok(next) => {
                state.segments.push(next);
                Ok(())
            }
            Err(source) => {
                drop(state);
                let (operation, path) = ("creation", self.0.dir.clone());
                if is_disk_failure(&source) {
                    self.fail(LogFault::new(operation, &path, &source));
                }
                Err(SnapshotError::Io {
                    operation,
                    path,
                    source,
                })
            }
        }
    }

    /// Returns the files that the snapshot replaces.
    fn forget_behind(&self, id: SnapshotId) -> Vec<PathBuf> {
        let mut state = self.0.state.borrow_mut();
        let older = state.snapshot.replace(id).filter(|older| *older != id);
        let mut paths: Vec<_> = older
            .map(|older| self.0.dir.join(snapshot::file_name(older)))
            .into_iter()
            .collect();
        let kept = state
            .segments
            .iter()
            .position(|segment| segment.end_offset > id.end_offset || segment.base_offset == id.end_offset)
            .unwrap_or(state.segments.len().saturating_sub(1));
        paths.extend(state.segments.drain(..kept).map(|segment| segment.path));
        paths
    }

    pub fn voters(&self) -> Vec<BrokerId> {
        self.0.state.borrow().quorum.voters().to_vec()
    }

    /// Records that `kafka-storage format` left beside the log for the first controller.
    pub fn bootstrap_records(&self) -> Result<Option<Vec<Record>>, OpenError> {
        recover::load_bootstrap(&self.0.dir)
    }

    pub fn bytes_since_snapshot(&self) -> u64 {
        let state = self.0.state.borrow();
        state.segments.iter().map(|segment| segment.size_bytes).sum()
    }

    pub fn start_offset(&self) -> Offset {
        let state = self.0.state.borrow();
        state
            .segments
            .first()
            .map_or(Offset::ZERO, |first| first.base_offset)
    }

    pub fn end_offset(&self) -> Offset {
        self.0.state.borrow().end_offset
    }

    pub async fn wait_past(&self, offset: Offset) -> Result<Offset, LogFault> {
        loop {
            let written = self.0.written.notified();
            {
                let state = self.0.state.borrow();
                if state.end_offset > offset {
                    return Ok(state.end_offset);
                }
                if let Some(fault) = &state.fault {
                    return Err(fault.clone());
                }
            }
            written.await;
        }
    }

    /// Waits until no write is in progress, and blocks other writes until the result is dropped.
    async fn turn(&self) -> WritePermit {
        loop {
            let written = self.0.written.notified();
            if !self.0.writing.replace(true) {
                return WritePermit(self.0.clone());
            }
            written.await;
        }
    }

    #[cfg(test)]
    pub(crate) fn plant_full_disk(&self, is_full: bool) {
        self.0.full_disk.set(is_full);
    }

    #[cfg(test)]
    pub(crate) fn plant_failing_sync(&self) {
        self.0.fail_sync.set(true);
    }
}

/// The exclusive right to write; see [`EmbeddedMetaLog::turn`].
struct WritePermit(Rc<Shared>);

impl Drop for WritePermit {
    fn drop(&mut self) {
        self.0.writing.set(false);
        self.0.written.notify_waiters();
    }
}

fn now() -> Timestamp {
    Timestamp(reactor::wall_ms())
}
