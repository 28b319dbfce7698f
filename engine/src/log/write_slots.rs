//! Limits the logs that write and sync their segments at the same time, over all shards of a disk. Pure: the caller passes the time.
//!
//! In the disk's queue a write would wait just as long, but here it still takes the batches that arrive meanwhile. So a disk that limits
//! its operations gets larger ones. Also, the submission of a write blocks its shard while the device's queue is full.

use std::collections::VecDeque;
use std::task::Waker;
use std::time::Duration;

use reactor::Instant;

use crate::planted::{self, Bug};

/// A slot that is held for so long may belong to a blocked shard. Each other shard may then use its equal share of the limit.
pub(super) const STALLED_AFTER: Duration = Duration::from_millis(250);
/// Above this mean time of a small write and its sync, the disk lacks operations. Those that run together then end at a rate of 500 a second.
const SYNC_MAX: Duration = Duration::from_millis(40);
/// A larger write may be slow because of its bytes.
const TIMED_BYTES_MAX: u64 = 64 << 10;
/// Only further syncs would show that the disk has recovered, so the verdict ends after this time.
const SLOW_FOR: Duration = Duration::from_secs(10);
const SYNCS_IN_MEAN: u32 = 128;

#[derive(Debug)]
pub(super) struct WriteSlots {
    shard_count: usize,
    next_ticket: u64,
    /// The oldest first.
    held: Vec<Held>,
    /// The waiting writes, in the order of their tickets.
    waiting: VecDeque<Waiting>,
    /// How long the last slot was held.
    last_took: Duration,
    mean_small_sync: Duration,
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
            next_ticket: 0,
            held: Vec::new(),
            waiting: VecDeque::new(),
            last_took: Duration::ZERO,
            mean_small_sync: Duration::ZERO,
        }
    }

    /// The time of the last write, while others keep the disk busy and no log waits for a slot.
    pub(super) fn time_of_running_write(&self) -> Option<Duration> {
        (!self.held.is_empty() && self.waiting.is_empty()).then_some(self.last_took)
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

    /// Frees the ticket's slot after a write of `timed_bytes`, or ends its wait. If the disk proves slow, returns until when that holds.
    pub(super) fn remove(&mut self, ticket: u64, timed_bytes: u64, now: Instant) -> Option<Instant> {
        let Some(index) = self.held.iter().position(|held| held.ticket == ticket) else {
            self.waiting.retain(|next| next.ticket != ticket);
            return None;
        };
        self.last_took = now.saturating_since(self.held.remove(index).since);
        if !(1..=TIMED_BYTES_MAX).contains(&timed_bytes) {
            return None;
        }
        // One pause of the disk delays all running syncs, and must not decide alone.
        let mean =
            (self.mean_small_sync * (SYNCS_IN_MEAN - 1) + self.last_took.min(2 * SYNC_MAX)) / SYNCS_IN_MEAN;
        self.mean_small_sync = if mean > SYNC_MAX { SYNC_MAX * 3 / 4 } else { mean };
        (mean > SYNC_MAX).then(|| now + SLOW_FOR)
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

    /// Breaks in production: a hard disk gets a sync for each batch, or a cloud disk gets each byte twice after one pause.
    #[test]
    fn only_many_slow_and_small_syncs_make_a_disk_slow() {
        let (mut slots, start) = (WriteSlots::new(1), Instant::default());
        for (count, kib, ms, expected) in [
            (500, 30, 12, false),
            (24, 30, 900, false),
            (500, 300, 90, false),
            (100, 30, 60, true),
        ] {
            let verdicts = (0..count).filter_map(|_| {
                let ticket = slots.push(0);
                slots.admit(1, start);
                slots.remove(ticket, kib << 10, start + Duration::from_millis(ms))
            });
            assert_eq!(verdicts.count() > 0, expected, "after {count} of {ms} ms");
        }
    }
}
