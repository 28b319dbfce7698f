//! Classifies the errors of file operations. The only place that knows their error numbers.

use std::io;

/// The part that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileError {
    /// The disk or its file system. None of its data can be relied on.
    Disk,
    /// The disk or the quota is full. Retention, deletions or an operator can free space.
    Full,
    /// The process or the machine temporarily lacks descriptors or memory. The same operation may succeed a little
    /// later.
    Shortage,
    /// Only this file: it is missing, belongs to another user, or has damaged content. Other files are not affected.
    File,
}

/// Error numbers of a failing disk or file system. Besides the well-known ones, this includes the block layer's errors
/// for a lost path, bad sectors and failed checksums (`blk_errors` in Linux), and the errors of network and user-space
/// file systems without their server.
const OF_DISK: [i32; 20] = [
    libc::EIO,
    libc::EROFS,
    libc::ENODEV,
    libc::ENXIO,
    libc::EUCLEAN,
    libc::EBADMSG,
    libc::EILSEQ,
    libc::ENODATA,
    libc::EREMOTEIO,
    libc::ENOLINK,
    libc::EBADE,
    libc::ETIMEDOUT,
    libc::ENOMEDIUM,
    libc::EMEDIUMTYPE,
    libc::EHWPOISON,
    libc::ESTALE,
    libc::ESHUTDOWN,
    libc::ENOTCONN,
    libc::ECONNABORTED,
    libc::EHOSTDOWN,
];

impl FileError {
    pub fn of(error: &io::Error) -> FileError {
        let Some(code) = error.raw_os_error() else {
            return match error.kind() {
                io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => FileError::Full,
                io::ErrorKind::OutOfMemory | io::ErrorKind::Interrupted => FileError::Shortage,
                _ => FileError::File,
            };
        };
        match code {
            libc::ENOSPC | libc::EDQUOT => FileError::Full,
            libc::EMFILE | libc::ENFILE | libc::ENOMEM | libc::ENOBUFS | libc::EAGAIN | libc::EINTR => {
                FileError::Shortage
            }
            code if OF_DISK.contains(&code) => FileError::Disk,
            _ => FileError::File,
        }
    }

    /// Whether the same call may succeed later without a repair.
    pub fn passes(self) -> bool {
        matches!(self, FileError::Full | FileError::Shortage)
    }
}

/// Turns every error of a failed sync or write-back into a disk error. The kernel has lost writes that it had accepted,
/// and the next sync would still report success.
pub(crate) fn of_sync(error: io::Error) -> io::Error {
    if FileError::of(&error) == FileError::Disk {
        return error;
    }
    tracing::error!(%error, "sync failed, earlier writes may be lost");
    io::Error::from_raw_os_error(libc::EIO)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: too many open files, or one removed file, end the broker as if the disk had failed.
    #[test]
    fn only_disk_errors_count_as_disk_failures() {
        let of = |code| FileError::of(&io::Error::from_raw_os_error(code));
        for code in [
            libc::EIO,
            libc::EROFS,
            libc::ENODEV,
            libc::ENXIO,
            libc::EUCLEAN,
            libc::ESTALE,
        ] {
            assert_eq!(of(code), FileError::Disk, "{code}");
        }
        for code in [libc::EMFILE, libc::ENFILE, libc::ENOMEM, libc::EINTR] {
            assert_eq!(of(code), FileError::Shortage, "{code}");
        }
        assert_eq!(
            (of(libc::ENOSPC), of(libc::EDQUOT)),
            (FileError::Full, FileError::Full)
        );
        for code in [
            libc::ENOENT,
            libc::EACCES,
            libc::EPERM,
            libc::ENOTDIR,
            libc::EFBIG,
        ] {
            assert_eq!(of(code), FileError::File, "{code}");
        }
        assert_eq!(FileError::of(&io::Error::other("damaged")), FileError::File);
    }

    /// Breaks in production: a sync fails because the disk is full. It is tried again, succeeds, and the broker
    /// acknowledges records that the kernel has dropped.
    #[test]
    fn a_failed_sync_is_a_disk_error() {
        for code in [libc::ENOSPC, libc::EDQUOT, libc::EIO] {
            let told = of_sync(io::Error::from_raw_os_error(code));
            assert_eq!(FileError::of(&told), FileError::Disk);
        }
    }
}
