//! The interface through which a journal reaches its logs. The logs reach the journal through [`Journal`](super::Journal).

use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;

use crate::journal::checkpoint::rescue::Rescue;
use crate::segment::{Flush, FlushError};

pub(crate) type LogFuture = Pin<Box<dyn Future<Output = ()>>>;

/// A log of the journal's shard. No method may be called while the log is in a call to the journal.
pub(crate) trait JournaledLog {
    /// Writes the batches that the segment's file lacks, or frees those of an idle log.
    fn write_in_turn(self: Rc<Self>);

    /// Begins the log's part of a checkpoint. `None` if it syncs alone, its own sync is running, there is no room, or it is offline.
    fn begin_checkpoint(&self) -> Option<Flush>;
    /// `result` is that of all logs together: an error means that the disk failed. `flush` has an error of this log alone.
    fn finish_checkpoint(self: Rc<Self>, flush: Flush, result: &Result<(), Arc<FlushError>>);
    /// Whether the log syncs itself for a checkpoint. As one of many, it would write through the page cache, and take no large batch until
    /// all are synced.
    fn syncs_alone(&self) -> bool;
    /// Starts a sync of the log's own. The future resolves when that has ended.
    fn sync_alone(self: Rc<Self>) -> LogFuture;
    /// Sequence of the write with the oldest entry that the synced segments may lack.
    fn oldest_sequence(&self) -> Option<u64>;
    /// Returns whether no checkpoint has anything left to sync. The log then registers again with its next entry.
    fn leave_if_synced(&self) -> bool;

    /// Whether the log is offline with records that its synced segments may lack. If so, it stays offline without the journal.
    fn needs_rescue(&self) -> bool;
    /// Resolves when no sync of the log is running.
    fn idle(self: Rc<Self>) -> LogFuture;
    /// Writes the batches of an offline log from memory to its file, as far as possible. Returns the remaining work. `None`: the log needs
    /// no rescue, or is being synced.
    fn begin_rescue(&self) -> Option<Rescue>;
    /// If all data is on the disk, the journal forgets the log. Otherwise, the next checkpoint tries again.
    fn finish_rescue(&self, rescue: Rescue, is_synced: bool);
}
