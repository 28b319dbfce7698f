//! Linux's own asynchronous I/O (`io_submit`). The default seccomp profiles of Docker and containerd allow it.

use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd, RawFd};
use std::time::Duration;

use super::check_len;
use crate::direct::Sync;

// From the kernel's `linux/aio_abi.h`. The libc crate has a part of it, and only for glibc.
const IOCB_CMD_PWRITE: u16 = 1;
const IOCB_CMD_FDSYNC: u16 = 3;
const IOCB_FLAG_RESFD: u32 = 1;
/// A flag of a write that no kernel knows. Linux assigns them from the lowest bit up.
const RWF_UNKNOWN: i32 = 1 << 30;

/// The kernel's `struct iocb`.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub(crate) struct Command {
    data: u64,
    #[cfg(target_endian = "little")]
    key: u32,
    rw_flags: i32,
    #[cfg(target_endian = "big")]
    key: u32,
    opcode: u16,
    priority: i16,
    fd: RawFd,
    buf: u64,
    bytes: u64,
    offset: u64,
    reserved: u64,
    flags: u32,
    bell: RawFd,
}

const _: () = assert!(size_of::<Command>() == 64 && size_of::<Event>() == 32);

impl Command {
    /// A write to a file with O_DIRECT. It ends with `EAGAIN` where the submitting thread would have to wait.
    pub(crate) fn write(file: &impl AsRawFd, bytes: &[u8], offset: u64, sync: Sync) -> Command {
        Command {
            opcode: IOCB_CMD_PWRITE,
            rw_flags: match sync {
                Sync::No => libc::RWF_NOWAIT,
                Sync::Data => libc::RWF_NOWAIT | libc::RWF_DSYNC,
            },
            fd: file.as_raw_fd(),
            buf: bytes.as_ptr().expose_provenance() as u64,
            bytes: bytes.len() as u64,
            offset,
            ..Command::default()
        }
    }

    /// An `fdatasync` on a thread of the kernel. Since Linux 4.18.
    pub(crate) fn sync_data(file: &impl AsRawFd) -> Command {
        Command {
            opcode: IOCB_CMD_FDSYNC,
            fd: file.as_raw_fd(),
            ..Command::default()
        }
    }

    /// The command's event will have `data`, and will ring the eventfd `bell`.
    pub(crate) fn reporting(self, data: u64, bell: &impl AsRawFd) -> Command {
        Command {
            data,
            flags: IOCB_FLAG_RESFD,
            bell: bell.as_raw_fd(),
            ..self
        }
    }

    pub(crate) fn data(&self) -> u64 {
        self.data
    }
}

/// The kernel's `struct io_event`.
#[repr(C)]
pub(crate) struct Event {
    pub(crate) data: u64,
    command: u64,
    /// A count of bytes, or a negated error number.
    pub(crate) result: i64,
    second_result: i64,
}

/// Most commands per call of `io_submit`.
const SUBMIT_MAX: usize = 128;

/// Dropping it waits for the commands that are in the kernel, and for some ten milliseconds in any case.
pub(crate) struct Context(libc::c_ulong);

impl Context {
    /// `capacity` counts against `fs.aio-max-nr`, which all processes of the machine share.
    pub(crate) fn new(capacity: usize) -> io::Result<Context> {
        let mut id: libc::c_ulong = 0;
        // SAFETY: `id` is writable.
        check_len(unsafe { libc::syscall(libc::SYS_io_setup, capacity, &raw mut id) } as isize)?;
        Ok(Context(id))
    }

    /// Fails unless the kernel reads the flags of a write, which shows in its rejection of an unknown flag. gVisor takes them
    /// for padding, and would complete a write with `RWF_DSYNC` that is not durable. Writes no byte to `file`. After an error,
    /// the context may have a stray event.
    pub(crate) fn check_flags(&self, file: &impl AsRawFd) -> io::Result<()> {
        self.check_rejection(file, RWF_UNKNOWN)
    }

    fn check_rejection(&self, file: &impl AsRawFd, rw_flags: i32) -> io::Result<()> {
        static NOTHING: [u8; 0] = [];
        let command = Command {
            rw_flags,
            ..Command::write(file, &NOTHING, 0, Sync::No)
        };
        // SAFETY: `file` is open, and the memory is static.
        match unsafe { self.submit(&mut [command]) } {
            Err(error) if error.raw_os_error() == Some(libc::EOPNOTSUPP) => Ok(()),
            Err(error) => Err(error),
            Ok(_) => Err(io::Error::other("io_submit ignores the flags of a write")),
        }
    }

    /// Returns how many commands the kernel has taken, from the first on. An error concerns the first one.
    ///
    /// # Safety
    /// The descriptors of the commands are open. Their memory stays valid until their events are taken, or until this
    /// context is dropped.
    pub(crate) unsafe fn submit(&self, commands: &mut [Command]) -> io::Result<usize> {
        let count = commands.len().min(SUBMIT_MAX);
        let mut pointers = [const { MaybeUninit::<*mut Command>::uninit() }; SUBMIT_MAX];
        for (pointer, command) in pointers.iter_mut().zip(commands) {
            pointer.write(command);
        }
        // SAFETY: `count` pointers lead to commands, which the kernel accesses only during the call. The rest is the
        // caller's promise.
        check_len(
            unsafe { libc::syscall(libc::SYS_io_submit, self.0, count, pointers.as_mut_ptr()) } as isize,
        )
    }

    /// Fills `events` from the start, and returns that part. Waits up to `timeout` for the first one.
    pub(crate) fn take_events<'e>(
        &self,
        events: &'e mut [MaybeUninit<Event>],
        timeout: Duration,
    ) -> io::Result<&'e [Event]> {
        let least = usize::from(!timeout.is_zero());
        let time = libc::timespec {
            tv_sec: timeout.as_secs().try_into().unwrap_or(1),
            tv_nsec: timeout.subsec_nanos().into(),
        };
        let (max, room) = (events.len(), events.as_mut_ptr());
        // SAFETY: writes at most `max` events to `room`; `time` outlives the call.
        let result =
            unsafe { libc::syscall(libc::SYS_io_getevents, self.0, least, max, room, &raw const time) };
        let count = check_len(result as isize)?;
        // SAFETY: the kernel has written that many events, which stay borrowed.
        Ok(unsafe { std::slice::from_raw_parts(room.cast(), count) })
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        // SAFETY: no pointers; the context is ours, and is not used again.
        unsafe { libc::syscall(libc::SYS_io_destroy, self.0) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: under gVisor, records are acknowledged without a sync. Or Linux loses its AIO.
    #[test]
    fn only_a_rejected_flag_shows_that_the_kernel_reads_flags() {
        let context = Context::new(1).expect("a context");
        let bell = crate::sys::fd::event().expect("an eventfd");
        context.check_flags(&bell).expect("Linux rejects the flag");
        // A kernel that ignores the flags treats the probe as Linux treats a write without any.
        let file = tempfile::tempfile().expect("a file");
        let accepted = context.check_rejection(&file, 0).expect_err("accepted");
        assert_eq!(accepted.to_string(), "io_submit ignores the flags of a write");
    }
}
