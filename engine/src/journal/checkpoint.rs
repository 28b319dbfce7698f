//! The checkpoint: syncs the segments of logs in the journal, then frees the journal's files.
//!
//! Timeline of the loss that this order prevents: a journal file is overwritten, power fails, and a segment lacks
//! records that only this file held. So the checkpoint first syncs the segments of every log with older entries, and
//! then raises `replay_from`.
//!
//! While producers write to the disk, a checkpoint syncs a few logs at a time, and takes turns with other background work. Its portions
//! grow as far as it must to keep pace with the journal. If nobody produces, or each fsync costs a round trip to the disk, it syncs all
//! remaining logs at once: with one `syncfs` if they are many.

use std::rc::Rc;
use std::slice::Iter;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use reactor::Instant;
use reactor::disk::{OPERATION_BYTES, PIECE_BYTES};

use super::shared::{Shared, State};
use crate::log::flush::{self, Flush, FlushError, SlowSyncs};
use crate::log::handle::Inner as LogInner;
use crate::log::set_aside::rescue_all;
use crate::planted::{self, Bug};
use crate::thresholds::{self, Guarded};

/// Logs handled in a row before other tasks get a turn; about 10 us each.
const LOGS_PER_TURN: usize = 16;
/// Logs whose files are handed to the disk at once before a `syncfs`, unless more are due.
const LOGS_PER_PORTION: u64 = 16;
const LOGS_PER_PORTION_SIMULATED: u64 = 2;
/// Bounds the time for which a portion occupies the shard.
const LOGS_PER_PORTION_MAX: usize = 128;
/// Logs that sync themselves at the same time. Their flushes are shared. A guess.
const SYNCED_AT_ONCE: usize = 4;
/// A sync that takes longer probably waits for room. The checkpoint must go on, because other logs may free some.
const SYNC_WAIT_MAX: Duration = Duration::from_secs(1);

/// Runs until the journal is closed or fails.
pub(super) async fn run(shared: Rc<Shared>) {
    loop {
        let is_due = {
            let state = shared.state.borrow();
            if state.is_closing || state.fault().is_some() {
                return;
            }
            state.bytes_since_checkpoint >= shared.config.checkpoint_bytes
        };
        if !is_due {
            // after the interval, or on request
            let _asked = reactor::timeout(shared.config.checkpoint_every, shared.checkpoint.notified()).await;
        }
        run_next(&shared).await;
    }
}

/// Runs a checkpoint that covers everything appended before the call, as fast as the disk allows.
pub(super) async fn wait(shared: &Rc<Shared>) {
    let _awaited = shared.checkpoint_waiters.clone();
    run_next(shared).await;
}

async fn run_next(shared: &Rc<Shared>) {
    loop {
        let ended = shared.checkpointed.notified();
        if !shared.state.borrow().is_checkpointing {
            break;
        }
        ended.await;
    }
    shared.state.borrow_mut().is_checkpointing = true;
    once(shared).await;
    shared.state.borrow_mut().is_checkpointing = false;
    shared.checkpointed.notify_waiters();
}

async fn once(shared: &Rc<Shared>) {
    let logs: Vec<Rc<LogInner>> = {
        let mut state = shared.state.borrow_mut();
        state.bytes_since_checkpoint = 0;
        state.receipted_bytes = 0;
        state.dirty.retain(|log| log.strong_count() > 0);
        state.dirty.iter().filter_map(std::rc::Weak::upgrade).collect()
    };
    let pace = Pace {
        shared,
        began: reactor::now(),
        log_count: logs.len(),
    };
    let (mut rest, mut begun) = (logs.iter(), Begun::default());
    if !planted::is(Bug::CheckpointWithoutSync) {
        sync_in_portions(&pace, &mut rest, &mut begun).await;
    }
    while begun.add_from(&mut rest).await {}
    if !begun.flushes.is_empty() {
        let result = sync_together(&pace, &mut begun.flushes).await;
        begun.finish(shared, usize::MAX, result).await;
    }
    shared.state.borrow_mut().is_checkpoint_late = false;
    sync_in_turns(&logs).await;
    // After the syncs, because they may find a log without a file.
    rescue(shared, &logs).await;
    release(shared, &logs);
}

/// How far a checkpoint must have come. If the next one were due before it ends, the ring would fill up, and producers would wait for its
/// whole rest.
struct Pace<'s> {
    shared: &'s Rc<Shared>,
    began: Instant,
    log_count: usize,
}

