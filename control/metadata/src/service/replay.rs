//! Builds the image from the metadata log: the whole log at a start, new batches on a broker that follows.

use thiserror::Error;
use types::Offset;

use super::start::StartError;
use crate::controller::has_log_ended;
use crate::image::{
    ApplyError, ClusterImage, Delta, MetadataPosition, TransactionAssembler, TransactionError,
};
use crate::record::Record;
use crate::store::{LogBatch, MetaLog, Snapshot};

/// Bytes of the log per read.
pub(super) const READ_BYTES: usize = 4 << 20;

/// Invariant: `image` reflects all records below `next`, except those of an open transaction.
pub(super) struct Replayed {
    pub(super) image: ClusterImage,
    /// Offset of the first record that was not read yet.
    pub(super) next: Offset,
    /// May hold a transaction that never ends; the next controller aborts it.
    pub(super) assembler: TransactionAssembler,
}

/// The records do not fit the image built so far.
#[derive(Debug, Error)]
pub enum ReplayError {
    #[error(transparent)]
    Apply(#[from] ApplyError),
    #[error(transparent)]
    Transaction(#[from] TransactionError),
}

impl Replayed {
    pub(super) fn nothing(cluster_id: &str, next: Offset) -> Replayed {
        Replayed {
            image: ClusterImage::empty(cluster_id),
            next,
            assembler: TransactionAssembler::default(),
        }
    }

    /// Replaces the image by that of the snapshot.
    pub(super) fn begin_with(&mut self, snapshot: &Snapshot) -> Result<(), ReplayError> {
        let empty = ClusterImage::empty(self.image.cluster_id());
        self.image = empty.apply(&snapshot.records)?.0.at(MetadataPosition {
            offset: Offset(snapshot.id.end_offset.0 - 1),
            epoch: snapshot.id.epoch,
        });
        self.next = snapshot.id.end_offset;
        self.assembler = TransactionAssembler::default();
        Ok(())
    }

    /// Whether another store continues the log. Only leader changes may follow in this one.
    pub(super) fn has_ended(&self) -> bool {
        has_log_ended(&self.image)
    }

    /// Applies the next batch. It may begin before `next`, since a snapshot may end in the middle of a batch.
    pub(super) fn take(&mut self, batch: LogBatch) -> Result<Delta, ReplayError> {
        if self.has_ended() {
            return Ok(Delta::default());
        }
        let skipped = usize::try_from(self.next.0 - batch.base_offset.0).unwrap_or(0);
        let records: Vec<Record> = batch.records.into_iter().skip(skipped).collect();
        let (image, delta) = self.image.apply(&self.assembler.push(records)?)?;
        self.image = image.at(MetadataPosition {
            offset: batch.last_offset,
            epoch: batch.epoch,
        });
        self.next = batch.last_offset.next();
        Ok(delta)
    }
}

/// Reads the log to its end. Writes nothing, so that a log that this version cannot serve stays usable for
/// others.
pub(super) async fn replay(log: &MetaLog, cluster_id: &str) -> Result<Replayed, StartError> {
    let mut replayed = Replayed::nothing(cluster_id, log.start_offset());
    // A snapshot at offset 0 is not part of the log: it holds the records that the cluster was formatted
    // with.
    let snapshot = log.snapshot().await?;
    if let Some(snapshot) = snapshot.filter(|snapshot| snapshot.id.end_offset > Offset::ZERO) {
        replayed.begin_with(&snapshot)?;
        replayed.next = replayed.next.max(log.start_offset());
    }
    while replayed.next < log.end_offset() && !replayed.has_ended() {
        let batches = log.read(replayed.next, READ_BYTES).await?;
        if batches.is_empty() {
            return Err(StartError::Ended {
                at: replayed.next,
                end: log.end_offset(),
            });
        }
        for batch in batches {
            replayed.take(batch)?;
        }
    }
    Ok(replayed)
}
