//! Download counters of the readers of all shards.

use std::sync::atomic::{AtomicU64, Ordering};

/// Counts since the start of the broker, unless a field says otherwise.
#[derive(Debug, Default)]
pub struct ReadCounters {
    /// Requests for records. Those for manifests, pages and indexes are not included.
    pub request_count: AtomicU64,
    pub downloaded_bytes: AtomicU64,
    /// Downloads and searches that have failed, or that have found damage.
    pub error_count: AtomicU64,
    /// Bytes of downloads that left the memory before anybody read them.
    pub unused_bytes: AtomicU64,
    /// Downloads that have waited for the fetch quota.
    pub throttled_count: AtomicU64,
    /// Downloads that have waited for memory.
    pub queued_count: AtomicU64,
    /// The memory that downloaded records and running downloads take now.
    pub memory_bytes: AtomicU64,
}

pub(super) fn add(counter: &AtomicU64, amount: usize) {
    counter.fetch_add(amount as u64, Ordering::Relaxed);
}
