//! A disk that acknowledged records depend on: that of a log directory, or that of `ringlog.journal.dir`.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use reactor::disk::Space;

const PROBE_FILE: &str = "ringlog-probe";

#[derive(Debug)]
pub struct Disk {
    /// The broker's directory on it.
    path: PathBuf,
    /// Size of the file system as last measured. 0: not measured yet.
    total_bytes: AtomicU64,
    free_bytes: AtomicU64,
    is_in_memory: AtomicBool,
}

impl Disk {
    pub(crate) fn new(path: PathBuf) -> Disk {
        Disk {
            path,
            total_bytes: AtomicU64::new(0),
            free_bytes: AtomicU64::new(0),
            is_in_memory: AtomicBool::new(false),
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Total and free bytes of the file system, a few seconds old at most. `None`: not measured yet.
    pub fn space(&self) -> Option<Space> {
        let total = self.total_bytes.load(Ordering::Relaxed);
        let free = self.free_bytes.load(Ordering::Relaxed);
        (total > 0).then_some(Space { total, free })
    }

    pub(crate) fn set_space(&self, space: Space) {
        self.free_bytes.store(space.free, Ordering::Relaxed);
        self.total_bytes.store(space.total, Ordering::Relaxed);
    }

    /// The file whose fsyncs measure the disk.
    pub fn probe_path(&self) -> PathBuf {
        self.path.join(PROBE_FILE)
    }

    /// Whether the start has found the directory on tmpfs.
    pub fn is_in_memory(&self) -> bool {
        self.is_in_memory.load(Ordering::Relaxed)
    }

    /// Warns if an fsync makes nothing durable here, and remembers that. Blocking.
    pub fn warn_if_in_memory(&self) {
        if reactor::disk::is_in_memory(&self.path) {
            self.is_in_memory.store(true, Ordering::Relaxed);
            tracing::warn!(dir = %self.path.display(), "this directory is on tmpfs: a reboot loses acknowledged records");
        }
    }
}
