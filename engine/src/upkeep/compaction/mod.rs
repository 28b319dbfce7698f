//! Compaction (`cleanup.policy=compact`): keeps the last record of every key.
//!
//! A round reads the keys of the dirty part into a map from key to last offset. Then it rewrites all segments from the
//! front, group by group, without the records that have a later one in the map:
//! ```text
//!  log start            cleaned_to                  uncleanable        end
//!     | clean: compacted   | dirty: read into the map   | active, young, unstable, not synced |
//!     |<---------- rewritten in this round ------------>|
//! ```
//! If the map has no memory for all dirty keys, the round ends where the map is full. The next round continues there.
//!
//! Rules of Kafka's cleaner:
//! - Offsets never change. A batch keeps its base and last offset, whatever records remain in it.
//! - A tombstone (no value) stays readable for `delete.retention.ms` after the first compaction that saw it. The batch
//!   stores the end of this time as its delete horizon (KIP-534).
//! - The last batch of a producer stays, even if it is empty, because a restart reads the last sequence from it. So a
//!   round first waits until all appended records are committed. Otherwise the last batch could lie behind the
//!   compacted part, and a power cut could remove it.
//! - Records without a key are removed. They cannot be compacted, and a compacted topic accepts none.
//! - Records of aborted transactions are removed at once, and their keys do not count. The transaction index of a
//!   rewritten segment has only the transactions that still had records.
//! - A marker stays as long as its transaction has batches, and then for `delete.retention.ms`. The first compaction
//!   that finds no batches sets its delete horizon. Control batches that mark no transaction stay.
//!
//! Differences from Kafka:
//! - The log remembers that it has removed tombstones or markers, for followers that have missed them ([`crate::recovery::Purge`]).
//! - The last batch of every rewritten segment stays, even if it is empty, so that a segment shows exactly which
//!   offsets it covers. Kafka keeps only the last batch of a round.
//! - Only segments below the recovery point are compacted, because the segments that a `.swap` replaces must be on the
//!   disk before.
//!
//! Compaction ends before a segment with unreadable bytes, until retention deletes the segment or it can be read again.
//! Its keys are unknown, so no tombstone before or behind it can be removed safely.
//!
//! Priority: helper threads of low priority do all reads and writes, in slices of a few MiB, within
//! `log.cleaner.io.max.bytes.per.second`. They leave the page cache as it was.
//!
//! Crash safety of one group:
//! - The `.cleaned` files are written, synced and renamed to `.swap`, the log last. The directory is synced.
//! - The old files become `.deleted`, and the directory is synced again.
//! - The `.swap` files lose their suffix, the log last.
//!
//! Until `.log.swap` exists, all old files are there. From then on, a start finishes the work (see
//! `recovery::leftovers`). Readers keep the old files open and are not disturbed.

mod cleaner;
mod filter;
mod mapping;
mod offset_map;
mod plan;
mod reader;
mod run;
mod swap;
mod transactions;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use thiserror::Error;

use crate::format::{Damage, DamageAt, ScanError};
use crate::log::DiskFault;
use crate::segment::{OnceRead, Step};
use types::Offset;

pub use filter::FilterError;

/// Result of a compaction.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Compacted {
    pub rounds: usize,
    pub segments_before: usize,
    pub segments_after: usize,
    pub bytes_before: u64,
    pub bytes_after: u64,
    /// Everything below is compacted.
    pub cleaned_to: Offset,
}

/// Why a compaction ended early. The log is intact, but less of it is compacted.
#[derive(Clone, Debug, Error)]
pub enum CompactError {
    #[error(transparent)]
    Offline(#[from] DiskFault),
    /// The bytes differ from those that were written.
    #[error("{partition}: segment {segment} at position {position}: {damage}")]
    Damaged {
        partition: Arc<str>,
        segment: Offset,
        position: u64,
        damage: Damage,
    },
    /// The bytes are as they were written, but cannot be decoded or encoded again.
    #[error("{partition}: segment {segment} at position {position}: {source}")]
    Undecodable {
        partition: Arc<str>,
        segment: Offset,
        position: u64,
        source: FilterError,
    },
    #[error("{partition}: segment {segment}: {source}")]
    Io {
        partition: Arc<str>,
        segment: Offset,
        source: Arc<io::Error>,
    },
}

/// A segment to read.
#[derive(Clone, Debug)]
struct Source {
    partition: Arc<str>,
    id: u64,
    base_offset: Offset,
    /// Base offset of the next segment.
    end: Offset,
    /// Offsets that are missing before `end` are lost, see `log::integrity`.
    must_reach_end: bool,
    size_bytes: u64,
    pub(crate) path: PathBuf,
}

impl Source {
    /// The segment is read once, and leaves no new pages in the page cache.
    fn open(&self) -> Result<OnceRead, CompactError> {
        let file = reactor::File::open_once(&self.path);
        file.map(OnceRead).map_err(|error| self.io(error))
    }

    fn io(&self, error: io::Error) -> CompactError {
        CompactError::Io {
            partition: self.partition.clone(),
            segment: self.base_offset,
            source: Arc::new(error),
        }
    }

    fn scan(&self, error: ScanError) -> CompactError {
        match error {
            ScanError::Io(error) => self.io(error),
            ScanError::Damaged(DamageAt { position, damage }) => CompactError::Damaged {
                partition: self.partition.clone(),
                segment: self.base_offset,
                position,
                damage,
            },
        }
    }

    fn undecodable(&self, position: u64, source: impl Into<FilterError>) -> CompactError {
        CompactError::Undecodable {
            partition: self.partition.clone(),
            segment: self.base_offset,
            position,
            source: source.into(),
        }
    }
}

/// Whether a compaction removes expired tombstones and markers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purging {
    Allowed,
    Postponed,
}

/// Work in slices, because other tasks share its thread.
trait Sliced: Send + Sized + 'static {
    fn step(&mut self, slice_bytes: u64) -> Result<Step, CompactError>;

    /// Called after a failed step. No other step follows.
    fn abandon(&mut self) {}
}
