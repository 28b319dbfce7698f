//! A shard's part of a checkpoint. Only its own shard may touch a log.

use std::pin::pin;
use std::rc::{Rc, Weak};
use std::slice::Iter;
use std::sync::Arc;
use std::time::Duration;

use reactor::disk::{OPERATION_BYTES, PIECE_BYTES};

use super::pace::Pace;
use super::rescue::{rescue, rescue_after_failure};
use super::round::on_helper;
use super::rounds::{ALIVE_EVERY, Round};
use crate::journal::logs::JournaledLog;
use crate::journal::member::Member;
use crate::planted::{self, Bug};
use crate::segment::{Flush, FlushError, sync};
use crate::thresholds::{self, Guarded};

/// Logs handled in a row before other tasks get a turn; about 10 us each.
const LOGS_PER_TURN: usize = 16;
/// Logs that sync themselves at the same time, but at least one for each shard. Their flushes are shared. A guess.
const SYNCED_AT_ONCE: usize = 4;
/// A sync that takes longer probably waits for room. The checkpoint must go on, because other logs may free some.
const SYNC_WAIT_MAX: Duration = Duration::from_secs(1);

/// Runs until the shard leaves the journal, or the journal has failed and the shard's records are saved.
pub(in crate::journal) async fn run(member: Rc<Member>) {
    let own = member.clone();
    let parts = reactor::spawn(async move {
        while !own.has_ended() {
            match own.ring.rounds.begin_part(&own.seat) {
                Some(round) => {
                    let mut part = pin!(take_part(&own, round));
                    while reactor::timeout(ALIVE_EVERY, &mut part).await.is_err() {
                        own.ring.rounds.note_alive(&own.seat, reactor::now());
                    }
                }
                None => own.seat.wakeup.wait().await,
            }
        }
    });
    // After a panic, all shards would wait for this one's part for ever.
    if let Err(lost) = parts.outcome().await {
        member
            .ring
            .fail_with_directory("run checkpoint", std::io::Error::other(lost.to_string()));
    }
    member.ring.rounds.retire(&member.seat);
    // The task that writes the tails ends, too.
    member.unwritten.notify_one();
    member.pressure.notify_one();
    if member.ring.fault().is_some() {
        rescue_after_failure(&member).await;
    }
}

async fn take_part(member: &Member, round: Round) {
    let ring = &*member.ring;
    let logs: Vec<Rc<dyn JournaledLog>> = member.dirty.borrow().iter().filter_map(Weak::upgrade).collect();
    let pace = Pace {
        ring,
        round,
        log_count: logs.len(),
        shard_count: round.shard_count,
    };
    let (mut rest, mut begun) = (logs.iter(), Begun::default());
    if !planted::is(Bug::CheckpointWithoutSync) {
        sync_in_portions(&pace, &mut rest, &mut begun).await;
    }
    while begun.add_from(&mut rest).await {}
    let flushes = std::mem::take(&mut begun.flushes);
    if let Some(synced) = ring.rounds.hand_in(&member.seat, flushes)
        && let Ok((flushes, result)) = synced.await
    {
        begun.flushes = flushes;
        begun.finish(usize::MAX, result).await;
    }
    ring.frames().is_checkpoint_late = false;
    sync_in_turns(&logs, SYNCED_AT_ONCE.div_ceil(round.shard_count)).await;
    // After the syncs, because they may find a log without a file.
    rescue(ring, &logs).await;
    let oldest = oldest_unsynced(member);
    ring.rounds.finish_part(&member.seat, oldest, !logs.is_empty());
}

/// Logs whose part of the checkpoint has begun. Their own syncs wait until it ends.
#[derive(Default)]
struct Begun {
    logs: Vec<Rc<dyn JournaledLog>>,
    flushes: Vec<Flush>,
}

impl Begun {
    /// Returns whether there was another log.
    async fn add_from(&mut self, rest: &mut Iter<'_, Rc<dyn JournaledLog>>) -> bool {
        let Some(log) = rest.next() else { return false };
        // A log that is already being synced, or has no room, waits for the next checkpoint.
        if let Some(flush) = log.begin_checkpoint() {
            self.logs.push(log.clone());
            self.flushes.push(flush);
        }
        if rest.len() % LOGS_PER_TURN == LOGS_PER_TURN - 1 {
            reactor::yield_turn().await;
        }
        true
    }

