//! KRaft: the quorum that keeps the metadata log if the brokers use no external store (KIP-595, KIP-630,
//! KIP-853, KIP-996). It is Raft, except that followers pull the log by Fetch.
//!
//! [`Core`] holds the rules of one replica, without input or output. [`Core::step`] takes the time and an
//! event, and returns actions. The contract with the host:
//!
//! - **Order.** The host executes the actions of a list in order, and the lists in the order of their steps.
//! - **Persist first.** The host writes [`Action::Persist`] to disk before it starts the actions after it. If
//!   the write fails, the host drops the whole list and restores the core's state from before the step: no
//!   other replica has seen a difference.
//! - **Durability is reported, not assumed.** [`Event::Written`] follows the sync. Until then a write does
//!   not count.
//! - **A failed write is final.** The process restarts, and reads what is on the disk.
//! - **Messages are unreliable.** They may be lost, duplicated, delayed or reordered.
//! - **Time may stop or jump forward**, but never goes back. Progress depends on clocks, safety does not.
//!
//! Invariants, which the simulation in `sim` checks after every step: each epoch has at most one leader. Two
//! logs that have the same (offset, epoch) are equal up to there. A committed record is in the log of every
//! later leader. Records below the high watermark are the same on every replica.

mod addresses;
mod admin;
mod core;
mod describe;
mod election;
mod entry;
mod event;
mod follower;
mod founding;
mod history;
mod leader;
mod log_view;
mod membership;
mod message;
pub mod planted;
mod replica;
mod returned_voter;
mod role;
mod timers;
mod voters;

pub use self::core::{Core, CoreConfig, ElectionState, StartingLog};
pub use admin::{AddVoter, ChangeError, RemoveVoter, UpdateVoter, VoterChange};
pub use describe::{Description, ReplicaState};
pub use entry::{Body, ControlRecord, Entry};
pub use event::{Action, Event, NoAnswer, RequestId};
pub use history::Seen;
pub(crate) use history::{REBUILD_EPOCH_GAP, REMEDY, refusal};
pub use leader::ProposeError;
pub use log_view::LogView;
pub(crate) use membership::dynamic_voters;
pub use message::{
    BeginQuorumEpoch, EndQuorumEpoch, FetchOutcome, FetchRequest, FetchResponse, FetchSnapshotRequest,
    FetchSnapshotResponse, Holding, LeaderView, PlainResponse, Refusal, Request, Response, SnapshotPart,
    VoteRequest, VoteResponse,
};
pub use replica::ReplicaKey;
pub use timers::Timers;
pub use voters::{Voter, VoterSet, VotersTextError};

#[cfg(test)]
mod sim;
