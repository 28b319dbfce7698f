//! Finds the end of a reused segment's own bytes after a crash, and truncates the segment there.

use std::hash::Hasher;
use std::io;
use std::path::Path;

use reactor::{File, OpenMode, disk};
use twox_hash::XxHash3_64;

use super::{OpenState, stale_length};
use crate::format::{
    BULK_BYTES, FileKind, REUSED_SEGMENT, Receipt, ReusedLength, Window, if_found, read_or_empty,
};
use crate::planted::{self, Bug};
use crate::segment::{cut_and_forget, forget_length};

/// The reused segment of a partition, with the end of its own bytes. `None`: no segment is reused. `receipts` are the journal's
/// for this log. Changes nothing.
pub(super) fn own_bytes(
    dir: &Path,
    start: &OpenState,
    receipts: &[Receipt],
) -> io::Result<Option<ReusedLength>> {
    let bytes = read_or_empty(&dir.join(REUSED_SEGMENT))?;
    let Some(length) = ReusedLength::parse(&bytes) else {
        return Ok(None);
    };
    if stale_length::is_left_behind(dir, length, start)? {
        return Ok(None);
    }
    let Some(segment) = if_found(open_segment(dir, length, OpenMode::Read))? else {
        return Ok(None); // a truncation has removed the segment
    };
    let mut own = ReusedLength {
        bytes: follow(&segment, length, receipts)?,
        ..length
    };
    let spare_bytes = bytes
        .get(ReusedLength::SPARE_SIZE_AT..)
        .and_then(<[u8]>::first_chunk);
    if stale_length::was_appended_to(&segment, own, spare_bytes.copied().map(u64::from_le_bytes), start)? {
        own.bytes = segment.len()?;
    }
    Ok(Some(own))
}

/// The first step of recovery: ends the reuse that a crash has interrupted. `receipts` are the journal's for this log.
pub(crate) fn end_reuse(dir: &Path, start: &OpenState, receipts: &[Receipt]) -> io::Result<()> {
    if !disk::is_there(&dir.join(REUSED_SEGMENT))? {
        return Ok(());
    }
    match own_bytes(dir, start, receipts)? {
        Some(own) => cut_and_forget(dir, &open_segment(dir, own, OpenMode::ReadWrite)?, own.bytes),
        None => forget_length(dir),
    }
}

fn open_segment(dir: &Path, length: ReusedLength, mode: OpenMode) -> io::Result<File> {
    File::open(&FileKind::Log.path(dir, length.base_offset), mode)
}

/// The end of the segment's own bytes: its length, and all writes behind it that have reached the disk without a gap.
fn follow(segment: &File, length: ReusedLength, receipts: &[Receipt]) -> io::Result<u64> {
    let of_life = receipts.iter().filter(|receipt| receipt.life == length.life);
    let durable = of_life.clone().map(|receipt| receipt.durable.get());
    let mut end = durable.fold(length.bytes, u64::max);
    let mut in_doubt: Vec<&Receipt> = of_life.filter(|receipt| receipt.to > end).collect();
    in_doubt.sort_by_key(|receipt| receipt.from);
    segment.drop_clean_pages(end);
    for receipt in in_doubt {
        if receipt.from != end || !(has_bytes(segment, receipt)? || planted::is(Bug::ReceiptNotVerified)) {
            break;
        }
        end = receipt.to.get();
    }
    Ok(end)
}

fn has_bytes(segment: &File, receipt: &Receipt) -> io::Result<bool> {
    let (mut hasher, to) = (XxHash3_64::with_seed(receipt.life.get()), receipt.to.get());
    let mut window = Window::new(segment, to.min(segment.len()?), BULK_BYTES);
    let end = window.each_piece(receipt.from.get()..to, |bytes| hasher.write(bytes))?;
    Ok(end == to && receipt.hash == hasher.finish())
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::Offset;

    const LENGTH: ReusedLength = ReusedLength {
        base_offset: Offset(0x0102),
        life: 3,
        bytes: 0x0405,
    };

    /// Breaks in production: the way back from Kafka cuts off what Kafka has appended.
    #[test]
    fn a_length_that_another_broker_has_ignored_cuts_nothing() {
        for (is_clean, has_later, expected) in
            [(false, false, 0x0405), (true, false, 5000), (false, true, 5000)]
        {
            let dir = tempfile::tempdir().unwrap();
            let segment = |base| FileKind::Log.path(dir.path(), Offset(base));
            std::fs::write(segment(0x0102), [7; 5000]).unwrap();
            std::fs::write(dir.path().join(REUSED_SEGMENT), LENGTH.encode()).unwrap();
            if has_later {
                std::fs::write(segment(0x0200), []).unwrap();
            }
            let start = OpenState {
                clean: is_clean,
                ..OpenState::default()
            };
            end_reuse(dir.path(), &start, &[]).unwrap();
            assert_eq!(std::fs::metadata(segment(0x0102)).unwrap().len(), expected);
            assert!(!dir.path().join(REUSED_SEGMENT).exists());
        }
    }
}
