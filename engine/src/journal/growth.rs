//! Adds a file to the ring before the writer needs it.
//!
//! Its zeros take turns at the disk. But producers would wait for the whole rest of a file that comes too late, so the zeros also keep
//! ahead of the writer.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use reactor::DirectFile;
use reactor::disk::PIECE_BYTES;

use super::error::JournalError;
use super::files::Layout;
use super::ring_file::RingFile;
use super::shared::Shared;

/// Pause after a file could not be created: a full disk stays full for a while.
const GROW_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// A file begins when half a file is left.
const ZEROS_PER_WRITTEN_BYTE: u64 = 2;
/// Size of a write while nobody produces, or while the writer waits for the file.
const URGENT_BYTES: u64 = 2 << 20;
const WRITE_BYTES_MAX: u64 = 8 << 20;

pub(super) fn make_file_if_wanted(shared: &Rc<Shared>) {
    let wanted = {
        let mut state = shared.state.borrow_mut();
        let number = state.files.wants_file();
        number.map(|number| (state.files.layout.clone(), number))
    };
    if let Some((layout, number)) = wanted {
        reactor::spawn(grow(shared.clone(), layout, number)).detach();
    }
}

async fn grow(shared: Rc<Shared>, layout: Layout, number: u32) {
    let made = make_file(&shared, layout, number).await;
    if shared.state.borrow().is_closing {
        return shared.state.borrow_mut().files.made(None);
    }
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

async fn make_file(shared: &Shared, layout: Layout, number: u32) -> Result<RingFile, JournalError> {
    let (own, bytes) = (layout.clone(), layout.file_bytes);
    let file = reactor::background(move || own.begin_file(number)).await?;
    let filled = fill(shared, &file, bytes).await;
    let filled = filled.map(|()| RingFile::new(file, bytes));
    reactor::background(move || layout.end_file(number, filled)).await
}

async fn fill(shared: &Shared, file: &DirectFile, file_bytes: u64) -> io::Result<()> {
    let (device, written_before) = (shared.file_system.device(), shared.state.borrow().metrics.bytes);
    let mut position = 0;
    while position < file_bytes {
        let due_bytes = {
            let state = shared.state.borrow();
            if state.is_closing {
                return Err(io::ErrorKind::Interrupted.into());
            }
            let due_end = (state.metrics.bytes - written_before) * ZEROS_PER_WRITTEN_BYTE;
            let is_urgent = state.files.is_waiting() || device.is_quiet();
            due_end
                .saturating_sub(position)
                .max(if is_urgent { URGENT_BYTES } else { 0 })
        };
        let bytes = due_bytes
            .clamp(PIECE_BYTES, WRITE_BYTES_MAX)
            .min(file_bytes - position);
        let _turn = match due_bytes > PIECE_BYTES {
            true => None,
            false => Some(device.turn(bytes).await),
        };
        file.write_zeros(position, bytes as usize).await?;
        position += bytes;
    }
    Ok(())
}
