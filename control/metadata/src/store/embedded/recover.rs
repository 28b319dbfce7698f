//! Recovery of the log directory at a start.
//!
//! | found | action | why no acknowledged record is lost |
//! |---|---|---|
//! | `*.checkpoint.tmp` | removed | a snapshot counts only under its final name; the log that it covers still exists |
//! | `*.log.tmp` | removed | a log file gets records only under its final name |
//! | older snapshots beside a newer one | removed | the newer one contains everything |
//! | log files completely below the snapshot | removed | the snapshot contains their result |
//! | damage at the end of the last log file | truncated | batches are written one at a time and acknowledged after their sync; nothing follows, so this one was never acknowledged |
//! | damage followed by a whole batch of a later offset | start fails | the later batch was written after the damaged one was acknowledged |
//! | damage in an earlier log file or in the snapshot | start fails | all of it had been acknowledged |
//! | a batch with a correct CRC that does not decode | start fails | not damage: a newer version wrote it, and may have acknowledged it |
//! | a gap between snapshot and log, or between log files | start fails | a file was removed |

use std::io;
use std::path::{Path, PathBuf};

use engine::batch::Batch;
use reactor::{File, OpenMode, disk};
use types::{ControllerEpoch, Offset};

use super::reserve;
use super::segment::{self, Segment};
use super::snapshot;
use crate::record::Record;
use crate::store::batch::{Control, LogBatch};
use crate::store::error::{DecodeBatchError, OpenError};
use crate::store::meta_log::{Snapshot, SnapshotId};
use crate::store::quorum::Quorum;

const BOOTSTRAP: &str = "bootstrap.checkpoint";

/// The state of a log directory. Invariant: `segments` ascends without gaps and, once repaired, is not empty.
pub(in crate::store) struct Recovered {
    pub(in crate::store) segments: Vec<Segment>,
    pub(in crate::store) snapshot: Option<SnapshotId>,
    pub(in crate::store) epoch: ControllerEpoch,
    pub(in crate::store) quorum: Quorum,
    /// The quorum according to the snapshot.
    pub(in crate::store) snapshot_quorum: Quorum,
    /// First offset of each epoch in the log files.
    pub(in crate::store) epochs: Vec<(ControllerEpoch, Offset)>,
    /// The encoded control records that name voters, by the offset of their batch.
    pub(in crate::store) voters: Vec<(Offset, Box<[u8]>)>,
}

/// How to treat a gap between the log and its snapshot.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(in crate::store) enum Before {
    /// A file was removed: an error.
    Missing,
    /// The snapshot came from another replica, and a crash prevented it from replacing the log. Happens only
    /// in a quorum.
    Superseded,
}

/// State collected while walking over the batches.
struct LogSummary {
    epoch: ControllerEpoch,
    quorum: Quorum,
    epochs: Vec<(ControllerEpoch, Offset)>,
    voters: Vec<(Offset, Box<[u8]>)>,
}

/// Changes to the files that are needed before the first append. Until then the files stay as they were
/// found, in case this broker may not serve the cluster.
#[must_use]
pub(in crate::store) struct Repairs {
    dir: PathBuf,
    /// Length to which the last log file is truncated, if a crash left more.
    cut: Option<u64>,
    /// There is no log file yet; create one that begins at this offset.
    begin: Option<Offset>,
    superfluous: Vec<PathBuf>,
}

impl Repairs {
    pub(in crate::store) fn carry_out(self, segments: &mut Vec<Segment>) -> Result<(), OpenError> {
        let dir = &self.dir;
        disk::create_dir_all(dir).map_err(io("creation", dir))?;
        super::secrecy::restrict_directory(dir);
        if let Some(parent) = dir.parent() {
            disk::sync_dir(parent).map_err(io("sync", parent))?;
        }
        if let Some((position, last)) = self.cut.zip(segments.last()) {
            let cut = reserve::truncate(&last.file, position);
            cut.and_then(|()| last.file.sync_data_blocking())
                .map_err(io("truncation", &last.path))?;
        }
        for path in &self.superfluous {
            disk::remove_file(path).map_err(io("removal", path))?;
        }
        // Last, because it may get the name of a removed file.
        if let Some(offset) = self.begin {
            segments.push(Segment::create(dir, offset).map_err(io("creation", dir))?);
            disk::sync_dir(dir).map_err(io("sync", dir))?;
        }
        // A log that was copied, or written by Kafka, has no reserve yet.
        if let Some(last) = segments.last() {
            reserve::refill(&last.file, last.size_bytes);
        }
        Ok(())
    }
}

