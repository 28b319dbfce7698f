//! The driver for kernels and containers that forbid io_uring: edge-triggered epoll for sockets, the kernel's AIO for
//! direct writes and syncs, and helper threads for reads and for what AIO refuses.

mod disk_queue;
mod driver;
mod listener;
mod stream;

pub(crate) use driver::{Direction, Driver, Registered};
pub(crate) use listener::Listener;
pub(crate) use stream::Stream;
