//! How far the copy of one partition has come.
//!
//! A checkpoint is saved before the batches that it announces are sent. So after a kill, the destination has a prefix of them, and
//! their producer id and sequences show which. The next run reads their headers, and continues behind the last one. It needs no
//! count of the source's records, which compaction may have changed meanwhile.
//!
//! A batch of the killed run may still be on its way, or wait for a follower. So the next run keeps the producer id and the
//! sequences: the broker drops the second of two equal batches, and refuses one that does not fit.

use std::collections::VecDeque;
use std::fmt;

use client::Numbering;
use engine::batch::BatchHeader;
use types::{ProducerEpoch, ProducerId, Sequence};

/// At most 31 characters each, so the text stays below the 4096 bytes of `offset.metadata.max.bytes`.
pub const ANNOUNCED_MAX: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checkpoint {
    /// All records before this offset of the source are in the destination.
    pub source_offset: i64,
    /// In the destination. No announced batch lies before it.
    pub offset: i64,
    pub numbering: Numbering,
    /// The next batches. The destination may have some of them.
    pub announced: VecDeque<Step>,
}

/// One batch for the destination.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    pub record_count: i32,
    /// The source's offset after its last record.
    pub source_offset: i64,
}

impl Checkpoint {
    /// The first announced batch is in the destination.
    pub fn advance(&mut self) -> Option<Step> {
        let step = self.announced.pop_front()?;
        self.source_offset = step.source_offset;
        self.numbering.sequence = self.numbering.sequence.advance(step.record_count);
        Some(step)
    }

    /// Reads the text of [`fmt::Display`]: `SOURCE_OFFSET PRODUCER_ID EPOCH SEQUENCE`, and `RECORDS:SOURCE_OFFSET` for each step.
    pub fn parse(offset: i64, text: &str) -> Option<Checkpoint> {
        let mut words = text.split(' ');
        let step = |word: &str| {
            let (record_count, source_offset) = word.split_once(':')?;
            Some(Step {
                record_count: record_count.parse().ok()?,
                source_offset: source_offset.parse().ok()?,
            })
        };
        Some(Checkpoint {
            source_offset: words.next()?.parse().ok()?,
            offset,
            numbering: Numbering {
                id: ProducerId(words.next()?.parse().ok()?),
                epoch: ProducerEpoch(words.next()?.parse().ok()?),
                sequence: Sequence(words.next()?.parse().ok()?),
            },
            announced: words.map(step).collect::<Option<_>>()?,
        })
    }
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Numbering { id, epoch, sequence } = self.numbering;
        write!(f, "{} {} {} {}", self.source_offset, id.0, epoch.0, sequence.0)?;
        self.announced
            .iter()
            .try_for_each(|step| write!(f, " {}:{}", step.record_count, step.source_offset))
    }
}

/// Moves a checkpoint over the batches that the destination has behind it.
pub struct Recovery {
    checkpoint: Checkpoint,
    /// Retention or compaction has removed batches since the last one of the copy, and they may have been the copy's.
    has_gap: bool,
    is_consistent: bool,
    /// Whether another producer has written behind the checkpoint.
    pub has_others: bool,
}

impl Recovery {
    pub fn new(checkpoint: Checkpoint) -> Recovery {
        Recovery {
            checkpoint,
            has_gap: false,
            is_consistent: true,
            has_others: false,
        }
    }

    /// Takes each batch of the destination, in order. Compaction leaves the offsets and sequences of a header as they were.
    pub fn observe(&mut self, header: &BatchHeader) {
        let checkpoint = &mut self.checkpoint;
        self.has_gap |= header.base_offset().0 > checkpoint.offset;
        checkpoint.offset = header.next_offset().0;
        let Some(producer) = header
            .producer()
            .filter(|producer| producer.id == checkpoint.numbering.id)
        else {
            self.has_others = true;
            return;
        };
        // a broker stores a producer's batches in order, so those before this one were stored, too
        while self.has_gap
            && checkpoint.numbering.sequence != producer.base_sequence
            && checkpoint.advance().is_some()
        {}
        self.has_gap = false;
        self.is_consistent &= checkpoint.numbering.sequence == producer.base_sequence
            && checkpoint.advance().is_some()
            && checkpoint.numbering.sequence == producer.last_sequence.advance(1);
    }

