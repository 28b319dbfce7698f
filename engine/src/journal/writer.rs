//! Writes groups, as many at a time as suit the disk. A write returns when it is on stable storage.

use std::rc::Rc;
use std::time::Duration;

use super::growth::make_file_if_wanted;
use super::shared::{Next, Shared, Write};
use crate::log::fault::is_shortage;

const WRITE_AGAIN_AFTER: Duration = Duration::from_millis(50);

/// Starts one task for each write that may be in flight.
pub(super) fn start(shared: &Rc<Shared>) {
    for _ in 0..shared.config.writes_in_flight_max.max(1) {
        reactor::spawn(run(shared.clone())).detach();
    }
}

/// Runs until the journal is closed or fails.
async fn run(shared: Rc<Shared>) {
    loop {
        match shared.next_write() {
            Next::Write(write) => {
                make_file_if_wanted(&shared);
                let sequence = write.sequence;
                let result = write_frame(&shared, write).await;
                shared.written(sequence, result);
            }
            Next::Rewind(write) => {
                let result = write_frame(&shared, write).await;
                shared.rewound(result);
                continue;
            }
            Next::Full => {
                make_file_if_wanted(&shared);
                shared.checkpoint.notify_one();
            }
            Next::Pause(pause) => {
                // An append may make the group large enough for a write at once.
                let _appended = reactor::timeout(pause, shared.work.notified()).await;
                continue;
            }
            Next::Wait => {}
            Next::End => return shared.work.notify_one(), // the next task ends, too
        }
        shared.work.notified().await;
    }
}

/// A write may fail for lack of memory or disk space; file systems that copy on write need space for any block. Such a write is
/// retried: it left nothing valid, and its records were not acknowledged.
async fn write_frame(shared: &Shared, write: Write) -> std::io::Result<()> {
    let mut buf = write.buf;
    loop {
        let (back, result) = write.file.write_synced(buf, write.position).await;
        let passes = matches!(&result, Err(error) if is_shortage(error));
        if !passes || shared.state.borrow().is_closing || shared.fault().is_some() {
            return result;
        }
        buf = back;
        reactor::sleep(WRITE_AGAIN_AFTER).await;
    }
}
