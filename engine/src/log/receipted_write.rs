//! Writes batches to a reused segment, and hands the journal a receipt instead of syncing the file.
//!
//! The log is free for its next write as soon as the disk has taken this one. Commits wait for the journal, as they do for
//! its own batches. The recovery point stays, and the journal keeps the receipts, until a whole sync has noted the length.

use std::rc::Rc;

use reactor::File;
use reactor::disk::DurableBy;
use zerocopy::IntoBytes;

use super::handle::Inner;
use super::state::State;
use crate::cache::RecordCache;
use crate::format::Receipt;
use crate::journal::EntryHeader;
use crate::planted::{self, Bug};
use crate::segment::{FlushError, SegmentWrite, failed};
use crate::thresholds::{self, Guarded};
use types::Offset;

pub(crate) struct ReceiptedWrite {
    write: SegmentWrite,
    segment: File,
    cache: Option<RecordCache>,
    from: u64,
    target: Offset,
    /// The write makes the file longer, so only a sync of the file makes it durable.
    is_beyond: bool,
}

impl State {
    /// Whether the next write continues the bytes that a start would believe. It does not after a write through the page
    /// cache.
    pub(crate) fn can_write_with_receipt(&self) -> bool {
        let reused = self.active.reused.as_ref();
        reused.is_some_and(|reused| reused.covered == Some(self.active.tail.written()))
            && self.is_written_directly()
            && self
                .journal
                .as_ref()
                .is_some_and(|port| !port.journal.is_held_up())
    }

    pub(crate) fn is_large(&self, batch_bytes: usize) -> bool {
        let port = self.journal.as_ref();
        port.is_some_and(|port| batch_bytes >= port.journal.config().own_write_min_batch_bytes)
    }

    /// `None` if no commit needs such a write, or a whole sync is wanted anyway. The end of the reuse takes longer than a sync,
    /// so commits get a write before it.
    fn begin_receipted_write(&mut self) -> Option<ReceiptedWrite> {
        let is_due = self.flush.has_gap() && (!self.flush.wants_sync() || self.must_end_reuse());
        if !is_due || !self.can_write_with_receipt() || !self.is_in_service() {
            return None;
        }
        let from = self.active.tail.written();
        let segment = self.active.segment.file(&self.dir).ok()?;
        let mut write = self.begin_direct_write()?;
        let reused = self.active.reused.as_ref()?;
        let is_beyond = write.file_bytes() > reused.capacity;
        match reused.durable_by {
            _ if is_beyond => {}
            DurableBy::AnyFlush => write.hash_with(reused.life),
            DurableBy::OwnSync if planted::is(Bug::ReceiptBeforeSync) => {}
            DurableBy::OwnSync => write.sync_each_piece(),
        }
        Some(ReceiptedWrite {
            write,
            segment,
            cache: self.record_cache().cloned(),
            from,
            target: self.end_offset,
            is_beyond,
        })
    }

    /// The write has ended, and the segment has all bytes up to `to`. `hash`: they are not on stable storage yet.
    fn hand_in_receipt(&mut self, from: u64, to: u64, hash: Option<u64>, target: Offset) {
        let (Some(port), Some(reused)) = (&self.journal, &mut self.active.reused) else {
            return;
        };
        let is_durable = |(sequence, _): &mut (u64, u64)| port.journal.is_durable(*sequence);
        if let Some((_, end)) = reused.awaited.take_if(is_durable) {
            reused.durable_bytes = reused.durable_bytes.max(end);
        }
        if hash.is_none() {
            reused.durable_bytes = to;
        }
        let receipt = Receipt {
            life: reused.life.into(),
            durable: reused.durable_bytes.into(),
            from: from.into(),
            to: to.into(),
            hash: hash.unwrap_or(0).into(),
        };
        let header = EntryHeader::receipt(port.partition, target);
        let sequence = port.journal.push_receipt(&header, receipt.as_bytes(), to - from);
        reused.covered = Some(to);
        reused.awaited.get_or_insert((sequence, to));
        self.follow_ups.is_newly_dirty |= self.flush.note_receipt(sequence, target);
        thresholds::reached(Guarded::Receipt);
    }
}

impl Inner {
    /// Returns whether the write was made. If not, a whole sync must follow.
    pub(crate) async fn write_with_receipt(self: &Rc<Self>) -> bool {
        let Some(mut begun) = self.state.borrow_mut().begin_receipted_write() else {
            return false;
        };
        let result = begun.run().await;
        let mut state = self.state.borrow_mut();
        let hash = begun.write.hash();
        state.end_direct_write(begun.write);
        let is_written = result.is_ok() && state.check_online().is_ok();
        match result {
            Ok(()) if is_written => {
                let to = state.active.tail.written();
                state.hand_in_receipt(begun.from, to, hash, begun.target);
                self.tell_journal(&mut state);
            }
            Err(error) if !error.passes() => drop(state.fail(error.operation, error.source)),
            Ok(()) | Err(_) => {}
        }
        drop(state);
        self.report_cached();
        is_written
    }
}

impl ReceiptedWrite {
    async fn run(&mut self) -> Result<(), FlushError> {
        let written = self.write.run(&self.segment, self.cache.as_ref()).await;
        written.map_err(failed("write segment"))?;
        match self.is_beyond {
            true => self.segment.sync_data().await.map_err(failed("sync")),
            false => Ok(()),
        }
    }
}
