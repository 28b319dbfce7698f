//! Bounds on the uploads of a shard: requests, memory, reads of the disk, and the broker's copy quota.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use node::machine::memory_plan::UPLOAD_BYTES;
use node::remote::RemoteStorage;
use node::remote::upload_rounds::Round;
use reactor::sync::{Budget, Reservation};
use shard::Shard;

/// Partitions that read or write a manifest, or delete, at the same time. A guess: 100 partitions a second with a cloud's latency.
const REQUESTS_AT_ONCE: usize = 16;
/// Small uploads at the same time. Each holds a descriptor.
const UPLOADS_AT_ONCE: usize = 16;
/// One read of the disk. A write of the journal may wait behind it: half a millisecond at 1 GB/s.
const PIECE_BYTES: u64 = 512 << 10;
const PIECE_BYTES_MIN: u64 = 16 << 10;
/// A wait for the quota looks this often whether the quota has changed.
const QUOTA_CHECK_EVERY: Duration = Duration::from_secs(1);

/// Limits that the upload jobs of a shard share. All waits are in order of arrival, so a partition with a backlog delays no other for long.
pub(super) struct Limits {
    pub(super) shard: Rc<Shard>,
    pub(super) remote: Arc<RemoteStorage>,
    /// Jobs that have opened a closed log, and have not ended.
    pub(super) visit_count: Cell<usize>,
    /// The round of `ringlog cluster upload` that the last scan has found.
    pub(super) round: Cell<Option<Round>>,
    requests: Budget,
    memory: Budget,
    disk: Budget,
}

impl Limits {
    pub(super) fn new(shard: Rc<Shard>, remote: Arc<RemoteStorage>) -> Limits {
        let memory_bytes = shard.node.memory.remote_upload_bytes;
        Limits {
            shard,
            remote,
            visit_count: Cell::new(0),
            round: Cell::new(None),
            requests: Budget::new(REQUESTS_AT_ONCE),
            memory: Budget::new(memory_bytes),
            disk: Budget::new(1),
        }
    }

    /// Whether this broker may change the bucket now. A broker without a session may have missed a change of the retention.
    pub(super) fn may_write(&self) -> bool {
        self.remote.is_writable() && self.shard.node.session.is_live(reactor::now())
    }

    pub(super) async fn request_turn(&self) -> Reservation {
        self.requests.reserve(1).await
    }

    pub(super) async fn upload_turn(&self, size_bytes: u64) -> Reservation {
        let size_bytes = size_bytes.min(UPLOAD_BYTES) as usize;
        let least_bytes = self.memory.total() / UPLOADS_AT_ONCE;
        self.memory.reserve(size_bytes.max(least_bytes)).await
    }

    pub(super) async fn disk_turn(&self) -> Reservation {
        self.disk.reserve(1).await
    }

    /// The size of the next read: at most a tenth of a second of the quota.
    pub(super) fn piece_bytes(&self) -> usize {
        let of_quota = self
            .quota()
            .map_or(u64::MAX, |bytes_per_second| bytes_per_second / 10);
        of_quota.clamp(PIECE_BYTES_MIN, PIECE_BYTES) as usize
    }

    /// Waits until the broker's copy quota allows `bytes` more, or until the quota changes.
    pub(super) async fn spend(&self, bytes: u64) {
        let Some(quota) = self.quota() else { return };
        let paid_at = self.remote.counters.charge_copy(reactor::now(), bytes, quota);
        while reactor::now() < paid_at {
            reactor::sleep_until(paid_at.min(reactor::now() + QUOTA_CHECK_EVERY)).await;
            if self.quota() != Some(quota) {
                return self.remote.counters.reset_copy_quota();
            }
        }
    }

    fn quota(&self) -> Option<u64> {
        self.shard.dynamic().remote_copy_bytes_per_second
    }
}
