//! Running requests, and the descriptors and memory that they need.

use std::os::fd::OwnedFd;
use std::rc::Rc;
use std::task::Waker;

use bytes::BytesMut;

use super::listener::Accepting;
use super::receiving::Receiving;
use crate::aligned::AlignedBuf;
use crate::opened::OsFile;

/// Descriptors and memory of a request. The descriptor stays open as long as the request lives. Otherwise it could
/// close before the request is submitted, and its number could belong to another file by then.
pub(super) enum Keep {
    Nothing,
    Fd { _fd: Rc<OwnedFd> },
    File { _file: OsFile },
    Read { file: OsFile, buf: BytesMut },
    Aligned { _file: OsFile, buf: AlignedBuf },
}

/// One entry of the driver's slab. It exists from before the request is pushed until its last completion is taken.
pub(super) enum Operation {
    /// A request with one completion, which a future awaits.
    Waiting { waker: Option<Waker>, keep: Keep },
    /// Complete, but its future has not taken the result yet.
    Done { result: i32, keep: Keep },
    /// A request whose future was dropped. The memory is kept until the kernel has finished.
    Orphan { _keep: Keep },
    /// A multishot receive into the buffer ring.
    RecvMany(Rc<Receiving>),
    /// A receive directly into `room`, the free end of the caller's buffer.
    RecvOnce {
        receiving: Rc<Receiving>,
        room: BytesMut,
    },
    /// An accept. Its result belongs to the listener, not to one `accept` call.
    Accept(Rc<Accepting>),
    /// The multishot poll through which other threads wake this reactor.
    Bell,
}

impl Operation {
    /// Stores the result of a waiting request for its future. Returns the waker to wake.
    pub(super) fn done(&mut self, result: i32) -> Option<Waker> {
        let Operation::Waiting { waker, keep } = self else {
            return None;
        };
        let waker = waker.take();
        let keep = std::mem::replace(keep, Keep::Nothing);
        *self = Operation::Done { result, keep };
        waker
    }

    /// Marks a waiting request whose future was dropped.
    pub(super) fn orphan(&mut self) {
        if let Operation::Waiting { keep, .. } = self {
            *self = Operation::Orphan {
                _keep: std::mem::replace(keep, Keep::Nothing),
            };
        }
    }
}
