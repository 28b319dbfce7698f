//! Accounts for the memory that requests cause beyond their own bytes: their decoded entries, and their answers until these
//! are sent. A short request can cause much of both, and the size is known only afterwards. So nobody reserves this memory.
//! It is counted, and no request begins while there is too much of it.

use std::cell::Cell;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use reactor::sync::Notify;

use super::Order;

/// Pipelined requests may use the memory divided by this number. A guess.
const PIPELINED_SHARE: usize = 4;
/// Requests that wait for data may use the memory divided by this number.
const IDLE_SHARE: usize = 4;
/// A request that keeps no more than this may always wait for data. It counts as a part of its connection.
pub const UNCOUNTED_IDLE_BYTES_MAX: usize = 4096;
/// How long a request that has its data waits for room. It has begun, so it must end, whatever other clients do.
const WAKE_TIMEOUT: Duration = Duration::from_millis(500);

/// The requests that may begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    All,
    /// Pipelined requests have used their part. They pile up while a disk stalls, and must not stop the others then.
    Alone,
    Nothing,
}

impl Room {
    pub(super) fn admits(self, order: Order) -> bool {
        match self {
            Room::All => true,
            Room::Alone => order == Order::Alone,
            Room::Nothing => false,
        }
    }
}

/// The sum over all connections of a shard.
pub(super) struct WorkMemory {
    bytes_max: usize,
    answer_bytes: Cell<usize>,
    /// Memory for the entries of requests that run alone. `pipelined_bytes` has that of pipelined requests.
    entry_bytes: Cell<usize>,
    pipelined_bytes: Cell<usize>,
    /// Memory that requests keep while they wait for data. `unused_bytes` is their part of `entry_bytes`, which they do not use meanwhile.
    idle_bytes: Cell<usize>,
    unused_bytes: Cell<usize>,
    room_for_alone: Notify,
    room_for_all: Notify,
}

/// The memory that the requests of one connection cause. Clones share it.
#[derive(Clone)]
pub struct Account(Rc<Balance>);

struct Balance {
    memory: Rc<WorkMemory>,
    answer_bytes: Cell<usize>,
    entry_bytes: Cell<usize>,
    /// Counts in place of `entry_bytes` while the request waits for data.
    idle_bytes: Cell<Option<usize>>,
    is_of_broker: Cell<bool>,
}

/// Memory of a handler. It is counted until this is dropped.
#[must_use = "a dropped Charge counts no longer"]
pub struct Charge {
    account: Account,
    bytes: usize,
    order: Order,
}

/// A request that waits for data. When this is dropped, its charges count again.
#[must_use = "a dropped Idle counts no longer"]
pub struct Idle {
    account: Account,
    bytes: usize,
    unused_bytes: usize,
}

impl WorkMemory {
    pub(super) fn new(bytes_max: usize) -> Rc<WorkMemory> {
        Rc::new(WorkMemory {
            bytes_max,
            answer_bytes: Cell::new(0),
            entry_bytes: Cell::new(0),
            pipelined_bytes: Cell::new(0),
            idle_bytes: Cell::new(0),
            unused_bytes: Cell::new(0),
            room_for_alone: Notify::new(),
            room_for_all: Notify::new(),
        })
    }

    pub(super) fn account(self: &Rc<Self>) -> Account {
        Account(Rc::new(Balance {
            memory: self.clone(),
            answer_bytes: Cell::new(0),
            entry_bytes: Cell::new(0),
            idle_bytes: Cell::new(None),
            is_of_broker: Cell::new(false),
        }))
    }

    pub(super) fn bytes(&self) -> usize {
        let used_bytes = self.entry_bytes.get().saturating_sub(self.unused_bytes.get());
        self.answer_bytes.get() + used_bytes + self.pipelined_bytes.get() + self.idle_bytes.get()
    }

    pub(super) fn room(&self) -> Room {
        match self.bytes() {
            bytes if bytes >= self.bytes_max => Room::Nothing,
            _ if self.pipelined_bytes.get() > self.bytes_max / PIPELINED_SHARE => Room::Alone,
            _ => Room::All,
        }
    }

    /// Signals that requests of this order may begin again.
    pub(super) fn room_for(&self, order: Order) -> &Notify {
        match order {
            Order::Alone => &self.room_for_alone,
            Order::Pipelined => &self.room_for_all,
        }
    }

    fn entries_of(&self, order: Order) -> &Cell<usize> {
        match order {
            Order::Alone => &self.entry_bytes,
            Order::Pipelined => &self.pipelined_bytes,
        }
    }

    /// Replaces a part of one of the sums.
    #[inline]
    fn replace(&self, sum: &Cell<usize>, old: usize, new: usize) {
        if old == new {
            return;
        }
        let before = self.room();
        sum.set(sum.get() - old + new);
        if before == Room::All {
            return;
        }
        for order in [Order::Alone, Order::Pipelined] {
            if !before.admits(order) && self.room().admits(order) {
                self.room_for(order).notify_waiters();
            }
        }
    }
}

impl Account {
    /// Counts memory that a handler needs for the entries of its request.
    #[inline]
    pub fn charge(&self, bytes: usize, order: Order) -> Charge {
        let Balance {
            memory, entry_bytes, ..
        } = &*self.0;
        entry_bytes.set(entry_bytes.get() + bytes);
        memory.replace(memory.entries_of(order), 0, bytes);
        Charge {
            account: self.clone(),
            bytes,
            order,
        }
    }

