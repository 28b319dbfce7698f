//! Finds the list of segments without a manifest or a page.
//!
//! The folder has more than the list: repeated uploads, those of deposed leaders, and the earlier copies of a compacted log. They may
//! overlap. All have committed records, so any of them can supply an offset, unless an unclean election has replaced its records.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use engine::batch::Batch;
use futures_util::{StreamExt, TryStreamExt, stream};
use types::{Offset, Timestamp};

use super::batches::SoundBatches;
use super::examination::{REQUESTS_AT_ONCE, sound};
use crate::bucket::Listed;
use crate::catalog::{Catalog, CatalogError};
use crate::format::{Entry, EpochStart, Indexes, Object, ObjectName, RandomId, Writer};

/// The objects in a partition's folder.
pub(super) struct Listing {
    /// Sizes of the batches' objects. `None`: only the indexes exist.
    pub(super) segments: BTreeMap<ObjectName, Option<u64>>,
}

/// The part of a segment that the list needs: from `from` to its end. The segment need not exist.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub(super) entry: Entry,
    pub(super) from: Offset,
}

/// The leader epochs that the latest writer has seen.
pub(super) struct Lineage {
    pub(super) writer: Writer,
    pub(super) epochs: Vec<EpochStart>,
}

impl Listing {
    pub(super) fn new(catalog: &Catalog, objects: Vec<Listed>) -> Listing {
        let mut segments = BTreeMap::new();
        for listed in objects {
            if let Some(Object::Segment(name)) = catalog.folder.object_of(&listed.key) {
                let size_bytes = segments.entry(name).or_default();
                if listed.key == catalog.folder.segment(name) {
                    *size_bytes = Some(listed.size_bytes);
                }
            }
        }
        Listing { segments }
    }

    pub(super) fn size_bytes(&self, name: ObjectName) -> Option<u64> {
        self.segments.get(&name).copied().flatten()
    }

    /// The entries of the segments that begin within `offsets`, in the order of their base offsets.
    pub(super) async fn entries(
        &self,
        catalog: &Catalog,
        offsets: Range<Offset>,
        released: &BTreeSet<Object>,
    ) -> Result<Vec<Entry>, CatalogError> {
        let inside = ObjectName::least(offsets.start)..ObjectName::least(offsets.end);
        let names = self.segments.range(inside).map(|(name, _)| *name);
        let names = names.filter(|name| !released.contains(&Object::Segment(*name)));
        let loads = stream::iter(names).map(|name| self.entry(catalog, name));
        let found: Vec<Option<Entry>> = loads.buffered(REQUESTS_AT_ONCE).try_collect().await?;
        let found = found.into_iter().flatten();
        Ok(found.filter(|entry| entry.end <= offsets.end).collect())
    }

    /// From the indexes, or else from the batches. `None` if neither tells where the segment ends.
    async fn entry(&self, catalog: &Catalog, name: ObjectName) -> Result<Option<Entry>, CatalogError> {
        let mut entry = absent(name, name.base_offset);
        if let Some((indexes, indexes_bytes)) = whole_indexes(catalog, name).await? {
            let timestamps = indexes.chunks.iter().map(|chunk| chunk.max_timestamp);
            entry.max_timestamp = timestamps.max().unwrap_or(Timestamp::NONE);
            (entry.end, entry.size_bytes) = (indexes.end, indexes.size_bytes);
            entry.indexes_bytes = indexes_bytes;
        } else {
            entry.size_bytes = self.size_bytes(name).unwrap_or(0);
            let mut batches = SoundBatches::new(catalog, name, entry.size_bytes);
            while let Some((_, bytes)) = batches.next().await? {
                if let Ok(batch) = Batch::only(&bytes) {
                    entry.end = batch.next_offset();
                    entry.max_timestamp = entry.max_timestamp.max(batch.max_timestamp());
                }
            }
        }
        if entry.max_timestamp.is_some() {
            entry.uploaded_at = entry.uploaded_at.min(entry.max_timestamp);
        }
        Ok((entry.end > entry.base_offset).then_some(entry))
    }

