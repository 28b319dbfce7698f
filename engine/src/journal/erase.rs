//! Erasure: overwrites frames with zeros after their records were deleted.
//!
//! A log that deletes records, or leaves the journal, asks for the erasure of all frames up to its last batch. A busy ring
//! overwrites them by itself within seconds. So the erasure first waits for two checkpoint intervals, and writes only to the
//! short rests behind the last frames of files. Then it takes these steps for the frames that are left:
//!
//! 1. The writer leaves them: it continues in another file, or at the first block of an idle one.
//! 2. A checkpoint syncs the segments that have their records.
//! 3. A frame, if necessary an empty one, takes the new `replay_from` to the disk.
//! 4. Zeros replace the frames, in small writes, one at a time.
//!
//! Timeline of the loss without step 3: zeros replace the reset of a truncated log, and power fails. The start still replays
//! the earlier frames, and brings the truncated records back.
//!
//! Each byte is erased at most once for each time that it was written, and nothing is written without a request.

use std::rc::Rc;
use std::time::Duration;

use reactor::disk::PIECE_BYTES;
use reactor::{AlignedBuf, Instant};

use super::growth;
use super::ring_file::RingFile;
use super::shared::{Shared, State};
use crate::log::fault::is_shortage;
use crate::planted::{self, Bug};

/// All frames up to a sequence must leave the disk.
#[derive(Copy, Clone, Debug)]
pub(super) struct Request {
    pub(super) sequence: u64,
    /// Time of the oldest deletion that waits.
    pub(super) since: Instant,
}

/// Checkpoint intervals in which the ring may overwrite the frames by itself.
const INTERVALS_WAITED: u32 = 2;
/// A busy ring keeps a file full for only a part of a round, and a look must fall into that time.
const LOOKS_PER_INTERVAL: u32 = 20;
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// Old bytes behind the last frame of a file that later rounds may never reach: the largest frame did not fit there.
const REST_BYTES_MAX: u64 = 2 << 20;

/// The next step of an erasure.
enum Step {
    Zeros {
        position: u64,
        bytes: u64,
    },
    /// Write a frame for the sake of its `replay_from`.
    Announce,
    Wait,
    Done,
}

/// Runs until the journal is closed or fails.
pub(super) async fn run(shared: Rc<Shared>) {
    while !has_ended(&shared) {
        let request = shared.state.borrow_mut().erasure.take();
        match request {
            Some(request) => erase(&shared, request).await,
            None => shared.erase.notified().await,
        }
    }
}

fn has_ended(shared: &Shared) -> bool {
    let state = shared.state.borrow();
    state.is_closing || state.fault().is_some()
}

async fn erase(shared: &Rc<Shared>, Request { sequence, since }: Request) {
    let interval = shared.config.checkpoint_every;
    let pause = (interval / LOOKS_PER_INTERVAL).max(PAUSE_MIN);
    while !has_ended(shared) {
        let is_due = reactor::now().saturating_since(since) >= interval.saturating_mul(INTERVALS_WAITED);
        let step = match shared.is_durable(sequence) {
            false => Step::Wait,
            true if is_due => leave_frames(shared, sequence)
                .unwrap_or_else(|| step_when_due(&mut shared.state.borrow_mut(), sequence)),
            true => step_before_due(&mut shared.state.borrow_mut(), sequence),
        };
        let has_advanced = match step {
            Step::Zeros { position, bytes } => write_zeros(shared, position, bytes).await,
            Step::Announce => shared.durable(shared.push_nothing()).await.is_ok(),
            Step::Wait => false,
            Step::Done => return,
        };
        if !has_advanced {
            let _ended_or_not = reactor::timeout(pause, shared.erase.notified()).await;
        }
    }
}

/// Makes the writer leave the frames up to `sequence`, or prepares that. Returns the step that must come first.
fn leave_frames(shared: &Rc<Shared>, sequence: u64) -> Option<Step> {
    let mut state = shared.state.borrow_mut();
    if !state.files.current().has_frames_up_to(sequence) {
        return None;
    }
    if state.may_rewind() {
        // A torn write to the first block must not look like the loss of a frame that a start needs.
        if state.last_filled >= skipped_below(&state) {
            return Some(Step::Announce);
        }
        state.rewind();
    } else if state.files.switch() {
        shared.checkpoint.notify_one();
    } else {
        drop(state);
        growth::make_file_if_wanted(shared);
    }
    shared.work.notify_one();
    None
}

/// A start after a power cut skips all frames below this sequence.
fn skipped_below(state: &State) -> u64 {
    match planted::is(Bug::ErasedBeforeReplayFrom) {
        true => state.replay_from,
        false => state.durable_replay_from,
    }
}

fn step_before_due(state: &mut State, sequence: u64) -> Step {
    let replay_from = skipped_below(state);
    let has_rest = |file: &&mut RingFile| {
        let old = file.old_up_to(sequence);
        old.is_some_and(|old| old.last_sequence < replay_from) && file.old_bytes() <= REST_BYTES_MAX
    };
    if let Some(file) = state.files.others().find(has_rest) {
        return zeros_for(file);
    }
    wait_unless_done(state, sequence)
}

fn step_when_due(state: &mut State, sequence: u64) -> Step {
    let replay_from = skipped_below(state);
    let is_skipped = |file: &&mut RingFile| {
        let old = file.old_up_to(sequence);
        old.is_some_and(|old| old.last_sequence < replay_from)
    };
    if let Some(file) = state.files.all().find(is_skipped) {
        return zeros_for(file);
    }
    // Old frames are below the `replay_from` in memory, so one frame is enough for all of them.
    if state.files.all().any(|file| file.old_up_to(sequence).is_some()) {
        return Step::Announce;
    }
    wait_unless_done(state, sequence)
}

fn zeros_for(file: &mut RingFile) -> Step {
    let (position, bytes) = file.begin_erasing(PIECE_BYTES);
    Step::Zeros { position, bytes }
}

fn wait_unless_done(state: &mut State, sequence: u64) -> Step {
    let has_any = |file: &mut RingFile| file.has_frames_up_to(sequence) || file.old_up_to(sequence).is_some();
    match state.files.all().any(has_any) {
        true => Step::Wait,
        false => Step::Done,
    }
}

/// Writes to the file that has begun erasing. Returns whether the zeros are on stable storage.
async fn write_zeros(shared: &Shared, position: u64, bytes: u64) -> bool {
    let Some(file) = shared
        .state
        .borrow_mut()
        .files
        .erasing()
        .map(|ring| ring.file.clone())
    else {
        return false;
    };
    let mut zeros = AlignedBuf::with_capacity(bytes as usize);
    zeros.extend_with_zeros(bytes as usize);
    let _turn = shared.file_system.device().turn(bytes).await;
    let (_zeros, result) = file.write_synced(zeros, position).await;
    if let Some(ring) = shared.state.borrow_mut().files.erasing() {
        match result {
            Ok(()) => ring.note_erased(),
            Err(_) => ring.cancel_erasing(),
        }
    }
    shared.work.notify_one(); // the next frame may have waited for these blocks
    match result {
        Ok(()) => true,
        // A file system that copies on write needs space for any block.
        Err(error) if is_shortage(&error) => false,
        Err(error) => {
            shared.fail("erase journal", error);
            false
        }
    }
}