impl Pace<'_> {
    /// The number of logs by which the checkpoint is late, if `left_count` are still to sync. Slows the writer down if they are many.
    fn due_count(&self, left_count: usize) -> usize {
        let (config, took) = (&self.shared.config, reactor::now().saturating_since(self.began));
        let mut state = self.shared.state.borrow_mut();
        let late_by = |due_part: f64| {
            ((due_part * self.log_count as f64) as usize).saturating_sub(self.log_count - left_count)
        };
        let by_bytes = match state.files.is_waiting() {
            true => usize::MAX,
            false => late_by(state.bytes_since_checkpoint as f64 / config.checkpoint_bytes as f64),
        };
        state.is_checkpoint_late = by_bytes > LOGS_PER_PORTION as usize;
        let by_time = late_by(took.div_duration_f64(config.checkpoint_every / 2));
        by_bytes.max(by_time).min(LOGS_PER_PORTION_MAX)
    }

    /// Whether small portions would spare no producer a wait.
    fn is_hurried(&self) -> bool {
        let shared = self.shared;
        let is_awaited = Rc::strong_count(&shared.checkpoint_waiters) > 1;
        is_awaited || shared.file_system.device().is_quiet()
    }
}

/// Logs whose part of the checkpoint has begun. Their own syncs wait until it ends.
#[derive(Default)]
struct Begun {
    logs: Vec<Rc<LogInner>>,
    flushes: Vec<Flush>,
}

impl Begun {
    /// Returns whether there was another log.
    async fn add_from(&mut self, rest: &mut Iter<'_, Rc<LogInner>>) -> bool {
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
    async fn finish(&mut self, shared: &Shared, count: usize, result: Result<(), FlushError>) {
        let (count, result) = (count.min(self.logs.len()), result.map_err(Arc::new));
        if let Err(error) = &result {
            // The file does not matter: the whole directory has failed.
            shared.fail(error.operation, error.to_io());
        }
        for (number, (log, flush)) in self
            .logs
            .drain(..count)
            .zip(self.flushes.drain(..count))
            .enumerate()
        {
            log.finish_checkpoint(flush, &result);
            if number % LOGS_PER_TURN == LOGS_PER_TURN - 1 {
                reactor::yield_turn().await;
            }
        }
    }
}

/// Syncs logs one portion after the other. A `syncfs` would queue the dirty pages of all shards at once. Leaves the logs for which it has
/// given up in `begun` and `rest`.
async fn sync_in_portions(pace: &Pace<'_>, rest: &mut Iter<'_, Rc<LogInner>>, begun: &mut Begun) {
    let (device, mut slow) = (pace.shared.file_system.device(), SlowSyncs::default());
    let portion_bytes = thresholds::pick(PIECE_BYTES, OPERATION_BYTES);
    while rest.len() > 0 && !pace.is_hurried() && !slow.are_too_many() {
        let due_count = pace.due_count(rest.len());
        let turn = match due_count as u64 * OPERATION_BYTES > PIECE_BYTES {
            true => None,
            false => Some(device.turn(PIECE_BYTES).await),
        };
        while (begun.logs.len() < due_count || begun.disk_bytes() < portion_bytes)
            && begun.add_from(rest).await
        {}
        if rest.len() > 0 {
            thresholds::reached(Guarded::CheckpointPortion);
        }
        let synced = on_helper(true, &mut begun.flushes, move |flushes| {
            let _turn = turn;
            flush::sync_while_quick(flushes, &mut slow).map(|count| (count, slow))
        });
        match synced.await {
            Ok((count, counted)) => {
                slow = counted;
                begun.finish(pace.shared, count, Ok(())).await;
            }
            Err(error) => return begun.finish(pace.shared, usize::MAX, Err(error)).await,
        }
    }
}

/// Syncs the last logs of a checkpoint. An error means that the disk failed, and affects all of them. `flushes` keeps its order.
async fn sync_together(pace: &Pace<'_>, flushes: &mut Vec<Flush>) -> Result<(), FlushError> {
    let shared = pace.shared;
    if planted::is(Bug::CheckpointWithoutSync) {
        return Ok(());
    }
    let are_many = flush::are_many(flushes, &shared.file_system);
    let step = if are_many {
        flush::write_back
    } else {
        flush::sync_each
    };
    let portion_len = thresholds::pick(LOGS_PER_PORTION, LOGS_PER_PORTION_SIMULATED) as usize;
    let mut waiting = std::mem::take(flushes).into_iter();
    let mut result = Ok(());
    while result.is_ok() && waiting.len() > 0 {
        let due_count = pace.due_count(waiting.len());
        let mut portion: Vec<Flush> = waiting.by_ref().take(portion_len.max(due_count)).collect();
        result = on_helper(due_count > portion_len, &mut portion, step).await;
        flushes.append(&mut portion);
    }
    flushes.extend(waiting);
    if result.is_err() || !are_many {
        return result;
    }
    let file_system = shared.file_system.clone();
    let sync = move |flushes: &mut [Flush]| flush::sync_file_system(flushes, &file_system);
    on_helper(pace.due_count(0) > 0, flushes, sync).await
}

/// Only a step that is urgent competes with the shard for its core.
async fn on_helper<T: Send + 'static>(
    is_urgent: bool,
    flushes: &mut Vec<Flush>,
    step: impl FnOnce(&mut [Flush]) -> Result<T, FlushError> + Send + 'static,
) -> Result<T, FlushError> {
    let mut lent = std::mem::take(flushes);
    let job = move || {
        let result = step(&mut lent);
        (lent, result)
    };
    let (returned, result) = if is_urgent {
        reactor::background(job).await
    } else {
        reactor::background_low_priority(job).await
    };
    *flushes = returned;
    result
}

