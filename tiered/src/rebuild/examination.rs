//! Reads the objects of a partition, and decides what a restore has to write.

use std::collections::BTreeSet;

use futures_util::{StreamExt, stream};
use types::{LeanCollect, Offset};

use super::Damage;
use super::chain::{Lineage, Link, Listing};
use super::replay::{Rebuilt, Replay};
use crate::bucket::{BucketError, Version};
use crate::catalog::{Catalog, CatalogError};
use crate::format::backup::SavedRecords;
use crate::format::{EPOCHS_MAX, Entry, EpochStart, FormatError, Manifest, Object, ObjectName, RandomId};

/// Requests for the indexes of one partition at a time.
pub(super) const REQUESTS_AT_ONCE: usize = 4;
/// Each further attempt means that the old cluster has changed the list during the examination.
const ATTEMPTS_MAX: usize = 3;

/// A partition as it will be after the repair.
#[derive(Debug)]
pub struct Examined {
    /// If a repair is needed, the manifest has no pages yet.
    pub manifest: Manifest,
    pub damage: Damage,
    /// Version of the manifest in the bucket, also if that is damaged.
    pub(super) version: Option<Version>,
    pub(super) rebuilt: Vec<Rebuilt>,
}

/// Lists the folder, and reads the manifest, the pages and all indexes. `None` if the partition has uploaded nothing.
///
/// `records` counts only if the manifest is lost.
///
/// # Errors
/// If the store fails, or if a newer ringlog has written an object. Damage is no error.
#[reactor::boxed(?Send)]
pub async fn examine(catalog: &Catalog, records: SavedRecords) -> Result<Option<Examined>, CatalogError> {
    let mut stored = read_manifest(catalog).await?;
    let mut attempt = 1;
    loop {
        let version = stored.0.clone();
        let examined = examine_once(catalog, records, stored).await;
        let lacks_objects = match &examined {
            Ok(found) => found.as_ref().is_some_and(|found| found.damage.needs_repair()),
            Err(error) => error.is_missing(),
        };
        if !lacks_objects || attempt == ATTEMPTS_MAX {
            return examined;
        }
        // A cluster that still runs deletes the objects that it has released.
        stored = read_manifest(catalog).await?;
        if stored.0 == version {
            return examined;
        }
        attempt += 1;
    }
}

/// The version of the object if it exists, and the manifest or its fault.
type StoredManifest = (Option<Version>, Result<Manifest, String>);

pub(super) async fn read_manifest(catalog: &Catalog) -> Result<StoredManifest, CatalogError> {
    let key = catalog.folder.manifest();
    let (version, read) = match catalog.bucket.get(&key).await {
        Ok(object) => (
            Some(object.version),
            Manifest::parse(&object.bytes).map_err(|error| CatalogError::Damaged { key, error }),
        ),
        Err(error) => (None, Err(CatalogError::Bucket { key, error })),
    };
    Ok((version, sound(read)?))
}

/// Tells the fault of an object, which is the inner error, from the failures that say nothing about it.
pub(super) fn sound<T>(read: Result<T, CatalogError>) -> Result<Result<T, String>, CatalogError> {
    match read {
        Ok(content) => Ok(Ok(content)),
        Err(CatalogError::Bucket {
            key,
            error: BucketError::NotFound,
        }) => Ok(Err(format!("{key} is missing"))),
        Err(
            error @ (CatalogError::Bucket { .. }
            | CatalogError::Damaged {
                error: FormatError::Version { found: 1.., .. },
                ..
            }),
        ) => Err(error),
        Err(error @ CatalogError::Damaged { .. }) => Ok(Err(error.to_string())),
    }
}

