//! The group commit of a ring: groups to write, writes in flight, and the sequence that is durable. [`Ring`](super::Ring) has the lock.
//!
//! Invariants:
//! - `durable` < sequences in flight < sequences of the waiting groups; all consecutive;
//! - a sequence is durable only if it and all lower ones are on stable storage. A power cut may keep a later write and
//!   lose an earlier one. A record must not be acknowledged while an earlier one can be lost;
//! - `replay_from` <= the sequence of the oldest entry that a segment may lack.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Waker;
use std::time::Duration;

use reactor::{DirectFile, Instant, now};

use super::erase;
use super::outbox::{Body, OpenSequence, Outbox, Parcel};
use super::stragglers::Stragglers;
use crate::journal::checkpoint::brake::Brake;
use crate::journal::config::JournalConfig;
use crate::journal::files::Files;
use crate::journal::files::format::{BLOCK_BYTES, EntryHeader, FRAME_HEADER_BYTES, frame_bytes};
use crate::planted::{self, Bug};

/// A concurrent write costs another flush, which pays off only from this size. A smaller group waits for the first
/// write, unless it has [`Stragglers`]. A guess.
const CONCURRENT_BYTES_MIN: usize = 32 << 10;
/// After two appends at the same time, others are expected during this number of writes. A guess. A single producer that
/// waits for each acknowledgement is alone: a pause would only delay it.
const WRITES_IN_COMPANY: u8 = 8;
/// Appends within this time are probably the partitions of one request, and no company. A guess.
const SAME_REQUEST: Duration = Duration::from_micros(100);
/// Bytes that a shard adds to a group without the lock. With more, a concurrent write would begin late, because nobody knows of them.
const ALLOWANCE_BYTES: usize = CONCURRENT_BYTES_MIN / 2;

pub(crate) struct Frames {
    pub(in crate::journal) files: Files,
    /// Groups to write, oldest first. The last one still takes entries. Producers need `admission`, and all other
    /// writers wait for their commits.
    groups: VecDeque<Waiting>,
    open: OpenSequence,
    outboxes: Vec<Arc<Outbox>>,
    in_flight: VecDeque<InFlight>,
    /// The emptied list of the last durable group, for the next one.
    spare_wakers: Vec<Waker>,
    /// One entry for each writer task: its waker while it waits for a group.
    idle_writers: Vec<Option<Waker>>,
    /// A writer was woken, and has not looked for a group yet.
    is_writer_called: bool,
    /// A writer waits for the end of a [`Next::Pause`].
    is_paused: bool,
    stragglers: Stragglers,
    pub(in crate::journal) brake: Brake,
    /// A writer waits for the brake.
    pub(in crate::journal) is_braked: bool,
    /// A writer has found no room, and none has been freed since. Woken in vain, it would request one checkpoint after the other.
    pub(in crate::journal) is_full: bool,
    /// When the last write started.
    last_write: Instant,
    /// Counts down with each write from the last append that came while another one was waiting.
    writes_in_company: u8,
    /// Sequence of the first group in `groups`.
    next_sequence: u64,
    pub(super) durable: u64,
    pub(in crate::journal) replay_from: u64,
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
    /// Bytes of appends that are not durable yet.
    pub(super) backlog_bytes: u64,
    pub(in crate::journal) checkpoint_began: Instant,
    pub(in crate::journal) bytes_since_checkpoint: u64,
    /// Bytes that have got receipts since the last checkpoint.
    pub(in crate::journal) receipted_bytes: u64,
    /// The ring would fill up before the checkpoint ends. One frame at a time leaves it more of the disk.
    pub(in crate::journal) is_checkpoint_late: bool,
    pub(super) is_closing: bool,
    pub(in crate::journal) write_count: u64,
    /// Bytes written, padding included.
    pub(in crate::journal) written_bytes: u64,
    pub(in crate::journal) lock_count: u64,
}

/// A group whose write has not begun. Its entries are in the outboxes until the writer closes it.
struct Waiting {
    opened: Instant,
    /// Includes the frame's header, but not the unreported bytes of the outboxes.
    bytes: usize,
    bytes_max: usize,
    parcels: Vec<Parcel>,
    /// Tasks that wait until the group is durable.
    wakers: Vec<Waker>,
}

struct InFlight {
    is_done: bool,
    replay_from: u64,
    bytes: u64,
    wakers: Vec<Waker>,
}

