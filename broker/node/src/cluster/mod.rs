//! The broker as a member of its cluster: its store, its connections to other brokers, and the channels between
//! control threads.

pub mod connection_pool;
pub mod connector;
pub mod control_channel;
mod identities;
pub mod quorum_wire;
pub mod reachability;
pub mod store;
pub mod transition;
