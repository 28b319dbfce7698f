//! Errors of the metadata log, one enum per operation.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use engine::batch::BatchError;
use thiserror::Error;
use types::{BrokerId, ControllerEpoch, Offset};
use uuid::Uuid;

use super::kv::StoreError;
use super::shared::ValueError;
use crate::record::DecodeError;
use config::Endpoint;

/// A write to the store failed, and nobody knows how much of it is durable. After a failed sync the kernel
/// forgets the error. So the log accepts no further writes, and the process must restart to read what is on
/// disk.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{operation} of {} failed: {cause}", .path.display())]
pub struct LogFault {
    pub operation: &'static str,
    pub path: Arc<Path>,
    pub cause: Arc<str>,
}

impl LogFault {
    pub(super) fn new(operation: &'static str, path: &Path, cause: &io::Error) -> Self {
        LogFault {
            operation,
            path: path.into(),
            cause: cause.to_string().into(),
        }
    }
}

/// Why bytes are not a valid batch of the metadata log or of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum DecodeBatchError {
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error("record {offset}: {what}")]
    Record { offset: Offset, what: DecodeError },
    #[error("record {offset} has no value")]
    NoValue { offset: Offset },
    #[error("control record {offset}: {what}")]
    Control { offset: Offset, what: DecodeError },
    #[error(
        "control record {offset} has type {kind}, which is invalid in this log or newer than this version"
    )]
    UnknownControl { offset: Offset, kind: i16 },
    #[error("batch {base} has {count} records, but ends at {last}")]
    Offsets {
        base: Offset,
        last: Offset,
        count: usize,
    },
    #[error("entry {base} has layout {layout:?}, which this version does not support")]
    Entry { base: Offset, layout: Option<u8> },
    #[error("entry {base} contains a batch that begins at {found}, or more than one batch")]
    EntryOffset { base: Offset, found: Offset },
}

#[derive(Debug, Error)]
pub enum OpenError {
    #[error("{operation} of {}: {source}", .path.display())]
    Io {
        operation: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error("{} is damaged at byte {position}: {what}", .path.display())]
    Damaged {
        path: PathBuf,
        position: u64,
        what: DecodeBatchError,
    },
    #[error("{} is damaged at byte {position} ({what}), and whole batches follow at byte {next}: not a torn tail",
        .path.display())]
    DamagedWithin {
        path: PathBuf,
        position: u64,
        what: DecodeBatchError,
        next: u64,
    },
    /// The batch cannot be decoded, but its CRC is correct, so a newer version wrote these bytes. They are
    /// not truncated.
    #[error("{} at byte {position}: {what}", .path.display())]
    Unreadable {
        path: PathBuf,
        position: u64,
        what: DecodeBatchError,
    },
    /// Written by a later version, perhaps with unknown content. It is neither read nor overwritten.
    #[error("{}: version {found}, expected at most {expected}", .path.display())]
    Version {
        path: PathBuf,
        expected: i16,
        found: i16,
    },
    #[error("{} has offset {found}, expected {expected}", .path.display())]
    Offset {
        path: PathBuf,
        expected: Offset,
        found: Offset,
    },
    #[error("{} has controller epoch {found} after {last}", .path.display())]
    Epoch {
        path: PathBuf,
        last: ControllerEpoch,
        found: ControllerEpoch,
    },
    #[error("snapshot {} has no {what}", .path.display())]
    Snapshot { path: PathBuf, what: &'static str },
    #[error(
        "the metadata log begins at {log_start}, its snapshot ends at {snapshot_end}: records between are missing"
    )]
    Gap { log_start: Offset, snapshot_end: Offset },
    #[error(
        "the metadata log ends at {found}, but this broker has created partitions up to offset {created}: the log is an older copy, or \
         has lost its end. Put the newer log back. To start without those partitions, remove {notes}; their folders are then renamed to \
         *-stray"
    )]
    OlderCopy {
        found: Offset,
        created: Offset,
        /// The paths of the files that name a later offset.
        notes: String,
    },
    #[error(
        "{damage}. If other voters run, they have the same metadata: move all files out of the folder {} and keep them, and start \
         this broker. The others then give voter {id} its vote back, and its partitions stay",
        .dir.display()
    )]
    DamagedVoter {
        damage: Box<OpenError>,
        id: BrokerId,
        dir: PathBuf,
    },
    #[error("the store's key {key}: {what}")]
    Value { key: String, what: ValueError },
    #[error("{}: {what}", .path.display())]
    File { path: PathBuf, what: ValueError },
    #[error(
        "the store belongs to cluster {found}, this broker's data to cluster {own}: point ringlog.store or ringlog.store.prefix elsewhere"
    )]
    OtherCluster { own: String, found: String },
    #[error(
        "the store has {key}, but no ringlog cluster id: the keys may belong to another program. Choose \
         another ringlog.store.prefix"
    )]
    ForeignKeys { key: String },
    #[error(
        "broker {id} is registered already, by the process at {endpoint} (incarnation {incarnation_id}) \
         with other log directories: every broker needs its own node.id"
    )]
    DuplicateBroker {
        id: BrokerId,
        incarnation_id: Uuid,
        endpoint: Endpoint,
    },
    #[error(
        "the store's metadata log ends at {found}, but this broker has seen it reach {own}: the store was \
         restored from a backup, or lost acknowledged records. Continuing would lose the changes in \
         between. See \"Restore a lost store\" in docs/operate/disaster-recovery.md"
    )]
    WentBack { own: Offset, found: Offset },
    #[error(
        "the store's metadata log is not the one that this broker followed up to {own}: the store was \
         created again, or has another history. See \"Restore a lost store\" in docs/operate/disaster-recovery.md"
    )]
    OtherLog { own: Offset },
    #[error(
        "the metadata of this data directory is in another store ({recorded}), but {configured} is configured"
    )]
    OtherStore {
        recorded: String,
        configured: &'static str,
    },
    /// The store answers, but rejects our requests.
    #[error("{0}")]
    Store(StoreError),
    #[error(
        "the store has another log of this cluster, which brokers may use: choose another store, or another ringlog.store.prefix"
    )]
    InUse,
    #[error(
        "the store does not hold the metadata of this move: it was emptied, or it is not the store that the move has written to"
    )]
    NotImported,
    #[error(
        "{0} leads to another store than the first broker has reached: every address must lead every broker to the same cluster of \
         servers"
    )]
    NotSameStore(String),
    #[error("at {at}, {error}")]
    Server { at: Endpoint, error: StoreError },
    #[error("the first snapshot of the next store: {0}")]
    FirstSnapshot(AppendError),
    #[error("the store's snapshot {name} is incomplete: {what}")]
    SnapshotChunks { name: String, what: String },
}

