//! Finds uploaded segments and their indexes, with as few requests as possible.
//!
//! A manifest is loaded again only if it ends too early, or if an object that it lists is missing. An old manifest is never wrong
//! otherwise: the list grows only at its end, and no key is used twice.

use std::rc::Rc;

use bytes::Bytes;
use reactor::Instant;
use reactor::sync::Budget;
use types::Offset;

use super::RemoteReadError;
use super::cache::{Cache, Loading};
use crate::catalog::Catalog;
use crate::format::{Entry, Indexes, Manifest, ManifestItem, Object, PageEntry};

/// Requests of one shard for manifests, pages and indexes at a time. Each takes a connection. A guess.
const REQUESTS_MAX: usize = 32;
/// Segments whose indexes one consumer loads before it needs them.
const INDEXES_AHEAD_MAX: usize = 8;
/// For a value of any age.
const EVER: Instant = Instant::from_nanos(0);

pub(super) struct Segments {
    manifests: Cache<Manifest>,
    pages: Cache<Vec<Entry>>,
    indexes: Cache<Indexes>,
    requests: Budget,
}

impl Segments {
    pub fn new(bytes_max: usize) -> Segments {
        Segments {
            manifests: Cache::new(bytes_max / 8 * 3),
            pages: Cache::new(bytes_max / 8),
            indexes: Cache::new(bytes_max / 2),
            requests: Budget::new(REQUESTS_MAX),
        }
    }

    /// A manifest that lists `offset`.
    #[reactor::boxed(?Send)]
    pub async fn manifest_with(
        &self,
        catalog: &Catalog,
        offset: Offset,
    ) -> Result<Rc<Manifest>, RemoteReadError> {
        let now = reactor::now();
        let mut manifest = self.manifest(catalog, EVER).await?;
        if offset >= manifest.end {
            manifest = self.manifest(catalog, now).await?;
        }
        match (manifest.log_start..manifest.end).contains(&offset) {
            true => Ok(manifest),
            false => Err(not_listed(catalog, &manifest, offset)),
        }
    }

    #[reactor::boxed(?Send)]
    pub async fn entry_of(&self, catalog: &Catalog, offset: Offset) -> Result<Entry, RemoteReadError> {
        let manifest = self.manifest_with(catalog, offset).await?;
        let found = match manifest.item_of(offset) {
            Some(ManifestItem::Entry(entry)) => Some(*entry),
            Some(ManifestItem::Page(page)) => {
                let entries = self.page(catalog, page).await?;
                let covers = |entry: &Entry| (entry.base_offset..entry.end).contains(&offset);
                entries.iter().copied().find(covers)
            }
            None => None,
        };
        found.ok_or_else(|| not_listed(catalog, &manifest, offset))
    }

    pub fn page(&self, catalog: &Catalog, listed: &PageEntry) -> Loading<Vec<Entry>> {
        let (catalog, listed, requests) = (catalog.clone(), *listed, self.requests.clone());
        self.pages
            .get(catalog.folder.page(listed.name), EVER, async move {
                let _request = requests.reserve(1).await;
                let entries = catalog.page(&listed).await?;
                let bytes = entries.capacity() * size_of::<Entry>();
                Ok((entries, bytes))
            })
    }

    /// Without the producer snapshot and the leader epochs, which only replicas need.
    pub fn indexes(&self, catalog: &Catalog, entry: &Entry) -> Loading<Indexes> {
        let (catalog, entry, requests) = (catalog.clone(), *entry, self.requests.clone());
        self.indexes
            .get(catalog.folder.indexes(entry.name), EVER, async move {
                let _request = requests.reserve(1).await;
                let indexes = Indexes {
                    leader_epochs: Vec::new(),
                    producer_snapshot: Bytes::new(),
                    ..catalog.indexes(&entry).await?
                };
                let bytes = size_of_val(&*indexes.chunks) + size_of_val(&*indexes.aborted);
                Ok((indexes, bytes))
            })
    }

    /// Starts to load the indexes of the segments that begin within `bytes` after the segment that ends at `from`, and below `below`.
    /// One after the other, they would limit a replay to one segment for each round trip.
    #[reactor::boxed(?Send)]
    pub async fn load_ahead(&self, catalog: &Catalog, mut from: Offset, below: Offset, mut bytes: u64) {
        for _ in 0..INDEXES_AHEAD_MAX {
            if from >= below || bytes == 0 || self.requests.has_waiters() {
                return;
            }
            // The download of that segment reports the error.
            let Ok(entry) = self.entry_of(catalog, from).await else {
                return;
            };
            drop(self.indexes(catalog, &entry));
            (from, bytes) = (entry.end, bytes.saturating_sub(entry.size_bytes));
        }
    }

    /// Decides with a new manifest whether a missing object for `offset` is lost, or was deleted with reason.
    #[reactor::boxed(?Send)]
    pub async fn explain(
        &self,
        catalog: &Catalog,
        offset: Offset,
        error: RemoteReadError,
    ) -> RemoteReadError {
        let RemoteReadError::Lost { key } = &error else {
            return error;
        };
        let is_listed = async {
            let manifest = self.manifest(catalog, reactor::now()).await?;
            Ok::<bool, RemoteReadError>(match catalog.folder.object_of(key) {
                Some(Object::Segment(name)) => {
                    self.entry_of(catalog, offset.max(name.base_offset)).await?.name == name
                }
                Some(page) => manifest.lists(page),
                None => true,
            })
        };
        match is_listed.await {
            Ok(true) => error,
            Ok(false) => RemoteReadError::Unavailable {
                key: key.clone(),
                reason: "the manifest no longer lists it".to_owned(),
            },
            Err(other) => other,
        }
    }

    pub fn remove_unused(&self, is_unused: impl Fn(Instant) -> bool) {
        self.manifests.remove_unused(&is_unused);
        self.pages.remove_unused(&is_unused);
        self.indexes.remove_unused(&is_unused);
    }

    pub fn is_empty(&self) -> bool {
        self.manifests.is_empty() && self.pages.is_empty() && self.indexes.is_empty()
    }

    fn manifest(&self, catalog: &Catalog, since: Instant) -> Loading<Manifest> {
        let (catalog, requests) = (catalog.clone(), self.requests.clone());
        self.manifests.get(catalog.folder.manifest(), since, async move {
            let _request = requests.reserve(1).await;
            let Some(stored) = catalog.manifest().await? else {
                let key = catalog.folder.manifest();
                return Err(RemoteReadError::NoManifest { key });
            };
            let mut manifest = stored.manifest;
            (manifest.garbage, manifest.leader_epochs) = (Vec::new(), Vec::new());
            manifest.entries.shrink_to_fit();
            manifest.pages.shrink_to_fit();
            let bytes = size_of_val(&*manifest.entries) + size_of_val(&*manifest.pages);
            Ok((manifest, bytes))
        })
    }
}

fn not_listed(catalog: &Catalog, manifest: &Manifest, offset: Offset) -> RemoteReadError {
    RemoteReadError::NotListed {
        key: catalog.folder.manifest(),
        start: manifest.log_start,
        end: manifest.end,
        offset,
    }
}
