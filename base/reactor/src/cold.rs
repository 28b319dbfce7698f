//! Cold reads: reads of file ranges that are not in the page cache. The first read of a range bypasses the cache (see
//! [`crate::reread`]), unless other consumers follow ([`crate::readers`]).
//! So a reader of old data does not evict the data that others read now, and does not make their
//! thread wait for the disk. A budget of the reactor limits the memory of all cold reads.
//!
//! `reservations of started reads and of live chunks <= budget`. Nobody waits for the budget while holding a part of
//! it: read-ahead uses only free budget, and a task with read bytes sends them first.

use std::io;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;

use crate::background;
use crate::core;
use crate::device_queue::PIECE_BYTES;
use crate::direct::BlockRange;
use crate::file::read_up_to;
use crate::metrics::Counters;
use crate::opened::OsFile;
use crate::read_ahead::{LastUse, ReadAhead};
use crate::residency::{self, Residency, ResidencyMethod};
use crate::sync::Reservation;
use crate::sys;
use crate::task::{Task, spawn};

/// How long a peer may leave read bytes unsent while other readers wait for the budget. A guess, longer than a round
/// trip across a continent.
pub(crate) const STALL_MAX: Duration = Duration::from_millis(100);

/// Bytes read, with their part of the budget.
pub(crate) struct Chunk {
    pub(crate) bytes: Bytes,
    /// Shared by all parts of one read, because they share its memory.
    reservation: Rc<Reservation>,
}

impl Chunk {
    /// Splits off the bytes after the first `len`, if there are any.
    pub(crate) fn split_off(&mut self, len: usize) -> Option<Chunk> {
        (len < self.bytes.len()).then(|| Chunk {
            bytes: self.bytes.split_off(len),
            reservation: self.reservation.clone(),
        })
    }
}

/// A running read, with its part of the budget. If dropped, the read continues to its end, because direct reads cannot
/// be cancelled. Only then does it return its part.
pub(crate) struct Started(Task<io::Result<Chunk>>);

impl Started {
    pub(crate) async fn done(self) -> io::Result<Chunk> {
        match self.0.outcome().await {
            Ok(result) => result,
            Err(lost) => Err(io::Error::other(format!("a read from the disk failed: {lost}"))),
        }
    }
}

/// Reads up to `len` bytes, fewer only at the end of the file.
#[crate::boxed(?Send)]
pub(crate) async fn read(file: &OsFile, offset: u64, len: usize) -> io::Result<Chunk> {
    begin(file, offset, len).await?.done().await
}

/// Waits for the budget, then starts a read.
#[crate::boxed(?Send)]
pub(crate) async fn begin(file: &OsFile, offset: u64, len: usize) -> io::Result<Started> {
    let blocks = BlockRange::around(offset, len)?;
    let reservation = match reserve_evicting(blocks.bytes) {
        Some(reservation) => reservation,
        None => core::current().cold.clone().reserve(blocks.bytes).await,
    };
    Ok(start(file.clone(), offset, len, reservation))
}

/// Starts to read the first piece of a range ahead of its use, unless it is in memory or being read. Returns the bytes that need no
/// further call, or `None` if there is no room now. `is_next`: its reader has nothing else ahead.
pub(crate) fn read_ahead(
    file: &OsFile,
    range: &Range<u64>,
    is_next: bool,
    last_use: &LastUse,
) -> Option<u64> {
    let (core, offset) = (core::current(), range.start);
    if let Some(end) = core.read_aheads.renew(file, offset, last_use) {
        return Some(end - offset);
    }
    if !core.read_aheads.has_room(is_next) {
        return None;
    }
    let (truncations, end) = (file.truncations(), range.end.min(file.final_bytes().unwrap_or(0)));
    let len = piece_bytes(offset, end.saturating_sub(offset));
    if len == 0 {
        return Some(range.end - offset);
    }
    if residency::of(file, offset, len as u64) == Residency::Missing {
        let reservation = core
            .cold
            .try_reserve(BlockRange::around(offset, len).ok()?.bytes)?;
        let started = ReadAhead::Started(start(file.clone(), offset, len, reservation));
        core.read_aheads
            .put(file, truncations, offset..offset + len as u64, started, last_use);
    }
    Some(len as u64)
}

