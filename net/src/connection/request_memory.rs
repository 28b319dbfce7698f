//! Accounts for the bytes of requests, from their arrival to the end of their handlers.
//!
//! Bytes take their part of the budget when they have arrived. So requests that are half read could fill it, and wait for
//! each other for ever. The *lane* prevents that: a second, small budget, in which a request that has to wait gets room for
//! all of its rest. Each request that finishes there frees its part of the first budget, too.

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use reactor::sync::{Budget, Reservation};

use super::{Order, Wait};

/// A connection gets this much before all that wait. So small requests continue while large ones compete for memory.
const OVERTAKING_BYTES_MAX: usize = 16 * 1024;
/// The lane reserves at most so many times the bytes that have arrived. An announced length alone gets nothing.
const PREPAID_PER_BYTE_MAX: usize = 128;
/// Bytes that the reactor or TLS may have received for a connection that reads no more.
const READ_AHEAD_BYTES: usize = 64 * 1024;

/// The memory for the requests of all connections of a shard.
pub(super) struct RequestMemory {
    budget: Budget,
    /// As large as the part that `budget` keeps for small requests.
    lane: Budget,
    /// Bytes of requests that end without any help of a client.
    running_bytes: Cell<usize>,
    /// Bytes that have arrived and wait for their part of the budget; at most `held_back_bytes_max`.
    held_back_bytes: Cell<usize>,
    held_back_bytes_max: usize,
}

/// Received bytes that need memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrival {
    /// Bytes of the same request that came earlier.
    pub(super) before: usize,
    pub(super) bytes: usize,
    /// Bytes that the request still lacks.
    pub(super) missing: usize,
    pub(super) order: Order,
}

/// Where a connection waits for memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Queue {
    Budget,
    BudgetOrLane,
}

/// The part of one connection. Its running requests keep it alive after the connection has ended.
pub(super) struct Intake {
    memory: Rc<RequestMemory>,
    /// For the bytes of requests that have not begun, and for `prepaid_bytes`.
    taken: RefCell<Taken>,
    /// Bytes of the lane for the rest of a request.
    prepaid_bytes: Cell<usize>,
    /// Bytes of its requests that have begun: those with [`Wait::Short`], and the others.
    running_bytes: Cell<usize>,
    parked_bytes: Cell<usize>,
    queue: Cell<Option<Queue>>,
}

#[derive(Default)]
struct Taken {
    budget: Option<Reservation>,
    lane: Option<Reservation>,
}

/// The memory of a request that has begun. Dropping returns it.
pub(super) struct Begun {
    intake: Rc<Intake>,
    taken: Taken,
    wait: Wait,
}

/// Counts a connection that waits for memory, until it is dropped.
pub(super) struct HeldBack<'a> {
    intake: &'a Intake,
    bytes: usize,
}

impl RequestMemory {
    pub(super) fn new(budget: Budget, held_back_bytes_max: usize) -> Rc<RequestMemory> {
        Rc::new(RequestMemory {
            lane: Budget::new(budget.total() - budget.reservable()),
            budget,
            running_bytes: Cell::new(0),
            held_back_bytes: Cell::new(0),
            held_back_bytes_max,
        })
    }

    pub(super) fn budget(&self) -> &Budget {
        &self.budget
    }

    pub(super) fn used_bytes(&self) -> usize {
        let used = |budget: &Budget| budget.total() - budget.available();
        used(&self.budget) + used(&self.lane)
    }

    pub(super) fn running_bytes(&self) -> usize {
        self.running_bytes.get()
    }

    pub(super) fn intake(self: &Rc<Self>) -> Rc<Intake> {
        Rc::new(Intake {
            memory: self.clone(),
            taken: RefCell::default(),
            prepaid_bytes: Cell::new(0),
            running_bytes: Cell::new(0),
            parked_bytes: Cell::new(0),
            queue: Cell::new(None),
        })
    }
}

impl Intake {
    /// Whether the connection should receive in small steps, and nothing beyond the end of a request. A request that is
    /// whole must not wait for the memory of the next one.
    #[inline]
    pub(super) fn is_rationed(&self) -> bool {
        self.prepaid_bytes.get() > 0 || self.memory.budget.has_waiters()
    }

