//! Responses that clients received, and the rules that they must obey.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use engine::batch::Batch;
use reactor::Instant;
use reactor::sim::seeds::Violation;

use crate::invariants::{ACKNOWLEDGED, COMMITTED, EXACTLY_ONCE, HIGH_WATERMARK, ONE_LEADER};

/// A record: its producer, and its number among this producer's records for the partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Record {
    pub producer: u32,
    pub number: u64,
}

impl Record {
    /// Encodes the record as its value. Padding bytes depend only on the record.
    pub fn to_value(self) -> Vec<u8> {
        let mut value = Vec::with_capacity(64);
        value.extend_from_slice(&self.producer.to_be_bytes());
        value.extend_from_slice(&self.number.to_be_bytes());
        let len = (self.number * 37 + u64::from(self.producer)) % 200;
        value.extend((0..len).map(|n| (n as u8) ^ (self.number as u8)));
        value
    }

    /// `None` if no producer sent these bytes.
    pub fn from_value(value: &[u8]) -> Option<Record> {
        let producer = u32::from_be_bytes(*value.first_chunk::<4>()?);
        let number = u64::from_be_bytes(*value.get(4..)?.first_chunk::<8>()?);
        let record = Record { producer, number };
        (record.to_value() == value).then_some(record)
    }
}

/// Counts of what a seed exercised.
#[derive(Clone, Debug, Default)]
pub struct Figures {
    pub seeds: u64,
    pub polls: u64,
    pub acknowledged: u64,
    pub retried: u64,
    pub read: u64,
    pub leaders: u64,
    pub faults: BTreeMap<&'static str, u64>,
    pub starts: u64,
    pub simulated_ms: u64,
}

impl Figures {
    pub fn add(&mut self, other: &Figures) {
        self.seeds += 1;
        self.polls += other.polls;
        self.acknowledged += other.acknowledged;
        self.retried += other.retried;
        self.read += other.read;
        self.leaders += other.leaders;
        self.starts += other.starts;
        self.simulated_ms += other.simulated_ms;
        for (fault, count) in &other.faults {
            *self.faults.entry(fault).or_default() += count;
        }
    }

    pub fn print(&self) {
        println!(
            "{} s simulated, {} polls, {} starts of brokers, {} leaders",
            self.simulated_ms / 1000,
            self.polls,
            self.starts,
            self.leaders
        );
        println!(
            "{} records acknowledged, {} requests retried, {} records read",
            self.acknowledged, self.retried, self.read
        );
        if self.faults.is_empty() {
            return;
        }
        let faults = self
            .faults
            .iter()
            .map(|(fault, count)| format!("{fault} {count}"));
        println!("{}", faults.collect::<Vec<_>>().join(", "));
    }
}

#[derive(Default)]
struct Partition {
    /// Records acknowledged with acks=all, by offset.
    acknowledged: BTreeMap<i64, Record>,
    sent: BTreeSet<Record>,
    /// Records that readers received, by offset.
    read: BTreeMap<i64, Record>,
}

/// Reads that the leader of one epoch answered.
#[derive(Clone, Copy, Debug)]
pub struct Served {
    /// Index of the broker.
    pub leader: usize,
    pub first_answered: Instant,
    /// When the client sent the last answered request.
    pub last_asked: Instant,
}

pub struct State {
    partitions: Vec<Partition>,
    leaders: BTreeMap<(usize, i32), i32>,
    /// Key: reader, partition, leader epoch.
    high_watermarks: BTreeMap<(u32, usize, i32), i64>,
    /// Producers whose records are stored at most once.
    idempotent: BTreeSet<u32>,
    /// Key: partition, leader epoch.
    served: BTreeMap<(usize, i32), Served>,
    /// A disk is damaged. Leaders send records without a check of their CRC, so readers may get invalid batches, and ask again.
    pub has_damage: bool,
    /// No process crashes, so the records of acks=1 must survive like those of acks=all.
    pub keeps_leader_acks: bool,
    violation: Option<Violation>,
    pub figures: Figures,
}

/// Shared by the clients of a simulated cluster and its test.
#[derive(Clone)]
pub struct Model(Rc<RefCell<State>>);

