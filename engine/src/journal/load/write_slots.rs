//! Limits the logs that write and sync their segments at the same time, over all shards of a disk. Pure: the caller passes the time.
//!
//! In the disk's queue a write would wait just as long, but here it still takes the batches that arrive meanwhile. So a disk that limits
//! its operations gets larger ones. Also, the submission of a write blocks its shard while the device's queue is full.

use std::collections::VecDeque;
use std::task::Waker;
use std::time::Duration;

use reactor::Instant;

use super::write_limit::WriteLimit;
use crate::planted::{self, Bug};
use crate::segment::TimedWrite;

/// A slot that is held for so long may belong to a blocked shard. Each other shard may then use its equal share of the limit.
pub(super) const STALLED_AFTER: Duration = Duration::from_millis(250);
/// A larger write may be slow because of its bytes.
const TIMED_BYTES_MAX: u64 = 64 << 10;
const SYNCS_IN_MEAN: u32 = 128;

#[derive(Debug, Default)]
pub(super) struct WriteSlots {
    shard_count: usize,
    next_ticket: u64,
    /// The oldest first.
    held: Vec<Held>,
    /// The waiting writes, in the order of their tickets.
    waiting: VecDeque<Waiting>,
    /// How long the last slot was held.
    last_took: Duration,
    /// Mean time between the ends of small writes while logs wait for slots. It begins with a guess.
    pub(super) time_per_write: Duration,
    pub(super) limit: WriteLimit,
}

#[derive(Debug)]
struct Held {
    ticket: u64,
    shard: usize,
    since: Instant,
}

#[derive(Debug)]
struct Waiting {
    ticket: u64,
    shard: usize,
    waker: Option<Waker>,
}

impl WriteSlots {
    pub(super) fn new(shard_count: usize) -> WriteSlots {
        WriteSlots {
            shard_count,
            time_per_write: Duration::from_millis(1),
            ..WriteSlots::default()
        }
    }

    /// The time of the last write, while others keep the disk busy and no log waits for a slot.
    pub(super) fn time_of_running_write(&self) -> Option<Duration> {
        (!self.held.is_empty() && self.waiting.is_empty()).then_some(self.last_took)
    }

    /// Adjusts the limit after a direct write. `may_grow`: more writes would take nothing from consumers.
    pub(super) fn note_write(&mut self, write: TimedWrite, may_grow: bool) {
        let is_wanted = may_grow && !self.waiting.is_empty();
        self.limit.note(write, self.held.len(), is_wanted);
    }

    /// Adds a log of this shard to the end of the queue, and returns its ticket.
    pub(super) fn push(&mut self, shard: usize) -> u64 {
        self.next_ticket += 1;
        let (ticket, waker) = (self.next_ticket, None);
        self.waiting.push_back(Waiting { ticket, shard, waker });
        ticket
    }

    /// Gives the free slots to the logs that wait. Returns their wakers.
    pub(super) fn admit(&mut self, limit: usize, now: Instant) -> Vec<Waker> {
        let mut wakers = Vec::new();
        while let Some(next) = self.next(limit, now).and_then(|index| self.waiting.remove(index)) {
            let (ticket, shard, since) = (next.ticket, next.shard, now);
            self.held.push(Held { ticket, shard, since });
            wakers.extend(next.waker);
        }
        wakers
    }

    fn next(&self, limit: usize, now: Instant) -> Option<usize> {
        if self.held.len() < limit {
            return Some(0);
        }
        let is_stalled = self.shard_count > 1 && self.held.first()?.since + STALLED_AFTER <= now;
        if !is_stalled || planted::is(Bug::BlockedShardKeepsSlots) {
            return None;
        }
        let held_by = |shard| self.held.iter().filter(|held| held.shard == shard).count();
        let share = limit.div_ceil(self.shard_count);
        self.waiting.iter().position(|next| held_by(next.shard) < share)
    }

    /// Whether the ticket has a slot. If not, [`WriteSlots::admit`] will return `waker`.
    pub(super) fn has_slot(&mut self, ticket: u64, waker: &Waker) -> bool {
        let Ok(index) = self.waiting.binary_search_by_key(&ticket, |next| next.ticket) else {
            return true;
        };
        self.waiting[index].waker = Some(waker.clone());
        false
    }

    /// Frees the ticket's slot after a write of `timed_bytes`, or ends its wait.
    pub(super) fn remove(&mut self, ticket: u64, timed_bytes: u64, now: Instant) {
        let Some(index) = self.held.iter().position(|held| held.ticket == ticket) else {
            return self.waiting.retain(|next| next.ticket != ticket);
        };
        let running_count = self.held.len() as u32;
        self.last_took = now.saturating_since(self.held.remove(index).since);
        if (1..=TIMED_BYTES_MAX).contains(&timed_bytes) && !self.waiting.is_empty() {
            // One pause of the disk delays all running syncs, and must not decide alone.
            let time =
                (self.last_took / running_count).min(2 * self.time_per_write + Duration::from_millis(1));
            self.time_per_write = (self.time_per_write * (SYNCS_IN_MEAN - 1) + time) / SYNCS_IN_MEAN;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tickets that have a slot after `admit`.
    fn admitted(slots: &mut WriteSlots, now: Instant) -> Vec<u64> {
        slots.admit(4, now);
        slots.held.iter().map(|held| held.ticket).collect()
    }

    /// Breaks in production: each shard fills the disk's queue as if it were alone, or all wait for the slots of a blocked one.
    #[test]
    fn shards_share_the_slots_and_pass_a_blocked_one() {
        let (mut slots, start) = (WriteSlots::new(2), Instant::default());
        for shard in [0, 0, 0, 0, 0, 0, 1, 1, 1] {
            slots.push(shard);
        }
        assert_eq!(admitted(&mut slots, start), [1, 2, 3, 4]);
        assert!(slots.has_slot(4, Waker::noop()) && !slots.has_slot(5, Waker::noop()));
        slots.remove(2, 0, start);
        assert_eq!(admitted(&mut slots, start), [1, 3, 4, 5]);
        assert_eq!(admitted(&mut slots, start + STALLED_AFTER), [1, 3, 4, 5, 7, 8]);
        slots.remove(7, 0, start);
        slots.remove(6, 0, start);
        assert_eq!(admitted(&mut slots, start + STALLED_AFTER), [1, 3, 4, 5, 8, 9]);
    }

    /// Breaks in production: beside a consumer, the producers of a hard disk wait for a sync of each log. Or one pause counts as that.
    #[test]
    fn only_many_small_syncs_set_the_time_per_write() {
        let (mut slots, start) = (WriteSlots::new(1), Instant::default());
        let mut oldest = slots.push(0);
        for (count, kib, ms, expected_ms) in [(24, 30, 900, 1), (500, 300, 90, 1), (2_000, 30, 12, 11)] {
            for _ in 0..count {
                let next = slots.push(0);
                slots.admit(1, start);
                slots.remove(
                    std::mem::replace(&mut oldest, next),
                    kib << 10,
                    start + Duration::from_millis(ms),
                );
            }
            assert_eq!(
                slots.time_per_write.as_millis(),
                expected_ms,
                "after {count} of {ms} ms"
            );
        }
    }
}