    /// Reserves memory if that needs no waiting. Otherwise, returns the bytes that lack it.
    pub(super) fn try_take(&self, arrival: Arrival) -> Result<(), Arrival> {
        let budget = &self.memory.budget;
        let prepaid = arrival.bytes.min(self.prepaid_bytes.get());
        self.prepaid_bytes.set(self.prepaid_bytes.get() - prepaid);
        // A request may be as large as the budget, and has its length in front.
        let bytes = (arrival.bytes - prepaid).min(budget.reservable().saturating_sub(arrival.before));
        if bytes == 0 {
            return Ok(());
        }
        let arrival = Arrival { bytes, ..arrival };
        let reservation = budget.try_reserve(bytes).or_else(|| self.try_overtake(arrival));
        merge(&mut self.taken.borrow_mut().budget, reservation.ok_or(arrival)?);
        Ok(())
    }

    /// Producers leave half of the kept bytes to other requests. With `acks=all` they keep their memory until the followers
    /// have fetched, so those fetches must get in, even long ones.
    fn try_overtake(&self, arrival: Arrival) -> Option<Reservation> {
        let (budget, kept) = (&self.memory.budget, self.memory.lane.total());
        let held = self.closable_bytes() + self.running_bytes.get() + arrival.bytes;
        let left_to_others = match arrival.order {
            Order::Pipelined if held <= OVERTAKING_BYTES_MAX => kept / 2,
            Order::Alone if held <= OVERTAKING_BYTES_MAX => 0,
            Order::Alone if held + arrival.missing <= kept / 4 => kept / 4,
            Order::Pipelined | Order::Alone => return None,
        };
        let has_room = budget.available() >= left_to_others + arrival.bytes;
        has_room.then(|| budget.try_overtake(arrival.bytes)).flatten()
    }

    /// `None`: too many bytes wait already.
    pub(super) fn hold_back(&self, arrival: Arrival) -> Option<HeldBack<'_>> {
        let memory = &self.memory;
        let bytes = arrival.bytes + READ_AHEAD_BYTES;
        let all = memory.held_back_bytes.get() + bytes;
        if all > memory.held_back_bytes_max {
            return None;
        }
        memory.held_back_bytes.set(all);
        let fits_lane = arrival.bytes + arrival.missing <= memory.lane.total()
            && arrival.missing / PREPAID_PER_BYTE_MAX <= arrival.before + arrival.bytes;
        self.queue.set(Some(match fits_lane {
            true => Queue::BudgetOrLane,
            false => Queue::Budget,
        }));
        Some(HeldBack { intake: self, bytes })
    }

    /// Moves the memory of a request to its handler.
    pub(super) fn begin(self: &Rc<Self>, bytes: usize, wait: Wait) -> Begun {
        let taken = self.split(bytes);
        let begun = Begun {
            intake: self.clone(),
            taken,
            wait,
        };
        begun.count(|counted, bytes| counted + bytes);
        begun
    }

    /// Returns the memory of bytes that were dropped before their request began.
    #[inline]
    pub(super) fn release(&self, bytes: usize) {
        if bytes > 0 {
            drop(self.split(bytes));
        }
    }

    /// Returns the memory of all requests that have not begun.
    pub(super) fn release_all(&self) {
        self.prepaid_bytes.set(0);
        drop(self.taken.take());
    }

    /// The lane first, because it is scarce.
    fn split(&self, bytes: usize) -> Taken {
        let mut taken = self.taken.borrow_mut();
        let of_lane = bytes.min(bytes_of(&taken.lane) - self.prepaid_bytes.get());
        Taken {
            lane: taken.lane.as_mut().map(|lane| lane.split(of_lane)),
            budget: taken.budget.as_mut().map(|budget| budget.split(bytes - of_lane)),
        }
    }

    /// The memory that the end of the connection would free.
    pub(super) fn closable_bytes(&self) -> usize {
        self.taken.borrow().bytes() + self.parked_bytes.get()
    }

    pub(super) fn is_running(&self) -> bool {
        self.running_bytes.get() > 0
    }

    pub(super) fn is_in_lane(&self) -> bool {
        bytes_of(&self.taken.borrow().lane) > 0
    }

    pub(super) fn queue(&self) -> Option<Queue> {
        self.queue.get()
    }
}

