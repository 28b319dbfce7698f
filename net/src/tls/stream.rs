//! An encrypted connection.

use std::cell::{Cell, RefCell};
use std::io::{self, BufRead, IoSlice, Write};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use reactor::{Outgoing, SendChunk, Socket};
use rustls::Connection;
use rustls::pki_types::CertificateDer;
use types::Principal;

use super::handshake::{HandshakeError, is_tls, shake_hands};

/// The most bytes that one receive appends, as for plain sockets.
const RECV_BYTES_MAX: usize = 128 * 1024;
/// Plain bytes that are encrypted, and then sent, at once. While it sends, a connection has three buffers of about this
/// size, however long its answer is.
const PART_BYTES: usize = 64 * 1024;
/// The most plain bytes of a TLS record, and more than its header and its seal take.
const RECORD_BYTES: usize = 16 * 1024;
const RECORD_EXTRA_BYTES: usize = 64;

/// `arrived` is empty whenever a receive waits: all of it is in the session or with the caller. So a receive that is
/// dropped loses nothing.
pub(crate) struct TlsStream {
    socket: Socket,
    pub(super) session: RefCell<Connection>,
    /// Received, and not decrypted.
    arrived: RefCell<BytesMut>,
    /// Plain bytes that were encrypted since the last send.
    encrypted: Cell<usize>,
    /// The peer has said that it sends no more.
    pub(super) has_ended: Cell<bool>,
    /// A send has begun. Stays true if it fails: a part of a record may be on its way.
    is_sending: Cell<bool>,
    principal: Principal,
}

impl TlsStream {
    /// Returns when the peer may be sent requests.
    pub(crate) async fn establish(
        socket: Socket,
        session: impl Into<Connection>,
    ) -> Result<TlsStream, HandshakeError> {
        let stream = TlsStream::new(socket, session, BytesMut::new());
        shake_hands(&stream).await?;
        Ok(stream)
    }

    /// The handshake comes next. The peer has already sent `arrived`.
    pub(super) fn new(socket: Socket, session: impl Into<Connection>, arrived: BytesMut) -> TlsStream {
        let mut session = session.into();
        // `send` never gives it more than `PART_BYTES`
        session.set_buffer_limit(None);
        TlsStream {
            socket,
            session: RefCell::new(session),
            arrived: RefCell::new(arrived),
            encrypted: Cell::new(0),
            has_ended: Cell::new(false),
            is_sending: Cell::new(false),
            principal: Principal::anonymous(),
        }
    }

