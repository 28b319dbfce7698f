//! Counts the work of a test's thread: allocations, and walked entries of large maps.

#![allow(unsafe_code, reason = "an allocator that counts")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::collections::{BTreeMap, btree_map};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

thread_local! {
    static ALLOCATIONS: Cell<usize> = const { Cell::new(0) };
    static VISITS: Cell<usize> = const { Cell::new(0) };
    static LIVE_BYTES: Cell<isize> = const { Cell::new(0) };
}

#[derive(Copy, Clone, Debug)]
pub(super) struct Cost {
    allocations: usize,
    visits: usize,
    pub(super) kept_bytes: isize,
}

pub(super) fn cost(work: impl FnOnce()) -> Cost {
    let before = (ALLOCATIONS.get(), VISITS.get(), LIVE_BYTES.get());
    work();
    Cost {
        allocations: ALLOCATIONS.get() - before.0,
        visits: VISITS.get() - before.1,
        kept_bytes: LIVE_BYTES.get() - before.2,
    }
}

/// Compares the cost at one size with that at ten times the size. A few allocations depend on where the nodes of trees split.
#[track_caller]
pub(super) fn assert_constant(cost_at: impl Fn(i32) -> Cost) {
    let (small, large) = (cost_at(20), cost_at(200));
    assert!(
        large.visits <= small.visits && large.allocations <= small.allocations + 10,
        "{small:?} grows to {large:?}"
    );
}

/// A sorted map that counts all its entries at the start of each walk.
pub(in crate::group) struct LargeMap<V>(BTreeMap<Arc<str>, V>);

impl<V> LargeMap<V> {
    pub(in crate::group) fn iter(&self) -> btree_map::Iter<'_, Arc<str>, V> {
        VISITS.set(VISITS.get() + self.0.len());
        self.0.iter()
    }

    pub(in crate::group) fn keys(&self) -> impl Iterator<Item = &Arc<str>> {
        self.iter().map(|(key, _)| key)
    }

    pub(in crate::group) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }
}

impl<'a, V> IntoIterator for &'a LargeMap<V> {
    type Item = (&'a Arc<str>, &'a V);
    type IntoIter = btree_map::Iter<'a, Arc<str>, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<V> Default for LargeMap<V> {
    fn default() -> Self {
        LargeMap(BTreeMap::new())
    }
}

impl<V> Deref for LargeMap<V> {
    type Target = BTreeMap<Arc<str>, V>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<V> DerefMut for LargeMap<V> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

struct Counting;

// SAFETY: every call is passed to the system's allocator unchanged; the counters are thread-locals without a destructor.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        LIVE_BYTES.set(LIVE_BYTES.get().wrapping_add_unsigned(layout.size()));
        // SAFETY: the caller guarantees what the system's allocator requires.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        LIVE_BYTES.set(LIVE_BYTES.get().wrapping_sub_unsigned(layout.size()));
        // SAFETY: the caller guarantees what the system's allocator requires.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static COUNTING: Counting = Counting;
