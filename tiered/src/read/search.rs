//! Finds uploaded records by their timestamps (ListOffsets). A search downloads only chunks that can have the record: usually one.

use std::ops::Range;

use engine::batch::{Batch, MAX_DECOMPRESSED_BYTES};
use engine::segment::TimestampOffset;
use types::{Offset, Timestamp};

use super::block::{Block, Extent};
use super::blocks::Need;
use super::seam::Seams;
use super::{RemoteLog, RemoteReadError};
use crate::format::{Entry, Indexes};

/// Which record of a chunk is wanted.
#[derive(Clone, Copy)]
enum Goal {
    FirstSince(Timestamp),
    Greatest,
}

type Found = Result<Option<TimestampOffset>, RemoteReadError>;

impl RemoteLog {
    /// The first record that is not earlier than `timestamp`. Timestamps are not ordered.
    #[reactor::boxed(?Send)]
    pub async fn offset_for_timestamp(&self, timestamp: Timestamp) -> Found {
        self.reader.tidy_later();
        self.explained(self.first_since(timestamp).await).await
    }

    /// The first record with the greatest timestamp.
    #[reactor::boxed(?Send)]
    pub async fn offset_of_max_timestamp(&self) -> Found {
        self.reader.tidy_later();
        self.explained(self.greatest().await).await
    }

    async fn explained(&self, found: Found) -> Found {
        let Err(error) = found else { return found };
        let error = self
            .reader
            .segments
            .explain(&self.catalog, self.offsets.start, error)
            .await;
        self.reader.report(&error);
        Err(error)
    }

    async fn first_since(&self, timestamp: Timestamp) -> Found {
        let segments = &self.reader.segments;
        let manifest = segments
            .manifest_with(&self.catalog, self.offsets.end.saturating_add(-1))
            .await?;
        for page in &manifest.pages {
            if page.max_timestamp >= timestamp && self.overlaps(page.base_offset..page.end) {
                let entries = segments.page(&self.catalog, page).await?;
                if let Some(found) = self.first_in(&entries, timestamp).await? {
                    return Ok(Some(found));
                }
            }
        }
        self.first_in(&manifest.entries, timestamp).await
    }

    async fn first_in(&self, entries: &[Entry], timestamp: Timestamp) -> Found {
        for entry in entries {
            if entry.max_timestamp < timestamp || !self.overlaps(entry.base_offset..entry.end) {
                continue;
            }
            let indexes = self.reader.segments.indexes(&self.catalog, entry).await?;
            let first = indexes.chunk_of(self.offsets.start).unwrap_or(0);
            for chunk in &indexes.chunks[first..] {
                if chunk.max_timestamp >= timestamp
                    && chunk.base_offset < self.offsets.end
                    && let Some(found) = self
                        .scan(entry, &indexes, chunk.base_offset, Goal::FirstSince(timestamp))
                        .await?
                {
                    return Ok(Some(found));
                }
            }
        }
        Ok(None)
    }

    /// The greatest timestamp of a page, segment or chunk may be that of a deleted record. So the ones at the log start are opened.
    async fn greatest(&self) -> Found {
        let segments = &self.reader.segments;
        let manifest = segments
            .manifest_with(&self.catalog, self.offsets.end.saturating_add(-1))
            .await?;
        let start = self.offsets.start.max(manifest.log_start);
        let first = segments.entry_of(&self.catalog, start).await?;
        let indexes = segments.indexes(&self.catalog, &first).await?;
        let of_pages = manifest
            .pages
            .iter()
            .map(|page| (page.base_offset, page.max_timestamp));
        let of_chunks = indexes
            .chunks
            .iter()
            .map(|chunk| (chunk.base_offset, chunk.max_timestamp));
        let of_entry = |entry: &Entry| (entry.base_offset, entry.max_timestamp);
        let mut parts: Vec<_> = of_pages
            .chain(of_chunks)
            .chain(manifest.entries.iter().map(of_entry))
            .collect();
        if let Some(page) = manifest
            .pages
            .iter()
            .find(|page| (page.base_offset..page.end).contains(&start))
        {
            parts.extend(segments.page(&self.catalog, page).await?.iter().map(of_entry));
        }
        let whole = parts
            .into_iter()
            .filter(|(base, _)| (start..self.offsets.end).contains(base));
        let greatest = whole
            .map(|(_, timestamp)| timestamp)
            .max()
            .unwrap_or(Timestamp::NONE);
        let cut = indexes.chunk_of(start).map(|index| indexes.chunks[index]);
        if cut.is_some_and(|chunk| chunk.base_offset < start && chunk.max_timestamp > greatest)
            && let Some(found) = self.scan(&first, &indexes, start, Goal::Greatest).await?
            && found.timestamp > greatest
        {
            return Ok(Some(found));
        }
        match greatest.is_some() {
            true => self.first_since(greatest).await,
            false => Ok(None),
        }
    }

