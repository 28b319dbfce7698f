//! Compares the last committed value of each key, in two logs that are compacted independently.
//!
//! The first reading walks both logs by offset. A key whose last record is equal in both needs no memory. The others are
//! *suspects*, and a second reading finds their last records. Too many suspects are divided by their hashes, into several rounds.
//!
//! | last records of a suspect in the common range | verdict |
//! |---|---|
//! | equal, or each one is a tombstone or missing | equal |
//! | the log with the older one has the key again beyond the range | not comparable: its cleaner may have removed the newer one |
//! | one is in a transaction that ends beyond the range | not comparable: a failover has aborted it in the mirror only |
//! | otherwise | different |

use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

use client::{FetchedBatch, Isolation};
use engine::batch::BatchError;
use types::ProducerId;

use super::cursor::{ITEMS_MAX, Item};
use super::{MIRROR, SOURCE};

/// A committed record with a key, or a transaction marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    pub offset: i64,
    /// A hash. `None` for a marker.
    key: Option<u128>,
    /// A hash of the value, the headers and the timestamp. `None` for a tombstone.
    value: Option<u64>,
    transaction: Option<ProducerId>,
}

/// The suspects of one round.
pub struct Suspects {
    keys: BTreeMap<u128, [LastRecord; 2]>,
    count_max: usize,
    first_hash: u128,
    /// The first hash that is left to the next round.
    pub next_hash: Option<u128>,
    /// The first offsets of the transactions whose markers have not been read.
    open: [BTreeMap<ProducerId, i64>; 2],
}

#[derive(Clone, Copy, Debug, Default)]
pub struct LastRecord {
    pub offset: Option<i64>,
    value: Option<u64>,
    transaction: Option<ProducerId>,
}

impl Item for Entry {
    const ISOLATION: Isolation = Isolation::ReadCommitted;

    fn extract(fetched: &FetchedBatch<'_>, items: &mut VecDeque<Entry>) -> Result<i64, BatchError> {
        let attributes = fetched.batch.attributes();
        let transaction = fetched
            .batch
            .producer()
            .filter(|_| attributes.is_transactional())
            .map(|producer| producer.id);
        if attributes.is_control() {
            items.push_back(Entry {
                offset: fetched.wanted.start,
                key: None,
                value: None,
                transaction,
            });
        }
        fetched.for_each_record(|record| {
            let has_room = items.len() < ITEMS_MAX;
            if let Some(key) = record.key.filter(|_| has_room) {
                let key = Some((u128::from(hash((0, key))) << 64) | u128::from(hash((1, key))));
                let headers = record
                    .headers
                    .iter()
                    .fold(0, |sum, header| hash((sum, header.key, header.value)));
                let value = record
                    .value
                    .map(|value| hash((value, headers, record.timestamp.0)));
                items.push_back(Entry {
                    offset: record.offset.0,
                    key,
                    value,
                    transaction,
                });
            }
            has_room
        })
    }
}

fn hash(content: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    content.hash(&mut hasher);
    hasher.finish()
}

