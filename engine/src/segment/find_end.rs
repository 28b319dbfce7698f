//! Finds the end of a segment through its index files, and the few batches after their last entry.

use std::path::Path;

use reactor::{File, disk};

use crate::batch::BatchHeader;
use crate::format::{
    FileKind, IndexDamage, OffsetIndex, SCAN_BYTES, ScanError, SegmentIndex, TimeEntry, TimeIndex, Window,
    damaged, relative, time_index,
};
use types::Offset;

/// Reads the active segment's indexes after a clean stop, and the few batches after their last entry. Also returns the
/// end of the log.
pub(crate) fn read_tail(
    dir: &Path,
    base_offset: Offset,
    file: &File,
    size_bytes: u64,
) -> Result<(SegmentIndex, Offset), ScanError> {
    let path = |kind: FileKind| kind.path(dir, base_offset);
    let bytes = disk::read(&path(FileKind::OffsetIndex))?;
    let offsets = OffsetIndex::parse(&bytes, size_bytes.max(1)).map_err(damaged)?;
    let times = time_index::load(&path(FileKind::TimeIndex))?;
    let last = offsets.last();
    let last_time = times.last();
    let mut index = SegmentIndex::from_files(base_offset, offsets, times);
    let mut window = Window::new(file, size_bytes, SCAN_BYTES);
    index.first_timestamp = window.header(0)?.map(|batch| batch.header.max_timestamp());
    let mut position = last.map_or(0, |entry| entry.position.into());
    let mut end_offset = base_offset;
    let mut unconfirmed = last;
    while let Some(batch) = window.header(position)? {
        if unconfirmed
            .take()
            .is_some_and(|entry| !batch.has_entry(base_offset, entry))
        {
            return Err(damaged(IndexDamage::Range { index: 0 }).into());
        }
        batch.check_follows(end_offset)?;
        index.resume(&batch);
        end_offset = batch.header.next_offset();
        position = batch.end();
    }
    confirm_largest(&mut window, base_offset, &index.offsets, last_time)?;
    Ok((index, end_offset))
}

/// The position in a segment where the batch at `point` begins, and the indexes of the batches before it, as
/// checkpoints saved them. `None` if the index files do not lead there: the caller then reads the segment from
/// its start.
pub(crate) fn read_until(
    dir: &Path,
    base_offset: Offset,
    file: &File,
    size_bytes: u64,
    point: Offset,
    interval_bytes: u32,
) -> Result<Option<(SegmentIndex, u64)>, ScanError> {
    let path = |kind: FileKind| kind.path(dir, base_offset);
    let Some(point_relative) = relative(base_offset, point) else {
        return Ok(None);
    };
    // Without index files, this reads the headers from the start of the segment: still less than all of its bytes.
    let read = |kind| disk::read(&path(kind)).unwrap_or_default();
    let (mut offsets, _) = OffsetIndex::parse_front(&read(FileKind::OffsetIndex), size_bytes);
    let mut times = TimeIndex::parse_front(&read(FileKind::TimeIndex));
    offsets.truncate(point_relative);
    times.truncate(point_relative);
    let last = offsets.last();
    let last_time = times.last();
    let mut index = SegmentIndex::from_files(base_offset, offsets, times);
    let mut window = Window::new(file, size_bytes, SCAN_BYTES);
    index.first_timestamp = window.header(0)?.map(|batch| batch.header.max_timestamp());
    let mut position = last.map_or(0, |entry| entry.position.into());
    let mut unconfirmed = last;
    while let Some(batch) = window.header(position)? {
        if batch.header.next_offset() > point {
            break; // `point` is inside a batch
        }
        match unconfirmed.take() {
            Some(entry) if batch.has_entry(base_offset, entry) => index.resume(&batch),
            Some(_) => break,
            None => index.push_batch(interval_bytes, &batch),
        }
        position = batch.end();
        if batch.header.next_offset() == point {
            confirm_largest(&mut window, base_offset, &index.offsets, last_time)?;
            return Ok(Some((index, position)));
        }
    }
    Ok(None)
}

/// The start of a batch at or before the first one that ends after `offset`. Uses the index file only if the log
/// confirms its entry.
pub(crate) fn floor_position(
    dir: &Path,
    base_offset: Offset,
    file: &File,
    size_bytes: u64,
    offset: Offset,
) -> u64 {
    let path = FileKind::OffsetIndex.path(dir, base_offset);
    let entry = || {
        let (index, _) = OffsetIndex::parse_front(&disk::read(&path).ok()?, size_bytes);
        let entry = index.floor(relative(base_offset, offset)?)?;
        let mut window = Window::new(file, size_bytes, SCAN_BYTES);
        let batch = window.header(entry.position.into()).ok()??;
        batch.has_entry(base_offset, entry).then_some(batch.position)
    };
    entry().unwrap_or(0)
}

/// The last batch of a segment that begins before `offset`, as far as the headers are readable.
pub(crate) fn last_batch_before(
    dir: &Path,
    base_offset: Offset,
    file: &File,
    size_bytes: u64,
    offset: Offset,
) -> Option<BatchHeader> {
    let previous = Offset(offset.0.saturating_sub(1));
    let mut position = floor_position(dir, base_offset, file, size_bytes, previous);
    let mut window = Window::new(file, size_bytes, SCAN_BYTES);
    let mut last = None;
    while let Ok(Some(batch)) = window.header(position)
        && batch.header.base_offset() < offset
    {
        position = batch.end();
        last = Some(batch.header);
    }
    last
}

/// Fails if the last entry of the time index has another timestamp than its batch. The index must then be rebuilt,
/// because the latest timestamp of the segment comes from this entry.
fn confirm_largest(
    window: &mut Window<'_, File>,
    base_offset: Offset,
    offsets: &OffsetIndex,
    last: Option<TimeEntry>,
) -> Result<(), ScanError> {
    let Some(last) = last else { return Ok(()) };
    let offset = base_offset.saturating_add(last.relative_offset.into());
    let floor = offsets.floor(last.relative_offset);
    let position = floor.map_or(0, |entry| entry.position.into());
    match window.find(position, |batch| batch.header.last_offset() >= offset) {
        Ok(Some(batch)) if batch.has_time(offset, last.timestamp) => Ok(()),
        Ok(_) | Err(_) => Err(damaged(IndexDamage::Range { index: 0 }).into()),
    }
}

/// The end of a segment whose index file was missing or wrong. No checksum covers a base offset, so the last one must
/// follow the batch before it. Otherwise the log would assign offsets a second time.
pub(crate) fn last_batch_end(file: &File, base_offset: Offset, size_bytes: u64) -> Result<Offset, ScanError> {
    let mut window = Window::new(file, size_bytes, SCAN_BYTES);
    let (mut position, mut end_offset) = (0, base_offset);
    while let Some(batch) = window.header(position)? {
        if batch.end() == size_bytes {
            batch.check_follows(end_offset)?;
        }
        end_offset = batch.header.next_offset();
        position = batch.end();
    }
    Ok(end_offset)
}
