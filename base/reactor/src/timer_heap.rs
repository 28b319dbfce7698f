//! The timers of a reactor, in a binary heap. The first one limits how long the reactor sleeps.
//!
//! Most timers are timeouts of requests, and are cancelled. So each knows its position in the heap.

use std::task::Waker;

use crate::clock::Instant;
use crate::slab::{Key, Slab};

/// Invariant: the entry at a timer's `position` has the key of that timer.
pub(crate) struct TimerHeap {
    entries: Vec<Entry>,
    timers: Slab<Timer>,
    next_serial: u64,
}

#[derive(Clone, Copy)]
struct Entry {
    /// The deadline and a serial number, so that equal deadlines fire in the order in which they were set.
    order: (Instant, u64),
    key: Key,
}

struct Timer {
    position: usize,
    waker: Waker,
}

impl TimerHeap {
    pub(crate) fn new() -> TimerHeap {
        TimerHeap {
            entries: Vec::new(),
            timers: Slab::new(),
            next_serial: 0,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn first(&self) -> Option<Instant> {
        self.entries.first().map(|first| first.order.0)
    }

    pub(crate) fn insert(&mut self, deadline: Instant, waker: Waker) -> Key {
        let (position, order) = (self.entries.len(), (deadline, self.next_serial));
        let key = self.timers.insert(Timer { position, waker });
        self.next_serial += 1;
        self.entries.push(Entry { order, key });
        self.sift(position);
        key
    }

    /// `None` if the timer has fired. The deadline tells it from a timer of another reactor with the same key.
    pub(crate) fn waker(&mut self, key: Key, deadline: Instant) -> Option<&mut Waker> {
        let timer = self.timers.get_mut(key)?;
        (self.entries[timer.position].order.0 == deadline).then_some(&mut timer.waker)
    }

    pub(crate) fn remove(&mut self, key: Key, deadline: Instant) -> Option<Waker> {
        self.waker(key, deadline)?;
        let Timer { position, waker } = self.timers.remove(key)?;
        self.entries.swap_remove(position);
        if position < self.entries.len() {
            self.sift(position);
        }
        Some(waker)
    }

    /// Removes one timer whose deadline has passed.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<Waker> {
        let first = self.entries.first().filter(|first| first.order.0 <= now)?;
        self.remove(first.key, first.order.0)
    }

    /// Moves an entry up or down until the heap is in order.
    fn sift(&mut self, mut position: usize) {
        let entry = self.entries[position];
        while let Some(parent) = position.checked_sub(1).map(|before| before / 2)
            && entry.order < self.entries[parent].order
        {
            self.place(position, self.entries[parent]);
            position = parent;
        }
        while let Some(child) = self.earlier_child(position)
            && self.entries[child].order < entry.order
        {
            self.place(position, self.entries[child]);
            position = child;
        }
        self.place(position, entry);
    }

    fn earlier_child(&self, position: usize) -> Option<usize> {
        let left = 2 * position + 1;
        match self.entries.get(left..)? {
            [] => None,
            [first, second, ..] if second.order < first.order => Some(left + 1),
            _ => Some(left),
        }
    }

    fn place(&mut self, position: usize, entry: Entry) {
        self.entries[position] = entry;
        if let Some(timer) = self.timers.get_mut(entry.key) {
            timer.position = position;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a timeout fires late or never, or cancelling one timer removes another.
    #[test]
    fn timers_fire_in_order_whichever_are_cancelled() {
        let (mut heap, mut expected) = (TimerHeap::new(), Vec::new());
        for step in 0..20_000u64 {
            let chance = step.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40;
            if chance % 5 < 3 || expected.is_empty() {
                let deadline = Instant::from_nanos(chance % 97);
                let position = expected.partition_point(|(other, _)| *other <= deadline);
                expected.insert(position, (deadline, heap.insert(deadline, Waker::noop().clone())));
            } else if chance % 5 == 3 {
                let (deadline, key) = expected.remove(chance as usize % expected.len());
                assert!(heap.remove(key, Instant::from_nanos(97)).is_none());
                assert!(heap.remove(key, deadline).is_some());
            } else {
                let (deadline, key) = expected.remove(0);
                assert!(heap.pop_due(deadline).is_some());
                assert!(heap.waker(key, deadline).is_none());
            }
            assert_eq!(heap.len(), expected.len());
            assert_eq!(heap.first(), expected.first().map(|(deadline, _)| *deadline));
        }
    }
}
