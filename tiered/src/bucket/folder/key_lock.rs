//! The lock that makes the comparison and the replacement of an object one step, for all processes.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use twox_hash::XxHash3_64;

use super::files::create_in;

const PAUSE: Duration = Duration::from_millis(2);
/// A holder needs microseconds, unless its process is suspended. Other keys must not wait long for the threads then.
const ATTEMPTS_MAX: usize = 1000;

/// The kernel releases the lock of a process that dies.
pub(super) struct KeyLock {
    path: PathBuf,
    _file: File,
}

impl KeyLock {
    pub(super) fn take(root: &Path, key: &str) -> io::Result<KeyLock> {
        let name = format!("{:016x}", XxHash3_64::oneshot(key.as_bytes()));
        for _ in 0..ATTEMPTS_MAX {
            let (file, path) = create_in(&root.join(".locks"), &name)?;
            match file.try_lock() {
                // The previous holder may have removed the file that this process has opened.
                Ok(()) if is_at(&file, &path)? => return Ok(KeyLock { path, _file: file }),
                Ok(()) => {}
                Err(TryLockError::WouldBlock) => std::thread::sleep(PAUSE),
                Err(TryLockError::Error(error)) => return Err(error),
            }
        }
        Err(io::Error::other("another process holds the lock of the object"))
    }
}

impl Drop for KeyLock {
    fn drop(&mut self) {
        let _next_holder_removes_it = fs::remove_file(&self.path);
    }
}

fn is_at(file: &File, path: &Path) -> io::Result<bool> {
    // An open asks a network file system's server, where a stat may use a cache.
    match File::open(path) {
        Ok(named) => Ok(named.metadata()?.ino() == file.metadata()?.ino()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}
