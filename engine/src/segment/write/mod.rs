//! Brings batches to the disk: direct writes, write-back and fsync.

pub(super) mod direct;
pub(crate) mod sync;
pub(super) mod write_back;