/// Lets the logs with reused segments sync themselves, a few at a time. Each of them is held up only for its own sync.
async fn sync_in_turns(logs: &[Rc<LogInner>]) {
    let logs: Vec<_> = logs.iter().filter(|log| log.syncs_alone()).collect();
    let mut is_waiting = true;
    for turn in logs.chunks(SYNCED_AT_ONCE) {
        let syncs: Vec<_> = turn.iter().map(|log| log.sync_alone()).collect();
        for sync in syncs {
            is_waiting = is_waiting && reactor::timeout(SYNC_WAIT_MAX, sync).await.is_ok();
        }
    }
}

/// Saves the records of logs that went offline alone to the disk, so that the ring does not wait for them.
async fn rescue(shared: &Rc<Shared>, logs: &[Rc<LogInner>]) {
    let begun = logs.iter().filter_map(|log| Some((log, log.begin_rescue()?)));
    let (stranded, mut rescues): (Vec<_>, Vec<_>) = begun.unzip();
    if stranded.is_empty() {
        return;
    }
    let file_system = shared.file_system.clone();
    let (rescues, result) = reactor::background_low_priority(move || {
        let result = rescue_all(&mut rescues, &file_system);
        (rescues, result)
    })
    .await;
    let is_synced = result.is_ok();
    if let Err(error) = result {
        shared.fail("bring records of a failed log to the disk", error);
    }
    for (log, rescue) in stranded.into_iter().zip(rescues) {
        log.finish_rescue(rescue, is_synced);
    }
}

/// Raises `replay_from` to the oldest entry that a segment may lack.
fn release(shared: &Rc<Shared>, logs: &[Rc<LogInner>]) {
    let to_come = shared.sequence_to_come();
    let mut oldest = to_come;
    let mut state = shared.state.borrow_mut();
    state.dirty.retain(|log| {
        let Some(log) = log.upgrade() else { return false };
        match log.oldest_sequence() {
            Some(sequence) => {
                oldest = oldest.min(sequence);
                true
            }
            None if log.has_unsynced_close() => true,
            None => {
                log.note_clean();
                false
            }
        }
    });
    if state.fault().is_some() {
        return;
    }
    assert!(oldest >= state.replay_from, "what was synced stays synced");
    if !logs.is_empty() {
        shared.config.checkpoints_done.fetch_add(1, Ordering::Relaxed);
    }
    state.replay_from = oldest;
    state.checkpoints += 1;
    // A writer that finds no room asks for the next checkpoint at once. Woken in vain, it would keep both tasks busy.
    let has_room = state.files.release(oldest) || state.is_stuck();
    drop(state);
    if has_room {
        shared.work.notify_one();
    }
}

/// Whether the synced segments of all logs have every entry of the journal.
pub(super) fn is_clean(state: &State) -> bool {
    state.fault().is_none()
        && state
            .dirty
            .iter()
            .filter_map(std::rc::Weak::upgrade)
            .all(|log| log.oldest_sequence().is_none())
}
