//! Direct writes and syncs that the kernel runs while the reactor goes on.
//!
//! One `io_submit` at the end of a turn starts all its commands, and each completion rings the reactor's bell. The kernel
//! refuses a write that would block the reactor, such as one that extends its file. A helper thread then repeats it. So
//! it does with everything if the machine has no AIO, or one that ignores `RWF_DSYNC`.

#![allow(unsafe_code, reason = "lends buffers to the kernel")]

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::mem::MaybeUninit;
use std::ops::Range;
use std::pin::Pin;
use std::sync::{Arc, Once};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::aligned::AlignedBuf;
use crate::background::background_disk;
use crate::clock::os_now;
use crate::direct::Sync;
use crate::file_error::of_sync;
use crate::opened::OsFile;
use crate::remote::Remote;
use crate::slab::{Key, Slab};
use crate::sys::{self, aio};

/// Commands in the kernel at a time. With the default of `fs.aio-max-nr`, a machine has room for 256 such queues.
const RUNNING_MAX: usize = 256;
/// Events per call of `io_getevents`.
const EVENTS_MAX: usize = 64;
/// How long an ending reactor waits for its commands, which cannot be cancelled.
const FINISH_MAX: Duration = Duration::from_secs(10);

pub(crate) struct DiskQueue {
    state: RefCell<State>,
    remote: Arc<Remote>,
}

/// `running <= RUNNING_MAX`. An operation without an outcome is either in `queued` or counted in `running`.
struct State {
    // Fields drop in this order, and the kernel must have finished before the buffers are freed.
    kernel: Kernel,
    operations: Slab<Operation>,
    /// Not submitted yet. At most one for each operation.
    queued: VecDeque<aio::Command>,
    running: usize,
}

enum Kernel {
    /// Most reactors never write, and a context delays their end.
    NotAsked,
    Ready(aio::Context),
    /// The machine has no reliable AIO, or the reactor has ended.
    Unavailable,
}

struct Operation {
    _file: OsFile,
    buf: Option<AlignedBuf>,
    waker: Option<Waker>,
    outcome: Option<Outcome>,
    /// The operation's future was dropped. File and buffer are kept until the kernel has finished.
    is_orphan: bool,
}

enum Outcome {
    /// The command was not accepted.
    Refused,
    Ended(io::Result<usize>),
}

impl DiskQueue {
    pub(super) fn new(remote: Arc<Remote>) -> DiskQueue {
        let state = RefCell::new(State {
            kernel: Kernel::NotAsked,
            operations: Slab::new(),
            queued: VecDeque::new(),
            running: 0,
        });
        DiskQueue { state, remote }
    }

    /// One write from a range of the buffer.
    pub(crate) async fn write_from(
        &self,
        file: &OsFile,
        buf: AlignedBuf,
        range: Range<usize>,
        offset: u64,
        sync: Sync,
    ) -> (AlignedBuf, io::Result<usize>) {
        let command = aio::Command::write(&**file, &buf[range.clone()], offset, sync);
        // SAFETY: the command names `file` and bytes of `buf`, whose heap memory does not move with it.
        let (outcome, buf) = unsafe { self.run(command, file.clone(), Some(buf)) }.await;
        let buf = buf.expect("an operation gives back its buffer");
        match outcome {
            Outcome::Refused => {}
            Outcome::Ended(Err(e)) if matches!(e.raw_os_error(), Some(libc::EAGAIN | libc::EOPNOTSUPP)) => {}
            Outcome::Ended(result) => return (buf, result),
        }
        let file = file.clone();
        // boxed: it would double the size of each write's future
        Box::pin(background_disk(move || {
            let result = sys::file::write_at(&file, &buf[range], offset, sync);
            (buf, result)
        }))
        .await
    }

    pub(crate) async fn sync_data(&self, file: OsFile) -> io::Result<()> {
        let command = aio::Command::sync_data(&*file);
        // SAFETY: the command names `file` and no memory.
        match unsafe { self.run(command, file.clone(), None) }.await.0 {
            Outcome::Refused => background_disk(move || sys::file::sync_data(&file)).await,
            // Never repeated, whatever the error: a second sync could succeed although writes are lost.
            Outcome::Ended(result) => result.map(drop).map_err(of_sync),
        }
    }

