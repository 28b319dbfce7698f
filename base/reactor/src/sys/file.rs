//! System calls for files that std lacks.

use std::ffi::CString;
use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

use super::{check, check_len};
use crate::aligned::BLOCK_BYTES;
use crate::direct::Sync;
use crate::file_error::of_sync;

/// `pwritev` of at most IOV_MAX slices.
pub(crate) fn write_vectored_at(
    fd: &impl AsRawFd,
    slices: &[io::IoSlice<'_>],
    offset: u64,
) -> io::Result<usize> {
    let count = slices.len().min(libc::UIO_MAXIOV as usize);
    // SAFETY: IoSlice is ABI-compatible with iovec (std's promise); `count` of them are borrowed for the call.
    check_len(unsafe {
        libc::pwritev(
            fd.as_raw_fd(),
            slices.as_ptr().cast(),
            count as libc::c_int,
            offset_of(offset)?,
        )
    })
}

/// From the kernel's `asm-generic/fcntl.h`; the libc crate lacks it.
const F_SETSIG: libc::c_int = 10;

/// Opens a regular file that has no other name and that nobody else has open. `None` if it is shared, or if the file
/// system does not say.
pub(crate) fn open_unshared(path: &Path) -> io::Result<Option<std::fs::File>> {
    let file = std::fs::OpenOptions::new()
        .read(true)
        .write(true)
        .custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK)
        .open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.nlink() != 1 {
        return Ok(None);
    }
    // The kernel grants a write lease only for the only open descriptor.
    Ok(try_lease(&file, libc::F_WRLCK).is_ok().then_some(file))
}

/// Whether any descriptor of the file is open for writing. False if the kernel does not say, as for another user's file.
pub(crate) fn has_writer(read_only: &impl AsRawFd) -> bool {
    try_lease(read_only, libc::F_RDLCK).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
}

/// Takes a lease, and gives it up. A process that opens the file in between causes a signal, so an ignored signal is chosen first.
fn try_lease(fd: &impl AsRawFd, kind: libc::c_int) -> io::Result<()> {
    let steps = [
        (F_SETSIG, libc::SIGURG),
        (libc::F_SETLEASE, kind),
        (libc::F_SETLEASE, libc::F_UNLCK),
    ];
    for (command, argument) in steps {
        // SAFETY: no pointers.
        check(unsafe { libc::fcntl(fd.as_raw_fd(), command, argument) })?;
    }
    Ok(())
}

/// The position of the first block that was never written, or the length. Blocks that are only reserved count as holes,
/// unless the page cache has them.
pub(crate) fn first_hole(fd: &impl AsRawFd) -> io::Result<u64> {
    // SAFETY: no pointers.
    let position = unsafe { libc::lseek(fd.as_raw_fd(), 0, libc::SEEK_HOLE) };
    u64::try_from(position).map_err(|_| io::Error::last_os_error())
}

/// Whether O_DIRECT really bypasses the page cache for blocks of [`BLOCK_BYTES`]. ext4 ignores it for some encrypted files, and a disk
/// with larger sectors rejects such blocks. False before Linux 6.1, which does not say.
pub(crate) fn takes_direct_io(fd: &impl AsRawFd) -> bool {
    /// From `linux/stat.h`: the request for the alignments of direct I/O, and the words of `struct statx` that have them.
    const STATX_DIOALIGN: u32 = 0x2000;
    const ALIGN_WORDS: [usize; 2] = [38, 39];
    let mut words = [0u32; 64];
    // SAFETY: the path is an empty C string, and `words` has the 256 bytes of `struct statx`.
    let result = unsafe {
        let (fd, path, stat) = (fd.as_raw_fd(), c"".as_ptr(), words.as_mut_ptr());
        libc::syscall(
            libc::SYS_statx,
            fd,
            path,
            libc::AT_EMPTY_PATH,
            STATX_DIOALIGN,
            stat,
        )
    };
    let fits = |word: usize| (1..=BLOCK_BYTES as u32).contains(&words[word]);
    result == 0 && words[0] & STATX_DIOALIGN != 0 && ALIGN_WORDS.into_iter().all(fits)
}

