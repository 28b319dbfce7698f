//! The limits that all links of a shard share.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use mirror::Problem;
use reactor::sync::{Budget, Notify};
use shard::Shard;
use types::{LeaderEpoch, TopicIdPartition};

use super::Copiers;

/// Records take at most twice the shard's `unwritten_bytes`: once in responses that are in flight, and once until they are fsynced.
/// A single larger batch comes on top, because the source always sends one.
pub(super) struct Worker {
    pub shard: Rc<Shard>,
    pub copiers: Arc<Copiers>,
    pub fetcher_count: Cell<usize>,
    /// Closed logs that are open only to be looked at.
    pub visits: Budget,
    /// The truncations that run, each with the reason why its last attempt has failed.
    pub truncations: RefCell<BTreeMap<(TopicIdPartition, LeaderEpoch), Option<Problem>>>,
    unsynced_bytes: Cell<usize>,
    synced: Notify,
    last_turn: Cell<u64>,
}

/// Bytes of records that count until this is dropped.
pub(super) struct MemoryCharge {
    worker: Rc<Worker>,
    bytes: usize,
}

/// As many as `shard::idle` opens at a time.
pub(super) const VISITS_MAX: usize = 16;
/// A shard with very many connections exceeds its limit rather than fetch less than this.
const RESPONSE_BYTES_MIN: usize = 256 << 10;

impl Worker {
    pub fn new(shard: Rc<Shard>, copiers: Arc<Copiers>) -> Rc<Worker> {
        Rc::new(Worker {
            shard,
            copiers,
            fetcher_count: Cell::new(0),
            visits: Budget::new(VISITS_MAX),
            truncations: RefCell::default(),
            unsynced_bytes: Cell::new(0),
            synced: Notify::new(),
            last_turn: Cell::new(0),
        })
    }

    /// A number that this shard has not used yet.
    pub fn new_turn(&self) -> u64 {
        self.last_turn.set(self.last_turn.get() + 1);
        self.last_turn.get()
    }

    /// An equal share for each connection. A reservation would let a fetch that waits for records hold up the others.
    pub fn response_bytes_max(&self) -> usize {
        (self.budget_bytes() / self.fetcher_count.get().max(1)).max(RESPONSE_BYTES_MIN)
    }

    pub fn charge(self: &Rc<Self>, bytes: usize) -> MemoryCharge {
        self.unsynced_bytes.set(self.unsynced_bytes.get() + bytes);
        MemoryCharge {
            worker: self.clone(),
            bytes,
        }
    }

    /// Waits while the disks are behind.
    pub async fn await_disks(&self) {
        while self.unsynced_bytes.get() > self.budget_bytes() {
            self.synced.notified().await;
        }
    }

    fn budget_bytes(&self) -> usize {
        usize::try_from(self.shard.node.memory.unwritten_bytes).unwrap_or(usize::MAX)
    }
}

impl Drop for MemoryCharge {
    fn drop(&mut self) {
        let worker = &self.worker;
        worker
            .unsynced_bytes
            .set(worker.unsynced_bytes.get() - self.bytes);
        worker.synced.notify_waiters();
    }
}
