//! The content of the batches.

use std::cell::{Cell, RefCell};

use bytes::Bytes;
use client::Numbering;
use engine::batch::{BatchBuilder, BuildError, CRC_START, Codec, HEADER_BYTES, crc};
use reactor::{Chance, Instant};
use types::{Offset, Sequence, Timestamp};

use crate::producer::Due;
use crate::stamp::{STAMP_BYTES, Stamp, Stamps};

/// Batches or values that are sent in turn, so that neither side always compresses the same bytes.
const VARIANTS: usize = 16;
/// Fewer variants are made if they would need more memory.
const VARIANTS_BYTES: usize = 64 << 20;
/// The lengths, deltas and attributes of a record of usual size.
const RECORD_OVERHEAD_BYTES: usize = 9;
const CRC_AT: usize = 17;
/// The base timestamp and the maximum timestamp.
const TIMESTAMPS_AT: [usize; 2] = [27, 35];

/// A batch. Its header may be apart, so that many batches share the memory of their records.
pub struct Encoded {
    pub header: Option<[u8; HEADER_BYTES]>,
    pub rest: Bytes,
}

impl Encoded {
    pub fn size_bytes(&self) -> usize {
        self.header.map_or(0, |header| header.len()) + self.rest.len()
    }
}

/// The place of a batch among the records of the run.
#[derive(Debug, Default, Clone, Copy)]
pub struct Origin {
    pub stream: usize,
    /// The number of earlier records in the stream.
    pub first: u64,
    /// The producer id and epoch, if the producer is idempotent.
    pub numbering: Option<Numbering>,
}

pub struct Payload {
    values: RefCell<Vec<Vec<u8>>>,
    keys: Vec<Vec<u8>>,
    codec: Codec,
    stamps: Option<Stamps>,
    prebuilt: Vec<Prebuilt>,
    turn: Cell<usize>,
}

impl Payload {
    /// The values are used in turn.
    pub fn new(values: Vec<Vec<u8>>, codec: Codec) -> Payload {
        Payload {
            values: RefCell::new(values),
            keys: Vec::new(),
            codec,
            stamps: None,
            prebuilt: Vec::new(),
            turn: Cell::new(0),
        }
    }

    /// Values of [`Text`], enough for some batches without a repetition.
    pub fn of_text(batch_records: u32, record_bytes: usize, codec: Codec) -> Payload {
        let batch_records = batch_records as usize;
        let variants = (VARIANTS_BYTES / (batch_records * record_bytes).max(1)).clamp(1, VARIANTS);
        let mut text = Text::new();
        let values = (0..variants * batch_records).map(|_| {
            let mut value = vec![0; record_bytes];
            text.fill(&mut value);
            value
        });
        Payload::new(values.collect(), codec)
    }

    /// [`Due::key`] is an index of these.
    pub fn with_keys(self, keys: Vec<Vec<u8>>) -> Payload {
        Payload { keys, ..self }
    }

    /// Each value needs [`STAMP_BYTES`].
    pub fn stamped(self, stamps: Stamps) -> Payload {
        Payload {
            stamps: Some(stamps),
            ..self
        }
    }

    /// Builds and compresses the batches of this size now, so that the load needs next to no time for them. They have no keys,
    /// stamps or producer id.
    pub fn prebuilt(mut self, records: u32) -> Result<Payload, BuildError> {
        let due = [Due::unkeyed(Instant::default(), records)];
        let variants = (self.values.borrow().len() / records as usize).max(1);
        let built = (0..variants).map(|_| Ok(Prebuilt::of(self.build(&due, Origin::default(), 0)?, records)));
        self.prebuilt = built.collect::<Result<_, BuildError>>()?;
        Ok(self)
    }

    /// A batch of these records. Their timestamp is `now_ms`.
    pub fn batch(&self, due: &[Due], origin: Origin, now_ms: i64) -> Result<Encoded, BuildError> {
        let prebuilt = self.prebuilt.get(self.turn.get() % self.prebuilt.len().max(1));
        match (prebuilt, due) {
            (Some(prebuilt), [due]) if due.records == prebuilt.records => {
                self.turn.set(self.turn.get().wrapping_add(1));
                Ok(prebuilt.at(now_ms))
            }
            _ => Ok(Encoded {
                header: None,
                rest: self.build(due, origin, now_ms)?,
            }),
        }
    }

