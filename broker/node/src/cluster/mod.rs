//! Connections to the other brokers of the cluster, and what this broker learns from them.

pub mod connection_pool;
pub mod connector;
pub mod follower_contacts;
mod identities;
pub mod member_names;
pub mod reachability;
pub mod tls;
pub mod transition;
