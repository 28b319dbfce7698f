//! Files, read and written at explicit offsets.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::time::{Duration, SystemTime};

use bytes::Bytes;

use crate::core;
use crate::device_queue::PIECE_BYTES;
#[cfg(feature = "simulation")]
use crate::driver::sim_only;
use crate::file_system_type::FileSystemType;
use crate::opened::{Opened, OsFile};
use crate::residency::{self, Residency};
#[cfg(feature = "simulation")]
use crate::sim::{self, SimFile};
use crate::{cold, sys};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    Read,
    /// Read and write. Fails if the file does not exist.
    ReadWrite,
    /// Read and write. Fails if the file exists.
    CreateNew,
    /// Read and write. Creates the file if it does not exist, and never truncates it.
    Create,
}

pub(crate) fn open_os(path: &Path, mode: OpenMode) -> io::Result<std::fs::File> {
    let mut options = OpenOptions::new();
    options.read(true);
    match mode {
        OpenMode::Read => {}
        OpenMode::ReadWrite => {
            options.write(true);
        }
        OpenMode::CreateNew => {
            options.write(true).create_new(true);
        }
        OpenMode::Create => {
            options.write(true).create(true).truncate(false);
        }
    }
    options.open(path)
}

/// An open file. Clones share the descriptor, which closes with the last clone. So one shard can open a file, and
/// another can send a slice of it.
///
/// `read_at`, `write_all_at` and similar methods block the thread. They are for data in the page cache, where a ring
/// round trip costs more (measured). `read` and `sync_data` wait without blocking.
#[derive(Clone, Debug)]
pub struct File {
    kind: Kind,
}

#[derive(Clone, Debug)]
enum Kind {
    Os(OsFile),
    #[cfg(feature = "simulation")]
    Sim(SimFile),
}

impl File {
    pub fn open(path: &Path, mode: OpenMode) -> io::Result<File> {
        #[cfg(feature = "simulation")]
        if let Some(disk) = sim::current_disk() {
            let kind = Kind::Sim(disk.open(path, mode)?);
            return Ok(File { kind });
        }
        let kind = Kind::Os(Opened::new(open_os(path, mode)?));
        Ok(File { kind })
    }

    /// The descriptor. A simulated file has none.
    pub(crate) fn os(&self) -> io::Result<&OsFile> {
        match &self.kind {
            Kind::Os(os) => Ok(os),
            #[cfg(feature = "simulation")]
            Kind::Sim(_) => Err(sim_only("a simulated file has no descriptor")),
        }
    }