fn io(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> OpenError + use<> {
    let path = path.to_owned();
    move |source| OpenError::Io {
        operation,
        path,
        source,
    }
}

/// Reads the log and repairs it at once.
pub(in crate::store) fn recover(dir: &Path, before: Before) -> Result<Recovered, OpenError> {
    let (mut recovered, repairs) = find(dir, before)?;
    repairs.carry_out(&mut recovered.segments)?;
    Ok(recovered)
}

/// Reads the log without changing it. If there are no log files, `segments` stays empty until the repair.
pub(in crate::store) fn find(dir: &Path, before: Before) -> Result<(Recovered, Repairs), OpenError> {
    let files = match disk::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        files => files.map_err(io("listing", dir))?,
    };
    let files: Vec<_> = files.iter().filter(|entry| !entry.is_dir).collect();
    let snapshot = files
        .iter()
        .filter_map(|entry| snapshot::parse_file_name(&entry.name))
        .max();
    let mut superfluous: Vec<PathBuf> = files
        .iter()
        .filter(|entry| {
            snapshot::is_unfinished(&entry.name)
                || segment::is_unfinished(&entry.name)
                || snapshot::parse_file_name(&entry.name).is_some_and(|id| Some(id) < snapshot)
        })
        .map(|entry| dir.join(&entry.name))
        .collect();
    // Read the snapshot now, so that a damaged one stops the start before anything is removed or written.
    let snapshot_quorum = match snapshot {
        Some(id) => load_snapshot(dir, id)?.1,
        None => Quorum::default(),
    };
    let snapshot_end = snapshot.map_or(Offset::ZERO, |id| id.end_offset);
    let mut bases: Vec<Offset> = files
        .iter()
        .filter_map(|entry| segment::parse_file_name(&entry.name))
        .collect();
    bases.sort();
    // The first log file needed is the last one that begins at or below the snapshot's end.
    let needed = bases
        .partition_point(|base| *base <= snapshot_end)
        .saturating_sub(1);
    superfluous.extend(
        bases
            .drain(..needed)
            .map(|base| dir.join(segment::file_name(base))),
    );
    let mut summary = LogSummary {
        epoch: ControllerEpoch(0),
        quorum: snapshot_quorum.clone(),
        epochs: Vec::new(),
        voters: Vec::new(),
    };
    let mut segments: Vec<Segment> = Vec::with_capacity(bases.len());
    let mut cut = None;
    for (index, base) in bases.iter().enumerate() {
        let expected = segments.last().map_or(snapshot_end, |last| last.end_offset);
        let path = dir.join(segment::file_name(*base));
        let fits = if index == 0 {
            *base <= expected
        } else {
            *base == expected
        };
        if !fits {
            return Err(OpenError::Gap {
                log_start: *base,
                snapshot_end: expected,
            });
        }
        let is_last = index + 1 == bases.len();
        let (segment, has_torn_tail) = recover_segment(path, *base, is_last, &mut summary)?;
        cut = has_torn_tail.then_some(segment.size_bytes);
        segments.push(segment);
    }
    if before == Before::Superseded
        && let Some(id) = snapshot
        && !leads_up_to(&segments, &summary, id)
    {
        // in descending order, so that a crash leaves a log without gaps
        let removed = std::mem::take(&mut segments).into_iter().rev();
        superfluous.splice(..0, removed.map(|segment| segment.path));
        cut = None;
        summary.epochs.clear();
        summary.voters.clear();
        summary.quorum = snapshot_quorum.clone();
        summary.epoch = id.epoch;
    }
    if let Some(last) = segments.last()
        && last.end_offset < snapshot_end
    {
        return Err(OpenError::Gap {
            log_start: last.end_offset,
            snapshot_end,
        });
    }
    let repairs = Repairs {
        dir: dir.to_owned(),
        cut,
        begin: segments.is_empty().then_some(snapshot_end),
        superfluous,
    };
    let recovered = Recovered {
        segments,
        snapshot,
        epoch: snapshot.map_or(summary.epoch, |id| summary.epoch.max(id.epoch)),
        quorum: summary.quorum,
        snapshot_quorum,
        epochs: summary.epochs,
        voters: summary.voters,
    };
    Ok((recovered, repairs))
}

/// Whether the log contains the snapshot's last record, or begins right after it.
fn leads_up_to(segments: &[Segment], summary: &LogSummary, id: SnapshotId) -> bool {
    let Some((first, last)) = segments.first().zip(segments.last()) else {
        return true;
    };
    if first.base_offset == id.end_offset {
        return true;
    }
    let count = summary
        .epochs
        .partition_point(|(_, start)| *start < id.end_offset);
    let epoch = count.checked_sub(1).and_then(|index| summary.epochs.get(index));
    last.end_offset >= id.end_offset && epoch.is_some_and(|(epoch, _)| *epoch == id.epoch)
}

pub(in crate::store) fn load_snapshot(dir: &Path, id: SnapshotId) -> Result<(Snapshot, Quorum), OpenError> {
    let path = dir.join(snapshot::file_name(id));
    let bytes = disk::read(&path).map_err(|source| OpenError::Io {
        operation: "read",
        path: path.clone(),
        source,
    })?;
    snapshot::decode(id, &path, &bytes)
}