    fn build(&self, due: &[Due], origin: Origin, now_ms: i64) -> Result<Bytes, BuildError> {
        let mut values = self.values.borrow_mut();
        let length = |all: &[Vec<u8>]| all.first().map_or(0, Vec::len);
        let records: usize = due.iter().map(|due| due.records as usize).sum();
        let mut batch = BatchBuilder::new(Offset(0))
            .capacity(records * (length(&self.keys) + length(&values) + 2 * RECORD_OVERHEAD_BYTES))
            .compression(self.codec);
        if let Some(numbering) = origin.numbering {
            let sequence = Sequence((origin.first % (1 << 31)) as i32);
            batch = batch.producer(numbering.id, numbering.epoch, sequence);
        }
        let count = values.len().max(1);
        for due in due {
            let key = due.key.and_then(|key| self.keys.get(usize::from(key)));
            for _ in 0..due.records {
                let turn = self.turn.replace(self.turn.get().wrapping_add(1));
                let value = values
                    .get_mut(turn % count)
                    .map_or(&mut [][..], Vec::as_mut_slice);
                if let (Some(stamps), Some(place)) = (self.stamps, value.first_chunk_mut::<STAMP_BYTES>()) {
                    *place = stamps.write(Stamp {
                        stream: origin.stream,
                        sequence: (origin.first + batch.record_count() as u64) as u32,
                        due: due.at,
                    });
                }
                batch.append(Timestamp(now_ms), key.map(Vec::as_slice), Some(value));
            }
        }
        Ok(batch.build()?.freeze())
    }
}

/// The bytes of the record with this index in a batch. All records of a batch have the same timestamp.
pub fn record_bytes(index: usize, key_bytes: usize, value_bytes: usize) -> usize {
    let varint = |number: usize| (2 * number + 1).ilog2() as usize / 7 + 1;
    // The attributes, the delta of the timestamp and the number of headers have one byte each.
    let body = 3 + varint(index) + varint(key_bytes) + key_bytes + varint(value_bytes) + value_bytes;
    varint(body) + body
}

/// The most records that fit into a batch, but at least one. Like Kafka's Java client, this leaves a twentieth for a compression that
/// makes random bytes larger.
pub fn batch_records(batch_bytes: usize, key_bytes: usize, value_bytes: usize, codec: Codec) -> u32 {
    let room = batch_bytes.saturating_sub(HEADER_BYTES);
    let room = if codec == Codec::None {
        room
    } else {
        room * 20 / 21
    };
    let sums = (0..).scan(0, |sum, index| {
        *sum += record_bytes(index, key_bytes, value_bytes);
        Some(*sum)
    });
    sums.take_while(|sum| *sum <= room).count().max(1) as u32
}

/// A batch that gets new timestamps without a pass over its records.
struct Prebuilt {
    header: [u8; HEADER_BYTES],
    rest: Bytes,
    records: u32,
    /// The CRC of the batch is an affine function of the CRC of its header. This is its value for 0,
    crc_of_zero: u32,
    /// and what each bit changes.
    crc_changes: [u32; 32],
}

impl Prebuilt {
    fn of(mut batch: Bytes, records: u32) -> Prebuilt {
        let mut header = [0; HEADER_BYTES];
        header.copy_from_slice(&batch.split_to(HEADER_BYTES));
        let crc_of_zero = crc::crc32c_append(0, &batch);
        Prebuilt {
            header,
            records,
            crc_of_zero,
            crc_changes: std::array::from_fn(|bit| crc::crc32c_append(1 << bit, &batch) ^ crc_of_zero),
            rest: batch,
        }
    }

    fn at(&self, now_ms: i64) -> Encoded {
        let mut header = self.header;
        for at in TIMESTAMPS_AT {
            header[at..at + 8].copy_from_slice(&now_ms.to_be_bytes());
        }
        let of_header = crc::crc32c(&header[CRC_START..]);
        let changes = (0..).zip(self.crc_changes);
        let crc = changes.fold(self.crc_of_zero, |crc, (bit, change)| {
            crc ^ (change * (of_header >> bit & 1))
        });
        header[CRC_AT..CRC_START].copy_from_slice(&crc.to_be_bytes());
        Encoded {
            header: Some(header),
            rest: self.rest.clone(),
        }
    }
}

/// Fills values with text: words of a small vocabulary and numbers, the same in every run. It compresses to a
/// half or a third, like logs and events.
pub struct Text(Chance);

const WORDS: [&str; 16] = [
    "order",
    "customer",
    "payment",
    "shipped",
    "error",
    "timeout",
    "user",
    "login",
    "item",
    "quantity",
    "amount",
    "status",
    "region",
    "session",
    "retry",
    "warehouse",
];

impl Text {
    pub fn new() -> Text {
        Text(Chance::new(1))
    }