    /// One `pread`: may read fewer bytes than requested, and 0 at or after the end.
    pub fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        match &self.kind {
            Kind::Os(os) => os.read_at(buf, offset),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.read_at(buf, offset),
        }
    }

    /// Like [`File::read_at`], but reads only from the page cache and never waits for the disk. Some file systems
    /// cannot report what is cached (ZFS). There, ranges that [`File::read`] has read lately count as cached.
    ///
    /// # Errors
    /// `WouldBlock` if the data at `offset` is not in the page cache.
    pub fn read_resident_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        match &self.kind {
            Kind::Os(os) => match sys::file::read_resident_at(os, buf, offset) {
                Err(e) if e.raw_os_error() == Some(libc::EOPNOTSUPP) => {
                    match residency::cached_prefix(os, offset, buf.len()) {
                        0 if !buf.is_empty() => Err(io::ErrorKind::WouldBlock.into()),
                        cached => os.read_at(&mut buf[..cached], offset),
                    }
                }
                other => other,
            },
            #[cfg(feature = "simulation")]
            Kind::Sim(file) if file.is_resident() => file.read_at(buf, offset),
            #[cfg(feature = "simulation")]
            Kind::Sim(_) => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    /// Opens a file that is read once, from start to end. The kernel does not read ahead of [`File::read_once_at`].
    pub fn open_once(path: &Path) -> io::Result<File> {
        let file = File::open(path, OpenMode::Read)?;
        if let Kind::Os(os) = &file.kind {
            // best effort: some file systems ignore the advice
            let _ = sys::file::no_readahead(os);
        }
        Ok(file)
    }

    /// Like [`File::read_at`], for large amounts that are read once. Data that was not in the page cache does not stay
    /// there, so it does not evict data that others read often. It takes a [turn](crate::disk::Device::turn) for each piece.
    pub fn read_once_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let os = match &self.kind {
            Kind::Os(os) => os,
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => return file.read_at(buf, offset),
        };
        let piece_bytes = match os.device().is_quiet() {
            true => buf.len().max(1),
            false => PIECE_BYTES as usize,
        };
        let mut filled = 0;
        for piece in buf.chunks_mut(piece_bytes) {
            let count = read_once(os, piece, offset + filled as u64)?;
            filled += count;
            if count < piece.len() {
                break;
            }
        }
        Ok(filled)
    }

    /// Drops the file's clean pages from the page cache. For a file that will not be read soon.
    pub fn drop_cached(&self) {
        if let Kind::Os(os) = &self.kind {
            // best effort: the kernel may keep pages
            let _ = sys::file::drop_cached(os, 0, 0);
        }
    }

    /// The time of the last change of the content, in milliseconds since 1970. The simulated disk has no times and
    /// returns the current time.
    pub fn modified_ms(&self) -> io::Result<i64> {
        let modified = match &self.kind {
            Kind::Os(os) => os.metadata()?.modified()?,
            #[cfg(feature = "simulation")]
            Kind::Sim(_) => return Ok(crate::wall_ms()),
        };
        let since = modified.duration_since(SystemTime::UNIX_EPOCH);
        Ok(since.map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX)))
    }

    /// Sets the time of the last change.
    pub fn set_modified_ms(&self, ms: i64) -> io::Result<()> {
        let since = Duration::from_millis(u64::try_from(ms).unwrap_or(0));
        match (&self.kind, SystemTime::UNIX_EPOCH.checked_add(since)) {
            (Kind::Os(os), Some(time)) => os.set_modified(time),
            (Kind::Os(_), None) => Err(io::ErrorKind::InvalidInput.into()),
            #[cfg(feature = "simulation")]
            (Kind::Sim(_), _) => Ok(()),
        }
    }

    /// # Errors
    /// `UnexpectedEof` if the file ends before `buf` is full.
    pub fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        match &self.kind {
            Kind::Os(os) => os.read_exact_at(buf, offset),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => match file.read_at(buf, offset)? {
                n if n == buf.len() => Ok(()),
                _ => Err(io::ErrorKind::UnexpectedEof.into()),
            },
        }
    }

    pub fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        match &self.kind {
            Kind::Os(os) => os.write_all_at(bytes, offset),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.write_all_at(bytes, offset),
        }
    }

    /// Writes all slices in order. Afterwards `slices` is advanced past the written bytes.
    pub fn write_all_vectored_at(&self, slices: &mut [io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        let mut slices = slices;
        let mut offset = offset;
        let os = match &self.kind {
            Kind::Os(os) => os,
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => {
                let bytes: Vec<u8> = slices.iter().flat_map(|slice| slice.iter().copied()).collect();
                return file.write_all_at(&bytes, offset);
            }
        };
        io::IoSlice::advance_slices(&mut slices, 0); // drops empty slices: a write of 0 bytes would look like a full disk below
        while !slices.is_empty() {
            match sys::file::write_vectored_at(os, slices, offset) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(n) => {
                    offset += n as u64;
                    io::IoSlice::advance_slices(&mut slices, n);
                }
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => return Err(e),
            }
        }
        Ok(())
    }

    /// Reads up to `len` bytes from `offset`, fewer only at the end of the file. Allocates `len` bytes at once. A large
    /// range that is not in the page cache is read around the cache, within the reactor's budget for cold reads.
    pub async fn read(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        if len == 0 {
            return Ok(Bytes::new());
        }
        if let Kind::Os(os) = &self.kind
            && len >= COLD_BYTES_MIN
        {
            os.readers.note(offset, len as u64);
        }
        match &self.kind {
            Kind::Os(os)
                if len >= COLD_BYTES_MIN && residency::of(os, offset, len as u64) == Residency::Missing =>
            {
                Ok(cold::read(os, offset, len).await?.bytes)
            }
            Kind::Os(os) => {
                let driver = core::current().driver.clone();
                let read = driver.read(os.clone(), offset, len).await;
                os.note_fetched(offset / sys::cache::page_bytes());
                read
            }
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.read(offset, len).await,
        }
    }

    /// Waits until all data written so far, and the length, are on stable storage. After an error the state of the file
    /// stays unknown: a second sync may succeed although data is lost.
    pub async fn sync_data(&self) -> io::Result<()> {
        match &self.kind {
            Kind::Os(os) => {
                let driver = core::current().driver.clone();
                driver.sync_data(os.clone()).await
            }
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.sync_data().await,
        }
    }

    /// Like [`File::sync_data`], but blocks the thread.
    pub fn sync_data_blocking(&self) -> io::Result<()> {
        match &self.kind {
            Kind::Os(os) => sys::file::sync_data(os),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.sync_data_blocking(),
        }
    }

    /// Whether the whole range is in the page cache, so that reading it does not wait for the disk. Also false if the
    /// file system cannot report it (ZFS). Only a hint, because pages can be evicted at any time.
    #[cfg(feature = "simulation")]
    pub fn is_resident(&self, offset: u64, len: u64) -> bool {
        match &self.kind {
            Kind::Os(os) => residency::has_all(os, offset, len),
            Kind::Sim(file) => file.is_resident(),
        }
    }

    /// Turns off the kernel's read-ahead for this descriptor. Otherwise reading one header of an old segment brings
    /// megabytes into the page cache, and evicts data that consumers at the log end read.
    pub fn advise_random(&self) {
        if let Kind::Os(os) = &self.kind {
            sys::cache::advise_random(os);
        }
    }

    /// Drops the clean pages of the file from `offset` on; dirty pages stay. After a failed write-back the kernel
    /// wrongly marks pages as clean, and only a read from the disk shows the loss.
    pub fn drop_clean_pages(&self, offset: u64) {
        match &self.kind {
            Kind::Os(os) => sys::cache::drop_clean(os, offset),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.drop_clean_pages(),
        }
    }

    /// Starts to write back the dirty pages of a range, so that a later sync has less to do. Blocks the thread while
    /// the device's queue is full. Gives no guarantee of durability.
    pub fn start_writeback(&self, offset: u64, len: u64) -> io::Result<()> {
        if len == 0 {
            return Ok(()); // the kernel would take 0 for "to the end of the file"
        }
        match &self.kind {
            Kind::Os(os) => sys::cache::start_writeback(os, offset, len),
            #[cfg(feature = "simulation")]
            Kind::Sim(_) => Ok(()), // the simulation writes dirty data back at random times
        }
    }

    /// Waits until started write-backs are complete. Gives no guarantee of durability. The kernel reports a failure
    /// only once: a later sync may succeed although bytes are lost.
    pub fn wait_writeback_blocking(&self) -> io::Result<()> {
        match &self.kind {
            Kind::Os(os) => sys::cache::wait_writeback(os),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.wait_writeback(),
        }
    }

    /// Length in bytes.
    #[allow(clippy::len_without_is_empty)] // why: no caller needs `is_empty`
    pub fn len(&self) -> io::Result<u64> {
        match &self.kind {
            Kind::Os(os) => Ok(os.metadata()?.len()),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.len(),
        }
    }

    pub fn set_len(&self, len: u64) -> io::Result<()> {
        match &self.kind {
            // ext4 takes a truncation to nothing for the replacement of a file. The later `close` would then write the file's new
            // contents to the disk, and block this thread.
            Kind::Os(os)
                if len == 0
                    && os
                        .metadata()
                        .is_ok_and(|file| file.len() == 0 && file.blocks() == 0) =>
            {
                Ok(())
            }
            Kind::Os(os) => os.set_len(len),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.set_len(len),
        }
    }

    /// Marks everything below `bytes` as final. The file may be longer: a direct write pads its last block with zeros,
    /// and the next one replaces them. Read-ahead stops here. Otherwise, a consumer would get the zeros.
    pub fn set_final_bytes(&self, bytes: u64) {
        if let Kind::Os(os) = &self.kind {
            os.set_final_bytes(bytes);
        }
    }

    /// The size of the file's blocks on the disk. It includes reserved blocks, and those in which the file system
    /// describes the file.
    pub fn allocated_bytes(&self) -> io::Result<u64> {
        const UNIT_BYTES: u64 = 512;
        match &self.kind {
            Kind::Os(os) => Ok(os.metadata()?.blocks().saturating_mul(UNIT_BYTES)),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.allocated_bytes(),
        }
    }

    /// Reserves disk blocks for a range. The file's length stays the same. Does nothing if the file system cannot do
    /// it, or has no disk.
    pub fn allocate(&self, offset: u64, len: u64) -> io::Result<()> {
        match &self.kind {
            // tmpfs would allocate each page now, which blocks the thread for milliseconds per MiB.
            Kind::Os(os) if FileSystemType::of(os) == FileSystemType::Tmpfs => Ok(()),
            _ => self.reserve(offset, len),
        }
    }

    /// [`File::allocate`] for a caller that must be able to write when the file system is full. It also takes the pages of a tmpfs.
    pub fn reserve(&self, offset: u64, len: u64) -> io::Result<()> {
        let allocated = match &self.kind {
            Kind::Os(os) => sys::file::allocate(os, offset, len),
            #[cfg(feature = "simulation")]
            Kind::Sim(file) => file.allocate(offset, len),
        };
        match allocated {
            Err(e) if matches!(e.raw_os_error(), Some(libc::EOPNOTSUPP | libc::ENOSYS)) => Ok(()),
            other => other,
        }
    }
}