    pub(crate) fn peer_certificates(&self) -> Vec<CertificateDer<'static>> {
        let session = self.session.borrow();
        session.peer_certificates().unwrap_or_default().to_vec()
    }

    pub(super) fn set_principal(&mut self, principal: Principal) {
        self.principal = principal;
    }

    /// The owner of the client's certificate.
    pub(crate) fn principal(&self) -> &Principal {
        &self.principal
    }

    pub(crate) fn socket(&self) -> &Socket {
        &self.socket
    }

    pub(crate) async fn recv(&self, buffer: &mut BytesMut) -> io::Result<usize> {
        loop {
            let received = self.decrypt(buffer, RECV_BYTES_MAX)?;
            if received > 0 || self.has_ended.get() || !self.fill().await? {
                return Ok(received);
            }
        }
    }

    pub(crate) async fn recv_exact(&self, buffer: &mut BytesMut, n: usize) -> io::Result<()> {
        let mut left = n;
        while left > 0 {
            let received = self.decrypt(buffer, left)?;
            left -= received;
            if received == 0 && (self.has_ended.get() || !self.fill().await?) {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(())
    }

    /// Receives encrypted bytes. False if the peer has ended its side. Many clients do so without a `close_notify`, and
    /// frames have lengths, so no attacker can shorten a message.
    pub(super) async fn fill(&self) -> io::Result<bool> {
        if !self.arrived.borrow().is_empty() {
            return Ok(true); // received before the handshake
        }
        let mut arrived = BytesMut::new();
        let received = self.recv_raw(&mut arrived).await?;
        self.arrived.replace(arrived);
        Ok(received > 0)
    }

    pub(super) async fn recv_raw(&self, buffer: &mut BytesMut) -> io::Result<usize> {
        self.socket.recv(buffer).await
    }

    /// Appends at most `most` bytes of those that have arrived.
    fn decrypt(&self, buffer: &mut BytesMut, most: usize) -> io::Result<usize> {
        let mut session = self.session.borrow_mut();
        let mut arrived = self.arrived.borrow_mut();
        let mut appended = 0;
        loop {
            let processed = session.process_new_packets();
            appended += take_plain(&mut session, buffer, most - appended);
            if appended == most {
                return Ok(appended);
            }
            match processed {
                Ok(state) => self.has_ended.set(state.peer_has_closed()),
                // the next call gets it again
                Err(_) if appended > 0 => return Ok(appended),
                Err(error) => return Err(failure(error)),
            }
            if arrived.is_empty() || self.has_ended.get() {
                // an idle connection needs no buffer
                *arrived = BytesMut::new();
                return Ok(appended);
            }
            session.read_tls(&mut (&mut *arrived).reader())?;
        }
    }

    /// Sends all chunks. Reads slices of files part by part.
    pub(crate) async fn send(&self, chunks: Vec<SendChunk>) -> io::Result<()> {
        if self.is_sending.replace(true) {
            return Err(io::Error::new(
                io::ErrorKind::ResourceBusy,
                "another task sends on this connection, or its last send has failed",
            ));
        }
        let (mut outgoing, mut room, mut unsent) = (Outgoing::new(chunks), Vec::new(), 0);
        while !outgoing.is_empty() {
            let encrypt = |slices: &[IoSlice<'_>]| self.encrypt(slices);
            unsent += outgoing.pass_next(PART_BYTES, &mut room, encrypt).await?;
            if unsent >= PART_BYTES || outgoing.is_empty() {
                outgoing.wait_for(self.flush()).await?;
                unsent = 0;
            }
        }
        self.is_sending.set(false);
        Ok(())
    }

    fn encrypt(&self, slices: &[IoSlice<'_>]) -> io::Result<()> {
        let plain: usize = slices.iter().map(|slice| slice.len()).sum();
        self.encrypted.set(self.encrypted.get() + plain);
        // it takes everything, because its buffer has no limit
        self.session
            .borrow_mut()
            .writer()
            .write_vectored(slices)
            .map(drop)
    }

    /// Sends what the session has to say.
    pub(super) async fn flush(&self) -> io::Result<()> {
        let encrypted = self.take_encrypted()?;
        if encrypted.is_empty() {
            return Ok(());
        }
        self.socket.send(vec![SendChunk::Bytes(encrypted)]).await
    }

    fn take_encrypted(&self) -> io::Result<Bytes> {
        let mut session = self.session.borrow_mut();
        // Growing step by step would copy the records twice more.
        let plain = self.encrypted.take();
        let room = plain + (plain / RECORD_BYTES + 1) * RECORD_EXTRA_BYTES;
        let mut encrypted = BytesMut::with_capacity(room).writer();
        while session.wants_write() {
            session.write_tls(&mut encrypted)?;
        }
        Ok(encrypted.into_inner().freeze())
    }

    /// Says goodbye, or why, if there is a reason. Some clients report an error if a connection ends without it.
    pub(crate) fn shutdown(&self) {
        // after a failed handshake the peer knows why, or it speaks another protocol
        if !self.is_sending.get() && !self.is_handshaking() {
            self.session.borrow_mut().send_close_notify();
            if let Ok(farewell) = self.take_encrypted()
                && !farewell.is_empty()
            {
                self.socket.send_last(farewell);
            }
        }
        self.socket.shutdown();
    }

    pub(super) fn is_handshaking(&self) -> bool {
        self.session.borrow().is_handshaking()
    }

    pub(super) fn arrived_is_tls(&self) -> bool {
        is_tls(&self.arrived.borrow())
    }

    /// Continues the handshake with the bytes that have arrived. Requests may follow them, and stay for `decrypt`.
    pub(super) fn handshake_step(&self) -> Result<(), rustls::Error> {
        let mut session = self.session.borrow_mut();
        let mut arrived = self.arrived.borrow_mut();
        while session.is_handshaking() && !arrived.is_empty() {
            let read = session.read_tls(&mut (&mut *arrived).reader());
            read.map_err(|error| rustls::Error::General(error.to_string()))?;
            session.process_new_packets()?;
        }
        Ok(())
    }
}

impl Drop for TlsStream {
    fn drop(&mut self) {
        self.shutdown();
    }
}

/// With TLS 1.3, a client learns here that the server has refused its certificate.
fn failure(error: rustls::Error) -> io::Error {
    let kind = match error {
        rustls::Error::AlertReceived(_) => io::ErrorKind::PermissionDenied,
        _ => io::ErrorKind::InvalidData,
    };
    io::Error::new(kind, error)
}

/// Moves decrypted bytes to the end of `buffer`.
fn take_plain(session: &mut Connection, buffer: &mut BytesMut, most: usize) -> usize {
    let mut reader = session.reader();
    let mut taken = 0;
    while taken < most {
        // an error says that there is nothing now, or that the peer has ended its side
        let Ok(plain) = reader.fill_buf() else { break };
        let part = plain.len().min(most - taken);
        if part == 0 {
            break;
        }
        buffer.extend_from_slice(&plain[..part]);
        reader.consume(part);
        taken += part;
    }
    taken
}
