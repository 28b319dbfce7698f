//! Which records were acknowledged, and which have reached each subscription. Totals would let duplicates hide lost records.
//!
//! A stream is the records of one producer in one partition, numbered from 0. They are acknowledged and arrive in order unless
//! something fails, so a stream takes memory only for its gaps.

use std::ops::Range;

use crate::stamp::Stamp;

#[derive(Debug)]
pub struct Ledger {
    subscriptions: usize,
    streams: Vec<Stream>,
}

#[derive(Debug, Default)]
struct Stream {
    acknowledged: Sequences,
    /// By subscription. It grows with the first arrival at each.
    arrived: Vec<Sequences>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    First,
    Duplicate,
    /// The record is not of this run.
    Foreign,
}

/// Acknowledged records that have not arrived, for all subscriptions together.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Missing {
    /// The consumers have not reached these records yet.
    pub backlog: u64,
    /// Later records of the same stream have arrived.
    pub skipped: u64,
}

impl Ledger {
    pub fn new(subscriptions: usize) -> Ledger {
        Ledger {
            subscriptions,
            streams: Vec::new(),
        }
    }

    /// Adds streams, and returns the number of the first. A run without consumers keeps none.
    pub fn add_streams(&mut self, count: usize) -> usize {
        let first = self.streams.len();
        if self.subscriptions > 0 {
            self.streams.resize_with(first + count, Stream::default);
        }
        first
    }

    pub fn acknowledge(&mut self, stream: usize, sequences: Range<u64>) {
        if let Some(stream) = self.streams.get_mut(stream) {
            stream.acknowledged.insert(sequences);
        }
    }

    pub fn arrive(&mut self, subscription: usize, stamp: Stamp) -> Arrival {
        let Some(stream) = self.streams.get_mut(stamp.stream) else {
            return Arrival::Foreign;
        };
        if stream.arrived.len() <= subscription {
            stream.arrived.resize_with(subscription + 1, Sequences::default);
        }
        let arrived = &mut stream.arrived[subscription];
        // A stamp has only the low bits. The record is the one with these bits that is nearest to the last arrival.
        let distance = stamp.sequence.wrapping_sub(arrived.end() as u32) as i32;
        let sequence = arrived.end().saturating_add_signed(distance.into());
        if distance < 0 && arrived.count_in(&(sequence..sequence + 1)) > 0 {
            return Arrival::Duplicate;
        }
        arrived.insert(sequence..sequence + 1);
        Arrival::First
    }

    /// Visits every stream.
    pub fn missing(&self) -> Missing {
        let (mut missing, none) = (Missing::default(), Sequences::default());
        for Stream {
            acknowledged,
            arrived,
        } in &self.streams
        {
            for subscription in 0..self.subscriptions {
                let arrived = arrived.get(subscription).unwrap_or(&none);
                let matched: u64 = arrived.0.iter().map(|range| acknowledged.count_in(range)).sum();
                missing.skipped += acknowledged.count_in(&(0..arrived.end())) - matched;
                missing.backlog += acknowledged.count_in(&(arrived.end()..u64::MAX));
            }
        }
        missing
    }
}

/// A set of numbers, as ascending ranges that do not touch.
#[derive(Debug, Default)]
struct Sequences(Vec<Range<u64>>);

impl Sequences {
    fn end(&self) -> u64 {
        self.0.last().map_or(0, |last| last.end)
    }

    fn insert(&mut self, new: Range<u64>) {
        if let Some(last) = self.0.last_mut().filter(|last| last.end == new.start) {
            last.end = new.end;
            return;
        }
        let from = self.0.partition_point(|range| range.end < new.start);
        let to = self.0.partition_point(|range| range.start <= new.end);
        let touched = self.0.drain(from..to);
        let merged = touched.fold(new, |all, range| {
            all.start.min(range.start)..all.end.max(range.end)
        });
        self.0.insert(from, merged);
    }

    fn count_in(&self, wanted: &Range<u64>) -> u64 {
        let later = &self.0[self.0.partition_point(|range| range.end <= wanted.start)..];
        let overlapping = later.iter().take_while(|range| range.start < wanted.end);
        overlapping
            .map(|range| range.end.min(wanted.end) - range.start.max(wanted.start))
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arrive(ledger: &mut Ledger, subscription: usize, stream: usize, sequence: u64) -> Arrival {
        let (sequence, due) = (sequence as u32, reactor::Instant::default());
        ledger.arrive(
            subscription,
            Stamp {
                stream,
                sequence,
                due,
            },
        )
    }

    /// Breaks in production: a broker that loses acknowledged records passes, because others came twice or were never acknowledged.
    #[test]
    fn only_the_record_itself_settles_its_acknowledgement() {
        let mut ledger = Ledger::new(2);
        assert_eq!((ledger.add_streams(1), ledger.add_streams(2)), (0, 1));
        ledger.acknowledge(1, 4..8);
        ledger.acknowledge(1, 0..3);
        let arrivals = [0, 1, 1, 0, 3, 5].map(|sequence| arrive(&mut ledger, 1, 1, sequence));
        assert_eq!(
            arrivals.map(|one| one == Arrival::Duplicate),
            [false, false, true, true, false, false]
        );
        assert_eq!(arrive(&mut ledger, 0, 3, 0), Arrival::Foreign);
        let (backlog, skipped) = (7 + 2, 2);
        assert_eq!(ledger.missing(), Missing { backlog, skipped });
        for (subscription, sequence) in (0..8)
            .map(|sequence| (0, sequence))
            .chain([7, 2, 6, 4].map(|late| (1, late)))
        {
            assert_eq!(arrive(&mut ledger, subscription, 1, sequence), Arrival::First);
        }
        assert_eq!(ledger.missing(), Missing::default());
        assert_eq!(ledger.streams[1].arrived[1].0.len(), 1);
    }

    /// Breaks in production: after an hour at a million records a second, every record counts as a duplicate.
    #[test]
    fn a_stream_outlasts_the_bits_of_its_stamps() {
        let mut ledger = Ledger::new(1);
        ledger.add_streams(1);
        for sequence in (0..9).map(|step| step << 30) {
            ledger.acknowledge(0, sequence..sequence + 1);
            assert_eq!(arrive(&mut ledger, 0, 0, sequence), Arrival::First);
        }
        assert_eq!(ledger.missing(), Missing::default());
    }
}
