//! The io_uring driver: submits requests, takes completions and sleeps.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::os::fd::AsRawFd;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use io_uring::types::{CancelBuilder, Fd, SubmitArgs, Timespec};
use io_uring::{IoUring, cqueue, opcode, squeue};

use super::buffers::Buffers;
use super::operation::Operation;
use super::probe;
use super::receiving::Receiving;
use crate::clock::os_now;
use crate::core;
use crate::metrics::Metrics;
use crate::remote::Remote;
use crate::slab::{Key, Slab};

/// Kernel threads for operations that must block: bounded (files: syncs, cold reads) and unbounded work. They start on demand, and each
/// waits for one sync, so a network disk needs dozens. Without a limit, a burst would start hundreds.
const KERNEL_WORKERS: [u32; 2] = [64, 2];
/// How long an ending reactor waits for requests that cannot be cancelled, such as a sync on a failing disk.
const FINISH_MAX: Duration = Duration::from_secs(10);
/// With this many transfers in flight, the disk has work until the turn ends.
const TRANSFERS_BUSY: usize = 8;
/// Minimum length of `holders` that is worth a sweep.
const SWEEP_MIN: usize = 64;
/// `user_data` of requests whose completion is ignored. No slab has the key `Key::NONE`.
const IGNORED: Key = Key::NONE;

#[derive(Clone, Copy)]
struct Completion {
    key: Key,
    result: i32,
    flags: u32,
}

pub(crate) struct Driver {
    // Fields drop in this order, and the ring must be closed before its buffers are unmapped.
    ring: RefCell<IoUring>,
    pub(super) buffers: Rc<Buffers>,
    operations: RefCell<Slab<Operation>>,
    /// Requests that did not fit into the submission queue. At most one per operation, plus its cancel.
    backlog: RefCell<VecDeque<squeue::Entry>>,
    completed: RefCell<Vec<Completion>>,
    /// Receives that wait for a buffer, in order. Contains each stream at most once.
    starved: RefCell<VecDeque<Weak<Receiving>>>,
    /// Streams that hold buffers without a reader. Contains each stream at most once. Closed streams stay until the
    /// next sweep.
    holders: RefCell<Vec<Weak<Receiving>>>,
    /// Length of `holders` that starts the next sweep: twice the length after the last one.
    sweep_at: Cell<usize>,
    remote: Arc<Remote>,
    submissions: Cell<u64>,
    completions: Cell<u64>,
    exhausted: Cell<u64>,
    /// Each transfer to or from a disk has a clone.
    transfers: Rc<()>,
    is_finished: Cell<bool>,
}

impl Driver {
    pub(crate) fn new(remote: Arc<Remote>, recv_buffer_count: u16) -> io::Result<Rc<Driver>> {
        let ring = probe::setup()?;
        ring.submitter()
            .register_iowq_max_workers(&mut KERNEL_WORKERS.clone())?;
        let buffers = Buffers::new(&ring, recv_buffer_count)?;
        let driver = Rc::new(Driver {
            ring: RefCell::new(ring),
            buffers,
            operations: RefCell::new(Slab::new()),
            backlog: RefCell::new(VecDeque::new()),
            completed: RefCell::new(Vec::new()),
            starved: RefCell::new(VecDeque::new()),
            holders: RefCell::new(Vec::new()),
            sweep_at: Cell::new(SWEEP_MIN),
            remote,
            submissions: Cell::new(0),
            completions: Cell::new(0),
            exhausted: Cell::new(0),
            transfers: Rc::default(),
            is_finished: Cell::new(false),
        });
        driver.arm_bell();
        Ok(driver)
    }

    /// True after the reactor has ended. No request can be started then.
    pub(super) fn is_finished(&self) -> bool {
        self.is_finished.get()
    }

    /// Starts a request.
    ///
    /// # Safety
    /// `operation` owns every descriptor and all memory that `entry` names, or they outlive the driver. They do not
    /// move when `operation` moves.
    pub(super) unsafe fn start(&self, entry: squeue::Entry, operation: Operation) -> Key {
        let key = self.operations.borrow_mut().insert(operation);
        self.push(entry.user_data(key.to_word()));
        key
    }

    /// Asks the kernel to cancel an operation. The operation's own completion still arrives.
    pub(super) fn cancel(&self, key: Key) {
        self.push(
            opcode::AsyncCancel::new(key.to_word())
                .build()
                .user_data(IGNORED.to_word()),
        );
    }

