//! Directories and whole files. Every function here blocks the thread. They are for starting, rolling and deleting,
//! never for work per request. Long operations (large trees, many files) run in [`crate::background`].

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use crate::core::is_simulated;
pub use crate::device::{Device, Turn};
pub use crate::device_queue::{OPERATION_BYTES, PIECE_BYTES};
use crate::file::{File, OpenMode};
pub use crate::file_error::FileError;
use crate::file_error::of_sync;
use crate::file_system_type::FileSystemType;
pub use crate::filesystem::FileSystem;
pub use crate::lock::{DirLock, has_writer, lock};
pub use crate::overwrite::{DurableBy, Overwritable, overwritable};
#[cfg(feature = "simulation")]
use crate::sim::current_disk;
use crate::sys;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirEntry {
    pub name: String,
    pub is_dir: bool,
}

/// Size of the file system of a path, in bytes. `free` is the space for ordinary users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    pub total: u64,
    pub free: u64,
}

/// Creates real directories that other users cannot enter, so the modes of the files in them do not matter. The umask decides about
/// the group, which may read backups or share a bucket. Existing directories keep their modes.
pub fn dir_builder() -> fs::DirBuilder {
    const OWNER_AND_GROUP: u32 = 0o770;
    let mut builder = fs::DirBuilder::new();
    builder.mode(OWNER_AND_GROUP);
    builder
}

/// The new directories get the mode of [`dir_builder`].
pub fn create_dir_all(path: &Path) -> io::Result<()> {
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        return disk.create_dir_all(path);
    }
    dir_builder().recursive(true).create(path)
}

/// Takes all permissions on a file or directory from the group and from others. The simulated disk has no permissions.
pub fn restrict_to_owner(path: &Path) -> io::Result<()> {
    const GROUP_AND_OTHERS: u32 = 0o077;
    if is_simulated() {
        return Ok(());
    }
    let mode = fs::metadata(path)?.permissions().mode();
    match mode & GROUP_AND_OTHERS {
        0 => Ok(()),
        _ => fs::set_permissions(path, fs::Permissions::from_mode(mode & !GROUP_AND_OTHERS)),
    }
}

/// Lists a directory, sorted by name. Skips names that are not UTF-8, because ringlog never creates them.
pub fn read_dir(path: &Path) -> io::Result<Vec<DirEntry>> {
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        return disk.read_dir(path);
    }
    let mut entries = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        let Ok(name) = entry.file_name().into_string() else {
            continue;
        };
        let is_dir = match entry.path().metadata() {
            Ok(metadata) => metadata.is_dir(), // follows a link: a partition may be linked to another disk
            Err(e) if e.kind() == io::ErrorKind::NotFound => entry.file_type()?.is_dir(),
            Err(e) => return Err(e),
        };
        entries.push(DirEntry { name, is_dir });
    }
    entries.sort();
    Ok(entries)
}

pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    if is_simulated() {
        let file = File::open(path, OpenMode::Read)?;
        let len = usize::try_from(file.len()?).map_err(|_| io::ErrorKind::FileTooLarge)?;
        let mut bytes = vec![0; len];
        file.read_exact_at(&mut bytes, 0)?;
        return Ok(bytes);
    }
    fs::read(path)
}

/// Replaces a file as a whole: after a crash it has either the old or the new content. Writes `<path>.tmp` beside it,
/// syncs, renames, and syncs the directory.
pub fn write_atomic(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let staged = staged(path);
    write_synced(&staged, bytes)?;
    rename(&staged, path)?;
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => sync_dir(parent),
        _ => sync_dir(Path::new(".")),
    }
}

/// The first half of [`write_atomic`], for callers that replace many files and sync them together: writes `<path>.tmp`
/// without a sync.
pub fn stage(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let file = File::open(&staged(path), OpenMode::Create)?;
    file.set_len(0)?;
    file.write_all_at(bytes, 0)
}

/// The second half: renames the file after the caller has synced it. Does not sync the directory.
pub fn publish_staged(path: &Path) -> io::Result<()> {
    rename(&staged(path), path)
}

fn staged(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".tmp");
    PathBuf::from(name)
}

fn write_synced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if is_simulated() {
        let file = File::open(path, OpenMode::Create)?;
        file.set_len(0)?;
        file.write_all_at(bytes, 0)?;
        return file.sync_data_blocking();
    }
    let mut file = fs::File::create(path)?;
    file.write_all(bytes)?;
    file.sync_all().map_err(of_sync)
}

pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        return disk.rename(from, to);
    }
    fs::rename(from, to)
}

pub fn remove_file(path: &Path) -> io::Result<()> {
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        return disk.remove_file(path);
    }
    fs::remove_file(path)
}

/// Like [`remove_file`], but a missing file is no error.
pub fn remove_if_present(path: &Path) -> io::Result<()> {
    match remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

pub fn remove_dir_all(path: &Path) -> io::Result<()> {
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        return disk.remove_dir_all(path);
    }
    fs::remove_dir_all(path)
}

/// Attributes that show whether a file has changed. The simulated disk only has the length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stat {
    pub len: u64,
    pub inode: u64,
    pub modified_ns: i128,
}

