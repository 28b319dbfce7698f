//! Logs with a journal: acknowledged records come back, whatever the segment files have.

mod alone;
mod closing;
mod crashes;
mod disks;
mod growth;
mod recent_records;
mod reuse;
mod rolls;
mod shards;
mod support;
mod write_interval;
mod write_path;