async fn examine_once(
    catalog: &Catalog,
    records: SavedRecords,
    (version, stored): StoredManifest,
) -> Result<Option<Examined>, CatalogError> {
    // The listing comes after the manifest, so it has all objects that the manifest names.
    let key = catalog.folder.prefix();
    let listed = catalog.bucket.list(&key).await;
    let listing = Listing::new(
        catalog,
        listed.map_err(|error| CatalogError::Bucket { key, error })?,
    );
    let mut damage = Damage::default();
    let (mut manifest, links) = match stored {
        Ok(manifest) => {
            let links = listed_links(catalog, &listing, &manifest, &mut damage).await?;
            (manifest, links)
        }
        Err(_) if version.is_none() && listing.segments.is_empty() => return Ok(None),
        Err(fault) => {
            damage.faults.push(fault);
            damage.is_manifest_lost = true;
            found_links(catalog, &listing, records).await?
        }
    };
    let mut replay = Replay::new(catalog, damage);
    let loads = stream::iter(&links).map(async |link| (link, catalog.indexes(&link.entry).await));
    let mut loads = loads.buffered(REQUESTS_AT_ONCE);
    while let Some((link, indexes)) = loads.next().await {
        let stored_bytes = listing.size_bytes(link.entry.name);
        let is_whole = stored_bytes == Some(link.entry.size_bytes) && link.from == link.entry.base_offset;
        match sound(indexes)? {
            Ok(indexes) if is_whole && manifest.compacted_to.is_none() => replay.keep(link.entry, indexes),
            indexes => replay.read(link, stored_bytes, indexes).await?,
        }
    }
    let replayed = replay.finish();
    let mut damage = replayed.damage;
    // Deleted records are no loss.
    damage.lost.retain(|lost| lost.end > manifest.log_start);
    if damage.needs_repair() {
        (manifest.pages, manifest.entries) = (Vec::new(), replayed.entries);
    }
    if damage.is_manifest_lost {
        let newest = replayed
            .epochs
            .iter()
            .skip(replayed.epochs.len().saturating_sub(EPOCHS_MAX));
        manifest.leader_epochs = newest.copied().map(EpochStart::from).collect();
    }
    Ok(Some(Examined {
        manifest,
        damage,
        version,
        rebuilt: replayed.rebuilt,
    }))
}

/// The list of a sound manifest.
async fn listed_links(
    catalog: &Catalog,
    listing: &Listing,
    manifest: &Manifest,
    damage: &mut Damage,
) -> Result<Vec<Link>, CatalogError> {
    let whole = |entry: Entry| Link {
        entry,
        from: entry.base_offset,
    };
    let released: BTreeSet<Object> = manifest
        .garbage
        .iter()
        .map(|garbage| garbage.object)
        .lean_collect();
    let lineage = Lineage {
        writer: manifest.writer,
        epochs: manifest.leader_epochs.clone(),
    };
    let mut links = Vec::new();
    for page in &manifest.pages {
        match sound(catalog.page(page).await)? {
            Ok(entries) => links.extend(entries.into_iter().map(whole)),
            Err(fault) => {
                damage.faults.push(fault);
                let offsets = page.base_offset..page.end;
                let entries = listing.entries(catalog, offsets.clone(), &released).await?;
                links.extend(listing.chain(&entries, offsets, &lineage, manifest.compacted_to.is_some()));
            }
        }
    }
    links.extend(manifest.entries.iter().copied().map(whole));
    let mut later = listing.segments.range(ObjectName::least(manifest.end)..);
    damage.has_unlisted = later.any(|(name, _)| !released.contains(&Object::Segment(*name)));
    Ok(links)
}

/// The list that the segments in the folder make, and a manifest for it that has no entries and no epochs yet.
async fn found_links(
    catalog: &Catalog,
    listing: &Listing,
    records: SavedRecords,
) -> Result<(Manifest, Vec<Link>), CatalogError> {
    let all = Offset::ZERO..Offset(i64::MAX);
    let mut entries = listing.entries(catalog, all, &BTreeSet::new()).await?;
    let writers = listing.segments.keys().map(|name| name.writer);
    let writer = writers.max().unwrap_or(super::write::first_writer(0));
    let mut manifest = Manifest::empty(writer, RandomId(0), Offset::ZERO);
    let Some(lineage) = Lineage::of(catalog, &entries).await? else {
        return Ok((manifest, Vec::new()));
    };
    entries.retain(|entry| lineage.includes(entry));
    manifest.log_start = entries.first().map_or(Offset::ZERO, |first| first.base_offset);
    manifest.end = entries
        .iter()
        .map(|entry| entry.end)
        .max()
        .unwrap_or(Offset::ZERO);
    manifest.compacted_to = (records == SavedRecords::Compacted).then_some(manifest.log_start);
    let links = listing.chain(
        &entries,
        manifest.log_start..manifest.end,
        &lineage,
        manifest.compacted_to.is_some(),
    );
    Ok((manifest, links))
}