impl HeldBack<'_> {
    /// Waits for its turn in the budget or in the lane, whichever comes first.
    pub(super) async fn take(self, arrival: Arrival) {
        let intake = self.intake;
        let mut of_budget = pin!(intake.memory.budget.reserve(arrival.bytes));
        let mut of_lane = pin!(intake.memory.lane.reserve(arrival.bytes + arrival.missing));
        poll_fn(|cx| {
            if let Poll::Ready(reservation) = of_budget.as_mut().poll(cx) {
                merge(&mut intake.taken.borrow_mut().budget, reservation);
            } else if intake.queue() == Some(Queue::BudgetOrLane)
                && let Poll::Ready(reservation) = of_lane.as_mut().poll(cx)
            {
                merge(&mut intake.taken.borrow_mut().lane, reservation);
                intake.prepaid_bytes.set(arrival.missing);
            } else {
                return Poll::Pending;
            }
            Poll::Ready(())
        })
        .await;
    }
}

impl Drop for HeldBack<'_> {
    fn drop(&mut self) {
        let all = &self.intake.memory.held_back_bytes;
        all.set(all.get() - self.bytes);
        self.intake.queue.set(None);
    }
}

impl Begun {
    fn count(&self, change: impl Fn(usize, usize) -> usize) {
        let apply = |counted: &Cell<usize>| counted.set(change(counted.get(), self.taken.bytes()));
        match self.wait {
            Wait::Short => {
                apply(&self.intake.running_bytes);
                apply(&self.intake.memory.running_bytes);
            }
            Wait::ForData | Wait::ForOthers => apply(&self.intake.parked_bytes),
        }
    }
}

impl Drop for Begun {
    fn drop(&mut self) {
        self.count(|counted, bytes| counted - bytes);
    }
}

impl Taken {
    fn bytes(&self) -> usize {
        bytes_of(&self.budget) + bytes_of(&self.lane)
    }
}

fn bytes_of(reservation: &Option<Reservation>) -> usize {
    reservation.as_ref().map_or(0, Reservation::bytes)
}

fn merge(into: &mut Option<Reservation>, more: Reservation) {
    match into {
        Some(reservation) => reservation.merge(more),
        none => *none = Some(more),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIB: usize = 1024;

    fn arrival(order: Order, bytes: usize, missing: usize) -> Arrival {
        Arrival {
            before: 0,
            bytes,
            missing,
            order,
        }
    }

    /// Memory whose budget is used up, except for the 256 KiB that it keeps.
    fn used_up(held_back_bytes_max: usize) -> (Rc<RequestMemory>, Rc<Intake>) {
        let memory = RequestMemory::new(Budget::keeping(1024 * KIB, 256 * KIB), held_back_bytes_max);
        let first = memory.intake();
        assert!(first.try_take(arrival(Order::Pipelined, 768 * KIB, 0)).is_ok());
        (memory, first)
    }

    /// Breaks in production: producers wait for followers whose fetches wait for the memory of these producers.
    #[test]
    fn producers_leave_room_for_other_requests() {
        let (memory, _first) = used_up(usize::MAX);
        let producers: Vec<_> = (0..20).map(|_| memory.intake()).collect();
        let small = arrival(Order::Pipelined, 16 * KIB, 0);
        let admitted = producers.iter().filter(|one| one.try_take(small).is_ok());
        assert_eq!(admitted.count(), 8);
        let follower = memory.intake();
        assert!(follower.try_take(arrival(Order::Alone, 64 * KIB, 0)).is_ok());
        assert!(
            memory
                .intake()
                .try_take(arrival(Order::Alone, 64 * KIB, 0))
                .is_err()
        );
        assert!(memory.intake().try_take(arrival(Order::Alone, 100, 0)).is_ok());
    }

    /// Breaks in production: clients that send only a length close the lane, or thousands that wait fill the memory.
    #[test]
    fn the_lane_needs_bytes_that_have_arrived_and_waiting_is_bounded() {
        let (memory, _first) = used_up(200 * KIB);
        let (silent, busy, late) = (memory.intake(), memory.intake(), memory.intake());
        let _silent = silent.hold_back(arrival(Order::Pipelined, 4, 200 * KIB));
        let waiting = busy.hold_back(arrival(Order::Pipelined, 32 * KIB, 200 * KIB));
        assert_eq!(silent.queue(), Some(Queue::Budget));
        assert_eq!(busy.queue(), Some(Queue::BudgetOrLane));
        assert!(late.hold_back(arrival(Order::Pipelined, 4, 0)).is_none());
        drop(waiting);
        assert!(late.hold_back(arrival(Order::Pipelined, 4, 0)).is_some());
    }
}
