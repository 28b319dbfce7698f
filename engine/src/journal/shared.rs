//! State of a journal, behind one `RefCell`: groups to write, writes in flight, and logs that wait for a checkpoint.
//!
//! Invariants:
//! - `durable` < sequences in flight < sequences of the waiting groups; all consecutive;
//! - a sequence is durable only if it and all lower ones are on stable storage. A power cut may keep a later write and
//!   lose an earlier one. A record must not be acknowledged while an earlier one can be lost;
//! - `replay_from` <= the sequence of the oldest entry that a segment may lack.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Poll, Waker};
use std::time::Duration;

use reactor::disk::FileSystem;
use reactor::sync::Notify;
use reactor::{AlignedBuf, DirectFile, Instant, now};
use uuid::Uuid;

use super::config::JournalConfig;
use super::erase;
use super::error::JournalFault;
use super::files::Files;
use super::format::{BLOCK_BYTES, EntryHeader, EntryKind, FRAME_HEADER_BYTES, frame_bytes};
use super::group::Group;
use crate::log::handle::Inner as LogInner;
use crate::log::segment_syncs::SegmentSyncs;
use crate::planted::{self, Bug};

pub(crate) struct Shared {
    pub(super) config: JournalConfig,
    pub(super) journal_id: Uuid,
    /// The file system of the log directory. Open from the start: the kernel reports a failed write-back only to
    /// descriptors that were open at that time.
    pub(super) file_system: FileSystem,
    pub(super) state: RefCell<State>,
    /// There is a group to write, or room for one.
    pub(super) work: Notify,
    /// A checkpoint is requested.
    pub(super) checkpoint: Notify,
    /// A checkpoint has ended, successfully or not.
    pub(super) checkpointed: Notify,
    /// Each caller that waits for a checkpoint has a clone.
    pub(super) checkpoint_waiters: Rc<()>,
    /// A log has bytes that its file lacks.
    pub(super) unwritten: Notify,
    /// The tail caches hold half of the unwritten bytes that they may hold.
    pub(super) pressure: Notify,
    /// An erasure is requested.
    pub(super) erase: Notify,
    pub(super) segment_syncs: SegmentSyncs,
}

pub(super) struct State {
    pub(super) files: Files,
    /// Groups to write, oldest first. The last one still takes entries. Bounded by the requests in flight.
    groups: VecDeque<Group>,
    in_flight: VecDeque<InFlight>,
    /// The emptied list of the last durable group, for the next one.
    spare_wakers: Vec<Waker>,
    /// When the last write started.
    last_write: Instant,
    /// When the first entry of the oldest waiting group was added.
    first_append: Instant,
    /// Counts down with each write from the last append that came while another one was waiting.
    writes_in_company: u8,
    /// Sequence of the first group in `groups`.
    next_sequence: u64,
    durable: u64,
    pub(super) replay_from: u64,
    /// The `replay_from` of the last durable frame. A start skips all frames below it.
    pub(super) durable_replay_from: u64,
    /// Sequence of the last frame with entries whose write has begun.
    pub(super) last_filled: u64,
    /// No later write begins before this sequence is durable.
    written_alone: u64,
    /// The write of a [`Next::Rewind`] is in flight.
    is_rewinding: bool,
    /// The erasure that follows the running one.
    pub(super) erasure: Option<erase::Request>,
    fault: Option<JournalFault>,
    /// Logs with entries that their synced segments may lack.
    pub(super) dirty: Vec<Weak<LogInner>>,
    /// Logs with bytes that their files lack, in the order in which they began to wait.
    pub(super) unsettled: VecDeque<Weak<LogInner>>,
    pub(super) unwritten_bytes: u64,
    /// Bytes of appends that are not durable yet.
    pub(super) backlog_bytes: u64,
    pub(super) bytes_since_checkpoint: u64,
    /// Bytes that have got receipts since the last checkpoint.
    pub(super) receipted_bytes: u64,
    /// Bytes that bypassed the journal since they last raised `checkpoints_done`.
    pub(super) direct_bytes: u64,
    pub(super) next_roll: Instant,
    pub(super) checkpoints: u64,
    pub(super) is_checkpointing: bool,
    /// The ring would fill up before the checkpoint ends. One frame at a time leaves it more of the disk.
    pub(super) is_checkpoint_late: bool,
    pub(super) is_closing: bool,
    pub(super) metrics: JournalMetrics,
}

