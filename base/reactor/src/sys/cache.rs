//! System calls for the page cache of a file.

use std::io;
use std::os::fd::AsRawFd;

use super::file::offset_of;
use super::{check, check_len};
use crate::file_error::of_sync;

/// Number of the `cachestat` system call. It is equal on all our architectures, because the call is younger
/// than their common table.
const SYS_CACHESTAT: libc::c_long = 451;
const PAGE_BYTES_MIN: u64 = 4096;

#[repr(C)]
struct Range {
    offset: u64,
    len: u64,
}

#[repr(C)]
#[derive(Default)]
struct Stat {
    cached: u64,
    dirty: u64,
    writeback: u64,
    evicted: u64,
    recently_evicted: u64,
}

/// The number of pages of a range that are in the page cache: `cachestat(2)`. `len` must not be 0, which the kernel
/// takes for "to the end".
pub(crate) fn pages_cached(fd: &impl AsRawFd, offset: u64, len: u64) -> io::Result<u64> {
    debug_assert!(len > 0);
    let range = Range { offset, len };
    let mut stat = Stat::default();
    // SAFETY: `range` is readable and `stat` writable, both laid out as the kernel's structs.
    let result = unsafe { libc::syscall(SYS_CACHESTAT, fd.as_raw_fd(), &raw const range, &raw mut stat, 0) };
    check_len(result as libc::ssize_t)?;
    Ok(stat.cached)
}

/// The kernel's page size: 4 KiB on most machines, 16 or 64 KiB on some.
pub(crate) fn page_bytes() -> u64 {
    // SAFETY: no pointers.
    let bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
    u64::try_from(bytes).unwrap_or(0).max(PAGE_BYTES_MIN)
}

/// Whether each page of a range is in memory: `mincore(2)` of a mapping that is never read. Works on every kernel. For
/// a file of overlayfs, it reports the pages of the file below.
pub(crate) fn pages_mapped(fd: &impl AsRawFd, offset: u64, len: u64) -> io::Result<Vec<bool>> {
    let page = page_bytes();
    let start = offset - offset % page;
    let bytes = usize::try_from(offset - start + len).map_err(|_| io::ErrorKind::InvalidInput)?;
    // An emulator that imitates larger pages passes the call to its host, which writes a byte for each of its own pages.
    let mut resident = vec![0u8; bytes.div_ceil(PAGE_BYTES_MIN as usize)];
    // SAFETY: a new mapping at an address that the kernel chooses. It is never read or written, and is removed before
    // this function returns.
    unsafe {
        let mapping = libc::mmap(
            std::ptr::null_mut(),
            bytes,
            libc::PROT_READ,
            libc::MAP_SHARED,
            fd.as_raw_fd(),
            offset_of(start)?,
        );
        if mapping == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: `resident` has a byte for each page of the mapping.
        let told = check(libc::mincore(mapping, bytes, resident.as_mut_ptr()));
        libc::munmap(mapping, bytes);
        told?;
    }
    resident.truncate(bytes.div_ceil(page as usize));
    Ok(resident.into_iter().map(|page| page & 1 == 1).collect())
}

/// The type of a file's file system: `f_type` of `statfs(2)`.
pub(crate) fn file_system_magic(fd: &impl AsRawFd) -> io::Result<i64> {
    // SAFETY: statfs is plain numbers, for which zero is valid; it is writable.
    let stat = unsafe {
        let mut stat: libc::statfs = std::mem::zeroed();
        check(libc::fstatfs(fd.as_raw_fd(), &mut stat))?;
        stat
    };
    #[allow(clippy::unnecessary_cast)] // why: its type differs between architectures
    Ok(stat.f_type as i64)
}

/// Turns off read-ahead. Best effort: some file systems ignore the advice.
pub(crate) fn advise_random(fd: &impl AsRawFd) {
    // SAFETY: no pointers; a range of length 0 is the whole file.
    let _ignored = unsafe { libc::posix_fadvise(fd.as_raw_fd(), 0, 0, libc::POSIX_FADV_RANDOM) };
}

/// Drops clean pages from `offset` on. Best effort.
pub(crate) fn drop_clean(fd: &impl AsRawFd, offset: u64) {
    let Ok(offset) = offset_of(offset) else { return };
    // SAFETY: no pointers; a length of 0 means to the end.
    let _ignored = unsafe { libc::posix_fadvise(fd.as_raw_fd(), offset, 0, libc::POSIX_FADV_DONTNEED) };
}

/// Starts to write the dirty pages of a range to the disk. May block while the device's queue is full. Gives no
/// guarantee of durability.
pub(crate) fn start_writeback(fd: &impl AsRawFd, offset: u64, len: u64) -> io::Result<()> {
    // SAFETY: no pointers.
    check(unsafe {
        libc::sync_file_range(
            fd.as_raw_fd(),
            offset_of(offset)?,
            offset_of(len)?,
            libc::SYNC_FILE_RANGE_WRITE,
        )
    })
    .map(drop)
}

/// Waits for running write-backs. Gives no guarantee of durability, but reports a failure, which the kernel reports
/// only once. Without this system call (sandboxes), it does nothing: the next sync then waits and reports.
pub(crate) fn wait_writeback(fd: &impl AsRawFd) -> io::Result<()> {
    // SAFETY: no pointers; a length of 0 means to the end.
    let waited =
        check(unsafe { libc::sync_file_range(fd.as_raw_fd(), 0, 0, libc::SYNC_FILE_RANGE_WAIT_BEFORE) });
    match waited {
        Err(error) if is_no_such_call(&error) => Ok(()),
        waited => waited.map(drop).map_err(of_sync),
    }
}

fn is_no_such_call(error: &io::Error) -> bool {
    let missing = [
        libc::ENOSYS,
        libc::EPERM,
        libc::EOPNOTSUPP,
        libc::EINVAL,
        libc::ESPIPE,
    ];
    error.raw_os_error().is_some_and(|code| missing.contains(&code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_system_call_is_ignored() {
        let (reader, _writer) = io::pipe().expect("a pipe");
        assert!(
            wait_writeback(&reader).is_ok(),
            "a pipe has nothing to write back"
        );
        for code in [libc::EIO, libc::ENOSPC, libc::EDQUOT, libc::EBADF] {
            assert!(!is_no_such_call(&io::Error::from_raw_os_error(code)));
        }
    }
}
