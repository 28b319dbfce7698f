//! The APIs of the broker: one file per API, and one row per file in [`TABLE`].
//!
//! A row gives the API's key, its versions and its handler. `ApiVersions` is computed from the table, so it
//! never names an API without a handler. The messages of a new API are declared in `wire::messages`.

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;

use net::connection::{Conduct, Order, Wait};
use node::Node;
use node::access::Needs;
use shard::Shard;
use types::{AclOperation, ResourceType};

use crate::request::{Call, Outcome};

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod add_raft_voter;
mod alter_client_quotas;
mod alter_configs;
mod alter_partition_reassignments;
mod alter_replica_log_dirs;
mod alter_user_scram_credentials;
pub mod api_versions;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod create_acls;
mod create_delegation_token;
mod create_partitions;
mod create_topics;
mod delete_acls;
mod delete_groups;
mod delete_records;
mod delete_topics;
mod describe_acls;
mod describe_client_quotas;
mod describe_cluster;
mod describe_configs;
mod describe_delegation_token;
mod describe_groups;
mod describe_log_dirs;
mod describe_producers;
mod describe_quorum;
mod describe_topic_partitions;
mod describe_transactions;
mod describe_user_scram_credentials;
mod elect_leaders;
mod end_txn;
mod expire_delegation_token;
mod fetch;
mod find_coordinator;
mod heartbeat;
mod incremental_alter_configs;
mod init_producer_id;
mod join_group;
mod leave_group;
mod list_config_resources;
mod list_groups;
mod list_offsets;
mod list_partition_reassignments;
mod list_transactions;
mod metadata;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offset_for_leader_epoch;
mod produce;
mod remove_raft_voter;
mod renew_delegation_token;
pub mod sasl_authenticate;
pub mod sasl_handshake;
mod share_acknowledge;
mod share_fetch;
mod share_group_describe;
mod share_group_heartbeat;
mod share_group_offsets;
mod share_group_state;
mod streams_group_describe;
mod streams_group_heartbeat;
mod sync_group;
mod telemetry;
mod txn_offset_commit;
mod unregister_broker;
mod unregister_controller;
mod update_features;
mod update_raft_voter;
mod write_txn_markers;

/// The future of a response. It owns all its data, because the connection polls it beside others.
pub type Answer = Pin<Box<dyn Future<Output = Outcome>>>;

/// Where the metadata log is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keeper {
    Any,
    /// On the brokers: a quorum of them, or a single one.
    Brokers,
    /// On a quorum of the brokers.
    Quorum,
}

/// One row of the table.
#[derive(Debug)]
pub struct Api {
    /// The request's key on the wire.
    pub key: i16,
    /// Kafka's name, also the `api` label of the metrics.
    pub name: &'static str,
    /// The lowest version that ApiVersions names.
    pub min_version: i16,
    /// The highest version that ApiVersions names.
    pub max_version: i16,
    /// The lowest version that gets a response. For lower ones (Produce 0-2) the connection is closed, as in
    /// Kafka.
    pub min_served: i16,
    /// The API is served only if the metadata log is kept there.
    pub log_kept_by: Keeper,
    /// The API is served only if the broker takes the metrics of clients. Clients use it as soon as it is listed.
    pub is_telemetry: bool,
    /// Whether requests run in parallel, and whether they may wait.
    pub conduct: Conduct,
    /// The handler counts the entries of a request while it decodes them: see `Call::parse_counting`.
    pub counts_entries: bool,
    /// Permissions that a client needs, by the type of the resources that the request names.
    pub operations: &'static [(AclOperation, ResourceType)],
    /// A client that may perform this operation on the cluster needs none of the others.
    pub or_on_cluster: Option<AclOperation>,
    pub handler: fn(Rc<Shard>, Call) -> Answer,
}

impl Api {
    /// An API for which all advertised versions are served.
    pub const fn new(
        key: i16,
        name: &'static str,
        versions: (i16, i16),
        handler: fn(Rc<Shard>, Call) -> Answer,
    ) -> Api {
        Api {
            key,
            name,
            min_version: versions.0,
            max_version: versions.1,
            min_served: versions.0,
            log_kept_by: Keeper::Any,
            is_telemetry: false,
            conduct: Conduct {
                order: Order::Alone,
                wait: Wait::Short,
            },
            counts_entries: false,
            operations: &[],
            or_on_cluster: None,
            handler,
        }
    }

    /// An API for the metadata quorum.
    pub const fn of_quorum(
        key: i16,
        name: &'static str,
        versions: (i16, i16),
        handler: fn(Rc<Shard>, Call) -> Answer,
    ) -> Api {
        Api::new(key, name, versions, handler).where_kept_by(Keeper::Quorum)
    }

    /// Restricts the API to brokers whose metadata log is kept by `keeper`.
    pub const fn where_kept_by(mut self, keeper: Keeper) -> Api {
        self.log_kept_by = keeper;
        self
    }

    /// Restricts the API to brokers that take the metrics of clients.
    pub const fn of_telemetry(mut self) -> Api {
        self.is_telemetry = true;
        self
    }

