//! Adds a file to the ring before the writer needs it.
//!
//! Its zeros take turns at the disk. But producers would wait for the whole rest of a file that comes too late, so the zeros also keep
//! ahead of the writer.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use reactor::DirectFile;
use reactor::disk::PIECE_BYTES;

use super::Ring;
use super::frames::Frames;
use crate::journal::error::JournalError;
use crate::journal::files::ring_file::RingFile;

/// Pause after a file could not be created: a full disk stays full for a while.
const GROW_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// A file begins when half a file is left.
const ZEROS_PER_WRITTEN_BYTE: u64 = 2;
/// Size of a write while nobody produces, or while the writer waits for the file.
const URGENT_BYTES: u64 = 2 << 20;
const WRITE_BYTES_MAX: u64 = 8 << 20;

pub(super) fn make_file_if_wanted(ring: &Arc<Ring>, frames: &mut Frames) {
    if let Some(number) = frames.files.wants_file() {
        reactor::spawn(grow(ring.clone(), number)).detach();
    }
}

async fn grow(ring: Arc<Ring>, number: u32) {
    let made = make_file(&ring, number).await;
    if ring.frames().is_closing {
        return ring.frames().files.made(None);
    }
    if let Err(error) = &made {
        // There is no space for a larger ring, so producers wait for checkpoints instead.
        let is_first_failure = ring.frames().files.growth_failed();
        if is_first_failure {
            tracing::warn!(%error, "the journal does not grow");
            ring.publish_room(ring.frames());
        }
        reactor::sleep(GROW_AGAIN_AFTER).await;
    }
    let mut frames = ring.frames();
    frames.files.made(made.ok());
    ring.publish_room(frames);
}

async fn make_file(ring: &Ring, number: u32) -> Result<RingFile, JournalError> {
    let (own, layout, bytes) = (ring.layout.clone(), ring.layout.clone(), ring.layout.file_bytes);
    let file = reactor::background_disk(move || own.begin_file(number)).await?;
    let filled = fill(ring, &file, bytes).await;
    let filled = filled.map(|()| RingFile::new(file, bytes));
    reactor::background_disk(move || layout.end_file(number, filled)).await
}

async fn fill(ring: &Ring, file: &DirectFile, file_bytes: u64) -> io::Result<()> {
    let (device, written_before) = (ring.device, ring.frames().written_bytes);
    let mut position = 0;
    while position < file_bytes {
        let due_bytes = {
            let frames = ring.frames();
            if frames.is_closing {
                return Err(io::ErrorKind::Interrupted.into());
            }
            let due_end = (frames.written_bytes - written_before) * ZEROS_PER_WRITTEN_BYTE;
            let is_urgent = frames.files.is_waiting() || device.is_quiet();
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
