//! Steps that handlers of APIs are made of: finding partitions, converting errors, and what related APIs have in common.

pub mod activity;
pub mod altered;
pub mod auto_create;
pub mod broker_loggers;
pub mod by_partition;
pub mod by_topic;
pub mod changed_acls;
pub mod changed_listeners;
pub mod committed_offsets;
pub mod config_permission;
pub mod control_error;
mod damage;
pub mod group_explanation;
pub mod known_users;
mod lag;
pub mod locate;
mod mirror;
pub mod quorum;
pub mod reachable_brokers;
pub mod read_partitions;
pub mod reply;
pub mod sasl_token;
pub mod share_acknowledgements;
pub mod share_version;
pub mod tiers;
pub mod token_requests;
