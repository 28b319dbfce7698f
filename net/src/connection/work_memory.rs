//! Accounts for the memory that requests cause beyond their own bytes: their decoded entries, and their answers until these
//! are sent. A short request can cause much of both, and the size is known only afterwards. So nobody reserves this memory.
//! It is counted, and no request begins while there is too much of it.

use std::cell::Cell;
use std::fmt;
use std::rc::Rc;

use reactor::sync::Notify;

use super::Order;

/// Pipelined requests may use one part in so many. A guess.
const PIPELINED_SHARE: usize = 4;

/// The requests that may begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    ForAll,
    /// Pipelined requests have used their part. They pile up while a disk stalls, and must not stop the others then.
    ForAlone,
    ForNone,
}

impl Room {
    pub(super) fn admits(self, order: Order) -> bool {
        match self {
            Room::ForAll => true,
            Room::ForAlone => order == Order::Alone,
            Room::ForNone => false,
        }
    }
}

/// The sum over all connections of a shard.
pub(super) struct WorkMemory {
    bytes_max: usize,
    answer_bytes: Cell<usize>,
    /// Of requests that run alone, and of pipelined ones.
    entry_bytes: Cell<usize>,
    pipelined_bytes: Cell<usize>,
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
    is_of_broker: Cell<bool>,
}

/// Memory of a handler. It is counted until this is dropped.
#[must_use = "a dropped Charge counts no longer"]
pub struct Charge {
    account: Account,
    bytes: usize,
    order: Order,
}

impl WorkMemory {
    pub(super) fn new(bytes_max: usize) -> Rc<WorkMemory> {
        Rc::new(WorkMemory {
            bytes_max,
            answer_bytes: Cell::new(0),
            entry_bytes: Cell::new(0),
            pipelined_bytes: Cell::new(0),
            room_for_alone: Notify::new(),
            room_for_all: Notify::new(),
        })
    }

    pub(super) fn account(self: &Rc<Self>) -> Account {
        Account(Rc::new(Balance {
            memory: self.clone(),
            answer_bytes: Cell::new(0),
            entry_bytes: Cell::new(0),
            is_of_broker: Cell::new(false),
        }))
    }

    pub(super) fn bytes(&self) -> usize {
        self.answer_bytes.get() + self.entry_bytes.get() + self.pipelined_bytes.get()
    }

    pub(super) fn room(&self) -> Room {
        match self.bytes() {
            bytes if bytes >= self.bytes_max => Room::ForNone,
            _ if self.pipelined_bytes.get() > self.bytes_max / PIPELINED_SHARE => Room::ForAlone,
            _ => Room::ForAll,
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
    fn replace(&self, sum: &Cell<usize>, old: usize, new: usize) {
        let before = self.room();
        sum.set(sum.get() - old + new);
        for order in [Order::Alone, Order::Pipelined] {
            if !before.admits(order) && self.room().admits(order) {
                self.room_for(order).notify_waiters();
            }
        }
    }
}

impl Account {
    /// Counts memory that a handler needs for the entries of its request.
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

    /// Memory of the unsent answers of all connections of the shard. Slices of files are not in memory.
    pub fn answer_bytes_of_shard(&self) -> usize {
        self.0.memory.answer_bytes.get()
    }

    /// The client is another broker of the cluster, so its requests wait for no memory from now on. Producers keep theirs until
    /// followers have fetched and coordinators have confirmed. A broker sends one fetch at a time, and most other requests on
    /// behalf of one that its own limits count.
    pub fn grant_to_broker(&self) {
        self.0.is_of_broker.set(true);
    }

    pub(super) fn is_of_broker(&self) -> bool {
        self.0.is_of_broker.get()
    }

    /// The requests of this connection that may begin.
    pub(super) fn room(&self) -> Room {
        match self.is_of_broker() {
            true => Room::ForAll,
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
        self.0.entry_bytes.get()
    }

    pub(super) fn set_answer_bytes(&self, bytes: usize) {
        self.0.set_answer_bytes(bytes);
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
    fn set_answer_bytes(&self, bytes: usize) {
        let old = self.answer_bytes.replace(bytes);
        if old != bytes {
            self.memory.replace(&self.memory.answer_bytes, old, bytes);
        }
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
        assert_eq!(memory.room(), Room::ForAll);
        drop(waiting_fetch);
        let entries = producer.charge(74, Order::Pipelined);
        assert_eq!(memory.room(), Room::ForAlone);
        consumer.set_answer_bytes(26);
        assert_eq!(memory.room(), Room::ForNone);
        assert_eq!(producer.answer_bytes_of_shard(), 26);
        drop((producer, consumer));
        assert_eq!(memory.bytes(), 74, "a handler outlives its connection");
        drop(entries);
        assert_eq!(memory.bytes(), 0);
    }
}
