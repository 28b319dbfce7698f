//! Memory for aligned buffers that live for up to minutes, and are dropped roughly in the order of their creation.
//!
//! Buffers are cut from large regions, one behind the other. A region is reused when its last buffer is dropped. The
//! general allocator would return such memory to the kernel and ask for it again. A new GB costs up to 2 s of processor
//! time on a virtual machine, and a copy into a used one 0.16 s.
//!
//! One buffer keeps its whole region in use. So the caller names a class for each buffer, by its expected life, and classes share
//! no region.

#![allow(unsafe_code, reason = "cuts buffers from mapped memory")]

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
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
/// New regions are small while the arena uses less than this many large ones would hold.
const LARGE_FROM_REGIONS: usize = 8;
/// New regions get huge pages while a large one would fill within this time, which is 84 MB/s with regions of 8 MiB.
///
/// Huge pages save a fast stream a tenth of its processor time. But the kernel may clear one without a pause, which stops
/// the core for 4 ms and more on a virtual machine. That doubled the p99.9 of a slow stream, which has little to save.
const FAST_FILL: Duration = Duration::from_millis(100);
/// A smaller region cannot have huge pages.
const HUGE_PAGE_BYTES: usize = 2 << 20;

/// The regions of one reactor. Cheap to clone; all clones share them. Any thread may drop a buffer.
#[derive(Clone, Debug)]
pub struct Arena(Rc<Shared>);

#[derive(Debug)]
struct Shared {
    small_bytes: usize,
    large_bytes: usize,
    /// The region of each class's last buffer.
    open: RefCell<BTreeMap<u8, Open>>,
    /// Size of all regions, including one that a helper thread prepares.
    bytes: Cell<usize>,
    /// Size of the regions that were opened and have not been collected from `returned`.
    used_bytes: Cell<usize>,
    /// Maximum of `used_bytes` since the last call of [`Arena::needed_bytes`].
    peak_bytes: Cell<usize>,
    /// The most recently used one is last.
    free: RefCell<VecDeque<Pages>>,
    /// Regions that will not be used again. Each new region replaces one of them.
    spent: RefCell<Vec<Pages>>,
    /// Bounded by `used_bytes`.
    returned: mpsc::Receiver<Returned>,
    home: mpsc::Sender<Returned>,
    is_preparing: Cell<bool>,
    /// See [`Arena::lend_to_first_reader`].
    lent_class: Cell<Option<u8>>,
    /// For new regions, see [`FAST_FILL`].
    page_size: Cell<PageSize>,
}

#[derive(Debug)]
struct Open {
    region: Arc<Region>,
    /// Bytes at the end of the region that no buffer has.
    room: usize,
    since: Instant,
}

/// The memory of a region.
#[derive(Debug)]
struct Pages {
    mapping: Mapping,
    size: PageSize,
}

#[derive(Debug)]
enum Returned {
    Reusable(Pages),
    /// See [`crate::lending`].
    Lent(Pages),
}

/// Memory that several buffers share. It returns to its arena with the last of them.
#[derive(Debug)]
pub(crate) struct Region {
    /// `None` only during the drop.
    pages: Option<Pages>,
    home: mpsc::Sender<Returned>,
}

impl Arena {
    /// An arena without memory. It grows in steps of `small_bytes` at first, and of `large_bytes` later. That is also the
    /// size of its largest buffer.
    pub fn new(small_bytes: usize, large_bytes: usize) -> Arena {
        assert!(small_bytes.is_multiple_of(BLOCK_BYTES) && large_bytes.is_multiple_of(small_bytes));
        let (home, returned) = mpsc::channel();
        Arena(Rc::new(Shared {
            small_bytes,
            large_bytes,
            open: RefCell::default(),
            bytes: Cell::default(),
            used_bytes: Cell::default(),
            peak_bytes: Cell::default(),
            free: RefCell::default(),
            spent: RefCell::default(),
            returned,
            home,
            is_preparing: Cell::default(),
            lent_class: Cell::default(),
            page_size: Cell::new(PageSize::Small),
        }))
    }

    /// Sockets get the pages of this class without a copy, even if they are read only once. For memory that returns to the
    /// kernel after it is read.
    pub fn lend_to_first_reader(&self, class: u8) {
        self.0.lent_class.set(Some(class));
    }

    /// An empty buffer with room for `bytes`. `None` if it is larger than a region, if the arena would grow beyond
    /// `arena_bytes_max`, or if the kernel has no memory.
    pub fn take(&self, class: u8, bytes: usize, arena_bytes_max: u64) -> Option<AlignedBuf> {
        let capacity = bytes.max(1).checked_next_multiple_of(BLOCK_BYTES)?;
        if capacity > self.0.large_bytes {
            return None;
        }
        let mut classes = self.0.open.borrow_mut();
        if classes.get(&class).is_none_or(|open| open.room < capacity) {
            if let Some(full) = classes.remove(&class) {
                let bytes = full.region.pages.as_ref().map_or(0, Pages::bytes);
                self.choose_page_size(bytes, now().saturating_since(full.since));
            }
            classes.insert(class, self.open_region(class, capacity, arena_bytes_max)?);
        }
        let open = classes.get_mut(&class)?;
        let mapping = &open.region.pages.as_ref()?.mapping;
        // SAFETY: `capacity <= room <= mapping.bytes`: a region is opened only for a buffer that fits.
        let start: NonNull<u8> = unsafe { mapping.start.add(mapping.bytes - open.room) };
        open.room = open.room.checked_sub(capacity)?;
        // SAFETY: the mapping begins at a page, `room` counts whole blocks, and the kernel has zeroed the memory. No other
        // buffer has these bytes: `room` only shrinks, and a mapping is opened again only after its last buffer was dropped.
        Some(unsafe { AlignedBuf::in_region(open.region.clone(), start, capacity) })
    }

