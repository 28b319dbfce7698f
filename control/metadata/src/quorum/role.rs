//! The current role of a replica.
//!
//! ```text
//!               silence              majority would vote        majority voted
//! Unattached ------------> Prospective -------------> Candidate -------------> Leader
//!     ^  ^ \                  |   ^                       |                      |
//!     |  |  \ leader known    |   | silence, suspicion    | no majority          | majority silent, asked to
//!     |  |   `------------> Follower                      |                      v
//!     |  `------------------------------------------------'                   Resigned
//!     `---------------------------------------------------------------------------'
//! ```
//! A higher epoch turns each of them into Unattached or Follower. Observers are always Unattached or
//! Followers.

use std::collections::BTreeSet;

use reactor::Instant;

use super::leader::Leading;
use crate::store::SnapshotId;
use types::{BrokerId, Offset};

#[derive(Clone, Debug)]
pub(super) enum Role {
    /// No leader of this epoch is known.
    Unattached {
        /// When a voter becomes prospective.
        deadline: Instant,
        /// When this replica next asks some voter for the leader.
        discover: Instant,
    },
    Follower(Following),
    /// Asks whether it would get votes (KIP-996).
    Prospective(Campaign),
    Candidate(Campaign),
    Leader(Box<Leading>),
    /// Led this epoch, and has resigned.
    Resigned {
        deadline: Instant,
    },
}

#[derive(Clone, Debug)]
pub(super) struct Following {
    /// When a voter stops trusting the leader.
    pub(super) deadline: Instant,
    /// Time of the leader's last answer.
    pub(super) heard: Option<Instant>,
    /// The leader's high watermark, from its last answer that accepted this log.
    pub(super) leader_high_watermark: Option<Offset>,
    /// The leader's process is reported dead.
    pub(super) suspected: bool,
    pub(super) fetching: Fetching,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Fetching {
    /// The next Fetch is due at this time.
    Due(Instant),
    /// A Fetch was sent at this time and is not answered yet.
    Asked(Instant),
    /// The fetched records are being written to disk.
    Writing(u64),
    /// A snapshot arrives in parts. The next part is due, or was requested, at this time.
    SnapshotDue(SnapshotId, u64, Instant),
    SnapshotAsked(SnapshotId, u64, Instant),
}

#[derive(Clone, Debug)]
pub(super) struct Campaign {
    pub(super) deadline: Instant,
    pub(super) granted: BTreeSet<BrokerId>,
    pub(super) refused: BTreeSet<BrokerId>,
}
