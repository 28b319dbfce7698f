//! A shard's entries on their way into a frame. Only that shard and the writer lock its outbox, so its memory stays with its core.
//!
//! The shard that opens a group takes the ring's lock. All shards may then add an allowance of bytes to that group without it. A shard
//! that needs more takes the lock again, and reports its bytes. The writer first closes the group, and then empties each outbox. A shard
//! reads the open sequence while it holds its outbox, so its entry either is there in time, or gets a later sequence.

use std::collections::VecDeque;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, OnceLock};
use std::task::Waker;

use bytes::Bytes;
use reactor::sync::{OwnCacheLine, lock};

use super::group::Group;
use crate::journal::files::format::{ENTRY_HEADER_BYTES, EntryHeader, entry_bytes, write_entry_header};

/// A smaller body is copied twice, by its shard and by the writer. That costs less than a reference which two cores count.
const SHARED_BYTES_MIN: usize = 2 << 10;
/// The first capacity of a parcel.
const PARCEL_BYTES: usize = 4 << 10;

/// The sequence of the group that takes entries without the ring's lock. It changes only under that lock.
#[derive(Clone, Default)]
pub(super) struct OpenSequence(Arc<OwnCacheLine<AtomicU64>>);

impl OpenSequence {
    fn get(&self) -> Option<u64> {
        Some(self.0.0.load(Relaxed)).filter(|sequence| *sequence > 0)
    }

