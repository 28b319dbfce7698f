//! Checks the files for a whole data directory against its partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use engine::directory::{DirName, OffsetCheckpoint};
use types::{Offset, TopicPartition};
use uuid::Uuid;

use super::files::OffsetKind;
use super::finding::Findings;

/// State of all data directories, by absolute path.
#[derive(Debug, Default)]
pub struct Directories {
    /// The id of each topic, and the first file that has it.
    topic_ids: BTreeMap<(PathBuf, String), (Uuid, PathBuf)>,
    ends: BTreeMap<(PathBuf, TopicPartition), Offset>,
    checkpoints: Vec<(PathBuf, OffsetKind, OffsetCheckpoint)>,
    stopped_cleanly: BTreeSet<PathBuf>,
}

impl Directories {
    /// All partitions of a topic must have the same id. A partition with another id belongs to an earlier
    /// topic of that name, or does not belong here.
    pub fn add_topic_id(&mut self, metadata: &Path, found: Uuid, findings: &mut Findings) {
        let Some((directory, partition)) = place_of(metadata) else {
            return;
        };
        let (expected, first) = self
            .topic_ids
            .entry((directory, partition.topic))
            .or_insert_with(|| (found, metadata.to_owned()));
        if *expected != found {
            let to_text = engine::format::partition_metadata::to_base64;
            let expected = format!("{} as in {}", to_text(*expected), first.display());
            findings.differs(metadata, 0, "topic id", expected, to_text(found));
        }
    }

    /// Stores the end of the log to which the segment belongs.
    pub fn add_end(&mut self, segment: &Path, end: Offset) {
        if let Some(place) = place_of(segment) {
            self.ends.insert(place, end);
        }
    }

    pub fn add_checkpoint(&mut self, path: &Path, kind: OffsetKind, checkpoint: OffsetCheckpoint) {
        self.checkpoints.push((path.to_owned(), kind, checkpoint));
    }

    pub fn add_clean_stop(&mut self, marker: &Path) {
        self.stopped_cleanly.extend(directory_of(marker));
    }

    /// After a clean stop, no checkpoint may be ahead of its log. After a crash it may, because the journal
    /// has the missing records.
    pub fn finish(&self, findings: &mut Findings) {
        for (path, kind, checkpoint) in &self.checkpoints {
            let Some(directory) = directory_of(path).filter(|dir| self.stopped_cleanly.contains(dir)) else {
                continue;
            };
            let of = match kind {
                OffsetKind::RecoveryPoint => "recovery point of a partition",
                OffsetKind::LogStart => "log start offset of a partition",
                OffsetKind::HighWatermark => "high watermark of a partition",
                OffsetKind::Cleaned => "cleaned offset of a partition",
            };
            for (partition, offset) in &checkpoint.0 {
                let Some(end) = self.ends.get(&(directory.clone(), partition.clone())) else {
                    continue;
                };
                if offset > end {
                    let expected = format!("at most {end}, the end of {partition}");
                    findings.differs(path, 0, of, expected, offset);
                }
            }
        }
    }
}

fn directory_of(path: &Path) -> Option<PathBuf> {
    Some(std::path::absolute(path).ok()?.parent()?.to_owned())
}

/// The data directory and partition of a file.
fn place_of(path: &Path) -> Option<(PathBuf, TopicPartition)> {
    let dir = directory_of(path)?;
    match DirName::parse(dir.file_name()?.to_str()?) {
        DirName::Partition(partition) => Some((dir.parent()?.to_owned(), partition)),
        DirName::Deleted | DirName::Future | DirName::Other => None,
    }
}
