//! Keeps the disk's window full for one response with old records: across its slices, and then into the ranges that its client will
//! probably request next. Otherwise the disk would be idle between a response and the next request.

use std::collections::VecDeque;
use std::ops::Range;

use crate::cold;
use crate::device_queue::PIECE_BYTES;
use crate::opened::OsFile;
use crate::read_ahead::LastUse;

/// A reader is two windows ahead, within these limits: a fetch of Kafka's default size for a partition, and a quarter of the budget.
const AHEAD_BYTES_MIN: u64 = 1 << 20;
const AHEAD_BYTES_MAX: u64 = 4 << 20;

pub(crate) struct ReadPlan {
    /// The ranges that nobody has looked at yet, in the order of their use.
    ranges: VecDeque<(OsFile, Range<u64>)>,
    /// Both count from the start of the first slice.
    planned_bytes: u64,
    sent_bytes: u64,
    pub(crate) last_use: LastUse,
}

impl ReadPlan {
    /// `slices` are the rest of the response. A client that has not used any read-ahead may want nothing more, and gets one piece.
    pub(crate) fn new(slices: Vec<(OsFile, Range<u64>)>) -> ReadPlan {
        let is_sequential = slices
            .iter()
            .any(|(file, range)| cold::is_read_ahead(file, range.start));
        let next_of = |(file, range): &(OsFile, Range<u64>)| {
            let bytes = match (is_sequential, slices.len()) {
                (false, _) => PIECE_BYTES,
                (true, 1) => u32::MAX.into(),
                (true, _) => range.end - range.start,
            };
            (file.clone(), range.end..range.end + bytes)
        };
        let skipped = if is_sequential {
            0
        } else {
            slices.len().saturating_sub(1)
        };
        let next = Vec::from_iter(slices.iter().skip(skipped).map(next_of));
        ReadPlan {
            ranges: slices.into_iter().chain(next).collect(),
            planned_bytes: 0,
            sent_bytes: 0,
            last_use: LastUse::default(),
        }
    }

    pub(crate) fn note_sent(&mut self, bytes: usize) {
        self.sent_bytes += bytes as u64;
    }

    /// Starts the reads behind the next `own_bytes`, which the sender reads itself.
    pub(crate) fn fill(&mut self, own_bytes: usize) {
        self.last_use.set(crate::now());
        let own_end = self.sent_bytes + own_bytes as u64;
        while self.planned_bytes < own_end && !self.ranges.is_empty() {
            self.pass(own_end - self.planned_bytes);
        }
        let Some((file, _)) = self.ranges.front() else {
            return;
        };
        let end = own_end + (2 * file.device().window_bytes()).clamp(AHEAD_BYTES_MIN, AHEAD_BYTES_MAX);
        while self.planned_bytes < end
            && let Some((file, range)) = self.ranges.front()
            && let Some(bytes) = cold::read_ahead(file, range, self.planned_bytes == own_end, &self.last_use)
        {
            self.pass(bytes);
        }
    }

    /// Passes at most `bytes` of the first range.
    fn pass(&mut self, bytes: u64) {
        let Some((_, range)) = self.ranges.front_mut() else {
            return;
        };
        let bytes = bytes.min(range.end - range.start);
        range.start += bytes;
        self.planned_bytes += bytes;
        if range.is_empty() {
            self.ranges.pop_front();
        }
    }
}
