//! Files that bypass the page cache, written in whole blocks.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;

use crate::aligned::{AlignedBuf, BLOCK_BYTES};
use crate::driver::Driver;
#[cfg(feature = "simulation")]
use crate::driver::{REAL_FILE, sim_only};
use crate::file::{OpenMode, open_os};
use crate::file_system_type::FileSystemType;
use crate::opened::{Opened, OsFile};
#[cfg(feature = "simulation")]
use crate::sim::{self, SimFile};
use crate::{background, core, sys};

/// An open file for direct I/O (`O_DIRECT`). Clones share the descriptor, which closes with the last clone and the last
/// request.
///
/// If the file system rejects O_DIRECT, at the open or at the first transfer, the file uses the page cache. A synced
/// write is then a write and an fsync: slower, but just as durable. The same holds where `RWF_DSYNC` is not known to work.
#[derive(Clone, Debug)]
pub struct DirectFile {
    kind: Kind,
    is_for_backlog: bool,
}

#[derive(Clone, Debug)]
enum Kind {
    Os(Arc<Direct>),
    #[cfg(feature = "simulation")]
    Sim(SimFile),
}

impl DirectFile {
    fn new(kind: Kind) -> DirectFile {
        DirectFile {
            kind,
            is_for_backlog: false,
        }
    }

    pub fn open(path: &Path, mode: OpenMode) -> io::Result<DirectFile> {
        #[cfg(feature = "simulation")]
        if let Some(disk) = sim::current_disk() {
            return Ok(DirectFile::new(Kind::Sim(disk.open(path, mode)?)));
        }
        let file = open_os(path, mode)?;
        // Set after the open: an open with O_DIRECT can create the file, fail, and leave the file behind.
        let is_direct = sys::file::set_direct(&file, true).is_ok();
        Ok(DirectFile::new(Kind::Os(Arc::new(Direct {
            has_dsync: FileSystemType::of(&file).is_native(),
            file: Opened::new(file),
            is_direct: AtomicBool::new(is_direct),
        }))))
    }

    /// Opens the same file again for reading, even if it was renamed or removed.
    pub(crate) fn reopen(file: &std::fs::File) -> io::Result<DirectFile> {
        Ok(DirectFile::new(Kind::Os(Arc::new(Direct {
            has_dsync: false,
            file: Opened::new(sys::file::reopen_direct(file)?),
            is_direct: AtomicBool::new(true),
        }))))
    }

    /// No producer waits for the writes through this handle. Each takes a turn, so keep them at [`PIECE_BYTES`](crate::disk::PIECE_BYTES).
    pub fn use_for_backlog(&mut self) {
        self.is_for_backlog = true;
    }

    /// Writes all of `buf`, which must be whole blocks, at a block boundary of the file. When the future resolves, the
    /// bytes and the file's new length are on stable storage. Returns the buffer. If the future is dropped earlier, the
    /// write may or may not happen, and the buffer returns to the pool after the kernel has finished with it.
    ///
    /// # Errors
    /// `InvalidInput` if `buf` or `offset` is not in whole blocks. After any other error the content of the blocks is
    /// unknown.
    pub fn write_synced(
        &self,
        buf: AlignedBuf,
        offset: u64,
    ) -> impl Future<Output = (AlignedBuf, io::Result<()>)> {
        self.write_blocks(buf, offset, Sync::Data)
    }

    /// Like [`DirectFile::write_synced`], but the bytes are on stable storage only after a sync of the file. If `buf` ends
    /// with a partial block, that block is not written.
    pub async fn write_whole_blocks(&self, buf: AlignedBuf, offset: u64) -> (AlignedBuf, io::Result<()>) {
        self.write_front(buf, offset, Sync::No).await
    }

    /// Like [`DirectFile::write_whole_blocks`], with the sync.
    pub async fn write_whole_blocks_synced(
        &self,
        buf: AlignedBuf,
        offset: u64,
    ) -> (AlignedBuf, io::Result<()>) {
        self.write_front(buf, offset, Sync::Data).await
    }

