//! The rows of one page, merged from all partitions by time. Pure.
//!
//! Timestamps are not sorted, so a row ranks by the farthest time that its partition has come to. The rows of one partition then
//! keep the order of their offsets, and one offset for each partition tells where the next page begins.

use std::collections::BTreeMap;
use std::ops::Range;

use operations::records::Ranges;
use types::LeanCollect;

use super::Direction;

pub struct Findings<T> {
    direction: Direction,
    count_max: usize,
    /// By the rank of the time, the partition, and the rank of the offset.
    rows: BTreeMap<(i64, i32, i64), T>,
    partitions: BTreeMap<i32, Progress>,
}

struct Progress {
    /// All matches outside of these offsets are among the rows.
    unread: Range<i64>,
    rank: i64,
    /// The first of the unread offsets is a match for which the page has no room.
    is_closed: bool,
}

impl<T> Findings<T> {
    pub fn new(ranges: &Ranges, direction: Direction, count_max: usize) -> Findings<T> {
        let progress = |unread: &Range<i64>| Progress {
            unread: unread.clone(),
            rank: i64::MIN,
            is_closed: false,
        };
        Findings {
            direction,
            count_max,
            rows: BTreeMap::new(),
            partitions: ranges
                .0
                .iter()
                .map(|(partition, unread)| (*partition, progress(unread)))
                .lean_collect(),
        }
    }

    /// Whether the unread offsets of a partition may hold a row of this page.
    pub fn wants(&self, partition: i32) -> bool {
        self.partitions.get(&partition).is_some_and(|progress| {
            !progress.is_closed && !progress.unread.is_empty() && self.has_room_for(progress.rank)
        })
    }

    pub fn is_complete(&self) -> bool {
        !self.partitions.keys().any(|partition| self.wants(*partition))
    }

    fn has_room_for(&self, rank: i64) -> bool {
        self.rows.len() < self.count_max || self.rows.last_key_value().is_some_and(|(last, _)| rank < last.0)
    }

    /// Offers the next match of a partition. `row` is called only if the page takes it.
    pub fn offer(&mut self, partition: i32, offset: i64, timestamp_ms: i64, row: impl FnOnce() -> T) {
        let Some(progress) = self
            .partitions
            .get_mut(&partition)
            .filter(|progress| !progress.is_closed)
        else {
            return;
        };
        progress.rank = progress.rank.max(self.direction.rank(timestamp_ms));
        let rank = progress.rank;
        if !self.has_room_for(rank) {
            return self.close(partition, offset);
        }
        self.rows
            .insert((rank, partition, self.direction.rank(offset)), row());
        if self.rows.len() > self.count_max
            && let Some(((_, partition, ranked), _)) = self.rows.pop_last()
        {
            // the rank of a rank is the offset again
            self.close(partition, self.direction.rank(ranked));
        }
    }

    fn close(&mut self, partition: i32, offset: i64) {
        if let Some(progress) = self.partitions.get_mut(&partition) {
            progress.is_closed = true;
            match self.direction {
                Direction::Forward => progress.unread.start = offset,
                Direction::Backward => progress.unread.end = offset + 1,
            }
        }
    }

    /// All matches of these offsets have been offered. `timestamp_ms` is that of the records there, if there were any.
    pub fn pass(&mut self, partition: i32, offsets: &Range<i64>, timestamp_ms: Option<i64>) {
        if let Some(progress) = self
            .partitions
            .get_mut(&partition)
            .filter(|progress| !progress.is_closed)
        {
            self.direction.pass(&mut progress.unread, offsets);
            progress.rank = progress
                .rank
                .max(timestamp_ms.map_or(i64::MIN, |ms| self.direction.rank(ms)));
        }
    }

    /// The rows in the direction of the scan, and the offsets that are left for further pages.
    pub fn finish(self) -> (Vec<T>, Ranges) {
        let unread = self
            .partitions
            .into_iter()
            .map(|(partition, progress)| (partition, progress.unread));
        (self.rows.into_values().collect(), Ranges(unread.lean_collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: paging through a topic whose producers have wrong clocks loses records, or repeats them.
    #[test]
    fn pages_hold_each_record_once_whatever_the_timestamps() {
        let time = |partition: i32, offset: i64| (offset * 7919 + i64::from(partition) * 31) % 13;
        for direction in [Direction::Forward, Direction::Backward] {
            let mut unread = Ranges((0..3).map(|partition| (partition, 0..20)).collect());
            let mut seen = Vec::new();
            for _ in 0..9 {
                let mut findings = Findings::new(&unread, direction, 7);
                for (partition, offsets) in &unread.0 {
                    let mut offsets: Vec<i64> = offsets.clone().collect();
                    offsets.sort_by_key(|offset| direction.rank(*offset));
                    for offset in offsets {
                        findings.offer(*partition, offset, time(*partition, offset), || {
                            (*partition, offset)
                        });
                        findings.pass(*partition, &(offset..offset + 1), None);
                    }
                }
                assert!(findings.is_complete());
                let (rows, rest) = findings.finish();
                seen.extend(rows);
                unread = rest;
            }
            seen.sort_by_key(|(partition, _)| *partition);
            let mut all: Vec<_> = (0..3)
                .flat_map(|partition| (0..20).map(move |at| (partition, at)))
                .collect();
            all.sort_by_key(|(partition, offset)| (*partition, direction.rank(*offset)));
            assert_eq!(seen, all);
        }
    }
}