    /// The checkpoint at the destination's end, or the reason why nobody can tell it.
    pub fn finish(mut self, end: i64) -> Result<Checkpoint, &'static str> {
        let has_gap = self.has_gap || self.checkpoint.offset < end;
        if !self.is_consistent {
            return Err("it has batches that the stored progress does not name; did two copies run at once?");
        }
        if has_gap && !self.checkpoint.announced.is_empty() {
            return Err(
                "its last records have been deleted, so it is unknown how far the interrupted run came",
            );
        }
        self.checkpoint.offset = end;
        Ok(self.checkpoint)
    }
}

#[cfg(test)]
mod tests {
    use engine::batch::BatchBuilder;
    use types::{Offset, Timestamp};

    use super::*;

    const OWN: i64 = 7;
    const OTHER: i64 = 8;
    /// Three batches of 2, 3 and 4 records are announced, from sequence 10 and the destination's offset 100 on.
    const SAVED: &str = "50 7 0 10 2:55 3:60 4:70";

    /// The source offset to continue from, for a destination with these batches: offset, producer, sequence and records.
    fn resumed(batches: &[(i64, i64, i32, i64)], end: i64) -> Option<i64> {
        let mut recovery = Recovery::new(Checkpoint::parse(100, SAVED).unwrap());
        for (offset, producer, sequence, records) in batches {
            let mut batch = BatchBuilder::new(Offset(*offset))
                .producer(ProducerId(*producer), ProducerEpoch(0), Sequence(*sequence))
                .last_offset(Offset(offset + records - 1));
            batch.append(Timestamp(0), None, None);
            recovery.observe(BatchHeader::peek(&batch.build().unwrap()).unwrap());
        }
        recovery
            .finish(end)
            .ok()
            .map(|checkpoint| checkpoint.source_offset)
    }

    #[test]
    fn a_checkpoint_reads_back() {
        assert_eq!(Checkpoint::parse(100, SAVED).unwrap().to_string(), SAVED);
        for wrong in ["", "50 7 0", "50 7 0 10 2", "50 7 0 10 2:x"] {
            assert_eq!(Checkpoint::parse(0, wrong), None, "{wrong}");
        }
    }

    /// Breaks in production: after a kill, the copy skips records or writes them twice.
    #[test]
    fn a_copy_continues_behind_its_last_stored_batch() {
        assert_eq!(resumed(&[], 100), Some(50));
        assert_eq!(resumed(&[(100, OWN, 10, 2)], 102), Some(55));
        let mixed = [
            (100, OTHER, 10, 2),
            (102, OWN, 10, 2),
            (104, OWN, 12, 3),
            (107, OTHER, 15, 4),
        ];
        assert_eq!(resumed(&mixed, 111), Some(60));
        // the batches before it have been cleaned away
        assert_eq!(resumed(&[(102, OWN, 12, 3)], 105), Some(60));
        assert_eq!(resumed(&[(105, OWN, 15, 4)], 120), Some(70));
    }

    /// Breaks in production: the copy guesses, and nobody learns of the missing records.
    #[test]
    fn an_unclear_destination_is_refused() {
        assert_eq!(resumed(&[], 105), None, "all deleted");
        assert_eq!(
            resumed(&[(100, OWN, 10, 2), (105, OTHER, 0, 1)], 106),
            None,
            "some deleted"
        );
        assert_eq!(resumed(&[(100, OWN, 12, 3)], 103), None, "the first is missing");
        assert_eq!(resumed(&[(100, OWN, 10, 5)], 105), None, "another size");
        assert_eq!(resumed(&[(109, OWN, 19, 1)], 110), None, "not announced");
    }
}
