//! Counts the bytes that followers have accepted for a directory, and that the last measurement of its free space may lack.
//!
//! Replication writes hundreds of megabytes between two measurements, which is more than the reserve.

use std::sync::atomic::{AtomicU64, Ordering};

/// Shared by all shards. Two shards that claim at the same moment may exceed the limit by one response each.
#[derive(Debug, Default)]
#[repr(align(128))] // every request reads the fields around it
pub(super) struct Claims {
    since_measurement: AtomicU64,
    /// Bytes claimed in the interval before the last measurement. Their records may have been only in memory
    /// and in the journal at the measurement.
    before_measurement: AtomicU64,
}

impl Claims {
    pub(super) fn bytes(&self) -> u64 {
        self.since_measurement.load(Ordering::Relaxed) + self.before_measurement.load(Ordering::Relaxed)
    }

    pub(super) fn add(&self, bytes: u64) {
        self.since_measurement.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(super) fn measured(&self) {
        let bytes = self.since_measurement.swap(0, Ordering::Relaxed);
        self.before_measurement.store(bytes, Ordering::Relaxed);
    }
}
