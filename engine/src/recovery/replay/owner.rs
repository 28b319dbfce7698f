//! The partition that an entry of the journal belongs to.

use std::io;
use std::path::PathBuf;

use crate::recovery::OpenState;
use types::{Offset, TopicIdPartition};

/// A partition that may have entries in the journal.
#[derive(Clone, Debug)]
pub struct Owner {
    /// Name of the topic. Entries have only its id.
    pub topic: String,
    /// State in which the last run left the log, from the checkpoint files.
    pub state: OpenState,
    /// The log's offsets may have gaps.
    pub is_compacted: bool,
    /// The partition's directory is missing and may come back. Until then its entries are set aside.
    pub is_away: bool,
}

/// The partitions of a log directory, as its replay needs them. A function that returns the owner is enough for a single
/// directory without checkpoints.
pub trait Owners {
    /// `None` if the partition is not in this directory.
    fn owner(&self, key: TopicIdPartition) -> Option<Owner>;

    /// The other log directory that has the partition's folder. It gets the entries, so replay it afterwards.
    fn moved_to(&self, _key: TopicIdPartition) -> Option<PathBuf> {
        None
    }

    /// Stores a recovery point above the end of the log, durably. The journal that proves the loss is invalidated next.
    fn store_recovery_point(&self, _key: TopicIdPartition, _offset: Offset) -> io::Result<()> {
        Ok(())
    }
}

impl<F: Fn(TopicIdPartition) -> Option<Owner>> Owners for F {
    fn owner(&self, key: TopicIdPartition) -> Option<Owner> {
        self(key)
    }
}
