//! The records that the bucket has at one moment.

use std::collections::BTreeMap;

use bytes::Bytes;
use engine::batch::Batches;
use tiered::format::{Entry, Manifest, Page, PartitionFolder};

use crate::tiering::partition_of;

const UNPACKED_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub key: Option<Vec<u8>>,
    pub value: Vec<u8>,
}

/// By offset.
pub type Records = BTreeMap<i64, Record>;

/// An intact segment that a manifest lists.
#[derive(Clone, Debug)]
pub struct Segment {
    pub partition: usize,
    pub key: String,
    pub records: Records,
}

#[derive(Clone, Debug, Default)]
pub struct Saved {
    pub segments: Vec<Segment>,
}

impl Saved {
    pub fn of(objects: &BTreeMap<String, Bytes>) -> Saved {
        let mut segments = Vec::new();
        for (key, bytes) in objects {
            if let Some((partition, folder)) = partition_of(key)
                && *key == folder.manifest()
                && let Ok(manifest) = Manifest::parse(bytes)
            {
                segments.extend(entries(objects, &folder, &manifest).filter_map(|entry| {
                    let key = folder.segment(entry.name);
                    let records = records_of(objects.get(&key)?)?;
                    Some(Segment {
                        partition,
                        key,
                        records,
                    })
                }));
            }
        }
        Saved { segments }
    }

    pub fn records(&self, partition: usize) -> Records {
        let own = self.segments.iter().filter(|one| one.partition == partition);
        own.flat_map(|segment| segment.records.clone()).collect()
    }

    /// The first saved record that `found` lacks. A later record with the same key replaces it.
    pub fn first_missing(&self, partition: usize, found: &Records) -> Option<(i64, Record)> {
        self.records(partition)
            .into_iter()
            .find(|(offset, record)| match found.get(offset) {
                Some(other) => other != record,
                None => {
                    record.key.is_none() || found.range(offset..).all(|(_, later)| later.key != record.key)
                }
            })
    }
}

fn entries(
    objects: &BTreeMap<String, Bytes>,
    folder: &PartitionFolder,
    manifest: &Manifest,
) -> impl Iterator<Item = Entry> {
    let pages = manifest.pages.iter().filter_map(|page| {
        let parsed = Page::parse(objects.get(&folder.page(page.name))?).ok()?;
        parsed.into_listed(page).ok()
    });
    pages.flatten().chain(manifest.entries.iter().copied())
}

/// `None` if a batch is damaged or incomplete.
pub fn records_of(bytes: &[u8]) -> Option<Records> {
    let mut found = Records::new();
    for batch in Batches::new(bytes) {
        let batch = batch.ok().filter(|batch| batch.verify_crc().is_ok())?;
        for record in batch.records(UNPACKED_BYTES_MAX).ok()?.iter().flatten() {
            let (key, value) = (record.key.map(<[u8]>::to_vec), record.value?.to_vec());
            found.insert(record.offset.0, Record { key, value });
        }
    }
    Some(found)
}
