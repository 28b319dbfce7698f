//! The pieces of a send, and the loop that sends them.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::os::fd::RawFd;

use bytes::{Buf, Bytes, BytesMut};

use crate::cold::{self, Chunk, Reader, Started};
use crate::core;
use crate::file::File;
use crate::inspector::Inspector;
use crate::metrics::Counters;
use crate::residency::{self, Residency};
use crate::timers::{Elapsed, timeout};
use crate::{lending, sys, turn};

#[derive(Clone, Debug)]
pub enum SendChunk {
    Bytes(Bytes),
    /// `len` bytes of a file from `offset` on. The file must still have them when they are sent.
    File {
        file: File,
        offset: u64,
        len: u32,
        /// Whoever sends the slice shows it the bytes first.
        inspector: Inspector,
    },
}

impl SendChunk {
    /// Bytes still to send.
    pub fn len(&self) -> usize {
        match self {
            SendChunk::Bytes(bytes) => bytes.len(),
            SendChunk::File { len, .. } => *len as usize,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Reads all pieces into memory. Fails if an inspector rejects its slice.
    pub async fn gather(pieces: &[SendChunk]) -> io::Result<BytesMut> {
        let mut bytes = BytesMut::with_capacity(pieces.iter().map(SendChunk::len).sum());
        for piece in pieces {
            match piece {
                SendChunk::Bytes(piece) => bytes.extend_from_slice(piece),
                SendChunk::File {
                    file,
                    offset,
                    len,
                    inspector,
                } => {
                    let read = file.read(*offset, *len as usize).await?;
                    inspector.clone().show(*offset, &read)?;
                    bytes.extend_from_slice(&read);
                }
            }
        }
        Ok(bytes)
    }
}

/// Most bytes per system call. A large response then leaves room for others in the turn. And if pages leave the cache
/// between the check and the sendfile, others wait only briefly.
const SLICE_BYTES: usize = 256 * 1024;

/// Pieces that are being sent. Empty pieces are dropped at the start.
pub(crate) struct Outgoing {
    pieces: VecDeque<SendChunk>,
    /// Number of pieces that are completely sent. It keeps the number of a piece constant while the piece moves to the
    /// front.
    gone: u64,
    front: Front,
    ahead: Option<Ahead>,
}

/// The source of the next bytes, if the first piece is a slice of a file.
enum Front {
    Unknown,
    /// The bytes are in the page cache, up to this offset of the file.
    Cached {
        until: u64,
    },
    /// The bytes counted as cached, but reading them would wait for the disk.
    Loading,
    /// The bytes were not in the cache and have been read. Never empty.
    Read(Chunk),
}

/// A read that runs while earlier bytes are sent.
struct Ahead {
    piece: u64,
    offset: u64,
    reading: Started,
}

impl Outgoing {
    pub(crate) fn new(pieces: Vec<SendChunk>) -> Outgoing {
        let mut pieces = VecDeque::from(pieces);
        pieces.retain(|piece| !piece.is_empty());
        for piece in &pieces {
            if let SendChunk::File {
                file, offset, len, ..
            } = piece
                && let Ok(os) = file.os()
            {
                os.readers.note(*offset, u64::from(*len));
            }
        }
        Outgoing {
            pieces,
            gone: 0,
            front: Front::Unknown,
            ahead: None,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pieces.is_empty()
    }

    /// Makes sure that the next `send_some` does not block the thread on the disk.
    async fn prepare(&mut self) -> io::Result<()> {
        let Some(SendChunk::File {
            file, offset, len, ..
        }) = self.pieces.front()
        else {
            return Ok(());
        };
        let os = file.os()?;
        match self.front {
            Front::Read(_) => return Ok(()),
            Front::Cached { until } if *offset < until => return Ok(()),
            Front::Cached { .. } | Front::Loading | Front::Unknown => {}
        }
        let window = cold::window(os.device(), *offset, *len as usize);
        // Dropped if it is for another position: it would hold budget while this task waits for more.
        let ahead = self.ahead.take();
        let ahead = ahead.filter(|ahead| (ahead.piece, ahead.offset) == (self.gone, *offset));
        let started = match ahead {
            Some(ahead) => ahead.reading,
            None => {
                if let Some(chunk) = cold::take_read_ahead(os, *offset, window).await {
                    let read = chunk.bytes.len();
                    cold::read_ahead(os, *offset + read as u64, Reader::Sequential);
                    self.front = Front::Read(chunk);
                    self.read_ahead(read);
                    return Ok(());
                }
                match residency::of(os, *offset, window as u64) {
                    Residency::Cached if !matches!(self.front, Front::Loading) => {
                        let until = *offset + window as u64;
                        self.front = Front::Cached { until };
                        return Ok(());
                    }
                    Residency::Cached | Residency::Missing => cold::begin(os, *offset, window).await?,
                }
            }
        };
        let (offset, len) = (*offset, *len as usize);
        // Started before the first read is complete, because the device is faster with two reads at a time.
        self.read_ahead(window);
        let chunk = started.done().await?;
        // a short read is sent as it is, like sendfile does; the next read is then empty
        if chunk.bytes.is_empty() {
            return Err(ends_early(offset, len));
        }
        self.front = Front::Read(chunk);
        Ok(())
    }

    /// Starts to read the bytes after the first `window` bytes of the first piece, if they are not in the cache: the
    /// next slice to send, or the range that the client will probably request next.
    fn read_ahead(&mut self, window: usize) {
        let mut end = None;
        let mut next = None;
        for (at, piece) in self.pieces.iter().enumerate() {
            let SendChunk::File {
                file, offset, len, ..
            } = piece
            else {
                continue;
            };
            let Ok(os) = file.os() else { return };
            let skip = if at == 0 { window } else { 0 };
            let left = *len as usize - skip;
            if left > 0 {
                next = Some((at as u64, os, *offset + skip as u64, left));
                break;
            }
            end = Some((os, *offset + u64::from(*len)));
        }
        match (next, end) {
            (Some((at, os, offset, left)), _) => {
                let window = cold::window(os.device(), offset, left);
                if !cold::is_read_ahead(os, offset)
                    && residency::of(os, offset, window as u64) == Residency::Missing
                {
                    self.ahead = cold::try_begin(os, offset, window).map(|reading| Ahead {
                        piece: self.gone + at,
                        offset,
                        reading,
                    });
                }
            }
            (None, Some((os, end))) => cold::read_ahead(os, end, Reader::Unknown),
            (None, None) => {}
        }
    }

    /// Whether it holds a part of the budget for cold reads.
    fn holds_read_bytes(&self) -> bool {
        self.ahead.is_some() || matches!(self.front, Front::Read(_))
    }

    /// Drops bytes that were read but not sent. They are read again later.
    fn give_up_read_bytes(&mut self) {
        self.ahead = None;
        if let Front::Read(_) = self.front {
            self.front = Front::Unknown;
        }
    }

    /// Sends as much as the socket accepts in one call, at most `SLICE_BYTES`. Never waits.
    fn send_some(&mut self, socket: RawFd) -> io::Result<usize> {
        let bytes_follow = matches!(self.pieces.get(1), Some(SendChunk::Bytes(_)));
        match self.pieces.front_mut() {
            None => Ok(0),
            Some(SendChunk::Bytes(_)) => {
                let n = self.send_bytes(socket)?;
                self.advance_bytes(n);
                Ok(n)
            }
            Some(SendChunk::File {
                file,
                offset,
                len,
                inspector,
            }) => {
                let len = *len as usize;
                let n = match &self.front {
                    Front::Read(Chunk { bytes, .. }) => {
                        let part = &bytes[..bytes.len().min(SLICE_BYTES)];
                        let more = part.len() < bytes.len() || (part.len() == len && bytes_follow);
                        inspector.show(*offset, part)?;
                        sys::socket::send(socket, &[io::IoSlice::new(part)], more)?
                    }
                    Front::Cached { until } => {
                        let known = usize::try_from(until.saturating_sub(*offset)).unwrap_or(usize::MAX);
                        let part = len.min(known).min(SLICE_BYTES);
                        match inspector.show_cached(file.os()?, *offset + part as u64) {
                            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                                self.front = Front::Loading;
                                return Ok(0);
                            }
                            shown => shown?,
                        }
                        sys::file::send_file(socket, file.os()?, *offset, part)?
                    }
                    Front::Loading | Front::Unknown => unreachable!("`prepare` has looked"),
                };
                if n == 0 {
                    return Err(ends_early(*offset, len));
                }
                self.advance_file(n);
                Ok(n)
            }
        }
    }

    fn send_bytes(&self, socket: RawFd) -> io::Result<usize> {
        let mut slices = [io::IoSlice::new(&[]); sys::socket::SEND_SLICES_MAX];
        let mut count = 0;
        let mut room = SLICE_BYTES;
        let mut file_follows = false;
        for piece in &self.pieces {
            match piece {
                SendChunk::Bytes(bytes) if count < slices.len() && room > 0 => {
                    let part = &bytes[..bytes.len().min(room)];
                    slices[count] = io::IoSlice::new(part);
                    count += 1;
                    room -= part.len();
                }
                SendChunk::Bytes(_) => break,
                SendChunk::File { .. } => {
                    file_follows = true;
                    break;
                }
            }
        }
        lending::send(socket, &slices[..count], file_follows)
    }

    fn advance_bytes(&mut self, n: usize) {
        let mut left = n;
        while left > 0 {
            let Some(SendChunk::Bytes(bytes)) = self.pieces.front_mut() else {
                unreachable!("no more is sent than the bytes pieces in front hold")
            };
            let part = bytes.len().min(left);
            bytes.advance(part);
            left -= part;
            if bytes.is_empty() {
                self.pop();
            }
        }
    }

    fn advance_file(&mut self, n: usize) {
        let Some(SendChunk::File { offset, len, .. }) = self.pieces.front_mut() else {
            unreachable!("what was sent came from a slice of a file")
        };
        *offset += n as u64;
        *len -= n as u32; // n <= len, which is a u32
        let is_sent = *len == 0;
        if let Front::Read(chunk) = &mut self.front {
            chunk.bytes.advance(n);
            if chunk.bytes.is_empty() {
                self.front = Front::Unknown;
            }
        }
        if is_sent {
            self.pop();
        }
    }

    fn pop(&mut self) {
        self.pieces.pop_front();
        self.gone += 1;
        self.front = Front::Unknown;
    }
}

fn ends_early(end: u64, short: usize) -> io::Error {
    let text = format!("the file ends at or before {end}, but {short} more bytes were to be sent");
    io::Error::new(io::ErrorKind::UnexpectedEof, text)
}

/// Sends all pieces. `writable` waits until the socket accepts more bytes.
pub(crate) async fn send_all(
    socket: RawFd,
    outgoing: &mut Outgoing,
    writable: impl AsyncFn() -> io::Result<()>,
) -> io::Result<()> {
    while !outgoing.is_empty() {
        outgoing.prepare().await?;
        poll_fn(core::poll_proceed).await;
        match outgoing.send_some(socket) {
            Ok(n) => turn::charge(n),
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => wait(outgoing, &writable).await?,
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) => return Err(e),
        }
    }
    Ok(())
}

/// Waits for the socket. Gives up the read bytes if the peer does not take them and other readers need the budget.
async fn wait(outgoing: &mut Outgoing, writable: &impl AsyncFn() -> io::Result<()>) -> io::Result<()> {
    while outgoing.holds_read_bytes() {
        match timeout(cold::STALL_MAX, writable()).await {
            Ok(result) => return result,
            Err(Elapsed) if cold::is_contended() => {
                core::with(|core| Counters::add(&core.counters.cold_given_up, 1));
                outgoing.give_up_read_bytes();
            }
            Err(Elapsed) => {}
        }
    }
    writable().await
}
