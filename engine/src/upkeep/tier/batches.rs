//! Reads the batches of a segment for an upload, and checks them.

use std::collections::VecDeque;
use std::ops::Range;
use std::path::Path;

use bytes::Bytes;
use reactor::File;

use crate::format::{CheckStart, DamageAt, Quarantine, SCAN_BYTES, ScanError, Window, check_segment};
use crate::segment::{LocalSegment, floor_position};
use types::{LeaderEpoch, Offset};

/// The batches that are still to be read. `Send`: read them on a helper thread.
#[derive(Debug)]
pub struct UploadBatches {
    file: File,
    /// Positions of whole batches, without quarantined ranges. None is empty.
    stretches: VecDeque<Range<u64>>,
    /// The state that the next batch must continue from.
    check: CheckStart,
}

impl UploadBatches {
    /// The batches from the first one that ends at or after `from`, and the base offset of that one. `None` if there is none.
    pub(super) fn find(
        dir: &Path,
        file: File,
        segment: &LocalSegment,
        quarantine: Option<&Quarantine>,
        from: Offset,
    ) -> Result<Option<(Offset, UploadBatches)>, ScanError> {
        let (base_offset, size_bytes) = (segment.base_offset, segment.size_bytes);
        let mut stretches: VecDeque<_> = match quarantine {
            Some(quarantine) => quarantine.stretches(size_bytes).into(),
            None => std::iter::once(floor_position(dir, base_offset, &file, size_bytes, from)..size_bytes)
                .collect(),
        };
        while let Some(stretch) = stretches.pop_front() {
            let mut window = Window::new(&file, stretch.end, SCAN_BYTES);
            let Some(first) = window.find_offset(base_offset, stretch.start, from)? else {
                continue;
            };
            stretches.push_front(first.position..stretch.end);
            let check = CheckStart {
                base_offset,
                next_offset: base_offset,
                leader_epoch: LeaderEpoch::NONE,
                index_interval_bytes: u32::MAX,
            };
            let batches = UploadBatches {
                file,
                stretches,
                check,
            };
            return Ok(Some((first.header.base_offset(), batches)));
        }
        Ok(None)
    }

    pub fn remaining_bytes(&self) -> u64 {
        self.stretches
            .iter()
            .map(|stretch| stretch.end - stretch.start)
            .sum()
    }

    /// The next whole batches: at most `max_bytes`, or one larger batch. `None` after the last one. Checks each CRC, and that
    /// offsets and epochs grow. Blocking.
    pub fn read(&mut self, max_bytes: usize) -> Result<Option<Bytes>, ScanError> {
        let Some(stretch) = self.stretches.front().cloned() else {
            return Ok(None);
        };
        let Some(first) = Window::new(&self.file, stretch.end, SCAN_BYTES).header(stretch.start)? else {
            return Ok(None);
        };
        let wanted = (max_bytes as u64).clamp(first.size_bytes, stretch.end - stretch.start);
        let mut bytes = vec![0; wanted as usize]; // a segment has less than 2 GiB
        // An upload must not evict the pages that consumers read.
        let count = self.file.read_once_at(&mut bytes, stretch.start)?;
        self.file
            .read_exact_at(&mut bytes[count..], stretch.start + count as u64)?;
        let checked = check_segment(&bytes, self.check);
        // A later batch is cut off by `max_bytes`, or is damaged. The next call begins with it, and finds out.
        if let Some(damage) = checked.damage.filter(|_| checked.valid_bytes == 0) {
            let position = stretch.start;
            return Err(DamageAt { position, ..damage }.into());
        }
        bytes.truncate(checked.valid_bytes as usize);
        self.check.next_offset = checked.next_offset;
        self.check.leader_epoch = checked.leader_epoch;
        self.stretches.pop_front();
        let rest = stretch.start + checked.valid_bytes..stretch.end;
        if !rest.is_empty() {
            self.stretches.push_front(rest);
        }
        Ok(Some(bytes.into()))
    }
}
