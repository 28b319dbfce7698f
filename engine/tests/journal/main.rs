//! Logs with a journal: acknowledged records come back, whatever the segment files have.

mod alone;
mod closing;
mod deletion;
mod failed_disk;
mod far_disk;
mod full_disk;
mod growth;
mod handled;
mod interrupted;
mod losses;
mod own_disk;
mod planted;
mod recent_records;
mod replay;
mod reuse;
mod rolls;
mod set_aside;
mod shards;
mod support;
mod truncate;
mod write_interval;
mod write_path;
