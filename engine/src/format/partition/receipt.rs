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

use zerocopy::byteorder::little_endian::U64;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(crate) struct Receipt {
    pub(crate) life: U64,
    pub(crate) durable: U64,
    pub(crate) from: U64,
    pub(crate) to: U64,
    pub(crate) hash: U64,
}

impl Receipt {
    /// Whether the bytes were on stable storage before the journal's write, not through it.
    pub(crate) fn was_durable(&self) -> bool {
        self.durable >= self.to
    }

    pub(crate) fn parse(body: &[u8]) -> Option<Receipt> {
        Receipt::read_from_bytes(body).ok()
    }

    /// The body of an entry which says that all records of a log below the entry's offset were on stable storage.
    pub(crate) const OF_SYNC: &[u8] = &[0; size_of::<Receipt>()];
}
