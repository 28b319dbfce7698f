//! Sends an appended batch on its [route](super::route) to the disk.

use bytes::Bytes;

use super::append::AppendError;
use super::state::{JournalPort, State};
use crate::format::Receipt;
use crate::journal::{EntryHeader, EntryKind, Route};
use crate::segment::is_disk_failure;
use types::Offset;

impl State {
    /// Stores the batch at the end of the log. Returns the sequence of the journal's write if the journal has the batch. On failure, the
    /// end of the log does not move.
    pub(super) fn store(
        &mut self,
        batch: Bytes,
        base_offset: Offset,
        next_offset: Offset,
    ) -> Result<Option<u64>, AppendError> {
        let (size_bytes, gap) = (batch.len() as u64, base_offset.0 - self.end_offset.0);
        let route = self.route(batch.len(), gap);
        self.routing.note_append();
        let gap = u32::try_from(gap).unwrap_or(u32::MAX); // the journal takes only gaps that fit
        let (sequence, journal) = match (route, self.journal.clone()) {
            (Route::PageCache, _) | (_, None) => {
                self.write_through(&batch)?;
                self.keep_written(batch, base_offset, next_offset);
                return Ok(None);
            }
            (Route::Journal, Some(port)) => (
                Some(self.push_to_journal(&port, &batch, base_offset, gap)),
                port.journal,
            ),
            (Route::Segment, Some(JournalPort { journal, .. })) => {
                self.routing.add_waiting(&journal, size_bytes);
                if self.active.reused.is_none() {
                    journal.account_direct(size_bytes);
                }
                (None, journal)
            }
        };
        let position = self.active.segment.size_bytes;
        self.active
            .tail
            .push(base_offset, next_offset, gap, position, batch);
        journal.account_unwritten(size_bytes, 0);
        // A sync that is due anyway writes the batch, directly if there are enough bytes.
        let is_sync_due = route == Route::Segment || self.flush.has_gap();
        let is_write_due = !is_sync_due && self.is_write_due();
        if is_write_due || journal.is_over_budget() {
            match self.settle() {
                Ok(()) => self.keep_recent(),
                // The batch is in memory. Later batches of producers are rejected until there is room.
                Err(error) if !is_disk_failure(&error) => self.is_short_of_room = true,
                Err(error) => return Err(self.fail("write segment", error).into()),
            }
        }
        self.follow_ups.is_newly_unwritten |= !std::mem::replace(&mut self.active.tail.is_queued, true);
        Ok(sequence)
    }

    /// Adds the batch to the journal's next write, and returns the sequence of that write.
    ///
    /// The first batch after a sync follows a receipt for that sync. Without it, a replay that finds a hole before the batch
    /// could not distinguish lost records from a large batch that was never synced.
    fn push_to_journal(&mut self, port: &JournalPort, batch: &Bytes, offset: Offset, gap: u32) -> u64 {
        if let Some(recovery_point) = self.flush.take_new_recovery_point() {
            let header = EntryHeader::receipt(port.partition, recovery_point);
            port.journal.push(&header, Receipt::OF_SYNC);
        }
        let header = EntryHeader {
            kind: EntryKind::Batch,
            partition: port.partition,
            offset,
            body_bytes: batch.len() as u32, // it fits into a frame
            gap,
        };
        port.journal.push_batch(&header, batch)
    }

    /// Keeps a batch in memory for readers at the end of the log, although the segment file has it. Without a journal
    /// no task would ever drop the batch, so it is not kept.
    fn keep_written(&mut self, batch: Bytes, base_offset: Offset, next_offset: Offset) {
        let size_bytes = batch.len() as u64;
        let position = self.active.segment.size_bytes;
        let Some(port) = &self.journal else {
            self.active.tail.restart(position + size_bytes);
            return;
        };
        port.journal.account_direct(size_bytes);
        let tail = &mut self.active.tail;
        tail.push(base_offset, next_offset, 0, position, batch);
        tail.note_written(size_bytes);
        self.follow_ups.is_newly_unwritten |= !std::mem::replace(&mut tail.is_queued, true);
        self.keep_recent();
    }

    /// Writes at the end of the segment file, after all earlier batches. On failure, the file has no part of this one.
    fn write_through(&mut self, batch: &[u8]) -> Result<(), AppendError> {
        let size_bytes = batch.len() as u64;
        self.settle()
            .map_err(|error| self.append_failed("write segment", error, size_bytes))?;
        let position = self.active.segment.size_bytes;
        let file = match self.active.segment.file(&self.dir) {
            Ok(file) => file,
            Err(error) => return Err(self.append_failed("open segment", error, size_bytes)),
        };
        // No blocks are reserved here. The roll would have to release the unused ones, and XFS writes all dirty pages of a file before
        // it truncates it. The shard would wait for that.
        let Err(error) = file.write_all_at(batch, position) else {
            self.active.segment.set_final_bytes(position + size_bytes);
            return Ok(());
        };
        // The next start would take a partial batch for damage.
        if let Err(error) = file.set_len(position) {
            return Err(self.fail("truncate after a failed write", error).into());
        }
        self.active.allocated_bytes = position;
        Err(self.append_failed("write", error, size_bytes))
    }
}
