//! The file that has the log start.
//!
//! The offset is in the name of an empty file, `ringlog-log-start-<offset>`. So it needs no block of a full disk, cannot be
//! torn, and costs a start no read. A change is one rename and one fsync of the directory, whatever the number of partitions.

use std::io;
use std::path::{Path, PathBuf};

use reactor::disk;

use types::Offset;

const PREFIX: &str = "ringlog-log-start-";

/// The log start in a file's name. `None` for other files.
pub fn parse(name: &str) -> Option<Offset> {
    let digits = name.strip_prefix(PREFIX)?;
    let is_valid = digits.len() == 20 && digits.bytes().all(|byte| byte.is_ascii_digit());
    digits.parse().ok().filter(|_| is_valid).map(Offset)
}

/// Lowers the stored log start of a log that was truncated below it, and syncs the change. Blocking.
pub(crate) fn lower_to(dir: &Path, start: Offset) -> io::Result<()> {
    for entry in disk::read_dir(dir)? {
        if parse(&entry.name).is_some_and(|named| named > start) {
            disk::rename(&dir.join(&entry.name), &path(dir, start))?;
            disk::sync_dir(dir)?;
        }
    }
    Ok(())
}

pub(crate) fn path(dir: &Path, start: Offset) -> PathBuf {
    dir.join(format!("{PREFIX}{:020}", start.0))
}
