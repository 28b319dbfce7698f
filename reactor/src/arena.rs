//! Memory for aligned buffers that live for minutes, and are dropped roughly in the order of their creation.
//!
//! Buffers are cut from large regions, one behind the other. A region is reused when its last buffer is dropped. The
//! general allocator would return such memory to the kernel and ask for it again. A new GB costs up to 2 s of processor
//! time on a virtual machine, and a copy into a used one 0.16 s.

#![allow(unsafe_code, reason = "cuts buffers from mapped memory")]

use std::cell::{Cell, RefCell};
use std::ptr::NonNull;
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use crate::aligned::{AlignedBuf, BLOCK_BYTES};
use crate::background::background_low_priority;
use crate::clock::{Instant, now};
use crate::lending;
use crate::sys::memory::{Mapping, PageSize};
use crate::task::spawn;

/// Free regions that a helper thread prepares while the arena grows, so that requests wait for no page fault.
const SPARE_REGIONS: usize = 2;
/// New regions get huge pages while a region fills within this time, which is 84 MB/s with regions of 8 MiB.
///
/// Huge pages save a fast stream a tenth of its processor time. But the kernel may clear one without a pause, which stops
/// the core for 4 ms and more on a virtual machine. That doubled the p99.9 of a slow stream, which has little to save.
const FAST_FILL: Duration = Duration::from_millis(100);

/// The regions of one reactor. Cheap to clone; all clones share them. Any thread may drop a buffer.
#[derive(Clone, Debug)]
pub struct Arena(Rc<Shared>);

#[derive(Debug)]
struct Shared {
    region_bytes: usize,
    /// The region of the last buffer, and the end of that buffer in it.
    open: RefCell<Option<(Arc<Region>, usize)>>,
    /// Regions that were opened and have not been collected from `returned`.
    used_count: Cell<usize>,
    free: RefCell<Vec<Mapping>>,
    /// Bounded by `used_count`. `None` for a region that cannot be reused, see [`crate::lending`].
    returned: mpsc::Receiver<Option<Mapping>>,
    home: mpsc::Sender<Option<Mapping>>,
    /// A helper thread has one more region.
    is_preparing: Cell<bool>,
    last_opened: Cell<Option<Instant>>,
    /// For new regions, see [`FAST_FILL`].
    page_size: Cell<PageSize>,
}

/// Memory that several buffers share. It returns to its arena with the last of them.
#[derive(Debug)]
pub(crate) struct Region {
    /// `None` only during the drop.
    mapping: Option<Mapping>,
    home: mpsc::Sender<Option<Mapping>>,
}

impl Arena {
    /// An arena without memory. `region_bytes` is the size of its largest buffer, and the step in which it grows.
    pub fn new(region_bytes: usize) -> Arena {
        let (home, returned) = mpsc::channel();
        Arena(Rc::new(Shared {
            region_bytes,
            open: RefCell::default(),
            used_count: Cell::default(),
            free: RefCell::default(),
            returned,
            home,
            is_preparing: Cell::default(),
            last_opened: Cell::default(),
            page_size: Cell::new(PageSize::Small),
        }))
    }

    /// An empty buffer with room for `bytes`. `None` if it is larger than a region, if the arena would grow beyond
    /// `arena_bytes_max`, or if the kernel has no memory.
    pub fn take(&self, bytes: usize, arena_bytes_max: u64) -> Option<AlignedBuf> {
        let capacity = bytes.max(1).checked_next_multiple_of(BLOCK_BYTES)?;
        let last_start = self.0.region_bytes.checked_sub(capacity)?;
        let open = self.0.open.take().filter(|(_, end)| *end <= last_start);
        let (region, at) = match open {
            Some(open) => open,
            None => (self.open_region(arena_bytes_max)?, 0),
        };
        // A reactor that never fills its first region gets no spare ones.
        if self.0.used_count.get() > 1 && self.lacks_spare(arena_bytes_max) {
            spawn(self.clone().prepare_spares(arena_bytes_max)).detach();
        }
        // SAFETY: `at + capacity <= region_bytes`, the length of the mapping.
        let start: NonNull<u8> = unsafe { region.mapping.as_ref()?.start.add(at) };
        self.0.open.replace(Some((region.clone(), at + capacity)));
        // SAFETY: the mapping begins at a page, `at` counts whole blocks, and the kernel has zeroed the memory. No other
        // buffer has these bytes: `at` only grows, and a mapping is opened again only after its last buffer was dropped.
        Some(unsafe { AlignedBuf::in_region(region, start, capacity) })
    }

    pub fn region_bytes(&self) -> u64 {
        self.0.region_bytes as u64
    }

    /// Size of the regions that have buffers, the open one included.
    pub fn used_bytes(&self) -> u64 {
        self.collect();
        self.0.used_count.get() as u64 * self.region_bytes()
    }

    /// Size of all regions.
    pub fn bytes(&self) -> u64 {
        let spare = self.0.free.borrow().len() + usize::from(self.0.is_preparing.get());
        (self.0.used_count.get() + spare) as u64 * self.region_bytes()
    }

    /// Size of the regions that are in use, or will probably be soon.
    pub fn needed_bytes(&self) -> u64 {
        let idle = |(region, _): &mut (Arc<Region>, usize)| Arc::strong_count(region) == 1;
        self.0.open.borrow_mut().take_if(idle);
        match self.used_bytes() {
            0 => 0,
            used => used + 2 * SPARE_REGIONS as u64 * self.region_bytes(),
        }
    }

