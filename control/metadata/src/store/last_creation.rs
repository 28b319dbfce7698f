//! `ringlog-last-creation`: the end of the last change that has created a partition, for a node that keeps the metadata log alone.
//!
//! A log that ends before it is an older copy, and would turn that partition into a stray. Each log directory has the note, because an
//! operator may restore only the first. Other records do not count, so that a damaged last batch rarely prevents a start.

use std::cell::Cell;
use std::path::PathBuf;
use std::rc::Rc;

use reactor::disk;
use types::{BrokerId, Offset};

use super::error::OpenError;
use super::kraft::SeenFile;
use super::meta_log::{MetaLog, SnapshotId, StoreConfig};
use crate::image::{ClusterImage, Delta};
use crate::quorum::Seen;

const FILE: &str = "ringlog-last-creation";

#[derive(Default)]
pub(crate) struct LastCreation(Vec<Rc<Note>>);

/// A helper thread writes the file, because the directory's disk may hang. It is never synced: an old value only protects fewer
/// partitions.
struct Note {
    dir: PathBuf,
    unwritten: Cell<Option<SnapshotId>>,
    is_writing: Cell<bool>,
}

impl LastCreation {
    /// Rejects a log that is an older copy. Call it before the log grows.
    pub(crate) fn check(
        store: &StoreConfig,
        log: &MetaLog,
        me: BrokerId,
        log_dirs: &[PathBuf],
    ) -> Result<LastCreation, OpenError> {
        let (first, may_found) = match store {
            // The broker has checked that an empty log leaves no partitions behind.
            StoreConfig::Embedded { dir } => (Some(dir), true),
            // A voter's first directory has `metadata.quorum`.
            StoreConfig::Quorum(quorum) if log.voters() == [me] => (None, !quorum.has_records),
            _ => return Ok(LastCreation::default()),
        };
        let found = log.end_offset();
        let (mut notes, mut later, mut created) = (Vec::new(), Vec::new(), found);
        for dir in first.into_iter().chain(log_dirs.iter().skip(1)) {
            let (path, stored) = (dir.join(FILE), SeenFile::named(dir, FILE).stored());
            match stored.map(|seen| seen.position.end_offset) {
                Some(_) if found == Offset::ZERO && may_found => {
                    if let Err(error) = disk::remove_file(&path).and_then(|()| disk::sync_dir(dir)) {
                        tracing::warn!(path = %path.display(), %error, "cannot remove the note of an earlier metadata log");
                    }
                }
                Some(end) if found > Offset::ZERO && end > found => {
                    later.push(path.display().to_string());
                    created = created.max(end);
                }
                Some(_) | None => {}
            }
            notes.push(Rc::new(Note {
                dir: dir.clone(),
                unwritten: Cell::new(None),
                is_writing: Cell::new(false),
            }));
        }
        if later.is_empty() {
            return Ok(LastCreation(notes));
        }
        let notes = later.join(" and ");
        Err(OpenError::OlderCopy {
            found,
            created,
            notes,
        })
    }

    /// The log has the changes of `delta` on its disk.
    pub(crate) fn follow(&self, image: &ClusterImage, delta: &Delta) {
        if delta
            .topics
            .values()
            .all(|topic| topic.partitions_added.is_empty())
        {
            return;
        }
        let (end_offset, epoch) = (image.position().offset.next(), image.position().epoch);
        for note in &self.0 {
            note.unwritten.set(Some(SnapshotId { end_offset, epoch }));
            if !note.is_writing.replace(true) {
                reactor::spawn(note.clone().write()).detach();
            }
        }
    }
}

impl Note {
    async fn write(self: Rc<Self>) {
        while let Some(position) = self.unwritten.take() {
            let (dir, log_id) = (self.dir.clone(), None);
            reactor::background(move || SeenFile::named(&dir, FILE).store(Seen { log_id, position })).await;
        }
        self.is_writing.set(false);
    }
}
