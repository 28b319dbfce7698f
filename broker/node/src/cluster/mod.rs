//! The broker as a member of its cluster: its store, its connections to other brokers, and the channels between
//! control threads.

pub mod connection_pool;
pub mod connector;
pub mod control_channel;
pub mod follower_contacts;
mod identities;
pub mod member_names;
pub mod quorum_wire;
pub mod reachability;
pub mod store;
pub mod transition;
