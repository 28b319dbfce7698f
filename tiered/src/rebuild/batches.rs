//! Downloads a segment that may be damaged, batch by batch.

use bytes::{Bytes, BytesMut};
use engine::batch::{Batch, BatchError};

use crate::catalog::{Catalog, CatalogError};
use crate::format::ObjectName;

/// Size of one request.
pub(super) const RANGE_BYTES: u64 = 4 << 20;

/// position + length of the buffer <= size
pub(super) struct SoundBatches<'a> {
    catalog: &'a Catalog,
    key: String,
    size_bytes: u64,
    /// Position of the buffer's first byte in the object.
    position: u64,
    buffer: BytesMut,
}

impl<'a> SoundBatches<'a> {
    pub(super) fn new(catalog: &'a Catalog, name: ObjectName, size_bytes: u64) -> Self {
        SoundBatches {
            catalog,
            key: catalog.folder.segment(name),
            size_bytes,
            position: 0,
            buffer: BytesMut::new(),
        }
    }

    /// The next batch with a right CRC, and its position. A wrong length ends the segment: the positions after it are unknown.
    pub(super) async fn next(&mut self) -> Result<Option<(u64, Bytes)>, CatalogError> {
        loop {
            let (position, downloaded) = (self.position, self.position + self.buffer.len() as u64);
            match Batch::split_first(&self.buffer) {
                Ok((batch, _)) => {
                    let (is_sound, size_bytes) = (batch.verify_crc().is_ok(), batch.size_bytes());
                    let bytes = self.buffer.split_to(size_bytes).freeze();
                    self.position += size_bytes as u64;
                    if is_sound {
                        return Ok(Some((position, bytes)));
                    }
                }
                Err(BatchError::Truncated { expected, .. })
                    if expected as u64 > self.size_bytes - position =>
                {
                    return Ok(None);
                }
                Err(BatchError::Empty | BatchError::Truncated { .. }) if downloaded < self.size_bytes => {
                    let range = downloaded..self.size_bytes.min(downloaded + RANGE_BYTES);
                    let bytes = self.catalog.bucket.get_range(&self.key, range).await;
                    let key = self.key.clone();
                    let bytes = bytes.map_err(|error| CatalogError::Bucket { key, error })?;
                    self.buffer.extend_from_slice(&bytes);
                }
                Err(_) => return Ok(None),
            }
        }
    }
}
