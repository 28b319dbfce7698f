//! The state that the shards of a broker share: log directories, limits, ACLs, metrics, and the connections to other brokers.
//! [`Node`] holds it. Produce and fetch requests use this crate, so it depends on no administration and on no optional service's API.

pub mod access;
pub mod admission;
pub mod audit;
pub mod cluster;
mod extensions;
mod line_limit;
pub mod listeners;
pub mod log_dirs;
pub mod machine;
pub mod metrics;
mod node;
pub mod quotas;
mod registry_handle;
pub mod remote;
pub mod schema_ids;
pub mod throttles;

pub use extensions::Extensions;
pub use line_limit::LineLimit;
pub use node::Node;
pub use registry_handle::{
    Caller, RegistryHandle, RegistryJob, RegistryStatus, RegistryUnavailable, Written,
};
