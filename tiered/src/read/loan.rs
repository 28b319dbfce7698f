//! Counts the blocks that unsent responses keep in memory.
//!
//! A slice keeps its whole block, also after the block was evicted. A consumer that stops reading its socket could so keep any amount
//! of memory. Beyond a limit, responses therefore get copies, which the connection counts at their true size.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;

/// The loans of one shard. Any shard may end them.
pub(super) struct Loans {
    bytes: Arc<AtomicUsize>,
    bytes_max: usize,
}

impl Loans {
    pub fn new(bytes_max: usize) -> Loans {
        Loans {
            bytes: Arc::default(),
            bytes_max,
        }
    }
}

/// Lends one block. All its slices share one loan.
#[derive(Default)]
pub(super) struct Lender(Weak<Loan>);

impl Lender {
    /// Lends the bytes of `block`, which count as a loan until their last slice is dropped. `None` if the
    /// limit does not allow that. The block's buffer has `memory_bytes`, which may be more than its length.
    pub fn lend(&mut self, loans: &Loans, block: &Bytes, memory_bytes: usize) -> Option<Bytes> {
        let bytes = memory_bytes.max(block.len());
        let loan = self.0.upgrade().or_else(|| {
            (loans.bytes.load(Ordering::Relaxed) + bytes <= loans.bytes_max).then(|| {
                loans.bytes.fetch_add(bytes, Ordering::Relaxed);
                Arc::new(Loan {
                    block: block.clone(),
                    bytes,
                    total: loans.bytes.clone(),
                })
            })
        })?;
        self.0 = Arc::downgrade(&loan);
        Some(Bytes::from_owner(Lent(loan)))
    }
}

struct Loan {
    block: Bytes,
    bytes: usize,
    total: Arc<AtomicUsize>,
}

impl Drop for Loan {
    fn drop(&mut self) {
        self.total.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

struct Lent(Arc<Loan>);

impl AsRef<[u8]> for Lent {
    fn as_ref(&self) -> &[u8] {
        &self.0.block
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: consumers that hang fill the memory, or every response is copied for ever after.
    #[test]
    fn a_block_counts_until_its_last_slice_is_dropped() {
        let (loans, block) = (Loans::new(150), Bytes::from(vec![0; 50]));
        let (mut one, mut other) = (Lender::default(), Lender::default());
        let slices = [0..1, 1..2].map(|range| one.lend(&loans, &block, 100).unwrap().slice(range));
        assert!(other.lend(&loans, &block, 100).is_none());
        drop(slices);
        assert!(other.lend(&loans, &block, 100).is_some());
    }
}