impl Suspects {
    pub fn new(first_hash: u128, count_max: usize) -> Suspects {
        Suspects {
            keys: BTreeMap::new(),
            count_max,
            first_hash,
            next_hash: None,
            open: Default::default(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// The first reading: the entries of both logs at one offset.
    pub fn handle_offset(&mut self, both: [Option<Entry>; 2]) {
        for key in both.iter().flatten().filter_map(|entry| entry.key) {
            if both[SOURCE] == both[MIRROR] {
                self.keys.remove(&key);
            } else if key >= self.first_hash && self.next_hash.is_none_or(|next| key < next) {
                self.keys.entry(key).or_default();
                if self.keys.len() > self.count_max {
                    self.next_hash = self.keys.pop_last().map(|(key, _)| key);
                }
            }
        }
    }

    /// The second reading of the common range.
    pub fn handle_entry(&mut self, side: usize, entry: Entry) {
        let Entry {
            offset,
            key,
            value,
            transaction,
        } = entry;
        match (transaction, key) {
            (Some(producer), Some(_)) => _ = self.open[side].entry(producer).or_insert(offset),
            (Some(producer), None) => _ = self.open[side].remove(&producer),
            (None, _) => {}
        }
        if let Some(both) = key.and_then(|key| self.keys.get_mut(&key)) {
            both[side] = LastRecord {
                offset: Some(offset),
                value,
                transaction,
            };
        }
    }

    /// Call this when the second reading of each cluster has reached the end of the common range.
    pub fn handle_range_end(&mut self) {
        self.keys.retain(|_, both| {
            let is_undecided = both.iter().zip(&self.open).any(|(last, open)| {
                let first = last.transaction.and_then(|producer| open.get(&producer));
                first.is_some_and(|first| Some(*first) <= last.offset)
            });
            let [source, mirror] = both.map(|last| last.value.zip(last.offset));
            source != mirror && !is_undecided
        });
    }

    /// An entry beyond the common range.
    pub fn handle_later_entry(&mut self, side: usize, entry: Entry) {
        if let Some(key) = entry.key
            && self
                .keys
                .get(&key)
                .is_some_and(|both| both[side].offset < both[1 - side].offset)
        {
            self.keys.remove(&key);
        }
    }

    /// This log may have deleted any key beyond the common range, and its cleaner has removed the tombstone. Returns the number of
    /// suspects that it lacks.
    pub fn excuse_missing(&mut self, side: usize) -> usize {
        let before = self.keys.len();
        self.keys.retain(|_, both| both[side].offset.is_some());
        before - self.keys.len()
    }

    /// The last records of the keys that differ.
    pub fn different(&self) -> impl ExactSizeIterator<Item = [LastRecord; 2]> {
        self.keys.values().copied()
    }
}

impl LastRecord {
    pub fn describe(&self) -> String {
        match (self.offset, self.value) {
            (None, _) => "no record".to_owned(),
            (Some(offset), None) => format!("a tombstone at offset {offset}"),
            (Some(offset), Some(_)) => format!("a value at offset {offset}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is an offset: a key with its value or `-`, and `t` in a transaction. `.` is not visible, and `!` is a marker.
    fn log(text: &str) -> Vec<Option<Entry>> {
        let entries = (0..).zip(text.split(' ')).map(|(offset, word)| {
            (word != ".").then(|| Entry {
                offset,
                key: word.bytes().next().filter(|key| *key != b'!').map(u128::from),
                value: word
                    .as_bytes()
                    .get(1)
                    .copied()
                    .filter(|value| *value != b'-')
                    .map(u64::from),
                transaction: word.ends_with(['t', '!']).then_some(ProducerId(1)),
            })
        });
        entries.collect()
    }

    /// The common range is the shorter log. A round takes two suspects.
    fn different_count(logs: [&str; 2]) -> usize {
        let logs = logs.map(log);
        let end = logs[SOURCE].len().min(logs[MIRROR].len());
        let (mut count, mut next_hash) = (0, Some(0));
        while let Some(first_hash) = next_hash {
            let mut suspects = Suspects::new(first_hash, 2);
            (0..end).for_each(|at| suspects.handle_offset([logs[SOURCE][at], logs[MIRROR][at]]));
            assert!(suspects.keys.len() <= 2);
            for (side, log) in logs.iter().enumerate() {
                log[..end]
                    .iter()
                    .flatten()
                    .for_each(|entry| suspects.handle_entry(side, *entry));
            }
            suspects.handle_range_end();
            for (side, log) in logs.iter().enumerate() {
                log[end..]
                    .iter()
                    .flatten()
                    .for_each(|entry| suspects.handle_later_entry(side, *entry));
            }
            count += suspects.different().len();
            next_hash = suspects.next_hash;
        }
        count
    }

    /// Breaks in production: a lost or a revived key passes the verification, or a cleaner fails it.
    #[test]
    fn only_the_last_values_count() {
        for (one, other, count) in [
            ("a1 a2", ". a2", 0),
            ("a1 a- b1", ". . b1", 0),
            ("a1 b1", ". b1 a2", 0),
            ("a1 .", ". a2t !", 0),
            ("a1 . !", "a1 a2t !", 1),
            ("a1 b1", ". b1", 1),
            ("a1 a-", "a1 .", 1),
            ("a1", "a2 a3", 1),
            (". b1", "a1 b1 a2", 1),
            ("e1 a1 d1 b1 c1 f1 d2", ". . . . . . d2", 5),
        ] {
            assert_eq!(
                [[one, other], [other, one]].map(different_count),
                [count; 2],
                "{one} and {other}"
            );
        }
    }
}
