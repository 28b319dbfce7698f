//! Finds the uploaded segment of an offset, and loads its indexes. It keeps nothing: callers have their own caches.
//!
//! A manifest may be older than the bucket. After [`CatalogError::is_missing`], load the manifest again: only the new one tells a log
//! start that has moved from an object that is lost.

use bytes::Bytes;
use thiserror::Error;
use types::Offset;

use crate::bucket::{Bucket, BucketError, Version};
use crate::format::{Entry, FormatError, Indexes, Manifest, ManifestItem, Page, PageEntry, PartitionFolder};

/// Smaller objects are parsed on the caller's thread. This size takes about 50 us.
const INLINE_BYTES_MAX: usize = 16 << 10;

/// The objects of one partition.
#[derive(Clone, Debug)]
pub struct Catalog {
    pub bucket: Bucket,
    pub folder: PartitionFolder,
}

/// A manifest, and the version with which it can be replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    pub manifest: Manifest,
    pub version: Version,
}

/// Reason why an object cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CatalogError {
    #[error("cannot read {key}: {error}")]
    Bucket { key: String, error: BucketError },
    #[error("{key} is damaged: {error}")]
    Damaged { key: String, error: FormatError },
}

impl CatalogError {
    /// Whether the object does not exist.
    pub fn is_missing(&self) -> bool {
        matches!(
            self,
            CatalogError::Bucket {
                error: BucketError::NotFound,
                ..
            }
        )
    }
}

impl Catalog {
    pub fn new(bucket: Bucket, folder: PartitionFolder) -> Catalog {
        Catalog { bucket, folder }
    }

    /// `None` if the partition has no manifest. That means an empty list only if the local log knows no tiered end.
    #[reactor::boxed(?Send)]
    pub async fn manifest(&self) -> Result<Option<Stored>, CatalogError> {
        let key = self.folder.manifest();
        match self.bucket.get(&key).await {
            Ok(object) => Ok(Some(Stored {
                manifest: parsed(key, object.bytes, Manifest::parse).await?,
                version: object.version,
            })),
            Err(BucketError::NotFound) => Ok(None),
            Err(error) => Err(CatalogError::Bucket { key, error }),
        }
    }

    /// The entries of a page that retention has not released, oldest first.
    #[reactor::boxed(?Send)]
    pub async fn page(&self, listed: &PageEntry) -> Result<Vec<Entry>, CatalogError> {
        let (key, listed) = (self.folder.page(listed.name), *listed);
        match self.bucket.get(&key).await {
            Ok(object) => {
                parsed(key, object.bytes, move |bytes| {
                    Page::parse(bytes)?.into_listed(&listed)
                })
                .await
            }
            Err(error) => Err(CatalogError::Bucket { key, error }),
        }
    }

    #[reactor::boxed(?Send)]
    pub async fn indexes(&self, entry: &Entry) -> Result<Indexes, CatalogError> {
        let (key, entry) = (self.folder.indexes(entry.name), *entry);
        let parse = move |bytes: &[u8]| {
            let indexes = Indexes::parse(bytes)?;
            indexes.check_against(&entry)?;
            Ok(indexes)
        };
        // A range, so that the manifest bounds the download.
        match self.bucket.get_range(&key, 0..entry.indexes_bytes).await {
            Ok(bytes) => parsed(key, bytes, parse).await,
            Err(error @ BucketError::TooShort { .. }) => Err(CatalogError::Damaged {
                key,
                error: FormatError::Content(error.to_string()),
            }),
            Err(error) => Err(CatalogError::Bucket { key, error }),
        }
    }

    /// The segment that covers `offset`, also if that is below the log start. It reads at most one page.
    #[reactor::boxed(?Send)]
    pub async fn entry_of(&self, manifest: &Manifest, offset: Offset) -> Result<Option<Entry>, CatalogError> {
        Ok(match manifest.item_of(offset) {
            None => None,
            Some(ManifestItem::Entry(entry)) => Some(*entry),
            Some(ManifestItem::Page(page)) => self
                .page(page)
                .await?
                .into_iter()
                .find(|entry| offset < entry.end),
        })
    }

    /// The segment that ends at the tiered end. Its indexes have the state with which a replica starts there.
    #[reactor::boxed(?Send)]
    pub async fn last_entry(&self, manifest: &Manifest) -> Result<Option<Entry>, CatalogError> {
        self.entry_of(manifest, manifest.end.saturating_add(-1)).await
    }

    /// All segments, oldest first. It reads every page, and needs 80 bytes for each segment.
    #[reactor::boxed(?Send)]
    pub async fn entries(&self, manifest: &Manifest) -> Result<Vec<Entry>, CatalogError> {
        let mut entries = Vec::new();
        for page in &manifest.pages {
            entries.extend(self.page(page).await?);
        }
        entries.extend_from_slice(&manifest.entries);
        Ok(entries)
    }
}

async fn parsed<T: Send + 'static>(
    key: String,
    bytes: Bytes,
    parse: impl FnOnce(&[u8]) -> Result<T, FormatError> + Send + 'static,
) -> Result<T, CatalogError> {
    let result = if bytes.len() <= INLINE_BYTES_MAX {
        parse(&bytes)
    } else {
        reactor::background(move || parse(&bytes)).await
    };
    result.map_err(|error| CatalogError::Damaged { key, error })
}