/// The records from `kafka-storage format`, such as features and credentials. Since Kafka 4.4 they are in an
/// empty snapshot beside the log, before that in `bootstrap.checkpoint` in the data directory. No replica's
/// log has them, so the first controller appends them.
pub(in crate::store) fn load_bootstrap(dir: &Path) -> Result<Option<Vec<Record>>, OpenError> {
    let founding = SnapshotId::default();
    if disk::exists(&dir.join(snapshot::file_name(founding))) {
        let records = load_snapshot(dir, founding)?.0.records;
        if !records.is_empty() {
            return Ok(Some(records));
        }
    }
    let path = dir.with_file_name(BOOTSTRAP);
    let bytes = match disk::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => {
            return Err(OpenError::Io {
                operation: "read",
                path,
                source,
            });
        }
    };
    Ok(Some(snapshot::decode(founding, &path, &bytes)?.0.records))
}

/// Walks over a log file and checks every batch. Also returns whether a crash left a partial batch at the
/// end.
fn recover_segment(
    path: PathBuf,
    base_offset: Offset,
    is_last: bool,
    summary: &mut LogSummary,
) -> Result<(Segment, bool), OpenError> {
    let file = File::open(&path, OpenMode::ReadWrite).map_err(io("open", &path))?;
    let bytes = disk::read(&path).map_err(io("read", &path))?;
    let mut segment = Segment::new(path.clone(), file, base_offset);
    let mut rest = &bytes[..];
    while !rest.is_empty() {
        let (batch, controls, behind) = match whole_batch(rest) {
            Ok(whole) => whole,
            Err(what) if is_as_written(rest) => {
                return Err(OpenError::Unreadable {
                    path,
                    position: segment.size_bytes,
                    what,
                });
            }
            Err(what) if is_last => {
                check_tail(&segment, rest, what)?;
                return Ok((segment, true));
            }
            Err(what) => {
                return Err(OpenError::Damaged {
                    path,
                    position: segment.size_bytes,
                    what,
                });
            }
        };
        if batch.base_offset != segment.end_offset {
            return Err(OpenError::Offset {
                path,
                expected: segment.end_offset,
                found: batch.base_offset,
            });
        }
        if batch.epoch < summary.epoch {
            return Err(OpenError::Epoch {
                path,
                last: summary.epoch,
                found: batch.epoch,
            });
        }
        summary.note(&batch, &controls);
        segment.appended(batch.last_offset.next(), (rest.len() - behind.len()) as u64);
        rest = behind;
    }
    Ok((segment, false))
}

impl LogSummary {
    fn note(&mut self, batch: &LogBatch, controls: &[Control]) {
        if self.epochs.last().is_none_or(|(epoch, _)| *epoch != batch.epoch) {
            self.epochs.push((batch.epoch, batch.base_offset));
        }
        self.epoch = batch.epoch;
        for control in controls {
            self.quorum.replay(control);
            if let Control::KraftVoters(value) = control {
                self.voters.push((batch.base_offset, value.clone()));
            }
        }
    }
}

/// Whether `bytes` begin with a batch with a correct CRC.
fn is_as_written(bytes: &[u8]) -> bool {
    Batch::split_first(bytes).is_ok_and(|(batch, _)| batch.verify_crc().is_ok())
}

fn whole_batch(bytes: &[u8]) -> Result<(LogBatch, Vec<Control>, &[u8]), DecodeBatchError> {
    let (batch, behind) = Batch::split_first(bytes)?;
    let (batch, controls) = LogBatch::decode_with_controls(&batch)?;
    Ok((batch, controls, behind))
}

/// Checks whether the tail may be truncated.
fn check_tail(segment: &Segment, tail: &[u8], what: DecodeBatchError) -> Result<(), OpenError> {
    let position = segment.size_bytes;
    if let Some(next) = find_whole_batch(tail, segment.end_offset) {
        return Err(OpenError::DamagedWithin {
            path: segment.path.clone(),
            position,
            what,
            next: position + next as u64,
        });
    }
    tracing::warn!(
        path = %segment.path.display(),
        position,
        bytes = tail.len(),
        offset = segment.end_offset.0,
        %what,
        "truncating the batch that a crash left incomplete; it was never acknowledged"
    );
    Ok(())
}

/// Finds a whole batch with an offset after `after`, behind the start of `bytes`. Tests every position, the
/// cheap conditions first, because the damage may be at the very beginning.
fn find_whole_batch(bytes: &[u8], after: Offset) -> Option<usize> {
    (1..bytes.len()).find(|start| {
        let Some(candidate) = bytes.get(*start..) else {
            return false;
        };
        Batch::split_first(candidate)
            .is_ok_and(|(batch, _)| batch.base_offset() > after && batch.verify_crc().is_ok())
    })
}
