//! Receives with `recv` when the socket is readable. Bytes of a known number go directly into the caller's buffer.

use std::future::poll_fn;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use bytes::BytesMut;

use super::{Direction, Registered};
use crate::core;
use crate::{sys, turn};

/// Most bytes of one receive of unknown size.
const RECV_BYTES: usize = 64 * 1024;
/// Bounds of the room that `recv_exact` reserves. It reserves as much as was received so far, so that the buffer grows
/// with the received bytes.
const EXACT_BYTES_MIN: usize = 64 * 1024;
const EXACT_BYTES_MAX: usize = 1024 * 1024;

pub(crate) struct Stream {
    registered: Registered,
}

impl Stream {
    pub(crate) fn new(registered: Registered) -> Stream {
        Stream { registered }
    }

    pub(crate) fn fd(&self) -> &OwnedFd {
        self.registered.fd()
    }

    pub(crate) async fn recv(&self, buf: &mut BytesMut) -> io::Result<usize> {
        self.receive(|| {
            // A copy from memory that the processor's cache holds. Otherwise each connection would keep room for the
            // longest receive, and mostly use a small part of it.
            let mut landing = self.registered.landing();
            landing.clear();
            let n = self.recv_now(&mut landing, RECV_BYTES, RECV_BYTES)?;
            buf.extend_from_slice(&landing);
            Ok(n)
        })
        .await
    }

    pub(crate) async fn recv_exact(&self, buf: &mut BytesMut, n: usize) -> io::Result<()> {
        let mut received = 0;
        while received < n {
            let left = n - received;
            let room = received.clamp(EXACT_BYTES_MIN, EXACT_BYTES_MAX).min(left);
            match self.receive(|| self.recv_now(buf, room, left)).await? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                more => received += more,
            }
        }
        Ok(())
    }

    pub(crate) async fn writable(&self) -> io::Result<()> {
        self.registered.ready(Direction::Write).await
    }

    /// One receive of at most `max` bytes, into at least `room` free bytes. Never waits.
    fn recv_now(&self, buf: &mut BytesMut, room: usize, max: usize) -> io::Result<usize> {
        // Check first: `reserve` could double a buffer that still has enough room.
        if buf.capacity() - buf.len() < room {
            buf.reserve(room);
        }
        let asked = max.min(EXACT_BYTES_MAX).min(buf.capacity() - buf.len());
        let n = sys::socket::recv(self.fd().as_raw_fd(), buf, asked)?;
        if (1..asked).contains(&n) {
            self.registered.note_short_receive();
        }
        Ok(n)
    }

    /// Calls `attempt` whenever the socket may have bytes, until it has a result.
    async fn receive(&self, mut attempt: impl FnMut() -> io::Result<usize>) -> io::Result<usize> {
        loop {
            if self.registered.is_drained() {
                self.registered.ready(Direction::Read).await?;
            }
            poll_fn(core::poll_proceed).await;
            match attempt() {
                Ok(n) => {
                    turn::charge(n);
                    return Ok(n);
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                    self.registered.ready(Direction::Read).await?;
                }
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => return Err(e),
            }
        }
    }
}
