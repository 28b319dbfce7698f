//! The shards of a ring, and how far each has come in the running checkpoint.
//!
//! Invariant: no entry of a shard that a synced segment lacks is below the `oldest` of its seat.

use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::Duration;

use reactor::sync::lock;
use reactor::{Instant, oneshot};

use crate::journal::ring::wakeup::Wakeup;
use crate::planted::{self, Bug};
use crate::segment::{Flush, FlushError, SlowSyncs};

/// Logs that are handed in wait this long for those of other shards. Their own syncs wait meanwhile, and another shard may be blocked.
const GATHER_MAX: Duration = Duration::from_millis(100);
/// A shard reports this often that it works on its part.
pub(super) const ALIVE_EVERY: Duration = Duration::from_millis(500);
/// A shard that has not reported for so long counts as blocked. A saturated disk blocks one for shorter times, and the others would then
/// wait much longer for their segments than for the brake.
const BLOCKED_AFTER: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(in crate::journal) struct Rounds {
    state: Mutex<State>,
    /// Wakes the ring's task between two checkpoints.
    pub(super) requested: Wakeup,
    /// Wakes the ring's task during a checkpoint.
    pub(super) progressed: Wakeup,
}

#[derive(Default)]
struct State {
    seats: Vec<SeatState>,
    round: Round,
    ended_count: u64,
    /// Callers wait for the checkpoints up to this number.
    awaited: u64,
    waiters: Vec<Waker>,
    /// The ring's task has ended.
    is_over: bool,
    slow_syncs: SlowSyncs,
    has_logs: bool,
    handed_in: Vec<HandedIn>,
    first_handed_in: Instant,
}

/// The facts of one checkpoint.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Round {
    number: u64,
    pub(super) began: Instant,
    /// The checkpoint should end before the journal has written this many more bytes.
    pub(super) bytes: u64,
    pub(super) shard_count: usize,
}

/// A shard's place in the checkpoints.
pub(in crate::journal) struct Seat {
    pub(in crate::journal) index: usize,
    /// A checkpoint has begun, or the shard's task should end.
    pub(in crate::journal) wakeup: Arc<Wakeup>,
}

struct SeatState {
    wakeup: Arc<Wakeup>,
    phase: Phase,
    /// The last sign that the shard works on its part, or the start of the checkpoint.
    alive: Instant,
    oldest: u64,
    has_left: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Idle,
    /// The shard has not begun its part.
    Due,
    /// The shard may still hand in logs.
    Syncing,
    Finishing,
    /// The shard takes part in no further checkpoint.
    Retired,
}

/// The logs of one shard that the ring's task syncs.
pub(super) struct HandedIn {
    pub(super) flushes: Vec<Flush>,
    pub(super) answer: oneshot::Sender<Synced>,
}

/// The logs as they were handed in. An error means that the disk failed.
pub(super) type Synced = (Vec<Flush>, Result<(), Arc<FlushError>>);

/// The next step of the ring's task during a checkpoint.
pub(super) enum Step {
    Sync(Vec<HandedIn>),
    Wait(Duration),
    /// All shards have finished. The segments have all entries below `oldest`.
    Release {
        oldest: u64,
        has_logs: bool,
    },
}

impl Rounds {
    /// Adds a shard whose entries will have at least this sequence. `None` if all earlier shards have left, and the ring closes.
    pub(in crate::journal) fn join(&self, sequence_to_come: u64) -> Option<Seat> {
        let mut state = lock(&self.state);
        if !state.seats.is_empty() && state.seats.iter().all(|seat| seat.has_left) {
            return None;
        }
        let wakeup = Arc::new(Wakeup::default());
        state.seats.push(SeatState {
            wakeup: wakeup.clone(),
            phase: Phase::Idle,
            alive: Instant::default(),
            oldest: match planted::is(Bug::JoinedShardIgnored) {
                true => u64::MAX,
                false => sequence_to_come,
            },
            has_left: false,
        });
        let index = state.seats.len() - 1;
        Some(Seat { index, wakeup })
    }

    /// Ends a shard's part in the checkpoints. Its entries stay in the ring.
    pub(in crate::journal) fn retire(&self, seat: &Seat) {
        lock(&self.state).seats[seat.index].phase = Phase::Retired;
        self.progressed.wake();
    }

    /// Removes a retired shard. If it was the last one, returns whether the segments have the entries of all shards.
    pub(in crate::journal) fn leave(&self, seat: &Seat, is_synced: bool) -> Option<bool> {
        let seats = &mut lock(&self.state).seats;
        seats[seat.index].has_left = true;
        if is_synced {
            seats[seat.index].oldest = u64::MAX;
        }
        if planted::is(Bug::ClosedByFirstShard) {
            return Some(is_synced);
        }
        let is_last = seats.iter().all(|seat| seat.has_left);
        is_last.then(|| seats.iter().all(|seat| seat.oldest == u64::MAX))
    }

    /// Requests a checkpoint and does not wait for it.
    pub(in crate::journal) fn request(&self) {
        self.requested.wake();
    }

    /// Runs a checkpoint that covers everything appended before the call, as fast as the disk allows.
    pub(in crate::journal) async fn run_next(&self) {
        let number = {
            let mut state = lock(&self.state);
            state.awaited = state.round.number + 1;
            state.awaited
        };
        self.request();
        poll_fn(|cx| {
            let mut state = lock(&self.state);
            if state.ended_count >= number || state.is_over {
                return Poll::Ready(());
            }
            state.waiters.push(cx.waker().clone());
            Poll::Pending
        })
        .await
    }