    pub fn fill(&mut self, out: &mut [u8]) {
        let mut at = 0;
        while at < out.len() {
            let random = self.0.next_u64();
            let word = WORDS
                .get(random as usize % WORDS.len())
                .copied()
                .unwrap_or_default();
            let piece = format!("{word}={:x} ", (random >> 32) as u32);
            for (to, from) in out.iter_mut().skip(at).zip(piece.bytes()) {
                *to = from;
            }
            at += piece.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::batch::Batch;

    fn bytes(payload: &Payload, due: &[Due], now_ms: i64) -> Vec<u8> {
        let encoded = payload
            .batch(
                due,
                Origin {
                    stream: 3,
                    first: 7,
                    numbering: None,
                },
                now_ms,
            )
            .unwrap();
        let header = encoded.header.iter().flatten();
        header.chain(&encoded.rest).copied().collect()
    }

    /// With old timestamps, retention would delete each segment as soon as it is written.
    #[test]
    fn a_prebuilt_batch_is_valid_and_has_the_time_at_which_it_is_sent() {
        for codec in Codec::ALL {
            let payload = Payload::of_text(5, 100, codec).prebuilt(5).unwrap();
            for turn in 0..20 {
                let (records, now_ms) = (if turn == 7 { 3 } else { 5 }, 1_700_000_000_000 + turn * 977);
                let bytes = bytes(&payload, &[Due::unkeyed(Instant::default(), records)], now_ms);
                let batch = Batch::only(&bytes).unwrap();
                batch.verify_crc().unwrap();
                assert_eq!((batch.codec(), batch.record_count()), (Ok(codec), records as i32));
                assert_eq!(batch.max_timestamp(), Timestamp(now_ms));
                for record in &batch.records(1 << 20).unwrap() {
                    let record = record.unwrap();
                    assert_eq!(record.value.map(<[u8]>::len), Some(100), "{codec}");
                    assert_eq!(record.timestamp, Timestamp(now_ms));
                }
            }
        }
    }

    /// Breaks in production: the latency of a record would not include its wait for the batch.
    #[test]
    fn records_of_one_batch_keep_their_own_times_and_keys() {
        let due = [1, 2, 3].map(|number| Due {
            at: Instant::from_nanos(number * 1000),
            records: 1,
            key: Some(number as u16 % 2),
        });
        let stamps = Stamps {
            run_id: u64::MAX - 1,
            epoch: Instant::from_nanos(500),
        };
        let keys = vec![b"even".to_vec(), b"odd".to_vec()];
        for codec in Codec::ALL {
            let payload = Payload::of_text(1, 40, codec)
                .with_keys(keys.clone())
                .stamped(stamps);
            let bytes = bytes(&payload, &due, 0);
            let records = Batch::only(&bytes).unwrap().records(1 << 20).unwrap();
            assert_eq!(records.iter().count(), 3);
            for ((record, due), sequence) in records.iter().flatten().zip(due).zip(7..) {
                let stamp = Stamp {
                    stream: 3,
                    sequence,
                    due: due.at,
                };
                assert_eq!(stamps.read(record.value.unwrap()), Some(stamp));
                assert_eq!(record.key, Some(&keys[usize::from(due.key.unwrap())][..]));
            }
        }
        assert_eq!(stamps.read(b"short"), None);
    }

    /// Breaks in production: with the usual `batch.size` of 1 MiB, brokers reject each full batch as too large.
    #[test]
    fn a_batch_is_as_full_as_its_size_allows() {
        for (limit, key_bytes, value_bytes) in [
            (1 << 20, 0, 1024),
            (1 << 20, 10, 16),
            (16_384, 10, 100),
            (400, 0, 57),
        ] {
            let payload =
                Payload::new(vec![vec![0; value_bytes]], Codec::None).with_keys(vec![vec![0; key_bytes]]);
            let key = (key_bytes > 0).then_some(0);
            let size = |records| {
                bytes(
                    &payload,
                    &[Due {
                        key,
                        ..Due::unkeyed(Instant::default(), records)
                    }],
                    0,
                )
                .len()
            };
            let records = batch_records(limit, key_bytes, value_bytes, Codec::None);
            assert!(
                size(records) <= limit && size(records + 1) > limit,
                "{limit} {value_bytes}"
            );
        }
        assert_eq!(batch_records(0, 0, 1024, Codec::None), 1);
        let mut chance = Chance::new(1);
        let random =
            Vec::from_iter((0..64).map(|_| Vec::from_iter((0..1024).map(|_| chance.next_u64() as u8))));
        for codec in Codec::ALL {
            let due = Due::unkeyed(Instant::default(), batch_records(16_600, 0, 1024, codec));
            assert!(
                bytes(&Payload::new(random.clone(), codec), &[due], 0).len() <= 16_600,
                "{codec}"
            );
        }
    }

    #[test]
    fn the_filling_compresses_like_text() {
        let due = [Due::unkeyed(Instant::default(), 64)];
        let [plain, packed] =
            [Codec::None, Codec::Zstd].map(|codec| bytes(&Payload::of_text(64, 1024, codec), &due, 0).len());
        assert!(
            packed * 5 < plain * 4 && packed * 6 > plain,
            "{packed} of {plain}"
        );
    }
}
