//! Records that wait to be sent.

use std::collections::BTreeMap;

use bytes::BytesMut;
use client::Partitioner;
use engine::batch::{Batch, BatchBuilder, BuildError, Codec};
use operations::records::Header;
use types::{Offset, Timestamp};

use super::form::Entry;

/// Length, attributes, both deltas, lengths of key and value, number of headers: each with the maximum length
/// of its varint.
const RECORD_OVERHEAD_MAX: usize = 5 + 1 + 10 + 5 + 5 + 5 + 5;
/// The lengths of a header's key and value.
const HEADER_OVERHEAD_MAX: usize = 5 + 5;

/// Records that wait to be sent, by partition.
pub struct Pending {
    partitions: Vec<i32>,
    pub partitioner: Partitioner,
    codec: Codec,
    /// Maximum size of a batch. Only a batch of one record can be larger.
    batch_bytes: usize,
    pub batches: BTreeMap<i32, Collected>,
    /// Selects the partition of records without a key, until the next batch is sent.
    turn: usize,
    /// The partition whose batch had no room for a record.
    full: Option<i32>,
}

/// The records of one batch, and the line of each.
#[derive(Clone)]
pub struct Collected {
    records: BatchBuilder,
    codec: Codec,
    lines: Vec<u64>,
}

impl Collected {
    fn new(codec: Codec) -> Collected {
        Collected {
            records: BatchBuilder::new(Offset(0)),
            codec,
            lines: Vec::new(),
        }
    }

    pub fn record_count(&self) -> usize {
        self.lines.len()
    }

    pub fn first_line(&self) -> u64 {
        self.lines.first().copied().unwrap_or(0)
    }

    pub fn last_line(&self) -> u64 {
        self.lines.last().copied().unwrap_or(0)
    }

    pub fn build(self) -> Result<BytesMut, BuildError> {
        self.records.compression(self.codec).build()
    }

    /// Two batches with the same records in the same order. This one must have at least two.
    pub fn halves(self) -> Option<[Collected; 2]> {
        let bytes = self.records.build().ok()?;
        let records = Batch::only(&bytes).ok()?.records(bytes.len()).ok()?;
        let mut halves = [Collected::new(self.codec), Collected::new(self.codec)];
        for (at, (record, line)) in records.iter().zip(&self.lines).enumerate() {
            let half = &mut halves[usize::from(at >= self.lines.len() / 2)];
            let mut record = record.ok()?;
            record.offset = half.records.next_offset();
            half.records.append_record(&record);
            half.lines.push(*line);
        }
        Some(halves)
    }
}

impl Pending {
    pub fn new(partitions: Vec<i32>, codec: Codec, batch_bytes: usize) -> Pending {
        Pending {
            partitions,
            partitioner: Partitioner::default(),
            codec,
            batch_bytes,
            batches: BTreeMap::new(),
            turn: 0,
            full: None,
        }
    }

    /// Chooses the first partition of records without a key. If all runs began with the same one, short runs would fill only it.
    pub fn starting_at(mut self, chance: u64) -> Pending {
        self.turn = (chance % self.partitions.len().max(1) as u64) as usize;
        self
    }

    /// Adds a record. Returns false if the batch has no room: call [`Pending::take_full`], then try again.
    #[must_use]
    pub fn add(&mut self, entry: &Entry<'_>, line: u64) -> bool {
        let partition = self.partition(entry);
        let has_room =
            |batch: &Collected| batch.records.size_bytes() + record_bytes_max(entry) <= self.batch_bytes;
        if !self.batches.get(&partition).is_none_or(has_room) {
            self.full = Some(partition);
            return false;
        }
        let codec = self.codec;
        let batch = self
            .batches
            .entry(partition)
            .or_insert_with(|| Collected::new(codec));
        let timestamp = Timestamp(entry.timestamp_ms.unwrap_or_else(reactor::wall_ms));
        let (key, value) = (entry.key.as_deref(), entry.value.as_deref());
        let headers: Vec<_> = entry.headers.iter().map(Header::of_record).collect();
        batch.records.append_with_headers(timestamp, key, value, &headers);
        batch.lines.push(line);
        true
    }

    /// Whether the record is a tombstone that has to find the partition of its key among several.
    pub fn places_tombstone(&self, entry: &Entry<'_>) -> bool {
        entry.value.is_none() && entry.key.is_some() && entry.partition.is_none() && self.partitions.len() > 1
    }

    fn partition(&self, entry: &Entry<'_>) -> i32 {
        let count = self.partitions.len();
        let by_key = || {
            let hashed = self.partitioner.partition(entry.key.as_deref(), count);
            hashed.unwrap_or(self.turn % count.max(1))
        };
        match entry.partition {
            Some(partition) if self.partitions.contains(&partition) => partition,
            _ => self.partitions.get(by_key()).copied().unwrap_or(0),
        }
    }

