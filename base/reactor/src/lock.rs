//! Keeps a second process out of a directory. Kafka locks with fcntl(2), and earlier releases with flock(2). On a local disk neither
//! kind of lock sees the other, so both are taken.

use std::fs;
use std::io;
use std::path::Path;

use crate::core::is_simulated;
use crate::file_system_type::FileSystemType;
#[cfg(feature = "simulation")]
use crate::sim::{SimLock, current_disk};
use crate::sys;

/// A lock that is held until dropped, or until the process ends.
#[derive(Debug)]
pub struct DirLock {
    _held: Held,
}

#[derive(Debug)]
#[allow(dead_code)] // why: held for their drops
enum Held {
    Os(fs::File),
    #[cfg(feature = "simulation")]
    Sim(SimLock),
}

impl Drop for Held {
    fn drop(&mut self) {
        // Closing is not enough. A child that another thread is starting has a copy of the descriptor until its `exec`, and the lock
        // would last as long as that copy.
        if let Held::Os(file) = self {
            let _ends_with_the_last_copy = sys::file::set_record_lock(file, libc::F_UNLCK);
            let _ends_with_the_last_copy = file.unlock();
        }
    }
}

/// Takes an exclusive lock. `path` is the lock file, created if missing, or a directory, whose lock file is `.lock`.
///
/// # Errors
/// `WouldBlock` if another process, or another lock of this process, holds the lock.
pub fn lock(path: &Path) -> io::Result<DirLock> {
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        let _held = Held::Sim(disk.lock(path)?);
        return Ok(DirLock { _held });
    }
    let path = if path.is_dir() {
        path.join(".lock")
    } else {
        path.to_owned()
    };
    let file = fs::OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)?;
    take_both(&file)?;
    let _held = Held::Os(file);
    Ok(DirLock { _held })
}

fn take_both(file: &fs::File) -> io::Result<()> {
    match sys::file::set_record_lock(file, libc::F_WRLCK) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Err(error),
        Err(_unsupported) => return sys::file::lock(file),
    }
    if sys::file::lock(file).is_ok() {
        return Ok(());
    }
    // A network file system may have only one kind of lock. Our own first lock then blocks the second, and one is enough.
    sys::file::set_record_lock(file, libc::F_UNLCK)?;
    sys::file::lock(file)?;
    let _needed_if_an_owner_has_just_ended = sys::file::set_record_lock(file, libc::F_WRLCK);
    Ok(())
}

/// Whether a process, also this one, has the file open for writing. The kernel does not tell for a network file system or for another
/// user's file, and the answer is then false.
pub fn has_writer(path: &Path) -> bool {
    let is_written = |file: fs::File| FileSystemType::of(&file).is_native() && sys::file::has_writer(&file);
    !is_simulated() && fs::File::open(path).is_ok_and(is_written)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: ringlog writes to a directory together with Kafka, or with an earlier release.
    #[test]
    fn both_kinds_of_lock_exclude_ours_and_are_excluded() {
        let kinds: [fn(&fs::File) -> io::Result<()>; 2] = [
            |file| sys::file::set_record_lock(file, libc::F_WRLCK),
            |file| Ok(file.try_lock()?),
        ];
        for take in kinds {
            let temp = tempfile::tempdir().unwrap();
            let other = fs::File::create(temp.path().join(".lock")).unwrap();
            let ours = lock(temp.path()).unwrap();
            assert_eq!(take(&other).unwrap_err().kind(), io::ErrorKind::WouldBlock);
            drop(ours);
            take(&other).unwrap();
            assert_eq!(lock(temp.path()).unwrap_err().kind(), io::ErrorKind::WouldBlock);
        }
    }

    /// Breaks in production: a directory that was just released is "in use by another process".
    #[test]
    fn a_dropped_lock_is_free_although_a_child_has_its_descriptor() {
        let temp = tempfile::tempdir().unwrap();
        let first = lock(temp.path()).unwrap();
        let Held::Os(file) = &first._held else {
            panic!("no simulation runs");
        };
        let _inherited = file.try_clone().unwrap();
        assert!(lock(temp.path()).is_err());
        drop(first);
        lock(temp.path()).unwrap();
    }
}