/// One `pread`.
pub(crate) fn read_at(fd: &impl AsRawFd, buf: &mut [u8], offset: u64) -> io::Result<usize> {
    // SAFETY: writes at most `buf.len()` bytes into `buf`.
    check_len(unsafe {
        libc::pread(
            fd.as_raw_fd(),
            buf.as_mut_ptr().cast(),
            buf.len(),
            offset_of(offset)?,
        )
    })
}

/// One `pwritev2`. With `Sync::Data`, waits until the bytes are on stable storage.
pub(crate) fn write_at(fd: &impl AsRawFd, bytes: &[u8], offset: u64, sync: Sync) -> io::Result<usize> {
    let slice = io::IoSlice::new(bytes);
    let flags = match sync {
        Sync::No => 0,
        Sync::Data => libc::RWF_DSYNC,
    };
    // SAFETY: IoSlice is ABI-compatible with iovec (std's promise); the slice is borrowed for the call.
    let written = check_len(unsafe {
        libc::pwritev2(
            fd.as_raw_fd(),
            (&raw const slice).cast(),
            1,
            offset_of(offset)?,
            flags,
        )
    });
    match written {
        // gVisor rejects `RWF_DSYNC` for the files of the host, before it writes anything.
        Err(error) if flags != 0 && error.raw_os_error() == Some(libc::EOPNOTSUPP) => {
            let count = write_vectored_at(fd, &[slice], offset)?;
            sync_data(fd).map(|()| count)
        }
        other => other,
    }
}

/// Turns O_DIRECT of an open file on or off.
pub(crate) fn set_direct(fd: &impl AsRawFd, is_direct: bool) -> io::Result<()> {
    // SAFETY: no pointers.
    let flags = check(unsafe { libc::fcntl(fd.as_raw_fd(), libc::F_GETFL) })?;
    let flags = if is_direct {
        flags | libc::O_DIRECT
    } else {
        flags & !libc::O_DIRECT
    };
    // SAFETY: no pointers.
    check(unsafe { libc::fcntl(fd.as_raw_fd(), libc::F_SETFL, flags) }).map(drop)
}

/// Opens the same file again for reading with O_DIRECT, even if it was renamed or removed.
pub(crate) fn reopen_direct(fd: &impl AsRawFd) -> io::Result<std::fs::File> {
    std::fs::OpenOptions::new()
        .read(true)
        .custom_flags(libc::O_DIRECT)
        .open(format!("/proc/self/fd/{}", fd.as_raw_fd()))
}

/// Syncs the whole file system that contains an open file.
pub(crate) fn sync_file_system(fd: &impl AsRawFd) -> io::Result<()> {
    // SAFETY: no pointers.
    check(unsafe { libc::syncfs(fd.as_raw_fd()) })
        .map(drop)
        .map_err(of_sync)
}

/// Sets the times of a file to the present. Unlike a given time, that needs only the permission to write.
pub(crate) fn touch(fd: &impl AsRawFd) -> io::Result<()> {
    // SAFETY: the null pointer stands for the present.
    check(unsafe { libc::futimens(fd.as_raw_fd(), std::ptr::null()) }).map(drop)
}

pub(crate) fn sync_data(fd: &impl AsRawFd) -> io::Result<()> {
    // SAFETY: no pointers.
    check(unsafe { libc::fdatasync(fd.as_raw_fd()) })
        .map(drop)
        .map_err(of_sync)
}

/// Reserves blocks without changing the file's length.
pub(crate) fn allocate(fd: &impl AsRawFd, offset: u64, len: u64) -> io::Result<()> {
    // SAFETY: no pointers.
    check(unsafe {
        libc::fallocate(
            fd.as_raw_fd(),
            libc::FALLOC_FL_KEEP_SIZE,
            offset_of(offset)?,
            offset_of(len)?,
        )
    })
    .map(drop)
}

/// A `pread` that reads only from the page cache. Returns fewer bytes if only the first part is cached, and
/// `WouldBlock` if nothing is.
pub(crate) fn read_resident_at(fd: &impl AsRawFd, buf: &mut [u8], offset: u64) -> io::Result<usize> {
    let mut slice = io::IoSliceMut::new(buf);
    let slice: *mut libc::iovec = (&raw mut slice).cast();
    // SAFETY: IoSliceMut is ABI-compatible with iovec (std's promise); the slice and its buffer are borrowed for the
    // call.
    check_len(unsafe { libc::preadv2(fd.as_raw_fd(), slice, 1, offset_of(offset)?, libc::RWF_NOWAIT) })
}

