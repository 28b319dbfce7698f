//! A [`Transport`] as hyper reads and writes it.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::BytesMut;
use futures_util::future::LocalBoxFuture;
use hyper::rt::{Read, ReadBufCursor, Write};
use net::transport::Transport;
use reactor::SendChunk;

use super::Connection;

/// A client must read this much within [`SEND_TIMEOUT`].
const SEND_BYTES_MAX: usize = 64 * 1024;
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Stream {
    transport: Transport,
    connection: Rc<Connection>,
    received: BytesMut,
    receiving: Option<LocalBoxFuture<'static, io::Result<BytesMut>>>,
    /// Bytes that count as written. The next write or flush waits for them.
    sending: Option<LocalBoxFuture<'static, io::Result<()>>>,
}

impl Stream {
    pub fn new(transport: Transport, connection: Rc<Connection>) -> Stream {
        Stream {
            transport,
            connection,
            received: BytesMut::new(),
            receiving: None,
            sending: None,
        }
    }
}

impl Read for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        mut room: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.received.is_empty() {
            let receiving = this.receiving.get_or_insert_with(|| {
                let transport = this.transport.clone();
                Box::pin(async move {
                    let mut received = BytesMut::new();
                    transport.recv(&mut received).await.map(|_| received)
                })
            });
            let received = ready!(receiving.as_mut().poll(cx));
            this.receiving = None;
            // hyper drops the request of a client that has left. But a probe may end its side and still read the answer, and a
            // client with a wrong password must keep its connection slot during the delay.
            let has_ended = !received.as_ref().is_ok_and(|bytes| !bytes.is_empty());
            if has_ended && this.connection.is_short_request() {
                return Poll::Pending;
            }
            this.received = received?;
        }
        let count = room.remaining().min(this.received.len());
        room.put_slice(&this.received.split_to(count));
        Poll::Ready(Ok(()))
    }
}

impl Write for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.as_mut().poll_flush(cx))?;
        // A copy, because hyper only lends the bytes, and the kernel may need them after this call.
        let mut bytes = Vec::new();
        for slice in slices {
            bytes.extend_from_slice(&slice[..slice.len().min(SEND_BYTES_MAX - bytes.len())]);
        }
        let (count, transport) = (bytes.len(), self.transport.clone());
        self.sending = Some(Box::pin(async move {
            let sending = transport.send(vec![SendChunk::Bytes(bytes.into())]);
            let sent = reactor::timeout(SEND_TIMEOUT, sending).await;
            sent.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
        }));
        Poll::Ready(Ok(count))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let Some(sending) = &mut self.sending {
            let sent = ready!(sending.as_mut().poll(cx));
            self.sending = None;
            sent?;
            self.connection.has_sent();
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.as_mut().poll_flush(cx))?;
        self.transport.shutdown();
        Poll::Ready(Ok(()))
    }
}
