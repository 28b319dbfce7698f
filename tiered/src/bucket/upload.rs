//! An object that is written piece by piece.

use std::mem::take;

use bytes::Bytes;

use super::bucket::checked;
use super::{Bucket, BucketError, Parts, Verb};

/// Above S3's least part of 5 MiB. An upload holds at most three parts: one that fills, and two that are being sent. All parts but the
/// last have exactly this size, because some stores demand equal parts.
pub(crate) const PART_BYTES: usize = 8 << 20;

/// The object appears with [`Upload::finish`]. Dropping the upload discards it; do that after any error. An object of at most one part
/// takes one request. The bytes are not copied.
pub struct Upload {
    bucket: Bucket,
    key: String,
    pending: Vec<Bytes>,
    pending_bytes: usize,
    parts: Option<Box<dyn Parts>>,
}

impl Upload {
    pub(super) fn new(bucket: Bucket, key: String) -> Upload {
        Upload {
            bucket,
            key,
            pending: Vec::new(),
            pending_bytes: 0,
            parts: None,
        }
    }

    /// Waits while the store is behind.
    pub async fn write(&mut self, mut bytes: Bytes) -> Result<(), BucketError> {
        while !bytes.is_empty() {
            if self.pending_bytes == PART_BYTES {
                self.send_part().await?;
            }
            let piece = bytes.split_to(bytes.len().min(PART_BYTES - self.pending_bytes));
            self.pending_bytes += piece.len();
            self.pending.push(piece);
        }
        Ok(())
    }

    pub async fn finish(mut self) -> Result<(), BucketError> {
        let Some(mut parts) = self.parts.take() else {
            return self
                .bucket
                .put_pieces(&self.key, self.pending, None)
                .await
                .map(drop);
        };
        self.bucket
            .counted(Verb::Put, parts.put_part(self.pending).await)?;
        self.bucket.counted(Verb::Put, parts.complete().await)
    }

    async fn send_part(&mut self) -> Result<(), BucketError> {
        let parts = match &mut self.parts {
            Some(parts) => parts,
            none => {
                let begun = self.bucket.driver().begin_parts(checked(&self.key)?).await;
                none.insert(self.bucket.counted(Verb::Put, begun)?)
            }
        };
        self.pending_bytes = 0;
        let sent = parts.put_part(take(&mut self.pending)).await;
        self.bucket.counted(Verb::Put, sent)
    }
}
