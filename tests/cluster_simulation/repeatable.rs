//! Replaces the system's randomness: in every run of a seed, hash maps of the standard library must iterate in the same order.

#![allow(unsafe_code, reason = "replaces a function of libc")]

use std::cell::Cell;

thread_local! {
    static NEXT: Cell<u8> = const { Cell::new(0) };
}

/// Replaces the C library's function. Every thread gets the same bytes in the same order. Nothing here needs a secret.
///
/// # Safety
/// Same as for the original: `len` bytes at `buffer` are writable.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut u8, len: usize, _flags: u32) -> isize {
    for at in 0..len {
        let byte = NEXT.with(|next| next.replace(next.get().wrapping_mul(5).wrapping_add(113)));
        // SAFETY: the caller lends `len` bytes.
        unsafe { buffer.add(at).write(byte) };
    }
    len as isize
}
