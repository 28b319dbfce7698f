//! The only access to disk, network, time, randomness and threads: a single-threaded executor per core. It uses
//! io_uring, or epoll where io_uring is forbidden. Each public type calls the driver of its thread.
//!
//! Read first: [`run`] and [`thread`] start a reactor, [`spawn`] gives it a task, [`Socket`] and [`File`] do input and
//! output, [`mailbox`] and [`oneshot`](mod@oneshot) connect cores.
//!
//! Rules for all of it:
//! - Wakers are ordinary std wakers. Any thread may own and use them.
//! - Every future may be dropped at any time. A request that is still in the kernel keeps its buffer and descriptor until it
//!   completes. Bytes that it received are kept for the next receive.
//! - A turn of the event loop has at most 256 polls and about 256 KiB of socket work. Then the reactor asks the kernel for
//!   completions.
//! - A panic of a spawned task is caught, logged and counted; see [`Task`].

#![cfg_attr(
    not(feature = "simulation"),
    allow(
        irrefutable_let_patterns,
        clippy::infallible_destructuring_match,
        reason = "without the simulator, some enums have one variant"
    )
)]

mod addresses;
mod aligned;
mod allocator;
mod arena;
mod background;
mod chance;
mod clock;
mod cold;
mod compute;
mod config;
mod control_groups;
mod core;
mod device;
mod device_queue;
mod direct;
pub mod disk;
mod disk_speed;
mod driver;
mod epoll;
mod file;
mod file_error;
mod file_system_type;
mod filesystem;
#[cfg(feature = "simulation")]
mod free_port;
pub mod gssapi;
mod inspector;
mod join;
mod kernel;
mod lending;
mod limits;
mod listener;
mod lock;
pub mod mailbox;
mod metrics;
mod name_cache;
pub mod oneshot;
mod opened;
mod outlined_drop;
mod overwrite;
mod port_class;
mod process;
mod quota;
mod read_ahead;
mod read_plan;
mod readers;
mod remote;
mod removal;
mod reread;
mod residency;
mod resolve;
mod run;
mod send_chunk;
mod signal;
#[cfg(feature = "simulation")]
pub mod sim;
#[cfg(feature = "simulation")]
mod skip;
mod slab;
mod socket;
pub mod sync;
mod sys;
mod task;
mod timer_heap;
mod timers;
mod turn;
mod uring;
mod withheld;
mod write_back;

/// `#[reactor::boxed(?Send)]` makes an `async fn` return a boxed future, for one allocation in each call.
///
/// The compiler generates a plain `async fn` again in each crate that awaits it, with everything that it awaits. It generates a boxed one
/// once. Use it for functions off the hot path that other crates call. The future owns only the arguments and fields that its body uses.
pub use async_recursion::async_recursion as boxed;

pub use addresses::connect_to_any;
pub use aligned::{AlignedBuf, BLOCK_BYTES};
pub use allocator::Allocator;
pub use arena::Arena;
pub use background::{
    background, background_disk, background_foreign, background_low_priority, background_upkeep,
    has_free_helper, lower_priority, scale_upkeep,
};
pub use chance::Chance;
pub use clock::{Instant, fill_with_random, now, random_bytes, random_u64, wall_ms};
pub use compute::compute;
pub use config::{Backend, BackendChoice, Config, allowed_cores};
pub use direct::DirectFile;
pub use file::{File, OpenMode};
#[cfg(feature = "simulation")]
pub use free_port::free_port;
pub use inspector::{Inspect, Inspector};
pub use join::join_all;
pub use kernel::{KernelVersion, REPORTS_WRITEBACK_ERRORS, SYNCFS_REPORTS_ERRORS, kernel_version};
pub use limits::{FileUse, file_use, raise_file_limit};
pub use listener::{DetachedSocket, Listener};
pub use metrics::{Metrics, metrics};
pub use oneshot::channel as oneshot;
pub use outlined_drop::OutlinedDrop;
pub use port_class::PortClass;
pub use process::{ProcessUsage, permission_remedy, process_usage, resident_bytes, thread_cpu};
pub use quota::{FreeMemory, Quota, free_memory, memory_bytes, quota};
pub use removal::{remove_dir_gently, remove_gently};
pub use resolve::{canonical_name, connect_to_host, host_name, last_good_addresses, refresh_name, resolve};
pub use run::{Current, Probe, ThreadHandle, current, io_thread, probe, run, thread};
pub use send_chunk::{Outgoing, SendChunk};
pub use signal::{Signal, end_when_stuck, shutdown_signal, take_hangup};
#[cfg(feature = "simulation")]
pub use skip::{backends_to_test, skip_test};
pub use socket::Socket;
pub use task::{Lost, Task, Unfinished, spawn, spawn_now};
pub use timers::{Elapsed, Sleep, sleep, sleep_until, timeout, timeout_at, yield_now, yield_turn};
pub use withheld::{WithheldCpu, withheld_cpu};
