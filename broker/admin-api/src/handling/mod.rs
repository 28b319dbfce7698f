//! Steps that administrative handlers share, and the answers to the questions of ringlog's own tools.

pub mod activity;
pub mod altered;
pub mod balance;
pub mod broker_loggers;
pub mod by_topic;
pub mod changed_acls;
pub mod changed_listeners;
pub mod client_list;
pub mod config_permission;
pub mod cordon;
mod damage;
pub mod deleted_topics;
mod disk_usage;
mod exclusive;
pub mod group_explanation;
mod hidden_topics;
mod lag;
mod metadata_log;
pub mod mirror;
pub mod quorum;
mod service_access;
mod setup;
mod stalls;
pub mod stop_check;
pub mod store;
pub mod tiers;
pub mod token_requests;
