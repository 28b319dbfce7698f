//! Counts the records that consumers get. The shard with the connection does that, because it may shorten or drop a partition's read.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The bytes and records that consumers have got from the partitions of one topic on one shard.
#[derive(Debug, Default)]
pub struct Sent {
    bytes: AtomicU64,
    records: AtomicU64,
}

impl Sent {
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    pub fn records(&self) -> u64 {
        self.records.load(Relaxed)
    }
}

#[derive(Debug, Default)]
pub struct SentOfPartition {
    bytes: AtomicU64,
    topic: Arc<Sent>,
}

impl SentOfPartition {
    pub(super) fn new(topic: Arc<Sent>) -> SentOfPartition {
        SentOfPartition {
            bytes: AtomicU64::new(0),
            topic,
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    pub fn count(&self, bytes: u32, records: i64) {
        self.bytes.fetch_add(bytes.into(), Relaxed);
        self.topic.bytes.fetch_add(bytes.into(), Relaxed);
        self.topic
            .records
            .fetch_add(u64::try_from(records).unwrap_or(0), Relaxed);
    }
}
