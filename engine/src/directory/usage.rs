//! The disk space of partitions' folders, by what it is used for. Every function blocks.

use std::path::Path;

use reactor::disk;
use uuid::Uuid;

use super::dir_name::DirName;
use crate::format::{FileKind, FileName, REUSED_SEGMENT, STRAY_DIR_SUFFIX, Suffix, partition_metadata};

/// The allocated bytes of the replicas in one log directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartitionUsage {
    pub batches: u64,
    /// Indexes, snapshots, and blocks that are allocated ahead of the writes.
    pub indexes: u64,
    /// The output of a running compaction.
    pub cleaned: u64,
    /// The files `*.damaged`.
    pub damaged: u64,
    /// The files `*.deleted`. A spare has such a name, too.
    deleted: u64,
    /// The part of reused segments that is not written over yet.
    stale: u64,
}

impl PartitionUsage {
    /// Adds a replica whose log has `size_bytes` of batches. Only files on the file system `device` count.
    pub fn add(&mut self, folder: &Path, device: u64, size_bytes: u64) {
        let (mut segments, mut is_reused) = (0, false);
        disk::visit_allocated(folder, device, &mut |name, bytes| {
            is_reused |= name == REUSED_SEGMENT;
            let sum = match FileName::parse(name).map(|file| (file.kind, file.suffix)) {
                Some((_, Suffix::Deleted)) => &mut self.deleted,
                Some((_, Suffix::Cleaned | Suffix::Swap)) => &mut self.cleaned,
                Some((FileKind::Log, Suffix::Live)) => &mut segments,
                None if name.ends_with(".damaged") => &mut self.damaged,
                Some((_, Suffix::Live)) | None => &mut self.indexes,
            };
            *sum += bytes;
        });
        // The last batches may still be only in the journal, and a file system may compress.
        let batches = size_bytes.min(segments);
        self.batches += batches;
        match is_reused {
            true => self.stale += segments - batches,
            false => self.indexes += segments - batches,
        }
    }

    /// The bytes that wait for their removal, and those that wait for reuse. Names do not tell a spare from another deleted segment,
    /// so this needs the directory's count of `reusable_bytes`.
    pub fn deleted_and_spares(&self, reusable_bytes: u64) -> (u64, u64) {
        let spare_files = reusable_bytes.saturating_sub(self.stale).min(self.deleted);
        (self.deleted - spare_files, spare_files + self.stale)
    }
}

/// The partition that a stray once was, as far as its folder still tells.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StrayFolder {
    pub topic: Option<String>,
    pub topic_id: Option<Uuid>,
}

impl StrayFolder {
    /// `None`: the name is not that of a stray.
    pub fn read(log_dir: &Path, name: &str) -> Option<StrayFolder> {
        let front = name.strip_suffix(STRAY_DIR_SUFFIX)?;
        let topic = match front.rsplit_once('.').map(|(front, _id)| DirName::parse(front)) {
            Some(DirName::Partition(partition)) => Some(partition.topic),
            _ => None,
        };
        let topic_id = partition_metadata::read(&log_dir.join(name));
        Some(StrayFolder { topic, topic_id })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNIT: u64 = 1 << 18;

    /// Breaks in production: an operator waits for the removal of spares, or takes the old bytes of a reused segment for records.
    #[test]
    fn each_block_of_a_partition_has_one_use() {
        let home = tempfile::tempdir().unwrap();
        let write = |name: &str, units: u64| {
            // A file system that compresses must not shrink the content.
            let mut content = vec![0; (units * UNIT) as usize];
            reactor::fill_with_random(&mut content);
            disk::write_atomic(&home.path().join(name), &content).unwrap();
        };
        for (end, units) in [
            ("log", 5),
            ("index", 1),
            ("log.deleted", 4),
            ("log.cleaned", 2),
            ("log.damaged", 3),
        ] {
            write(&format!("{:020}.{end}", 7), units);
        }
        let measure = |size_units, reusable_units| {
            let mut usage = PartitionUsage::default();
            let device = disk::usage(home.path()).unwrap().device;
            usage.add(home.path(), device, size_units * UNIT);
            let (deleted, spares) = usage.deleted_and_spares(reusable_units * UNIT);
            let all = [
                usage.batches,
                usage.indexes,
                usage.cleaned,
                usage.damaged,
                deleted,
                spares,
            ];
            all.map(|bytes| (bytes + UNIT / 2) / UNIT)
        };
        assert_eq!(measure(2, 0), [2, 4, 2, 3, 4, 0]);
        assert_eq!(measure(9, 0), [5, 1, 2, 3, 4, 0]);
        write(REUSED_SEGMENT, 0);
        assert_eq!(measure(2, 4), [2, 1, 2, 3, 3, 4]);
    }
}