    /// Counts `bytes` in place of the charges of a request that runs alone, while it waits for data. `None`: such requests have
    /// used their part, and this one must not wait. So idle consumers never keep other requests from beginning.
    pub fn idle(&self, bytes: usize) -> Option<Idle> {
        let memory = &self.0.memory;
        let bytes = if bytes > UNCOUNTED_IDLE_BYTES_MAX {
            bytes
        } else {
            0
        };
        if memory.idle_bytes.get() + bytes > memory.bytes_max / IDLE_SHARE {
            return None;
        }
        let unused_bytes = self.0.entry_bytes.get();
        self.0.idle_bytes.set(Some(bytes));
        memory.replace(&memory.idle_bytes, 0, bytes);
        memory.replace(&memory.unused_bytes, 0, unused_bytes);
        Some(Idle {
            account: self.clone(),
            bytes,
            unused_bytes,
        })
    }

    /// Memory of the unsent answers of all connections of the shard. Slices of files are not in memory.
    pub fn answer_bytes_of_shard(&self) -> usize {
        self.0.memory.answer_bytes.get()
    }

    /// The client is another broker of the cluster, so its requests wait for no memory from now on. Producers keep theirs until
    /// followers have fetched and coordinators have confirmed. A broker's fetches run one at a time, and it sends most other
    /// requests on behalf of one that its own limits count.
    pub fn grant_to_broker(&self) {
        self.0.is_of_broker.set(true);
    }

    pub(super) fn limit_as_client(&self) {
        self.0.is_of_broker.set(false);
    }

    pub(super) fn is_of_broker(&self) -> bool {
        self.0.is_of_broker.get()
    }

    /// The requests of this connection that may begin.
    pub(super) fn room(&self) -> Room {
        match self.is_of_broker() {
            true => Room::All,
            false => self.0.memory.room(),
        }
    }

    pub(super) fn shard(&self) -> &WorkMemory {
        &self.0.memory
    }

    pub(super) fn answer_bytes(&self) -> usize {
        self.0.answer_bytes.get()
    }

    pub(super) fn entry_bytes(&self) -> usize {
        self.0.idle_bytes.get().unwrap_or(self.0.entry_bytes.get())
    }

    #[inline]
    pub(super) fn set_answer_bytes(&self, bytes: usize) {
        self.0.set_answer_bytes(bytes);
    }
}

impl Idle {
    /// Waits for room to go on. One append wakes all consumers of a partition, and their entries may not fit together.
    pub async fn end(self) {
        let memory = self.account.shard();
        if self.unused_bytes == 0 || memory.room() != Room::Nothing {
            return;
        }
        let room = async {
            while memory.room() == Room::Nothing {
                memory.room_for_alone.notified().await;
            }
        };
        let _room_or_late = reactor::timeout(WAKE_TIMEOUT, room).await;
    }
}

impl Drop for Idle {
    fn drop(&mut self) {
        let memory = self.account.shard();
        self.account.0.idle_bytes.set(None);
        memory.replace(&memory.unused_bytes, self.unused_bytes, 0);
        memory.replace(&memory.idle_bytes, self.bytes, 0);
    }
}

impl Default for Account {
    /// An account without a limit.
    fn default() -> Account {
        WorkMemory::new(usize::MAX).account()
    }
}

impl fmt::Debug for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Account")
            .field("answer_bytes", &self.answer_bytes())
            .field("entry_bytes", &self.entry_bytes())
            .finish()
    }
}

impl Balance {
    #[inline]
    fn set_answer_bytes(&self, bytes: usize) {
        let old = self.answer_bytes.replace(bytes);
        self.memory.replace(&self.memory.answer_bytes, old, bytes);
    }
}

impl Drop for Balance {
    fn drop(&mut self) {
        self.set_answer_bytes(0);
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let Balance {
            memory, entry_bytes, ..
        } = &*self.account.0;
        entry_bytes.set(entry_bytes.get() - self.bytes);
        memory.replace(memory.entries_of(self.order), self.bytes, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: producers that wait for a disk stop all heartbeats, or memory of closed connections still counts.
    #[test]
    fn pipelined_requests_stop_first_and_all_memory_returns() {
        let memory = WorkMemory::new(100);
        let (producer, consumer) = (memory.account(), memory.account());
        let waiting_fetch = consumer.charge(99, Order::Alone);
        assert_eq!(memory.room(), Room::All);
        drop(waiting_fetch);
        let entries = producer.charge(74, Order::Pipelined);
        assert_eq!(memory.room(), Room::Alone);
        consumer.set_answer_bytes(26);
        assert_eq!(memory.room(), Room::Nothing);
        assert_eq!(producer.answer_bytes_of_shard(), 26);
        drop((producer, consumer));
        assert_eq!(memory.bytes(), 74, "a handler outlives its connection");
        drop(entries);
        assert_eq!(memory.bytes(), 0);
    }

    /// Breaks in production: a few dozen idle consumers of a thousand partitions stop producers and heartbeats.
    #[test]
    fn requests_that_wait_for_data_have_a_part_of_their_own() {
        let memory = WorkMemory::new(30 << 20);
        let mut waiting = Vec::new();
        for _ in 0..100 {
            let consumer = memory.account();
            let entries = consumer.charge(1000 * 1024, Order::Alone);
            waiting.extend(consumer.idle(160_000).map(|idle| (entries, idle)));
            assert_eq!(memory.room(), Room::All);
        }
        assert_eq!((waiting.len(), memory.bytes()), (49, 49 * 160_000));
        assert!(memory.account().idle(UNCOUNTED_IDLE_BYTES_MAX).is_some());
        let (woken, idle) = waiting.pop().unwrap();
        drop(idle);
        assert_eq!(memory.bytes(), 48 * 160_000 + 1000 * 1024);
        drop((woken, waiting));
        assert_eq!(memory.bytes(), 0);
    }
}
