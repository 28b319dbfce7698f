//! Remembers the file ranges that were lately read around the page cache. A second read of the same range goes through
//! the cache. Otherwise the disk would read the same bytes again and again, for several consumers that start over
//! together, or for one whose data the kernel has evicted.

use std::cell::RefCell;
use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};

use crate::quota::{memory_bytes, quota};
use crate::sys;

const SECTION_BYTES: usize = 512 * 1024;
/// Most ranges to remember: at 512 KiB each, the content of a 16 GiB cache.
const RANGES_MAX: usize = 32 << 10;
/// Used if the size of the memory is unknown.
const RANGES_MIN: usize = 1 << 10;

/// A file, and the number of the [`SECTION_BYTES`] section in which a read begins. If a new file gets the id of an old
/// one, one read goes through the cache without need.
type Range = (FileId, u64);

/// Device and inode of a file.
pub(crate) type FileId = (u64, u64);

/// The ranges that one reactor remembers.
pub(crate) struct Reread {
    ranges_max: usize,
    ranges: RefCell<Ranges>,
}

#[derive(Default)]
struct Ranges {
    /// The end of the last read in each section. Sequential reads of one section count as one read.
    known: HashMap<Range, u64>,
    /// The keys of `known`, the oldest first.
    order: VecDeque<Range>,
}

impl Default for Reread {
    /// All reactors together remember as many bytes as half of the machine's memory. The page cache would no longer
    /// hold older ranges either.
    fn default() -> Reread {
        let allowed = sys::thread::allowed().len().max(1);
        let reactors = quota().cores.map_or(allowed, |quota| quota.min(allowed)) as u64;
        let half = memory_bytes() / 2 / reactors / SECTION_BYTES as u64;
        let ranges = usize::try_from(half).unwrap_or(RANGES_MAX);
        Reread::remembering(ranges.clamp(RANGES_MIN, RANGES_MAX))
    }
}

impl Reread {
    fn remembering(ranges_max: usize) -> Reread {
        Reread {
            ranges_max,
            ranges: RefCell::default(),
        }
    }

    /// Records a read. Returns whether the range was read before.
    pub(crate) fn note(&self, file: FileId, offset: u64, len: usize) -> bool {
        let range = (file, offset / SECTION_BYTES as u64);
        let end = offset + len as u64;
        let mut ranges = self.ranges.borrow_mut();
        match ranges.known.entry(range) {
            Entry::Occupied(mut known) => {
                let is_again = offset < *known.get();
                let end = end.max(*known.get());
                known.insert(end);
                return is_again;
            }
            Entry::Vacant(new) => new.insert(end),
        };
        ranges.order.push_back(range);
        if ranges.order.len() > self.ranges_max
            && let Some(oldest) = ranges.order.pop_front()
        {
            ranges.known.remove(&oldest);
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: four consumers that start over together read every byte from the disk four times. Or data
    /// that is read once enters the cache, and evicts data that others read now.
    #[test]
    fn repeated_reads_of_recent_ranges_are_detected() {
        let step = SECTION_BYTES as u64;
        let reread = Reread::remembering(2);
        let (seven, eight) = ((1, 7), (1, 8));
        assert!(!reread.note(seven, 100, 1000));
        assert!(!reread.note(seven, 1100, 1000), "the next one, not the same one");
        assert!(reread.note(seven, 1100, 1000));
        assert!(reread.note(seven, 0, 500));
        assert!(!reread.note(seven, step, 1000));
        assert!(!reread.note((2, 7), 0, 1000));
        assert!(!reread.note(seven, 0, 1000), "the oldest is forgotten");
        assert!(!reread.note(eight, 0, 1000));
        assert!(reread.note(seven, 0, 1000));
    }
}
