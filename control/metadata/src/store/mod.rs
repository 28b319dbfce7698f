//! The metadata log: makes the controller's decisions durable, and delivers them to every broker.
//!
//! [`MetaLog`] is one type over several backends. A cluster uses exactly one at a time. The
//! backends differ in where the log is kept, and in how a deposed controller is prevented from writing. State
//! machine, image and tests are shared.

mod batch;
mod cluster_secret;
pub mod embedded;
mod error;
pub mod kept;
pub mod kraft;
pub mod kv;
mod last_creation;
mod meta_log;
mod plan;
mod quorum;
pub mod shared;
mod successor;
pub mod switch;

pub use batch::{LogBatch, describe_control};
pub use cluster_secret::{ClusterSecret, SECRET_BYTES};
pub use error::{AppendError, DecodeBatchError, LogFault, OpenError, ReadError, SnapshotError};
pub(crate) use last_creation::LastCreation;
pub use meta_log::{
    Appended, LeadError, Leadership, Member, MetaLog, Opened, Snapshot, SnapshotId, StoreConfig,
};
pub use plan::{BATCH_BYTES_MAX, Plan, RecordTooLarge};
pub use successor::Successor;
pub(crate) use switch::Beginning;
