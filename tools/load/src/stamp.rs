//! The first bytes of each value, if consumers time and count the records.
//!
//! ```text
//! byte  0  stream    40 bits   the stream's number in the ledger, plus the run's id: other runs have no valid stream
//!       5  sequence  32 bits   the low bits of the number of earlier records in the stream
//!       9  due time  56 bits   ns since the run was set up, on the clock that producers and consumers share
//! ```

use reactor::Instant;

pub const STAMP_BYTES: usize = 16;
const STREAM_MASK: u64 = (1 << 40) - 1;
/// Enough for two years.
const TIME_MASK: u64 = (1 << 56) - 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamp {
    pub stream: usize,
    pub sequence: u32,
    pub due: Instant,
}

/// Writes and reads the stamps of one run.
#[derive(Debug, Clone, Copy)]
pub struct Stamps {
    pub run_id: u64,
    pub epoch: Instant,
}

impl Stamps {
    pub fn write(self, stamp: Stamp) -> [u8; STAMP_BYTES] {
        let stream = self.run_id.wrapping_add(stamp.stream as u64) & STREAM_MASK;
        let due = stamp.due.as_nanos().saturating_sub(self.epoch.as_nanos()) & TIME_MASK;
        (u128::from(stream) << 88 | u128::from(stamp.sequence) << 56 | u128::from(due)).to_be_bytes()
    }

    pub fn read(self, value: &[u8]) -> Option<Stamp> {
        let bits = u128::from_be_bytes(*value.first_chunk::<STAMP_BYTES>()?);
        Some(Stamp {
            stream: (((bits >> 88) as u64).wrapping_sub(self.run_id) & STREAM_MASK) as usize,
            sequence: (bits >> 56) as u32,
            due: Instant::from_nanos(self.epoch.as_nanos() + (bits as u64 & TIME_MASK)),
        })
    }
}
