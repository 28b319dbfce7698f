//! The broker's bucket, for all shards: whether it may be written, where a topic's objects are, and the counters of tiered storage.

mod backups;
pub mod counters;
mod folder;
mod problem;
mod storage;
pub mod upload_rounds;

pub use folder::{deleted_folder, topic_folder};
pub use problem::Problem;
pub use storage::RemoteStorage;