    /// The links that cover `offsets` without a hole or an overlap. `entries` are sorted by their base offsets.
    pub(super) fn chain(
        &self,
        entries: &[Entry],
        offsets: Range<Offset>,
        lineage: &Lineage,
        is_compacted: bool,
    ) -> Vec<Link> {
        let mut entries = entries.iter().filter(|entry| lineage.includes(entry)).peekable();
        let (mut links, mut covering, mut from) = (Vec::new(), Vec::new(), offsets.start);
        while from < offsets.end {
            covering.extend(std::iter::from_fn(|| {
                entries.next_if(|entry| entry.base_offset <= from).copied()
            }));
            covering.retain(|entry: &Entry| entry.end > from);
            let fit = |entry: &Entry| {
                let is_whole = self.size_bytes(entry.name) == Some(entry.size_bytes);
                let generation = entry.name.writer.generation;
                (
                    is_whole,
                    entry.base_offset == from,
                    entry.indexes_bytes > 0,
                    generation,
                )
            };
            let best = covering.iter().max_by(|one, other| {
                // The later copy of a compacted log has a later writer, or longer or smaller segments.
                let age = |entry: &Entry| (entry.name.writer, entry.end, Reverse(entry.size_bytes));
                let later = age(one).cmp(&age(other));
                // Timeline of the loss with the later copy: the cleaner removes a record, because its key has a newer one. The cluster
                // is lost before the upload of that copy has reached the newer record.
                fit(one)
                    .cmp(&fit(other))
                    .then(if is_compacted { later.reverse() } else { later })
            });
            let entry = best.copied().unwrap_or_else(|| {
                let name = ObjectName {
                    base_offset: from,
                    writer: lineage.writer,
                    random: RandomId(0),
                };
                absent(name, entries.peek().map_or(offsets.end, |next| next.base_offset))
            });
            links.push(Link { entry, from });
            from = entry.end;
        }
        links
    }
}

impl Lineage {
    /// From the last indexes of the latest writer. `None` without entries.
    pub(super) async fn of(catalog: &Catalog, entries: &[Entry]) -> Result<Option<Lineage>, CatalogError> {
        let Some(latest) = entries
            .iter()
            .max_by_key(|entry| (entry.indexes_bytes > 0, entry.name.writer, entry.end))
        else {
            return Ok(None);
        };
        let indexes = whole_indexes(catalog, latest.name).await?;
        let epochs = indexes.into_iter().flat_map(|(indexes, _)| indexes.leader_epochs);
        Ok(Some(Lineage {
            writer: latest.name.writer,
            epochs: epochs.map(EpochStart::from).collect(),
        }))
    }

    /// A segment has diverged if a leader after its own has written one of its offsets.
    pub(super) fn includes(&self, entry: &Entry) -> bool {
        let writer = entry.name.writer;
        let replaces =
            |later: &EpochStart| later.epoch > writer.leader_epoch && later.start_offset < entry.end;
        writer >= self.writer || !self.epochs.iter().any(replaces)
    }
}

/// The entry of a segment without objects.
fn absent(name: ObjectName, end: Offset) -> Entry {
    Entry {
        name,
        base_offset: name.base_offset,
        end,
        size_bytes: 0,
        indexes_bytes: 0,
        max_timestamp: Timestamp::NONE,
        uploaded_at: Timestamp(reactor::wall_ms()),
    }
}

/// The indexes of a segment whose entry is unknown, and their size.
async fn whole_indexes(catalog: &Catalog, name: ObjectName) -> Result<Option<(Indexes, u64)>, CatalogError> {
    let key = catalog.folder.indexes(name);
    let read = match catalog.bucket.get(&key).await {
        Ok(object) => Indexes::parse(&object.bytes)
            .map(|indexes| (indexes, object.bytes.len() as u64))
            .map_err(|error| CatalogError::Damaged { key, error }),
        Err(error) => Err(CatalogError::Bucket { key, error }),
    };
    let found = sound(read)?.ok();
    Ok(found.filter(|(indexes, _)| indexes.base_offset == name.base_offset))
}
