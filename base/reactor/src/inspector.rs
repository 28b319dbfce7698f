//! Checks a slice of a file while it is sent.
//!
//! A slice that is not in the page cache is read only during its send, so its owner cannot check it beforehand without a second read.
//! A failed check ends the send before the last byte of the slice. The peer then has an incomplete message, and discards it.

use std::fmt::Debug;
use std::io;

use crate::opened::OsFile;
use crate::residency;

/// A check that walks forward over a file, and skips the bytes that it does not need.
pub trait Inspect: Debug + Send + Sync {
    /// The file offset of the next byte that it needs.
    fn wanted(&self) -> u64;
    /// Takes at least one of these bytes, which begin at [`Inspect::wanted`].
    fn inspect(&mut self, bytes: &[u8]) -> io::Result<()>;
    fn boxed_clone(&self) -> Box<dyn Inspect>;
}

/// The check of one slice, if it has any.
#[derive(Debug)]
pub struct Inspector(Option<Box<dyn Inspect>>);

/// One read covers many small messages, and costs little more than the system call.
const READ_BYTES: usize = 4096;

/// The read after a large message: the next one is likely to be large, too, and only its header is needed.
const HEADER_READ_BYTES: usize = 64;

impl Inspector {
    pub const NONE: Inspector = Inspector(None);

    pub fn new(check: impl Inspect + 'static) -> Inspector {
        Inspector(Some(Box::new(check)))
    }

    /// Shows it the bytes of the file from `offset` on. Calls may repeat bytes, but must not leave any out.
    pub fn show(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        while let Some(wanted) = self.wanted_below(offset + bytes.len() as u64)
            && let Some((check, skipped)) = self.0.as_mut().zip(wanted.checked_sub(offset))
        {
            check.inspect(&bytes[skipped as usize..])?; // below the length of `bytes`
        }
        Ok(())
    }

    /// Reads the bytes that it needs below `end`. For a range that [counts as cached](residency::read_cached).
    pub(crate) fn show_cached(&mut self, file: &OsFile, end: u64) -> io::Result<()> {
        let mut buffer = [0; READ_BYTES];
        let mut read_end = None;
        while let Some(offset) = self.wanted_below(end) {
            let is_near = read_end.is_some_and(|read_end| offset < read_end + READ_BYTES as u64 / 2);
            let read_bytes = if is_near { READ_BYTES } else { HEADER_READ_BYTES };
            let bytes = &mut buffer[..(end - offset).min(read_bytes as u64) as usize];
            read_end = Some(offset + bytes.len() as u64);
            residency::read_cached(file, bytes, offset)?;
            self.show(offset, bytes)?;
        }
        Ok(())
    }

    fn wanted_below(&self, end: u64) -> Option<u64> {
        Some(self.0.as_ref()?.wanted()).filter(|wanted| *wanted < end)
    }
}

impl Clone for Inspector {
    fn clone(&self) -> Inspector {
        Inspector(self.0.as_deref().map(Inspect::boxed_clone))
    }
}