    /// Writes zeros to whole blocks, without a sync. Unlike the other writes, this one does not count as a producer's: take a
    /// [turn](crate::disk::Device::turn) for it.
    pub async fn write_zeros(&self, offset: u64, len: usize) -> io::Result<()> {
        check_blocks(len, offset)?;
        let mut zeros = AlignedBuf::with_capacity(len);
        zeros.extend_with_zeros(len);
        match &self.kind {
            Kind::Os(direct) => direct.write_all(zeros, offset, Sync::No).await.1,
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.write_direct(offset, &zeros, Sync::No).await,
        }
    }

    async fn write_front(&self, buf: AlignedBuf, offset: u64, sync: Sync) -> (AlignedBuf, io::Result<()>) {
        let (len, mut buf) = (buf.len(), buf);
        buf.truncate(len - len % BLOCK_BYTES);
        let (mut buf, result) = match buf.is_empty() {
            true => (buf, check_blocks(0, offset)),
            false => self.write_blocks(buf, offset, sync).await,
        };
        buf.set_len(len);
        (buf, result)
    }

    async fn write_blocks(&self, buf: AlignedBuf, offset: u64, sync: Sync) -> (AlignedBuf, io::Result<()>) {
        if let Err(e) = check_blocks(buf.len(), offset) {
            return (buf, Err(e));
        }
        match &self.kind {
            Kind::Os(direct) => {
                let (device, bytes) = (direct.file.device(), buf.len() as u64);
                let (backlog, _in_flight) = match self.is_for_backlog {
                    // Boxed, so that the future of a producer's write stays small.
                    true => (
                        Some((Box::pin(device.turn_for_backlog(bytes)).await, crate::now())),
                        None,
                    ),
                    false => (None, device.begin_write(bytes)),
                };
                let written = direct.write_all(buf, offset, sync).await;
                if let Some((turn, began)) = backlog.filter(|_| written.1.is_ok()) {
                    turn.end_measured(bytes, began);
                }
                written
            }
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => {
                let result = file.write_direct(offset, &buf, sync).await;
                (buf, result)
            }
        }
    }

    /// Reads up to `len` bytes from any offset, fewer only at the end of the file. Reads the blocks around them at
    /// once.
    pub async fn read(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        match &self.kind {
            Kind::Os(direct) => direct.read(offset, len).await,
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.read(offset, len).await,
        }
    }

    /// Fills `buf` to its capacity, from a block boundary of the file on. Returns the number of bytes, which is smaller
    /// at the end of the file. Blocks the thread.
    pub fn read_blocking(&self, buf: &mut AlignedBuf, offset: u64) -> io::Result<usize> {
        buf.clear();
        check_blocks(buf.capacity(), offset)?;
        match &self.kind {
            Kind::Os(direct) => direct.read_blocking(buf, offset),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => {
                let n = file.read_at(buf.all_mut(), offset)?;
                buf.set_len(n);
                Ok(n)
            }
        }
    }

    /// Writes whole blocks. They may stay in the device's cache until a sync. Blocks the thread.
    pub fn write_blocking(&self, buf: &AlignedBuf, offset: u64) -> io::Result<()> {
        check_blocks(buf.len(), offset)?;
        match &self.kind {
            Kind::Os(direct) => direct.write_blocking(buf, offset),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.write_all_at(buf, offset),
        }
    }

    pub fn sync_data_blocking(&self) -> io::Result<()> {
        match &self.kind {
            Kind::Os(direct) => sys::file::sync_data(&direct.file),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.sync_data_blocking(),
        }
    }

    /// Length in bytes.
    #[allow(clippy::len_without_is_empty)] // why: no caller needs `is_empty`
    pub fn len(&self) -> io::Result<u64> {
        match &self.kind {
            Kind::Os(direct) => direct.file.len(),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.len(),
        }
    }

    pub fn set_len(&self, len: u64) -> io::Result<()> {
        match &self.kind {
            Kind::Os(direct) => direct.file.set_len(len),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.set_len(len),
        }
    }

