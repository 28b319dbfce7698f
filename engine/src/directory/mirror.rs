//! Copies a partition's directory while the partition is in use. The closed segments come first. When writes have
//! stopped, the last step copies all files that have changed since.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use reactor::disk::{self, Stat};

use crate::log::file_name::{FileKind, FileName, REUSED_SEGMENT, Suffix};
use types::Offset;

/// The copy of a partition's directory. All methods block.
///
/// A file counts as copied while the original is still the same file, with the same length and modification time as
/// when the copy began. This also detects segments that compaction has replaced.
#[derive(Debug)]
pub struct Mirror {
    from: PathBuf,
    to: PathBuf,
    copied: BTreeMap<String, Stat>,
}

impl Mirror {
    /// Creates the empty directory `to`.
    pub fn begin(from: &Path, to: &Path) -> io::Result<Mirror> {
        disk::create_dir_all(to)?;
        Ok(Mirror {
            from: from.to_owned(),
            to: to.to_owned(),
            copied: BTreeMap::new(),
        })
    }

    /// Copies one more file, syncs it, and returns its size. Returns `None` when no file is left to copy. Skips
    /// segments from offset `below` on, because they are still being written.
    pub fn copy_next(&mut self, below: Option<Offset>) -> io::Result<Option<u64>> {
        for name in self.names()? {
            if let (Some(below), Some(file)) = (below, FileName::parse(&name))
                && file.base_offset >= below
            {
                continue;
            }
            // It changes with each sync, and is gone when the writes have stopped.
            if below.is_some() && name == REUSED_SEGMENT {
                continue;
            }
            let path = self.from.join(&name);
            let stat = match disk::stat(&path) {
                Ok(stat) => stat,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            };
            if self.copied.get(&name) == Some(&stat) {
                continue;
            }
            match disk::copy(&path, &self.to.join(&name)) {
                Ok(()) => {
                    self.copied.insert(name, stat);
                    return Ok(Some(stat.len));
                }
                // Retention removed the file meanwhile. `finish` removes the copy.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Completes the copy and makes it durable. Call it when writes to the original have stopped.
    pub fn finish(&mut self) -> io::Result<()> {
        while self.copy_next(None)?.is_some() {}
        let names = self.names()?;
        for entry in disk::read_dir(&self.to)? {
            if !names.contains(&entry.name) {
                disk::remove_file(&self.to.join(&entry.name))?;
            }
        }
        disk::sync_dir(&self.to)
    }

    /// Size of the segments copied so far.
    pub fn size_bytes(&self) -> u64 {
        self.segments().map(|(_, stat)| stat.len).sum()
    }

    /// The base offset of the last copied segment. The copy has all records before it.
    pub fn copied_to(&self) -> Offset {
        self.segments()
            .map(|(base_offset, _)| base_offset)
            .max()
            .unwrap_or(Offset::ZERO)
    }

    fn segments(&self) -> impl Iterator<Item = (Offset, &Stat)> {
        self.copied.iter().filter_map(|(name, stat)| {
            let name = FileName::parse(name).filter(|name| name.kind == FileKind::Log)?;
            Some((name.base_offset, stat))
        })
    }

    /// The files of the log, without temporary and deleted ones.
    fn names(&self) -> io::Result<Vec<String>> {
        let entries = disk::read_dir(&self.from)?.into_iter();
        let names = entries.filter(|entry| !entry.is_dir && !entry.name.ends_with(".tmp"));
        let live =
            names.filter(|entry| FileName::parse(&entry.name).is_none_or(|name| name.suffix == Suffix::Live));
        Ok(live.map(|entry| entry.name).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(dir: &Path, name: &str, bytes: &[u8]) {
        disk::write_atomic(&dir.join(name), bytes).unwrap();
    }

    fn content(dir: &Path) -> Vec<(String, Vec<u8>)> {
        let entries = disk::read_dir(dir).unwrap().into_iter();
        let files = entries.map(|entry| {
            let bytes = disk::read(&dir.join(&entry.name)).unwrap();
            (entry.name, bytes)
        });
        files.collect()
    }

    #[test]
    fn the_copy_includes_changes_made_meanwhile() {
        // Otherwise a move would bring back segments that compaction replaced or retention deleted.
        let temp = tempfile::tempdir().unwrap();
        let (from, to) = (temp.path().join("t-0"), temp.path().join("t-0.x-future"));
        disk::create_dir_all(&from).unwrap();
        write(&from, "00000000000000000000.log", b"first");
        write(&from, "00000000000000000005.log", b"second");
        write(&from, "00000000000000000010.log", b"active");
        write(&from, "00000000000000000000.log.deleted", b"old");
        write(&from, "partition.metadata", b"version: 0");
        write(&from, REUSED_SEGMENT, b"changes all the time");
        let mut mirror = Mirror::begin(&from, &to).unwrap();
        while mirror.copy_next(Some(Offset(10))).unwrap().is_some() {}
        assert!(!disk::exists(&to.join(REUSED_SEGMENT)));
        assert_eq!((mirror.size_bytes(), mirror.copied_to()), (11, Offset(5)));
        assert!(!disk::exists(&to.join("00000000000000000010.log")));
        disk::remove_file(&from.join("00000000000000000000.log")).unwrap();
        write(&from, "00000000000000000005.log", b"sec0nd");
        write(&from, "00000000000000000010.log", b"active and closed");
        write(&from, "00000000000000000010.index", b"derived");
        disk::remove_file(&from.join("00000000000000000000.log.deleted")).unwrap();
        mirror.finish().unwrap();
        assert_eq!(content(&to), content(&from));
    }
}
