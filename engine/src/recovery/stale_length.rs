//! Recognises a length that another broker has ignored.
//!
//! Kafka and earlier releases do not know the file of the length. They truncate the old bytes, append, and leave the file.
//! Timeline of the loss otherwise: ringlog gets the directory back, and truncates their records at the length.
//!
//! | found | why no crash of ringlog leaves this |
//! |---|---|
//! | the mark of a clean stop, or a later segment | the reuse ends before both |
//! | behind the own bytes, a batch below the recovery point | the recovery point is never above the length |
//! | behind the own bytes, batches that continue the log up to the last byte of the file | zeros follow each write |
//!
//! A power cut can tear the zeros off a write, and a producer can have forged all old bytes. So the last row counts only if the
//! file no longer has the size of the spare. A forged batch for the second row gains nothing: recovery rejects its offset.

use std::io;
use std::path::Path;

use reactor::File;

use super::OpenState;
use crate::format::{BatchAt, FileKind, ReusedLength, SCAN_BYTES, ScanError, Window, live_files};
use crate::planted::{self, Bug};

/// Whether the log was closed, or has rolled, since the length was written.
pub(super) fn is_left_behind(dir: &Path, length: ReusedLength, start: &OpenState) -> io::Result<bool> {
    let segments = live_files(dir, FileKind::Log)?;
    let is_later = |base_offset| base_offset > length.base_offset;
    Ok(start.clean || segments.into_iter().any(is_later))
}

/// Whether another broker has appended behind the segment's `own` bytes. `spare_bytes` is `None` if the file does not say it.
pub(super) fn was_appended_to(
    segment: &File,
    own: ReusedLength,
    spare_bytes: Option<u64>,
    start: &OpenState,
) -> io::Result<bool> {
    let file_bytes = segment.len()?;
    let mut window = Window::new(segment, file_bytes, SCAN_BYTES);
    let Some(first) = unless_damaged(window.header(own.bytes))? else {
        return Ok(false);
    };
    let offset = first.header.base_offset();
    if offset < own.base_offset || planted::is(Bug::StaleLengthBelieved) {
        return Ok(false);
    }
    if Some(offset) < start.recovery_point {
        return Ok(true);
    }
    if spare_bytes == Some(file_bytes) {
        return Ok(false);
    }
    let mut next_offset = offset;
    let ends_the_run = |batch: &BatchAt| {
        let expected = std::mem::replace(&mut next_offset, batch.header.next_offset());
        batch.header.base_offset() != expected
    };
    match window.find(own.bytes, ends_the_run) {
        Ok(None) => {}
        Ok(Some(_)) | Err(ScanError::Damaged(_)) => return Ok(false),
        Err(ScanError::Io(error)) => return Err(error),
    }
    // This walk comes last, because it reads a header of each own batch.
    let last_own = match own.bytes {
        0 => return Ok(offset == own.base_offset),
        _ => unless_damaged(window.find(0, |batch| batch.end() >= own.bytes))?,
    };
    Ok(last_own.is_some_and(|batch| batch.end() == own.bytes && batch.header.next_offset() == offset))
}

fn unless_damaged(found: Result<Option<BatchAt>, ScanError>) -> io::Result<Option<BatchAt>> {
    match found {
        Ok(found) => Ok(found),
        Err(ScanError::Damaged(_)) => Ok(None),
        Err(ScanError::Io(error)) => Err(error),
    }
}