    /// Sets the permissions that clients need.
    pub const fn needs(mut self, operations: &'static [(AclOperation, ResourceType)]) -> Api {
        self.operations = operations;
        self
    }

    /// Sets an operation on the cluster that replaces these permissions.
    pub const fn or_on_cluster(mut self, operation: AclOperation) -> Api {
        self.or_on_cluster = Some(operation);
        self
    }

    /// Lets requests of one connection run in parallel.
    pub const fn pipelined(mut self) -> Api {
        self.conduct.order = Order::Pipelined;
        self
    }

    /// Leaves it to the handler to count the entries of a request. That saves a pass over it.
    pub const fn counting_entries(mut self) -> Api {
        self.counts_entries = true;
        self
    }

    /// Lets requests wait.
    pub const fn waiting(mut self, wait: Wait) -> Api {
        self.conduct.wait = wait;
        self
    }

    /// Whether only other brokers send these requests.
    pub fn is_of_cluster(&self) -> bool {
        let is_of_brokers =
            |(operation, _): &(AclOperation, ResourceType)| *operation == AclOperation::ClusterAction;
        !self.operations.is_empty() && self.operations.iter().all(is_of_brokers)
    }

    /// Whether this broker serves the API, with its configuration and its present store.
    pub fn is_served_by(&self, node: &Node) -> bool {
        if self.is_telemetry && node.config.telemetry_max_bytes.is_none() {
            return false;
        }
        match self.log_kept_by {
            Keeper::Any => true,
            Keeper::Brokers => matches!(node.control.store(), "quorum" | "embedded"),
            Keeper::Quorum => node.control.store() == "quorum",
        }
    }

    pub fn authorization(&self) -> Needs {
        Needs {
            api: self.name,
            operations: self.operations,
            or_on_cluster: self.or_on_cluster,
        }
    }

    pub fn serves(&self, version: i16) -> bool {
        (self.min_served..=self.max_version).contains(&version)
    }
}

/// Every API of this broker, by key.
pub static TABLE: &[&Api] = &[
    &produce::API,
    &fetch::API,
    &list_offsets::API,
    &metadata::API,
    &offset_commit::API,
    &offset_fetch::API,
    &find_coordinator::API,
    &join_group::API,
    &heartbeat::API,
    &leave_group::API,
    &sync_group::API,
    &describe_groups::API,
    &list_groups::API,
    &sasl_handshake::API,
    &api_versions::API,
    &create_topics::API,
    &delete_topics::API,
    &delete_records::API,
    &init_producer_id::API,
    &offset_for_leader_epoch::API,
    &add_partitions_to_txn::API,
    &add_offsets_to_txn::API,
    &end_txn::API,
    &write_txn_markers::API,
    &txn_offset_commit::API,
    &describe_acls::API,
    &create_acls::API,
    &delete_acls::API,
    &describe_configs::API,
    &alter_configs::API,
    &alter_replica_log_dirs::API,
    &describe_log_dirs::API,
    &sasl_authenticate::API,
    &create_partitions::API,
    &create_delegation_token::API,
    &renew_delegation_token::API,
    &expire_delegation_token::API,
    &describe_delegation_token::API,
    &delete_groups::API,
    &elect_leaders::API,
    &incremental_alter_configs::API,
    &alter_partition_reassignments::API,
    &list_partition_reassignments::API,
    &offset_delete::API,
    &describe_client_quotas::API,
    &alter_client_quotas::API,
    &describe_user_scram_credentials::API,
    &alter_user_scram_credentials::API,
    &describe_quorum::API,
    &update_features::API,
    &describe_cluster::API,
    &describe_producers::API,
    &unregister_broker::API,
    &describe_transactions::API,
    &list_transactions::API,
    &consumer_group_heartbeat::API,
    &consumer_group_describe::API,
    &telemetry::GET_SUBSCRIPTIONS,
    &telemetry::PUSH,
    &list_config_resources::API,
    &describe_topic_partitions::API,
    &share_group_heartbeat::API,
    &share_group_describe::API,
    &share_fetch::API,
    &share_acknowledge::API,
    &add_raft_voter::API,
    &remove_raft_voter::API,
    &update_raft_voter::API,
    &share_group_state::INITIALIZE,
    &share_group_state::READ,
    &share_group_state::WRITE,
    &share_group_state::DELETE,
    &share_group_state::SUMMARY,
    &streams_group_heartbeat::API,
    &streams_group_describe::API,
    &share_group_offsets::DESCRIBE,
    &share_group_offsets::ALTER,
    &share_group_offsets::DELETE,
    &unregister_controller::API,
];

/// The row of `key`, if it is served.
pub fn find(key: i16) -> Option<&'static Api> {
    TABLE.iter().copied().find(|api| api.key == key)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a key is served twice, or clients reject an unordered ApiVersions response.
    #[test]
    fn rows_are_in_key_order_and_unique() {
        assert!(TABLE.windows(2).all(|rows| rows[0].key < rows[1].key));
        assert!(
            TABLE
                .iter()
                .all(|api| api.min_version <= api.max_version && api.min_served >= api.min_version)
        );
    }
}