    /// Size of a large region.
    pub fn region_bytes(&self) -> u64 {
        self.0.large_bytes as u64
    }

    /// Size of the regions that have buffers, the open ones included.
    pub fn used_bytes(&self) -> u64 {
        self.collect();
        self.0.used_bytes.get() as u64
    }

    /// Size of all regions.
    pub fn bytes(&self) -> u64 {
        self.0.bytes.get() as u64
    }

    /// Size of the regions that will probably be in use soon: as many as since the last call, and some spare ones.
    pub fn needed_bytes(&self) -> u64 {
        let has_buffers = |_: &u8, open: &mut Open| Arc::strong_count(&open.region) > 1;
        self.0.open.borrow_mut().retain(has_buffers);
        self.collect();
        let used = self.0.used_bytes.get();
        let peak = self.0.peak_bytes.replace(used);
        match used {
            0 => 0,
            _ => (peak + 2 * SPARE_REGIONS * self.new_region_bytes(1)) as u64,
        }
    }

    /// Returns one region to the kernel, on a helper thread: a spent one, or a free one if the arena is larger than
    /// `bytes`. Returns its size, or 0 if there is none.
    pub async fn return_region(&self, bytes: u64) -> u64 {
        self.collect();
        let Some(pages) = self.remove_surplus(bytes) else {
            return 0;
        };
        let returned = pages.bytes() as u64;
        background_low_priority(move || drop(pages)).await;
        returned
    }

    /// Takes a spent region out of the arena, or the longest unused one if the arena is larger than `bytes`.
    fn remove_surplus(&self, bytes: u64) -> Option<Pages> {
        let spent = self.0.spent.borrow_mut().pop();
        let pages = match spent {
            None if self.bytes() > bytes => self.0.free.borrow_mut().pop_front()?,
            spent => spent?,
        };
        self.0.bytes.set(self.0.bytes.get() - pages.bytes());
        Some(pages)
    }

    fn collect(&self) {
        for returned in self.0.returned.try_iter() {
            let (Returned::Reusable(pages) | Returned::Lent(pages)) = &returned;
            self.0.used_bytes.set(self.0.used_bytes.get() - pages.bytes());
            // A stream that has become fast would otherwise go round its first small pages for ever.
            let is_slow = pages.size == PageSize::Small
                && self.0.page_size.get() == PageSize::Huge
                && pages.bytes() >= HUGE_PAGE_BYTES;
            match returned {
                Returned::Reusable(pages) if !is_slow => self.0.free.borrow_mut().push_back(pages),
                Returned::Reusable(pages) | Returned::Lent(pages) => self.0.spent.borrow_mut().push(pages),
            }
        }
    }

    /// Size of a new region for a buffer of `capacity`.
    fn new_region_bytes(&self, capacity: usize) -> usize {
        match self.0.used_bytes.get() < LARGE_FROM_REGIONS * self.0.large_bytes {
            true => capacity.next_multiple_of(self.0.small_bytes),
            false => self.0.large_bytes,
        }
    }

    fn open_region(&self, class: u8, capacity: usize, bytes_max: u64) -> Option<Open> {
        self.collect();
        let new_bytes = self.new_region_bytes(capacity);
        // An arena that has become small again leaves its large regions unused, so that they return to the kernel.
        let suits = |pages: &Pages| {
            pages.bytes() >= capacity && (pages.bytes() < self.0.large_bytes || pages.bytes() == new_bytes)
        };
        let index = self.0.free.borrow().iter().rposition(suits);
        let free = index.and_then(|index| self.0.free.borrow_mut().remove(index));
        let pages = match free {
            Some(pages) => pages,
            None => {
                drop(self.remove_surplus(bytes_max.saturating_sub(new_bytes as u64)));
                self.grow(new_bytes, bytes_max)?
            }
        };
        let (room, was_used) = (pages.bytes(), self.0.used_bytes.get());
        self.0.used_bytes.set(was_used + room);
        self.0
            .peak_bytes
            .set(self.0.peak_bytes.get().max(was_used + room));
        // A reactor that never fills its first region gets no spare ones.
        if was_used > 0 && self.lacks_spare() && !self.0.is_preparing.replace(true) {
            spawn(self.clone().prepare_spares(new_bytes, bytes_max)).detach();
        }
        lending::offer(&pages.mapping, self.0.lent_class.get() == Some(class));
        let region = Arc::new(Region {
            pages: Some(pages),
            home: self.0.home.clone(),
        });
        let since = now();
        Some(Open { region, room, since })
    }

