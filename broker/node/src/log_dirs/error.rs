//! Errors that keep the broker from starting with these directories, or from continuing.

use std::path::PathBuf;

use engine::directory::DirectoryError as EngineError;
use engine::segment::is_disk_full;

#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    #[error("{0}")]
    Engine(#[from] EngineError),
    #[error("log.dirs: {} appears twice", dir.display())]
    Duplicate { dir: PathBuf },
    #[error("log.dirs: {found} directories, but the maximum is 65535")]
    TooMany { found: usize },
    #[error("node.id is {configured}, but {} belongs to node {found}", dir.display())]
    OtherNode {
        configured: i32,
        found: i32,
        dir: PathBuf,
    },
    #[error("{} belongs to cluster {found}, {} to cluster {expected}", dir.display(), other.display())]
    OtherCluster {
        dir: PathBuf,
        found: String,
        other: PathBuf,
        expected: String,
    },
    #[error(
        "the data in {} belongs to a cluster whose store is {found}, but ringlog.store is {configured}. To move the \
         cluster, or to follow its move, start with {found} in ringlog.store and {configured} in ringlog.store.next",
        dir.display()
    )]
    OtherStore {
        dir: PathBuf,
        found: String,
        configured: String,
    },
    #[error("{}: {source}{}", path.display(), reactor::permission_remedy(source))]
    Store { path: PathBuf, source: std::io::Error },
    #[error("{} and {} have the same directory.id: one is a copy of the other", dir.display(), other.display())]
    SameId { dir: PathBuf, other: PathBuf },
    #[error(
        "{} has partitions (such as {partition}) but no {missing}, so their cluster is unknown",
        dir.display()
    )]
    Incomplete {
        dir: PathBuf,
        partition: String,
        missing: &'static str,
    },
    #[error("cannot list {}: {source}{}", path.display(), reactor::permission_remedy(source))]
    List { path: PathBuf, source: std::io::Error },
    #[error("cannot rename {}, a partition of no known topic: {source}", path.display())]
    Stray { path: PathBuf, source: std::io::Error },
    #[error("ringlog.journal.dir: cannot use {}: {source}", dir.display())]
    JournalDir { dir: PathBuf, source: std::io::Error },
    #[error("the first log directory, {}, has failed, and with it the metadata log: {why}", dir.display())]
    MetadataDirectoryLost { dir: PathBuf, why: String },
    #[error("cannot report the state of log.dirs to the controller: {0}")]
    Controller(#[from] metadata::service::CallError),
}

impl DirectoryError {
    /// Whether a file could not be written or renamed for lack of space.
    pub fn is_disk_full(&self) -> bool {
        match self {
            DirectoryError::Engine(EngineError::Io { source, .. }) => is_disk_full(source),
            DirectoryError::Stray { source, .. } => is_disk_full(source),
            _ => false,
        }
    }
}
