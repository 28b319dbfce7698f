//! The receiving half of a connection. A multishot request fills ring buffers as bytes arrive. Large reads of known
//! size go directly into the caller's buffer.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::rc::Rc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{BufMut, BytesMut};
use io_uring::opcode;
use io_uring::types::Fd;

use super::Driver;
use super::buffers::{Buffer, GROUP};
use super::operation::Operation;
use crate::slab::Key;
use crate::{core, turn};

/// Most bytes that one `recv` appends.
const RECV_BYTES_MAX: usize = 128 * 1024;
/// If more than this is still expected, two more requests (cancel, one-shot) cost less than the copy. Measured.
const DIRECT_BYTES: usize = 32 * 1024;
/// Room for the rest of a frame, allocated once its first bytes have arrived. A buffer that grew in smaller steps would be
/// copied at each step: 8 % of a core with frames of 1 MB. Memory counts only when it is written, so a peer that announces
/// bytes without sending them costs none.
const ROOM_BYTES: usize = 1024 * 1024;
/// Number of unread bytes that ends the multishot request, so that TCP slows the peer down: with a reader, and without
/// one. One burst (32 buffers) may come on top.
const UNREAD_BYTES_MAX: usize = 256 * 1024;
const UNREAD_BYTES_MAX_ALONE: usize = 64 * 1024;

enum Arrived {
    Lent(Buffer),
    Kept(BytesMut),
}

/// At most one request runs at a time, because two could mix up the order of bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Armed {
    No,
    Many(Key),
    Once(Key),
    /// Cancelled. Its last completion, maybe with bytes, will still arrive.
    Ending,
}

#[derive(Clone, Copy)]
enum End {
    Eof,
    Error(i32),
}

struct State {
    /// Received bytes in order; `unread` is their number.
    arrived: VecDeque<Arrived>,
    unread: usize,
    /// How the stream ends after `arrived`.
    end: Option<End>,
    armed: Armed,
    waker: Option<Waker>,
}

/// Shared by the stream and its request.
pub(super) struct Receiving {
    driver: Rc<Driver>,
    socket: Rc<OwnedFd>,
    state: RefCell<State>,
    has_reader: Cell<bool>,
    is_closed: Cell<bool>,
    is_starved: Cell<bool>,
    is_holder: Cell<bool>,
    /// Receives of known size go directly into the caller's buffer, from a long one until the next `recv`. That includes the
    /// length of the next frame: a multishot request would bring the whole frame into ring buffers, and cost a copy.
    is_direct: Cell<bool>,
}

/// Marks the connection as having a reader, which arriving bytes wake.
pub(super) struct Reader<'a>(&'a Rc<Receiving>);

impl Drop for Reader<'_> {
    fn drop(&mut self) {
        let receiving = self.0;
        receiving.has_reader.set(false);
        let waker = {
            let mut state = receiving.state.borrow_mut();
            if let Armed::Once(key) = state.armed {
                // the bytes that it has received until then are added to `arrived`
                state.armed = Armed::Ending;
                receiving.driver.cancel(key);
            }
            state.waker.take()
        };
        drop(waker);
        receiving.hold();
    }
}

impl Reader<'_> {
    pub(super) fn poll_recv(&self, cx: &mut Context<'_>, buf: &mut BytesMut) -> Poll<io::Result<usize>> {
        ready!(core::poll_proceed(cx));
        let receiving = self.0;
        receiving.is_direct.set(false);
        let n = receiving.take(buf, RECV_BYTES_MAX, 0);
        if n > 0 {
            return Poll::Ready(Ok(n));
        }
        match receiving.end() {
            Some(End::Eof) => return Poll::Ready(Ok(0)),
            Some(End::Error(code)) => return Poll::Ready(Err(io::Error::from_raw_os_error(code))),
            None => {}
        }
        receiving.wait(cx);
        if receiving.armed() == Armed::No {
            receiving.arm_many()?;
        }
        Poll::Pending
    }

    pub(super) fn poll_recv_exact(
        &self,
        cx: &mut Context<'_>,
        buf: &mut BytesMut,
        left: &mut usize,
    ) -> Poll<io::Result<()>> {
        ready!(core::poll_proceed(cx));
        let receiving = self.0;
        if *left > DIRECT_BYTES {
            receiving.is_direct.set(true);
        }
        let n = receiving.take(buf, *left, (*left).min(ROOM_BYTES));
        *left -= n;
        if *left == 0 {
            return Poll::Ready(Ok(()));
        }
        match receiving.end() {
            Some(End::Eof) => return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into())),
            Some(End::Error(code)) => return Poll::Ready(Err(io::Error::from_raw_os_error(code))),
            None => {}
        }
        let is_direct = receiving.is_direct.get();
        receiving.wait(cx);
        match receiving.armed() {
            Armed::No if is_direct => receiving.arm_once(buf, *left)?,
            Armed::No => receiving.arm_many()?,
            Armed::Many(key) if is_direct => receiving.end_early(key),
            Armed::Many(_) | Armed::Once(_) | Armed::Ending => {}
        }
        Poll::Pending
    }
}

