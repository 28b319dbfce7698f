//! The cluster's metadata as one immutable value, and its changes by metadata records.
//!
//! Every broker replays the same records into the same image. Each shard receives the image and the delta.

mod broker;
mod cluster;
mod config;
mod delta;
mod impairment;
mod kept;
mod replay;
mod replica_index;
mod snapshot;
mod topic;
mod transaction;

pub use broker::{BrokerImage, INCARNATIONS_FEATURE, SHARDS_FEATURE, registered_shards};
pub use cluster::{ClusterImage, MetadataPosition};
pub use config::{ConfigMap, ConfigResource, ResourceKind};
pub use delta::{Delta, TopicDelta};
pub use impairment::Impairment;
pub use replay::ApplyError;
pub use topic::{LeaderRecovery, PartitionImage, TopicImage};
pub use transaction::{TransactionAssembler, TransactionError};