    /// False if the file system has rejected O_DIRECT.
    pub fn is_direct(&self) -> bool {
        match &self.kind {
            Kind::Os(direct) => direct.is_direct(),
            #[cfg(feature = "simulation")]
            Kind::Sim(_) => true,
        }
    }
}

#[derive(Debug)]
struct Direct {
    file: OsFile,
    /// Becomes false once, together with the descriptor's flag.
    is_direct: AtomicBool,
    /// `RWF_DSYNC` makes a direct write durable.
    has_dsync: bool,
}

impl Direct {
    fn is_direct(&self) -> bool {
        self.is_direct.load(Ordering::Relaxed)
    }

    async fn write_all(&self, mut buf: AlignedBuf, offset: u64, sync: Sync) -> (AlignedBuf, io::Result<()>) {
        let driver = core::current().driver.clone();
        let mut done = 0;
        while done < buf.len() {
            let was_direct = self.is_direct();
            let sync = if was_direct && self.has_dsync {
                sync
            } else {
                Sync::No
            };
            let (file, range, at) = (&self.file, done..buf.len(), offset + done as u64);
            let result;
            (buf, result) = match &driver {
                Driver::Uring(driver) => driver.write_from(file.clone(), buf, range, at, sync).await,
                Driver::Epoll(driver) => driver.disk.write_from(file, buf, range, at, sync).await,
                #[cfg(feature = "simulation")]
                Driver::Sim(_) => (buf, Err(sim_only(REAL_FILE))),
            };
            match self.advance_write(result, buf.len() - done, was_direct) {
                Ok(n) => done += n,
                Err(e) => return (buf, Err(e)),
            }
        }
        if self.is_direct() && self.has_dsync || sync == Sync::No {
            return (buf, Ok(()));
        }
        // also if O_DIRECT was rejected half-way: the sync then covers the earlier part again
        let synced = Box::pin(driver.sync_data(self.file.clone())).await;
        (buf, synced)
    }

    async fn read(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        if len == 0 {
            return Ok(Bytes::new());
        }
        let blocks = BlockRange::around(offset, len)?;
        let driver = core::current().driver.clone();
        let mut buf = AlignedBuf::with_capacity(blocks.bytes);
        let mut reading = Reading::new(blocks.bytes);
        while let Some(range) = reading.next() {
            let at = blocks.start + range.start as u64;
            let was_direct = self.is_direct();
            let (back, result) = driver.read_into(&self.file, buf, range, at).await;
            buf = back;
            self.advance_read(&mut reading, result, blocks.start, was_direct)?;
        }
        buf.set_len(reading.filled);
        Ok(blocks.extract(buf))
    }

    fn read_blocking(&self, buf: &mut AlignedBuf, offset: u64) -> io::Result<usize> {
        let mut reading = Reading::new(buf.capacity());
        while let Some(range) = reading.next() {
            let at = offset + range.start as u64;
            let was_direct = self.is_direct();
            let result = sys::file::read_at(&self.file, &mut buf.all_mut()[range], at);
            self.advance_read(&mut reading, result, offset, was_direct)?;
        }
        buf.set_len(reading.filled);
        Ok(reading.filled)
    }

    fn write_blocking(&self, buf: &AlignedBuf, offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < buf.len() {
            let was_direct = self.is_direct();
            let result = sys::file::write_at(&self.file, &buf[done..], offset + done as u64, Sync::No);
            done += self.advance_write(result, buf.len() - done, was_direct)?;
        }
        Ok(())
    }

    /// The progress of a write of `asked` bytes: whole blocks, except at the end.
    fn advance_write(&self, result: io::Result<usize>, asked: usize, was_direct: bool) -> io::Result<usize> {
        match result {
            Ok(n) if n >= asked => Ok(asked),
            // a partial block is written again with the rest of it, because direct writes begin at block boundaries
            Ok(n) if n >= BLOCK_BYTES => Ok(n - n % BLOCK_BYTES),
            Ok(_) => Err(io::ErrorKind::WriteZero.into()),
            Err(e) => self.retry_or_fail(e, was_direct).map(|()| 0),
        }
    }

