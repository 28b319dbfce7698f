//! Syncs all files of one file system at once.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::device::Device;
use crate::file_error::of_sync;
use crate::file_system_type::FileSystemType;
use crate::kernel::{SYNCFS_REPORTS_ERRORS, kernel_version};
#[cfg(feature = "simulation")]
use crate::sim::{self, SimDisk};
use crate::{background, sys};

/// A file system, opened through one of its directories. Clones share the descriptor.
///
/// The descriptor stays open, because the kernel reports a write-back error only to descriptors that were open when it
/// happened. A descriptor opened for the sync would report success, and the lost data would count as durable.
#[derive(Clone, Debug)]
pub struct FileSystem {
    kind: Kind,
}

#[derive(Clone, Debug)]
enum Kind {
    Os {
        directory: Arc<fs::File>,
        device: Device,
        kind: FileSystemType,
        can_sync_all: bool,
    },
    #[cfg(feature = "simulation")]
    Sim {
        disk: SimDisk,
        directory: std::path::PathBuf,
    },
}

impl FileSystem {
    pub fn open(directory: &Path) -> io::Result<FileSystem> {
        #[cfg(feature = "simulation")]
        if let Some(disk) = sim::current_disk() {
            disk.read_dir(directory)?;
            let directory = directory.to_owned();
            let kind = Kind::Sim { disk, directory };
            return Ok(FileSystem { kind });
        }
        let directory = Arc::new(fs::File::open(directory)?);
        let kind = FileSystemType::of(&*directory);
        let can_sync_all =
            kind.is_native() && kernel_version().is_none_or(|version| version >= SYNCFS_REPORTS_ERRORS);
        let kind = Kind::Os {
            device: Device::of(&directory),
            directory,
            kind,
            can_sync_all,
        };
        Ok(FileSystem { kind })
    }

    pub fn device(&self) -> Device {
        match &self.kind {
            Kind::Os { device, .. } => *device,
            #[cfg(feature = "simulation")]
            Kind::Sim { .. } => Device::default(),
        }
    }

    /// Whether [`FileSystem::sync_all`] reaches the disk, and reports failed write-backs. If not, the caller must fsync each file that
    /// it relies on.
    pub fn can_sync_all(&self) -> bool {
        match &self.kind {
            Kind::Os { can_sync_all, .. } => *can_sync_all,
            #[cfg(feature = "simulation")]
            Kind::Sim { disk, .. } => disk.can_sync_all(),
        }
    }

    /// Waits until all data written to any file of this file system is on stable storage. Blocks the thread.
    ///
    /// # Errors
    /// Also if a write-back of any file failed since the open or the last call. The lost data is unknown then. Some
    /// kernels cannot report this, see [`FileSystem::can_sync_all`].
    pub fn sync_all_blocking(&self) -> io::Result<()> {
        match &self.kind {
            Kind::Os { directory, kind, .. } => {
                sys::file::sync_file_system(directory)?;
                if *kind != FileSystemType::Xfs {
                    return Ok(());
                }
                // XFS flushes the device's cache only together with its log, which overwritten blocks can leave clean. A directory's
                // fsync also needs a change in the log.
                sys::file::touch(directory).and_then(|()| directory.sync_all().map_err(of_sync))
            }
            #[cfg(feature = "simulation")]
            Kind::Sim { disk, directory } => disk.sync_all(directory),
        }
    }

    /// Like [`FileSystem::sync_all_blocking`], on a helper thread.
    pub async fn sync_all(&self) -> io::Result<()> {
        let held = self.clone();
        background(move || held.sync_all_blocking()).await
    }
}