/// Counts for `/metrics`.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalMetrics {
    pub writes: u64,
    pub entries: u64,
    /// Bytes written, padding included.
    pub bytes: u64,
    /// Bytes of batches in reused segments, for which the journal has written only receipts.
    pub receipted_bytes: u64,
    pub checkpoints: u64,
    pub unwritten_bytes: u64,
}

impl State {
    pub(super) fn fault(&self) -> Option<&JournalFault> {
        self.fault.as_ref()
    }

    /// Whether no frame waits or is being written, and synced segments have all entries. Frames without entries need no checkpoint.
    pub(super) fn may_rewind(&self) -> bool {
        self.groups.is_empty() && self.in_flight.is_empty() && self.last_filled < self.replay_from
    }

    /// Continues at the first block of the current file, with a frame of one block that is written alone.
    ///
    /// Timeline of the loss with a larger frame: power fails during its write, and only its later blocks reach the disk. They replace
    /// the reset of a truncated log, and the frame with the newest `replay_from`. The start replays the first frames of the file.
    pub(super) fn rewind(&mut self) {
        assert!(self.may_rewind());
        self.replay_from = self.next_sequence;
        self.files.release(self.replay_from);
        self.files.rewind();
        if !planted::is(Bug::RewoundWithLargeFrame) {
            self.written_alone = self.next_sequence;
            self.open_group(Group::new(0, 0));
        }
    }

    /// Whether the writer can go on only by rewinding the only file, and may do so now.
    pub(super) fn is_stuck(&self) -> bool {
        self.in_flight.is_empty() && self.files.is_stuck(self.replay_from)
    }

    /// Like [`State::rewind`], while groups wait. They have their sequences already, so the frame of one block repeats the last
    /// durable sequence. A start then skips all older frames.
    ///
    /// An erasure cannot rewind like this. It needs a durable `replay_from` above all old frames, and this frame's equals the last one.
    /// Also, this write is not in `in_flight`: only the waiting groups keep the journal from closing during it.
    fn rewind_stuck(&mut self, journal_id: Uuid) -> Option<Write> {
        self.files.rewind();
        if planted::is(Bug::OnlyFileRewoundWithLargeFrame) {
            return None;
        }
        let sequence = self.durable;
        let (file, position) = self.files.place(BLOCK_BYTES as u64, sequence)?;
        let (buf, _) = Group::new(0, 0).seal(journal_id, sequence, sequence, sequence - 1);
        self.metrics.writes += 1;
        self.metrics.bytes += BLOCK_BYTES as u64;
        Some(Write {
            sequence,
            buf,
            file,
            position,
        })
    }

    fn open_group(&mut self, mut group: Group) {
        std::mem::swap(&mut group.wakers, &mut self.spare_wakers);
        if self.groups.is_empty() {
            self.first_append = now();
        }
        self.backlog_bytes += group.len() as u64;
        self.groups.push_back(group);
    }
}

struct InFlight {
    began: Instant,
    is_done: bool,
    replay_from: u64,
    bytes: u64,
    wakers: Vec<Waker>,
}

/// A group that is ready to be written.
pub(super) struct Write {
    pub(super) sequence: u64,
    pub(super) buf: AlignedBuf,
    pub(super) file: DirectFile,
    pub(super) position: u64,
}

/// The next step of the writer.
pub(super) enum Next {
    Write(Write),
    /// The first frame of a rewound file. No other write may begin before this one has ended.
    Rewind(Write),
    /// There is nothing to write, or enough writes are in flight.
    Wait,
    /// The next write may start after this time.
    Pause(Duration),
    /// All files are full.
    Full,
    End,
}

