//! The driver behind the public types, each of which matches on this enum. A new driver adds a variant here and in the
//! enums of `listener.rs` and `socket.rs`. The compiler then lists every place to extend.

use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;

use crate::clock::{self, Instant};
use crate::config::Backend;
use crate::metrics::Metrics;
use crate::opened::OsFile;
use crate::remote::Remote;
#[cfg(feature = "simulation")]
use crate::sim;
use crate::{background, epoll, uring};

#[derive(Clone)]
pub(crate) enum Driver {
    Uring(Rc<uring::Driver>),
    Epoll(Rc<epoll::Driver>),
    #[cfg(feature = "simulation")]
    Sim(Rc<sim::Driver>),
}

impl Driver {
    pub(crate) fn new(backend: Backend, remote: Arc<Remote>, recv_buffer_count: u16) -> io::Result<Driver> {
        Ok(match backend {
            Backend::Uring => Driver::Uring(uring::Driver::new(remote, recv_buffer_count)?),
            Backend::Epoll => Driver::Epoll(epoll::Driver::new(remote)?),
            Backend::Sim => return Err(sim_only("a simulated machine is built by sim::run")),
        })
    }

    pub(crate) fn backend(&self) -> Backend {
        match self {
            Driver::Uring(_) => Backend::Uring,
            Driver::Epoll(_) => Backend::Epoll,
            #[cfg(feature = "simulation")]
            Driver::Sim(_) => Backend::Sim,
        }
    }

    #[cfg(feature = "simulation")]
    pub(crate) fn sim(&self) -> Option<&Rc<sim::Driver>> {
        match self {
            #[cfg(feature = "simulation")]
            Driver::Sim(driver) => Some(driver),
            Driver::Uring(_) | Driver::Epoll(_) => None,
        }
    }

    /// Submits requests to the kernel and wakes the tasks whose requests are complete. Does not block.
    pub(crate) fn turn(&self) -> io::Result<()> {
        match self {
            Driver::Uring(driver) => driver.turn(),
            Driver::Epoll(driver) => driver.turn(),
            #[cfg(feature = "simulation")]
            Driver::Sim(_) => Ok(()), // the simulation has its own event loop
        }
    }

    /// Like `turn`, but first waits for a completion, a wake from another thread, or `until`.
    pub(crate) fn sleep(&self, until: Option<Instant>) -> io::Result<()> {
        let timeout = until.map(|until| until.saturating_since(self.now()));
        match self {
            Driver::Uring(driver) => driver.sleep(timeout),
            Driver::Epoll(driver) => driver.sleep(timeout),
            #[cfg(feature = "simulation")]
            Driver::Sim(_) => Ok(()),
        }
    }

    /// Cancels the requests that are still in the kernel. Called last, after all tasks are dropped.
    pub(crate) fn finish(&self) {
        match self {
            Driver::Uring(driver) => driver.finish(),
            Driver::Epoll(driver) => driver.finish(),
            #[cfg(feature = "simulation")]
            Driver::Sim(_) => {}
        }
    }

    pub(crate) fn measure(&self, metrics: &mut Metrics) {
        match self {
            Driver::Uring(driver) => driver.measure(metrics),
            Driver::Epoll(driver) => driver.measure(metrics),
            #[cfg(feature = "simulation")]
            Driver::Sim(_) => {}
        }
    }

    pub(crate) fn now(&self) -> Instant {
        match self {
            Driver::Uring(_) | Driver::Epoll(_) => clock::os_now(),
            #[cfg(feature = "simulation")]
            Driver::Sim(driver) => driver.now(),
        }
    }

    pub(crate) fn wall_ms(&self) -> i64 {
        match self {
            Driver::Uring(_) | Driver::Epoll(_) => clock::os_wall_ms(),
            #[cfg(feature = "simulation")]
            Driver::Sim(driver) => driver.wall_ms(),
        }
    }

    pub(crate) fn random_u64(&self) -> u64 {
        match self {
            Driver::Uring(_) | Driver::Epoll(_) => clock::os_random_u64(),
            #[cfg(feature = "simulation")]
            Driver::Sim(driver) => driver.random_u64(),
        }
    }

    /// Reads up to `len` bytes, fewer at the end of the file.
    pub(crate) async fn read(&self, file: OsFile, offset: u64, len: usize) -> io::Result<Bytes> {
        match self {
            Driver::Uring(driver) => driver.read(file, offset, len).await,
            Driver::Epoll(_) => background(move || crate::file::read_up_to(&file, offset, len)).await,
            #[cfg(feature = "simulation")]
            Driver::Sim(_) => Err(sim_only(REAL_FILE)),
        }
    }

    pub(crate) async fn sync_data(&self, file: OsFile) -> io::Result<()> {
        match self {
            Driver::Uring(driver) => driver.sync_data(file).await,
            Driver::Epoll(driver) => driver.disk.sync_data(file).await,
            #[cfg(feature = "simulation")]
            Driver::Sim(_) => Err(sim_only(REAL_FILE)),
        }
    }

    /// Resolves when a descriptor is readable. For descriptors other than our files and sockets.
    pub(crate) async fn readable(&self, fd: Rc<OwnedFd>) -> io::Result<()> {
        match self {
            Driver::Uring(driver) => driver.ready(&fd, uring::Direction::Read).await,
            Driver::Epoll(driver) => driver.register(fd)?.ready(epoll::Direction::Read).await,
            #[cfg(feature = "simulation")]
            Driver::Sim(_) => Err(sim_only("a simulated machine has no descriptors")),
        }
    }
}

#[cfg(feature = "simulation")]
pub(crate) const NO_NETWORK: &str = "the simulated machine has no network";
#[cfg(feature = "simulation")]
pub(crate) const REAL_FILE: &str = "a file of the real machine on a simulated one";

/// An error for a feature that the simulated machine lacks.
pub(crate) fn sim_only(text: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, text)
}
