//! The simulated machine: a third driver, whose disk, clock and random numbers come from one seed.
//!
//! [`run`] runs a future on this thread, as [`crate::run`] does, but never waits for real time or a real disk. If no
//! task is ready, the clock jumps to the next timer. [`crate::background`] runs its closure on this thread after a
//! simulated delay. Files and directories are on a [`SimDisk`], which survives the run, so that a crash in one run can
//! be followed by recovery in the next. The same seed on an equal disk gives the same run, which
//! [`SimDisk::trace_hash`] proves. The machine has no network.
//!
//! [`seeds`] runs many seeds. [`World`] runs many hosts in parallel, each with its disk, processes and threads, and a
//! network between them.
//!
//! # The model of the disk
//!
//! **Files** have durable bytes, cached bytes (which reads return), and an ordered list of the changes between them:
//! writes and lengths.
//! - When a sync resolves, all changes issued before it began are durable. The directory entry is not.
//! - A failed sync behaves as in the kernel: each of those changes is on the disk or lost, all count as clean, and the
//!   next sync succeeds. Reads return the cached bytes until the process restarts (or longer, see
//!   [`Faults::lost_pages_stay`]), or lose them at once.
//! - [`crate::DirectFile::write_synced`] is durable when it resolves. A power cut before that tears it at sector
//!   boundaries.
//! - [`crate::DirectFile::write_whole_blocks`] behaves the same until it resolves. Its bytes are durable after a sync.
//!   On a disk that [writes in place](SimDisk::write_in_place), a later synced write to any file may suffice.
//! - A failed write wrote nothing or a part.
//!
//! **Directories** have durable entries, cached entries, and an ordered list of the creations, renames and removals
//! between them. `sync_dir` makes them durable. A random prefix of them may become durable at any time. A rename within
//! a directory is one change, so it is atomic. A rename between two directories makes itself and all pending changes of
//! both directories durable.
//!
//! **Power cut**: every pending change of a file is kept, lost or torn at 512-byte sectors, independently of the
//! others, so writes can be reordered. A kept sector has the content of the page cache. Length changes keep their
//! order: a prefix of them survives. A random prefix of the pending changes of each directory survives. Files without a
//! name are removed.
//!
//! **Kill** of the process (`kill -9`): all written data survives. A running direct write may or may not have happened.
//!
//! **Faults**: failing reads, writes and syncs, each with a probability in [`Faults`]. Also a full disk
//! ([`SimDisk::set_limit`], [`SimDisk::fill`]), bit rot ([`SimDisk::flip_bit`]), a slow disk ([`Latency`]), and a
//! disk that hangs while its host runs ([`SimDisk::set_device_delay`]). A [second disk](SimDisk::set_second_disk) can hang or fail alone.
//!
//! A halt happens between two operations. Only operations that change something or sync are counted. After the halt
//! every operation fails without effect, no other task is polled, and all tasks are dropped.

mod config;
mod content;
mod device_delay;
mod direct;
mod directory;
mod disk;
mod driver;
mod file;
mod machine;
mod namespace;
mod net;
mod overwrite;
mod run;
mod second_disk;
pub mod seeds;
#[cfg(test)]
mod tests;
mod trace;
mod world;

pub use crate::chance::Chance;
pub use config::{Faults, Halt, HaltAfter, Latency, SimConfig};
pub use disk::SimDisk;
pub use driver::trace_line;
pub use machine::Counts;
pub use net::{HostId, LinkSpeed, NetConfig, NetCounts, ProcessId};
pub use run::{Outcome, run};
pub use second_disk::DiskState;
pub use world::{Ended, Stuck, World, WorldConfig};

pub(crate) use driver::{
    Driver, current_context, current_disk, current_host_name, current_net, current_process,
};
pub(crate) use file::SimFile;
pub(crate) use namespace::SimLock;
pub(crate) use net::{SimEnd, SimListener, SimSocket};
pub(crate) use world::{SimThread, start_thread};
