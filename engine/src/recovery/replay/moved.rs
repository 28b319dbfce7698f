//! Hands the entries of a partition to the log directory to which an operator has moved its folder after a crash.
//!
//! They become one more journal there, `ringlog-journal/moved-<uuid>/`, which the replay of that directory takes after its own.
//! So each replay writes only to the segments of its own disk. A crash in between leaves a second copy of the entries, and the
//! replay skips what the segments have.
//!
//! When the broker moves a partition itself, it closes the log and resets it in the journal: see [`Journal::release`].

use std::io;
use std::path::Path;

use reactor::disk;

use crate::journal::{AsideWriter, JOURNAL_DIR, Journal, JournalError, files};
use types::{Offset, TopicIdPartition};

const DIR_PREFIX: &str = "moved-";

impl Journal {
    /// Invalidates the entries of a closed log that continues in another log directory. `end` is the end of that log.
    ///
    /// Timeline otherwise: the log is truncated in its new directory, and the broker crashes. The start takes the old entries
    /// for those of a folder that an operator has moved, and appends the truncated records again.
    #[reactor::boxed(?Send)]
    pub async fn release(&self, partition: TopicIdPartition, end: Offset) -> io::Result<()> {
        self.reset(partition, end).await.map_err(|fault| fault.to_io())
    }
}

/// Whether a directory in `ringlog-journal` has entries from another log directory.
pub(super) fn is_handed_over(dir: &Path) -> bool {
    let name = dir.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| name.starts_with(DIR_PREFIX))
}

/// Begins a journal for one partition in the log directory `to`.
pub(super) fn begin(to: &Path) -> io::Result<AsideWriter> {
    let root = to.join(JOURNAL_DIR);
    disk::create_dir_all(&root)?;
    disk::sync_dir(to)?;
    AsideWriter::create_in(root.join(format!("{DIR_PREFIX}{}", files::new_id())))
}

/// The error hides its kind: it is about another disk, so the replay must not wait for space on its own.
pub(super) fn failed(to: &Path, key: TopicIdPartition, source: &io::Error) -> JournalError {
    let (partition, topic_id) = (key.partition, key.topic_id);
    let why = io::Error::other(format!("partition {partition} of topic {topic_id}: {source}"));
    JournalError::io(to, "hand over the records of a moved folder", why)
}
