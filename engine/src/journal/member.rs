//! A shard's part in a ring: its logs that wait for a checkpoint or a write, and its commits that wait for frames.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::task::{Poll, Waker};

use reactor::sync::Notify;
use reactor::{Instant, Task};

use super::admission::Admission;
use super::error::JournalFault;
use super::logs::JournaledLog;
use super::ring::Ring;
use crate::cache::RecordCache;
use crate::journal::checkpoint::rounds::Seat;
use crate::journal::files::format::{EntryHeader, EntryKind};
use crate::journal::ring::outbox::{Body, Outbox};

pub(crate) struct Member {
    pub(super) ring: Arc<Ring>,
    pub(super) seat: Seat,
    pub(super) cache: RecordCache,
    /// Logs with entries that their synced segments may lack.
    pub(super) dirty: RefCell<Vec<Weak<dyn JournaledLog>>>,
    /// Logs with bytes that their files lack, in the order in which they began to wait.
    pub(super) unwritten_logs: RefCell<VecDeque<Weak<dyn JournaledLog>>>,
    /// The length of `unwritten_logs` as the load of the disk counts it.
    counted_logs: Cell<usize>,
    pub(super) unwritten_bytes: Cell<u64>,
    /// Bytes that bypassed the journal since they last raised `checkpoints_done`.
    pub(super) direct_bytes: Cell<u64>,
    pub(super) next_roll: Cell<Instant>,
    pub(super) entry_count: Cell<u64>,
    pub(super) receipted_bytes: Cell<u64>,
    pub(super) is_closing: Cell<bool>,
    /// Ends with the shard's last part in a checkpoint.
    pub(super) checkpoint_task: Cell<Option<Task<()>>>,
    /// A log has bytes that its file lacks.
    pub(super) unwritten: Notify,
    /// The tail caches hold half of the unwritten bytes that they may hold.
    pub(super) pressure: Notify,
    /// A sync has ended, or a log has the batches that it waited for.
    pub(super) syncs_changed: Notify,
    /// Commits, each with the sequence that it waits for.
    waiting: RefCell<Vec<(u64, Waker)>>,
    outbox: Arc<Outbox>,
    pub(super) admission: RefCell<Admission>,
}

impl Member {
    pub(super) fn new(ring: Arc<Ring>, seat: Seat, cache: RecordCache) -> Rc<Member> {
        let outbox = ring.frames().add_outbox(&ring.config);
        let member = Rc::new(Member {
            // Tails that take more than half of their budget are written through the page cache.
            admission: RefCell::new(Admission::new(
                ring.config.unwritten_bytes_max / 2,
                ring.config.shard_count,
            )),
            ring,
            seat,
            cache,
            dirty: RefCell::default(),
            unwritten_logs: RefCell::default(),
            counted_logs: Cell::default(),
            unwritten_bytes: Cell::default(),
            direct_bytes: Cell::default(),
            next_roll: Cell::default(),
            entry_count: Cell::default(),
            receipted_bytes: Cell::default(),
            is_closing: Cell::default(),
            checkpoint_task: Cell::default(),
            unwritten: Notify::new(),
            pressure: Notify::new(),
            syncs_changed: Notify::new(),
            waiting: RefCell::default(),
            outbox,
        });
        let weak = Rc::downgrade(&member);
        reactor::spawn_now(Box::pin(poll_fn(move |cx| {
            let Some(member) = weak.upgrade() else {
                return Poll::Ready(());
            };
            member.outbox.relay.get_or_init(|| cx.waker().clone());
            member.wake_commits();
            Poll::Pending
        })));
        member
    }

    /// Adds an entry to the group that is being filled. Returns the group's sequence.
    pub(super) fn push(&self, header: &EntryHeader, body: Body<'_>) -> u64 {
        let sequence = self
            .outbox
            .push_within_allowance(header, body)
            .unwrap_or_else(|| {
                let mut frames = self.ring.frames();
                let sequence = frames.push(&self.outbox, header, body, &self.ring.config);
                self.ring.publish(frames);
                sequence
            });
        self.entry_count
            .set(self.entry_count.get() + u64::from(header.kind != EntryKind::Receipt));
        sequence
    }

    /// Whether a frame with an entry of this shard is durable. If not, wakes `waker` later.
    pub(super) fn poll_durable(&self, sequence: u64, waker: &Waker) -> Poll<Result<(), JournalFault>> {
        if self.ring.durable() >= sequence {
            return Poll::Ready(Ok(()));
        }
        if let Some(fault) = self.ring.fault() {
            return Poll::Ready(Err(fault.clone()));
        }
        let mut waiting = self.waiting.borrow_mut();
        let is_known = |(awaited, last): &(u64, Waker)| *awaited == sequence && last.will_wake(waker);
        if !waiting.last().is_some_and(is_known) {
            waiting.push((sequence, waker.clone()));
        }
        Poll::Pending
    }

    fn wake_commits(&self) {
        let durable = self.ring.fault().map_or(self.ring.durable(), |_| u64::MAX);
        let mut waiting = self.waiting.borrow_mut();
        let ready = waiting.extract_if(.., |(sequence, _)| *sequence <= durable);
        ready.for_each(|(_, waker)| waker.wake());
    }

    /// Tells the load of the disk how many logs of this shard are active now.
    pub(super) fn count_active_logs(&self) {
        let count = self.unwritten_logs.borrow().len();
        let before = self.counted_logs.replace(count);
        if before != count {
            self.ring.load.0.replace_active_logs(before, count);
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.is_closing.get() || self.ring.fault().is_some()
    }

    /// Whether the synced segments of all logs have every entry of this shard.
    pub(super) fn is_synced(&self) -> bool {
        let dirty = self.dirty.borrow();
        let mut logs = dirty.iter().filter_map(Weak::upgrade);
        logs.all(|log| log.oldest_sequence().is_none())
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        // A shard that ends without closing must not hold up the checkpoints of the others.
        self.ring.rounds.retire(&self.seat);
        self.outbox.relay.get().into_iter().for_each(Waker::wake_by_ref);
    }
}
