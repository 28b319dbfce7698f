//! Estimates the size and the format of all records from the first batches of some partitions.

use std::collections::BTreeMap;

use engine::batch::{Batch, BatchError};
use types::{Offset, PartitionId};

use crate::{Problem, ProblemKind};

/// The oldest Fetch that a link uses: the first version with zstd. It came with Kafka 2.1, as did the epochs of consumers.
pub const FETCH_VERSION_MIN: i16 = 10;

#[derive(Debug, Default)]
pub struct RecordSample {
    by_topic: BTreeMap<String, Density>,
    overall: Density,
}

#[derive(Clone, Copy, Debug, Default)]
struct Density {
    bytes: u64,
    offset_count: u64,
}

impl RecordSample {
    /// Counts the whole batches of a fetch from `from`. Returns the offset to continue from.
    pub fn add(
        &mut self,
        topic: &str,
        partition: PartitionId,
        from: Offset,
        records: &[u8],
    ) -> Result<Offset, Problem> {
        let (mut next, mut rest) = (from, records);
        loop {
            let batch = match Batch::split_first(rest) {
                Ok((batch, later)) => {
                    rest = later;
                    batch
                }
                Err(BatchError::Magic { magic: 0 | 1 }) => return Err(old_format(partition, next)),
                // A response may end inside a batch.
                Err(_) => return Ok(next),
            };
            // The gaps of compaction count as offsets, as they do in the ranges of partitions.
            let offset_count = u64::try_from(batch.next_offset().0.saturating_sub(next.0)).unwrap_or(0);
            for density in [
                self.by_topic.entry(topic.to_owned()).or_default(),
                &mut self.overall,
            ] {
                density.bytes += batch.size_bytes() as u64;
                density.offset_count = density.offset_count.saturating_add(offset_count);
            }
            next = next.max(batch.next_offset());
        }
    }

    /// Estimates the bytes of `offset_count` offsets of a topic. A topic outside the sample gets the average
    /// of the others.
    pub fn estimate(&self, topic: &str, offset_count: u64) -> u64 {
        let density = self.by_topic.get(topic).unwrap_or(&self.overall);
        let bytes =
            u128::from(offset_count) * u128::from(density.bytes) / u128::from(density.offset_count.max(1));
        u64::try_from(bytes).unwrap_or(u64::MAX)
    }
}

fn old_format(partition: PartitionId, offset: Offset) -> Problem {
    Problem::new(
        ProblemKind::OldFormat,
        format!(
            "Partition {partition} has records in the format from before Kafka 0.11, at offset {offset}. Its copy would stop there."
        ),
        "Delete those records on the source, or wait until its retention does. Otherwise leave the topic out with --exclude, and \
         move it with a consumer and a producer.",
    )
}

#[cfg(test)]
mod tests {
    use engine::batch::BatchBuilder;
    use types::Timestamp;

    use super::*;

    const PARTITION: PartitionId = PartitionId(0);

    fn batch(base_offset: i64) -> Vec<u8> {
        let mut batch = BatchBuilder::new(Offset(base_offset));
        for _ in 0..10 {
            batch.append(Timestamp(0), None, Some(b"value"));
        }
        batch.build().unwrap().to_vec()
    }

    /// Breaks in production: without DESCRIBE on the cluster, the check shows a wrong size and duration.
    #[test]
    fn whole_batches_give_the_bytes_per_offset() {
        let mut records = [batch(0), batch(30), batch(40)].concat();
        records.pop();
        let mut sample = RecordSample::default();
        assert_eq!(sample.estimate("t", 400), 0);
        assert_eq!(sample.add("t", PARTITION, Offset(0), &records), Ok(Offset(40)));
        let expected = 20 * batch(0).len() as u64;
        assert_eq!(
            (sample.estimate("t", 400), sample.estimate("other", 400)),
            (expected, expected)
        );
    }

    /// Breaks in production: the check passes, and the partition stops at its first record.
    #[test]
    fn old_formats_are_found_with_their_offset() {
        let mut old = batch(10);
        old[16] = 1;
        let records = [batch(0), old].concat();
        let problem = RecordSample::default()
            .add("t", PARTITION, Offset(0), &records)
            .unwrap_err();
        assert!(problem.kind == ProblemKind::OldFormat && problem.cause.contains("offset 10"));
    }
}
