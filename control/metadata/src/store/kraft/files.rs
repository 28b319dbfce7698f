//! The log's files. Unlike those of the embedded log, they may be truncated, or replaced by a snapshot.

use std::io;
use std::path::{Path, PathBuf};

use engine::batch::crc::crc32c;
use engine::batch::{Batch, CRC_START};
use engine::segment::{is_disk_failure, is_disk_full};
use reactor::{File, disk};
use types::Offset;

use super::{encode, voters_record};
use crate::controller::QuorumStart;
use crate::quorum::{StartingLog, VoterSet};
use crate::store::batch::LogBatch;
use crate::store::embedded::recover::{self, Before, Recovered};
use crate::store::embedded::reserve;
use crate::store::embedded::segment::Segment;
use crate::store::embedded::snapshot;
use crate::store::error::{AppendError, DecodeBatchError, LogFault, OpenError, ReadError};
use crate::store::meta_log::SnapshotId;

/// The latest voters in the metadata log of a data directory, or those of `kafka-storage format`. Changes no file. `None` also for a
/// damaged log: opening it reports that.
pub fn stored_voters(data_dir: &Path) -> Option<VoterSet> {
    let dir = data_dir.join(crate::store::embedded::LOG_DIR);
    let (found, _repairs) = recover::find(&dir, Before::Superseded).ok()?;
    voters_record::decode(found.quorum.kraft_voters()?).ok()
}

/// Invariant: `segments` is not empty, and ascends without gaps.
pub(super) struct Files {
    pub(super) dir: PathBuf,
    segments: Vec<Segment>,
    pub(super) snapshot: Option<SnapshotId>,
    #[cfg(test)]
    pub(super) is_full: std::cell::Cell<bool>,
}

impl Files {
    pub(super) fn open(dir: PathBuf) -> Result<(Files, StartingLog), OpenError> {
        let Recovered {
            segments,
            snapshot,
            snapshot_quorum,
            epochs,
            voters,
            ..
        } = recover::recover(&dir, Before::Superseded)?;
        let decode = |offset: Offset, value: &[u8]| {
            voters_record::decode(value).map_err(|what| OpenError::Unreadable {
                path: dir.clone(),
                position: 0,
                what: DecodeBatchError::Control { offset, what },
            })
        };
        let base = segments.first().map_or(Offset::ZERO, |first| first.base_offset);
        let end = segments.last().map_or(base, |last| last.end_offset);
        let snapshot_end = snapshot.map_or(Offset::ZERO, |id| id.end_offset);
        let snapshot_voters = snapshot_quorum
            .kraft_voters()
            .map(|value| decode(snapshot_end, value))
            .transpose()?;
        let later: Vec<(Offset, VoterSet)> = voters
            .iter()
            .filter(|(offset, _)| *offset >= snapshot_end)
            .map(|(offset, value)| decode(*offset, value).map(|voters| (*offset, voters)))
            .collect::<Result<_, _>>()?;
        // Only the snapshot contains the epoch of the record before the files.
        let start = match snapshot {
            Some(id) if base > Offset::ZERO => id,
            _ => SnapshotId::default(),
        };
        let mut kept: Vec<_> = epochs
            .iter()
            .copied()
            .filter(|(_, first)| *first > start.end_offset)
            .collect();
        let covering = epochs.iter().rev().find(|(_, first)| *first <= start.end_offset);
        let next = kept.first().map_or(end, |(_, first)| *first);
        if let Some((epoch, _)) = covering
            && next > start.end_offset
        {
            kept.insert(0, (*epoch, start.end_offset));
        }
        let log = StartingLog {
            start,
            snapshot,
            epochs: kept,
            end,
            snapshot_voters,
            voters: later,
            seen: None,
        };
        let files = Files {
            dir,
            segments,
            snapshot,
            #[cfg(test)]
            is_full: std::cell::Cell::new(false),
        };
        Ok((files, log))
    }

    pub(super) fn end(&self) -> Offset {
        self.segments.last().map_or(Offset::ZERO, |last| last.end_offset)
    }

    pub(super) fn start(&self) -> Offset {
        self.segments
            .first()
            .map_or(Offset::ZERO, |first| first.base_offset)
    }

    pub(super) fn size_bytes(&self) -> u64 {
        let snapshot_end = self.snapshot.map_or(Offset::ZERO, |id| id.end_offset);
        let behind = self
            .segments
            .iter()
            .filter(|segment| segment.end_offset > snapshot_end);
        behind.map(|segment| segment.size_bytes).sum()
    }

    /// The file to write to, and the position.
    pub(super) fn tail(&self) -> Option<(File, PathBuf, u64)> {
        let last = self.segments.last()?;
        Some((last.file.clone(), last.path.clone(), last.size_bytes))
    }

