//! The metadata log on a quorum of the members: the rules of [`crate::quorum`] with a disk and a network.
//!
//! ```text
//!               ask, answer                 step                     write, sync
//!  network  <----------------->  Host  <------------>  Core      <-----------------  disk task
//!  (root package)                  |                                                (one batch at a time)
//!                                  `---- appends wait here until they are committed, or certainly never will be
//! ```
//! The files are those of the embedded log (`__cluster_metadata-0`: segments and snapshots in Kafka's
//! format), plus `quorum-state`. Readers of the log see only committed records.

mod contacts;
mod disk_space;
mod disk_task;
mod election_state;
mod encode;
mod files;
mod host;
mod identity;
mod local_network;
mod log;
mod network;
mod own_address;
mod pending;
mod seen_file;
mod survivor;
mod voters_record;

pub use contacts::{Leaderless, SilentVoter, told as told_silent};
pub use election_state::{encode as encode_election_state, parse as parse_election_state};
pub use encode::decode as decode_entries;
pub(super) use encode::quorum as quorum_of;
pub use files::{encode_founders, stored_voters};
pub use identity::{Offer, derived_cluster_id};
pub use local_network::{Cut, LocalNetwork};
pub use log::{QuorumConfig, QuorumMetaLog};
pub use network::{ChangeOutcome, QuorumNetwork, QuorumPeers, QuorumServer};
pub use seen_file::SEEN_FILE;
pub(super) use seen_file::SeenFile;
pub use survivor::{Survivor, SurvivorError};
pub(super) use voters_record::decode as decode_voters;

#[cfg(test)]
mod tests;
