//! Creates the directory of a partition, and writes its topic id before the first record.

use std::path::Path;

use uuid::Uuid;

use crate::format::{PARTITION_METADATA, partition_metadata, stray_dir};

/// Makes the directory belong to exactly this topic. Blocking; syncs three times.
///
/// It may belong to a deleted topic of the same name, if the process ended before deleting it. Those records must not appear in the new
/// topic, so that directory is renamed first. It is not deleted: if the damage is in the topic id, the records may be the only copy.
///
/// Also syncs the parent directory. Timeline of the loss otherwise: the topic is created, records are synced
/// and acknowledged, power fails. The log directory has no entry for the partition's directory, and all
/// records are lost.
pub(super) fn claim(directory: &Path, topic_id: Uuid) -> std::io::Result<()> {
    let path = directory.join(PARTITION_METADATA);
    if reactor::disk::exists(&path) {
        // An unreadable file makes the open fail, and the error names it.
        let found = partition_metadata::parse(&reactor::disk::read(&path)?);
        if found.map_or(true, |found| found == topic_id) {
            return Ok(());
        }
        check_spelling(directory)?;
        let stray = stray_dir(directory);
        tracing::warn!(dir = %directory.display(), stray = %stray.display(), "renamed the directory of a deleted topic with the same name");
        reactor::disk::rename(directory, &stray)?;
    }
    if let Some(parent) = directory.parent()
        && !reactor::disk::exists(parent)
    {
        // The disk was unmounted. Do not write into the empty mount point.
        return Err(std::io::ErrorKind::NotFound.into());
    }
    reactor::disk::create_dir_all(directory)?;
    // Only now, because two shards may create the directory at once.
    check_spelling(directory)?;
    // Sync before writing the file: its existence means that these steps are done.
    directory.parent().map_or(Ok(()), reactor::disk::sync_dir)?;
    // Atomic, because half a file would keep the partition from opening.
    reactor::disk::write_atomic(&path, partition_metadata::encode(topic_id).as_bytes())
}

/// Timeline of the loss otherwise: the file system ignores case. The topic `Orders` finds the directory of `orders`, and renames it as
/// that of a deleted topic.
fn check_spelling(directory: &Path) -> std::io::Result<()> {
    match reactor::disk::is_case_alias(directory)? {
        true => Err(std::io::Error::other(
            "the file system ignores case, and has this directory with another spelling: use another topic name, or a \
             case-sensitive file system",
        )),
        false => Ok(()),
    }
}
