//! Reads that need not wait for the disk. A shard's thread must not wait because a consumer of old data needs a header.

use std::io;

use reactor::File;

use crate::format::ByteSource;

/// Where a read may get its bytes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ReadFrom {
    /// From the disk. The thread waits.
    Disk,
    /// From the page cache only. If it lacks a byte, the read fails with [`Absent`].
    Memory,
}

/// The page cache lacks bytes that a read needs.
#[derive(Clone, Debug, thiserror::Error)]
#[error("byte {position} is not in the page cache")]
pub struct Absent {
    file: File,
    position: u64,
}

/// [`Absent::fetch`] reads the whole page of the missing byte.
const PAGE_BYTES: u64 = 4096;

impl Absent {
    /// Reads the page while the thread does other work. Ignores errors: the next read of these bytes returns them.
    pub async fn fetch(self) {
        let page = self.position - self.position % PAGE_BYTES;
        let _shows_again = self.file.read(page, PAGE_BYTES as usize).await;
    }

    /// The [`Absent`] that caused a read error, if any.
    pub(crate) fn of(error: &io::Error) -> Option<&Absent> {
        error.get_ref()?.downcast_ref()
    }
}

/// A file, and where reads may get its bytes.
pub(crate) struct Within<'f> {
    pub(crate) file: &'f File,
    pub(crate) read_from: ReadFrom,
}

impl ByteSource for Within<'_> {
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        match self.read_from {
            ReadFrom::Disk => self.file.read_at(buf, position),
            ReadFrom::Memory => self.file.read_resident_at(buf, position).map_err(|error| {
                if error.kind() != io::ErrorKind::WouldBlock {
                    return error;
                }
                let file = self.file.clone();
                io::Error::new(io::ErrorKind::WouldBlock, Absent { file, position })
            }),
        }
    }
}

impl Within<'_> {
    /// # Errors
    /// `UnexpectedEof` if the file ends before `buf` is full.
    pub(crate) fn read_exact_at(&self, buf: &mut [u8], position: u64) -> io::Result<()> {
        match self.read_at_least(buf, position, buf.len())? < buf.len() {
            true => Err(io::ErrorKind::UnexpectedEof.into()),
            false => Ok(()),
        }
    }
}