    /// See [`reserve::fits`].
    pub(super) fn fits(&self, bytes: u64, spare_bytes: u64) -> bool {
        #[cfg(test)]
        if self.is_full.get() {
            return false;
        }
        self.segments
            .last()
            .is_some_and(|last| last.fits(bytes, spare_bytes))
    }

    /// Writes another file. On a full disk, tries again with the space of the log's reserve. No append may be
    /// in progress.
    pub(super) fn write_beside(&self, write: impl Fn() -> io::Result<()>) -> io::Result<()> {
        match (write(), self.segments.last()) {
            (Err(error), Some(last)) if is_disk_full(&error) => {
                reserve::lend(&last.file, last.size_bytes, write)
            }
            (written, _) => written,
        }
    }

    pub(super) fn written(&mut self, end: Offset, bytes: u64) {
        if let Some(last) = self.segments.last_mut() {
            last.appended(end, bytes);
        }
    }

    /// Durable after a sync of [`Files::tail`]. Followers need this only after a change of leader.
    pub(super) fn truncate(&mut self, end: Offset) -> Result<(), LogFault> {
        loop {
            let is_first = self.segments.len() <= 1;
            let Some(last) = self.segments.last_mut() else {
                return Ok(());
            };
            let path = last.path.clone();
            let fault = |operation| {
                let path = path.clone();
                move |error: io::Error| LogFault::new(operation, &path, &error)
            };
            if last.base_offset > end && !is_first {
                self.segments.pop();
                disk::remove_file(&path).map_err(fault("removal"))?;
                // After a power cut the file must not be back, beside other records at its offsets.
                disk::sync_dir(&self.dir).map_err(fault("sync"))?;
                continue;
            }
            last.truncate(end).map_err(fault("truncation"))?;
            reserve::refill(&last.file, last.size_bytes);
            return Ok(());
        }
    }

    pub(super) fn read(
        &self,
        from: Offset,
        end: Offset,
        max_bytes: usize,
    ) -> Result<Vec<LogBatch>, ReadError> {
        let mut batches = Vec::new();
        let mut left = max_bytes;
        for segment in self.segments.iter().filter(|segment| segment.end_offset > from) {
            if segment.base_offset >= end || (left == 0 && !batches.is_empty()) {
                break;
            }
            left = segment.read(from, left, &mut batches)?;
        }
        batches.retain(|batch| batch.last_offset < end);
        Ok(batches)
    }

    pub(super) fn read_bytes(&self, from: Offset, end: Offset, max_bytes: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for segment in self.segments.iter().filter(|segment| segment.end_offset > from) {
            if segment.base_offset >= end || bytes.len() >= max_bytes {
                break;
            }
            segment.read_bytes(from, end, max_bytes, &mut bytes)?;
        }
        Ok(bytes)
    }

    /// The CRC of the batch with the record before `end`. `None` if the files lack it, or it is damaged.
    pub(super) fn crc_before(&self, end: Offset) -> Option<u32> {
        let last = end.saturating_add(-1);
        let bytes = self.read_bytes(last, self.end(), 1).ok()?;
        let (batch, _) = Batch::split_first(&bytes).ok()?;
        let is_intact = batch.base_offset() <= last && batch.verify_crc().is_ok();
        batch.bytes().get(CRC_START..).filter(|_| is_intact).map(crc32c)
    }

    /// Begins a new file for the next records, so that the older files can be removed as a whole.
    pub(super) fn begin_segment(&mut self) -> io::Result<()> {
        let end = self.end();
        if let Some(last) = self.segments.last().filter(|last| last.base_offset != end) {
            let next = last.successor(&self.dir)?;
            self.segments.push(next);
        }
        Ok(())
    }

    /// This replica has written a snapshot. Forgets records before the previous one, so that followers that
    /// are slightly behind still find theirs. Returns the files that the caller must remove.
    pub(super) fn snapshot_written(&mut self, id: SnapshotId) -> Vec<PathBuf> {
        let older = self.snapshot.replace(id).filter(|older| *older != id);
        let keep_from = older.map_or(Offset::ZERO, |older| older.end_offset);
        let kept = self
            .segments
            .iter()
            .position(|segment| segment.end_offset > keep_from || segment.base_offset >= keep_from)
            .unwrap_or(self.segments.len().saturating_sub(1));
        let mut paths: Vec<PathBuf> = self.segments.drain(..kept).map(|segment| segment.path).collect();
        paths.extend(older.map(|older| self.dir.join(snapshot::file_name(older))));
        paths
    }

