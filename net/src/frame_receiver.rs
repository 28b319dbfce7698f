//! The frames that arrive on a connection, one after the other.

use std::io;

use bytes::BytesMut;
use reactor::sync::{Budget, Reservation};

use crate::frame::{FrameError, missing_bytes, next_frame};
use crate::transport::Transport;

/// A rest of a frame that is longer than this is received straight into its buffer (one buffer of the kernel's ring
/// holds a shorter one).
const EXACT_RECEIVE_BYTES_MIN: usize = 16 * 1024;

/// Why a connection can only be closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LostConnection {
    #[error("connection lost: {0}")]
    Io(io::ErrorKind),
    #[error("the peer sent no valid frame: {0}")]
    Frame(#[from] FrameError),
    #[error("the broker answered request {correlation_id}, which nobody asked")]
    UnknownAnswer { correlation_id: i32 },
}

impl From<io::Error> for LostConnection {
    fn from(error: io::Error) -> LostConnection {
        LostConnection::Io(error.kind())
    }
}

impl From<io::ErrorKind> for LostConnection {
    fn from(kind: io::ErrorKind) -> LostConnection {
        LostConnection::Io(kind)
    }
}

/// Receives one frame and no byte after it, so that another reader can go on. A long frame takes its memory from
/// `room` as its bytes arrive, until the reservation is dropped. It never waits for memory: frames that are half
/// received would wait for each other.
///
/// # Errors
/// `UnexpectedEof` if the peer has ended its side, and `OutOfMemory` if `room` is used up.
pub async fn receive_single(
    transport: &Transport,
    frame_bytes_max: usize,
    room: Option<&Budget>,
) -> Result<(BytesMut, Option<Reservation>), LostConnection> {
    let mut received = BytesMut::new();
    transport.recv_exact(&mut received, 4).await?;
    let size = missing_bytes(&received, frame_bytes_max)?.unwrap_or(0);
    let mut reserved: Option<Reservation> = None;
    for arrived in (0..size).step_by(FREE_BYTES_MAX) {
        let bytes = (size - arrived).min(FREE_BYTES_MAX);
        transport.recv_exact(&mut received, bytes).await?;
        let Some(room) = room.filter(|_| arrived > 0) else {
            continue;
        };
        let more = match size <= OVERTAKING_BYTES_MAX {
            true => room.try_overtake(bytes),
            false => room.try_reserve(bytes),
        };
        let more = more.ok_or(io::ErrorKind::OutOfMemory)?;
        match &mut reserved {
            Some(reserved) => reserved.merge(more),
            none => *none = Some(more),
        }
    }
    Ok((received.split_off(4), reserved))
}

/// The first bytes of a frame need no reservation, and the others are reserved in steps of this size. Passwords and most
/// tokens fit.
const FREE_BYTES_MAX: usize = 8 * 1024;
/// A frame up to this size may take the part that a budget keeps. The largest tickets of Kerberos fit.
const OVERTAKING_BYTES_MAX: usize = 64 * 1024;

pub struct FrameReceiver {
    transport: Transport,
    received: BytesMut,
    frame_bytes_max: usize,
    /// The last frame was long. An ordinary receive would bring the next one into the kernel's ring, and cost a copy.
    expects_long: bool,
}

impl FrameReceiver {
    /// Receives from `transport`, as the only one. A frame longer than `frame_bytes_max` is an error.
    pub fn new(transport: Transport, frame_bytes_max: usize) -> FrameReceiver {
        FrameReceiver {
            transport,
            received: BytesMut::new(),
            frame_bytes_max,
            expects_long: false,
        }
    }

    /// Changes the longest frame that is accepted from now on.
    pub fn accept_up_to(&mut self, frame_bytes_max: usize) {
        self.frame_bytes_max = frame_bytes_max;
    }

    /// The next whole frame, without its length. Dropped while it waits, it loses nothing.
    ///
    /// # Errors
    /// `UnexpectedEof` if the peer has ended its side, also between two frames.
    pub async fn receive(&mut self) -> Result<BytesMut, LostConnection> {
        loop {
            if let Some(frame) = next_frame(&mut self.received, self.frame_bytes_max)? {
                self.expects_long = frame.len() > EXACT_RECEIVE_BYTES_MIN;
                return Ok(frame);
            }
            match missing_bytes(&self.received, self.frame_bytes_max)? {
                Some(missing) if missing >= EXACT_RECEIVE_BYTES_MIN => {
                    self.transport.recv_exact(&mut self.received, missing).await?;
                }
                None if self.expects_long => {
                    let missing = size_of::<i32>() - self.received.len();
                    self.transport.recv_exact(&mut self.received, missing).await?;
                }
                _ => {
                    if self.transport.recv(&mut self.received).await? == 0 {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    }
                }
            }
        }
    }
}
