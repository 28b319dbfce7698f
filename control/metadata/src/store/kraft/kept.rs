//! Copies of the log's files, made before the leader's log takes their place. A copy has the name of its original and a suffix, so no
//! start reads it.

use std::io;
use std::path::{Path, PathBuf};

use reactor::disk;
use types::Offset;

use crate::store::embedded::{secrecy, segment, snapshot};

/// The copy before the last snapshot of a leader. A snapshot does not prove that its log had this replica's records.
pub(super) const REPLACED: &str = ".replaced";

/// The suffix of a copy that has records which a rebuild has given up. Only an operator removes it.
pub(super) fn before_rebuild(end: Offset) -> String {
    format!(".before-rebuild-{end}")
}

/// Copies the segments and snapshots in `dir`, and reads each copy back. Replaces an earlier copy with this suffix.
pub(super) async fn copy(dir: PathBuf, suffix: String) -> io::Result<()> {
    reactor::background(move || {
        remove(&dir, &suffix)?;
        let mut names = disk::read_dir(&dir)?.into_iter().map(|entry| entry.name);
        names.try_for_each(|name| copy_file(&dir, &name, &suffix))
    })
    .await
}

fn copy_file(dir: &Path, name: &str, suffix: &str) -> io::Result<()> {
    if segment::parse_file_name(name).is_none() && snapshot::parse_file_name(name).is_none() {
        return Ok(());
    }
    let bytes = match disk::read(&dir.join(name)) {
        // A snapshot of this replica has just superseded it.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        bytes => bytes?,
    };
    let path = dir.join(format!("{name}{suffix}"));
    secrecy::write_atomic(&path, &bytes)?;
    match disk::read(&path)? == bytes {
        true => Ok(()),
        false => Err(io::Error::other("the copy differs from its original")),
    }
}

/// Removes the copy with this suffix, also an unfinished one.
pub(super) fn remove(dir: &Path, suffix: &str) -> io::Result<()> {
    let mut entries = disk::read_dir(dir)?;
    entries.retain(|entry| entry.name.trim_end_matches(".tmp").ends_with(suffix));
    let mut paths = entries.iter().map(|entry| dir.join(&entry.name));
    paths.try_for_each(|path| disk::remove_file(&path))
}
