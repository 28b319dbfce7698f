//! A pipe that carries references to pages from memory to a socket.

use std::fs::File;
use std::io::{self, IoSlice, PipeReader, PipeWriter};
use std::os::fd::{AsRawFd, RawFd};
use std::ptr::null_mut;

use super::{check, check_len};

/// Twice the bytes of one send, because a partly used page takes the room of a whole one.
const PIPE_BYTES: libc::c_int = 512 << 10;

/// No method waits.
pub(crate) struct Pipe {
    reader: PipeReader,
    writer: PipeWriter,
    null: File,
}

impl Pipe {
    pub(crate) fn new() -> io::Result<Pipe> {
        let (reader, writer) = io::pipe()?;
        // SAFETY: no pointers.
        check(unsafe { libc::fcntl(writer.as_raw_fd(), libc::F_SETPIPE_SZ, PIPE_BYTES) })?;
        let null = File::options().write(true).open("/dev/null")?;
        Ok(Pipe { reader, writer, null })
    }

    /// Puts the pages of the slices into the pipe, as far as it has room. The receiver sees later changes of these bytes.
    pub(crate) fn fill(&self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        let (pipe, count) = (self.writer.as_raw_fd(), slices.len());
        // SAFETY: IoSlice is ABI-compatible with iovec. For the writing end of a pipe the kernel only reads the memory,
        // and it holds its own references to the pages.
        check_len(unsafe { libc::vmsplice(pipe, slices.as_ptr().cast(), count, libc::SPLICE_F_NONBLOCK) })
    }

    /// Moves up to `bytes` to a non-blocking socket.
    pub(crate) fn send(&self, socket: RawFd, bytes: usize) -> io::Result<usize> {
        let pipe = self.reader.as_raw_fd();
        // SAFETY: null offsets are valid; both descriptors are borrowed.
        check_len(unsafe {
            libc::splice(
                pipe,
                null_mut(),
                socket,
                null_mut(),
                bytes,
                libc::SPLICE_F_NONBLOCK,
            )
        })
    }

    /// Removes up to `bytes` without copying them.
    pub(crate) fn discard(&self, bytes: usize) -> io::Result<usize> {
        self.send(self.null.as_raw_fd(), bytes)
    }
}
