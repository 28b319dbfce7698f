//! Buffers for O_DIRECT: aligned to blocks, and reused through a pool.

#![allow(unsafe_code, reason = "allocates aligned memory")]

use std::alloc::{Layout, alloc_zeroed, dealloc, handle_alloc_error};
use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::mem::ManuallyDrop;
use std::ops::{Deref, DerefMut, Range};
use std::ptr::NonNull;
use std::sync::Arc;

use bytes::Bytes;

use crate::arena::Region;

/// Addresses, offsets and lengths of direct I/O must be multiples of this. Devices require 512 or 4096.
pub const BLOCK_BYTES: usize = 4096;

/// A buffer of whole blocks, `len <= capacity`. The capacity never changes, and all bytes are always initialised.
///
/// Its memory comes from the thread's pool, and returns to the pool of the thread that drops it. Touched pages are
/// kept, because the first touch of a page costs more than the disk (0.4-0.8 s per GB, measured). The memory of
/// a buffer from an [`Arena`](crate::Arena) returns there.
pub struct AlignedBuf {
    /// One pointer, because a write moves its buffer through several futures.
    memory: ManuallyDrop<Box<Memory>>,
}

impl AlignedBuf {
    /// Creates an empty buffer with room for `bytes`, rounded up to whole blocks (at least one).
    pub fn with_capacity(bytes: usize) -> AlignedBuf {
        let capacity = bytes.max(1).next_multiple_of(BLOCK_BYTES);
        let pooled = POOL
            .try_with(|pool| pool.borrow_mut().take(capacity))
            .ok()
            .flatten();
        AlignedBuf::of(pooled.unwrap_or_else(|| Memory::new(capacity)), capacity)
    }

    fn of(mut memory: Box<Memory>, capacity: usize) -> AlignedBuf {
        (memory.len, memory.capacity) = (0, capacity);
        AlignedBuf {
            memory: ManuallyDrop::new(memory),
        }
    }

    /// An empty buffer in a region of an arena.
    ///
    /// # Safety
    /// The `capacity` bytes from `start` on are whole, initialised blocks of `region`. Nobody else accesses them while the
    /// region lives.
    pub(crate) unsafe fn in_region(region: Arc<Region>, start: NonNull<u8>, capacity: usize) -> AlignedBuf {
        AlignedBuf::of(Memory::at(start, capacity, Some(region)), capacity)
    }

    pub fn capacity(&self) -> usize {
        self.memory.capacity
    }

    /// Free bytes.
    #[inline]
    pub fn room(&self) -> usize {
        self.memory.capacity - self.memory.len
    }

    /// # Panics
    /// If they do not fit.
    #[inline]
    pub fn extend_from_slice(&mut self, bytes: &[u8]) {
        assert!(
            bytes.len() <= self.room(),
            "{} bytes into room for {}",
            bytes.len(),
            self.room()
        );
        let start = self.memory.len;
        self.memory.len += bytes.len();
        self[start..].copy_from_slice(bytes);
    }

    /// Appends zeros.
    ///
    /// # Panics
    /// If they do not fit.
    pub fn extend_with_zeros(&mut self, count: usize) {
        assert!(
            count <= self.room(),
            "{count} bytes into room for {}",
            self.room()
        );
        let (start, end) = (self.memory.len, self.memory.len + count);
        let known = &self.memory.zeros;
        let unknown_end = if known.end >= end {
            known.start.clamp(start, end)
        } else {
            end
        };
        self.memory.len = end;
        self[start..unknown_end].fill(0);
        self.memory.zeros = start..end;
    }

    /// Appends zeros up to the end of a block.
    pub fn pad_to_block(&mut self) {
        self.extend_with_zeros(self.memory.len.next_multiple_of(BLOCK_BYTES) - self.memory.len);
    }

    pub fn clear(&mut self) {
        self.memory.len = 0;
    }

    pub fn truncate(&mut self, len: usize) {
        self.memory.len = self.memory.len.min(len);
    }

    /// Converts the buffer without a copy. The memory returns to the pool with the last clone.
    pub fn into_bytes(self) -> Bytes {
        Bytes::from_owner(self)
    }

    /// The whole capacity. Bytes after the length are old content.
    pub(crate) fn all_mut(&mut self) -> &mut [u8] {
        let capacity = self.memory.capacity;
        self.memory.front_mut(capacity)
    }

    /// # Panics
    /// If `len` is beyond the capacity.
    pub(crate) fn set_len(&mut self, len: usize) {
        assert!(len <= self.memory.capacity);
        self.memory.len = len;
    }
}

