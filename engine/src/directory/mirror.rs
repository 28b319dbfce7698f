//! Copies a partition's directory while the partition is in use. The closed segments come first. When writes have
//! stopped, the last step copies all files that have changed since.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use reactor::disk::{self, Stat};
use reactor::{File, OpenMode};

use crate::format::{FileKind, FileName, REUSED_SEGMENT, Suffix, if_found};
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
    partial: Option<Partial>,
}

/// A file that is being copied in pieces. The copy stays open, because only a descriptor that was open during a failed write-back is
/// sure to report it.
#[derive(Debug)]
struct Partial {
    name: String,
    stat: Stat,
    original: File,
    copy: File,
    copied_bytes: u64,
}

/// Bounds the memory for one piece.
const PIECE_BYTES_MAX: u64 = 8 << 20;

impl Mirror {
    /// Creates the empty directory `to`.
    pub fn begin(from: &Path, to: &Path) -> io::Result<Mirror> {
        disk::create_dir_all(to)?;
        Ok(Mirror {
            from: from.to_owned(),
            to: to.to_owned(),
            copied: BTreeMap::new(),
            partial: None,
        })
    }

    /// Copies up to `max_bytes` of the next file, and returns how many. A file is synced when it is complete. Returns `None` when no
    /// file is left to copy. Skips segments from offset `below` on, because they are still being written.
    pub fn copy_next(&mut self, below: Option<Offset>, max_bytes: u64) -> io::Result<Option<u64>> {
        if let Some(partial) = self.partial.take() {
            if disk::stat(&self.from.join(&partial.name)).is_ok_and(|stat| stat == partial.stat) {
                return self.copy_piece(partial, max_bytes).map(Some);
            }
            disk::remove_file(&self.to.join(&partial.name))?;
        }
        let names = self.names()?;
        self.remove_all_but(&names)?;
        for name in names {
            if let (Some(below), Some(file)) = (below, FileName::parse(&name))
                && file.base_offset >= below
            {
                continue;
            }
            // It changes with each sync, and is gone when the writes have stopped.
            if below.is_some() && name == REUSED_SEGMENT {
                continue;
            }
            let Some(stat) = if_found(disk::stat(&self.from.join(&name)))? else {
                continue;
            };
            // Retention may remove the file meanwhile. `finish` then removes the copy.
            if self.copied.get(&name) != Some(&stat)
                && let Some(bytes) = if_found(self.copy_file(name, stat, max_bytes))?
            {
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }

    /// Copies the whole file, or its first piece if it is longer than `max_bytes`.
    fn copy_file(&mut self, name: String, stat: Stat, max_bytes: u64) -> io::Result<u64> {
        let (from, to) = (self.from.join(&name), self.to.join(&name));
        self.copied.remove(&name);
        if stat.len <= max_bytes {
            disk::copy(&from, &to)?;
            self.copied.insert(name, stat);
            return Ok(stat.len);
        }
        let partial = Partial {
            name,
            stat,
            original: File::open_once(&from)?,
            copy: File::open(&to, OpenMode::Create)?,
            copied_bytes: 0,
        };
        partial.copy.set_len(0)?;
        self.copy_piece(partial, max_bytes)
    }

    fn copy_piece(&mut self, mut partial: Partial, max_bytes: u64) -> io::Result<u64> {
        let position = partial.copied_bytes;
        let wanted_bytes = (partial.stat.len - position).min(max_bytes.clamp(1, PIECE_BYTES_MAX));
        let mut piece = vec![0; wanted_bytes as usize];
        let count = partial.original.read_once_at(&mut piece, position)?;
        partial.copy.write_all_at(&piece[..count], position)?;
        partial.copied_bytes += count as u64;
        if partial.copied_bytes == partial.stat.len {
            partial.copy.sync_data_blocking()?;
            self.copied.insert(partial.name, partial.stat);
        } else if count > 0 {
            // Otherwise the disk would get the whole file at once, at its fsync.
            partial.copy.write_back_blocking(position..partial.copied_bytes)?;
            self.partial = Some(partial);
        }
        Ok(count as u64)
    }

    /// Removes the copies of files that the original no longer has. During a slow move, retention may delete all of them.
    fn remove_all_but(&mut self, sorted_names: &[String]) -> io::Result<()> {
        let is_gone = |name: &&String| sorted_names.binary_search(name).is_err();
        for name in Vec::from_iter(self.copied.keys().filter(is_gone).cloned()) {
            self.copied.remove(&name);
            disk::remove_file(&self.to.join(name))?;
        }
        Ok(())
    }

    /// Completes the copy and makes it durable. Call it when writes to the original have stopped.
    pub fn finish(&mut self) -> io::Result<()> {
        while self.copy_next(None, u64::MAX)?.is_some() {}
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
        let is_segment = |name: &str| FileName::parse(name).is_some_and(|name| name.kind == FileKind::Log);
        let partial = self.partial.as_ref().filter(|partial| is_segment(&partial.name));
        let whole_bytes: u64 = self.segments().map(|(_, stat)| stat.len).sum();
        whole_bytes + partial.map_or(0, |partial| partial.copied_bytes)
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

    /// The files of the log in the order of their names, without temporary and deleted ones.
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
        while mirror.copy_next(Some(Offset(10)), u64::MAX).unwrap().is_some() {}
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

    /// Breaks in production: a throttled move joins pieces of two versions of a segment, or fills its disk with deleted segments.
    #[test]
    fn a_copy_in_pieces_follows_the_original() {
        let temp = tempfile::tempdir().unwrap();
        let (from, to) = (temp.path().join("t-0"), temp.path().join("t-0.x-future"));
        disk::create_dir_all(&from).unwrap();
        write(&from, "00000000000000000000.log", b"first");
        write(&from, "00000000000000000005.log", b"second");
        let mut mirror = Mirror::begin(&from, &to).unwrap();
        let pieces = [(); 3].map(|()| mirror.copy_next(None, 4).unwrap());
        assert_eq!((pieces, mirror.size_bytes()), ([4, 1, 4].map(Some), 9));
        disk::remove_file(&from.join("00000000000000000000.log")).unwrap();
        write(&from, "00000000000000000005.log", b"compacted");
        while mirror.copy_next(None, 4).unwrap().is_some() {}
        assert_eq!((content(&to), mirror.size_bytes()), (content(&from), 9));
    }
}
