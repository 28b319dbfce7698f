//! The program's memory allocator.

#![allow(unsafe_code, reason = "calls mimalloc")]

use std::alloc::{GlobalAlloc, Layout};

use libmimalloc_sys as mi;

/// mimalloc. The crate of that name asks for an alignment in each call, which takes a slow path for every block above 1 KiB.
#[derive(Debug)]
pub struct Allocator;

impl Allocator {
    /// Returns to the kernel the pages that any thread has freed about a second ago, or earlier. mimalloc itself does so only when it
    /// frees another page, which a quiet process may never do. Blocking.
    pub fn purge() {
        // SAFETY: no pointers, and any thread may call it at any time.
        unsafe { mi::mi_collect(false) }
    }
}

/// Each block of mimalloc has at least this alignment.
const USUAL_ALIGN: usize = size_of::<usize>();

// SAFETY: mimalloc returns null or an unused block with the size and the alignment, and any thread may free it.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: no pointers; the alignment of a layout is a power of two.
        unsafe {
            match layout.align() {
                ..=USUAL_ALIGN => mi::mi_malloc(layout.size()).cast(),
                align => mi::mi_malloc_aligned(layout.size(), align).cast(),
            }
        }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: as in `alloc`.
        unsafe { mi::mi_zalloc_aligned(layout.size(), layout.align()).cast() }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller has the block from this allocator.
        unsafe { mi::mi_realloc_aligned(block.cast(), size, layout.align()).cast() }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, _: Layout) {
        // SAFETY: the caller has the block from this allocator, and no longer uses it.
        unsafe { mi::mi_free(block.cast()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: direct I/O rejects a buffer, or a vector instruction faults.
    #[test]
    fn blocks_have_their_alignment() {
        for align in [1, 8, 16, 128, 4096] {
            for size in [1, 8, 24, 1_000, 1_032, 70_000] {
                let layout = Layout::from_size_align(size, align).unwrap();
                // SAFETY: the size is positive.
                for block in [(); 8].map(|()| unsafe { Allocator.alloc(layout) }) {
                    assert!(
                        !block.is_null() && block.addr().is_multiple_of(align),
                        "{layout:?}"
                    );
                    // SAFETY: it was allocated above, with this layout.
                    unsafe { Allocator.dealloc(block, layout) };
                }
            }
        }
    }
}
