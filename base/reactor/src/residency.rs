//! Finds out which bytes of a file are in the page cache.
//!
//! | method | used on | cost for 64 KiB | for 512 KiB |
//! |---|---|---|---|
//! | `cachestat` | Linux 6.5 and later | 1 us | 5 us |
//! | reads of single bytes with `RWF_NOWAIT` | earlier kernels | 2 us and two `getrusage` | 9 us and the same |
//! | `mincore` of a mapping that is never accessed | overlayfs, whose pages belong to the file below; file systems without `RWF_NOWAIT` | 11 us | 20 us |
//! | none | ZFS, which has a cache of its own | | |

use std::cell::Cell;
use std::io;
use std::os::unix::fs::FileExt;

use crate::file_system_type::FileSystemType;
use crate::opened::OsFile;
use crate::sys;
use crate::sys::cache::page_bytes;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Residency {
    /// The whole range, except a few pages at most.
    Cached,
    /// Reading may wait for the disk. Missing pages are never dirty, because dirty pages are always in the cache.
    Missing,
}

/// The method that works for a file. Determined once for each open file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResidencyMethod {
    Cachestat,
    Probes,
    Mapping,
    Unknown,
}

impl ResidencyMethod {
    pub(crate) fn of(file: &std::fs::File) -> ResidencyMethod {
        // The files of these have no pages of their own.
        match FileSystemType::of(file) {
            FileSystemType::Zfs => return ResidencyMethod::Unknown,
            FileSystemType::Union => return ResidencyMethod::Mapping,
            _ => {}
        }
        if sys::cache::pages_cached(file, 0, 1).is_ok() {
            return ResidencyMethod::Cachestat;
        }
        match sys::file::read_resident_at(file, &mut [0], 0) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => ResidencyMethod::Mapping,
            _ => ResidencyMethod::Probes,
        }
    }
}

/// A range counts as cached if at most one in this many pages is missing: a fault for one page costs about as much as
/// the decision saves. A guess.
const PAGES_PER_MISSING: u64 = 64;

/// One byte is probed in each section of this size, because read-ahead loads and evicts pages in groups. A guess.
const PROBE_BYTES: u64 = 64 << 10;

/// Whether the page cache has a range. A part after the file's end counts as missing.
pub(crate) fn of(file: &OsFile, offset: u64, len: u64) -> Residency {
    let missing = match file.residency_method() {
        ResidencyMethod::Probes => u64::from(!probe(file, offset, len)) * u64::MAX,
        _ => missing(file, offset, len),
    };
    if missing <= pages(offset, len, page_bytes()) / PAGES_PER_MISSING {
        Residency::Cached
    } else {
        Residency::Missing
    }
}

/// Fills `buf` from a range that [`of`] has found cached.
///
/// # Errors
/// `WouldBlock` if the disk is still reading a page: `cachestat` counts such pages, too.
pub(crate) fn read_cached(file: &OsFile, buf: &mut [u8], offset: u64) -> io::Result<()> {
    let mut filled = 0;
    while filled < buf.len() && file.residency_method() == ResidencyMethod::Cachestat {
        match sys::file::read_resident_at(&**file, &mut buf[filled..], offset + filled as u64) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Err(error),
            Ok(0) | Err(_) => break, // the ordinary read reports the end or the error
            Ok(count) => filled += count,
        }
    }
    file.read_exact_at(&mut buf[filled..], offset + filled as u64)
}

/// Whether the page cache has every page of a range. Slower than [`of`] on kernels without `cachestat`.
#[cfg(feature = "simulation")]
pub(crate) fn has_all(file: &OsFile, offset: u64, len: u64) -> bool {
    missing(file, offset, len) == 0
}

