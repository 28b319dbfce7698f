//! Lets other threads read the metadata log, whose handle belongs to the control thread.

use std::fmt;
use std::rc::Rc;
use std::sync::Mutex;
use std::time::Duration;

use reactor::sync::lock;
use reactor::{mailbox, oneshot};
use types::Offset;

use super::shared_state::SharedState;
use crate::store::LogBatch;

/// Only operators read, and one read runs at a time.
const READS_MAX: usize = 16;
/// The control thread decodes a part between two heartbeats, so it is small.
const PART_BYTES: usize = 128 << 10;
/// A read from a shared store retries for as long as the store is away.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// Committed batches, and the bounds of the log.
#[derive(Debug)]
pub struct LogPart {
    pub start: Offset,
    pub end: Offset,
    pub batches: Vec<LogBatch>,
}

pub(super) type Read = (Offset, oneshot::Sender<LogPart>);

pub struct LogReader(Mutex<mailbox::Sender<Read>>);

impl LogReader {
    pub(super) fn new() -> (LogReader, mailbox::Receiver<Read>) {
        let (sender, receiver) = mailbox::channel(READS_MAX);
        (LogReader(Mutex::new(sender)), receiver)
    }

    /// Reads from the batch that contains `from`, or from the start of the log if that is later. `None`: the log cannot be read now.
    pub async fn read(&self, from: Offset) -> Option<LogPart> {
        let (answer, part) = reactor::oneshot();
        lock(&self.0).try_send((from, answer)).ok()?;
        part.await.ok()
    }
}

impl fmt::Debug for LogReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LogReader")
    }
}

pub(super) async fn serve(state: Rc<SharedState>, mut reads: mailbox::Receiver<Read>) {
    while let Some((from, answer)) = reads.recv().await {
        let (start, end) = (state.log().start_offset(), state.log().end_offset());
        let batches = match from.max(start) {
            from if from >= end => Vec::new(),
            from => match reactor::timeout(READ_TIMEOUT, state.log().read(from, PART_BYTES)).await {
                Ok(Ok(batches)) if !batches.is_empty() => batches,
                _ => continue,
            },
        };
        let _asker_may_be_gone = answer.send(LogPart { start, end, batches });
        reactor::yield_now().await;
    }
}
