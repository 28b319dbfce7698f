//! Keeps a follower's copy in step with the [purges](Purge) of its leader.

use super::TruncateError;
use crate::log::handle::Log;
use crate::log::health::DiskFault;
use crate::recovery::Purge;
use types::Offset;

impl Log {
    /// The last purge of this log, or of the log from which it was copied.
    pub fn last_purge(&self) -> Option<Purge> {
        self.state().integrity.flag_files.last_purge()
    }

    /// The last purge, if a replica that ends at `end` may have missed records by it. That replica lacks committed records, so it is
    /// not in sync and may give up its log.
    #[inline]
    pub fn purge_beyond(&self, end: Offset) -> Option<Purge> {
        let state = self.state();
        let purge = state.integrity.flag_files.last_purge()?;
        // A truncation after an unclean election leaves the purge beyond the end of the log.
        (end < purge.below.min(state.offsets.high_watermark())).then_some(purge)
    }

    /// [`Log::start_over`] for a copy of a log with this purge. The old records go first: beside the new file, they would pass for a
    /// part of the copy after a crash.
    #[reactor::boxed(?Send)]
    pub async fn start_over_after(&self, purge: Purge, start: Offset) -> Result<Offset, TruncateError> {
        let end = self.start_over(start).await?;
        // The caller must write its checkpoint in any case.
        let _repeated_after_a_failure = self.store_purge(purge).await;
        Ok(end)
    }

    /// Keeps a copy whose leader has another purge. That may have removed the marker of a transaction that is open here, so the log is
    /// truncated before it. If this opens other transactions, the next response starts the log over.
    #[reactor::boxed(?Send)]
    pub async fn continue_after(&self, mut purge: Purge) -> Result<Offset, TruncateError> {
        let first_open = self.state().producers.first_open_transaction();
        let is_new = self.last_purge().is_none_or(|own| own.id != purge.id);
        if let Some(first_open) = first_open.filter(|_| is_new) {
            self.truncate(first_open.max(self.local_start_offset())).await?;
            if self.has_open_transactions() {
                purge.below = self.end_offset();
            }
        }
        // The caller must write its checkpoint in any case.
        let _repeated_after_a_failure = self.store_purge(purge).await;
        Ok(self.end_offset())
    }

    /// [`Log::truncate`] for a log that has diverged. The compaction of the truncated records says nothing about those that replace them.
    #[reactor::boxed(?Send)]
    pub async fn truncate_diverged(&self, to: Offset) -> Result<Offset, TruncateError> {
        let is_truncated = |own: &Purge| to < own.below && own.below <= self.end_offset();
        if let Some(own) = self.last_purge().filter(is_truncated) {
            self.store_purge(Purge { below: to, ..own }).await?;
        }
        self.truncate(to).await
    }

    /// After a failure, the leader's next response has the same purge again. The earlier files must be gone before the next append:
    /// after a crash, their higher offset would vouch for records that it does not cover.
    async fn store_purge(&self, purge: Purge) -> Result<(), DiskFault> {
        let write = self
            .state()
            .integrity
            .flag_files
            .purge_writer(self.dir().into(), purge);
        let stored = reactor::background(write).await;
        let mut state = self.state_mut();
        stored.map_err(|error| state.refuse("store purge", error))?;
        state.integrity.flag_files.note_purge(purge);
        Ok(())
    }
}