/// The number of pages of a range that are not in the page cache, as far as it is known.
fn missing(file: &OsFile, offset: u64, len: u64) -> u64 {
    if len == 0 {
        return 0;
    }
    let page = page_bytes();
    let touched = pages(offset, len, page);
    let cached = match file.residency_method() {
        ResidencyMethod::Cachestat => sys::cache::pages_cached(&**file, offset, len).unwrap_or(0),
        ResidencyMethod::Probes => {
            let first = offset / page;
            let cached =
                (first..first + touched).filter(|number| is_there(file, (number * page).max(offset)));
            cached.count() as u64
        }
        ResidencyMethod::Mapping => {
            let pages = sys::cache::pages_mapped(&**file, offset, len).unwrap_or_default();
            pages.into_iter().filter(|is_cached| *is_cached).count() as u64
        }
        ResidencyMethod::Unknown => 0,
    };
    touched.saturating_sub(cached)
}

/// The number of bytes from `offset` on that can be read without waiting for the disk. For file systems without
/// `RWF_NOWAIT`.
pub(crate) fn cached_prefix(file: &OsFile, offset: u64, len: usize) -> usize {
    let page = page_bytes();
    let pages = match file.residency_method() {
        ResidencyMethod::Unknown => Vec::new(),
        _ => sys::cache::pages_mapped(&**file, offset, len as u64).unwrap_or_default(),
    };
    let cached = pages.iter().take_while(|is_cached| **is_cached).count() as u64;
    // A page that was just read is in memory, even if the file system cannot report it.
    let cached = cached.max(u64::from(file.was_fetched(offset / page)));
    let end = (offset / page + cached) * page;
    usize::try_from(end.saturating_sub(offset)).map_or(len, |cached| cached.min(len))
}

/// Whether a sample of the range's pages was in the cache before this call.
///
/// The kernel starts to read a missing page that is probed. If the thread loses its processor meanwhile, that read ends
/// first, and the probe succeeds. On a busy virtual machine this happens eight times in a row.
fn probe(file: &OsFile, offset: u64, len: u64) -> bool {
    let before = sys::thread::sectors_read();
    has_sample(file, offset, len) && sys::thread::sectors_read() == before
}

/// Probes single bytes. Their position within a section changes from call to call, so that a call does not take a page
/// that the last one has loaded for its whole section.
fn has_sample(file: &OsFile, offset: u64, len: u64) -> bool {
    thread_local! {
        static CALLS: Cell<u64> = const { Cell::new(0) };
    }
    let Some(last) = len.checked_sub(1) else {
        return true;
    };
    let spread = CALLS.replace(CALLS.get() + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    let mut at = offset + spread % PROBE_BYTES.min(len);
    while at < offset + last {
        if !is_there(file, at) {
            return false;
        }
        at += PROBE_BYTES;
    }
    is_there(file, offset + last)
}

fn is_there(file: &OsFile, offset: u64) -> bool {
    matches!(sys::file::read_resident_at(&**file, &mut [0], offset), Ok(1))
}

/// Pages that a range touches.
fn pages(offset: u64, len: u64, page: u64) -> u64 {
    let Some(last) = len.checked_sub(1) else { return 0 };
    offset.saturating_add(last) / page - offset / page + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: on machines with pages of 16 or 64 KiB, all data seems to be missing and is read around
    /// the cache.
    #[test]
    fn partly_used_pages_are_counted() {
        for (offset, len, page, want) in [
            (0, 0, 4096, 0),
            (0, 1, 4096, 1),
            (4095, 1, 4096, 1),
            (4095, 2, 4096, 2),
            (0, 4096, 4096, 1),
            (1, 8192, 4096, 3),
            (0, 512 << 10, 64 << 10, 8),
            (4096, 64 << 10, 64 << 10, 2),
            (16 << 10, 16 << 10, 16 << 10, 1),
        ] {
            assert_eq!(pages(offset, len, page), want, "{len} bytes at {offset}");
        }
        assert!(pages(u64::MAX, u64::MAX, 4096) >= 1);
    }
}