    fn disk_bytes(&self) -> u64 {
        self.flushes
            .iter()
            .map(|flush| flush.dirty_bytes.max(OPERATION_BYTES))
            .sum()
    }

    /// Ends the part of the first `count` logs.
    async fn finish(&mut self, count: usize, result: Result<(), Arc<FlushError>>) {
        let count = count.min(self.logs.len());
        let ended = self.logs.drain(..count).zip(self.flushes.drain(..count));
        for (number, (log, flush)) in ended.enumerate() {
            log.finish_checkpoint(flush, &result);
            if number % LOGS_PER_TURN == LOGS_PER_TURN - 1 {
                reactor::yield_turn().await;
            }
        }
    }
}

/// Syncs logs one portion after the other. A `syncfs` would queue all dirty pages at once. Leaves the logs for which it has given up in
/// `begun` and `rest`.
async fn sync_in_portions(pace: &Pace<'_>, rest: &mut Iter<'_, Rc<dyn JournaledLog>>, begun: &mut Begun) {
    let (ring, portion_bytes) = (pace.ring, thresholds::pick(PIECE_BYTES, OPERATION_BYTES));
    let goes_on = || !pace.is_hurried() && !ring.rounds.slow_syncs().are_too_many();
    while rest.len() > 0 && goes_on() {
        let due_count = pace.due_count(rest.len());
        let turn = match (due_count * pace.shard_count) as u64 * OPERATION_BYTES > PIECE_BYTES {
            true => None,
            false => Some(ring.file_system.device().turn(PIECE_BYTES).await),
        };
        // Other shards had their turns meanwhile.
        let before = ring.rounds.slow_syncs();
        if before.are_too_many() {
            return;
        }
        while (begun.logs.len() < due_count || begun.disk_bytes() < portion_bytes)
            && begun.add_from(rest).await
        {}
        if rest.len() > 0 {
            thresholds::reached(Guarded::CheckpointPortion);
        }
        let synced = on_helper(true, &mut begun.flushes, move |flushes| {
            let (_turn, mut slow) = (turn, before);
            sync::sync_while_quick(flushes, &mut slow).map(|count| (count, slow))
        });
        match synced.await {
            Ok((count, after)) => {
                ring.rounds.note_syncs(before, after);
                begun.finish(count, Ok(())).await;
            }
            Err(error) => {
                // The file does not matter: the whole directory has failed.
                ring.fail_with_directory(error.operation, error.to_io());
                return begun.finish(usize::MAX, Err(Arc::new(error))).await;
            }
        }
    }
}

/// Lets the logs with reused segments sync themselves, a few at a time. Each of them is held up only for its own sync.
async fn sync_in_turns(logs: &[Rc<dyn JournaledLog>], count_at_once: usize) {
    let logs: Vec<_> = logs.iter().filter(|log| log.syncs_alone()).collect();
    let mut is_waiting = true;
    for turn in logs.chunks(count_at_once) {
        let syncs: Vec<_> = turn.iter().map(|log| Rc::clone(log).sync_alone()).collect();
        for sync in syncs {
            is_waiting = is_waiting && reactor::timeout(SYNC_WAIT_MAX, sync).await.is_ok();
        }
    }
}

/// The oldest entry of this shard that a synced segment may lack, now or later. Forgets the logs that have none.
fn oldest_unsynced(member: &Member) -> u64 {
    let (mut oldest, replay_from) = {
        let frames = member.ring.frames();
        (frames.sequence_to_come(), frames.replay_from)
    };
    let mut dirty = member.dirty.borrow_mut();
    let count_before = dirty.len();
    dirty.retain(|log| {
        let Some(log) = log.upgrade() else { return false };
        oldest = oldest.min(log.oldest_sequence().unwrap_or(u64::MAX));
        !log.leave_if_synced()
    });
    member.ring.load.0.replace_dirty_logs(count_before, dirty.len());
    assert!(oldest >= replay_from, "what was synced stays synced");
    oldest
}