/// A group that is ready to be copied, sealed and written.
pub(super) struct Write {
    pub(super) parcels: Vec<Parcel>,
    pub(super) bytes: usize,
    pub(super) opened: Instant,
    pub(super) sequence: u64,
    pub(super) replay_from: u64,
    pub(super) durable: u64,
    pub(super) file: DirectFile,
    pub(super) position: u64,
}

/// The next step of a writer.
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

impl Frames {
    pub(super) fn new(files: Files, writer_count: usize) -> Frames {
        Frames {
            files,
            groups: VecDeque::new(),
            open: OpenSequence::default(),
            outboxes: Vec::new(),
            in_flight: VecDeque::new(),
            spare_wakers: Vec::new(),
            idle_writers: vec![None; writer_count],
            is_writer_called: false,
            is_paused: false,
            stragglers: Stragglers::default(),
            brake: Brake::default(),
            is_braked: false,
            is_full: false,
            last_write: Instant::default(),
            writes_in_company: 0,
            next_sequence: 1,
            durable: 0,
            replay_from: 1,
            durable_replay_from: 1,
            last_filled: 0,
            written_alone: 0,
            is_rewinding: false,
            erasure: None,
            backlog_bytes: 0,
            checkpoint_began: now(),
            bytes_since_checkpoint: 0,
            receipted_bytes: 0,
            is_checkpoint_late: false,
            is_closing: false,
            write_count: 0,
            written_bytes: 0,
            lock_count: 0,
        }
    }

    /// Gives another shard its outbox.
    pub(crate) fn add_outbox(&mut self, config: &JournalConfig) -> Arc<Outbox> {
        // A full group and all allowances must fit into a file.
        let spare_bytes = (self.files.frame_bytes_max() as usize).saturating_sub(config.group_bytes_max);
        let allowance_bytes = match self.outboxes.len() < config.shard_count {
            true => ALLOWANCE_BYTES.min(spare_bytes / config.shard_count),
            false => 0,
        };
        let outbox = Arc::new(Outbox::new(self.open.clone(), allowance_bytes));
        self.outboxes.push(outbox.clone());
        outbox
    }

    /// Adds a shard's entry to the group that is being filled. Returns the group's sequence.
    pub(crate) fn push(
        &mut self,
        outbox: &Outbox,
        header: &EntryHeader,
        body: Body<'_>,
        config: &JournalConfig,
    ) -> u64 {
        let has_waited = |oldest: &Waiting| now().saturating_since(oldest.opened) > SAME_REQUEST;
        if !self.in_flight.is_empty() || self.groups.front().is_some_and(has_waited) {
            self.writes_in_company = WRITES_IN_COMPANY;
        }
        outbox.push_reserved(header, body, self.sequence_to_come(), |unreported_bytes| {
            let mut bytes = unreported_bytes + body.entry_bytes();
            if self
                .groups
                .back()
                .is_none_or(|group| group.bytes + bytes > group.bytes_max)
            {
                self.open_group(config.group_bytes_max);
                bytes = body.entry_bytes();
            }
            let (sequence, newest) = (self.sequence_to_come(), self.groups.len() - 1);
            let group = &mut self.groups[newest];
            group.bytes += bytes;
            self.backlog_bytes += bytes as u64;
            let is_usual = group.bytes_max == config.group_bytes_max && group.bytes <= group.bytes_max;
            // Entries within an allowance do not renew `writes_in_company`. So they take the lock again well before it has run out.
            let is_open = is_usual && self.writes_in_company > WRITES_IN_COMPANY / 2;
            self.open.set(is_open.then_some(sequence));
            sequence
        })
    }

    /// Makes sure that another frame is written, even without entries. Returns the sequence of the newest frame.
    pub(super) fn push_nothing(&mut self, config: &JournalConfig) -> u64 {
        if self.groups.is_empty() {
            self.open_group(config.group_bytes_max);
        }
        self.sequence_to_come()
    }

    /// Wakes `waker` when the newest group is durable, or when the journal fails.
    pub(super) fn await_newest(&mut self, waker: &Waker) {
        if let Some(group) = self.groups.back_mut() {
            group.wakers.push(waker.clone());
        }
    }

    fn open_group(&mut self, bytes_max: usize) {
        self.backlog_bytes += FRAME_HEADER_BYTES as u64;
        self.groups.push_back(Waiting {
            opened: now(),
            bytes: FRAME_HEADER_BYTES,
            bytes_max,
            parcels: Vec::new(),
            wakers: std::mem::take(&mut self.spare_wakers),
        });
    }

