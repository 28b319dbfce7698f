//! Starts the write-back of a segment as soon as enough bytes are written. Otherwise, a checkpoint would queue tens of megabytes at once.
//! The journal's writes would wait behind them: 22 ms at p99 instead of one.

use std::io;

use reactor::{File, Task};

use super::direct::PIECE_BYTES;

/// Written bytes of one log after which the disk is asked to store them.
const WRITEBACK_BYTES: u64 = PIECE_BYTES;
/// With this many, the log no longer waits for its turn at the disk.
const WRITEBACK_DUE_BYTES: u64 = 4 * PIECE_BYTES;

#[derive(Debug)]
pub(crate) struct WriteBack {
    /// The write-back of all bytes below this position has started.
    started_to: u64,
    /// The last write-back that waits for its turns at the disk.
    in_turns: Option<Task<()>>,
    /// The last write-back of bytes that could wait for no turn.
    overdue: Option<Task<()>>,
}

impl WriteBack {
    pub(crate) fn new(started_to: u64) -> WriteBack {
        WriteBack {
            started_to,
            in_turns: None,
            overdue: None,
        }
    }

    /// A sync or a direct write covers the bytes below `end`. Returns the previous end.
    pub(crate) fn skip_to(&mut self, end: u64) -> u64 {
        std::mem::replace(&mut self.started_to, end)
    }

    /// The file has all bytes below `to`.
    pub(crate) fn start(&mut self, file: File, to: u64, on_error: impl FnOnce(io::Error) + 'static) {
        let (from, bytes) = (self.started_to, to.saturating_sub(self.started_to));
        let is_free = |task: &Option<Task<()>>| task.as_ref().is_none_or(Task::is_finished);
        if bytes >= WRITEBACK_DUE_BYTES && is_free(&self.overdue) {
            // On a helper, because the call blocks while the disk's queue is full. It is only a hint: the sync reports any error.
            let begun = reactor::background_low_priority(move || drop(file.start_writeback(from, bytes)));
            self.overdue = Some(reactor::spawn(begun));
        } else if (WRITEBACK_BYTES..WRITEBACK_DUE_BYTES).contains(&bytes) && is_free(&self.in_turns) {
            let written = async move { file.write_back(from..to).await.unwrap_or_else(on_error) };
            self.in_turns = Some(reactor::spawn(written));
        } else {
            return;
        }
        self.started_to = to;
    }
}
