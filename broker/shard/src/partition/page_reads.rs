//! Reads the pages that consumers' lookups miss in the page cache, a few at a time.
//!
//! A read cannot be taken back from a disk that hangs. Without a limit, each consumer that gives up would leave one more behind.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use engine::cache::ReaderId;
use engine::segment::Absent;
use reactor::sync::Notify;

use super::partition::Partition;

/// Reads of one partition at a time. A guess: few consumers look up old offsets of one partition within the time of a read.
const READS_MAX: u8 = 8;
/// A fetch that waits for its turn checks this often whether its consumer is still connected.
const READER_CHECK_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct PageReads {
    count: Cell<u8>,
    ended: Notify,
}

impl Partition {
    /// Returns when the page is in the page cache, or without a read if the reader has disconnected.
    pub async fn read_page(self: &Rc<Partition>, absent: Absent, reader: &ReaderId) {
        let reads = &self.page_reads;
        while reads.count.get() >= READS_MAX {
            let _ended_or_late = reactor::timeout(READER_CHECK_INTERVAL, reads.ended.notified()).await;
            if reader.is_gone() {
                return;
            }
        }
        reads.count.update(|count| count + 1);
        let partition = self.clone();
        // A task of its own, so that the read still counts after its fetch was dropped.
        let read = reactor::spawn(async move {
            absent.fetch().await;
            partition.page_reads.count.update(|count| count - 1);
            partition.page_reads.ended.notify_waiters();
        });
        read.await;
    }
}