impl Deref for AlignedBuf {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        // SAFETY: `len <= capacity` bytes are ours, initialised, and borrowed with `self`.
        unsafe { std::slice::from_raw_parts(self.memory.start.as_ptr(), self.memory.len) }
    }
}

impl DerefMut for AlignedBuf {
    #[inline]
    fn deref_mut(&mut self) -> &mut [u8] {
        let len = self.memory.len;
        self.memory.front_mut(len)
    }
}

impl AsRef<[u8]> for AlignedBuf {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl fmt::Debug for AlignedBuf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "AlignedBuf({} of {} bytes)",
            self.memory.len, self.memory.capacity
        )
    }
}

impl Drop for AlignedBuf {
    fn drop(&mut self) {
        // SAFETY: nothing uses the field after this drop.
        let memory = unsafe { ManuallyDrop::take(&mut self.memory) };
        // a thread that ends has no pool any more, so the memory is freed
        let _ = POOL.try_with(|pool| {
            if let Ok(mut pool) = pool.try_borrow_mut() {
                pool.put(memory);
            }
        });
    }
}

/// `bytes` initialised bytes, aligned to a block. Its buffer has `len <= capacity <= bytes` of them.
struct Memory {
    start: NonNull<u8>,
    bytes: usize,
    capacity: usize,
    len: usize,
    /// The last padding, as far as nobody could write to it since. A small frame of the journal is mostly padding.
    zeros: Range<usize>,
    /// The owner of the bytes. `None`: they are an allocation of the heap.
    region: Option<Arc<Region>>,
}

// SAFETY: it owns its bytes, which are plain data, and is used through `&mut` or `&` only.
unsafe impl Send for Memory {}
// SAFETY: as above; nothing changes through `&`.
unsafe impl Sync for Memory {}

impl Memory {
    fn at(start: NonNull<u8>, bytes: usize, region: Option<Arc<Region>>) -> Box<Memory> {
        Box::new(Memory {
            start,
            bytes,
            capacity: 0,
            len: 0,
            zeros: 0..0,
            region,
        })
    }

    /// `bytes` is a positive multiple of a block.
    fn new(bytes: usize) -> Box<Memory> {
        let layout = Memory::layout(bytes);
        // SAFETY: the layout's size is positive.
        let start = unsafe { alloc_zeroed(layout) };
        let Some(start) = NonNull::new(start) else {
            handle_alloc_error(layout)
        };
        Memory::at(start, bytes, None)
    }

    /// The only way to change bytes.
    #[inline]
    fn front_mut(&mut self, len: usize) -> &mut [u8] {
        assert!(len <= self.bytes);
        self.zeros.start = self.zeros.start.max(len);
        // SAFETY: `len` bytes are ours, initialised, and borrowed mutably with `self`.
        unsafe { std::slice::from_raw_parts_mut(self.start.as_ptr(), len) }
    }

    fn layout(bytes: usize) -> Layout {
        Layout::from_size_align(bytes, BLOCK_BYTES).expect("a buffer is smaller than the address space")
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        if self.region.is_none() {
            // SAFETY: `new` allocated it with this layout, and it is freed once.
            unsafe { dealloc(self.start.as_ptr(), Memory::layout(self.bytes)) };
        }
    }
}

/// Pool size per thread: the budget for cold reads, and as much again for the journal's writes. A guess.
const POOL_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Limits the search for a buffer that fits.
const POOL_COUNT_MAX: usize = 128;

thread_local! {
    static POOL: RefCell<Pool> = const { RefCell::new(Pool { free: VecDeque::new(), bytes: 0 }) };
}

/// `bytes` is the total size of `free`. The last returned buffer is at the back.
struct Pool {
    free: VecDeque<Box<Memory>>,
    bytes: usize,
}

impl Pool {
    /// Takes a buffer that fits and wastes less than half of its size. Prefers the last used one, which processor
    /// caches may still hold.
    fn take(&mut self, capacity: usize) -> Option<Box<Memory>> {
        let fits = |memory: &Memory| (capacity..2 * capacity).contains(&memory.bytes);
        let memory = match self.free.back().is_some_and(|last| fits(last)) {
            true => self.free.pop_back()?,
            false => self
                .free
                .remove(self.free.iter().rposition(|other| fits(other))?)?,
        };
        self.bytes -= memory.bytes;
        Some(memory)
    }