    /// Searches the chunk of `offset`. The fetch quota does not apply, as in Kafka.
    async fn scan(&self, entry: &Entry, indexes: &Indexes, offset: Offset, goal: Goal) -> Found {
        let extent = Extent::new(&self.catalog.folder, entry, indexes, offset..entry.end, 0);
        let mut room = self
            .reader
            .memory(extent.memory_bytes(), Need::Waiting(None), || true)
            .await;
        let (key, offsets) = (
            extent.key.clone(),
            self.offsets.start.max(offset)..extent.offsets.end,
        );
        let buffer = room.as_mut().map(|room| std::mem::take(&mut room.buffer));
        let block = self
            .download(extent, Seams::default(), buffer.unwrap_or_default())
            .await?;
        reactor::background_low_priority(move || find_in_block(&key, &block, offsets, goal)).await
    }

    fn overlaps(&self, offsets: Range<Offset>) -> bool {
        offsets.start < self.offsets.end && self.offsets.start < offsets.end
    }
}

/// Damage is an error only if the search reaches it.
fn find_in_block(key: &str, block: &Block, mut offsets: Range<Offset>, goal: Goal) -> Found {
    let mut found: Option<TimestampOffset> = None;
    while let Some(cut) = block.cut(offsets.clone(), usize::MAX, usize::MAX)?
        && !cut.positions.is_empty()
    {
        for batch in block.batches(cut.positions) {
            let since = match goal {
                Goal::FirstSince(_) if found.is_some() => return Ok(found),
                Goal::FirstSince(timestamp) => timestamp,
                Goal::Greatest => Timestamp(found.map_or(0, |found| found.timestamp.0.saturating_add(1))),
            };
            if batch.max_timestamp() >= since {
                let better = find_in_batch(&batch, offsets.start, since, goal).map_err(|fault| {
                    RemoteReadError::Damaged {
                        key: key.to_owned(),
                        reason: format!("the batch at offset {}: {fault}", batch.base_offset()),
                    }
                })?;
                found = better.or(found);
            }
        }
        if matches!(goal, Goal::FirstSince(_)) && found.is_some() {
            break;
        }
        offsets.start = cut.next_offset;
    }
    Ok(found)
}

fn find_in_batch(
    batch: &Batch<'_>,
    from: Offset,
    since: Timestamp,
    goal: Goal,
) -> Result<Option<TimestampOffset>, String> {
    let records = batch
        .records(MAX_DECOMPRESSED_BYTES)
        .map_err(|error| error.to_string())?;
    let mut found: Option<TimestampOffset> = None;
    for record in &records {
        let record = record.map_err(|error| error.to_string())?;
        if record.offset >= from
            && record.timestamp >= since
            && found.is_none_or(|found| record.timestamp > found.timestamp)
        {
            found = Some(TimestampOffset {
                timestamp: record.timestamp,
                offset: record.offset,
                leader_epoch: batch.leader_epoch(),
            });
            if matches!(goal, Goal::FirstSince(_)) {
                break;
            }
        }
    }
    Ok(found)
}