impl Receiving {
    pub(super) fn new(driver: &Rc<Driver>, socket: Rc<OwnedFd>) -> Rc<Receiving> {
        Rc::new(Receiving {
            driver: driver.clone(),
            socket,
            state: RefCell::new(State {
                arrived: VecDeque::new(),
                unread: 0,
                end: None,
                armed: Armed::No,
                waker: None,
            }),
            has_reader: Cell::new(false),
            is_closed: Cell::new(false),
            is_starved: Cell::new(false),
            is_holder: Cell::new(false),
            is_direct: Cell::new(false),
        })
    }

    pub(super) fn reader(self: &Rc<Self>) -> Reader<'_> {
        self.has_reader.set(true);
        Reader(self)
    }

    /// Cancels the request and drops all received bytes. Called when the connection closes.
    pub(super) fn close(&self) {
        self.is_closed.set(true);
        let dropped = {
            let mut state = self.state.borrow_mut();
            if let Armed::Many(key) | Armed::Once(key) = state.armed {
                state.armed = Armed::Ending;
                self.driver.cancel(key);
            }
            (std::mem::take(&mut state.arrived), state.waker.take())
        };
        drop(dropped);
    }

    /// A completion of the multishot request.
    pub(super) fn many_completed(self: &Rc<Self>, result: i32, buffer: Option<Buffer>, is_last: bool) {
        if is_last {
            self.state.borrow_mut().armed = Armed::No;
        }
        match (usize::try_from(result), buffer) {
            (Ok(0), _) => self.ended(End::Eof),
            (Ok(n), Some(buffer)) => self.arrive(Arrived::Lent(buffer), n),
            (Ok(_), None) => self.ended(End::Error(libc::EIO)), // bytes without a buffer: they are lost
            (Err(_), _) if result == -libc::ENOBUFS => {
                self.starve();
                return;
            }
            (Err(_), _) => self.failed(-result),
        }
        self.wake();
    }

    /// The completion of a direct receive.
    pub(super) fn once_completed(self: &Rc<Self>, result: i32, room: BytesMut) {
        self.state.borrow_mut().armed = Armed::No;
        let mut room = room;
        match usize::try_from(result) {
            Ok(0) => self.ended(End::Eof),
            Ok(n) => {
                // SAFETY: `room` was empty, and the kernel has written `n` bytes into its spare capacity.
                unsafe { room.advance_mut(n) };
                self.arrive(Arrived::Kept(room), n);
            }
            Err(_) => self.failed(-result),
        }
        self.wake();
    }

    /// Restarts a receive that waited for a free buffer.
    pub(super) fn resume(self: &Rc<Self>) {
        self.is_starved.set(false);
        if !self.has_reader.get() || self.is_closed.get() || self.armed() != Armed::No {
            return;
        }
        if self.arm_many().is_err() {
            self.wake(); // the reader then gets the error itself
        }
    }

    /// Copies lent buffers to the heap, because free buffers are scarce. Does nothing if there is a reader, which will
    /// take the bytes soon.
    pub(super) fn copy_out(self: &Rc<Self>) {
        self.is_holder.set(false);
        if self.has_reader.get() {
            return;
        }
        let mut state = self.state.borrow_mut();
        let mut copy = BytesMut::with_capacity(state.unread);
        let mut arrived = VecDeque::with_capacity(1);
        for part in state.arrived.drain(..) {
            match part {
                Arrived::Lent(buffer) => copy.extend_from_slice(buffer.bytes()),
                Arrived::Kept(bytes) => copy.extend_from_slice(&bytes),
            }
        }
        if !copy.is_empty() {
            arrived.push_back(Arrived::Kept(copy));
        }
        state.arrived = arrived;
    }

    fn armed(&self) -> Armed {
        self.state.borrow().armed
    }

    fn end(&self) -> Option<End> {
        self.state.borrow().end
    }

    fn ended(&self, end: End) {
        self.state.borrow_mut().end.get_or_insert(end);
    }

    fn failed(&self, code: i32) {
        // cancelled or interrupted: the next poll starts a new request
        if code != libc::ECANCELED && code != libc::EINTR && code != libc::EAGAIN {
            self.ended(End::Error(code));
        }
    }

    fn wait(&self, cx: &mut Context<'_>) {
        self.state.borrow_mut().waker = Some(cx.waker().clone());
    }

    fn wake(&self) {
        let waker = self.state.borrow_mut().waker.take();
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    fn arrive(self: &Rc<Self>, arrived: Arrived, n: usize) {
        if self.is_closed.get() {
            return;
        }
        let (armed, unread) = {
            let mut state = self.state.borrow_mut();
            state.arrived.push_back(arrived);
            state.unread += n;
            (state.armed, state.unread)
        };
        let max = if self.has_reader.get() {
            UNREAD_BYTES_MAX
        } else {
            UNREAD_BYTES_MAX_ALONE
        };
        if let Armed::Many(key) = armed
            && unread > max
        {
            self.end_early(key);
        }
        self.hold();
    }

    /// Registers this stream with the driver if it holds buffers without a reader.
    fn hold(self: &Rc<Self>) {
        let holds_alone = !self.has_reader.get()
            && self
                .state
                .borrow()
                .arrived
                .iter()
                .any(|part| matches!(part, Arrived::Lent(_)));
        if holds_alone && !self.is_holder.replace(true) {
            self.driver.hold(self);
        }
    }

    /// Moves up to `max` arrived bytes to the end of `buf`. If it must grow, it gets room for all of them, and for
    /// `expected` bytes at least.
    fn take(&self, buf: &mut BytesMut, max: usize, expected: usize) -> usize {
        let mut state = self.state.borrow_mut();
        let room = state.unread.min(max).max(expected);
        let mut taken = 0;
        while taken < max {
            let left = max - taken;
            let Some(part) = state.arrived.front_mut() else {
                break;
            };
            let (n, is_used_up) = match part {
                Arrived::Lent(buffer) => {
                    let n = buffer.bytes().len().min(left);
                    if buf.capacity() - buf.len() < n {
                        buf.reserve(room - taken);
                    }
                    // A copy, because ring buffers are few and must be returned soon. Copying 16 KiB takes about a
                    // microsecond.
                    buf.extend_from_slice(&buffer.bytes()[..n]);
                    buffer.advance(n);
                    (n, buffer.bytes().is_empty())
                }
                Arrived::Kept(bytes) => {
                    let n = bytes.len().min(left);
                    // no copy if the bytes directly follow `buf` in memory, as after `arm_once`
                    buf.unsplit(bytes.split_to(n));
                    (n, bytes.is_empty())
                }
            };
            if is_used_up {
                state.arrived.pop_front();
            }
            taken += n;
        }
        state.unread -= taken;
        drop(state);
        turn::charge(taken);
        taken
    }

    fn end_early(&self, key: Key) {
        self.state.borrow_mut().armed = Armed::Ending;
        self.driver.cancel(key);
    }

    fn starve(self: &Rc<Self>) {
        if self.has_reader.get() && !self.is_closed.get() && !self.is_starved.replace(true) {
            self.driver.starve(self);
        }
    }

    fn arm_many(self: &Rc<Self>) -> io::Result<()> {
        self.check_alive()?;
        if self.driver.buffers.free() == 0 {
            self.starve();
            return Ok(());
        }
        let entry = opcode::RecvMulti::new(Fd(self.socket.as_raw_fd()), GROUP).build();
        // SAFETY: names only the buffer ring, which outlives the driver's ring. `self` owns the descriptor, and the
        // operation holds `self`.
        let key = unsafe { self.driver.start(entry, Operation::RecvMany(self.clone())) };
        self.state.borrow_mut().armed = Armed::Many(key);
        Ok(())
    }

    fn arm_once(self: &Rc<Self>, buf: &mut BytesMut, left: usize) -> io::Result<()> {
        self.check_alive()?;
        let wanted = ROOM_BYTES.min(left);
        if buf.capacity() - buf.len() < wanted {
            buf.reserve(wanted);
        }
        // the free end shares the allocation; `take` joins it to the caller's buffer again without a copy
        let mut room = buf.split_off(buf.len());
        let spare = room.spare_capacity_mut();
        let len = spare.len().min(left).min(ROOM_BYTES);
        let entry = opcode::Recv::new(Fd(self.socket.as_raw_fd()), spare.as_mut_ptr().cast(), len as u32)
            .flags(libc::MSG_WAITALL)
            .build();
        // SAFETY: `len` bytes fit into the spare capacity of `room`. The operation owns `room`, whose heap memory does
        // not move with it. `buf`, the other half, cannot access it. `self` owns the descriptor.
        let key = unsafe {
            self.driver.start(
                entry,
                Operation::RecvOnce {
                    receiving: self.clone(),
                    room,
                },
            )
        };
        self.state.borrow_mut().armed = Armed::Once(key);
        Ok(())
    }

    fn check_alive(&self) -> io::Result<()> {
        if self.driver.is_finished() {
            return Err(io::Error::other("its reactor has ended"));
        }
        Ok(())
    }
}
