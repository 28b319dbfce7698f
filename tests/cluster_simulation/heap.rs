//! Counts the heap memory of a thread. A seed runs all its machines on one thread.

#![allow(unsafe_code, reason = "an allocator that counts")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use crate::cluster::Cluster;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// The printed stacks, and the frames of each.
const STACKS_MAX: usize = 25;
const FRAMES_MAX: usize = 6;

thread_local! {
    static LIVE_BYTES: Cell<i64> = const { Cell::new(0) };
    static DIRECT_BYTES: Cell<i64> = const { Cell::new(0) };
    static IS_TRACING: Cell<bool> = const { Cell::new(false) };
    /// The size and the origin of the traced blocks, by their address.
    static BLOCKS: RefCell<BTreeMap<usize, (usize, Backtrace)>> = const { RefCell::new(BTreeMap::new()) };
}

/// The simulated disks are on the same heap. A copy shows how much of it they take.
pub fn bytes_without_disks(cluster: &Cluster) -> i64 {
    let disks = cluster
        .brokers
        .iter()
        .map(|broker| cluster.world.disk(broker.host));
    let disk_bytes: i64 = disks
        .map(|disk| {
            disk.shrink_to_fit();
            let before = LIVE_BYTES.get();
            let _copy = disk.fork();
            LIVE_BYTES.get() - before
        })
        .sum();
    LIVE_BYTES.get() - disk_bytes
}

/// The bytes of buffers for direct I/O that [`bytes_without_disks`] leaves out.
pub fn direct_bytes() -> i64 {
    DIRECT_BYTES.get()
}

/// Runs `work`, and prints the stacks that have allocated the most memory without freeing it. Leaves out the simulated disks.
pub fn print_stacks<T>(work: impl FnOnce() -> T) -> T {
    IS_TRACING.set(true);
    let result = work();
    IS_TRACING.set(false);
    let mut by_stack = BTreeMap::<String, (usize, usize)>::new();
    for (bytes, stack) in BLOCKS.take().into_values() {
        let stack = stack.to_string();
        if !stack.contains("sim::machine::Machine") {
            let (sum, count) = by_stack.entry(own_frames(&stack)).or_default();
            (*sum, *count) = (*sum + bytes, *count + 1);
        }
    }
    let mut stacks: Vec<_> = by_stack.into_iter().map(|(stack, size)| (size, stack)).collect();
    stacks.sort_unstable();
    for ((bytes, count), stack) in stacks.iter().rev().take(STACKS_MAX) {
        println!("{bytes} bytes in {count} blocks\n    {stack}");
    }
    result
}

fn own_frames(stack: &str) -> String {
    let libraries = ["alloc::", "core::", "std::", "hashbrown::", "__rust", "::heap::"];
    let frames = stack.lines().filter_map(|line| Some(line.split_once(": ")?.1));
    let own = frames.filter(|frame| !libraries.iter().any(|library| frame.contains(library)));
    own.take(FRAMES_MAX).collect::<Vec<_>>().join("\n    ")
}

/// Negative `bytes` free the block.
fn note(block: *mut u8, all_bytes: isize, align: usize) {
    // A buffer for direct I/O counts as 512 bytes. One more in its pool is then no leak, and one more in each round is.
    let bytes = match align {
        reactor::BLOCK_BYTES => 512 * all_bytes.signum(),
        _ => all_bytes,
    };
    LIVE_BYTES.set(LIVE_BYTES.get() + bytes as i64);
    DIRECT_BYTES.set(DIRECT_BYTES.get() + (all_bytes - bytes) as i64);
    // Tracing allocates, too.
    if IS_TRACING.replace(false) {
        BLOCKS.with_borrow_mut(|blocks| match usize::try_from(bytes) {
            Ok(bytes) => blocks.insert(block.addr(), (bytes, Backtrace::force_capture())),
            Err(_) => blocks.remove(&block.addr()),
        });
        IS_TRACING.set(true);
    }
}

struct Counting;

// SAFETY: every call goes to the system's allocator unchanged.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the contract of `alloc`.
        let block = unsafe { System.alloc(layout) };
        note(block, layout.size() as isize, layout.align());
        block
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the contract of `alloc_zeroed`.
        let block = unsafe { System.alloc_zeroed(layout) };
        note(block, layout.size() as isize, layout.align());
        block
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, new_bytes: usize) -> *mut u8 {
        note(block, -(layout.size() as isize), layout.align());
        // SAFETY: the caller keeps the contract of `realloc`.
        let block = unsafe { System.realloc(block, layout, new_bytes) };
        note(block, new_bytes as isize, layout.align());
        block
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        note(block, -(layout.size() as isize), layout.align());
        // SAFETY: the caller keeps the contract of `dealloc`.
        unsafe { System.dealloc(block, layout) }
    }
}
