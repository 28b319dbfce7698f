//! The row of an API: its key, its versions, the ACLs that it needs, and its handler.

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;

use net::connection::{Conduct, Order, Wait};
use node::Node;
use node::access::Needs;
use shard::Shard;
use types::{AclOperation, ResourceType};

use crate::request::{Call, Outcome};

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
    #[inline]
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

    #[inline]
    pub fn authorization(&self) -> Needs {
        Needs {
            api: self.name,
            operations: self.operations,
            or_on_cluster: self.or_on_cluster,
        }
    }

    #[inline]
    pub fn serves(&self, version: i16) -> bool {
        (self.min_served..=self.max_version).contains(&version)
    }
}
