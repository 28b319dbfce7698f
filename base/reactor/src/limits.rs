//! Limits of this process.

#![allow(unsafe_code, reason = "system calls")]

use std::fs;
use std::io;

use crate::core::is_simulated;

/// Raises the limit of open files to the maximum that the machine allows, and returns it. Shells and init systems often
/// start programs with 1,024, because old programs fail above.
pub fn raise_file_limit() -> io::Result<u64> {
    let mut limit = file_limit()?;
    if limit.rlim_cur < limit.rlim_max {
        limit.rlim_cur = limit.rlim_max;
        // SAFETY: reads `limit`.
        if unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &limit) } != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(limit.rlim_cur)
}

fn file_limit() -> io::Result<libc::rlimit> {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: `limit` is a valid rlimit to write to.
    if unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(limit)
}

/// Descriptors of this process, including connections and rings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileUse {
    pub open: u64,
    pub limit: u64,
}

/// The descriptors in use now. Blocking: before Linux 6.2 the call has to count them, about 100 ns each. The simulated
/// machine has no limit.
pub fn file_use() -> io::Result<FileUse> {
    if is_simulated() {
        return Ok(FileUse {
            open: 0,
            limit: u64::MAX,
        });
    }
    let limit = file_limit()?.rlim_cur;
    let of_process = "/proc/self/fd";
    let open = match fs::metadata(of_process)?.len() {
        0 => match fs::read_dir(of_process) {
            Ok(entries) => entries.count() as u64,
            Err(error) if error.raw_os_error() == Some(libc::EMFILE) => limit,
            Err(error) => return Err(error),
        },
        open => open,
    };
    Ok(FileUse { open, limit })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptors_in_use_are_counted() {
        let before = file_use().unwrap();
        let held: Vec<_> = (0..50).map(|_| fs::File::open("/dev/null").unwrap()).collect();
        let after = file_use().unwrap();
        assert!(
            after.open >= 50 && after.open <= after.limit,
            "{before:?} {after:?}"
        );
        drop(held);
    }

    /// Breaks in production: a broker started from a shell rejects the 1,000th connection.
    #[test]
    fn the_file_limit_is_never_lowered() {
        let first = super::raise_file_limit().unwrap();
        assert!(first >= 256);
        assert_eq!(super::raise_file_limit().unwrap(), first);
    }
}
