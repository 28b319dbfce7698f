//! Finds out whether direct writes to a file's blocks change no metadata, and how they reach stable storage.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::file_system_type::FileSystemType;
#[cfg(feature = "simulation")]
use crate::sim::current_disk;
use crate::sys;

/// The event that makes a direct write to written blocks durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DurableBy {
    /// Only the write's own sync makes it durable.
    OwnSync,
    /// The write's own sync, or any synced write to the same file system that begins after it has ended. The
    /// device has no way to store one write alone (FUA), so each synced write empties its whole cache.
    AnyFlush,
}

/// A file that has only written blocks, and whose content nobody else can see any more.
#[derive(Debug)]
pub struct Overwritable {
    pub bytes: u64,
    pub durable_by: DurableBy,
    /// Meanwhile the file counts as used for everybody else who asks.
    _open: Option<fs::File>,
}

/// `None` if the file has another name, is open anywhere, has holes, or its file system does not write in place. `flushed` is
/// where the caller makes synced writes. Drops the file from the page cache. Blocking.
pub fn overwritable(path: &Path, flushed: &Path) -> io::Result<Option<Overwritable>> {
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        let is_apart = disk.are_on_different_disks(path, flushed);
        return Ok(disk.overwritable(path)?.map(|(bytes, durable_by)| Overwritable {
            bytes,
            durable_by: if is_apart { DurableBy::OwnSync } else { durable_by },
            _open: None,
        }));
    }
    let Some(file) = sys::file::open_unshared(path)? else {
        return Ok(None);
    };
    let (metadata, file_system) = (file.metadata()?, FileSystemType::of(&file));
    let bytes = metadata.len();
    if bytes == 0 || !file_system.writes_in_place() {
        return Ok(None);
    }
    // A page that stays waits in a socket. A write through the page cache would change it there.
    sys::cache::drop_clean(&file, 0);
    if sys::cache::pages_mapped(&file, 0, bytes)?.contains(&true) || sys::file::first_hole(&file)? < bytes {
        return Ok(None);
    }
    // Not on XFS: `cp` may share the blocks with a copy at any time, and the next write then moves them.
    let is_flushed_along = file_system == FileSystemType::Ext4
        && sys::file::takes_direct_io(&file)
        // An error of another disk must not look like a failure of this one.
        && fs::metadata(flushed).is_ok_and(|flushed| flushed.dev() == metadata.dev())
        && lacks_fua(metadata.dev());
    Ok(Some(Overwritable {
        bytes,
        durable_by: match is_flushed_along {
            true => DurableBy::AnyFlush,
            false => DurableBy::OwnSync,
        },
        _open: Some(file),
    }))
}

/// False if the kernel does not say.
fn lacks_fua(device: u64) -> bool {
    let dir = format!("/sys/dev/block/{}:{}", libc::major(device), libc::minor(device));
    // A partition has the queue of its disk.
    let fua = fs::read_to_string(format!("{dir}/queue/fua"))
        .or_else(|_| fs::read_to_string(format!("{dir}/../queue/fua")));
    fua.is_ok_and(|fua| fua.trim() == "0")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a backup, or a consumer of old records, gets the bytes of another segment.
    #[test]
    fn only_a_whole_file_that_nobody_else_has_is_written_over() {
        let dir = tempfile::tempdir().unwrap();
        let (path, link) = (dir.path().join("file"), dir.path().join("link"));
        fs::write(&path, vec![7; 64 << 10]).unwrap();
        let file = fs::File::options().write(true).open(&path).unwrap();
        file.sync_all().unwrap();
        let is_in_place = FileSystemType::of(&file).writes_in_place();
        let bytes = || overwritable(&path, dir.path()).unwrap().map(|found| found.bytes);
        assert_eq!(bytes(), None, "it is open");
        drop(file);
        assert_eq!(bytes(), is_in_place.then_some(64 << 10));
        fs::hard_link(&path, &link).unwrap();
        assert_eq!(bytes(), None, "it has another name");
        fs::remove_file(&link).unwrap();
        let file = fs::File::options().write(true).open(&path).unwrap();
        file.set_len(1 << 20).unwrap();
        drop(file);
        assert_eq!(bytes(), None, "it has a hole");
    }
}
