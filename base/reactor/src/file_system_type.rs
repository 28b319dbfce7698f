//! The file systems that the reactor tells apart, and the guarantees that it relies on.

use std::os::fd::AsRawFd;

use crate::sys;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileSystemType {
    Ext4,
    Xfs,
    Btrfs,
    Tmpfs,
    Zfs,
    /// OverlayFS or AUFS, which keep their files on another file system.
    Union,
    Other,
}

impl FileSystemType {
    pub(crate) fn of(file: &impl AsRawFd) -> FileSystemType {
        // The numbers are those of statfs(2).
        match sys::cache::file_system_magic(file) {
            Ok(0xef53) => FileSystemType::Ext4,
            Ok(0x5846_5342) => FileSystemType::Xfs,
            Ok(0x9123_683e) => FileSystemType::Btrfs,
            Ok(0x0102_1994) => FileSystemType::Tmpfs,
            Ok(0x2fc1_2fc1) => FileSystemType::Zfs,
            Ok(0x794c_7630 | 0x6175_6673) => FileSystemType::Union,
            _ => FileSystemType::Other,
        }
    }

    /// Whether `RWF_DSYNC`, `syncfs` and leases are known to work. FUSE reports success for the first two, but its server gets no fsync.
    pub(crate) fn is_native(self) -> bool {
        matches!(self, Self::Ext4 | Self::Xfs | Self::Btrfs | Self::Tmpfs)
    }

    /// Other file systems copy on write, or are unknown.
    pub(crate) fn writes_in_place(self) -> bool {
        matches!(self, Self::Ext4 | Self::Xfs)
    }
}