/// A concurrent write costs another flush, which pays off only from this size. A smaller group waits for the first
/// write. A guess to be measured.
const CONCURRENT_BYTES_MIN: usize = 32 << 10;

/// After two appends at the same time, others are expected during this number of writes. A guess. A single producer that
/// waits for each acknowledgement is alone: a pause would only delay it.
const WRITES_IN_COMPANY: u8 = 8;
/// Appends within this time are probably the partitions of one request, and no company. A guess.
const SAME_REQUEST: Duration = Duration::from_micros(100);

impl Shared {
    pub(super) fn new(mut config: JournalConfig, files: Files, file_system: FileSystem) -> Shared {
        // a group that does not fit into a file would never be written
        let frame_bytes_max = usize::try_from(files.frame_bytes_max()).unwrap_or(usize::MAX);
        config.group_bytes_max = config.group_bytes_max.min(frame_bytes_max);
        Shared {
            journal_id: files.layout.journal_id,
            file_system,
            config,
            state: RefCell::new(State {
                files,
                groups: VecDeque::new(),
                in_flight: VecDeque::new(),
                spare_wakers: Vec::new(),
                last_write: Instant::default(),
                first_append: Instant::default(),
                writes_in_company: 0,
                next_sequence: 1,
                durable: 0,
                replay_from: 1,
                durable_replay_from: 1,
                last_filled: 0,
                written_alone: 0,
                is_rewinding: false,
                erasure: None,
                fault: None,
                dirty: Vec::new(),
                unsettled: VecDeque::new(),
                unwritten_bytes: 0,
                backlog_bytes: 0,
                bytes_since_checkpoint: 0,
                receipted_bytes: 0,
                direct_bytes: 0,
                next_roll: Instant::default(),
                checkpoints: 0,
                is_checkpointing: false,
                is_checkpoint_late: false,
                is_closing: false,
                metrics: JournalMetrics::default(),
            }),
            work: Notify::new(),
            checkpoint: Notify::new(),
            checkpointed: Notify::new(),
            checkpoint_waiters: Rc::default(),
            unwritten: Notify::new(),
            pressure: Notify::new(),
            erase: Notify::new(),
            segment_syncs: SegmentSyncs::new(),
        }
    }

    /// Adds an entry to the group that is being filled. Returns the group's sequence.
    pub(super) fn push(&self, header: &EntryHeader, body: &[u8]) -> u64 {
        let mut state = self.state.borrow_mut();
        let state = &mut *state;
        let is_waiting = || now().saturating_since(state.first_append) > SAME_REQUEST;
        if !state.in_flight.is_empty() || !state.groups.is_empty() && is_waiting() {
            state.writes_in_company = WRITES_IN_COMPANY;
        }
        if !state
            .groups
            .back()
            .is_some_and(|group| group.has_room(body.len()))
        {
            state.open_group(Group::new(self.config.group_bytes_max, body.len()));
        }
        if let Some(group) = state.groups.back_mut() {
            let before = group.len();
            group.push(header, body);
            state.backlog_bytes += (group.len() - before) as u64;
        }
        state.metrics.entries += u64::from(header.kind != EntryKind::Receipt);
        if state.groups.len() == 1 && state.in_flight.len() < self.config.writes_in_flight_max {
            self.work.notify_one();
        }
        state.next_sequence + state.groups.len() as u64 - 1
    }

    /// Makes sure that another frame is written, even without entries. Returns its sequence.
    pub(super) fn push_nothing(&self) -> u64 {
        let mut state = self.state.borrow_mut();
        if state.groups.is_empty() {
            state.open_group(Group::new(self.config.group_bytes_max, 0));
            self.work.notify_one();
        }
        state.next_sequence
    }

