//! The rows of the table, one file per section.

use super::property::Section;

mod balance;
mod cleaner;
mod client_metrics;
mod connections;
mod consumer_groups;
#[cfg(test)]
mod facts;
mod group;
mod groups;
mod limits;
mod listeners;
mod log;
mod metadata;
mod metrics;
mod mirror;
mod node;
mod oauthbearer;
mod offsets;
mod quotas;
pub(super) mod reason;
mod registry;
mod replication;
mod retention;
mod ringlog;
mod security;
mod share_groups;
mod streams_groups;
mod synonym;
mod threads;
mod tiered;
mod topic;
mod topics;
mod transactions;
pub(super) mod without_effect;
mod zookeeper;

/// The order in `docs/reference/configuration.md`: settings that operators need first come first.
pub(super) const ALL: &[&Section] = &[
    &node::SECTION,
    &listeners::SECTION,
    &ringlog::SECTION,
    &topics::SECTION,
    &log::SECTION,
    &retention::SECTION,
    &cleaner::SECTION,
    &connections::SECTION,
    &limits::SECTION,
    &offsets::SECTION,
    &groups::SECTION,
    &metadata::SECTION,
    &zookeeper::SECTION,
    &threads::SECTION,
    &replication::SECTION,
    &balance::SECTION,
    &transactions::SECTION,
    &consumer_groups::SECTION,
    &share_groups::SECTION,
    &streams_groups::SECTION,
    &quotas::SECTION,
    &security::SECTION,
    &oauthbearer::SECTION,
    &tiered::SECTION,
    &registry::SECTION,
    &mirror::SECTION,
    &metrics::SECTION,
    &topic::SECTION,
    &group::SECTION,
    &client_metrics::SECTION,
];