impl Model {
    pub fn new(partition_count: usize) -> Model {
        Model(Rc::new(RefCell::new(State {
            partitions: (0..partition_count).map(|_| Partition::default()).collect(),
            leaders: BTreeMap::new(),
            high_watermarks: BTreeMap::new(),
            idempotent: BTreeSet::new(),
            served: BTreeMap::new(),
            has_damage: false,
            keeps_leader_acks: false,
            violation: None,
            figures: Figures::default(),
        })))
    }

    pub fn with<T>(&self, f: impl FnOnce(&mut State) -> T) -> T {
        f(&mut self.0.borrow_mut())
    }

    pub fn violation(&self) -> Option<Violation> {
        self.0.borrow().violation.clone()
    }

    pub fn violate(&self, invariant: &'static str, text: String) {
        self.with(|state| state.violate(invariant, text));
    }
}

impl State {
    /// Keeps only the first violation.
    fn violate(&mut self, invariant: &'static str, text: String) {
        reactor::sim::trace_line(&format!("VIOLATED: {invariant}: {text}"));
        self.violation.get_or_insert(Violation { invariant, text });
    }

    pub fn partition_count(&self) -> usize {
        self.partitions.len()
    }

    /// Whether a reader must drop this batch, and all later ones of the response, because of damage that the test has caused.
    pub fn is_damaged(&self, batch: &Batch<'_>) -> bool {
        self.has_damage && batch.verify_crc().is_err()
    }

    pub fn add_idempotent(&mut self, producer: u32) {
        self.idempotent.insert(producer);
    }

    /// Called before the first attempt to send.
    pub fn sent(&mut self, partition: usize, records: &[Record]) {
        self.partitions[partition].sent.extend(records);
    }

    /// Records were acknowledged with acks=all.
    pub fn acknowledged(&mut self, partition: usize, base_offset: i64, records: &[Record]) {
        self.figures.acknowledged += records.len() as u64;
        reactor::sim::trace_line(&format!(
            "acknowledged: partition {partition} from {base_offset}: {records:?}"
        ));
        for (offset, record) in (base_offset..).zip(records) {
            let entry = &mut self.partitions[partition];
            let old = entry.acknowledged.insert(offset, *record);
            let read = entry.read.get(&offset).copied();
            for other in [old, read].into_iter().flatten() {
                if other != *record {
                    self.violate(
                        ACKNOWLEDGED,
                        format!(
                            "partition {partition}, offset {offset}: {record:?} was acknowledged, but {other:?} is stored"
                        ),
                    );
                }
            }
        }
    }

    /// A reader received this value at an offset below the high watermark.
    pub fn read(&mut self, partition: usize, offset: i64, value: &[u8]) {
        self.figures.read += 1;
        let Some(record) = Record::from_value(value) else {
            let text = format!(
                "partition {partition}, offset {offset}: {} bytes that no producer sent",
                value.len()
            );
            return self.violate(EXACTLY_ONCE, text);
        };
        let entry = &mut self.partitions[partition];
        let is_sent = entry.sent.contains(&record);
        let old = entry.read.insert(offset, record).filter(|old| *old != record);
        let acknowledged = entry
            .acknowledged
            .get(&offset)
            .copied()
            .filter(|old| *old != record);
        let place = format!("partition {partition}, offset {offset}");
        if !is_sent {
            self.violate(
                EXACTLY_ONCE,
                format!("{place}: {record:?} was never sent to this partition"),
            );
        }
        if let Some(old) = acknowledged {
            self.violate(
                ACKNOWLEDGED,
                format!("{place}: {old:?} was acknowledged, but {record:?} was read"),
            );
        }
        if let Some(old) = old {
            self.violate(COMMITTED, format!("{place}: {old:?} changed to {record:?}"));
        }
    }

    /// A reader went from one offset to the next, so no record may exist between them.
    pub fn skipped(&mut self, partition: usize, from: i64, to: i64) {
        let lost = self.partitions[partition]
            .acknowledged
            .range(from..to)
            .next()
            .map(|(offset, record)| (*offset, *record));
        if let Some((offset, record)) = lost {
            self.violate(
                ACKNOWLEDGED,
                format!("partition {partition}, offset {offset}: {record:?} was acknowledged but is missing"),
            );
        }
    }

