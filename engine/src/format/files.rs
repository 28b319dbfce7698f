//! Finds and reads the files of a directory, and names the errors of their content. Reads block.

use std::error::Error;
use std::io;
use std::path::Path;

use reactor::disk;

use super::file_name::{FileKind, FileName, Suffix};
use types::Offset;

/// The base offsets of the files of one kind that have no further suffix.
pub(crate) fn live_files(dir: &Path, kind: FileKind) -> io::Result<Vec<Offset>> {
    let entries = disk::read_dir(dir)?;
    let names = entries.iter().filter_map(|entry| FileName::parse(&entry.name));
    let live = names.filter(|name| name.kind == kind && name.suffix == Suffix::Live);
    Ok(live.map(|name| name.base_offset).collect())
}

/// `None` if the operation has failed because its file is missing.
pub(crate) fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

pub(crate) fn read_or_empty(path: &Path) -> io::Result<Vec<u8>> {
    if_found(disk::read(path)).map(Option::unwrap_or_default)
}

pub(crate) fn damaged(damage: impl Into<Box<dyn Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, damage)
}

/// Whether a file is not as it was written: its bytes are invalid, it is too short, or it is gone.
pub(crate) fn is_bad_file(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidData, NotFound, UnexpectedEof};
    matches!(error.kind(), InvalidData | NotFound | UnexpectedEof)
}
