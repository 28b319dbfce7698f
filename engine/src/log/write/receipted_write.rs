//! Writes batches to a reused segment, and hands the journal a receipt instead of syncing the file.
//!
//! The log is free for its next write as soon as the disk has taken this one. Commits wait for the journal, as they do for
//! its own batches. The recovery point stays, and the journal keeps the receipts, until a whole sync has noted the length.

use std::ops::Range;
use std::rc::Rc;

use reactor::File;

use crate::cache::RecordCache;
use crate::log::handle::Inner;
use crate::log::state::State;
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

impl Inner {
    /// Returns whether the write was made. If not, a whole sync must follow.
    pub(super) async fn write_with_receipt(self: &Rc<Self>) -> bool {
        let Some(mut begun) = ReceiptedWrite::begin(&mut self.state.borrow_mut()) else {
            return false;
        };
        let result = begun.run().await;
        let mut state = self.state.borrow_mut();
        let hash = begun.write.hash();
        state.end_direct_write(begun.write);
        let is_written = result.is_ok() && state.check_online().is_ok();
        match result {
            Ok(()) if is_written => {
                let to = state.tail().written();
                hand_in_receipt(&mut state, begun.from..to, hash, begun.target);
                state.tell_journal(self);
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

    /// `None` if no commit needs such a write, or a whole sync is wanted anyway. The end of the reuse takes longer than a sync,
    /// so commits get a write before it.
    fn begin(state: &mut State) -> Option<ReceiptedWrite> {
        let is_due = state.flush.has_gap() && (!state.flush.wants_sync() || state.must_end_reuse());
        if !is_due || !state.can_write_with_receipt() || !state.is_in_service() {
            return None;
        }
        let from = state.tail().written();
        let segment = state.segments.active.file().ok()?;
        let mut write = state.begin_direct_write()?;
        let is_beyond = state.segments.active.reused.as_ref()?.prepare(&mut write);
        Some(ReceiptedWrite {
            write,
            segment,
            cache: state.record_cache().cloned(),
            from,
            target: state.end_offset(),
            is_beyond,
        })
    }
}

/// The write has ended, and the segment has these bytes. `hash`: they are not on stable storage yet.
fn hand_in_receipt(state: &mut State, bytes: Range<u64>, hash: Option<u64>, target: Offset) {
    let (Some(port), Some(reused)) = (&mut state.journal, &mut state.segments.active.reused) else {
        return;
    };
    let receipt = reused.receipt(bytes.clone(), hash, |sequence| port.is_durable(sequence));
    let sequence = port.add_receipt(target, &receipt, bytes.end - bytes.start);
    reused.note_receipt(sequence, bytes.end);
    state.flush.note_receipt(sequence, target);
    thresholds::reached(Guarded::Receipt);
}
