//! Gives a partition a manifest of a new generation. The old cluster may come back, and must then write and delete nothing.

use types::{LeaderEpoch, Offset};

use super::batches::RANGE_BYTES;
use super::examination::read_manifest;
use super::replay::{Part, Rebuilt};
use super::{Damage, examine};
use crate::bucket::{BucketError, Condition, Version};
use crate::catalog::{Catalog, CatalogError};
use crate::format::backup::SavedRecords;
use crate::format::{FormatError, Manifest, ObjectName, PAGE_ENTRIES, Page, PageEntry, RandomId, Writer};

/// Each further attempt means that the old leader has written meanwhile, or that the store has failed.
const ATTEMPTS_MAX: usize = 5;

/// After any of these, the restore can be repeated with a higher generation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    #[error(transparent)]
    Read(#[from] CatalogError),
    #[error("cannot write {key}: {error}")]
    Write { key: String, error: BucketError },
    #[error("another restore has just changed {key}")]
    Overtaken { key: String },
    #[error("cannot rebuild {key}: {error}")]
    Invalid { key: String, error: FormatError },
}

/// Fences the partition with `generation`, and repairs its objects. Returns the new manifest, and the damage that was found.
///
/// `generation` must be above that of all manifests and objects of the topic. `records` counts only if the manifest is lost.
pub async fn restore(
    catalog: &Catalog,
    records: SavedRecords,
    generation: u64,
) -> Result<(Manifest, Damage), RestoreError> {
    // First, because a leader that still runs would change the manifest during each examination.
    let mut fenced = fence(catalog, generation).await?;
    let mut attempt = 1;
    loop {
        let (mut manifest, damage, version) = match (examine(catalog, records).await?, fenced) {
            (Some(examined), Some(fenced)) if examined.manifest.write_id != fenced.write_id => {
                return Err(overtaken(catalog));
            }
            (Some(examined), Some(fenced)) if !examined.damage.needs_repair() => {
                return Ok((fenced, examined.damage));
            }
            (Some(examined), None) if examined.manifest.writer.generation >= generation => {
                return Err(overtaken(catalog));
            }
            (Some(examined), _) => {
                for rebuilt in &examined.rebuilt {
                    write_segment(catalog, rebuilt).await?;
                }
                (examined.manifest, examined.damage, examined.version)
            }
            (None, _) => {
                let empty = Manifest::empty(first_writer(generation), RandomId(0), Offset::ZERO);
                (empty, Damage::default(), None)
            }
        };
        manifest.writer.generation = generation;
        manifest.write_id = RandomId(reactor::random_u64());
        if damage.needs_repair() {
            write_pages(catalog, &mut manifest).await?;
        }
        if replace(catalog, &manifest, version).await? {
            return Ok((manifest, damage));
        }
        if attempt == ATTEMPTS_MAX {
            return Err(failed(catalog.folder.manifest())(BucketError::ConditionFailed));
        }
        attempt += 1;
        fenced = fence(catalog, generation).await?;
    }
}

/// Raises the generation of a sound manifest, and reads nothing else. `None`: the manifest is missing or damaged, and needs [`restore`].
pub async fn fence(catalog: &Catalog, generation: u64) -> Result<Option<Manifest>, RestoreError> {
    for _ in 0..ATTEMPTS_MAX {
        let (version, Ok(mut manifest)) = read_manifest(catalog).await? else {
            return Ok(None);
        };
        if manifest.writer.generation >= generation {
            return Err(overtaken(catalog));
        }
        manifest.writer.generation = generation;
        manifest.write_id = RandomId(reactor::random_u64());
        if replace(catalog, &manifest, version).await? {
            return Ok(Some(manifest));
        }
    }
    Err(failed(catalog.folder.manifest())(BucketError::ConditionFailed))
}

/// The least writer of a generation.
pub(super) fn first_writer(generation: u64) -> Writer {
    Writer {
        generation,
        leader_epoch: LeaderEpoch(0),
    }
}

/// Writes the manifest over `version`. Returns false if another write has come first.
async fn replace(
    catalog: &Catalog,
    manifest: &Manifest,
    version: Option<Version>,
) -> Result<bool, RestoreError> {
    let key = catalog.folder.manifest();
    if let Err(error) = manifest.check() {
        return Err(RestoreError::Invalid { key, error });
    }
    let mut attempt = 1;
    loop {
        let condition = version.clone().map_or(Condition::Absent, Condition::Matches);
        let error = match catalog.bucket.put_if(&key, manifest.encode(), condition).await {
            Ok(_) => return Ok(true),
            Err(error @ (BucketError::ConditionFailed | BucketError::Unavailable(_))) => error,
            Err(error) => return Err(failed(key)(error)),
        };
        match read_manifest(catalog).await? {
            // The write has succeeded, although its answer was an error.
            (_, Ok(found)) if found.write_id == manifest.write_id => return Ok(true),
            (found, _) if found != version => return Ok(false),
            _ if attempt == ATTEMPTS_MAX => return Err(failed(key)(error)),
            _ => attempt += 1,
        }
    }
}

/// The batches come before the indexes, as in an upload.
async fn write_segment(catalog: &Catalog, rebuilt: &Rebuilt) -> Result<(), RestoreError> {
    let Catalog { bucket, folder } = catalog;
    if rebuilt.name != rebuilt.source {
        let (key, source) = (folder.segment(rebuilt.name), folder.segment(rebuilt.source));
        let mut object = bucket.begin_upload(&key);
        for part in &rebuilt.parts {
            match part {
                Part::New(bytes) => object.write(bytes.clone()).await.map_err(failed(key.clone()))?,
                Part::Copied(range) => {
                    for start in range.clone().step_by(RANGE_BYTES as usize) {
                        let read = bucket
                            .get_range(&source, start..range.end.min(start + RANGE_BYTES))
                            .await;
                        let bytes = read.map_err(|error| CatalogError::Bucket {
                            key: source.clone(),
                            error,
                        })?;
                        object.write(bytes).await.map_err(failed(key.clone()))?;
                    }
                }
            }
        }
        object.finish().await.map_err(failed(key))?;
    }
    let key = folder.indexes(rebuilt.name);
    let written = bucket.put(&key, rebuilt.indexes.encode()).await;
    written.map_err(failed(key))
}

/// Moves all entries but the newest ones to new pages.
async fn write_pages(catalog: &Catalog, manifest: &mut Manifest) -> Result<(), RestoreError> {
    let paged_count = manifest.entries.len().saturating_sub(1) / PAGE_ENTRIES * PAGE_ENTRIES;
    let paged: Vec<_> = manifest.entries.drain(..paged_count).collect();
    for entries in paged.chunks(PAGE_ENTRIES) {
        let name = ObjectName {
            base_offset: entries[0].base_offset,
            writer: manifest.writer,
            random: RandomId(reactor::random_u64()),
        };
        let (key, page) = (
            catalog.folder.page(name),
            Page {
                entries: entries.to_vec(),
            },
        );
        let written = catalog.bucket.put(&key, page.encode()).await;
        written.map_err(failed(key))?;
        manifest.pages.extend(PageEntry::of(name, entries));
    }
    Ok(())
}

fn failed(key: String) -> impl FnOnce(BucketError) -> RestoreError {
    |error| RestoreError::Write { key, error }
}

fn overtaken(catalog: &Catalog) -> RestoreError {
    RestoreError::Overtaken {
        key: catalog.folder.manifest(),
    }
}