    /// Call it after the start of a transfer, and keep the result until its end.
    ///
    /// Requests are submitted together at the end of a turn. An idle disk would wait for the other tasks of the turn, and
    /// the core then for the disk.
    pub(super) fn hasten_transfer(&self) -> Rc<()> {
        let has_other_work = core::with(|core| core.is_ready()).unwrap_or(false);
        if has_other_work && Rc::strong_count(&self.transfers) <= TRANSFERS_BUSY {
            let _repeated_at_the_end_of_the_turn = self.ring.borrow().submit();
        }
        self.transfers.clone()
    }

    pub(super) fn operations(&self) -> std::cell::RefMut<'_, Slab<Operation>> {
        self.operations.borrow_mut()
    }

    /// Queues a receive until a buffer is free.
    pub(super) fn starve(&self, receiving: &Rc<Receiving>) {
        self.exhausted.set(self.exhausted.get() + 1);
        self.starved.borrow_mut().push_back(Rc::downgrade(receiving));
    }

    /// Remembers a stream that holds buffers without a reader, so that the driver can reclaim them.
    pub(super) fn hold(&self, receiving: &Rc<Receiving>) {
        let mut holders = self.holders.borrow_mut();
        if holders.len() >= self.sweep_at.get() {
            holders.retain(|holder| holder.strong_count() > 0);
            self.sweep_at.set((2 * holders.len()).max(SWEEP_MIN));
        }
        holders.push(Rc::downgrade(receiving));
    }

    pub(crate) fn turn(&self) -> io::Result<()> {
        self.resume_starved();
        self.flush()?;
        let needs_kernel = {
            let mut ring = self.ring.borrow_mut();
            let submission = ring.submission();
            !submission.is_empty() || submission.taskrun() || submission.cq_overflow()
        };
        if needs_kernel {
            tolerate(self.ring.borrow().submit())?;
        }
        self.take_completions();
        Ok(())
    }

    pub(crate) fn sleep(&self, timeout: Option<Duration>) -> io::Result<()> {
        self.resume_starved();
        self.flush()?;
        if !self.backlog.borrow().is_empty() {
            return self.turn();
        }
        let slept = {
            let ring = self.ring.borrow();
            match timeout {
                None => ring.submitter().submit_and_wait(1),
                Some(timeout) => {
                    let time = Timespec::from(timeout.min(Duration::from_secs(u32::MAX.into())));
                    ring.submitter()
                        .submit_with_args(1, &SubmitArgs::new().timespec(&time))
                }
            }
        };
        tolerate(slept)?;
        self.take_completions();
        Ok(())
    }

    /// Cancels all requests and waits for their completions, so that no memory is freed while the kernel uses it.
    pub(crate) fn finish(&self) {
        self.is_finished.set(true);
        let deadline = os_now() + FINISH_MAX;
        while self.operations.borrow().len() > 0 {
            self.push(
                opcode::AsyncCancel2::new(CancelBuilder::any().all())
                    .build()
                    .user_data(IGNORED.to_word()),
            );
            if let Err(error) = self.sleep(Some(Duration::from_millis(100))) {
                tracing::error!(%error, "io_uring failed while the reactor was ending");
                break;
            }
            if os_now() > deadline {
                break;
            }
        }
        let left = std::mem::replace(&mut *self.operations.borrow_mut(), Slab::new());
        if left.len() > 0 {
            tracing::error!(
                operations = left.len(),
                "io_uring requests did not complete, leaking their memory"
            );
            // Leaked, because the kernel may still write to this memory.
            Box::leak(Box::new((left, self.buffers.clone())));
        }
    }

    pub(crate) fn measure(&self, metrics: &mut Metrics) {
        metrics.submissions = self.submissions.get();
        metrics.completions = self.completions.get();
        metrics.operations = self.operations.borrow().len() as u64;
        metrics.buffers_free = self.buffers.free().into();
        metrics.buffers_total = self.buffers.count().into();
        metrics.buffers_exhausted = self.exhausted.get();
    }

    fn push(&self, entry: squeue::Entry) {
        self.submissions.set(self.submissions.get() + 1);
        let mut backlog = self.backlog.borrow_mut();
        if backlog.is_empty() {
            // SAFETY: `start` has put the entry's memory into the slab, where it stays until the last completion.
            // Cancels name no memory.
            let pushed = unsafe { self.ring.borrow_mut().submission().push(&entry) };
            if pushed.is_ok() {
                return;
            }
        }
        backlog.push_back(entry);
    }

    /// Moves the backlog into the submission queue, and submits as often as necessary.
    fn flush(&self) -> io::Result<()> {
        let mut backlog = self.backlog.borrow_mut();
        while !backlog.is_empty() {
            let before = backlog.len();
            {
                let mut ring = self.ring.borrow_mut();
                let mut submission = ring.submission();
                while let Some(entry) = backlog.front() {
                    // SAFETY: as in `push`: the memory is in the slab.
                    if unsafe { submission.push(entry) }.is_err() {
                        break;
                    }
                    backlog.pop_front();
                }
            }
            if backlog.is_empty() {
                return Ok(());
            }
            tolerate(self.ring.borrow().submit())?;
            if backlog.len() == before {
                return Ok(()); // the kernel accepts no requests until completions are taken
            }
        }
        Ok(())
    }

    fn take_completions(&self) {
        let mut completed = self.completed.take();
        {
            let mut ring = self.ring.borrow_mut();
            completed.extend(ring.completion().map(|entry| Completion {
                key: Key::from_word(entry.user_data()),
                result: entry.result(),
                flags: entry.flags(),
            }));
        }
        self.completions
            .set(self.completions.get() + completed.len() as u64);
        for completion in completed.drain(..) {
            self.complete(completion);
        }
        self.completed.replace(completed);
        if self.buffers.is_scarce() {
            let holders = self.holders.take();
            for receiving in holders.iter().filter_map(Weak::upgrade) {
                receiving.copy_out();
            }
        }
    }

    fn complete(&self, completion: Completion) {
        let Completion { key, result, flags } = completion;
        let received = usize::try_from(result).unwrap_or(0);
        // First, because the buffer that a completion names is ours again, whatever the operation.
        let buffer = cqueue::buffer_select(flags).map(|id| self.buffers.take(id, received));
        if key == IGNORED {
            return;
        }
        let is_last = !cqueue::more(flags);
        let mut operations = self.operations.borrow_mut();
        match operations.get_mut(key) {
            None => tracing::error!(?key, result, "completion of an unknown io_uring request"),
            Some(operation @ Operation::Waiting { .. }) => {
                let waker = operation.done(result);
                drop(operations);
                if let Some(waker) = waker {
                    waker.wake();
                }
            }
            Some(Operation::Done { .. }) => {
                tracing::error!(?key, result, "second completion of an io_uring request")
            }
            Some(Operation::Orphan { .. }) => {
                let orphan = operations.remove(key);
                drop(operations);
                drop(orphan);
            }
            Some(Operation::RecvMany(receiving)) => {
                let receiving = receiving.clone();
                let ended = if is_last { operations.remove(key) } else { None };
                drop(operations);
                receiving.many_completed(result, buffer, is_last);
                drop(ended);
            }
            Some(Operation::RecvOnce { .. }) => {
                let ended = operations.remove(key);
                drop(operations);
                if let Some(Operation::RecvOnce { receiving, room }) = ended {
                    receiving.once_completed(result, room);
                }
            }
            Some(Operation::Accept(accepting)) => {
                let accepting = accepting.clone();
                let ended = operations.remove(key);
                drop(operations);
                accepting.completed(result);
                drop(ended);
            }
            Some(Operation::Bell) => {
                if is_last {
                    operations.remove(key);
                    drop(operations);
                    if !self.is_finished.get() {
                        self.arm_bell();
                    }
                }
            }
        }
    }

    fn arm_bell(&self) {
        let bell = Fd(self.remote.bell().as_raw_fd());
        let entry = opcode::PollAdd::new(bell, libc::POLLIN as u32)
            .multi(true)
            .build();
        // SAFETY: names no memory. The bell closes with `remote`, which the driver holds.
        unsafe { self.start(entry, Operation::Bell) };
    }

    /// Restarts receives that wait for buffers, as many as there are free buffers.
    fn resume_starved(&self) {
        let mut rounds = usize::from(self.buffers.free()).min(self.starved.borrow().len());
        while rounds > 0 {
            rounds -= 1;
            let next = self.starved.borrow_mut().pop_front();
            if let Some(receiving) = next.and_then(|weak| weak.upgrade()) {
                receiving.resume();
            }
        }
    }
}

/// Ignores temporary errors: a signal, a timeout, or a full completion queue.
fn tolerate(result: io::Result<usize>) -> io::Result<()> {
    match result {
        Ok(_) => Ok(()),
        Err(e) => match e.raw_os_error() {
            Some(libc::EINTR | libc::ETIME | libc::EBUSY | libc::EAGAIN) => Ok(()),
            _ => Err(e),
        },
    }
}