    /// Replaces the log by another replica's snapshot. The snapshot first gets its final name, then the log
    /// continues at its end. The next start can therefore complete the work after a crash at any point.
    pub(super) fn install(&mut self, id: SnapshotId, bytes: &[u8]) -> Result<Option<VoterSet>, InstallError> {
        let path = self.dir.join(snapshot::file_name(id));
        let (_, quorum) = snapshot::decode(id, &path, bytes).map_err(InstallError::Unusable)?;
        let voters = quorum.kraft_voters().map(voters_record::decode).transpose();
        let voters = voters.map_err(|what| {
            InstallError::Unusable(OpenError::Unreadable {
                path: path.clone(),
                position: 0,
                what: DecodeBatchError::Control {
                    offset: id.end_offset,
                    what,
                },
            })
        })?;
        let fault = |error: io::Error| InstallError::Fault(LogFault::new("installation", &path, &error));
        let written = self.write_beside(|| snapshot::write(&path, id, bytes));
        written.map_err(|error| match is_disk_failure(&error) {
            false => InstallError::NoSpace,
            true => fault(error),
        })?;
        let older = self.snapshot.replace(id).filter(|older| *older != id);
        while let Some(segment) = self.segments.pop() {
            disk::remove_file(&segment.path).map_err(fault)?;
        }
        let segment = Segment::create(&self.dir, id.end_offset).map_err(fault)?;
        self.segments.push(segment);
        disk::sync_dir(&self.dir).map_err(fault)?;
        if let Some(older) = older {
            disk::remove_file(&self.dir.join(snapshot::file_name(older))).map_err(fault)?;
        }
        if let Some(last) = self.segments.last() {
            reserve::refill(&last.file, 0);
        }
        Ok(voters)
    }

    /// The offset of a start that another replica's snapshot lists below `end`, and that this log lacks. `None` also if either is
    /// unreadable: the installation rejects that snapshot, or repairs this log.
    pub(super) fn foreign_start(&self, id: SnapshotId, bytes: &[u8], end: Offset) -> Option<Offset> {
        let (other, _) = snapshot::decode(id, &self.snapshot_path(id), bytes).ok()?;
        let start = QuorumStart::all_in(&other.records).find(|start| start.offset < end)?;
        let own = match start.offset < self.start() {
            true => self.load_snapshot().ok()??.records,
            false => {
                let batches = self.read(start.offset, self.end(), 1).ok()?;
                batches.into_iter().next()?.records
            }
        };
        let is_known = QuorumStart::all_in(&own).any(|own| own == start);
        (!is_known).then_some(start.offset)
    }

    pub(super) fn snapshot_path(&self, id: SnapshotId) -> PathBuf {
        self.dir.join(snapshot::file_name(id))
    }

    /// A part of a snapshot file, and the size of the whole file.
    pub(super) fn read_snapshot(
        &self,
        id: SnapshotId,
        position: u64,
        max_bytes: usize,
    ) -> io::Result<(u64, Vec<u8>)> {
        let file = File::open(&self.snapshot_path(id), reactor::OpenMode::Read)?;
        let size = file.len()?;
        let left = size.checked_sub(position).ok_or(io::ErrorKind::InvalidInput)?;
        let mut bytes = vec![0; usize::try_from(left).unwrap_or(usize::MAX).min(max_bytes)];
        file.read_exact_at(&mut bytes, position)?;
        Ok((size, bytes))
    }

    pub(super) fn load_snapshot(&self) -> Result<Option<crate::store::Snapshot>, OpenError> {
        let loaded = self
            .snapshot
            .map(|id| recover::load_snapshot(&self.dir, id))
            .transpose()?;
        Ok(loaded.map(|(snapshot, _)| snapshot))
    }
}

/// Why another replica's snapshot was not installed.
pub(super) enum InstallError {
    Unusable(OpenError),
    NoSpace,
    Fault(LogFault),
}

/// Encodes the file that names the founders. It is Kafka's: an empty snapshot with the voters and their
/// directories, as `kafka-storage format --initial-controllers` writes it. Keeps the features and credentials
/// that Kafka's tool has stored in it; the first controller appends them to the log.
pub fn encode_founders(dir: &Path, voters: &VoterSet) -> Result<(PathBuf, Vec<u8>), AppendError> {
    let id = SnapshotId::default();
    let path = dir.join(snapshot::file_name(id));
    let formatted = match disk::exists(&path) {
        true => {
            recover::load_snapshot(dir, id)
                .map_err(|error| LogFault::new("read", &path, &io::Error::other(error)))?
                .0
                .records
        }
        false => Vec::new(),
    };
    let bytes = encode_snapshot(id, Some(voters), &formatted)?;
    Ok((path, bytes))
}

pub(super) fn encode_snapshot(
    id: SnapshotId,
    voters: Option<&VoterSet>,
    records: &[crate::record::Record],
) -> Result<Vec<u8>, AppendError> {
    snapshot::encode(
        id,
        types::Timestamp(reactor::wall_ms()),
        &encode::quorum(voters),
        records,
    )
}