    pub(super) fn next_write(&self) -> Next {
        let mut state = self.state.borrow_mut();
        let state = &mut *state;
        if state.fault.is_some() {
            return Next::End;
        }
        let Some(group) = state.groups.front() else {
            return if state.is_closing { Next::End } else { Next::Wait };
        };
        let is_alone = state.in_flight.is_empty();
        let is_worth = state.groups.len() > 1 || group.len() >= CONCURRENT_BYTES_MIN;
        let may_overlap = state.in_flight.len() < self.config.writes_in_flight_max
            && state.durable >= state.written_alone
            && !state.is_checkpoint_late;
        if state.is_rewinding || !(is_alone || is_worth && may_overlap) {
            return Next::Wait;
        }
        let interval = Duration::from_micros(self.config.write_interval_us.load(Ordering::Relaxed));
        let now = now();
        let waited = now.saturating_since(state.last_write);
        if waited < interval && !is_worth && state.writes_in_company > 0 && !state.is_closing {
            return Next::Pause(interval - waited);
        }
        let bytes = frame_bytes((group.len() - FRAME_HEADER_BYTES) as u64);
        let sequence = state.next_sequence;
        if state.is_stuck()
            && let Some(write) = state.rewind_stuck(self.journal_id)
        {
            state.is_rewinding = true;
            return Next::Rewind(write);
        }
        let Some((file, position)) = state.files.place(bytes, sequence) else {
            return Next::Full;
        };
        let Some(group) = state.groups.pop_front() else {
            return Next::Wait;
        };
        state.last_write = now;
        state.writes_in_company = state.writes_in_company.saturating_sub(1);
        state.next_sequence += 1;
        if !group.is_empty() {
            state.last_filled = sequence;
        }
        let group_bytes = group.len() as u64;
        let (buf, wakers) = group.seal(self.journal_id, sequence, state.replay_from, state.durable);
        state.in_flight.push_back(InFlight {
            began: now,
            is_done: false,
            replay_from: state.replay_from,
            bytes: group_bytes,
            wakers,
        });
        state.bytes_since_checkpoint += bytes;
        state.metrics.writes += 1;
        state.metrics.bytes += bytes;
        if state.bytes_since_checkpoint >= self.config.checkpoint_bytes {
            self.checkpoint.notify_one();
        }
        if !state.groups.is_empty() {
            self.work.notify_one(); // another task may write the next group
        }
        Next::Write(Write {
            sequence,
            buf,
            file,
            position,
        })
    }

    /// Handles the end of the write of a [`Next::Rewind`].
    pub(super) fn rewound(&self, result: io::Result<()>) {
        self.state.borrow_mut().is_rewinding = false;
        if let Err(error) = result {
            self.fail("write journal", error);
        }
    }

    /// Handles the end of a write. Wakes the tasks whose records are now durable.
    pub(super) fn written(&self, sequence: u64, result: io::Result<()>) {
        if let Err(error) = result
            && !planted::is(Bug::JournalErrorIgnored)
        {
            self.fail("write journal", error);
            return;
        }
        let mut ready = Vec::new();
        {
            let mut state = self.state.borrow_mut();
            let state = &mut *state;
            let first = state.durable + 1;
            let at = usize::try_from(sequence - first).unwrap_or(usize::MAX);
            if let Some(write) = state.in_flight.get_mut(at) {
                write.is_done = true;
                let took = || now().saturating_since(write.began);
                self.segment_syncs.speed.borrow_mut().note_frame(took);
                if planted::is(Bug::JournalAcknowledgedOutOfOrder) {
                    ready.append(&mut write.wakers);
                }
            }
            while state.in_flight.front().is_some_and(|write| write.is_done) {
                state.durable += 1;
                if let Some(write) = state.in_flight.pop_front() {
                    state.backlog_bytes = state.backlog_bytes.saturating_sub(write.bytes);
                    state.durable_replay_from = write.replay_from;
                    match ready.is_empty() {
                        true => ready = write.wakers,
                        false => ready.extend(write.wakers),
                    }
                }
            }
            if !state.groups.is_empty() || state.is_closing {
                self.work.notify_one();
            }
        }
        ready.drain(..).for_each(Waker::wake);
        self.state.borrow_mut().spare_wakers = ready;
    }

