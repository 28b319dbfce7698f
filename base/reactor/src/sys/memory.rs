//! Memory from the kernel.

use std::io;
use std::ptr::NonNull;

use super::cache::page_bytes;

/// Memory that [`Mapping::populated`] touches before it lets other threads run.
const POPULATED_PER_TURN: usize = 64 << 10;

/// The size of a mapping's pages, as a wish to the kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PageSize {
    Small,
    Huge,
}

/// An anonymous memory mapping.
#[derive(Debug)]
pub(crate) struct Mapping {
    pub(crate) start: NonNull<u8>,
    pub(crate) bytes: usize,
}

// SAFETY: it owns its memory, which belongs to no thread.
unsafe impl Send for Mapping {}
// SAFETY: no method accesses the memory through `&`.
unsafe impl Sync for Mapping {}

impl Mapping {
    pub(crate) fn new(bytes: usize) -> io::Result<Mapping> {
        // SAFETY: a fresh private mapping; no existing memory is touched.
        let start = unsafe {
            libc::mmap(
                std::ptr::null_mut(),
                bytes,
                libc::PROT_READ | libc::PROT_WRITE,
                libc::MAP_PRIVATE | libc::MAP_ANONYMOUS,
                -1,
                0,
            )
        };
        if start == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        let start =
            NonNull::new(start.cast()).ok_or_else(|| io::Error::other("mmap returned a null address"))?;
        Ok(Mapping { start, bytes })
    }

    pub(crate) fn with_pages(bytes: usize, size: PageSize) -> io::Result<Mapping> {
        let mapping = Mapping::new(bytes)?;
        let advice = match size {
            PageSize::Small => libc::MADV_NOHUGEPAGE,
            PageSize::Huge => libc::MADV_HUGEPAGE,
        };
        // SAFETY: the range is the mapping, and the advice changes none of its bytes.
        let _only_a_hint = unsafe { libc::madvise(mapping.start.as_ptr().cast(), bytes, advice) };
        Ok(mapping)
    }

    /// Writes a zero to each page, so that later writes cause no page fault. Takes milliseconds: for helper threads.
    pub(crate) fn populated(self) -> Mapping {
        for at in (0..self.bytes).step_by(page_bytes() as usize) {
            // SAFETY: within the mapping, which this function owns.
            unsafe { self.start.add(at).write_volatile(0) };
            if at > 0 && at.is_multiple_of(POPULATED_PER_TURN) {
                std::thread::yield_now();
            }
        }
        self
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: `new` mapped it with this length, and all references to it borrow `self`.
        unsafe { libc::munmap(self.start.as_ptr().cast(), self.bytes) };
    }
}