    /// Returns a buffer to the pool. If the pool is full, frees those that were unused for the longest time.
    fn put(&mut self, memory: Box<Memory>) {
        if memory.bytes > POOL_BYTES_MAX || memory.region.is_some() {
            return;
        }
        self.bytes += memory.bytes;
        self.free.push_back(memory);
        while self.bytes > POOL_BYTES_MAX || self.free.len() > POOL_COUNT_MAX {
            let Some(oldest) = self.free.pop_front() else {
                return;
            };
            self.bytes -= oldest.bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pooled() -> (usize, usize) {
        POOL.with(|pool| {
            let pool = pool.borrow();
            assert_eq!(
                pool.bytes,
                pool.free.iter().map(|memory| memory.bytes).sum::<usize>()
            );
            (pool.free.len(), pool.bytes)
        })
    }

    /// The kernel rejects unaligned buffers, and old content must not be taken for data.
    #[test]
    fn buffers_are_aligned_and_start_empty() {
        let mut buf = AlignedBuf::with_capacity(5000);
        assert_eq!(
            (buf.len(), buf.capacity(), buf.as_ptr().addr() % BLOCK_BYTES),
            (0, 8192, 0)
        );
        buf.extend_from_slice(&[7; 5000]);
        buf.pad_to_block();
        assert_eq!((buf.len(), buf.room()), (8192, 0));
        assert!(buf[..5000].iter().all(|byte| *byte == 7) && buf[5000..].iter().all(|byte| *byte == 0));
        buf.pad_to_block();
        assert_eq!(buf.len(), 8192);
        drop(buf);
        let mut again = AlignedBuf::with_capacity(8192);
        assert!(again.is_empty());
        again.extend_with_zeros(8192);
        assert!(again.iter().all(|byte| *byte == 0));
        assert_eq!(AlignedBuf::with_capacity(0).capacity(), BLOCK_BYTES);
    }

    /// Breaks in production: the padding of a write brings deleted records of an earlier one back to the disk.
    #[test]
    fn padding_is_zeros_whatever_the_memory_had() {
        let lengths = [1, 100, 300, 4095, 4096, 4097, 8000];
        let changes: [fn(&mut AlignedBuf); 3] = [|_| {}, |buf| buf.fill(9), |buf| buf.all_mut().fill(9)];
        for change in changes {
            for len in lengths
                .iter()
                .flat_map(|first| lengths.map(|second| [*first, second]))
                .flatten()
            {
                let mut buf = AlignedBuf::with_capacity(8192);
                buf.extend_from_slice(&vec![7; len]);
                buf.pad_to_block();
                assert!(buf[len..].iter().all(|byte| *byte == 0), "after {len} bytes");
                change(&mut buf);
            }
        }
    }

    #[test]
    #[should_panic(expected = "4097 bytes into room for 4096")]
    fn a_buffer_does_not_grow() {
        AlignedBuf::with_capacity(4096).extend_from_slice(&[0; 4097]);
    }

    /// Fresh pages cost more than the disk, but a burst must not keep its memory for ever.
    #[test]
    fn the_pool_reuses_buffers_up_to_a_limit() {
        let first = AlignedBuf::with_capacity(1 << 20);
        let address = first.as_ptr();
        let bytes = first.into_bytes();
        drop(bytes.clone());
        assert_eq!(pooled(), (0, 0));
        drop(bytes);
        assert_eq!(pooled(), (1, 1 << 20));
        assert_ne!(
            AlignedBuf::with_capacity(4096).as_ptr(),
            address,
            "256 times too big"
        );
        let again = AlignedBuf::with_capacity((1 << 20) - 5000);
        assert_eq!((again.as_ptr(), again.capacity()), (address, (1 << 20) - 4096));
        drop(again);
        let many: Vec<_> = (0..100).map(|_| AlignedBuf::with_capacity(1 << 20)).collect();
        drop(many);
        assert_eq!(pooled().1, POOL_BYTES_MAX);
        drop(AlignedBuf::with_capacity(POOL_BYTES_MAX + 1));
        let small: Vec<_> = (0..1000).map(|_| AlignedBuf::with_capacity(1)).collect();
        drop(small);
        assert!(pooled().0 <= POOL_COUNT_MAX);
    }

    /// One shard often drops memory that another one has read into.
    #[test]
    fn memory_goes_to_the_pool_of_the_thread_that_drops_it() {
        let bytes = AlignedBuf::with_capacity(4096).into_bytes();
        let there = std::thread::spawn(move || {
            drop(bytes);
            pooled()
        });
        assert_eq!(there.join().expect("the thread ends"), (1, 4096));
        assert_eq!(pooled(), (0, 0));
    }
}