/// Whether `read_ahead` has begun a read at `offset`.
pub(crate) fn is_read_ahead(file: &OsFile, offset: u64) -> bool {
    core::current().read_aheads.has(file, offset)
}

/// Takes the bytes from `offset` on that `read_ahead` has read: at least one and at most `len`.
pub(crate) async fn take_read_ahead(
    file: &OsFile,
    offset: u64,
    len: usize,
    last_use: &LastUse,
) -> Option<Chunk> {
    let core = core::current();
    let (truncations, read_ahead) = core.read_aheads.take(file, offset)?;
    let mut chunk = match read_ahead {
        // An error is ignored here: nobody has requested these bytes yet, and a later read will report it.
        ReadAhead::Started(started) => started.done().await.ok()?,
        ReadAhead::Read(chunk) => chunk,
    };
    if truncations != file.truncations() || chunk.bytes.is_empty() {
        return None;
    }
    if let Some(rest) = chunk.split_off(len) {
        let start = offset + len as u64;
        let range = start..start + rest.bytes.len() as u64;
        core.read_aheads
            .put(file, truncations, range, ReadAhead::Read(rest), last_use);
    }
    Some(chunk)
}

/// Reserves budget. Evicts bytes that were read ahead, if necessary.
fn reserve_evicting(bytes: usize) -> Option<Reservation> {
    let core = core::current();
    loop {
        match core.cold.try_reserve(bytes) {
            None if core.read_aheads.evict() => {}
            other => return other,
        }
    }
}

/// Whether other readers wait for the budget.
pub(crate) fn is_contended() -> bool {
    core::with(|core| core.cold.has_waiters()).unwrap_or(false)
}

/// The length of the first read of a file slice. Pieces end at fixed offsets, so a reader that has lost one meets those read ahead again.
pub(crate) fn piece_bytes(offset: u64, len: u64) -> usize {
    len.min(PIECE_BYTES - offset % PIECE_BYTES) as usize
}

fn start(file: OsFile, offset: u64, len: usize, reservation: Reservation) -> Started {
    core::with(|core| Counters::add(&core.counters.cold_reads, 1));
    // Not in the task: turns may begin out of order, and the earlier piece would then look like a repeated one.
    let core = core::current();
    let is_again = file.id().is_ok_and(|id| core.reread.note(id, offset, len));
    Started(spawn(async move {
        // A whole file would have the window to itself, also on a quiet disk.
        let (device, is_piece) = (file.device(), len as u64 <= PIECE_BYTES);
        let turn = match is_piece {
            true => device.turn_to_read(len as u64).await,
            false => device.turn(len as u64).await,
        };
        let is_shared = is_again || file.readers.is_shared(offset);
        // The page cache may have the bytes by now, which says nothing about the disk.
        let is_measured =
            is_piece && (!is_shared || residency::of(&file, offset, len as u64) == Residency::Missing);
        let began = crate::now();
        device.let_writes_pass().await;
        let bytes = match file.direct_file() {
            // read through the ring, not on a helper thread, because acknowledgements wait for helper threads
            Some(_) if is_shared || file.residency_method() == ResidencyMethod::Unknown => {
                sys::cache::advise_random(&*file); // only the requested range may enter the cache
                core.driver.clone().read(file, offset, len).await?
            }
            Some(direct) => direct.read(offset, len).await?,
            None => background(move || read_up_to(&file, offset, len)).await?,
        };
        if is_measured {
            turn.end_measured(bytes.len() as u64, began);
        }
        core::with(|core| Counters::add(&core.counters.cold_bytes, bytes.len() as u64));
        Ok(Chunk {
            bytes,
            reservation: Rc::new(reservation),
        })
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The budget counts whole blocks. Pieces that do not end at a block boundary would read a block twice.
    #[test]
    fn pieces_end_at_block_boundaries() {
        for offset in [0u64, 1, 4095, 4096, 100_000] {
            let len = piece_bytes(offset, u64::MAX);
            assert!((offset + len as u64).is_multiple_of(4096));
            let blocks = BlockRange::around(offset, len).expect("a range");
            assert!(blocks.bytes as u64 <= PIECE_BYTES && len > 0);
            assert_eq!(piece_bytes(offset, 10), 10);
        }
    }
}
