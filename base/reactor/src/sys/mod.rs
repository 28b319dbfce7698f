//! Wrappers of system calls, each with its safety proof.

#![allow(unsafe_code, reason = "system calls")]

pub(crate) mod aio;
pub(crate) mod cache;
pub(crate) mod fd;
pub(crate) mod file;
pub(crate) mod memory;
pub(crate) mod name;
pub(crate) mod pipe;
pub(crate) mod socket;
pub(crate) mod thread;

use std::io;

/// Converts the C convention "-1 and errno" to a result.
pub(crate) fn check(result: libc::c_int) -> io::Result<libc::c_int> {
    if result < 0 {
        Err(io::Error::last_os_error())
    } else {
        Ok(result)
    }
}

/// Like [`check`], for calls that return a count.
pub(crate) fn check_len(result: libc::ssize_t) -> io::Result<usize> {
    usize::try_from(result).map_err(|_| io::Error::last_os_error())
}
