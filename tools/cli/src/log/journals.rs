//! Completes the segments of a crashed or running broker with the records and receipts in its journals.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use engine::directory::{DirName, OffsetCheckpoint};
use engine::format::file_name::{FileKind, FileName, PARTITION_METADATA, REUSED_SEGMENT, Suffix};
use engine::format::partition_metadata;
use engine::recovery::{Journaled, JournaledBatch, OpenState};
use reactor::disk;
use types::{Offset, TopicIdPartition, TopicPartition};

use super::external_journals::ExternalJournals;
use super::files::{CLEAN_SHUTDOWN, RECOVERY_POINTS};
use crate::output;

/// The journals of the data directories that a command touches. They are read when the first segment needs them.
#[derive(Default)]
pub struct Journals {
    journaled: Journaled,
    pub external: ExternalJournals,
    /// A partition's folder may have been moved from one of these directories to another.
    unread: Vec<PathBuf>,
    /// Whether each directory that was read has journals.
    read: BTreeMap<PathBuf, bool>,
    /// A journal that a segment has needed could not be read.
    pub has_failed: bool,
}

impl Journals {
    /// `paths` are the arguments of the command. Only directories can have journals.
    pub fn new(paths: &[PathBuf], external: ExternalJournals) -> Journals {
        Journals {
            journaled: Journaled::default(),
            external,
            unread: paths
                .iter()
                .filter(|path| disk::read_dir(path).is_ok())
                .filter_map(|path| std::path::absolute(path).ok())
                .collect(),
            read: BTreeMap::new(),
            has_failed: false,
        }
    }

    pub fn journaled(&self) -> &Journaled {
        &self.journaled
    }

    /// The end of a reused segment's own bytes. Behind them it has batches that retention has deleted. `None` for an ordinary
    /// segment.
    pub fn own_bytes(&mut self, segment: &Path, base_offset: Offset) -> io::Result<Option<u64>> {
        let segment = std::path::absolute(segment)?;
        let Some(dir) = segment
            .parent()
            .filter(|dir| disk::exists(&dir.join(REUSED_SEGMENT)))
        else {
            return Ok(None);
        };
        self.read_beside(dir);
        let own = self.journaled.own_bytes(dir, key_of(dir), &open_state(dir))?;
        let Some(own) = own.filter(|own| own.base_offset == base_offset) else {
            return Ok(None);
        };
        if !self.read.values().any(|has_journals| *has_journals) && own.bytes < disk::stat(&segment)?.len {
            output::note(&format!(
                "ringlog: {}: the segment is reused, and its journal is missing: the last records may be left out",
                segment.display()
            ));
        }
        Ok(Some(own.bytes))
    }

    /// The batches that only a journal has, between the `end` of a segment's valid batches and the next segment.
    pub fn batches_behind(
        &mut self,
        segment: &Path,
        base_offset: Offset,
        end: Offset,
    ) -> io::Result<Vec<JournaledBatch>> {
        let segment = std::path::absolute(segment)?;
        let Some((dir, key)) = segment.parent().and_then(|dir| Some((dir, key_of(dir)?))) else {
            return Ok(Vec::new());
        };
        let successor = FileName::new(end, FileKind::Log, Suffix::Live).in_dir(dir);
        if end > base_offset && disk::exists(&successor) {
            return Ok(Vec::new());
        }
        self.read_beside(dir);
        let mut batches = self.journaled.batches_from(key, end);
        if !batches.is_empty() {
            let names = disk::read_dir(dir)?
                .into_iter()
                .filter_map(|entry| FileName::parse(&entry.name));
            let segments = names.filter(|name| (name.kind, name.suffix) == (FileKind::Log, Suffix::Live));
            let next = segments
                .map(|name| name.base_offset)
                .filter(|next| *next > base_offset)
                .min();
            batches.retain(|batch| next.is_none_or(|next| batch.base_offset < next));
        }
        Ok(batches)
    }

    /// Reads the journals of the data directory that has this partition, and those of the arguments.
    fn read_beside(&mut self, partition_dir: &Path) {
        let own = partition_dir.parent().map(Path::to_owned);
        for dir in own.into_iter().chain(std::mem::take(&mut self.unread)) {
            self.read.entry(dir).or_insert_with_key(|dir| {
                let add = |external_dir| {
                    self.journaled
                        .add(dir, external_dir)
                        .map_err(|error| error.to_string())
                };
                self.external.of(dir).and_then(add).unwrap_or_else(|error| {
                    output::note(&format!(
                        "ringlog: the records that only the journal has are left out: {error}"
                    ));
                    self.has_failed = true;
                    false
                })
            });
        }
    }
}

fn partition_of(dir: &Path) -> Option<TopicPartition> {
    match DirName::parse(dir.file_name()?.to_str()?) {
        DirName::Partition(partition) => Some(partition),
        DirName::Deleted | DirName::Future | DirName::Other => None,
    }
}

/// The name of the partition in the journal.
fn key_of(dir: &Path) -> Option<TopicIdPartition> {
    let topic_id = partition_metadata::parse(&disk::read(&dir.join(PARTITION_METADATA)).ok()?).ok()?;
    Some(TopicIdPartition::new(topic_id, partition_of(dir)?.partition))
}

/// The facts by which a start recognises that another broker has appended to a reused segment.
fn open_state(dir: &Path) -> OpenState {
    let data_dir = dir.parent().unwrap_or(dir);
    let recovery_point = || {
        let checkpoint = OffsetCheckpoint::parse(&disk::read(&data_dir.join(RECOVERY_POINTS)).ok()?).ok()?;
        checkpoint.0.get(&partition_of(dir)?).copied()
    };
    OpenState {
        clean: disk::exists(&data_dir.join(CLEAN_SHUTDOWN)),
        recovery_point: recovery_point(),
        ..OpenState::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the dump of an active segment says "Not a directory", and that records are left out.
    #[test]
    fn a_segment_is_not_searched_for_journals() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("t-0");
        let segment = dir.join("00000000000000000000.log");
        disk::create_dir_all(&dir).unwrap();
        disk::write_atomic(&segment, b"").unwrap();
        let mut journals = Journals::new(&[segment, dir.clone()], ExternalJournals::default());
        journals.read_beside(&dir);
        assert_eq!(
            Vec::from_iter(journals.read.into_keys()),
            [temp.path().to_owned(), dir]
        );
        assert!(!journals.has_failed);
    }

    /// Breaks in production: a script saves a dump that lacks the last acknowledged records, and then deletes the directory.
    #[test]
    fn an_unreadable_journal_is_a_failure() {
        let temp = tempfile::tempdir().unwrap();
        disk::write_atomic(&temp.path().join("ringlog-journal"), b"not a directory").unwrap();
        let mut journals = Journals::default();
        journals.read_beside(&temp.path().join("t-0"));
        assert!(journals.has_failed);
    }
}
