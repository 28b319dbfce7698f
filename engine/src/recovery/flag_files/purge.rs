//! Purges: compactions that have removed expired tombstones or transaction markers.
//!
//! A replica that ends before a purged record never gets it. It would keep the deleted value, or end an aborted transaction with the
//! producer's next commit. So a log remembers its last purge, and a follower that has missed it copies the whole log again
//! (invariant 22). An empty file in the partition's directory has the purge in its name.

use std::io;
use std::path::{Path, PathBuf};

use reactor::{File, OpenMode, disk};

use crate::planted::{self, Bug};
use types::Offset;

const PREFIX: &str = "ringlog-purged-";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Purge {
    /// All purged records were below this offset, also those of earlier purges. In a copy that is under way, it lies beyond the end of
    /// the log: the copy has no value that a tombstone below this offset deletes.
    pub below: Offset,
    /// A random number. A follower with its leader's id has begun its copy after the purge. The offset cannot show that: a marker
    /// stays as long as its transaction has records, so a later purge may remove an earlier record.
    pub id: u64,
}

impl Purge {
    pub(super) fn parse(name: &str) -> Option<Purge> {
        let (below, id) = name.strip_prefix(PREFIX)?.split_once('-')?;
        let purge = Purge {
            below: Offset(below.parse().ok()?),
            id: id.parse().ok()?,
        };
        (!planted::is(Bug::PurgeForgotten)).then_some(purge)
    }

    /// Blocks until the file is on stable storage.
    pub(crate) fn store(self, dir: &Path) -> io::Result<()> {
        File::open(&self.path(dir), OpenMode::Create)?;
        disk::sync_dir(dir)
    }

    pub(crate) fn path(self, dir: &Path) -> PathBuf {
        dir.join(format!("{PREFIX}{}-{}", self.below, self.id))
    }
}
