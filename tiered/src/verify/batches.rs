//! Compares the batches of an uploaded segment with their CRCs, their entry and their indexes.

use std::fmt::Display;
use std::mem::take;

use engine::batch::{Batch, BatchError};
use engine::producers::producer_snapshot;
use types::Offset;

use super::Fault;
use crate::format::{ChunkTable, Entry, Indexes, PartitionFolder};

/// The check of one segment's batches. It ends at the first fault: after that, the positions of later batches
/// are unsure.
pub(super) struct BatchCheck<'a> {
    folder: &'a PartitionFolder,
    entry: &'a Entry,
    /// `None` if they are unreadable.
    indexes: Option<&'a Indexes>,
    /// Built again from the batches so far.
    table: ChunkTable,
    next_offset: Option<Offset>,
    /// The start of a batch whose end has not arrived.
    unfinished: Vec<u8>,
}

impl<'a> BatchCheck<'a> {
    pub(super) fn new(folder: &'a PartitionFolder, entry: &'a Entry, indexes: Option<&'a Indexes>) -> Self {
        BatchCheck {
            folder,
            entry,
            indexes,
            table: ChunkTable::default(),
            next_offset: None,
            unfinished: Vec::new(),
        }
    }

    /// Takes the next bytes of the segment.
    pub(super) fn feed(&mut self, bytes: &[u8]) -> Result<(), Fault> {
        let mut buffer = take(&mut self.unfinished);
        buffer.extend_from_slice(bytes);
        let mut rest = &buffer[..];
        while !rest.is_empty() {
            let bytes_left = self.entry.size_bytes.saturating_sub(self.table.size_bytes);
            match Batch::split_first(rest) {
                Ok((batch, after)) => {
                    self.check(&batch)?;
                    rest = after;
                }
                Err(BatchError::Truncated { expected, .. }) if expected as u64 <= bytes_left => break,
                Err(error) => return Err(self.fault("batch", error)),
            }
        }
        let checked_bytes = buffer.len() - rest.len();
        buffer.drain(..checked_bytes);
        self.unfinished = buffer;
        Ok(())
    }

    /// Call it after all bytes of the segment.
    pub(super) fn finish(self) -> Result<(), Fault> {
        let (expected, found) = (self.entry.max_timestamp, self.table.max_timestamp());
        if expected != found {
            let why = format!("{}, but the manifest has {}", found.0, expected.0);
            return Err(Fault::new(
                &self.folder.segment(self.entry.name),
                "greatest timestamp",
                why,
            ));
        }
        let Some(indexes) = self.indexes else {
            return Ok(());
        };
        let key = self.folder.indexes(self.entry.name);
        if indexes.chunks != self.table.chunks {
            return Err(Fault::new(
                &key,
                "chunks",
                "they differ from the batches of the segment",
            ));
        }
        match producer_snapshot::parse(&indexes.producer_snapshot) {
            Ok(_) => Ok(()),
            Err(error) => Err(Fault::new(&key, "producer snapshot", error)),
        }
    }

    /// No CRC covers the base offset and the leader epoch of a batch, so they are compared with their neighbours and the indexes.
    fn check(&mut self, batch: &Batch<'_>) -> Result<(), Fault> {
        batch.verify_crc().map_err(|error| self.fault("CRC", error))?;
        let (base, last) = (batch.base_offset(), batch.last_offset());
        // The first batch may begin below the segment, if the log start was inside that batch.
        let is_in_order = self
            .next_offset
            .map_or(last >= self.entry.base_offset, |next| base >= next);
        if !is_in_order || last < base || last >= self.entry.end {
            let least = self.next_offset.unwrap_or(self.entry.base_offset);
            let why = format!(
                "{base} to {last}, expected from {least} to below {}",
                self.entry.end
            );
            return Err(self.fault("offsets", why));
        }
        let epochs = self.indexes.map_or(&[][..], |indexes| &indexes.leader_epochs);
        let begun = &epochs[..epochs.partition_point(|epoch| epoch.start_offset <= base)];
        if let Some(expected) = begun
            .last()
            .filter(|expected| expected.epoch != batch.leader_epoch())
        {
            let why = format!(
                "{}, but the indexes have {}",
                batch.leader_epoch(),
                expected.epoch
            );
            return Err(self.fault("leader epoch", why));
        }
        self.next_offset = Some(batch.next_offset());
        self.table.push(base, batch.size_bytes(), batch.max_timestamp());
        Ok(())
    }

    /// A fault of the next batch.
    fn fault(&self, of: &'static str, why: impl Display) -> Fault {
        Fault {
            position: Some(self.table.size_bytes),
            ..Fault::new(&self.folder.segment(self.entry.name), of, why)
        }
    }
}