    pub(super) fn set(&self, sequence: Option<u64>) {
        if self.get() != sequence {
            self.0.0.store(sequence.unwrap_or(0), Relaxed);
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) enum Body<'b> {
    Borrowed(&'b [u8]),
    Shared(&'b Bytes),
}

impl Body<'_> {
    fn bytes(&self) -> &[u8] {
        match self {
            Body::Borrowed(bytes) => bytes,
            Body::Shared(bytes) => bytes,
        }
    }

    pub(super) fn entry_bytes(&self) -> usize {
        entry_bytes(self.bytes().len())
    }
}

pub(crate) struct Outbox {
    open: OpenSequence,
    allowance_bytes: usize,
    /// One parcel for each group with entries of the shard, the oldest first.
    parcels: OwnCacheLine<Mutex<VecDeque<Parcel>>>,
    /// Wakes the task that wakes the shard's commits. So a frame costs the writer one wake-up for each shard.
    pub(in crate::journal) relay: OnceLock<Waker>,
}

/// One shard's entries in one group.
pub(super) struct Parcel {
    sequence: u64,
    entry_count: u32,
    /// The entries as the frame will have them, but without the shared bodies.
    encoded: Vec<u8>,
    /// Each shared body, with its position in `encoded`.
    shared: Vec<(usize, Bytes)>,
    /// Bytes of the allowance, which the group does not count yet.
    pub(super) unreported_bytes: usize,
}

impl Outbox {
    pub(super) fn new(open: OpenSequence, allowance_bytes: usize) -> Outbox {
        Outbox {
            open,
            allowance_bytes,
            parcels: OwnCacheLine::default(),
            relay: OnceLock::new(),
        }
    }

    /// Adds an entry to the open group if the allowance suffices. Returns the group's sequence.
    #[inline]
    pub(crate) fn push_within_allowance(&self, header: &EntryHeader, body: Body<'_>) -> Option<u64> {
        let bytes = body.entry_bytes();
        if bytes > self.allowance_bytes || self.open.get().is_none() {
            return None;
        }
        let mut parcels = lock(&self.parcels.0);
        let parcel = parcel_for(&mut parcels, self.open.get()?);
        if parcel.unreported_bytes + bytes > self.allowance_bytes {
            return None;
        }
        parcel.unreported_bytes += bytes;
        parcel.push(header, body);
        Some(parcel.sequence)
    }

    /// Adds an entry under the ring's lock. `reserve` gets the unreported bytes in the group of the `newest` sequence. It counts them
    /// if it puts the entry there, and returns the entry's sequence.
    pub(super) fn push_reserved(
        &self,
        header: &EntryHeader,
        body: Body<'_>,
        newest: u64,
        reserve: impl FnOnce(usize) -> u64,
    ) -> u64 {
        let mut parcels = lock(&self.parcels.0);
        let last = parcels.back().filter(|last| last.sequence == newest);
        let sequence = reserve(last.map_or(0, |last| last.unreported_bytes));
        let parcel = parcel_for(&mut parcels, sequence);
        parcel.unreported_bytes = 0;
        parcel.push(header, body);
        sequence
    }

    /// Removes the entries of the oldest group, which must not be open.
    pub(super) fn take(&self, sequence: u64) -> Option<Parcel> {
        let mut parcels = lock(&self.parcels.0);
        let has_entries = parcels.front()?.sequence == sequence;
        has_entries.then(|| parcels.pop_front())?
    }
}

fn parcel_for(parcels: &mut VecDeque<Parcel>, sequence: u64) -> &mut Parcel {
    if parcels.back().is_none_or(|last| last.sequence != sequence) {
        parcels.push_back(Parcel {
            sequence,
            entry_count: 0,
            encoded: Vec::with_capacity(PARCEL_BYTES),
            shared: Vec::new(),
            unreported_bytes: 0,
        });
    }
    parcels.back_mut().expect("a parcel was just added")
}

impl Parcel {
    fn push(&mut self, header: &EntryHeader, body: Body<'_>) {
        let mut head = [0; ENTRY_HEADER_BYTES];
        write_entry_header(&mut head, header);
        self.encoded.extend_from_slice(&head);
        match body {
            Body::Shared(bytes) if bytes.len() >= SHARED_BYTES_MIN => {
                self.shared.push((self.encoded.len(), bytes.clone()));
            }
            Body::Shared(_) | Body::Borrowed(_) => self.encoded.extend_from_slice(body.bytes()),
        }
        let padding = body.entry_bytes() - ENTRY_HEADER_BYTES - body.bytes().len();
        self.encoded.resize(self.encoded.len() + padding, 0);
        self.entry_count += 1;
    }

    pub(super) fn copy_to(self, group: &mut Group) {
        let mut copied = 0;
        for (position, body) in &self.shared {
            group.extend(&self.encoded[copied..*position], 0);
            group.extend(body, 0);
            copied = *position;
        }
        group.extend(&self.encoded[copied..], self.entry_count);
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::journal::files::format::EntryKind;
    use types::{Offset, PartitionId, TopicIdPartition};

    fn header(body: &[u8]) -> EntryHeader {
        let partition = TopicIdPartition::new(Uuid::from_u128(7), PartitionId(1));
        EntryHeader::new(EntryKind::Batch, partition, Offset(body.len() as i64), body.len())
    }

    /// Breaks in production: a replay finds the batches of a log in another order, or misses the padding behind a large one.
    #[test]
    fn copied_and_shared_bodies_give_the_same_frame() {
        let open = OpenSequence::default();
        let outbox = Outbox::new(open.clone(), 16 << 10);
        open.set(Some(3));
        let (mut expected, mut frame) = (Group::new(16 << 10, 0), Group::new(16 << 10, 0));
        for bytes in [61, 2_049, 3_000, 100, 4_095] {
            let body = Bytes::from(vec![bytes as u8; bytes]);
            expected.push(&header(&body), &body);
            let sequence = outbox.push_within_allowance(&header(&body), Body::Shared(&body));
            assert_eq!(sequence, Some(3));
        }
        assert!(outbox.take(2).is_none());
        outbox.take(3).unwrap().copy_to(&mut frame);
        let [expected, frame] = [expected, frame].map(|group| group.seal(Uuid::nil(), 3, 1, 2).to_vec());
        assert!(frame == expected);
    }

    /// Breaks in production: a frame outgrows its file, or an entry joins a group that is being written.
    #[test]
    fn an_allowance_ends_with_its_bytes_and_with_its_group() {
        let (open, body) = (OpenSequence::default(), [0; 60]);
        let outbox = Outbox::new(open.clone(), 2 * entry_bytes(body.len()));
        let push = || outbox.push_within_allowance(&header(&body), Body::Borrowed(&body));
        assert_eq!(push(), None);
        open.set(Some(1));
        assert_eq!([push(), push(), push()], [Some(1), Some(1), None]);
        outbox.push_reserved(&header(&body), Body::Borrowed(&body), 1, |unreported_bytes| {
            assert_eq!(unreported_bytes, 2 * entry_bytes(body.len()));
            1
        });
        assert_eq!(push(), Some(1));
        open.set(None);
        assert_eq!(push(), None);
    }
}
