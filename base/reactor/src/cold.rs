//! Cold reads: reads of file ranges that are not in the page cache. The first read of a range bypasses the cache (see
//! [`crate::reread`]), unless other consumers follow ([`crate::readers`]).
//! So a reader of old data does not evict the data that others read now, and does not make their
//! thread wait for the disk. A budget of the reactor limits the memory of all cold reads.
//!
//! `reservations of started reads and of live chunks <= budget`. Nobody waits for the budget while holding a part of
//! it: read-ahead uses only free budget, and a task with read bytes sends them first.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;

use crate::background;
use crate::core;
use crate::device::Device;
use crate::device_queue::PIECE_BYTES;
use crate::direct::BlockRange;
use crate::file::read_up_to;
use crate::metrics::Counters;
use crate::opened::OsFile;
use crate::read_ahead::ReadAhead;
use crate::residency::{self, Residency, ResidencyMethod};
use crate::sync::Reservation;
use crate::sys;
use crate::task::{Task, spawn};

/// Between two measured sizes: 256 KiB (780-900 MB/s, one at a time) and 1 MiB (870-1,330 MB/s). With one read ahead, a
/// fetch of 1 MiB from one partition overlaps reading and sending.
pub(crate) const READ_BYTES: usize = 512 * 1024;

/// Parallel reads of one reactor. On the virtio disk of docs/reference/performance.md, 1, 2, 4 and 8 give 0.88, 0.91, 0.95 and 1.0 GB/s.
pub(crate) const READS_MAX: usize = 4;

/// How long a peer may leave read bytes unsent while other readers wait for the budget. A guess, longer than a round
/// trip across a continent.
pub(crate) const STALL_MAX: Duration = Duration::from_millis(100);

/// Reads ahead of one sequential reader: two fetches of Kafka's default size for a partition.
const READS_AHEAD: usize = 4;

/// The known access pattern of a file's reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reader {
    Unknown,
    /// The reader has requested bytes that were read ahead.
    Sequential,
}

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

/// Starts a read ahead of its use, if the budget has room now.
pub(crate) fn try_begin(file: &OsFile, offset: u64, len: usize) -> Option<Started> {
    let blocks = BlockRange::around(offset, len).ok()?;
    Some(start(file.clone(), offset, len, reserve_evicting(blocks.bytes)?))
}

/// Starts to read the ranges that the client will probably request next, from `offset` on, while the budget has room.
pub(crate) fn read_ahead(file: &OsFile, offset: u64, reader: Reader) {
    let core = core::current();
    let reads = match reader {
        Reader::Sequential if file.device().is_quiet() => READS_AHEAD,
        Reader::Sequential | Reader::Unknown => 1,
    };
    let (begun, mut offset) = core.read_aheads.renew(file, offset);
    let truncations = file.truncations();
    for count in begun..reads {
        let left = file.final_bytes().map_or(0, |len| len.saturating_sub(offset));
        let len = window(file.device(), offset, usize::try_from(left).unwrap_or(usize::MAX));
        if len == 0
            || !core.read_aheads.has_room(count)
            || residency::of(file, offset, len as u64) != Residency::Missing
        {
            return;
        }
        let Some(reservation) = core.cold.try_reserve(READ_BYTES) else {
            return;
        };
        let started = ReadAhead::Started(start(file.clone(), offset, len, reservation));
        let end = offset + len as u64;
        core.read_aheads.put(file, truncations, offset..end, started);
        offset = end;
    }
}

/// Whether `read_ahead` has begun a read at `offset`.
pub(crate) fn is_read_ahead(file: &OsFile, offset: u64) -> bool {
    core::current().read_aheads.has(file, offset)
}

/// Takes the bytes from `offset` on that `read_ahead` has read: at least one and at most `len`.
pub(crate) async fn take_read_ahead(file: &OsFile, offset: u64, len: usize) -> Option<Chunk> {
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
            .put(file, truncations, range, ReadAhead::Read(rest));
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

/// The length of the first read of a file slice. It ends at a block boundary, so that the next read begins at one.
pub(crate) fn window(device: Device, offset: u64, len: usize) -> usize {
    let most = match device.is_quiet() {
        true => READ_BYTES,
        false => PIECE_BYTES as usize,
    };
    let skip = (offset % crate::BLOCK_BYTES as u64) as usize;
    len.min(most - skip)
}

fn start(file: OsFile, offset: u64, len: usize, reservation: Reservation) -> Started {
    core::with(|core| Counters::add(&core.counters.cold_reads, 1));
    Started(spawn(async move {
        let core = core::current();
        let _slot = core.cold_reads.reserve(1).await;
        let _turn = file.device().turn_to_read(len as u64).await;
        let is_again = file.id().is_ok_and(|id| core.reread.note(id, offset, len));
        let is_shared = is_again || file.readers.is_shared(offset);
        let bytes = match file.direct_file() {
            // read through the ring, not on a helper thread, because acknowledgements wait for helper threads
            Some(_) if is_shared || file.residency_method() == ResidencyMethod::Unknown => {
                sys::cache::advise_random(&*file); // only the requested range may enter the cache
                core.driver.clone().read(file, offset, len).await?
            }
            Some(direct) => direct.read(offset, len).await?,
            None => background(move || read_up_to(&file, offset, len)).await?,
        };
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

    /// The budget counts whole blocks. Windows that do not end at a block boundary would read a block twice.
    #[test]
    fn windows_end_at_block_boundaries() {
        for offset in [0u64, 1, 4095, 4096, 100_000] {
            let len = window(Device::default(), offset, usize::MAX);
            assert!((offset + len as u64).is_multiple_of(4096));
            let blocks = BlockRange::around(offset, len).expect("a range");
            assert!(blocks.bytes <= READ_BYTES && len > 0);
            assert_eq!(window(Device::default(), offset, 10), 10);
        }
    }
}