    /// The lowest sequence that a later entry can get. It may join the group that is being filled.
    pub(crate) fn sequence_to_come(&self) -> u64 {
        self.next_sequence + self.groups.len().saturating_sub(1) as u64
    }

    fn is_worth_a_concurrent_write(&self) -> bool {
        let is_large = |group: &Waiting| group.bytes >= CONCURRENT_BYTES_MIN;
        self.groups.len() > 1 || self.groups.front().is_some_and(is_large)
    }

    fn stragglers_due(&self) -> Option<Instant> {
        self.stragglers
            .due(self.next_sequence, self.groups.front()?.opened)
    }

    /// Whether a group waits, and the writes in flight leave room for it.
    fn may_write(&self) -> bool {
        let may_overlap = || {
            self.in_flight.len() < self.idle_writers.len()
                && self.durable >= self.written_alone
                && !self.is_checkpoint_late
                && (self.is_worth_a_concurrent_write()
                    || self.stragglers_due().is_some()
                    || self.in_flight.len() == 1 && self.stragglers.are_in(self.next_sequence - 1))
        };
        !self.groups.is_empty() && !self.is_rewinding && (self.in_flight.is_empty() || may_overlap())
    }

    /// The waker of an idle writer, if that writer would start a write. Wake it without the lock.
    pub(super) fn writer_to_call(&mut self) -> Option<Waker> {
        let is_due = !self.is_writer_called
            && self.may_write()
            && !self.is_full
            && !self.is_braked
            && (!self.is_paused || self.is_worth_a_concurrent_write());
        if !is_due {
            return None;
        }
        let waker = self.idle_writers.iter_mut().find_map(Option::take)?;
        self.is_writer_called = true;
        Some(waker)
    }

    /// The next step of the writer with this index. If it must wait, [`Frames::writer_to_call`] will return `waker`.
    pub(super) fn next_write(&mut self, writer: usize, waker: &Waker, config: &JournalConfig) -> Next {
        self.is_braked = false;
        let next = self.take_next(config);
        self.is_writer_called = false;
        self.is_paused = matches!(next, Next::Pause(_)) && !self.is_braked;
        self.is_full = matches!(next, Next::Full);
        let is_idle = matches!(next, Next::Wait | Next::Pause(_) | Next::Full);
        self.idle_writers[writer] = is_idle.then(|| waker.clone());
        next
    }

    fn take_next(&mut self, config: &JournalConfig) -> Next {
        if self.groups.is_empty() {
            return if self.is_closing { Next::End } else { Next::Wait };
        }
        if !self.may_write() {
            return Next::Wait;
        }
        let interval = Duration::from_micros(config.write_interval_us.load(Ordering::Relaxed));
        let now = now();
        let waited = now.saturating_since(self.last_write);
        let expects_more = self.writes_in_company > 0 && !self.is_closing;
        let gathering = self.stragglers_due().map(|due| due.saturating_since(now));
        let pause = match expects_more {
            true => interval.saturating_sub(waited).max(gathering.unwrap_or_default()),
            false => Duration::ZERO,
        };
        if !pause.is_zero() && !self.is_worth_a_concurrent_write() {
            return Next::Pause(pause);
        }
        if let Some(pause) = self.brake.pause(now, || self.files.room_bytes()) {
            self.is_braked = true;
            return Next::Pause(pause);
        }
        let bytes = frame_bytes((self.close_oldest() - FRAME_HEADER_BYTES) as u64);
        let sequence = self.next_sequence;
        if self.is_stuck()
            && let Some(write) = self.rewind_stuck()
        {
            return Next::Rewind(write);
        }
        let Some((file, position)) = self.files.place(bytes, sequence) else {
            return Next::Full;
        };
        let Some(group) = self.groups.pop_front() else {
            return Next::Wait;
        };
        self.last_write = now;
        self.stragglers
            .handle_write(now, sequence, group.opened, self.in_flight.is_empty());
        self.writes_in_company = self.writes_in_company.saturating_sub(1);
        self.next_sequence += 1;
        self.brake.note_write(now, sequence, bytes);
        if !group.parcels.is_empty() {
            self.last_filled = sequence;
        }
        self.in_flight.push_back(InFlight {
            is_done: false,
            replay_from: self.replay_from,
            bytes: group.bytes as u64,
            wakers: group.wakers,
        });
        self.bytes_since_checkpoint += bytes;
        self.write_count += 1;
        self.written_bytes += bytes;
        Next::Write(Write {
            parcels: group.parcels,
            bytes: group.bytes,
            opened: group.opened,
            sequence,
            replay_from: self.replay_from,
            durable: self.durable,
            file,
            position,
        })
    }