impl OpenError {
    /// Adds the remedy if this is damage in the files of a quorum's member, which are in `dir`.
    pub(super) fn of_voter(self, id: BrokerId, dir: &Path) -> OpenError {
        let is_damage = match &self {
            OpenError::Io { source, .. } => source.kind() == io::ErrorKind::InvalidData,
            OpenError::Damaged { .. }
            | OpenError::DamagedWithin { .. }
            | OpenError::Offset { .. }
            | OpenError::Epoch { .. }
            | OpenError::Snapshot { .. }
            | OpenError::Gap { .. } => true,
            _ => false,
        };
        match is_damage {
            true => OpenError::DamagedVoter {
                damage: Box::new(self),
                id,
                dir: dir.to_owned(),
            },
            false => self,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum AppendError {
    /// Another controller has taken over.
    #[error("controller epoch {own} is over, {current} has begun")]
    Fenced {
        own: ControllerEpoch,
        current: ControllerEpoch,
    },
    #[error("a batch of {bytes} bytes, the limit is {max}")]
    TooLarge { bytes: usize, max: usize },
    #[error("an empty batch")]
    Empty,
    /// The disk is full; nothing was written.
    #[error("no space for {bytes} bytes of metadata on the disk")]
    NoSpace { bytes: usize },
    #[error("the metadata log has reached the last controller epoch")]
    EpochsExhausted,
    /// The store rejects our writes at the moment: it is full, or we have no permission. Nothing was written.
    #[error("{0}")]
    Denied(String),
    #[error(transparent)]
    Fault(#[from] LogFault),
}

#[derive(Debug, Error)]
pub enum ReadError {
    /// Records from this offset on are only in the snapshot.
    #[error("offset {from} is before the start of the log, {log_start}")]
    BehindLog { from: Offset, log_start: Offset },
    /// The store does not answer at the moment.
    #[error("the store is not available: {reason}")]
    Unavailable { reason: String },
    #[error("offset {from} is past the log's end {end}")]
    PastEnd { from: Offset, end: Offset },
    #[error("offset {offset} is missing within the log")]
    Missing { offset: Offset },
    #[error("{operation} of {}: {source}", .path.display())]
    Io {
        operation: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error("{} is damaged near offset {offset}: {what}", .path.display())]
    Damaged {
        path: PathBuf,
        offset: Offset,
        what: DecodeBatchError,
    },
}

/// The snapshot was not written. The log stays complete, only longer.
#[derive(Debug, Error)]
pub enum SnapshotError {
    #[error("snapshot of {offset}, but the log ends at {end}")]
    PastEnd { offset: Offset, end: Offset },
    #[error("{operation} of {}: {source}", .path.display())]
    Io {
        operation: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error(transparent)]
    Encode(#[from] AppendError),
    #[error("the store rejected it: {0}")]
    Store(String),
}