    /// Marks the journal as failed. The kernel reports a failed write only once, so no later success can be trusted.
    pub(crate) fn fail(&self, operation: &'static str, error: io::Error) {
        let wakers = {
            let mut state = self.state.borrow_mut();
            if state.fault.is_none() {
                tracing::error!(journal = %state.files.layout.dir.display(), operation, %error,
                    "journal given up: the logs of its directory go offline");
                state.fault = Some(JournalFault {
                    operation,
                    source: Arc::new(error),
                });
            }
            let groups = state
                .groups
                .iter_mut()
                .map(|group| std::mem::take(&mut group.wakers));
            let mut wakers: Vec<Vec<Waker>> = groups.collect();
            wakers.extend(
                state
                    .in_flight
                    .iter_mut()
                    .map(|write| std::mem::take(&mut write.wakers)),
            );
            wakers
        };
        self.work.notify_one();
        self.checkpoint.notify_one();
        self.unwritten.notify_one();
        self.pressure.notify_one();
        self.erase.notify_one();
        self.checkpointed.notify_waiters();
        for waker in wakers.into_iter().flatten() {
            waker.wake();
        }
    }

    pub(crate) fn fault(&self) -> Option<JournalFault> {
        self.state.borrow().fault.clone()
    }

    /// Resolves when this write and all earlier ones are on stable storage.
    pub(super) fn durable(
        self: &Rc<Self>,
        sequence: u64,
    ) -> impl Future<Output = Result<(), JournalFault>> + use<> {
        let shared = self.clone();
        poll_fn(move |cx| match shared.poll_durable(sequence, cx.waker()) {
            Some(result) => Poll::Ready(result),
            None => Poll::Pending,
        })
    }

    /// Whether a sequence is durable. If not, returns `None` and wakes `waker` later.
    fn poll_durable(&self, sequence: u64, waker: &Waker) -> Option<Result<(), JournalFault>> {
        let mut state = self.state.borrow_mut();
        let state = &mut *state;
        if state.durable >= sequence {
            return Some(Ok(()));
        }
        if let Some(fault) = &state.fault {
            return Some(Err(fault.clone()));
        }
        let wakers = if sequence < state.next_sequence {
            let at = usize::try_from(sequence - state.durable - 1).unwrap_or(usize::MAX);
            if planted::is(Bug::JournalAcknowledgedOutOfOrder)
                && state.in_flight.get(at).is_some_and(|write| write.is_done)
            {
                return Some(Ok(()));
            }
            state.in_flight.get_mut(at).map(|write| &mut write.wakers)
        } else {
            let at = usize::try_from(sequence - state.next_sequence).unwrap_or(usize::MAX);
            state.groups.get_mut(at).map(|group| &mut group.wakers)
        };
        debug_assert!(wakers.is_some(), "a sequence that is not durable is on its way");
        if let Some(wakers) = wakers
            && !wakers.last().is_some_and(|last| last.will_wake(waker))
        {
            wakers.push(waker.clone());
        }
        None
    }

    pub(super) fn is_durable(&self, sequence: u64) -> bool {
        self.state.borrow().durable >= sequence
    }

    /// Whether all appends are durable, and no zeros are being written.
    pub(super) fn is_idle(&self) -> bool {
        let mut state = self.state.borrow_mut();
        state.groups.is_empty() && state.in_flight.is_empty() && state.files.erasing().is_none()
    }

    /// The lowest sequence that a later entry can get. It may join the group that is being filled.
    pub(super) fn sequence_to_come(&self) -> u64 {
        let state = self.state.borrow();
        state.next_sequence + state.groups.len().saturating_sub(1) as u64
    }
}
