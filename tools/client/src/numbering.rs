//! The producer id and the sequence numbers by which a broker recognises a batch that it has stored before.

use std::ops::Range;

use engine::batch::{BatchHeader, CRC_START, crc};
use kafka_protocol::messages::TransactionalId;
use types::{ProducerEpoch, ProducerId, Sequence};

/// The place of an idempotent producer in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Numbering {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
    /// Sequence number of the next record.
    pub sequence: Sequence,
}

/// Fields of a batch's header, as drawn in `engine::batch`.
const BASE_OFFSET: Range<usize> = 0..8;
const LEADER_EPOCH: Range<usize> = 12..16;
const CRC: Range<usize> = 17..21;
const ATTRIBUTES_LOW: usize = 22;
const PRODUCER_ID: Range<usize> = 43..51;
const PRODUCER_EPOCH: Range<usize> = 51..53;
const BASE_SEQUENCE: Range<usize> = 53..57;
const TRANSACTIONAL_BIT: u8 = 0x10;

impl Numbering {
    /// Makes a batch this producer's next one, and moves on. The batch may come from a log: its records
    /// stay as they are, also compressed.
    pub(crate) fn stamp(&mut self, batch: &mut [u8], transactional_id: Option<&TransactionalId>) {
        let Some(record_count) = BatchHeader::peek(batch).map(BatchHeader::record_count) else {
            return;
        };
        batch[BASE_OFFSET].fill(0);
        batch[LEADER_EPOCH].copy_from_slice(&(-1_i32).to_be_bytes());
        batch[ATTRIBUTES_LOW] &= !TRANSACTIONAL_BIT;
        batch[ATTRIBUTES_LOW] |= transactional_id.map_or(0, |_| TRANSACTIONAL_BIT);
        batch[PRODUCER_ID].copy_from_slice(&self.id.0.to_be_bytes());
        batch[PRODUCER_EPOCH].copy_from_slice(&self.epoch.0.to_be_bytes());
        batch[BASE_SEQUENCE].copy_from_slice(&self.sequence.0.to_be_bytes());
        let checksum = crc::crc32c(&batch[CRC_START..]);
        batch[CRC].copy_from_slice(&checksum.to_be_bytes());
        self.sequence = self.sequence.advance(record_count);
    }
}

#[cfg(test)]
mod tests {
    use engine::batch::{BatchBuilder, Codec};
    use types::{LeaderEpoch, Offset, Timestamp};

    use super::*;

    /// Breaks in production: a copied batch belongs to a transaction that the destination never ends.
    #[test]
    fn a_stamped_batch_equals_one_that_the_producer_has_built() {
        let built = |batch: BatchBuilder| {
            let mut batch = batch.compression(Codec::Lz4);
            batch.append(Timestamp(5), Some(b"k"), None);
            batch.append(Timestamp(4), None, Some(b"v"));
            batch.build().unwrap()
        };
        let stored = BatchBuilder::new(Offset(70)).leader_epoch(LeaderEpoch(3));
        let mut batch = built(
            stored
                .producer(ProducerId(1), ProducerEpoch(2), Sequence(3))
                .transactional(),
        );
        let (id, epoch, sequence) = (ProducerId(9), ProducerEpoch(0), Sequence(i32::MAX));
        let mut numbering = Numbering { id, epoch, sequence };
        numbering.stamp(&mut batch, None);
        assert_eq!(
            batch,
            built(BatchBuilder::new(Offset(0)).producer(id, epoch, sequence))
        );
        assert_eq!(numbering.sequence, Sequence(1));
    }
}
