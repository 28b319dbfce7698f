//! The control thread. It follows the metadata log, publishes images to the shards, and leads the cluster
//! while this member is the controller.
//!
//! ```text
//!  shard 0  ControllerHandle --mailbox--\                  leading:  queue -> decide -> append -> publish -> answer
//!  shard n  ControllerHandle --mailbox---> call_router ---<
//!  other members --control listener-----/                  following: forward to the controller, answer when its
//!                                                                     offset has been published here
//!  metadata log --(read, apply)--> image --publish--> every shard
//! ```
//! An answer comes after the publish. A client that creates a topic therefore finds it on every shard of that
//! broker.
//!
//! Read in this order: `Runner` (following, campaigns), `leader`, `call_router`, `membership`
//! (this broker's registration and heartbeats), `broker_watch` (liveness of all brokers, at the controller),
//! `store_watch` (whether the store answers), `relocation` and `missed_move` (the move to another store), `stop_checks`
//! (whether nodes may stop).
//!
//! Bounds: each shard's mailbox, the queue, the group taken from it, and the calls forwarded to another
//! broker. A full mailbox rejects a call at once ([`CallError::Busy`]).

mod admission;
mod broker_watch;
mod call_router;
mod elections;
mod follower;
mod health;
mod heartbeat_times;
mod last_copy;
mod leader;
mod log_reader;
mod log_writes;
mod membership;
mod metrics;
mod missed_move;
mod orphan;
mod peers;
mod port;
mod pre_vote;
mod predecessor;
mod probe;
mod queue;
mod relocation;
mod remote;
mod replay;
mod runner;
mod session;
mod shared_state;
mod snapshots;
mod start;
mod stop_checks;
mod store_survey;
mod store_watch;
mod wire;

pub use crate::controller::CONTROL_LISTENER;
pub use admission::AdmissionError;
pub use elections::Elections;
pub use health::{DiskHealth, Health, Unreachable};
pub use log_reader::{LogPart, LogReader};
pub use log_writes::{LogWrites, Refusal};
pub use membership::Registration;
pub use metrics::ControlMetrics;
pub use peers::{ControlNetwork, OpenNetwork, Peer, PeerError, Peers};
pub use port::{CallError, ControllerHandle, ControllerPort, ServiceFault};
pub use relocation::NextStore;
pub use remote::{RemoteCalls, RemoteConnection};
pub use runner::Publish;
pub use session::Session;
pub use start::{ControllerService, Registrar, ServiceConfig, StartError, Started, start};

#[cfg(test)]
mod tests;