    /// Chooses by the time in which a region of `bytes` was filled.
    fn choose_page_size(&self, bytes: usize, filled_in: Duration) {
        let is_fast =
            filled_in.as_nanos() * (self.0.large_bytes as u128) < FAST_FILL.as_nanos() * bytes as u128;
        let size = if is_fast { PageSize::Huge } else { PageSize::Small };
        self.0.page_size.set(size);
    }

    fn grow(&self, bytes: usize, bytes_max: u64) -> Option<Pages> {
        if self.bytes() + bytes as u64 > bytes_max {
            return None;
        }
        let size = self.0.page_size.get();
        let mapping = Mapping::with_pages(bytes, size).ok()?;
        self.0.bytes.set(self.0.bytes.get() + bytes);
        Some(Pages { mapping, size })
    }

    fn lacks_spare(&self) -> bool {
        self.0.free.borrow().len() < SPARE_REGIONS
    }

    async fn prepare_spares(self, bytes: usize, bytes_max: u64) {
        while self.lacks_spare() {
            if let Some(spent) = self.remove_surplus(u64::MAX) {
                background_low_priority(move || drop(spent)).await;
            }
            let Some(Pages { mapping, size }) = self.grow(bytes, bytes_max) else {
                break; // `take` reports the shortage
            };
            let mapping = background_low_priority(move || mapping.populated()).await;
            self.0.free.borrow_mut().push_back(Pages { mapping, size });
        }
        self.0.is_preparing.set(false);
    }
}

impl Pages {
    fn bytes(&self) -> usize {
        self.mapping.bytes
    }
}

impl Drop for Region {
    fn drop(&mut self) {
        if let Some(pages) = self.pages.take() {
            let returned = match lending::withdraw(&pages.mapping) {
                true => Returned::Reusable(pages),
                false => Returned::Lent(pages),
            };
            let _unmapped_without_an_arena = self.home.send(returned);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REGION: usize = 4 * BLOCK_BYTES;

    fn with_arena(test: impl AsyncFnOnce(Arena)) {
        crate::run(crate::Config::default(), test(Arena::new(REGION, REGION))).expect("a reactor");
    }

    /// Breaks in production: a slow consumer gets the records of another topic, because their memory was reused.
    #[test]
    fn a_region_is_reused_only_after_its_last_buffer() {
        with_arena(async |arena| {
            let filled = |byte| {
                let mut buf = arena.take(0, 5000, REGION as u64)?;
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
            assert!(arena.take(0, REGION + 1, u64::MAX).is_none());
            assert!(arena.take(0, usize::MAX, u64::MAX).is_none());
        });
    }

    /// Breaks in production: a few records of a slow consumer keep all the memory in use that other topics have written to.
    #[test]
    fn classes_share_no_region() {
        with_arena(async |arena| {
            let mut held = Vec::new();
            for _ in 0..4 {
                held.push(arena.take(1, 1, u64::MAX).expect("room"));
                drop(arena.take(0, 3 * BLOCK_BYTES, u64::MAX));
            }
            assert_eq!(arena.used_bytes(), 2 * REGION as u64);
        });
    }

    /// Breaks in production: each of many shards keeps large regions for its few records.
    #[test]
    fn only_a_large_arena_uses_large_regions() {
        with_arena(async |_| {
            let arena = Arena::new(BLOCK_BYTES, REGION);
            let take = || arena.take(0, 1, u64::MAX).expect("room");
            let mut held: Vec<_> = std::iter::repeat_with(take).take(32).collect();
            assert_eq!(arena.used_bytes(), 32 * BLOCK_BYTES as u64);
            held.push(take());
            assert_eq!(arena.used_bytes(), 36 * BLOCK_BYTES as u64);
            held.clear();
            assert_eq!(arena.needed_bytes(), 0);
            held.push(take());
            assert_eq!(arena.used_bytes(), BLOCK_BYTES as u64);
        });
    }

    /// Breaks in production: single records wait for the kernel to clear huge pages, or a fast stream pays for small ones.
    #[test]
    fn only_a_fast_stream_gets_huge_pages() {
        use PageSize::{Huge, Small};
        with_arena(async |arena| {
            for (bytes, ms, size) in [(REGION, 200, Small), (REGION, 40, Huge), (REGION / 4, 40, Small)] {
                arena.choose_page_size(bytes, Duration::from_millis(ms));
                assert_eq!(arena.0.page_size.get(), size, "{bytes} bytes in {ms} ms");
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
                held.extend(arena.take(0, REGION, limit));
                crate::yield_turn().await;
                assert!(arena.bytes() <= limit);
            }
            assert!(arena.take(0, 1, limit).is_none());
            held.truncate(2);
            while arena.return_region(0).await > 0 {}
            assert_eq!(arena.bytes(), 2 * REGION as u64);
            held.clear();
            drop(arena.take(0, 1, limit));
            while arena.return_region(arena.needed_bytes()).await > 0 {}
            assert_eq!(arena.bytes(), 0);
        });
    }
}
