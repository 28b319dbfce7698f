//! The state of a shard, and its life from start to stop.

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
mod marked_moves;
mod marks;
mod mesh;
mod move_pace;
mod moving;
mod old_journals;
mod open_queue;
mod opening;
mod partitions;
mod quota;
mod recently_fenced;
mod remote_reads;
pub mod router;
mod run;
mod scatter;
#[allow(clippy::module_inception)]
mod shard;
mod sizes;
mod strays;
mod time_slice;
pub mod topic_config;
mod unread;

pub use clients::{Clients, ConnectClients};
pub use cluster_view::Endpoint;
pub use idle::close_if_unused;
pub use mesh::{Mesh, ShardPorts};
pub use moving::alter_directory;
pub use partitions::Partitions;
pub use quota::Quota;
pub use router::{Router, ShardGone, ShardId};
pub use run::{Setup, adopt, apply, checkpoints, close, directories_failed, drain, end, run};
pub use scatter::{on_owner, scatter};
pub use shard::{Shard, owner};
pub use time_slice::TimeSlice;
