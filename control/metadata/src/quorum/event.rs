//! Events that a replica handles, and its actions.

use bytes::Bytes;
use types::{BrokerId, ControllerEpoch, Offset};

use super::admin::{ChangeError, VoterChange};
use super::core::ElectionState;
use super::entry::Entry;
use super::message::{LeaderView, Request, Response};
use super::voters::VoterSet;
use crate::store::SnapshotId;

/// Identifies a request of another replica; the host uses it to send the answer.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

#[derive(Clone, Debug)]
pub enum Event {
    /// Only time has passed.
    Tick,
    Asked {
        id: RequestId,
        request: Request,
    },
    Answered {
        from: BrokerId,
        /// The request that is answered.
        request: Request,
        response: Response,
    },
    Unanswered {
        to: BrokerId,
        request: Request,
        why: NoAnswer,
    },
    /// The [`Action::Append`] with this number and all before it are durable.
    Written {
        write: u64,
    },
    /// This replica has made a snapshot, and keeps the log from `log_start` on.
    SnapshotWritten {
        id: SnapshotId,
        log_start: Offset,
    },
    /// The log was replaced by the snapshot. `voters` is `None` if the snapshot names none.
    SnapshotInstalled {
        id: SnapshotId,
        voters: Option<VoterSet>,
    },
    /// The fetched snapshot cannot be used.
    SnapshotUnusable {
        id: SnapshotId,
    },
    /// The process that led this epoch is known to be dead.
    Suspect(ControllerEpoch),
    /// Stop leading this epoch.
    Resign(ControllerEpoch),
    /// Like [`Event::Resign`], and this voter campaigns first.
    ResignFor(ControllerEpoch, BrokerId),
    Change {
        id: RequestId,
        change: VoterChange,
    },
}

/// Why a request has no answer.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum NoAnswer {
    /// Nothing listens on the port: the process is gone.
    Refused,
    /// Any other failure; the request may have arrived.
    Lost,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Store these voters as the founders of the new log. First of its list, and on disk before the following
    /// [`Action::Persist`].
    Found(VoterSet),
    /// First of its list, except after [`Action::Found`].
    Persist(ElectionState),
    Append {
        write: u64,
        entries: Vec<Entry>,
    },
    /// Copy the log's files to other names, before the [`Action::Truncate`] or [`Action::InstallSnapshot`] that follows.
    KeepLog,
    /// Truncate the log to this offset.
    Truncate {
        end_offset: Offset,
    },
    Ask {
        to: BrokerId,
        request: Request,
    },
    Answer {
        id: RequestId,
        response: Response,
    },
    /// Answer a Fetch with batches from `from` on: as many as are convenient, but none at or past `end`.
    /// Without any batch if the two are equal.
    AnswerRecords {
        id: RequestId,
        view: LeaderView,
        high_watermark: Offset,
        from: Offset,
        end: Offset,
    },
    /// Answer a FetchSnapshot with a part of this snapshot.
    AnswerSnapshot {
        id: RequestId,
        view: LeaderView,
        snapshot: SnapshotId,
        position: u64,
    },
    /// Store this part. The part at position 0 starts a new file.
    StoreSnapshot {
        id: SnapshotId,
        position: u64,
        bytes: Bytes,
    },
    /// Replace the log by this snapshot, which is complete. Then report [`Event::SnapshotInstalled`].
    InstallSnapshot {
        id: SnapshotId,
    },
    AnswerChange {
        id: RequestId,
        result: Result<(), ChangeError>,
    },
    /// An invariant of the quorum is broken, by a lost disk or a bug. The process must stop.
    Fault(String),
}
