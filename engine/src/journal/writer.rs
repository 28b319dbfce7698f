//! Writes groups, as many at a time as suit the disk. A write returns when it is on stable storage.

use std::rc::Rc;
use std::time::Duration;

use super::files::Layout;
use super::shared::{Next, Shared, Write};
use crate::log::fault::is_shortage;

/// Pause after a file could not be created: a full disk stays full for a while.
const GROW_AGAIN_AFTER: Duration = Duration::from_secs(1);

const WRITE_AGAIN_AFTER: Duration = Duration::from_millis(50);

/// Runs until the journal is closed or fails.
pub(super) async fn run(shared: Rc<Shared>) {
    loop {
        match shared.next_write() {
            Next::Write(write) => {
                reactor::spawn(write_group(shared.clone(), write)).detach();
                make_file_if_wanted(&shared);
                continue;
            }
            Next::Rewind(write) => {
                if let Err(error) = write_frame(&shared, write).await {
                    shared.fail("write journal", error);
                }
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
            Next::End => return,
        }
        shared.work.notified().await;
    }
}

async fn write_group(shared: Rc<Shared>, write: Write) {
    let sequence = write.sequence;
    let result = write_frame(&shared, write).await;
    shared.written(sequence, result);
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

/// Creates a file on a helper thread, before the ring is full.
pub(super) fn make_file_if_wanted(shared: &Rc<Shared>) {
    let wanted = {
        let mut state = shared.state.borrow_mut();
        let number = state.files.wants_file();
        number.map(|number| (state.files.layout.clone(), number))
    };
    if let Some((layout, number)) = wanted {
        reactor::spawn(make_file(shared.clone(), layout, number)).detach();
    }
}

async fn make_file(shared: Rc<Shared>, layout: Layout, number: u32) {
    let made = reactor::background(move || layout.make_file(number)).await;
    if let Err(error) = &made {
        // There is no space for a larger ring, so producers wait for checkpoints instead.
        if shared.state.borrow_mut().files.growth_failed() {
            tracing::warn!(%error, "the journal does not grow");
            shared.work.notify_one();
        }
        reactor::sleep(GROW_AGAIN_AFTER).await;
    }
    shared.state.borrow_mut().files.made(made.ok());
    shared.work.notify_one();
}
