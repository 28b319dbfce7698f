//! Checks one partition: its manifest, its pages and its segments.
//!
//! The parsers of manifests and pages reject holes and overlaps in the list.

use std::collections::BTreeSet;

use futures_util::{StreamExt, stream};
use types::LeanCollect;

use super::batches::BatchCheck;
use super::{Fault, Report, Unreadable};
use crate::bucket::{BucketError, Listed};
use crate::catalog::{Catalog, CatalogError};
use crate::format::{Entry, Indexes, Manifest, Object};

const RANGE_BYTES: u64 = 4 << 20;
const RANGES_AT_ONCE: usize = 2;
const SEGMENTS_AT_ONCE: usize = 4;
const MISSING: &str = "the object does not exist";

pub(super) struct PartitionCheck<'a> {
    pub(super) catalog: Catalog,
    /// Sorted by key. They were listed before the manifest is read, so the newest segments may be missing here.
    pub(super) objects: Vec<Listed>,
    pub(super) advance: &'a dyn Fn(u64),
}

impl PartitionCheck<'_> {
    pub(super) async fn run(self) -> Result<Report, Unreadable> {
        let mut report = Report {
            partition_count: 1,
            ..Report::default()
        };
        match self.catalog.manifest().await {
            Ok(Some(stored)) => self.check_list(&stored.manifest, &mut report).await?,
            Ok(None) => report
                .faults
                .push(Fault::new(&self.catalog.folder.manifest(), "manifest", MISSING)),
            Err(error) => report.faults.push(fault_of(error, "manifest")?),
        }
        Ok(report)
    }

    async fn check_list(&self, manifest: &Manifest, report: &mut Report) -> Result<(), Unreadable> {
        let (mut entries, mut faults) = (Vec::new(), Vec::new());
        for page in &manifest.pages {
            match self.catalog.page(page).await {
                Ok(paged) => entries.extend(paged),
                Err(error) => faults.push((Object::Page(page.name), fault_of(error, "page")?)),
            }
        }
        entries.extend_from_slice(&manifest.entries);
        // The segments of an unreadable page would look like orphans.
        if faults.is_empty() {
            report.orphans = self.orphans(manifest, &entries);
        }
        let mut checks = stream::iter(&entries)
            .map(|entry| async move { (entry, self.check_segment(entry).await) })
            .buffered(SEGMENTS_AT_ONCE);
        while let Some((entry, found)) = checks.next().await {
            report.segment_count += 1;
            report.size_bytes += entry.size_bytes;
            faults.extend(
                found?
                    .into_iter()
                    .map(|fault| (Object::Segment(entry.name), fault)),
            );
        }
        for (object, fault) in faults {
            if fault.why != MISSING || !self.is_released(object).await {
                report.faults.push(fault);
            }
        }
        Ok(())
    }

    fn orphans(&self, manifest: &Manifest, entries: &[Entry]) -> Vec<Listed> {
        let segments = entries.iter().map(|entry| Object::Segment(entry.name));
        let pages = manifest.pages.iter().map(|page| Object::Page(page.name));
        let garbage = manifest.garbage.iter().map(|garbage| garbage.object);
        let named: BTreeSet<Object> = segments.chain(pages).chain(garbage).lean_collect();
        let is_orphan = |listed: &&Listed| {
            let object = self.catalog.folder.object_of(&listed.key);
            object.is_some_and(|object| !named.contains(&object))
        };
        self.objects.iter().filter(is_orphan).cloned().collect()
    }

    /// Whether retention, or the deletion of the topic, has taken the object out of the list during the check.
    async fn is_released(&self, object: Object) -> bool {
        let manifest = match self.catalog.manifest().await {
            Ok(Some(stored)) => stored.manifest,
            Ok(None) => return true,
            Err(_) => return false,
        };
        match object {
            Object::Page(_) => !manifest.lists(object),
            Object::Segment(name) => {
                let found = self.catalog.entry_of(&manifest, name.base_offset).await;
                found.is_ok_and(|entry| entry.is_none_or(|entry| entry.name != name))
            }
        }
    }

    async fn check_segment(&self, entry: &Entry) -> Result<Vec<Fault>, Unreadable> {
        let (indexes, of_indexes) = match self.catalog.indexes(entry).await {
            Ok(indexes) => (Some(indexes), None),
            Err(error) => (None, Some(fault_of(error, "indexes")?)),
        };
        let of_batches = self.check_batches(entry, indexes.as_ref()).await?;
        Ok(of_indexes.into_iter().chain(of_batches).collect())
    }

    async fn check_batches(
        &self,
        entry: &Entry,
        indexes: Option<&Indexes>,
    ) -> Result<Option<Fault>, Unreadable> {
        let (key, size_bytes) = (self.catalog.folder.segment(entry.name), entry.size_bytes);
        if let Some(found) = self.listed_bytes(&key).filter(|found| *found != size_bytes) {
            let why = format!("{found} bytes, expected {size_bytes}");
            return Ok(Some(Fault::new(&key, "segment", why)));
        }
        let mut check = BatchCheck::new(&self.catalog.folder, entry, indexes);
        let starts = (0..size_bytes.div_ceil(RANGE_BYTES)).map(|number| number * RANGE_BYTES);
        let mut downloads = stream::iter(starts)
            .map(|start| {
                self.catalog
                    .bucket
                    .get_range(&key, start..size_bytes.min(start + RANGE_BYTES))
            })
            .buffered(RANGES_AT_ONCE);
        while let Some(download) = downloads.next().await {
            let bytes = match download {
                Ok(bytes) => bytes,
                Err(error) => {
                    let key = key.clone();
                    return fault_of(CatalogError::Bucket { key, error }, "segment").map(Some);
                }
            };
            (self.advance)(bytes.len() as u64);
            if let Err(fault) = check.feed(&bytes) {
                return Ok(Some(fault));
            }
        }
        Ok(check.finish().err())
    }

    fn listed_bytes(&self, key: &str) -> Option<u64> {
        let index = self
            .objects
            .binary_search_by(|object| object.key.as_str().cmp(key));
        Some(self.objects[index.ok()?].size_bytes)
    }
}

/// Tells a fault of the object from a failure of the store.
fn fault_of(error: CatalogError, of: &'static str) -> Result<Fault, Unreadable> {
    match error {
        CatalogError::Damaged { key, error } => Ok(Fault::new(&key, of, error)),
        CatalogError::Bucket { key, error } => match error {
            BucketError::NotFound => Ok(Fault::new(&key, of, MISSING)),
            BucketError::TooShort { .. } => Ok(Fault::new(&key, of, error)),
            error => Err(Unreadable { key, error }),
        },
    }
}
