//! The broker as a library, for the command line and for the simulation of whole clusters.

mod access;
mod admin;
mod admission;
mod api;
mod audit;
mod client_metrics;
mod cluster;
#[cfg(feature = "console")]
mod console;
mod coordinators;
mod dispatch;
mod fetch;
mod handling;
mod http;
mod issuers;
mod listeners;
mod log_dirs;
pub mod logging;
mod machine;
mod metrics;
mod partition;
mod quotas;
mod registry;
mod remote;
mod replication;
mod request;
mod schema_ids;
pub mod serve;
mod shard;
mod shares;
mod tiering;
mod tls;
pub mod watchdog;

// for `cluster rebuild-quorum`, which asks the other voters
pub use cluster::connector::Connector;
pub use cluster::quorum_wire::peers as quorum_peers;
pub use cluster::store::cluster_secret;
// for the commands that read the configuration of a broker
pub use log_dirs::excuse_earlier_release;
// for `cluster rebuild-quorum`, which uses the log directories of a stopped broker
pub use log_dirs::{DirectoryError, Locked, adopt_node_id, directory_use, has_metadata};
