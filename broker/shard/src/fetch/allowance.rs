//! Limits the records in memory that the responses of a shard keep until their consumers read them.
//!
//! Such records stay in memory after the cache has dropped them. So when half of the limit is in use, fetches get slices of
//! files, which keep nothing. Records that no file has yet are cut to the rest of the limit.

use engine::log::Prefer;
use net::connection::Account;
use node::machine::memory_plan::MemoryPlan;
use reactor::SendChunk;

use super::read::PartitionRead;

/// A response may always have this much, so that consumers of small records notice no shortage.
const FREE_BYTES: usize = 16 * 1024;

/// The memory that one more response may use.
#[derive(Clone, Copy, Debug)]
pub struct Allowance {
    unsent_bytes: usize,
    bytes_max: usize,
}

impl Allowance {
    /// Valid until the next wait.
    pub fn now(plan: &MemoryPlan, account: &Account) -> Allowance {
        Allowance {
            unsent_bytes: account.answer_bytes_of_shard(),
            bytes_max: plan.unsent_record_bytes,
        }
    }

    pub fn prefer(self) -> Prefer {
        match self.unsent_bytes < self.bytes_max / 2 {
            true => Prefer::Memory,
            false => Prefer::File,
        }
    }

    pub fn bytes(self) -> usize {
        self.bytes_max.saturating_sub(self.unsent_bytes).max(FREE_BYTES)
    }

    /// Removes the batches that exceed the allowance from the end of each read. While the limit is not reached, the first
    /// batch stays whatever its size. Returns whether there were records and none are left.
    pub fn cut(self, reads: &mut [PartitionRead]) -> bool {
        let mut left = self.bytes();
        let mut takes_any_size = self.unsent_bytes < self.bytes_max;
        let mut has_cut = false;
        for read in reads.iter_mut() {
            let exceeds = |chunk: &SendChunk| {
                let SendChunk::Bytes(batch) = chunk else {
                    return false;
                };
                let fits = std::mem::take(&mut takes_any_size) || batch.len() <= left;
                if fits {
                    left = left.saturating_sub(batch.len());
                }
                !fits
            };
            if let Some(count) = read.records.iter().position(exceeds) {
                let kept_bytes: usize = read.records[..count].iter().map(SendChunk::len).sum();
                read.keep_bytes(kept_bytes as u32); // less than before
                has_cut = true;
            }
        }
        has_cut && reads.iter().all(|read| read.bytes == 0)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use types::ErrorCode;

    use super::*;

    const KIB: usize = 1024;

    /// The KiB that each read keeps of its batches, and whether nothing is left, with a limit of 1,000 KiB.
    fn cut(unsent_kib: usize, reads: &[&[usize]]) -> (Vec<usize>, bool) {
        let read = |batches: &&[usize]| PartitionRead {
            records: batches
                .iter()
                .map(|kib| SendChunk::Bytes(Bytes::from(vec![0; kib * KIB])))
                .collect(),
            bytes: (batches.iter().sum::<usize>() * KIB) as u32,
            ..PartitionRead::refused(ErrorCode::None)
        };
        let mut reads: Vec<_> = reads.iter().map(read).collect();
        let allowance = Allowance {
            unsent_bytes: unsent_kib * KIB,
            bytes_max: 1000 * KIB,
        };
        let is_emptied = allowance.cut(&mut reads);
        for read in &reads {
            let bytes: usize = read.records.iter().map(SendChunk::len).sum();
            assert_eq!(bytes, read.bytes as usize);
        }
        (
            reads.iter().map(|read| read.bytes as usize / KIB).collect(),
            is_emptied,
        )
    }

    /// Breaks in production: consumers that are busy fill the memory, or one never gets a batch that is larger than the limit.
    #[test]
    fn a_response_keeps_the_batches_that_fit() {
        assert_eq!(cut(0, &[&[400, 400], &[200]]), (vec![800, 200], false));
        assert_eq!(
            cut(500, &[&[300, 300, 1], &[300], &[100]]),
            (vec![300, 0, 100], false)
        );
        assert_eq!(cut(999, &[&[5000, 1], &[1]]), (vec![5000, 0], false));
        assert_eq!(cut(1000, &[&[10, 10]]), (vec![10], false));
        assert_eq!(cut(1000, &[&[100], &[]]), (vec![0, 0], true));
        assert_eq!(cut(1000, &[&[]]), (vec![0], false));
    }
}
