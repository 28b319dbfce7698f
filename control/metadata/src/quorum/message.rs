//! Messages between replicas: the quorum's part of Kafka's requests and responses.

use bytes::Bytes;
use types::{BrokerId, ControllerEpoch, DirectoryId, Offset};
use uuid::Uuid;

use super::entry::Entry;
use super::replica::ReplicaKey;
use crate::store::SnapshotId;
use config::Endpoint;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Vote(VoteRequest),
    BeginQuorumEpoch(BeginQuorumEpoch),
    EndQuorumEpoch(EndQuorumEpoch),
    Fetch(FetchRequest),
    FetchSnapshot(FetchSnapshotRequest),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoteRequest {
    /// The candidate's epoch; with `pre_vote` the epoch that it would leave.
    pub epoch: ControllerEpoch,
    pub candidate: ReplicaKey,
    /// The replica that the candidate believes to ask; `None` from versions that do not send it.
    pub voter: Option<ReplicaKey>,
    pub last_epoch: ControllerEpoch,
    /// End of the candidate's log.
    pub end_offset: Offset,
    /// Only asks whether the receiver would vote for it (KIP-996).
    pub pre_vote: bool,
}

/// Announces a new leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BeginQuorumEpoch {
    pub epoch: ControllerEpoch,
    pub leader: BrokerId,
    pub endpoint: Option<Endpoint>,
    pub voter: Option<ReplicaKey>,
}

/// Announces that the leader has resigned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndQuorumEpoch {
    pub epoch: ControllerEpoch,
    pub leader: BrokerId,
    /// The replica with the longest log comes first.
    pub successors: Vec<ReplicaKey>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchRequest {
    pub epoch: ControllerEpoch,
    pub replica: ReplicaKey,
    /// The follower has all records below this offset on its disk. A Fetch thereby acknowledges them.
    pub offset: Offset,
    /// Epoch of the record before `offset`.
    pub last_epoch: ControllerEpoch,
    /// CRC of the batch before `offset`. The host adds it until a leader has accepted the log. Voters that were restored from old copies
    /// use offsets and epochs a second time, so only this shows that their records differ.
    pub last_crc: Option<u32>,
    /// The high watermark that the follower knows (KIP-1166). The leader answers at once if its own is
    /// higher.
    pub high_watermark: Offset,
    /// Matches answers to requests; not sent. Otherwise a duplicated Fetch would circulate for ever: each of
    /// its two answers causes another Fetch, which makes the leader answer the one before.
    pub number: u64,
    /// The replica's disk is new, and no log names its directory: it acknowledges nothing as a voter.
    pub is_newcomer: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchSnapshotRequest {
    pub epoch: ControllerEpoch,
    pub replica: ReplicaKey,
    pub id: SnapshotId,
    pub position: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    Vote(VoteResponse),
    BeginQuorumEpoch(PlainResponse),
    EndQuorumEpoch(PlainResponse),
    Fetch(FetchResponse),
    FetchSnapshot(FetchSnapshotResponse),
}

impl Response {
    pub fn view(&self) -> &LeaderView {
        match self {
            Response::Vote(response) => &response.view,
            Response::BeginQuorumEpoch(response) | Response::EndQuorumEpoch(response) => &response.view,
            Response::Fetch(response) => &response.view,
            Response::FetchSnapshot(response) => &response.view,
        }
    }

    pub fn refusal(&self) -> Option<Refusal> {
        match self {
            Response::Vote(response) => response.refusal,
            Response::BeginQuorumEpoch(response) | Response::EndQuorumEpoch(response) => response.refusal,
            Response::Fetch(response) => match response.outcome {
                FetchOutcome::Refused(refusal) => Some(refusal),
                FetchOutcome::Records(_) | FetchOutcome::Diverging { .. } | FetchOutcome::Snapshot(_) => None,
            },
            Response::FetchSnapshot(response) => response.part.as_ref().err().copied(),
        }
    }
}

/// The leader, as far as the sender knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderView {
    pub epoch: ControllerEpoch,
    pub leader: Option<BrokerId>,
    pub endpoint: Option<Endpoint>,
    pub log: Holding,
}

/// The log that the sender has. Only answers to a Fetch tell it to other machines.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum Holding {
    /// Earlier releases do not send it.
    #[default]
    Unknown,
    /// No committed records. Holds the id of the empty directory.
    Nothing(DirectoryId),
    /// A log with the id that its founders gave it, if any.
    Log(Option<Uuid>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoteResponse {
    pub view: LeaderView,
    pub refusal: Option<Refusal>,
    pub granted: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlainResponse {
    pub view: LeaderView,
    pub refusal: Option<Refusal>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchResponse {
    pub view: LeaderView,
    pub high_watermark: Offset,
    pub outcome: FetchOutcome,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchOutcome {
    Records(Vec<Entry>),
    /// The follower's log diverges. The leader's last epoch that is not after the follower's is `epoch`, and
    /// ends at `end_offset`.
    Diverging {
        epoch: ControllerEpoch,
        end_offset: Offset,
    },
    /// The log no longer has the records, but this snapshot does.
    Snapshot(SnapshotId),
    Refused(Refusal),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchSnapshotResponse {
    pub view: LeaderView,
    pub part: Result<SnapshotPart, Refusal>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotPart {
    pub id: SnapshotId,
    /// Size of the whole snapshot.
    pub size_bytes: u64,
    pub position: u64,
    pub bytes: Bytes,
}

/// Why a request was rejected. Each is an error of Kafka's protocol.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    FencedLeaderEpoch,
    UnknownLeaderEpoch,
    NotLeader,
    /// The request is meant for another replica with this id.
    InvalidVoterKey,
    InvalidRequest,
    SnapshotNotFound,
    PositionOutOfRange,
    /// The leader has another batch at the same offset and epoch.
    OtherRecords,
    /// The log could not be read.
    Storage,
}
