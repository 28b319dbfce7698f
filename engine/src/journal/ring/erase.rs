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

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use reactor::disk::PIECE_BYTES;
use reactor::{AlignedBuf, Instant};

use super::frames::Frames;
use super::{Ring, growth};
use crate::journal::files::ring_file::RingFile;
use crate::planted::{self, Bug};
use crate::segment::is_shortage;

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
pub(super) async fn run(ring: Arc<Ring>) {
    while !ring.has_ended() {
        let request = ring.frames().erasure.take();
        match request {
            Some(request) => erase(&ring, request).await,
            None => ring.erase.wait().await,
        }
    }
}

async fn erase(ring: &Arc<Ring>, Request { sequence, since }: Request) {
    let interval = ring.config.checkpoint_every;
    let pause = (interval / LOOKS_PER_INTERVAL).max(PAUSE_MIN);
    while !ring.has_ended() {
        let is_due = reactor::now().saturating_since(since) >= interval.saturating_mul(INTERVALS_WAITED);
        let step = match ring.durable() >= sequence {
            false => Step::Wait,
            true if is_due => {
                leave_frames(ring, sequence).unwrap_or_else(|| step_when_due(&mut ring.frames(), sequence))
            }
            true => step_before_due(&mut ring.frames(), sequence),
        };
        let has_advanced = match step {
            Step::Zeros { position, bytes } => write_zeros(ring, position, bytes).await,
            Step::Announce => announce(ring).await,
            Step::Wait => false,
            Step::Done => return,
        };
        if !has_advanced {
            let _ended_or_not = reactor::timeout(pause, ring.erase.wait()).await;
        }
    }
}

/// Writes another frame. Returns whether it is durable.
async fn announce(ring: &Ring) -> bool {
    let mut awaited = None;
    poll_fn(|cx| {
        let sequence = match awaited {
            Some(sequence) => sequence,
            None => {
                let mut frames = ring.frames();
                // The writers may have ended.
                if frames.is_closing {
                    return Poll::Ready(false);
                }
                let sequence = *awaited.insert(frames.push_nothing(&ring.config));
                frames.await_newest(cx.waker());
                ring.publish(frames);
                sequence
            }
        };
        match ring.durable() >= sequence || ring.fault().is_some() {
            true => Poll::Ready(ring.fault().is_none()),
            false => Poll::Pending,
        }
    })
    .await
}

/// Makes the writer leave the frames up to `sequence`, or prepares that. Returns the step that must come first.
fn leave_frames(ring: &Arc<Ring>, sequence: u64) -> Option<Step> {
    let mut frames = ring.frames();
    if frames.is_closing || !frames.files.current().has_frames_up_to(sequence) {
        return None;
    }
    if frames.may_rewind() {
        // A torn write to the first block must not look like the loss of a frame that a start needs.
        if frames.last_filled >= skipped_below(&frames) {
            return Some(Step::Announce);
        }
        frames.rewind();
    } else if frames.files.switch() {
        ring.rounds.request();
    } else {
        growth::make_file_if_wanted(ring, &mut frames);
    }
    ring.publish_room(frames);
    None
}

/// A start after a power cut skips all frames below this sequence.
fn skipped_below(frames: &Frames) -> u64 {
    match planted::is(Bug::ErasedBeforeReplayFrom) {
        true => frames.replay_from,
        false => frames.durable_replay_from,
    }
}

fn step_before_due(frames: &mut Frames, sequence: u64) -> Step {
    let replay_from = skipped_below(frames);
    let has_rest = |file: &&mut RingFile| {
        let old = file.old_up_to(sequence);
        old.is_some_and(|old| old.last_sequence < replay_from) && file.old_bytes() <= REST_BYTES_MAX
    };
    if let Some(file) = frames.files.others().find(has_rest) {
        return zeros_for(file);
    }
    wait_unless_done(frames, sequence)
}

fn step_when_due(frames: &mut Frames, sequence: u64) -> Step {
    let replay_from = skipped_below(frames);
    let is_skipped = |file: &&mut RingFile| {
        let old = file.old_up_to(sequence);
        old.is_some_and(|old| old.last_sequence < replay_from)
    };
    if let Some(file) = frames.files.all().find(is_skipped) {
        return zeros_for(file);
    }
    // Old frames are below the `replay_from` in memory, so one frame is enough for all of them.
    if frames.files.all().any(|file| file.old_up_to(sequence).is_some()) {
        return Step::Announce;
    }
    wait_unless_done(frames, sequence)
}

fn zeros_for(file: &mut RingFile) -> Step {
    let (position, bytes) = file.begin_erasing(PIECE_BYTES);
    Step::Zeros { position, bytes }
}

fn wait_unless_done(frames: &mut Frames, sequence: u64) -> Step {
    let has_any = |file: &mut RingFile| file.has_frames_up_to(sequence) || file.old_up_to(sequence).is_some();
    match frames.files.all().any(has_any) {
        true => Step::Wait,
        false => Step::Done,
    }
}

/// Writes to the file that has begun erasing. Returns whether the zeros are on stable storage.
async fn write_zeros(ring: &Ring, position: u64, bytes: u64) -> bool {
    let Some(file) = ring.frames().files.erasing().map(|erased| erased.file.clone()) else {
        return false;
    };
    let mut zeros = AlignedBuf::with_capacity(bytes as usize);
    zeros.extend_with_zeros(bytes as usize);
    let _turn = ring.device.turn(bytes).await;
    let (_zeros, result) = file.write_synced(zeros, position).await;
    let mut frames = ring.frames();
    if let Some(erased) = frames.files.erasing() {
        match result {
            Ok(()) => erased.note_erased(),
            Err(_) => erased.cancel_erasing(),
        }
    }
    ring.publish_room(frames); // the next frame may have waited for these blocks
    match result {
        Ok(()) => true,
        // A file system that copies on write needs space for any block.
        Err(error) if is_shortage(&error) => false,
        Err(error) => {
            ring.fail("erase journal", error);
            false
        }
    }
}
