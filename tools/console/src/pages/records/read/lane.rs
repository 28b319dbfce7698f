//! The way of a scan through one partition. Pure: it says what to fetch, and learns from the answer.
//!
//! Kafka reads only forwards, and offsets say nothing about bytes. So a backward lane guesses a window of offsets that fits
//! into one fetch, from the density of the last answer. An answer that ends before the window does is dropped, and a narrower
//! window follows. Gaps of compaction widen the window.

use std::ops::Range;

use client::Isolation;
use engine::batch::Batches;

/// Larger: a shard reads and sends for longer at a time. Measured: with 1 MiB a search raised a producer's p99 by a third. Smaller:
/// more bytes are read twice.
pub const FETCH_BYTES: usize = 384 << 10;
/// Often the last batch of a partition, which is all that a page needs of most partitions.
const FIRST_WIDTH: i64 = 16;
/// The share of a fetch that a window should fill. Larger: more answers are dropped. Smaller: more bytes are read twice.
const FILL: f64 = 0.88;
const GROWTH_MAX: f64 = 64.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// From old to new.
    Forward,
    Backward,
}

impl Direction {
    /// Maps a timestamp or an offset so that what comes first in this direction is smaller.
    pub fn rank(self, value: i64) -> i64 {
        match self {
            Direction::Forward => value,
            Direction::Backward => !value,
        }
    }

    /// Removes `passed`, and all before it in this direction, from `unread`.
    pub fn pass(self, unread: &mut Range<i64>, passed: &Range<i64>) {
        match self {
            Direction::Forward => unread.start = passed.end,
            Direction::Backward => unread.end = passed.start,
        }
    }
}

pub struct Lane {
    pub partition: i32,
    pub unread: Range<i64>,
    /// The limit of the next fetch. It starts small, because most pages need little of each partition.
    pub max_bytes: usize,
    /// The rank of the time that the lane has come to. The lane with the smallest one is fetched next.
    pub reached: i64,
    direction: Direction,
    stable: i64,
    width: i64,
    /// The end of the last answer that was dropped. Windows stay above it until all there is read: below may lie a huge batch.
    floor: i64,
}

impl Lane {
    pub fn new(
        partition: i32,
        unread: Range<i64>,
        stable: i64,
        direction: Direction,
        max_bytes: usize,
    ) -> Lane {
        Lane {
            partition,
            unread,
            max_bytes,
            reached: i64::MIN,
            direction,
            stable,
            width: FIRST_WIDTH,
            floor: 0,
        }
    }

    /// The offset of the next fetch. A window never spans the last stable offset, at which the isolation level changes.
    pub fn position(&self) -> i64 {
        let window = self.unread.end.saturating_sub(self.width);
        let limits = [window, self.floor, self.stable].into_iter();
        match self.direction {
            Direction::Forward => self.unread.start,
            Direction::Backward => limits
                .filter(|limit| *limit < self.unread.end)
                .fold(self.unread.start, i64::max),
        }
    }

    /// Only a fetch of committed records names the aborted transactions, so it serves wherever it can.
    pub fn isolation(&self) -> Isolation {
        match self.position() < self.stable {
            true => Isolation::ReadCommitted,
            false => Isolation::ReadUncommitted,
        }
    }

    /// Takes the answer to a fetch at [`Lane::position`]. Returns the offsets that it adds to those read so far.
    pub fn take(&mut self, records: &[u8]) -> Option<Range<i64>> {
        let position = self.position();
        let room = self.max_bytes;
        self.max_bytes = (room * 2).min(FETCH_BYTES);
        let mut batches = Batches::new(records).map_while(Result::ok);
        let first = batches.next()?;
        let (last, bytes) = batches.fold((first, first.size_bytes()), |(_, bytes), batch| {
            (batch, bytes + batch.size_bytes())
        });
        let covered = position.min(first.base_offset().0)..last.next_offset().0;
        if covered.end <= position {
            return None;
        }
        let span = (covered.end - covered.start) as f64;
        let fitting = span * FILL * (self.max_bytes as f64 / bytes as f64).clamp(1.0, GROWTH_MAX);
        self.width = (fitting as i64).max(1);
        let (offsets, farthest) = match self.direction {
            Direction::Forward => (position..covered.end.min(self.unread.end), last),
            Direction::Backward if covered.end < self.unread.end => {
                // above the position, so the lane comes to an end
                self.floor = covered.end;
                return None;
            }
            Direction::Backward => (covered.start.max(self.unread.start)..self.unread.end, first),
        };
        self.direction.pass(&mut self.unread, &offsets);
        self.reached = self.direction.rank(farthest.max_timestamp().0);
        Some(offsets)
    }
}

#[cfg(test)]
mod tests {
    use engine::batch::BatchBuilder;
    use types::{Offset, Timestamp};

    use super::*;

    /// Reads a log backwards. Each batch has one record, at this offset and of this size. Returns the bytes fetched.
    fn read_backwards(log: &[(i64, usize)]) -> usize {
        let build = |(offset, size): &(i64, usize)| {
            let mut batch = BatchBuilder::new(Offset(*offset));
            batch.append(Timestamp(0), None, Some(&vec![0; *size]));
            (*offset, batch.build().unwrap())
        };
        let batches: Vec<_> = log.iter().map(build).collect();
        let end = log.last().unwrap().0 + 1;
        let mut lane = Lane::new(0, 0..end, end, Direction::Backward, 16 << 10);
        let (mut fetched, mut fetches, mut read_from) = (0, 0, end);
        while !lane.unread.is_empty() {
            let mut answer = Vec::new();
            for (_, batch) in batches.iter().filter(|(offset, _)| *offset >= lane.position()) {
                if !answer.is_empty() && answer.len() + batch.len() > lane.max_bytes {
                    break;
                }
                answer.extend_from_slice(batch);
            }
            (fetched, fetches) = (fetched + answer.len(), fetches + 1);
            assert!(fetches < 200);
            if let Some(offsets) = lane.take(&answer) {
                assert_eq!(std::mem::replace(&mut read_from, offsets.start), offsets.end);
            }
        }
        fetched
    }

    /// Breaks in production: a search skips records, never ends in a compacted topic, or fetches everything twice.
    #[test]
    fn windows_follow_each_other_and_waste_little() {
        let even: Vec<_> = (0..2000).map(|offset| (offset, 10_000)).collect();
        assert!(read_backwards(&even) < 25_000_000);
        read_backwards(&[(5, 10), (1 << 40, 10), (1 << 50, 10)]);
        let uneven = (0..3000).map(|offset| (offset, if offset % 1000 == 7 { 2 << 20 } else { 10 }));
        read_backwards(&uneven.collect::<Vec<_>>());
    }
}
