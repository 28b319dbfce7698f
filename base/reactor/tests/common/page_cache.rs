//! Takes files out of the page cache.

#![allow(unsafe_code, reason = "system calls")]

use std::os::fd::AsRawFd;
use std::path::Path;
use std::time::Duration;

/// The kernel keeps pages that another processor has in its hands at this moment.
const ATTEMPTS: usize = 1000;

/// The number of the system call, which Linux has since 6.5.
pub const CACHESTAT: u32 = 451;

pub fn has_cachestat() -> bool {
    // SAFETY: the descriptor is invalid, so the kernel reads no pointer.
    unsafe { libc::syscall(CACHESTAT.into(), -1, 0, 0, 0) };
    std::io::Error::last_os_error().raw_os_error() == Some(libc::EBADF)
}

/// A directory whose files can be evicted. A checkout in `/tmp` may lie on tmpfs, which keeps all its files in the page cache.
pub fn directory() -> tempfile::TempDir {
    let target = env!("CARGO_TARGET_TMPDIR");
    let opened = std::fs::File::open(target).expect("open");
    // SAFETY: all zeros is a valid statfs, and the kernel writes at most its size.
    let kind = unsafe {
        let mut found: libc::statfs = std::mem::zeroed();
        assert_eq!(libc::fstatfs(opened.as_raw_fd(), &mut found), 0);
        found.f_type
    };
    tempfile::tempdir_in(if kind == libc::TMPFS_MAGIC {
        "/var/tmp"
    } else {
        target
    })
    .expect("a directory")
}

/// Evicts a file whose pages no socket has got: the kernel may hold these long after the connection has ended.
pub fn evict(path: &Path) {
    let file = std::fs::File::open(path).expect("open");
    file.sync_all().expect("sync");
    for _ in 0..ATTEMPTS {
        // SAFETY: no pointers.
        let advised = unsafe { libc::posix_fadvise(file.as_raw_fd(), 0, 0, libc::POSIX_FADV_DONTNEED) };
        assert_eq!(advised, 0);
        if !has_cached_page(&file) {
            return;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    panic!("the file system keeps {} in memory", path.display());
}

/// Asks `mincore`, which loads no page and is independent of the reactor's choice of a method.
fn has_cached_page(file: &std::fs::File) -> bool {
    let bytes = file.metadata().expect("metadata").len() as usize;
    let mut pages = vec![0u8; bytes.div_ceil(4096)];
    let (anywhere, fd) = (std::ptr::null_mut(), file.as_raw_fd());
    // SAFETY: a new mapping that is never accessed. `pages` has a byte for each of its pages, which have 4 KiB or more.
    unsafe {
        let mapping = libc::mmap(anywhere, bytes, libc::PROT_READ, libc::MAP_SHARED, fd, 0);
        assert_ne!(mapping, libc::MAP_FAILED);
        assert_eq!(libc::mincore(mapping, bytes, pages.as_mut_ptr()), 0);
        libc::munmap(mapping, bytes);
    }
    pages.iter().any(|page| page & 1 == 1)
}
