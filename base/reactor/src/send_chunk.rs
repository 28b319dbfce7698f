//! The pieces of a send, and the loop that sends them.

use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::io;
use std::ops::Range;
use std::os::fd::RawFd;
use std::pin::pin;

use bytes::{Buf, Bytes, BytesMut};

use crate::cold::{self, Chunk};
use crate::core;
use crate::file::File;
use crate::inspector::Inspector;
use crate::metrics::Counters;
use crate::opened::OsFile;
use crate::read_plan::ReadPlan;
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

    /// Like [`SendChunk::gather`], but blocks and asks no inspector. So a test sees the bytes as the files have them.
    #[cfg(feature = "simulation")]
    pub fn read_unchecked(pieces: &[SendChunk]) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for piece in pieces {
            let at = bytes.len();
            match piece {
                SendChunk::Bytes(piece) => bytes.extend_from_slice(piece),
                SendChunk::File { file, offset, .. } => {
                    bytes.resize(at + piece.len(), 0);
                    file.read_exact_at(&mut bytes[at..], *offset)?;
                }
            }
        }
        Ok(bytes)
    }
}

/// Most bytes per system call. A large response then leaves room for others in the turn. And if pages leave the cache
/// between the check and the sendfile, others wait only briefly.
const SLICE_BYTES: usize = 256 * 1024;

/// One question to the page cache covers this many bytes.
const CACHED_BYTES: u32 = 512 * 1024;

/// Pieces that are being sent. Empty pieces are dropped at the start.
pub struct Outgoing {
    pieces: VecDeque<SendChunk>,
    front: Front,
    /// `None` until a slice is not in the page cache.
    plan: Option<Box<ReadPlan>>,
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

impl Outgoing {
    pub fn new(pieces: Vec<SendChunk>) -> Outgoing {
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
            front: Front::Unknown,
            plan: None,
        }
    }

    pub fn is_empty(&self) -> bool {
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
        let checked_bytes = u64::from(CACHED_BYTES.min(*len));
        if !matches!(self.front, Front::Loading)
            && !cold::is_read_ahead(os, *offset)
            && residency::of(os, *offset, checked_bytes) == Residency::Cached
        {
            let until = *offset + checked_bytes;
            self.front = Front::Cached { until };
            return Ok(());
        }
        let plan = self
            .plan
            .get_or_insert_with(|| Box::new(ReadPlan::new(slices_of(&self.pieces))));
        let piece_bytes = cold::piece_bytes(*offset, u64::from(*len));
        let chunk = match cold::take_read_ahead(os, *offset, piece_bytes, &plan.last_use).await {
            Some(chunk) => {
                plan.fill(chunk.bytes.len());
                chunk
            }
            None => {
                let started = cold::begin(os, *offset, piece_bytes).await?;
                plan.fill(piece_bytes);
                started.done().await?
            }
        };
        // a short read is sent as it is, like sendfile does; the next read is then empty
        if chunk.bytes.is_empty() {
            return Err(ends_early(*offset, *len as usize));
        }
        self.front = Front::Read(chunk);
        Ok(())
    }

    /// For a sender that needs all bytes in memory, as TLS does. Passes the next ones to `take`, and returns their number, which is at most
    /// `bytes_max` and may be 0. `room` is for those of the page cache. Wait for the peer through [`Outgoing::wait_for`].
    pub async fn pass_next(
        &mut self,
        bytes_max: usize,
        room: &mut Vec<u8>,
        take: impl FnOnce(&[io::IoSlice<'_>]) -> io::Result<()>,
    ) -> io::Result<usize> {
        // A simulated file has no page cache.
        if let Some(piece @ SendChunk::File { file, .. }) = self.pieces.front()
            && file.os().is_err()
        {
            self.pieces[0] = SendChunk::Bytes(SendChunk::gather(std::slice::from_ref(piece)).await?.freeze());
        }
        self.prepare().await?;
        let Some(SendChunk::File {
            file,
            offset,
            len,
            inspector,
        }) = self.pieces.front_mut()
        else {
            let mut slices = [io::IoSlice::new(&[]); sys::socket::SEND_SLICES_MAX];
            let (count, _) = self.leading_bytes(&mut slices, bytes_max);
            take(&slices[..count])?;
            let bytes = slices[..count].iter().map(|slice| slice.len()).sum();
            self.advance_bytes(bytes);
            return Ok(bytes);
        };
        let part = match &self.front {
            Front::Read(Chunk { bytes, .. }) => &bytes[..bytes.len().min(bytes_max)],
            Front::Cached { until } => {
                let bytes = bytes_max.min((until - *offset).min(u64::from(*len)) as usize);
                room.resize(room.len().max(bytes), 0);
                match residency::read_cached(file.os()?, &mut room[..bytes], *offset) {
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                        self.front = Front::Loading;
                        return Ok(0);
                    }
                    read => read.map(|()| &room[..bytes])?,
                }
            }
            Front::Loading | Front::Unknown => unreachable!("`prepare` has looked"),
        };
        inspector.show(*offset, part)?;
        take(&[io::IoSlice::new(part)])?;
        let bytes = part.len();
        self.advance_file(bytes);
        Ok(bytes)
    }

    /// Waits for the peer. Gives up the bytes that were read if it takes long, and other readers need the budget. They are read again later.
    pub async fn wait_for(&mut self, peer: impl Future<Output = io::Result<()>>) -> io::Result<()> {
        let mut peer = pin!(peer);
        while let Front::Read(_) = self.front {
            match timeout(cold::STALL_MAX, peer.as_mut()).await {
                Ok(result) => return result,
                Err(Elapsed) if cold::is_contended() => {
                    core::with(|core| Counters::add(&core.counters.cold_given_up, 1));
                    self.front = Front::Unknown;
                }
                Err(Elapsed) => {}
            }
        }
        peer.await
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
        let (count, file_follows) = self.leading_bytes(&mut slices, SLICE_BYTES);
        lending::send(socket, &slices[..count], file_follows)
    }

    /// Fills `slices` with at most `room` bytes of the first pieces in memory. Returns their number, and whether a file follows.
    #[inline]
    fn leading_bytes<'s>(&'s self, slices: &mut [io::IoSlice<'s>], mut room: usize) -> (usize, bool) {
        let mut count = 0;
        for piece in &self.pieces {
            match piece {
                SendChunk::Bytes(bytes) if count < slices.len() && room > 0 => {
                    let part = &bytes[..bytes.len().min(room)];
                    slices[count] = io::IoSlice::new(part);
                    count += 1;
                    room -= part.len();
                }
                SendChunk::Bytes(_) => break,
                SendChunk::File { .. } => return (count, true),
            }
        }
        (count, false)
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
        if let Some(plan) = &mut self.plan {
            plan.note_sent(n);
        }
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
        self.front = Front::Unknown;
    }
}

fn slices_of(pieces: &VecDeque<SendChunk>) -> Vec<(OsFile, Range<u64>)> {
    let slice_of = |piece: &SendChunk| match piece {
        SendChunk::File {
            file, offset, len, ..
        } => Some((file.os().ok()?.clone(), *offset..offset + u64::from(*len))),
        SendChunk::Bytes(_) => None,
    };
    pieces.iter().filter_map(slice_of).collect()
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
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => outgoing.wait_for(writable()).await?,
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) => return Err(e),
        }
    }
    Ok(())
}
