//! The checkpoint: syncs the segments of all logs in the journal, then frees the journal's files.
//!
//! Timeline of the loss that this order prevents: a journal file is overwritten, power fails, and a segment lacks
//! records that only this file held. So the checkpoint first syncs the segments of every log with older entries, and
//! then raises `replay_from`.
//!
//! The ring's task (`round`) begins a checkpoint for all shards, and each shard syncs its own logs (`part`). While producers write to the
//! disk, a shard syncs a few logs at a time, and takes turns with other background work. Its portions grow as far as they must to keep
//! pace with the journal (`pace`). If nobody produces, or each fsync costs a round trip to the disk, the shards hand their remaining logs
//! to the ring's task. That task syncs them at once: with one `syncfs` if they are many. `rounds` has the state that these tasks share.
//! `rescue` saves the records of logs that are offline. `brake` slows the journal down if the segments fall behind.

pub(super) mod brake;
mod pace;
mod part;
pub(super) mod rescue;
mod round;
pub(super) mod rounds;

pub(super) use part::run as run_parts;
pub(super) use round::run;
