//! The checked batches of one download: consecutive chunks of one segment.

use std::ops::Range;

use bytes::Bytes;
use engine::batch::{Batch, BatchHeader, Batches};
use engine::format::AbortedTransaction;
use types::Offset;

use super::RemoteReadError;
use crate::format::{Entry, Indexes, PartitionFolder};

/// A read looks at the headers in two stretches at most. A table of all batches would take a fifth of the memory if they are tiny.
const STRETCH_BYTES: usize = 16 << 10;

/// The chunks that one request downloads.
#[derive(Clone, Debug)]
pub(super) struct Extent {
    pub key: String,
    /// The offsets that the extent covers. After a compaction, any of them may be missing.
    pub offsets: Range<Offset>,
    pub positions: Range<u64>,
    /// The offsets and the size of each chunk.
    chunks: Vec<(Range<Offset>, usize)>,
    aborted: Vec<AbortedTransaction>,
}

impl Extent {
    /// The chunk of `offsets.start`, and the chunks after it until they have `bytes` or reach `offsets.end`.
    pub fn new(
        folder: &PartitionFolder,
        entry: &Entry,
        indexes: &Indexes,
        offsets: Range<Offset>,
        bytes: usize,
    ) -> Extent {
        let first = indexes.chunk_of(offsets.start).unwrap_or(0);
        let (start, position) = match indexes.chunks.get(first).filter(|_| first > 0) {
            Some(chunk) => (chunk.base_offset, chunk.position),
            None => (entry.base_offset, 0),
        };
        let mut extent = Extent {
            key: folder.segment(entry.name),
            offsets: start..entry.end,
            positions: position..position,
            chunks: Vec::new(),
            aborted: Vec::new(),
        };
        for (index, chunk) in indexes.chunks.iter().enumerate().skip(first) {
            let next = indexes.chunks.get(index + 1);
            let (end, end_position) = next.map_or((entry.end, entry.size_bytes), |next| {
                (next.base_offset, next.position)
            });
            extent
                .chunks
                .push((chunk.base_offset..end, (end_position - chunk.position) as usize));
            (extent.offsets.end, extent.positions.end) = (end, end_position);
            if extent.bytes() >= bytes || end >= offsets.end {
                break;
            }
        }
        let overlaps = |aborted: &&AbortedTransaction| aborted.touches(start, extent.offsets.end);
        extent.aborted = indexes.aborted.iter().filter(overlaps).copied().collect();
        extent
    }

    /// Removes the chunks that end after a part of the object: the first part that leaves the extent half a part's size. Returns the
    /// end of that part, if it is after the extent. Changes nothing if more than `seam_bytes_max` would lie between the two.
    pub fn end_in_part(&mut self, part_bytes: u64, seam_bytes_max: u64) -> Option<u64> {
        let part_end = (self.positions.start + part_bytes / 2 + 1).next_multiple_of(part_bytes);
        let (mut count, mut end) = (self.chunks.len(), self.positions.end);
        while count > 1 && end > part_end {
            count -= 1;
            end -= self.chunks[count].1 as u64;
        }
        if count == self.chunks.len() || part_end.checked_sub(end)? > seam_bytes_max {
            return None;
        }
        (self.offsets.end, self.positions.end) = (self.chunks[count].0.start, end);
        self.chunks.truncate(count);
        let Range { start, end: below } = self.offsets;
        self.aborted.retain(|aborted| aborted.touches(start, below));
        (end < part_end).then_some(part_end)
    }

    /// Chunks of one size, whose offsets are their positions.
    #[cfg(test)]
    pub fn of_chunks(positions: Range<u64>, chunk_bytes: usize) -> Extent {
        let offsets = |start: u64, end: u64| Offset(start as i64)..Offset(end as i64);
        let chunk = |start| (offsets(start, start + chunk_bytes as u64), chunk_bytes);
        Extent {
            key: "key".to_owned(),
            offsets: offsets(positions.start, positions.end),
            chunks: positions.clone().step_by(chunk_bytes).map(chunk).collect(),
            positions,
            aborted: Vec::new(),
        }
    }

    pub fn bytes(&self) -> usize {
        (self.positions.end - self.positions.start) as usize
    }

    /// The memory that its block takes.
    pub fn memory_bytes(&self) -> usize {
        self.bytes() + size_of_val(&*self.aborted)
    }
}

pub(super) struct Block {
    pub bytes: Bytes,
    /// The aborted transactions that overlap it. They come from the same segment as the records, so none is lost where the tiers meet.
    pub aborted: Vec<AbortedTransaction>,
    /// The stretches, in the order of their offsets. Valid stretches that follow each other have no bytes
    /// between them.
    stretches: Vec<Stretch>,
}

/// Batches that follow each other, up to the offset `end`.
struct Stretch {
    end: Offset,
    positions: Result<Range<usize>, Box<RemoteReadError>>,
}

/// Whole batches of a block.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Cut {
    pub positions: Range<usize>,
    pub next_offset: Offset,
}

