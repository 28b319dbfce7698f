//! Accepts one connection per request. A multishot request would also take clients, and use descriptors for them, while
//! the broker wants them to wait in the kernel's backlog.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::ptr::null_mut;
use std::rc::Rc;
use std::task::{Context, Poll, Waker, ready};

use io_uring::opcode;
use io_uring::types::Fd;

use super::Driver;
use super::operation::Operation;
use crate::core;
use crate::slab::Key;
use crate::sys::fd::own;

#[derive(Default)]
struct State {
    /// An accepted connection whose `accept` call was dropped meanwhile.
    accepted: Option<OwnedFd>,
    error: Option<i32>,
    /// The running request.
    armed: Option<Key>,
    waker: Option<Waker>,
}

/// Shared by the listener and its request.
pub(super) struct Accepting {
    socket: OwnedFd,
    driver: Rc<Driver>,
    state: RefCell<State>,
}

pub(crate) struct Listener {
    accepting: Rc<Accepting>,
}

impl Listener {
    pub(crate) fn new(driver: &Rc<Driver>, socket: OwnedFd) -> Listener {
        let state = RefCell::new(State::default());
        Listener {
            accepting: Rc::new(Accepting {
                socket,
                driver: driver.clone(),
                state,
            }),
        }
    }

    pub(crate) async fn accept(&self) -> io::Result<OwnedFd> {
        poll_fn(|cx| self.accepting.poll(cx)).await
    }
}

/// Cancels the request. With its last completion the socket closes, and with it a connection that was accepted but not
/// returned.
impl Drop for Listener {
    fn drop(&mut self) {
        if let Some(key) = self.accepting.state.borrow().armed {
            self.accepting.driver.cancel(key);
        }
    }
}

impl Accepting {
    fn poll(self: &Rc<Self>, cx: &mut Context<'_>) -> Poll<io::Result<OwnedFd>> {
        ready!(core::poll_proceed(cx));
        let mut state = self.state.borrow_mut();
        if let Some(socket) = state.accepted.take() {
            return Poll::Ready(Ok(socket));
        }
        if let Some(code) = state.error.take() {
            return Poll::Ready(Err(io::Error::from_raw_os_error(code)));
        }
        if state.armed.is_none() {
            if self.driver.is_finished() {
                return Poll::Ready(Err(io::Error::other("its reactor has ended")));
            }
            let entry = opcode::Accept::new(Fd(self.socket.as_raw_fd()), null_mut(), null_mut())
                .flags(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC)
                .build();
            // SAFETY: names no memory. `self` owns the descriptor, and the operation holds `self`.
            state.armed = Some(unsafe { self.driver.start(entry, Operation::Accept(self.clone())) });
        }
        state.waker = Some(cx.waker().clone());
        Poll::Pending
    }

    pub(super) fn completed(&self, result: i32) {
        let waker = {
            let mut state = self.state.borrow_mut();
            state.armed = None;
            match result {
                // SAFETY: the kernel has just created this descriptor for us.
                0.. => state.accepted = Some(unsafe { own(result) }),
                _ if result == -libc::ECANCELED => {}
                _ => state.error = Some(-result),
            }
            state.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}
