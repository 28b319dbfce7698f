//! One file per API, and its row in [`ROWS`] or [`OWN_ROWS`].

mod add_raft_voter;
mod alter_client_quotas;
mod alter_configs;
mod alter_partition_reassignments;
mod alter_replica_log_dirs;
mod alter_user_scram_credentials;
mod create_acls;
mod create_delegation_token;
mod create_partitions;
mod create_topics;
mod delete_acls;
mod delete_records;
mod delete_topics;
mod describe_acls;
mod describe_client_quotas;
mod describe_cluster;
mod describe_configs;
mod describe_delegation_token;
mod describe_log_dirs;
mod describe_producers;
mod describe_quorum;
mod describe_topic_partitions;
mod describe_user_scram_credentials;
mod elect_leaders;
mod expire_delegation_token;
mod incremental_alter_configs;
mod list_config_resources;
mod list_partition_reassignments;
mod registry;
mod remove_raft_voter;
mod renew_delegation_token;
mod service_admin;
mod telemetry;
mod unregister_broker;
mod unregister_controller;
mod update_features;
mod update_raft_voter;

use api::Api;

/// Kafka's APIs.
pub static ROWS: &[&Api] = &[
    &create_topics::API,
    &delete_topics::API,
    &delete_records::API,
    &describe_acls::API,
    &create_acls::API,
    &delete_acls::API,
    &describe_configs::API,
    &alter_configs::API,
    &alter_replica_log_dirs::API,
    &describe_log_dirs::API,
    &create_partitions::API,
    &create_delegation_token::API,
    &renew_delegation_token::API,
    &expire_delegation_token::API,
    &describe_delegation_token::API,
    &elect_leaders::API,
    &incremental_alter_configs::API,
    &alter_partition_reassignments::API,
    &list_partition_reassignments::API,
    &describe_client_quotas::API,
    &alter_client_quotas::API,
    &describe_user_scram_credentials::API,
    &alter_user_scram_credentials::API,
    &describe_quorum::API,
    &update_features::API,
    &describe_cluster::API,
    &describe_producers::API,
    &unregister_broker::API,
    &telemetry::GET_SUBSCRIPTIONS,
    &telemetry::PUSH,
    &list_config_resources::API,
    &describe_topic_partitions::API,
    &add_raft_voter::API,
    &remove_raft_voter::API,
    &update_raft_voter::API,
    &unregister_controller::API,
];

/// ringlog's own APIs. Other clients do not find them in ApiVersions, and they have no metrics.
pub static OWN_ROWS: &[&Api] = &[&registry::REST, &registry::READ, &service_admin::API];
