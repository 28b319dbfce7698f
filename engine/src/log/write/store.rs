//! Sends an appended batch on its route to the disk. `journal::load::route` chooses the route.

use bytes::Bytes;

use super::append::AppendError;
use super::write_behind::WritePath;
use crate::journal::{Journal, LogFacts, Route, choose_route};
use crate::log::config::Durability;
use crate::log::state::State;
use crate::segment::{WriteError, is_disk_failure};
use types::Offset;

/// The result of [`State::store`].
#[derive(Default)]
pub(super) struct Stored {
    /// The sequence of the journal's write, if that has the batch.
    pub(super) sequence: Option<u64>,
    /// The tail has enough bytes for a direct write, which a sync runs.
    pub(super) wants_sync: bool,
}

impl State {
    /// Stores the batch at the end of the log. On failure, the end of the log does not move.
    pub(super) fn store(
        &mut self,
        batch: Bytes,
        base_offset: Offset,
        next_offset: Offset,
    ) -> Result<Stored, AppendError> {
        let (size_bytes, gap) = (batch.len() as u64, base_offset.0 - self.end_offset().0);
        let route = self.route(batch.len(), gap);
        self.writer.routing.note_append();
        let gap = u32::try_from(gap).unwrap_or(u32::MAX); // the journal takes only gaps that fit
        let (Route::Journal | Route::Segment, Some(port)) = (route, &mut self.journal) else {
            self.write_through(&batch)?;
            self.keep_written(batch, base_offset, next_offset);
            self.writer.spares.note_large_batch(size_bytes);
            return Ok(Stored::default());
        };
        let (active, mut sequence) = (&mut self.segments.active, None);
        if route == Route::Journal {
            let recovery_point = self.flush.take_new_recovery_point();
            sequence = Some(port.add_batch(recovery_point, base_offset, gap, &batch));
        } else {
            self.writer.routing.add_waiting(port, size_bytes);
            if active.reused.is_none() {
                port.account_direct(size_bytes);
            }
        }
        if sequence.is_none() || batch.len() >= port.config().own_write_min_batch_bytes {
            self.writer.spares.note_large_batch(size_bytes);
        }
        let position = active.size_bytes;
        active.tail.push(base_offset, next_offset, gap, position, batch);
        port.account_unwritten(size_bytes, 0);
        port.request_turn();
        let is_over_budget = port.is_over_budget();
        // A sync that is due anyway writes the batch, directly if there are enough bytes.
        let is_sync_due = route == Route::Segment || self.flush.has_gap();
        let due = if is_sync_due { None } else { self.due_write() };
        if due == Some(WritePath::PageCache) || is_over_budget {
            match self.write_tail() {
                Ok(()) => self.keep_recent(),
                // The batch is in memory. Later batches of producers are rejected until there is room.
                Err(error) if !is_disk_failure(&error) => self.writer.free_space.note_shortage(),
                Err(error) => return Err(self.fail("write segment", error).into()),
            }
        }
        Ok(Stored {
            sequence,
            wants_sync: due == Some(WritePath::Direct),
        })
    }

    /// The route of the next batch. `gap`: the offsets between the log's end and the batch.
    fn route(&self, batch_bytes: usize, gap: i64) -> Route {
        let Some(journal) = &self.journal else {
            return Route::PageCache; // its commit syncs the segment
        };
        let tail = self.tail();
        if self.config.durability == Durability::PageCache {
            return match self.segments.active.is_file_held() {
                true => Route::Segment,
                false => Route::PageCache,
            };
        }
        let facts = LogFacts {
            must_bypass_journal: self.writer.routing.is_appending_backlog()
                || u32::try_from(gap).is_err()
                || !journal.has_frame_for(batch_bytes)
                || journal.is_held_up(),
            is_in_checkpoint: self.flush.is_in_checkpoint(),
            takes_receipts: self.can_write_with_receipt(),
            was_written_directly: tail.is_past_page_cache(),
            has_gap: self.flush.has_gap(),
            gathered_bytes: tail.unwritten_bytes().max(tail.backlog_bytes()),
        };
        choose_route(batch_bytes, &facts, &journal.load().now(), journal.config())
    }

    /// Rejects a producer's batch if the disk or the memory has no space for it.
    pub(super) fn check_free_space(&mut self, size_bytes: u64) -> Result<(), AppendError> {
        let (free_space, journal) = (&mut self.writer.free_space, self.journal.as_deref());
        if !free_space.is_check_due(self.segments.active.size_bytes, size_bytes) {
            return Ok(());
        }
        let unwritten_bytes = journal.map_or(0, Journal::unwritten_bytes);
        if !free_space.check(&self.dir, size_bytes + unwritten_bytes) {
            return Err(self.disk_full(size_bytes));
        }
        // Over the memory budget, write the tail to the segment first. If that fails, for example for lack of descriptors, reject the
        // batch: unwritten records must not fill the memory.
        if journal.is_some_and(Journal::is_over_budget)
            && let Err(error) = self.write_tail()
        {
            self.writer.free_space.note_shortage();
            return Err(self.append_failed("write segment", error, size_bytes));
        }
        Ok(())
    }

    /// Keeps a batch in memory for readers at the end of the log, although the segment file has it. Without a journal no task would ever
    /// drop the batch, so it is not kept.
    fn keep_written(&mut self, batch: Bytes, base_offset: Offset, next_offset: Offset) {
        let (position, size_bytes) = (self.segments.active.size_bytes, batch.len() as u64);
        let tail = &mut self.segments.active.tail;
        let Some(port) = &mut self.journal else {
            return tail.restart(position + size_bytes);
        };
        port.account_direct(size_bytes);
        port.request_turn();
        tail.push(base_offset, next_offset, 0, position, batch);
        tail.note_written(size_bytes);
        self.keep_recent();
    }

    /// Writes at the end of the segment file, after all earlier batches.
    fn write_through(&mut self, batch: &[u8]) -> Result<(), AppendError> {
        let size_bytes = batch.len() as u64;
        self.write_tail()
            .map_err(|error| self.append_failed("write segment", error, size_bytes))?;
        let written = self.segments.active.write_through(batch);
        written.map_err(|error| match error {
            WriteError::Open(error) => self.append_failed("open segment", error, size_bytes),
            WriteError::Write(error) => self.append_failed("write", error, size_bytes),
            WriteError::Truncate(error) => self.fail("truncate after a failed write", error).into(),
        })
    }

    /// Whether the topic accepts records in the page cache as committed, and no sync is due.
    pub(super) fn is_content_with_page_cache(&self) -> bool {
        let unsynced = self.end_offset().0 - self.flush.recovery_point().0;
        self.config.durability == Durability::PageCache
            && unsynced < self.config.flush_messages
            && self.tail().unwritten_bytes() == 0
            && !self.is_reused()
    }
}
