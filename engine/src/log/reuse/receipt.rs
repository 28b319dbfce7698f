//! The journal's entry for a direct write to a reused segment. It is durable in place of the batches.
//!
//! The body of the entry, little endian:
//! ```text
//!  0  life     u64   as in the file of the length
//!  8  durable  u64   the segment had all bytes below this position on stable storage when the entry was made
//! 16  from     u64   position of the first new byte
//! 24  to       u64   position behind the last one
//! 32  hash     u64   XXH3 of these bytes, with the life as its seed; 0 if `durable` covers them
//! ```
//! The entry may reach the disk before the bytes. The hash then shows that they are not there. A CRC would not do: a producer
//! can choose old bytes that have the CRC of the new ones.
//!
//! A receipt of zeros belongs to no segment. It only says that the log was durable up to the offset of its entry.

use std::hash::Hasher;
use std::io;

use reactor::File;
use twox_hash::XxHash3_64;
use zerocopy::byteorder::little_endian::U64;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::length::Length;
use crate::journal::format::{EntryHeader, EntryKind};
use crate::log::window::{BULK_BYTES, Window};
use crate::planted::{self, Bug};
use types::{Offset, TopicIdPartition};

#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(crate) struct Receipt {
    pub(super) life: U64,
    pub(super) durable: U64,
    pub(super) from: U64,
    pub(super) to: U64,
    pub(super) hash: U64,
}

impl Receipt {
    /// The entry which says that all records of a log below `offset` were on stable storage.
    pub(crate) fn of_sync(partition: TopicIdPartition, offset: Offset) -> (EntryHeader, &'static [u8]) {
        let header = EntryHeader {
            kind: EntryKind::Receipt,
            partition,
            offset,
            body_bytes: size_of::<Receipt>() as u32,
            gap: 0,
        };
        (header, &[0; size_of::<Receipt>()])
    }

    /// Whether the bytes were on stable storage before the journal's write, not through it.
    pub(crate) fn was_durable(&self) -> bool {
        self.durable >= self.to
    }

    pub(crate) fn parse(body: &[u8]) -> Option<Receipt> {
        Receipt::read_from_bytes(body).ok()
    }
}

/// The end of the segment's own bytes: its length, and all writes behind it that have reached the disk without a gap.
pub(super) fn follow(segment: &File, length: Length, receipts: &[Receipt]) -> io::Result<u64> {
    let of_life = receipts.iter().filter(|receipt| receipt.life == length.life);
    let durable = of_life.clone().map(|receipt| receipt.durable.get());
    let mut end = durable.fold(length.bytes, u64::max);
    let mut in_doubt: Vec<&Receipt> = of_life.filter(|receipt| receipt.to > end).collect();
    in_doubt.sort_by_key(|receipt| receipt.from);
    segment.drop_clean_pages(end);
    for receipt in in_doubt {
        if receipt.from != end || !(has_bytes(segment, receipt)? || planted::is(Bug::ReceiptNotVerified)) {
            break;
        }
        end = receipt.to.get();
    }
    Ok(end)
}

fn has_bytes(segment: &File, receipt: &Receipt) -> io::Result<bool> {
    let mut hasher = XxHash3_64::with_seed(receipt.life.get());
    let mut window = Window::new(segment, receipt.to.get().min(segment.len()?), BULK_BYTES);
    let mut position = receipt.from.get();
    loop {
        let bytes = window.bytes(position, BULK_BYTES)?;
        if bytes.is_empty() {
            return Ok(receipt.to == position && receipt.hash == hasher.finish());
        }
        hasher.write(bytes);
        position += bytes.len() as u64;
    }
}
