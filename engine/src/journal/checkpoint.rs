//! The checkpoint: syncs the segments of logs in the journal, then frees the journal's files.
//!
//! Timeline of the loss that this order prevents: a journal file is overwritten, power fails, and a segment lacks
//! records that only this file held. So the checkpoint first syncs the segments of every log with older entries, and
//! then raises `replay_from`.
//!
//! A checkpoint costs producers nothing but disk time. A helper thread syncs the files one by one if they are few, and
//! with one `syncfs` if they are many. It has a low priority as long as the checkpoint keeps pace with the producers.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::shared::{Shared, State};
use crate::log::flush::{self, Flush, FlushError};
use crate::log::handle::Inner as LogInner;
use crate::log::set_aside::rescue_all;
use crate::planted::{self, Bug};
use crate::thresholds;

/// Logs handled in a row before other tasks get a turn; about 10 us each.
const LOGS_PER_TURN: usize = 16;
/// Logs whose files are handed to the disk at once. With some 25 KiB from each of 1,000 logs in one go, the journal would
/// wait behind them for 20 ms and more.
const LOGS_PER_PORTION: u64 = 16;
const LOGS_PER_PORTION_SIMULATED: u64 = 2;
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
        wait(&shared).await;
    }
}

/// Runs a checkpoint that covers everything appended before the call.
pub(super) async fn wait(shared: &Rc<Shared>) {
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
    let mut begun: Vec<(Rc<LogInner>, Flush)> = Vec::new();
    for (number, log) in logs.iter().enumerate() {
        // A log that is already being synced, or has no room, waits for the next checkpoint.
        if let Some(flush) = log.begin_checkpoint() {
            begun.push((log.clone(), flush));
        }
        if number % LOGS_PER_TURN == LOGS_PER_TURN - 1 {
            reactor::yield_turn().await;
        }
    }
    let (logs_begun, mut flushes): (Vec<_>, Vec<_>) = begun.into_iter().unzip();
    if !flushes.is_empty() {
        let result = sync_together(shared, &mut flushes).await.map_err(Arc::new);
        finish(shared, &logs_begun, flushes, &result).await;
    }
    sync_in_turns(&logs).await;
    // After the syncs, because they may find a log without a file.
    rescue(shared, &logs).await;
    release(shared, &logs);
}

/// Syncs the logs in portions. An error means that the disk failed, and affects all of them. `flushes` keeps its order.
async fn sync_together(shared: &Shared, flushes: &mut Vec<Flush>) -> Result<(), FlushError> {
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
    let count = flushes.len();
    let mut waiting = std::mem::take(flushes).into_iter();
    let mut result = Ok(());
    while result.is_ok() && waiting.len() > 0 {
        let mut portion: Vec<Flush> = waiting.by_ref().take(portion_len).collect();
        let is_late = is_late(shared, count - waiting.len(), count);
        result = on_helper(is_late, &mut portion, step).await;
        flushes.append(&mut portion);
    }
    flushes.extend(waiting);
    if result.is_err() || !are_many {
        return result;
    }
    let file_system = shared.file_system.clone();
    let sync = move |flushes: &mut [Flush]| flush::sync_file_system(flushes, &file_system);
    on_helper(is_late(shared, count, count), flushes, sync).await
}

/// Whether the next checkpoint would be due before this one ends, which is about to have `done` of `count` logs. The ring
/// then fills up, and producers wait for the whole rest of the checkpoint.
fn is_late(shared: &Shared, done: usize, count: usize) -> bool {
    let written = shared.state.borrow().bytes_since_checkpoint;
    u128::from(written) * count as u128 > u128::from(shared.config.checkpoint_bytes) * done as u128
}

/// Only a checkpoint that is late competes with the shard for its core.
async fn on_helper(
    is_late: bool,
    flushes: &mut Vec<Flush>,
    step: impl FnOnce(&mut [Flush]) -> Result<(), FlushError> + Send + 'static,
) -> Result<(), FlushError> {
    let mut lent = std::mem::take(flushes);
    let job = move || {
        let result = step(&mut lent);
        (lent, result)
    };
    let (returned, result) = if is_late {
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

async fn finish(
    shared: &Rc<Shared>,
    logs: &[Rc<LogInner>],
    flushes: Vec<Flush>,
    result: &Result<(), Arc<FlushError>>,
) {
    if let Err(error) = result {
        // The file does not matter: the whole directory has failed.
        shared.fail(error.operation, error.to_io());
    }
    for (number, (log, flush)) in logs.iter().zip(flushes).enumerate() {
        log.finish_checkpoint(flush, result);
        if number % LOGS_PER_TURN == LOGS_PER_TURN - 1 {
            reactor::yield_turn().await;
        }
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