    fn advance_read(
        &self,
        reading: &mut Reading,
        result: io::Result<usize>,
        start: u64,
        was_direct: bool,
    ) -> io::Result<()> {
        match result {
            Ok(n) => reading.advance(n, || Ok(self.file.len()?.saturating_sub(start))),
            Err(e) => self.retry_or_fail(e, was_direct),
        }
    }

    /// Accepts an error after which the transfer can be repeated, because it did nothing yet. `was_direct`: O_DIRECT was
    /// in use when the transfer began. Another one may have turned it off since.
    fn retry_or_fail(&self, error: io::Error, was_direct: bool) -> io::Result<()> {
        match error.raw_os_error() {
            Some(libc::EINTR) => Ok(()),
            Some(libc::EINVAL | libc::EOPNOTSUPP) if was_direct => {
                if self.is_direct() {
                    tracing::warn!(%error, "the file system rejects O_DIRECT, using the page cache");
                    sys::file::set_direct(&self.file, false)?;
                    self.is_direct.store(false, Ordering::Relaxed);
                }
                Ok(())
            }
            _ => Err(error),
        }
    }
}

/// Whether a write also waits for a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sync {
    No,
    /// The bytes, and the metadata that is needed to read them, are on stable storage.
    Data,
}

/// The whole blocks around a range.
pub(crate) struct BlockRange {
    pub(crate) start: u64,
    pub(crate) bytes: usize,
    skip: usize,
    len: usize,
}

impl BlockRange {
    pub(crate) fn around(offset: u64, len: usize) -> io::Result<BlockRange> {
        let skip = (offset % BLOCK_BYTES as u64) as usize;
        let bytes = skip
            .checked_add(len)
            .and_then(|end| end.checked_next_multiple_of(BLOCK_BYTES));
        let fits = offset
            .checked_add(len as u64)
            .is_some_and(|end| i64::try_from(end).is_ok());
        match bytes {
            Some(bytes) if fits => Ok(BlockRange {
                start: offset - skip as u64,
                bytes,
                skip,
                len,
            }),
            _ => Err(io::ErrorKind::InvalidInput.into()),
        }
    }

    /// Extracts the range from the blocks that were read. There may be fewer blocks than requested.
    pub(crate) fn extract(&self, blocks: AlignedBuf) -> Bytes {
        let end = blocks.len().min(self.skip + self.len);
        if end <= self.skip {
            return Bytes::new();
        }
        blocks.into_bytes().slice(self.skip..end)
    }
}

/// Progress of a direct read, `filled <= wanted`. Direct reads begin at block boundaries. So a read that stops inside a
/// block is either at the end of the file, or reads that block again.
pub(crate) struct Reading {
    pub(crate) filled: usize,
    wanted: usize,
    is_done: bool,
}

impl Reading {
    pub(crate) fn new(wanted: usize) -> Reading {
        Reading {
            filled: 0,
            wanted,
            is_done: wanted == 0,
        }
    }

    /// The range of the buffer to read next.
    pub(crate) fn next(&mut self) -> Option<Range<usize>> {
        if self.is_done {
            return None;
        }
        self.filled -= self.filled % BLOCK_BYTES;
        Some(self.filled..self.wanted)
    }

    /// `n` bytes were read. `file_left` returns the length of the file from the buffer's first byte on.
    pub(crate) fn advance(
        &mut self,
        n: usize,
        file_left: impl FnOnce() -> io::Result<u64>,
    ) -> io::Result<()> {
        let before = self.filled;
        self.filled = (before + n).min(self.wanted);
        if n == 0 || self.filled == self.wanted {
            self.is_done = true;
        } else if !self.filled.is_multiple_of(BLOCK_BYTES) {
            if self.filled as u64 >= file_left()? {
                self.is_done = true;
            } else if self.filled - before < BLOCK_BYTES {
                // Either the file has grown since, or the kernel returns partial blocks. The first case is harmless,
                // the second would repeat for ever.
                self.is_done = true;
            }
        }
        Ok(())
    }
}