    /// Returns free regions to the kernel while the arena is larger than `bytes`.
    pub async fn shrink_to(&self, bytes: u64) {
        self.collect();
        let surplus = self.bytes().saturating_sub(bytes).div_ceil(self.region_bytes());
        let kept = self.0.free.borrow().len().saturating_sub(surplus as usize);
        let surplus = self.0.free.borrow_mut().split_off(kept);
        if !surplus.is_empty() {
            background_low_priority(move || drop(surplus)).await;
        }
    }

    fn collect(&self) {
        for mapping in self.0.returned.try_iter() {
            self.0.used_count.set(self.0.used_count.get() - 1);
            self.0.free.borrow_mut().extend(mapping);
        }
    }

    fn may_grow(&self, bytes_max: u64) -> bool {
        self.bytes() + self.region_bytes() <= bytes_max
    }

    fn open_region(&self, bytes_max: u64) -> Option<Arc<Region>> {
        self.collect();
        self.choose_page_size(now());
        let free = self.0.free.borrow_mut().pop();
        let mapping = match free {
            Some(mapping) => mapping,
            None if self.may_grow(bytes_max) => self.new_mapping().ok()?,
            None => return None,
        };
        self.0.used_count.set(self.0.used_count.get() + 1);
        lending::offer(&mapping);
        Some(Arc::new(Region {
            mapping: Some(mapping),
            home: self.0.home.clone(),
        }))
    }

    fn choose_page_size(&self, opened: Instant) {
        let before = self.0.last_opened.replace(Some(opened));
        let is_fast = before.is_some_and(|before| opened.saturating_since(before) < FAST_FILL);
        let size = if is_fast { PageSize::Huge } else { PageSize::Small };
        self.0.page_size.set(size);
    }

    fn new_mapping(&self) -> std::io::Result<Mapping> {
        Mapping::with_pages(self.0.region_bytes, self.0.page_size.get())
    }

    fn lacks_spare(&self, bytes_max: u64) -> bool {
        !self.0.is_preparing.get() && self.0.free.borrow().len() < SPARE_REGIONS && self.may_grow(bytes_max)
    }

    async fn prepare_spares(self, bytes_max: u64) {
        while self.lacks_spare(bytes_max) {
            let Ok(mapping) = self.new_mapping() else {
                return; // `take` reports the shortage
            };
            self.0.is_preparing.set(true);
            let mapping = background_low_priority(move || mapping.populated()).await;
            self.0.is_preparing.set(false);
            self.0.free.borrow_mut().push(mapping);
        }
    }
}

impl Drop for Region {
    fn drop(&mut self) {
        if let Some(mapping) = self.mapping.take() {
            let _unmapped_without_an_arena = self.home.send(lending::withdraw(mapping));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REGION: usize = 4 * BLOCK_BYTES;

    fn with_arena(test: impl AsyncFnOnce(Arena)) {
        crate::run(crate::Config::default(), test(Arena::new(REGION))).expect("a reactor");
    }

    /// Breaks in production: a slow consumer gets the records of another topic, because their memory was reused.
    #[test]
    fn a_region_is_reused_only_after_its_last_buffer() {
        with_arena(async |arena| {
            let filled = |byte| {
                let mut buf = arena.take(5000, REGION as u64)?;
                assert_eq!((buf.len(), buf.as_ptr().addr() % BLOCK_BYTES), (0, 0));
                buf.extend_from_slice(&[byte; 8192]);
                Some(buf.into_bytes())
            };
            let (first, second) = (filled(1).expect("room"), filled(2).expect("room"));
            let address = first.as_ptr();
            assert!(first == [1; 8192][..] && second == [2; 8192][..]);
            drop(first);
            assert_eq!(filled(3), None);
            std::thread::spawn(|| drop(second)).join().expect("an end");
            assert_eq!(filled(3).expect("room").as_ptr(), address);
            assert!(arena.take(REGION + 1, u64::MAX).is_none());
            assert!(arena.take(usize::MAX, u64::MAX).is_none());
        });
    }

    /// Breaks in production: single records wait for the kernel to clear huge pages, or a fast stream pays for small ones.
    #[test]
    fn only_a_fast_stream_gets_huge_pages() {
        use PageSize::{Huge, Small};
        with_arena(async |arena| {
            let start = now();
            for (ms, size) in [(0, Small), (200, Small), (210, Huge), (250, Huge), (5000, Small)] {
                arena.choose_page_size(start + Duration::from_millis(ms));
                assert_eq!(arena.0.page_size.get(), size, "after {ms} ms");
            }
        });
    }

    /// Breaks in production: the kernel kills a broker that exceeds its budget, or an idle broker stays large.
    #[test]
    fn an_arena_stays_within_its_limit_and_gives_memory_back() {
        with_arena(async |arena| {
            let limit = 5 * REGION as u64;
            let mut held = Vec::new();
            while held.len() < 5 {
                held.extend(arena.take(REGION, limit));
                crate::yield_turn().await;
                assert!(arena.bytes() <= limit);
            }
            assert!(arena.take(1, limit).is_none());
            held.truncate(2);
            arena.shrink_to(0).await;
            assert_eq!(arena.bytes(), 2 * REGION as u64);
            held.clear();
            drop(arena.take(1, limit));
            arena.shrink_to(arena.needed_bytes()).await;
            assert_eq!(arena.bytes(), 0);
        });
    }
}