pub fn stat(path: &Path) -> io::Result<Stat> {
    use std::os::unix::fs::MetadataExt;
    if is_simulated() {
        let len = File::open(path, OpenMode::Read)?.len()?;
        return Ok(Stat {
            len,
            inode: 0,
            modified_ns: 0,
        });
    }
    let metadata = fs::metadata(path)?;
    Ok(Stat {
        len: metadata.len(),
        inode: metadata.ino(),
        modified_ns: i128::from(metadata.mtime()) * 1_000_000_000 + i128::from(metadata.mtime_nsec()),
    })
}

/// Copies a file and syncs the copy.
pub fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if is_simulated() {
        return write_atomic(to, &read(from)?);
    }
    fs::copy(from, to)?;
    fs::File::open(to)?.sync_all().map_err(of_sync)
}

/// Whether a path exists. Returns false on errors too.
pub fn exists(path: &Path) -> bool {
    is_there(path).unwrap_or(false)
}

/// Like [`exists`], but returns errors of the disk. For decisions where a wrong answer costs data.
pub fn is_there(path: &Path) -> io::Result<bool> {
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        return Ok(disk.exists(path));
    }
    path.try_exists()
}

/// Makes creations, renames and removals in a directory durable.
pub fn sync_dir(path: &Path) -> io::Result<()> {
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        return disk.sync_dir(path);
    }
    fs::File::open(path)?.sync_all().map_err(of_sync)
}

/// Fsyncs a directory and each of its files. It replaces `syncfs` where that is not reliable: see [`FileSystem::can_sync_all`].
pub fn sync_files(dir: &Path) -> io::Result<()> {
    for entry in read_dir(dir)?.iter().filter(|entry| !entry.is_dir) {
        match File::open(&dir.join(&entry.name), OpenMode::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            opened => opened?.sync_data_blocking()?,
        }
    }
    sync_dir(dir)
}

/// Whether a path exists only because its file system ignores case: the directory lists it with another spelling.
pub fn is_case_alias(path: &Path) -> io::Result<bool> {
    let (Some(parent), Some(name)) = (path.parent(), path.file_name().and_then(|name| name.to_str())) else {
        return Ok(false);
    };
    // A listing is costly, and needless if another spelling finds nothing.
    let spellings = [name.to_ascii_uppercase(), name.to_ascii_lowercase()];
    match spellings.iter().find(|other| *other != name) {
        Some(other) if is_there(&parent.join(other))? && is_there(path)? => {
            Ok(read_dir(parent)?.iter().all(|entry| entry.name != name))
        }
        _ => Ok(false),
    }
}

pub fn space(path: &Path) -> io::Result<Space> {
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        return disk.space(path).map(|(total, free)| Space { total, free });
    }
    let (total, free) = sys::file::space(path)?;
    Ok(Space { total, free })
}

/// Calls `visit` with the name and the allocated bytes of `path` and of all entries below it, as `du` counts them. Skips entries that
/// vanish or cannot be read, and those on another file system than `device`. Follows a link only at `path` itself. The simulated disk
/// has no blocks, so nothing is visited there.
pub fn visit_allocated(path: &Path, device: u64, visit: &mut dyn FnMut(&str, u64)) {
    use std::os::unix::fs::MetadataExt;
    /// The unit of `st_blocks`.
    const STAT_BLOCK_BYTES: u64 = 512;
    if is_simulated() {
        return;
    }
    let mut note = |path: PathBuf, metadata: io::Result<fs::Metadata>| {
        let metadata = metadata.ok().filter(|metadata| metadata.dev() == device)?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        visit(&name, metadata.blocks() * STAT_BLOCK_BYTES);
        metadata.is_dir().then_some(path)
    };
    let mut dirs = Vec::from_iter(note(path.to_owned(), fs::metadata(path)));
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
            dirs.extend(note(entry.path(), entry.metadata()));
        }
    }
}

/// Whether two paths are known to be on different file systems.
pub fn are_on_different_devices(one: &Path, other: &Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    #[cfg(feature = "simulation")]
    if let Some(disk) = current_disk() {
        return disk.are_on_different_disks(one, other);
    }
    matches!((fs::metadata(one), fs::metadata(other)), (Ok(one), Ok(other)) if one.dev() != other.dev())
}

/// Whether a path is known to be on tmpfs, whose files no fsync makes durable.
pub fn is_in_memory(path: &Path) -> bool {
    !is_simulated()
        && fs::File::open(path).is_ok_and(|file| FileSystemType::of(&file) == FileSystemType::Tmpfs)
}

/// The file system of a path, as `df` shows it. Blocks that are reserved for root are neither used nor available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// The id of the file system, equal for all its paths.
    pub device: u64,
    pub used_bytes: u64,
    pub available_bytes: u64,
}

pub fn usage(path: &Path) -> io::Result<Usage> {
    use std::os::unix::fs::MetadataExt;
    let (device, (used_bytes, available_bytes)) = if is_simulated() {
        let Space { total, free } = space(path)?;
        (0, (total.saturating_sub(free), free))
    } else {
        (fs::metadata(path)?.dev(), sys::file::usage(path)?)
    };
    Ok(Usage {
        device,
        used_bytes,
        available_bytes,
    })
}
