//! The receive buffers, and the ring through which the kernel gets them. The kernel selects a buffer for each receive.

use std::cell::{Cell, RefCell};
use std::io;
use std::rc::Rc;
use std::sync::atomic::{AtomicU16, Ordering};

use io_uring::IoUring;
use io_uring::types::BufRingEntry;

use crate::sys::memory::Mapping;

/// Measured: most requests fit, and a pool of 512 takes only 8 MiB per core.
pub(super) const BUFFER_BYTES: usize = 16 * 1024;
/// The kernel's limit.
const COUNT_MAX: u16 = 1 << 15;
pub(super) const GROUP: u16 = 0;

/// Every buffer is either free (in the ring, where the kernel may fill it) or lent (owned by one [`Buffer`]): `free +
/// lent == count`. With the marks in `lent`, a buffer that is returned twice causes a panic. Otherwise two streams
/// would share its bytes.
pub(super) struct Buffers {
    ring: Mapping,
    memory: Mapping,
    count: u16,
    tail: Cell<u16>,
    free: Cell<u16>,
    lent: RefCell<Vec<bool>>,
}

impl Buffers {
    /// Registers `count` buffers (rounded up to a power of two) with the ring.
    pub(super) fn new(uring: &IoUring, count: u16) -> io::Result<Rc<Buffers>> {
        let count = count.clamp(1, COUNT_MAX).next_power_of_two();
        let ring = Mapping::new(usize::from(count) * size_of::<BufRingEntry>())?;
        let memory = Mapping::new(usize::from(count) * BUFFER_BYTES)?;
        // SAFETY: the mapping is page-aligned and has `count` entries. It outlives its use by the kernel: the driver
        // drops its io_uring before its buffers, and cancels all receives before that (`Driver::finish`).
        unsafe {
            uring
                .submitter()
                .register_buf_ring_with_flags(ring.start.as_ptr() as u64, count, GROUP, 0)?
        };
        let buffers = Rc::new(Buffers {
            ring,
            memory,
            count,
            tail: Cell::new(0),
            free: Cell::new(0),
            lent: RefCell::new(vec![true; usize::from(count)]),
        });
        for id in 0..count {
            buffers.give_back(id);
        }
        Ok(buffers)
    }

    pub(super) fn count(&self) -> u16 {
        self.count
    }

    pub(super) fn free(&self) -> u16 {
        self.free.get()
    }

    /// True if free buffers are scarce. Streams without a reader should then copy their bytes out.
    pub(super) fn is_scarce(&self) -> bool {
        self.free.get() < self.count / 4
    }

    /// Takes the buffer that a completion names, with `len` received bytes.
    pub(super) fn take(self: &Rc<Self>, id: u16, len: usize) -> Buffer {
        let mut lent = self.lent.borrow_mut();
        let mark = &mut lent[usize::from(id)];
        assert!(!*mark, "the kernel filled buffer {id} while it was lent");
        *mark = true;
        self.free.set(self.free.get() - 1);
        assert!(
            len <= BUFFER_BYTES,
            "the kernel filled {len} bytes into a buffer of {BUFFER_BYTES}"
        );
        Buffer {
            pool: self.clone(),
            id,
            start: 0,
            end: len,
        }
    }

    fn give_back(&self, id: u16) {
        let mark = std::mem::replace(&mut self.lent.borrow_mut()[usize::from(id)], false);
        assert!(mark, "buffer {id} was given back twice");
        let tail = self.tail.get();
        let index = usize::from(tail & (self.count - 1));
        let entries = self.ring.start.as_ptr().cast::<BufRingEntry>();
        // SAFETY: `index < count`, so the entry is inside the mapping, whose memory was zeroed and is valid. The kernel
        // reads the entry only after the tail below has passed it. It has already consumed the old entry, because at
        // most `count` buffers are free. Only address, length and id are written, not the word that is the ring's tail
        // in entry 0.
        let entry = unsafe { &mut *entries.add(index) };
        entry.set_addr(self.memory.start.as_ptr() as u64 + u64::from(id) * BUFFER_BYTES as u64);
        entry.set_len(BUFFER_BYTES as u32);
        entry.set_bid(id);
        self.tail.set(tail.wrapping_add(1));
        self.free.set(self.free.get() + 1);
        // SAFETY: the tail is an aligned u16 inside the mapping. The kernel shares it, so the access is atomic.
        let shared = unsafe { AtomicU16::from_ptr(BufRingEntry::tail(entries).cast_mut()) };
        shared.store(self.tail.get(), Ordering::Release);
    }
}

/// A filled buffer. Dropping returns it to the kernel, exactly once, because it cannot be cloned.
pub(super) struct Buffer {
    pool: Rc<Buffers>,
    id: u16,
    start: usize,
    end: usize,
}

impl Buffer {
    pub(super) fn bytes(&self) -> &[u8] {
        // SAFETY: start <= end <= BUFFER_BYTES and id < count, so the range is inside the mapping. Nobody else,
        // including the kernel, accesses a lent buffer. A new mapping is zeroed, so all of it is initialised.
        unsafe {
            let start = self
                .pool
                .memory
                .start
                .as_ptr()
                .add(usize::from(self.id) * BUFFER_BYTES + self.start);
            std::slice::from_raw_parts(start, self.end - self.start)
        }
    }

    /// Removes the first `n` bytes.
    pub(super) fn advance(&mut self, n: usize) {
        self.start = (self.start + n).min(self.end);
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.pool.give_back(self.id);
    }
}