#[inline]
fn check_blocks(len: usize, offset: u64) -> io::Result<()> {
    let is_whole = len.is_multiple_of(BLOCK_BYTES) && offset.is_multiple_of(BLOCK_BYTES as u64);
    let fits = offset
        .checked_add(len as u64)
        .is_some_and(|end| i64::try_from(end).is_ok());
    if is_whole && fits {
        return Ok(());
    }
    let text = format!("{len} bytes at {offset} are not whole blocks of {BLOCK_BYTES} bytes of a file");
    Err(io::Error::new(io::ErrorKind::InvalidInput, text))
}

impl Driver {
    /// One read into a range of the buffer.
    pub(crate) async fn read_into(
        &self,
        file: &OsFile,
        buf: AlignedBuf,
        range: Range<usize>,
        offset: u64,
    ) -> (AlignedBuf, io::Result<usize>) {
        let (file, mut buf) = (file.clone(), buf);
        match self {
            Driver::Uring(driver) => driver.read_into(file, buf, range, offset).await,
            #[cfg(feature = "simulation")]
            Driver::Sim(_) => (buf, Err(sim_only(REAL_FILE))),
            Driver::Epoll(_) => {
                background(move || {
                    let result = sys::file::read_at(&file, &mut buf.all_mut()[range], offset);
                    (buf, result)
                })
                .await
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: two writes are in flight when the file system rejects O_DIRECT. The second rejection arrives
    /// after the switch to the page cache, and takes the log offline.
    #[test]
    fn a_late_rejection_of_o_direct_is_no_failure() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = DirectFile::open(&dir.path().join("segment"), OpenMode::Create).expect("a file");
        let Kind::Os(direct) = &file.kind else {
            panic!("a real file");
        };
        let rejected = |was_direct| {
            let error = io::Error::from_raw_os_error(libc::EINVAL);
            direct.retry_or_fail(error, was_direct)
        };
        direct.is_direct.store(true, Ordering::Relaxed);
        rejected(true).expect("the first switches to the page cache");
        assert!(!file.is_direct());
        rejected(true).expect("the second is repeated, too");
        assert!(rejected(false).is_err(), "the page cache has rejected it");
    }

    /// A second read that begins inside a block would be rejected by the kernel.
    #[test]
    fn a_short_read_continues_at_a_block_boundary() {
        let mut reading = Reading::new(16384);
        assert_eq!(reading.next(), Some(0..16384));
        reading.advance(4096, || panic!("no need to ask")).expect("fine");
        assert_eq!(reading.next(), Some(4096..16384));
        reading.advance(5000, || Ok(20000)).expect("fine"); // stops inside a block, though the file is longer
        assert_eq!(reading.next(), Some(8192..16384));
        reading.advance(1808, || Ok(10000)).expect("fine"); // the end
        assert_eq!((reading.next(), reading.filled), (None, 10000));
    }

    /// A kernel that always returns partial blocks must not cause an endless loop.
    #[test]
    fn a_read_without_progress_ends() {
        let mut reading = Reading::new(8192);
        reading.next();
        reading.advance(100, || Ok(8192)).expect("fine");
        assert_eq!((reading.next(), reading.filled), (None, 100));
        let mut reading = Reading::new(8192);
        reading.next();
        reading.advance(4096, || panic!("no need to ask")).expect("fine");
        reading.advance(0, || panic!("no need to ask")).expect("fine");
        assert_eq!((reading.next(), reading.filled), (None, 4096));
    }

    #[test]
    fn ranges_beyond_the_largest_file_are_rejected() {
        assert!(BlockRange::around(u64::MAX, 1).is_err());
        assert!(BlockRange::around(i64::MAX as u64, 1).is_err());
        assert!(BlockRange::around(1, usize::MAX).is_err());
        assert!(check_blocks(4096, u64::MAX - 4095).is_err());
        assert!(check_blocks(100, 0).is_err() && check_blocks(4096, 512).is_err());
        assert!(check_blocks(4096, 8192).is_ok());
    }
}