impl Block {
    /// Checks every CRC, so it belongs on a helper thread. Damage costs its batch, or the rest of its chunk if a length is wrong.
    pub fn check(extent: Extent, bytes: Bytes) -> Block {
        let mut block = Block {
            bytes,
            aborted: extent.aborted,
            stretches: Vec::new(),
        };
        let mut position = 0;
        for (offsets, size_bytes) in extent.chunks {
            let damage = |at: usize, fault: String| RemoteReadError::Damaged {
                key: extent.key.clone(),
                reason: format!(
                    "the batch at byte {}: {fault}",
                    extent.positions.start + at as u64
                ),
            };
            block.check_chunk(offsets, position..position + size_bytes, damage);
            position += size_bytes;
        }
        block
    }

    /// The first damage, if there is any.
    pub fn damage(&self) -> Option<&RemoteReadError> {
        let mut stretches = self.stretches.iter();
        stretches.find_map(|stretch| stretch.positions.as_ref().err().map(Box::as_ref))
    }

    /// The batches that end within `offsets` and fit into `max_bytes`. The first one may have `first_max_bytes`. `None` if no batch
    /// ends after `offsets.start`.
    pub fn cut(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        first_max_bytes: usize,
    ) -> Result<Option<Cut>, RemoteReadError> {
        let first = self
            .stretches
            .partition_point(|stretch| stretch.end <= offsets.start);
        let positions = match self.stretches.get(first).map(|stretch| &stretch.positions) {
            None => return Ok(None),
            Some(Err(damage)) => return Err((**damage).clone()),
            Some(Ok(positions)) => positions.clone(),
        };
        let earlier = self
            .batches(positions.clone())
            .take_while(|batch| batch.next_offset() <= offsets.start);
        let start = positions.start + earlier.map(|batch| batch.size_bytes()).sum::<usize>();
        let (mut end, mut next_offset) = (start, offsets.start);
        for stretch in &self.stretches[first..] {
            let Ok(positions) = &stretch.positions else { break };
            if stretch.end <= offsets.end && positions.end - start <= max_bytes {
                (end, next_offset) = (positions.end, stretch.end);
                continue;
            }
            for batch in self.batches(end..positions.end) {
                let limit = if end == start { first_max_bytes } else { max_bytes };
                if batch.next_offset() > offsets.end || end + batch.size_bytes() - start > limit {
                    break;
                }
                (end, next_offset) = (end + batch.size_bytes(), batch.next_offset());
            }
            break;
        }
        Ok(Some(Cut {
            positions: start..end,
            next_offset,
        }))
    }

    pub fn batches(&self, positions: Range<usize>) -> impl Iterator<Item = Batch<'_>> {
        Batches::new(&self.bytes[positions]).map_while(Result::ok)
    }

    fn check_chunk(
        &mut self,
        offsets: Range<Offset>,
        positions: Range<usize>,
        damage: impl Fn(usize, String) -> RemoteReadError,
    ) {
        let (mut position, mut expected, mut damaged) = (positions.start, offsets.start, None);
        while position < positions.end {
            let bytes = self.bytes.get(position..positions.end).unwrap_or_default();
            let (batch, rest) = match Batch::split_first(bytes) {
                Ok(split) => split,
                Err(error) => {
                    damaged.get_or_insert_with(|| damage(position, error.to_string()));
                    break;
                }
            };
            let own = position..position + batch.size_bytes();
            position = own.end;
            if let Err(fault) = check_batch(&batch, rest, expected..offsets.end) {
                damaged.get_or_insert_with(|| damage(own.start, fault));
                continue;
            }
            if let Some(damage) = damaged.take() {
                self.stretches.push(Stretch {
                    end: batch.base_offset(),
                    positions: Err(Box::new(damage)),
                });
            }
            expected = batch.next_offset();
            match self.stretches.last_mut() {
                Some(Stretch {
                    end,
                    positions: Ok(last),
                }) if last.len() < STRETCH_BYTES => {
                    (*end, last.end) = (expected, own.end);
                }
                _ => self.stretches.push(Stretch {
                    end: expected,
                    positions: Ok(own),
                }),
            }
        }
        self.stretches.extend(damaged.map(|damage| Stretch {
            end: offsets.end,
            positions: Err(Box::new(damage)),
        }));
    }
}

/// No CRC covers the base offset. One that is too high looks like a gap, but it then overlaps the next batch.
fn check_batch(batch: &Batch<'_>, rest: &[u8], free: Range<Offset>) -> Result<(), String> {
    batch.verify_crc().map_err(|error| error.to_string())?;
    let (base, end) = (batch.base_offset(), batch.next_offset());
    let overlaps_next = BatchHeader::peek(rest).is_some_and(|next| next.base_offset() < end);
    if base < free.start || end <= base || end > free.end || (base > free.start && overlaps_next) {
        return Err(format!("base offset {base}, expected {}", free.start));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