    /// # Safety
    /// `command` names the descriptor of `file` and memory of `buf` only.
    unsafe fn run(&self, command: aio::Command, file: OsFile, buf: Option<AlignedBuf>) -> Awaited<'_> {
        let mut state = self.state.borrow_mut();
        let is_available = state.kernel.is_available(&self.remote);
        let key = state.operations.insert(Operation {
            _file: file,
            buf,
            waker: None,
            outcome: (!is_available).then_some(Outcome::Refused),
            is_orphan: false,
        });
        if is_available {
            let command = command.reporting(key.to_word(), self.remote.bell());
            state.queued.push_back(command);
        }
        Awaited { queue: self, key }
    }

    /// Starts the queued commands. Returns true if the kernel has refused one: its task is ready then.
    pub(super) fn submit(&self) -> bool {
        let mut is_refused = false;
        while !self.state.borrow().queued.is_empty() {
            let refused = {
                let state = &mut *self.state.borrow_mut();
                let count = state.queued.len().min(RUNNING_MAX - state.running);
                let (Kernel::Ready(context), 1..) = (&state.kernel, count) else {
                    return is_refused;
                };
                let commands = &mut state.queued.make_contiguous()[..count];
                // SAFETY: the operation of each command owns its file and buffer. It stays in the slab until it has an
                // outcome, and the slab outlives the context. `remote` owns the bell.
                if let Ok(taken @ 1..) = unsafe { context.submit(commands) } {
                    match taken == state.queued.len() {
                        true => state.queued.clear(),
                        false => drop(state.queued.drain(..taken)),
                    }
                    state.running += taken;
                    continue;
                }
                state.queued.pop_front()
            };
            if let Some(command) = refused {
                self.end(command.data(), Outcome::Refused);
                is_refused = true;
            }
        }
        is_refused
    }

    /// Wakes the tasks whose commands have ended. To be called after the bell has rung.
    pub(super) fn take_completions(&self) -> io::Result<()> {
        while self.take_some(Duration::ZERO)? == EVENTS_MAX {}
        Ok(())
    }

    fn take_some(&self, timeout: Duration) -> io::Result<usize> {
        let mut state = self.state.borrow_mut();
        let (Kernel::Ready(context), 1..) = (&state.kernel, state.running) else {
            return Ok(0);
        };
        let mut room = [const { MaybeUninit::uninit() }; EVENTS_MAX];
        let events = match context.take_events(&mut room, timeout) {
            // The kernel reports a signal only if it has no event.
            Err(e) if e.kind() == io::ErrorKind::Interrupted => &[],
            other => other?,
        };
        state.running -= events.len();
        drop(state);
        for event in events {
            let error = |_| io::Error::from_raw_os_error(-event.result as i32);
            let result = usize::try_from(event.result).map_err(error);
            self.end(event.data, Outcome::Ended(result));
        }
        Ok(events.len())
    }

    fn end(&self, word: u64, outcome: Outcome) {
        let key = Key::from_word(word);
        let mut state = self.state.borrow_mut();
        let Some(operation) = state.operations.get_mut(key) else {
            return;
        };
        operation.outcome = Some(outcome);
        let waker = operation.waker.take();
        if operation.is_orphan {
            state.operations.remove(key);
        }
        drop(state);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Waits for the running commands, so that no memory is freed while the kernel uses it.
    pub(super) fn finish(&self) {
        let queued = std::mem::take(&mut self.state.borrow_mut().queued);
        for command in queued {
            self.end(command.data(), Outcome::Refused);
        }
        let deadline = os_now() + FINISH_MAX;
        while self.state.borrow().running > 0 && os_now() < deadline {
            if self.take_some(Duration::from_millis(100)).is_err() {
                break;
            }
        }
        let mut state = self.state.borrow_mut();
        let kernel = std::mem::replace(&mut state.kernel, Kernel::Unavailable);
        if state.running > 0 {
            tracing::error!(
                operations = state.running,
                "writes or syncs did not complete, leaking their memory"
            );
            // Dropping the context would wait for the disk without a limit.
            Box::leak(Box::new((
                kernel,
                std::mem::replace(&mut state.operations, Slab::new()),
            )));
        }
    }
}

impl Kernel {
    fn is_available(&mut self, remote: &Remote) -> bool {
        if let Kernel::NotAsked = self {
            let checked = |context: aio::Context| context.check_flags(remote.bell()).map(|()| context);
            *self = match aio::Context::new(RUNNING_MAX).and_then(checked) {
                Ok(context) => Kernel::Ready(context),
                Err(error) => {
                    static WARNED: Once = Once::new();
                    WARNED.call_once(|| {
                        tracing::warn!(%error, "cannot use AIO (fs.aio-max-nr, seccomp or gVisor), writing with helper threads");
                    });
                    Kernel::Unavailable
                }
            };
        }
        matches!(self, Kernel::Ready(_))
    }
}

/// An operation that a future waits for.
struct Awaited<'a> {
    queue: &'a DiskQueue,
    key: Key,
}

impl Future for Awaited<'_> {
    type Output = (Outcome, Option<AlignedBuf>);

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let mut state = self.queue.state.borrow_mut();
        let operation = state.operations.get_mut(self.key);
        let operation = operation.expect("an operation stays while its reactor runs");
        let Some(outcome) = operation.outcome.take() else {
            operation.waker = Some(cx.waker().clone());
            return Poll::Pending;
        };
        let buf = operation.buf.take();
        state.operations.remove(self.key);
        Poll::Ready((outcome, buf))
    }
}

impl Drop for Awaited<'_> {
    fn drop(&mut self) {
        let mut state = self.queue.state.borrow_mut();
        match state.operations.get_mut(self.key) {
            Some(operation) if operation.outcome.is_none() => operation.is_orphan = true,
            _ => drop(state.operations.remove(self.key)),
        }
    }
}
