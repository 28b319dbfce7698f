//! A shard: one core's share of the broker. It owns partitions and connections, and shares nothing but immutable
//! cluster images and bounded mailboxes with the others.

mod clients;
mod cluster_view;
mod directory_reports;
mod empty_replica;
mod failed_logs;
mod files;
mod flag;
mod idle;
mod image_changes;
mod join;
mod log_directory;
mod maintenance;
mod mesh;
mod moving;
mod node;
mod old_journals;
mod open_queue;
mod opening;
mod partitions;
mod quota;
mod recently_fenced;
mod registry_handle;
mod remote_reads;
pub mod router;
mod run;
mod scatter;
#[allow(clippy::module_inception)]
mod shard;
mod sizes;
mod time_slice;
pub mod topic_config;

pub use clients::{Clients, ConnectClients};
pub use cluster_view::Endpoint;
pub use idle::close_if_unused;
pub use join::join_all;
pub use mesh::{Mesh, ShardPorts};
pub use moving::alter_directory;
pub use node::Node;
pub use partitions::Partitions;
pub use quota::Quota;
pub use registry_handle::{
    Caller, RegistryHandle, RegistryJob, RegistryStatus, RegistryUnavailable, Written,
};
pub use router::{Router, ShardGone, ShardId};
pub use run::{Setup, adopt, apply, checkpoints, close, directories_failed, drain, end, run};
pub use scatter::{on_owner, scatter};
pub use shard::{Shard, owner};
pub use time_slice::TimeSlice;