/// Smaller reads are often the first of a sequence, for which the kernel's read-ahead into the page cache is better. A
/// guess.
const COLD_BYTES_MIN: usize = 64 * 1024;

fn read_once(file: &OsFile, buf: &mut [u8], offset: u64) -> io::Result<usize> {
    let (device, len) = (file.device(), buf.len() as u64);
    // Even a read that does not wait starts the disk.
    let needs_turn = !device.is_quiet() && residency::of(file, offset, len) == Residency::Missing;
    let turn = needs_turn.then(|| (device.turn_blocking(len), crate::now()));
    if let Ok(count) = sys::file::read_resident_at(file, buf, offset)
        && count == buf.len()
    {
        return Ok(count);
    }
    let count = file.read_at(buf, offset)?;
    if let Some((turn, began)) = turn {
        turn.end_measured(count as u64, began);
    }
    let _ = sys::file::drop_cached(file, offset, count as u64);
    Ok(count)
}

/// Blocking: call it on helper threads.
pub(crate) fn read_up_to(file: &std::fs::File, offset: u64, len: usize) -> io::Result<Bytes> {
    let mut buf = vec![0; len];
    let mut filled = 0;
    while filled < len {
        match file.read_at(&mut buf[filled..], offset + filled as u64) {
            Ok(0) => break,
            Ok(n) => filled += n,
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) => return Err(e),
        }
    }
    buf.truncate(filled);
    Ok(Bytes::from(buf))
}