/// Drops the clean pages of a range from the page cache. `len` 0 means up to the end.
pub(crate) fn drop_cached(fd: &impl AsRawFd, offset: u64, len: u64) -> io::Result<()> {
    advise(fd, offset, len, libc::POSIX_FADV_DONTNEED)
}

/// Turns off the kernel's read-ahead for this descriptor.
pub(crate) fn no_readahead(fd: &impl AsRawFd) -> io::Result<()> {
    advise(fd, 0, 0, libc::POSIX_FADV_RANDOM)
}

fn advise(fd: &impl AsRawFd, offset: u64, len: u64, advice: libc::c_int) -> io::Result<()> {
    // SAFETY: no pointers.
    match unsafe { libc::posix_fadvise(fd.as_raw_fd(), offset_of(offset)?, offset_of(len)?, advice) } {
        0 => Ok(()),
        errno => Err(io::Error::from_raw_os_error(errno)),
    }
}

/// Sets the lock of fcntl(2) on a whole file to `F_WRLCK` or `F_UNLCK`. It belongs to the open file, and not to the process. Fails with
/// `WouldBlock` if somebody else holds it.
pub(crate) fn set_record_lock(fd: &impl AsRawFd, kind: libc::c_int) -> io::Result<()> {
    // SAFETY: flock is plain numbers, and zeros mean the whole file. The kernel only reads it.
    check(unsafe {
        let mut range: libc::flock = std::mem::zeroed();
        range.l_type = kind as libc::c_short;
        libc::fcntl(fd.as_raw_fd(), libc::F_OFD_SETLK, &raw const range)
    })
    .map(drop)
}

/// Takes the exclusive lock of flock(2). Fails with `WouldBlock` if somebody else holds it.
pub(crate) fn lock(fd: &impl AsRawFd) -> io::Result<()> {
    // SAFETY: no pointers.
    check(unsafe { libc::flock(fd.as_raw_fd(), libc::LOCK_EX | libc::LOCK_NB) }).map(drop)
}

/// Size of the file system and free space for ordinary users, in bytes.
pub(crate) fn space(path: &Path) -> io::Result<(u64, u64)> {
    let stat = statvfs(path)?;
    Ok((
        stat.f_frsize.saturating_mul(stat.f_blocks),
        stat.f_frsize.saturating_mul(stat.f_bavail),
    ))
}

/// The used bytes of a file system, and those that ordinary users can still take.
pub(crate) fn usage(path: &Path) -> io::Result<(u64, u64)> {
    let stat = statvfs(path)?;
    let used_blocks = stat.f_blocks.saturating_sub(stat.f_bfree);
    Ok((
        stat.f_frsize.saturating_mul(used_blocks),
        stat.f_frsize.saturating_mul(stat.f_bavail),
    ))
}

fn statvfs(path: &Path) -> io::Result<libc::statvfs> {
    let path = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: statvfs is plain numbers, for which zero is valid; `path` ends in NUL; `stat` is writable.
    let stat = unsafe {
        let mut stat: libc::statvfs = std::mem::zeroed();
        check(libc::statvfs(path.as_ptr(), &mut stat))?;
        stat
    };
    Ok(stat)
}

/// Sends a slice of a file to a non-blocking socket. Returns the bytes sent; 0 if the file ends at or before `offset`.
pub(crate) fn send_file(socket: RawFd, file: &impl AsRawFd, offset: u64, len: usize) -> io::Result<usize> {
    let mut offset = offset_of(offset)?;
    // SAFETY: `offset` is writable; both descriptors are borrowed by the caller.
    check_len(unsafe { libc::sendfile(socket, file.as_raw_fd(), &mut offset, len) })
}

pub(super) fn offset_of(offset: u64) -> io::Result<libc::off_t> {
    libc::off_t::try_from(offset).map_err(|_| io::ErrorKind::InvalidInput.into())
}
