//! What the names of a partition's files say about its segments, without opening its log.

use std::io;
use std::path::Path;

use reactor::disk;

use super::data_directory::{DataDirectory, DirectoryError, io_error};
use crate::format::{FileKind, FileName, REMOTE_PART, Suffix};
use crate::journal::JOURNAL_DIR;
use crate::recovery::{FlagFiles, log_start};
use types::Offset;

/// The facts in the names of a partition's files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listing {
    pub has_segment: bool,
    /// A crash has interrupted a truncation or a compaction, so segments may be absent on purpose.
    pub is_interrupted: bool,
    /// The bucket has the records before the first segment.
    pub is_tiered: bool,
    /// Retention raises it before it removes a segment.
    pub named_start: Option<Offset>,
    /// See [`crate::log::Log::is_start_vouched`].
    pub is_start_vouched: bool,
    /// A batch ends at each base offset from this one on.
    pub seamless_from: Option<Offset>,
}

impl Listing {
    /// Blocking.
    pub fn of(dir: &Path) -> io::Result<Listing> {
        let (mut listing, mut flag_files) = (Listing::default(), FlagFiles::default());
        for entry in disk::read_dir(dir)? {
            match FileName::parse(&entry.name) {
                Some(name) if name.kind == FileKind::Log => {
                    listing.has_segment |= name.suffix == Suffix::Live;
                    listing.is_interrupted |= name.suffix == Suffix::Swap;
                }
                Some(_) => {}
                None if flag_files.read_name(&entry.name) => {}
                None if entry.name == REMOTE_PART => listing.is_tiered = true,
                None => listing.named_start = listing.named_start.max(log_start::parse(&entry.name)),
            }
        }
        listing.is_interrupted |= !flag_files.take_truncations().is_empty();
        listing.is_start_vouched = listing.named_start.is_some() && flag_files.is_start_vouched();
        listing.seamless_from = flag_files.seamless_from();
        Ok(listing)
    }

    /// Whether all segments are gone without a reason.
    pub fn is_emptied(&self) -> bool {
        !self.has_segment && !self.is_interrupted
    }
}

impl DataDirectory {
    /// Removes the files that vouch for segments, after Kafka has used the directory. Its retention and its cleaner ignore them, so the
    /// segments that it has removed would count as missing. Does nothing if there is a journal, because Kafka does not start then.
    pub fn forget_extents(&self) -> Result<(), DirectoryError> {
        if disk::exists(&self.path().join(JOURNAL_DIR)) {
            return Ok(());
        }
        self.partitions()?.iter().try_for_each(|partition| {
            let dir = self.partition_dir(partition);
            forget_extent(&dir).map_err(|error| io_error("remove stale files in", &dir, error))
        })
    }
}

fn forget_extent(dir: &Path) -> io::Result<()> {
    // An unreadable directory fails when its log is opened.
    for entry in disk::read_dir(dir).unwrap_or_default() {
        let mut flag_files = FlagFiles::default();
        flag_files.read_name(&entry.name);
        if flag_files
            .seamless_from()
            .or(log_start::parse(&entry.name))
            .is_some()
        {
            disk::remove_file(&dir.join(&entry.name))?;
            disk::sync_dir(dir)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn touch(dir: &Path, name: &str) {
        disk::write_atomic(&dir.join(name), b"").unwrap();
    }

    /// Breaks in production: a mirror crashes while it starts over, and its only replica stays offline.
    #[test]
    fn a_truncation_explains_a_folder_without_segments() {
        let temp = tempfile::tempdir().unwrap();
        touch(temp.path(), "00000000000000000000.log.deleted");
        assert!(Listing::of(temp.path()).unwrap().is_emptied());
        touch(temp.path(), "ringlog-truncating-0-70");
        assert!(!Listing::of(temp.path()).unwrap().is_emptied());
    }

    /// Breaks in production: segments expire after a rollback to Kafka, and the next migration takes the partition offline.
    #[test]
    fn nothing_vouches_for_segments_after_kafka() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("t-0");
        disk::create_dir_all(&dir).unwrap();
        touch(&dir, "00000000000000000500.log");
        let of_kafka = Listing::of(&dir).unwrap();
        touch(&dir, "ringlog-log-start-00000000000000000100");
        touch(&dir, "ringlog-seamless-from-101");
        let own = Listing::of(&dir).unwrap();
        assert_eq!(
            [own.named_start, own.seamless_from],
            [Some(Offset(100)), Some(Offset(101))]
        );
        DataDirectory::open(temp.path())
            .unwrap()
            .forget_extents()
            .unwrap();
        assert_eq!(Listing::of(&dir).unwrap(), of_kafka);
    }
}