    /// Moves the entries of the oldest group out of the outboxes, and returns its size.
    fn close_oldest(&mut self) -> usize {
        if self.groups.len() == 1 {
            self.open.set(None);
        }
        let group = &mut self.groups[0];
        for outbox in &self.outboxes {
            if let Some(parcel) = outbox.take(self.next_sequence) {
                group.bytes += parcel.unreported_bytes;
                self.backlog_bytes += parcel.unreported_bytes as u64;
                group.parcels.push(parcel);
                group.wakers.extend(outbox.relay.get().cloned());
            }
        }
        group.bytes
    }

    /// Handles the successful end of a write. Adds the wakers of the groups that are durable now to `ready`, which must be empty.
    pub(super) fn written(&mut self, sequence: u64, ready: &mut Vec<Waker>) {
        self.stragglers.handle_written(now(), sequence);
        let at = usize::try_from(sequence - self.durable - 1).unwrap_or(usize::MAX);
        if let Some(write) = self.in_flight.get_mut(at) {
            write.is_done = true;
            if planted::is(Bug::JournalAcknowledgedOutOfOrder) {
                ready.append(&mut write.wakers);
            }
        }
        while self.in_flight.front().is_some_and(|write| write.is_done)
            && let Some(mut write) = self.in_flight.pop_front()
        {
            self.durable += 1;
            self.backlog_bytes = self.backlog_bytes.saturating_sub(write.bytes);
            self.durable_replay_from = write.replay_from;
            ready.append(&mut write.wakers);
            self.spare_wakers = write.wakers;
        }
    }

    /// The wakers of all idle writers.
    pub(super) fn take_writers(&mut self) -> Vec<Waker> {
        self.idle_writers.iter_mut().filter_map(Option::take).collect()
    }

    /// The wakers of all groups that are not durable.
    pub(super) fn take_waiters(&mut self) -> Vec<Waker> {
        let waiting = self.groups.iter_mut().map(|group| &mut group.wakers);
        let in_flight = self.in_flight.iter_mut().map(|write| &mut write.wakers);
        let relays = self.outboxes.iter().filter_map(|outbox| outbox.relay.get());
        let wakers = waiting.chain(in_flight).flat_map(std::mem::take);
        wakers.chain(relays.cloned()).collect()
    }

    /// Whether all appends are durable, and no zeros are being written.
    pub(super) fn is_idle(&mut self) -> bool {
        self.groups.is_empty() && self.in_flight.is_empty() && self.files.erasing().is_none()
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
        self.brake.release(now(), self.replay_from);
        self.files.rewind();
        if !planted::is(Bug::RewoundWithLargeFrame) {
            self.written_alone = self.next_sequence;
            self.open_group(FRAME_HEADER_BYTES);
        }
    }

    /// Whether the writer can go on only by rewinding the only file, and may do so now.
    pub(crate) fn is_stuck(&self) -> bool {
        self.in_flight.is_empty() && self.files.is_stuck(self.replay_from)
    }

    /// Like [`Frames::rewind`], while groups wait. They have their sequences already, so the frame of one block repeats the last
    /// durable sequence. A start then skips all older frames.
    ///
    /// An erasure cannot rewind like this. It needs a durable `replay_from` above all old frames, and this frame's equals the last one.
    /// Also, this write is not in `in_flight`: only the waiting groups keep the journal from closing during it.
    fn rewind_stuck(&mut self) -> Option<Write> {
        self.files.rewind();
        if planted::is(Bug::OnlyFileRewoundWithLargeFrame) {
            return None;
        }
        let sequence = self.durable;
        let (file, position) = self.files.place(BLOCK_BYTES as u64, sequence)?;
        self.is_rewinding = true;
        self.write_count += 1;
        self.written_bytes += BLOCK_BYTES as u64;
        Some(Write {
            parcels: Vec::new(),
            bytes: FRAME_HEADER_BYTES,
            opened: now(),
            sequence,
            replay_from: sequence,
            durable: sequence - 1,
            file,
            position,
        })
    }

    /// Handles the end of the write of a [`Next::Rewind`].
    pub(super) fn rewound(&mut self) {
        self.is_rewinding = false;
    }
}