    /// Takes the batch that had no room, and all batches that are at least half full, to send them together.
    pub fn take_full(&mut self) -> Vec<(i32, Collected)> {
        let full = self.full.take();
        let is_full = |partition: i32, batch: &Collected| {
            full == Some(partition) || batch.records.size_bytes() * 2 >= self.batch_bytes
        };
        let (taken, rest): (BTreeMap<_, _>, BTreeMap<_, _>) = std::mem::take(&mut self.batches)
            .into_iter()
            .partition(|(partition, batch)| is_full(*partition, batch));
        self.batches = rest;
        self.turn += 1;
        taken.into_iter().collect()
    }

    pub fn take_all(&mut self) -> Vec<(i32, Collected)> {
        self.turn += 1;
        std::mem::take(&mut self.batches).into_iter().collect()
    }
}

/// Upper bound for the bytes that a record adds to its batch.
fn record_bytes_max(entry: &Entry<'_>) -> usize {
    let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
    let headers = entry.headers.iter().map(Header::of_record);
    let headers: usize = headers
        .map(|header| HEADER_OVERHEAD_MAX + header.key.len() + length(header.value))
        .sum();
    RECORD_OVERHEAD_MAX + length(entry.key.as_deref()) + length(entry.value.as_deref()) + headers
}

#[cfg(test)]
mod tests {
    use super::*;
    use operations::records::JsonRecord;

    static VALUE: [u8; 5000] = [b'v'; 5000];

    fn entry(key: Option<&'static [u8]>, partition: Option<i32>) -> Entry<'static> {
        Entry {
            partition,
            ..Entry::text(key, b"value")
        }
    }

    #[test]
    fn records_without_key_change_partition_from_batch_to_batch() {
        let mut pending = Pending::new(vec![4, 7], Codec::None, 10_000);
        let mut taken = Vec::new();
        for _ in 0..3 {
            assert!(pending.add(&entry(None, None), 1) && pending.add(&entry(None, None), 1));
            let batches = pending.take_all();
            assert_eq!(batches.len(), 1);
            taken.extend(
                batches
                    .into_iter()
                    .map(|(partition, batch)| (partition, batch.record_count())),
            );
        }
        assert_eq!(taken, [(4, 2), (7, 2), (4, 2)]);
        for _ in 0..10 {
            assert!(pending.add(&entry(Some(b"key"), None), 1));
        }
        assert_eq!(pending.batches.len(), 1);
    }

    #[test]
    fn batches_stay_below_the_maximum_size() {
        // The broker rejects a batch above max.message.bytes, even if each of its records is small enough.
        let traced = JsonRecord::parse(br#"{"value": null, "headers": [{"key": "trace", "value": "1"}]}"#);
        let headers = traced.unwrap().headers;
        let sized = |bytes: usize, partition| Entry {
            partition: Some(partition),
            headers: headers.clone(),
            ..Entry::text(None, &VALUE[..bytes])
        };
        let mut pending = Pending::new(vec![0, 1, 2], Codec::None, 1000);
        assert!(
            pending.add(&sized(300, 0), 1) && pending.add(&sized(10, 1), 1) && pending.add(&sized(500, 2), 1)
        );
        assert!(!pending.add(&sized(600, 0), 1), "there is no room");
        let taken: Vec<i32> = pending
            .take_full()
            .into_iter()
            .map(|(partition, _)| partition)
            .collect();
        assert_eq!(
            taken,
            [0, 2],
            "the one without room and the one that is half full"
        );
        assert!(pending.add(&sized(500, 0), 1));
        assert!(!pending.add(&sized(5000, 0), 1));
        pending.take_full();
        assert!(pending.add(&sized(5000, 0), 1), "a large record goes alone");
        assert!(!pending.add(&sized(1, 0), 1));

        let mut pending = Pending::new(vec![0], Codec::None, 1000);
        for bytes in (0..200).cycle().take(1000) {
            if !pending.add(&sized(bytes, 0), 1) {
                let full = pending.take_full().remove(0).1.build().unwrap();
                assert!(full.len() <= 1000);
                assert!(pending.add(&sized(bytes, 0), 1));
            }
        }
    }

    #[test]
    fn copied_records_keep_their_partition() {
        // Consumers that join topics need records with equal keys in equal partitions.
        let mut pending = Pending::new(vec![0, 1, 2], Codec::None, 10_000);
        for partition in [2, 1, 0, 1] {
            assert!(pending.add(&entry(Some(b"key"), Some(partition)), 1));
        }
        let counts = pending.take_all().into_iter();
        let counts: Vec<_> = counts
            .map(|(partition, batch)| (partition, batch.record_count()))
            .collect();
        assert_eq!(counts, [(0, 1), (1, 2), (2, 1)]);
        assert!(pending.add(&entry(Some(b"key"), Some(7)), 1) && pending.add(&entry(Some(b"key"), None), 1));
        assert_eq!(pending.take_all().len(), 1);
    }

    /// Breaks in production: a script that produces one record at a time loads one partition, and one consumer.
    #[test]
    fn runs_begin_with_different_partitions() {
        let first = |chance| {
            let pending = Pending::new(vec![4, 7, 9], Codec::None, 10_000).starting_at(chance);
            pending.partition(&entry(None, None))
        };
        assert_eq!([0, 1, 2, u64::MAX].map(first), [4, 7, 9, 4]);
    }
}
