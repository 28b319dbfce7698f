//! Configuration of a reactor.

use std::fmt;

/// The driver to use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BackendChoice {
    /// io_uring if this kernel and its policies allow it, else epoll.
    #[default]
    Auto,
    Uring,
    Epoll,
}

/// The driver in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    Uring,
    Epoll,
    /// The module `sim`, which only the feature `simulation` compiles.
    Sim,
}

impl fmt::Display for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Backend::Uring => "io_uring",
            Backend::Epoll => "epoll",
            Backend::Sim => "simulation",
        })
    }
}

#[derive(Clone, Debug)]
pub struct Config {
    pub backend: BackendChoice,
    /// CPU to pin the reactor's thread to. If that fails, the thread runs unpinned and logs a warning.
    pub core: Option<usize>,
    /// Name of the thread, also in logs. The kernel keeps 15 bytes of it.
    pub name: String,
    /// io_uring only: number of 16 KiB receive buffers, shared by all sockets of the reactor. Rounded up to a power of
    /// two, at most 32,768. Fewer: during bursts, receives wait for buffers. More: memory.
    pub recv_buffer_count: u16,
    /// Bytes that reads from the disk (data outside the page cache) may hold at a time, in total over all sockets and
    /// files of the reactor. Fewer: readers of old data wait for each other. More: memory.
    pub cold_read_bytes: usize,
    /// Stack of a thread that [`crate::thread`] starts. Only the pages that it touches take memory. `None`: the default of Rust.
    pub stack_bytes: Option<usize>,
}

impl Default for Config {
    fn default() -> Config {
        // 512 x 16 KiB = 8 MiB: the measured configuration of the design
        Config {
            backend: BackendChoice::Auto,
            core: None,
            name: "reactor".to_owned(),
            recv_buffer_count: 512,
            cold_read_bytes: 16 * 1024 * 1024, // three quarters of it may be read ahead
            stack_bytes: None,
        }
    }
}

/// The CPUs that this process may run on: those of the machine, less the ones that taskset, a cgroup or a container
/// excludes.
pub fn allowed_cores() -> Vec<usize> {
    if crate::core::is_simulated() {
        return vec![0]; // a simulated host is one processor
    }
    crate::sys::thread::allowed()
}
