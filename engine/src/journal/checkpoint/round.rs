//! The ring's task: begins checkpoints, syncs the logs that the shards hand in, and frees the journal's files.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use reactor::Task;

use super::pace::{LOGS_PER_PORTION, Pace};
use super::rounds::{HandedIn, Round, Step};
use crate::journal::error::JournalError;
use crate::journal::ring::Ring;
use crate::planted::{self, Bug};
use crate::segment::{Flush, FlushError, sync};
use crate::thresholds;

const LOGS_PER_PORTION_SIMULATED: u64 = 2;
/// The pause after a checkpoint that has left the ring full, for example because a log was running its own sync.
const AGAIN_WHILE_FULL: Duration = Duration::from_millis(200);
/// How long a checkpoint waits for the journal's disk to note its progress. If that disk hangs, the next checkpoints must still bring
/// the acknowledged records to the segments. A guess.
const PROGRESS_WAIT_MAX: Duration = Duration::from_secs(1);

/// Runs until the journal is closed or fails.
pub(in crate::journal) async fn run(ring: Arc<Ring>) {
    let (mut noted_count, mut noting) = (0, None);
    loop {
        if !ring.frames().is_checkpoint_due(&ring.config) && !ring.has_ended() {
            let pause = match ring.frames().is_full {
                true => AGAIN_WHILE_FULL.min(ring.config.checkpoint_every),
                false => ring.config.checkpoint_every,
            };
            let _asked = reactor::timeout(pause, ring.rounds.requested.wait()).await;
        }
        // This checkpoint serves all requests so far.
        ring.rounds.requested.clear();
        if ring.has_ended() {
            return ring.rounds.end(true);
        }
        once(&ring).await;
        let write_count = ring.frames().write_count;
        if ring.external.is_some()
            && noted_count != write_count
            && noting.as_ref().is_none_or(Task::is_finished)
        {
            noted_count = write_count;
            let task = noting.insert(reactor::spawn(note_progress(ring.clone())));
            match planted::is(Bug::CheckpointWaitsForJournalDisk) {
                true => task.await,
                false => drop(reactor::timeout(PROGRESS_WAIT_MAX, task).await),
            }
        }
        ring.rounds.end(false);
    }
}

async fn once(ring: &Ring) {
    let began = reactor::now();
    let bytes = ring.frames().begin_checkpoint(began, &ring.config);
    let round = ring.rounds.begin(began, bytes);
    loop {
        match ring.rounds.next_step(reactor::now()) {
            Step::Sync(parts) => sync_parts(ring, round, parts).await,
            Step::Wait(Duration::MAX) => ring.rounds.progressed.wait().await,
            Step::Wait(left) => drop(reactor::timeout(left, ring.rounds.progressed.wait()).await),
            Step::Release { oldest, has_logs } => return release(ring, oldest, has_logs),
        }
    }
}

async fn sync_parts(ring: &Ring, round: Round, mut parts: Vec<HandedIn>) {
    let counts: Vec<usize> = parts.iter().map(|part| part.flushes.len()).collect();
    let mut flushes: Vec<Flush> = parts.iter_mut().flat_map(|part| part.flushes.drain(..)).collect();
    let pace = Pace {
        ring,
        round,
        log_count: flushes.len(),
        shard_count: 1,
    };
    let result = sync_together(&pace, &mut flushes).await.map_err(Arc::new);
    if let Err(error) = &result {
        // The file does not matter: the whole directory has failed.
        ring.fail_with_directory(error.operation, error.to_io());
    }
    for (part, count) in parts.into_iter().zip(counts) {
        let own = flushes.drain(..count).collect();
        let _shard_may_have_ended = part.answer.send((own, result.clone()));
    }
}

/// Syncs the last logs of a checkpoint. An error means that the disk failed, and affects all of them. `flushes` keeps its order.
async fn sync_together(pace: &Pace<'_>, flushes: &mut Vec<Flush>) -> Result<(), FlushError> {
    if planted::is(Bug::CheckpointWithoutSync) {
        return Ok(());
    }
    let file_system = pace.ring.file_system.clone();
    let are_many = sync::are_many(flushes, &file_system);
    let step = if are_many {
        sync::write_back
    } else {
        sync::sync_each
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
    let sync = move |flushes: &mut [Flush]| sync::sync_file_system(flushes, &file_system);
    on_helper(pace.due_count(0) > 0, flushes, sync).await
}

/// Only a step that is urgent competes with the shards for their cores.
pub(super) async fn on_helper<T: Send + 'static>(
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

/// Raises `replay_from` to the oldest entry that a segment may lack.
fn release(ring: &Ring, oldest: u64, has_logs: bool) {
    if ring.fault().is_some() {
        return;
    }
    if has_logs {
        ring.config.checkpoints_done.fetch_add(1, Ordering::Relaxed);
    }
    let mut frames = ring.frames();
    // A rewind may have passed the `oldest` of a shard without entries.
    let replay_from = oldest.clamp(frames.replay_from, frames.sequence_to_come());
    frames.replay_from = replay_from;
    let has_room = frames.files.release(replay_from) || frames.is_stuck();
    frames.is_full &= !has_room;
    frames.end_checkpoint();
    ring.publish(frames);
}

/// Lets the next start recognise an earlier copy of a journal that has its own disk.
async fn note_progress(ring: Arc<Ring>) {
    if ring.has_ended() {
        return;
    }
    let (own, operation) = (ring.clone(), "note the journal's progress");
    // Not on the few threads that sync the segments: the journals of all log directories may hang at once.
    let noted =
        reactor::background_disk(move || own.external.iter().try_for_each(|external| external.advance()));
    // After any other error, the earlier note still holds.
    let Some(error) = noted.await.err().filter(JournalError::is_of_disk) else {
        return;
    };
    match &error {
        JournalError::Io { path, .. } if path.starts_with(&ring.layout.dir) => {
            ring.fail(operation, error.to_io());
        }
        _ => ring.fail_with_directory(operation, error.to_io()),
    }
}