    /// Whether the running checkpoint waits for another shard: this one has no part in it any more, or another has not begun its part.
    pub(in crate::journal) fn waits_for_others(&self, seat: &Seat) -> bool {
        let state = lock(&self.state);
        let is_done = state.seats[seat.index].phase == Phase::Idle;
        let mut others = state
            .seats
            .iter()
            .enumerate()
            .filter(|(index, _)| *index != seat.index);
        others.any(|(_, other)| match other.phase {
            Phase::Due => true,
            Phase::Syncing | Phase::Finishing => is_done,
            Phase::Idle | Phase::Retired => false,
        })
    }

    /// Whether the running checkpoint waits for a shard that does not work on its part.
    pub(in crate::journal) fn has_blocked_shard(&self, now: Instant) -> bool {
        let state = lock(&self.state);
        let mut busy = state
            .seats
            .iter()
            .filter(|seat| !matches!(seat.phase, Phase::Idle | Phase::Retired));
        busy.any(|seat| seat.alive + BLOCKED_AFTER < now)
    }

    pub(super) fn note_alive(&self, seat: &Seat, now: Instant) {
        lock(&self.state).seats[seat.index].alive = now;
    }

    pub(in crate::journal) fn ended_count(&self) -> u64 {
        lock(&self.state).ended_count
    }

    pub(super) fn is_awaited(&self) -> bool {
        let state = lock(&self.state);
        state.awaited > state.ended_count
    }

    /// Wakes the ring's task and those of the shards.
    pub(in crate::journal) fn wake_all(&self) {
        self.request();
        self.wake_shards();
    }

    fn wake_shards(&self) {
        let state = lock(&self.state);
        let wakeups: Vec<_> = state.seats.iter().map(|seat| seat.wakeup.clone()).collect();
        drop(state);
        wakeups.iter().for_each(|wakeup| wakeup.wake());
    }

    pub(super) fn begin(&self, began: Instant, bytes: u64) -> Round {
        let mut state = lock(&self.state);
        let mut shard_count = 0;
        for seat in state.seats.iter_mut().filter(|seat| seat.phase == Phase::Idle) {
            (seat.phase, seat.alive) = (Phase::Due, began);
            shard_count += 1;
        }
        let round = Round {
            number: state.round.number + 1,
            began,
            bytes,
            shard_count,
        };
        (state.round, state.slow_syncs, state.has_logs) = (round, SlowSyncs::default(), false);
        drop(state);
        self.wake_shards();
        round
    }

    /// The checkpoint in which the shard must take part now, if any.
    pub(super) fn begin_part(&self, seat: &Seat) -> Option<Round> {
        let mut state = lock(&self.state);
        let phase = &mut state.seats[seat.index].phase;
        if *phase != Phase::Due {
            return None;
        }
        *phase = Phase::Syncing;
        Some(state.round)
    }

    /// The fsyncs of all shards show whether the disk is slow.
    pub(super) fn slow_syncs(&self) -> SlowSyncs {
        lock(&self.state).slow_syncs
    }

    pub(super) fn note_syncs(&self, before: SlowSyncs, after: SlowSyncs) {
        lock(&self.state).slow_syncs.add_change(before, after);
    }

    /// Hands the shard's remaining logs to the ring's task. `None` if it has none.
    pub(super) fn hand_in(&self, seat: &Seat, flushes: Vec<Flush>) -> Option<oneshot::Receiver<Synced>> {
        let mut state = lock(&self.state);
        state.seats[seat.index].phase = Phase::Finishing;
        let synced = (!flushes.is_empty() && !state.is_over).then(|| {
            let (answer, synced) = oneshot::channel();
            if state.handed_in.is_empty() {
                state.first_handed_in = reactor::now();
            }
            state.handed_in.push(HandedIn { flushes, answer });
            synced
        });
        drop(state);
        self.progressed.wake();
        synced
    }

    pub(super) fn finish_part(&self, seat: &Seat, oldest: u64, has_logs: bool) {
        let mut state = lock(&self.state);
        state.has_logs |= has_logs;
        let seat = &mut state.seats[seat.index];
        (seat.phase, seat.oldest) = (Phase::Idle, oldest);
        drop(state);
        self.progressed.wake();
    }

    pub(super) fn next_step(&self, now: Instant) -> Step {
        let mut state = lock(&self.state);
        let is_any = |phases: &[Phase]| state.seats.iter().any(|seat| phases.contains(&seat.phase));
        let (may_hand_in, is_finishing) =
            (is_any(&[Phase::Due, Phase::Syncing]), is_any(&[Phase::Finishing]));
        if !state.handed_in.is_empty() {
            let left = (state.first_handed_in + GATHER_MAX).saturating_since(now);
            return match may_hand_in && !left.is_zero() {
                true => Step::Wait(left),
                false => Step::Sync(std::mem::take(&mut state.handed_in)),
            };
        }
        if may_hand_in || is_finishing {
            return Step::Wait(Duration::MAX);
        }
        let counted = match planted::is(Bug::ReplayFromOfOneShard) {
            true => 1,
            false => state.seats.len(),
        };
        let oldest = state.seats.iter().take(counted).map(|seat| seat.oldest).min();
        Step::Release {
            oldest: oldest.unwrap_or(0),
            has_logs: state.has_logs,
        }
    }

    /// Wakes the callers that waited for the running checkpoint. `is_over`: none will follow.
    pub(in crate::journal) fn end(&self, is_over: bool) {
        let mut state = lock(&self.state);
        (state.ended_count, state.is_over) = (state.round.number, is_over);
        // Only a task that has panicked leaves logs here.
        let waiters = std::mem::take(&mut state.waiters);
        let _unanswered = std::mem::take(&mut state.handed_in);
        drop(state);
        waiters.into_iter().for_each(Waker::wake);
    }
}
