//! Passes the buffer of an evicted block on to the next download.
//!
//! The allocator returns large buffers to the kernel. Getting their pages back costs a replay about as much as its copies do, and each return
//! interrupts all shards. So the large downloads of a replay have buffers of one size, and one that is evicted makes room for the next.

use std::ops::RangeInclusive;

use bytes::Bytes;
use reactor::sync::Reservation;

use crate::bucket::PART_BYTES;
use crate::format::CHUNK_BYTES;

const CHUNK: usize = CHUNK_BYTES as usize;
/// A part, and a chunk whose last batch has up to 256 KiB.
const COMMON_BYTES: usize = PART_BYTES + CHUNK + CHUNK / 4;
/// The downloads that get [`COMMON_BYTES`]. Smaller ones would waste too much of it.
const COMMON_FOR: RangeInclusive<usize> = PART_BYTES - CHUNK..=COMMON_BYTES;

/// The memory of one download.
pub(super) struct Room {
    pub memory: Reservation,
    pub buffer: Vec<u8>,
}

/// The memory that a download of `bytes` takes.
pub(super) fn rounded(bytes: usize) -> usize {
    if COMMON_FOR.contains(&bytes) {
        COMMON_BYTES
    } else {
        bytes
    }
}

/// For a download that takes `rounded_bytes`. Other sizes than the common one are allocated when their answer arrives.
pub(super) fn buffer(rounded_bytes: usize, evicted: Vec<Bytes>) -> Vec<u8> {
    if rounded_bytes != COMMON_BYTES {
        return Vec::new();
    }
    // A response that is not yet sent may still share the bytes.
    let mut unshared = evicted.into_iter().filter_map(|bytes| bytes.try_into_mut().ok());
    match unshared.find(|buffer| buffer.capacity() == COMMON_BYTES) {
        Some(mut buffer) => {
            buffer.clear();
            buffer.into()
        }
        None => Vec::with_capacity(COMMON_BYTES),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a replay spends its time on page faults, or a download overwrites records that are being sent.
    #[test]
    fn only_a_buffer_that_nobody_reads_is_used_again() {
        let size = rounded(PART_BYTES + 1);
        let block = || {
            let mut bytes = buffer(size, Vec::new());
            bytes.extend_from_slice(b"records");
            Bytes::from(bytes)
        };
        let (sent, unsent) = (block(), block());
        let (address, response) = (sent.as_ptr(), unsent.slice(1..));
        drop(sent.slice(1..));
        let next = buffer(size, vec![Bytes::from(vec![0; 100]), unsent, sent]);
        assert_eq!((next.as_ptr(), next.len(), next.capacity()), (address, 0, size));
        assert_eq!(response, "ecords");
        assert_eq!(buffer(rounded(CHUNK), vec![block()]).capacity(), 0);
    }
}