    pub fn high_watermark(&mut self, reader: u32, partition: usize, epoch: i32, high_watermark: i64) {
        let old = self
            .high_watermarks
            .insert((reader, partition, epoch), high_watermark)
            .unwrap_or(0);
        if high_watermark < old {
            self.violate(
                HIGH_WATERMARK,
                format!("partition {partition}, epoch {epoch}: {old}, then {high_watermark}"),
            );
        }
    }

    /// A broker reported this leader.
    pub fn leader(&mut self, partition: usize, epoch: i32, leader: i32) {
        if leader < 0 || epoch < 0 {
            return;
        }
        let known = *self.leaders.entry((partition, epoch)).or_insert_with(|| {
            self.figures.leaders += 1;
            leader
        });
        if known != leader {
            self.violate(
                ONE_LEADER,
                format!("partition {partition}, epoch {epoch}: {known} and {leader}"),
            );
        }
    }

    /// The leader of this epoch answered a read.
    pub fn served(
        &mut self,
        partition: usize,
        (leader, epoch): (usize, i32),
        (asked, answered): (Instant, Instant),
    ) {
        let served = self.served.entry((partition, epoch)).or_insert(Served {
            leader,
            first_answered: answered,
            last_asked: asked,
        });
        served.first_answered = served.first_answered.min(answered);
        served.last_asked = served.last_asked.max(asked);
    }

    /// Every partition's epochs with an answered read, in order.
    pub fn served_epochs(&self) -> impl Iterator<Item = (usize, Served)> {
        self.served
            .iter()
            .map(|((partition, _), served)| (*partition, *served))
    }

    /// The latest leader epoch that any client received.
    pub fn latest_epoch(&self, partition: usize) -> i32 {
        self.latest_leader(partition).map_or(-1, |(_, epoch)| epoch)
    }

    /// Index and epoch of the latest leader that any client received.
    pub fn latest_leader(&self, partition: usize) -> Option<(usize, i32)> {
        let mut of_it = self.leaders.range((partition, i32::MIN)..=(partition, i32::MAX));
        let ((_, epoch), id) = of_it.next_back()?;
        Some((*id as usize - 1, *epoch))
    }

    /// The offset after the last record that a reader received.
    pub fn end_of(&self, partition: usize) -> i64 {
        let last = self.partitions[partition].read.last_key_value();
        last.map_or(0, |(offset, _)| offset + 1)
    }

    /// The offset after the last record that was acknowledged with acks=all.
    pub fn acknowledged_end(&self, partition: usize) -> i64 {
        let last = self.partitions[partition].acknowledged.last_key_value();
        last.map_or(0, |(offset, _)| offset + 1)
    }

    /// The last reader has read the whole partition up to the high watermark.
    pub fn check_whole(&mut self, partition: usize, end: i64) {
        self.skipped_in_read(partition, end);
        self.check_order(partition);
    }

    /// The records that readers received from each idempotent producer are there once, and in order.
    pub fn check_order(&mut self, partition: usize) {
        let mut found = Vec::new();
        let entry = &self.partitions[partition];
        let mut seen = BTreeMap::new();
        let mut last = BTreeMap::new();
        for (offset, record) in &entry.read {
            if !self.idempotent.contains(&record.producer) {
                continue;
            }
            if let Some(first) = seen.insert(*record, *offset) {
                found.push(format!(
                    "partition {partition}: {record:?} at {first} and {offset}"
                ));
            }
            if let Some(before) = last.insert(record.producer, record.number)
                && before >= record.number
            {
                found.push(format!(
                    "partition {partition}, offset {offset}: {record:?} after number {before}"
                ));
            }
        }
        for text in found {
            self.violate(EXACTLY_ONCE, text);
        }
    }

    fn skipped_in_read(&mut self, partition: usize, end: i64) {
        let entry = &self.partitions[partition];
        let lost = entry
            .acknowledged
            .iter()
            .find(|(offset, _)| **offset >= end || !entry.read.contains_key(offset))
            .map(|(offset, record)| (*offset, *record));
        if let Some((offset, record)) = lost {
            self.violate(
                ACKNOWLEDGED,
                format!("partition {partition}, offset {offset}: {record:?} was acknowledged; the log ends at {end}"),
            );
        }
    }
}
