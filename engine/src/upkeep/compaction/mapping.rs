//! The first half of a round: maps every key of the dirty part to its last offset.

use std::sync::Arc;

use super::cleaner::Cleaner;
use super::offset_map::OffsetMap;
use super::reader::Reader;
use super::transactions::Transactions;
use super::{CompactError, Sliced, Source};
use crate::batch::MAX_DECOMPRESSED_BYTES;
use crate::planted::{self, Bug};
use crate::segment::Step;
use types::Offset;

/// Reads the keys from `first_dirty` on, until the sources end or the map is full.
pub(super) struct Mapping {
    cleaner: Arc<Cleaner>,
    sources: Arc<[Source]>,
    first_dirty: Offset,
    map: OffsetMap,
    transactions: Transactions,
    /// Index in `sources` of the source being read; `position` is the position in it.
    at: usize,
    position: u64,
}

impl Mapping {
    pub(super) fn new(cleaner: Arc<Cleaner>, sources: Arc<[Source]>, first_dirty: Offset) -> Mapping {
        // There are at most as many keys as offsets, so a small dirty part needs little memory.
        let keys_max = sources
            .last()
            .map_or(0, |last| last.end.0.saturating_sub(first_dirty.0));
        let map = OffsetMap::new(
            cleaner.map_bytes,
            cleaner.map_load_factor,
            u64::try_from(keys_max).unwrap_or(0),
            cleaner.hash_keys,
            first_dirty,
        );
        Mapping {
            cleaner,
            sources,
            first_dirty,
            map,
            transactions: Transactions::default(),
            at: 0,
            position: 0,
        }
    }

    pub(super) fn finish(self) -> OffsetMap {
        self.map
    }
}

impl Sliced for Mapping {
    /// Reads about `slice_bytes` more.
    fn step(&mut self, slice_bytes: u64) -> Result<Step, CompactError> {
        let sources = self.sources.clone();
        let mut spent = 0;
        while let Some(source) = sources.get(self.at) {
            if source.end <= self.first_dirty {
                self.at += 1;
                continue;
            }
            if self.position == 0 {
                self.transactions.add(self.cleaner.aborted_in(source)?);
            }
            let file = source.open()?;
            let mut reader = Reader::new(source, &file);
            loop {
                if spent >= slice_bytes {
                    return Ok(Step::unfinished(spent));
                }
                let Some((batch, end)) = reader.batch(self.position)? else {
                    break;
                };
                let position = self.position;
                spent += end - position;
                self.position = end;
                if batch.last_offset() < self.first_dirty {
                    continue;
                }
                if batch.attributes().is_control() {
                    self.transactions.is_superfluous(&batch);
                } else if !self.transactions.is_aborted(&batch) || planted::is(Bug::AbortedRecordsMapped) {
                    let failed = |error| source.undecodable(position, error);
                    for record in &batch.records(MAX_DECOMPRESSED_BYTES).map_err(failed)? {
                        let record = record.map_err(failed)?;
                        if record.offset < self.first_dirty {
                            continue;
                        }
                        if let Some(key) = record.key
                            && !self.map.put(key, record.offset)
                        {
                            return Ok(Step::last(spent));
                        }
                        self.map.advance_to(record.offset.next());
                    }
                }
                self.map.advance_to(batch.next_offset());
            }
            self.map.advance_to(source.end);
            self.at += 1;
            self.position = 0;
        }
        Ok(Step::last(spent))
    }
}
