//! The small files that describe a whole log.

pub mod checkpoint;
pub mod epoch_cache;
pub mod partition_metadata;
pub(super) mod receipt;
pub(super) mod remote_part;
pub(super) mod reused_length;
pub(crate) mod synced_segments;
