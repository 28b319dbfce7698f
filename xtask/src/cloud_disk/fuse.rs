//! A FUSE file system whose root is one file in memory. The layouts are those of `linux/fuse.h`, version 7.31.

use super::timing::{self, Direction, Request, Usage};
use std::fs::File;
use std::io::{self, IoSlice, Read, Write};
use std::ops::Range;
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Instant;

/// Serves the file until the kernel has closed the connection. One thread takes requests, and another completes them when they are due.
pub fn serve(connection: &File, blocks: Vec<u8>) -> io::Result<()> {
    let server = Server {
        connection,
        blocks: Mutex::new(blocks),
    };
    let (queue, pending) = mpsc::channel();
    thread::scope(|scope| {
        scope.spawn(|| server.complete(pending));
        server.receive(queue)
    })
}

struct Server<'a> {
    connection: &'a File,
    blocks: Mutex<Vec<u8>>,
}

/// A read or write that waits for its time. The kernel has at most [`IN_FLIGHT_MAX`] of them.
struct Pending {
    id: u64,
    direction: Direction,
    range: Range<usize>,
    due: Instant,
}

impl Server<'_> {
    fn receive(&self, queue: Sender<Pending>) -> io::Result<()> {
        let mut message = vec![0; WRITE_DATA_AT + REQUEST_BYTES_MAX];
        let (started, mut usage) = (Instant::now(), Usage::default());
        let size = self.blocks().len();
        loop {
            match { self.connection }.read(&mut message) {
                Ok(_) => {}
                Err(why) if why.raw_os_error() == Some(ENODEV) => return Ok(()),
                Err(why) if why.kind() == io::ErrorKind::Interrupted => continue,
                Err(why) => return Err(why),
            }
            let id = u64::from_ne_bytes(field(&message, 8));
            let direction = match u32::from_ne_bytes(field(&message, 4)) {
                READ => Direction::Read,
                WRITE => Direction::Write,
                opcode => {
                    self.answer(id, opcode, size);
                    continue;
                }
            };
            let request = Request {
                direction,
                offset: u64::from_ne_bytes(field(&message, 48)),
                bytes: u32::from_ne_bytes(field(&message, 56)).into(),
            };
            let (after, completion) = timing::admit(usage, started.elapsed(), request);
            usage = after;
            let range =
                size.min(request.offset as usize)..size.min((request.offset + request.bytes) as usize);
            if direction == Direction::Write {
                self.blocks()[range.clone()].copy_from_slice(&message[WRITE_DATA_AT..][..range.len()]);
            }
            let pending = Pending {
                id,
                direction,
                range,
                due: started + completion,
            };
            queue.send(pending).map_err(io::Error::other)?;
        }
    }

    fn complete(&self, queue: Receiver<Pending>) {
        for pending in queue {
            thread::sleep(pending.due.saturating_duration_since(Instant::now()));
            match pending.direction {
                Direction::Read => self.reply(pending.id, 0, &self.blocks()[pending.range]),
                Direction::Write => {
                    let written = (pending.range.len() as u32).to_ne_bytes();
                    self.reply(pending.id, 0, &structure::<8>(&[(0, &written)]));
                }
            }
        }
    }

    /// Answers a request that transfers no blocks. After ENOSYS, the kernel treats every fsync as done.
    fn answer(&self, id: u64, opcode: u32, size: usize) {
        match opcode {
            INIT => {
                let limits = structure::<64>(&[
                    (0, &7u32.to_ne_bytes()),
                    (4, &31u32.to_ne_bytes()),
                    (
                        12,
                        &(ASYNC_READ | BIG_WRITES | ASYNC_DIO | MAX_PAGES).to_ne_bytes(),
                    ),
                    (16, &IN_FLIGHT_MAX.to_ne_bytes()),
                    (18, &IN_FLIGHT_MAX.to_ne_bytes()),
                    (20, &(REQUEST_BYTES_MAX as u32).to_ne_bytes()),
                    (28, &((REQUEST_BYTES_MAX / 4096) as u16).to_ne_bytes()),
                ]);
                self.reply(id, 0, &limits);
            }
            GETATTR | SETATTR => {
                let attributes = structure::<104>(&[
                    (0, &u64::from(u32::MAX).to_ne_bytes()), // seconds for which they are valid
                    (16, &1u64.to_ne_bytes()),               // inode
                    (24, &(size as u64).to_ne_bytes()),
                    (76, &0o100_600u32.to_ne_bytes()), // mode
                    (80, &1u32.to_ne_bytes()),         // links
                ]);
                self.reply(id, 0, &attributes);
            }
            OPEN => self.reply(id, 0, &structure::<16>(&[(8, &OPEN_DIRECT_IO.to_ne_bytes())])),
            RELEASE => self.reply(id, 0, &[]),
            FORGET | INTERRUPT | BATCH_FORGET => {}
            _ => self.reply(id, -ENOSYS, &[]),
        }
    }

    fn reply(&self, id: u64, error: i32, body: &[u8]) {
        let length = (16 + body.len() as u32).to_ne_bytes();
        let header = structure::<16>(&[(0, &length), (4, &error.to_ne_bytes()), (8, &id.to_ne_bytes())]);
        // A failure means that the kernel no longer waits for this reply.
        let _ = { self.connection }.write_vectored(&[IoSlice::new(&header), IoSlice::new(body)]);
    }

    fn blocks(&self) -> MutexGuard<'_, Vec<u8>> {
        self.blocks.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn field<const BYTES: usize>(message: &[u8], at: usize) -> [u8; BYTES] {
    structure(&[(0, &message[at..at + BYTES])])
}

/// A C structure with these fields at their offsets, and zeros elsewhere.
fn structure<const BYTES: usize>(fields: &[(usize, &[u8])]) -> [u8; BYTES] {
    let mut bytes = [0; BYTES];
    for (at, value) in fields {
        bytes[*at..][..value.len()].copy_from_slice(value);
    }
    bytes
}

const REQUEST_BYTES_MAX: usize = 1 << 20;
/// More than a loop device submits, so that only the timing rule delays a request.
const IN_FLIGHT_MAX: u16 = 2048;
/// After `fuse_in_header` and `fuse_write_in`.
const WRITE_DATA_AT: usize = 80;

const FORGET: u32 = 2;
const GETATTR: u32 = 3;
const SETATTR: u32 = 4;
const OPEN: u32 = 14;
const READ: u32 = 15;
const WRITE: u32 = 16;
const RELEASE: u32 = 18;
const INIT: u32 = 26;
const INTERRUPT: u32 = 36;
const BATCH_FORGET: u32 = 42;

const ASYNC_READ: u32 = 1;
const BIG_WRITES: u32 = 1 << 5;
const ASYNC_DIO: u32 = 1 << 15;
const MAX_PAGES: u32 = 1 << 22;
const OPEN_DIRECT_IO: u32 = 1;

const ENODEV: i32 = 19;
const ENOSYS: i32 = 38;
