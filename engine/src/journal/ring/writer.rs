//! Writes groups, as many at a time as suit the disk. A write returns when it is on stable storage.

use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use super::frames::{Next, Write};
use super::group::Group;
use super::{Ring, growth};
use crate::planted::{self, Bug};
use crate::segment::is_shortage;

const WRITE_AGAIN_AFTER: Duration = Duration::from_millis(50);

/// One task for each write that may be in flight. Runs until the journal is closed or fails.
pub(super) async fn run(ring: Arc<Ring>, index: usize) {
    let waker = poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
    let mut ready = Vec::new();
    loop {
        match next_step(&ring, index, &waker) {
            Next::Write(write) => {
                let (sequence, bytes, opened) = (write.sequence, write.bytes, write.opened);
                match write_frame(&ring, write).await {
                    Err(error) if !planted::is(Bug::JournalErrorIgnored) => {
                        ring.fail("write journal", error);
                    }
                    Ok(()) | Err(_) => {
                        written(&ring, sequence, &mut ready);
                        ring.load.0.note_frame(bytes as u64, opened);
                    }
                }
            }
            Next::Rewind(write) => match write_frame(&ring, write).await {
                Ok(()) => ring.frames().rewound(),
                Err(error) => ring.fail("write journal", error),
            },
            Next::Full => {
                ring.rounds.request();
                woken().await;
            }
            // An append may make the group large enough for a write at once.
            Next::Pause(pause) => drop(reactor::timeout(pause, woken()).await),
            Next::Wait => woken().await,
            Next::End => return ring.wake_tasks(), // the other writers end, too
        }
    }
}

fn next_step(ring: &Arc<Ring>, index: usize, waker: &Waker) -> Next {
    let mut frames = ring.frames();
    // Under the lock, so that a failure finds this writer's waker.
    if ring.fault().is_some() {
        return Next::End;
    }
    let next = frames.next_write(index, waker, &ring.config);
    if matches!(next, Next::Write(_) | Next::Full) {
        growth::make_file_if_wanted(ring, &mut frames);
    }
    if matches!(next, Next::Write(_)) {
        let is_checkpoint_due = frames.is_checkpoint_due(&ring.config);
        ring.publish(frames); // another writer may take the next group
        if is_checkpoint_due {
            ring.rounds.request();
        }
    }
    next
}

/// Resolves when the task is woken for any reason.
async fn woken() {
    let mut has_waited = false;
    poll_fn(|_| match std::mem::replace(&mut has_waited, true) {
        true => Poll::Ready(()),
        false => Poll::Pending,
    })
    .await
}

/// A write may fail for lack of memory or disk space; file systems that copy on write need space for any block. Such a write is
/// retried: it left nothing valid, and its records were not acknowledged.
async fn write_frame(ring: &Ring, write: Write) -> io::Result<()> {
    // Buffers of one size are reused by the pool.
    let mut group = Group::new(write.bytes.max(ring.config.group_bytes_max), 0);
    for parcel in write.parcels {
        parcel.copy_to(&mut group);
    }
    let journal_id = ring.layout.journal_id;
    let mut buffer = group.seal(journal_id, write.sequence, write.replay_from, write.durable);
    loop {
        let (back, result) = write.file.write_synced(buffer, write.position).await;
        if !result.as_ref().is_err_and(is_shortage) || ring.has_ended() {
            return result;
        }
        buffer = back;
        reactor::sleep(WRITE_AGAIN_AFTER).await;
    }
}

/// Wakes the shards whose entries are durable now. The caller looks for the next group itself.
fn written(ring: &Ring, sequence: u64, ready: &mut Vec<Waker>) {
    let mut frames = ring.frames();
    frames.written(sequence, ready);
    ring.load.0.set_journal_bytes(frames.backlog_bytes);
    ring.set_durable(match planted::is(Bug::JournalAcknowledgedOutOfOrder) {
        true => sequence,
        false => frames.durable,
    });
    drop(frames);
    ready.drain(..).for_each(Waker::wake);
}
