//! A descriptor of a file, and a second one of the same file that bypasses the page cache.

use std::io;
use std::ops::Deref;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::fs::MetadataExt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use crate::device::Device;
use crate::direct::DirectFile;
use crate::file_error::FileError;
use crate::readers::Readers;
use crate::reread::FileId;
use crate::residency::ResidencyMethod;

/// Shared by the clones of a file and its requests in the kernel. Closes with the last of them.
pub(crate) type OsFile = Arc<Opened>;

#[derive(Debug)]
pub(crate) struct Opened {
    file: std::fs::File,
    /// The inner `None`: the file system rejects O_DIRECT.
    direct_file: OnceLock<Option<DirectFile>>,
    device: OnceLock<Device>,
    truncations: AtomicU64,
    /// Bytes from this position on may still change.
    final_bytes: AtomicU64,
    residency_method: OnceLock<ResidencyMethod>,
    /// Numbers of the pages that were read lately, plus one. Page `n` is at index `n % 8`.
    fetched: [AtomicU64; 8],
    pub(crate) readers: Readers,
}

impl Opened {
    pub(crate) fn new(file: std::fs::File) -> OsFile {
        Arc::new(Opened {
            file,
            direct_file: OnceLock::new(),
            device: OnceLock::new(),
            truncations: AtomicU64::new(0),
            final_bytes: AtomicU64::new(u64::MAX),
            residency_method: OnceLock::new(),
            fetched: Default::default(),
            readers: Readers::default(),
        })
    }

    /// A descriptor that reads this file with O_DIRECT, opened on first use. `None` if that is not possible.
    pub(crate) fn direct_file(&self) -> Option<DirectFile> {
        let opened = match self.direct_file.get() {
            Some(opened) => opened,
            None => match DirectFile::reopen(&self.file) {
                Err(e) if FileError::of(&e) == FileError::Shortage => {
                    return None; // temporary: the next call may succeed
                }
                result => self.direct_file.get_or_init(|| result.ok()),
            },
        };
        opened.clone().filter(DirectFile::is_direct)
    }

    pub(crate) fn device(&self) -> Device {
        *self.device.get_or_init(|| Device::of(&self.file))
    }

    pub(crate) fn residency_method(&self) -> ResidencyMethod {
        *self
            .residency_method
            .get_or_init(|| ResidencyMethod::of(&self.file))
    }

    pub(crate) fn note_fetched(&self, page: u64) {
        self.fetched[(page % 8) as usize].store(page + 1, Ordering::Relaxed);
    }

    pub(crate) fn was_fetched(&self, page: u64) -> bool {
        self.fetched[(page % 8) as usize].load(Ordering::Relaxed) == page + 1
    }

    /// Incremented whenever bytes may have been removed. If the value has changed since a read began, the bytes read
    /// may no longer be in the file.
    pub(crate) fn truncations(&self) -> u64 {
        self.truncations.load(Ordering::SeqCst)
    }

    pub(crate) fn set_len(&self, len: u64) -> io::Result<()> {
        // Incremented twice, because a read that begins in between may see the old bytes.
        self.truncations.fetch_add(1, Ordering::SeqCst);
        let result = self.file.set_len(len);
        self.truncations.fetch_add(1, Ordering::SeqCst);
        result
    }

    /// See [`crate::File::set_final_bytes`].
    pub(crate) fn set_final_bytes(&self, bytes: u64) {
        self.final_bytes.store(bytes, Ordering::Relaxed);
    }

    /// End of the bytes that read-ahead may use.
    pub(crate) fn final_bytes(&self) -> io::Result<u64> {
        Ok(self.len()?.min(self.final_bytes.load(Ordering::Relaxed)))
    }

    pub(crate) fn id(&self) -> io::Result<FileId> {
        let metadata = self.file.metadata()?;
        Ok((metadata.dev(), metadata.ino()))
    }

    pub(crate) fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }
}

impl Deref for Opened {
    type Target = std::fs::File;

    fn deref(&self) -> &std::fs::File {
        &self.file
    }
}

impl AsRawFd for Opened {
    fn as_raw_fd(&self) -> RawFd {
        self.file.as_raw_fd()
    }
}
