//! The records that the next start would take from the journals, for programs that read the files of a crashed broker.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};

use reactor::{File, disk};

use crate::batch::BatchHeader;
use crate::format::{Receipt, ReusedLength};
use crate::journal::{
    Contents, ENTRY_HEADER_BYTES, EntryKind, FRAME_HEADER_BYTES, JOURNAL_DIR, JournalError, Receipts,
    contents,
};
use crate::recovery::OpenState;
use crate::recovery::reuse::own_bytes;
use types::{Offset, TopicIdPartition};

/// An index of the batches and receipts in the journals of some log directories. The batches stay in their files. Blocking.
#[derive(Default)]
pub struct Journaled {
    files: Vec<(PathBuf, File)>,
    batches: HashMap<TopicIdPartition, Vec<JournaledBatch>>,
    receipts: Receipts,
}

/// The place of a batch in a journal.
#[derive(Copy, Clone, Debug)]
pub struct JournaledBatch {
    file: usize,
    /// In bytes from the start of the journal's file.
    pub position: u64,
    bytes: usize,
    end_before: Offset,
    pub base_offset: Offset,
    next_offset: Offset,
}

impl Journaled {
    /// Reads the journals of one more log directory, also the records that are set aside. `external_dir` has its journal on another
    /// disk. Returns whether it has journals.
    pub fn add(&mut self, log_dir: &Path, external_dir: Option<PathBuf>) -> Result<bool, JournalError> {
        let root = log_dir.join(JOURNAL_DIR);
        if !disk::exists(&root) {
            return Ok(false);
        }
        for dir in contents::list(&root)?.into_iter().chain(external_dir) {
            let contents = Contents::read(&dir, &mut self.receipts)?;
            let first_file = self.files.len();
            let files = contents.sources.iter();
            self.files
                .extend(files.map(|source| (source.path.clone(), source.file.clone())));
            contents.for_each_entry(|found, entry| {
                let header = BatchHeader::peek(entry.body).filter(|_| entry.header.kind == EntryKind::Batch);
                let in_frame = FRAME_HEADER_BYTES + entry.position + ENTRY_HEADER_BYTES;
                let batch = header.map(|header| JournaledBatch {
                    file: first_file + found.file,
                    position: found.frame.position + in_frame as u64,
                    bytes: entry.body.len(),
                    end_before: entry.header.end_before(),
                    base_offset: header.base_offset(),
                    next_offset: header.next_offset(),
                });
                self.batches
                    .entry(entry.header.partition)
                    .or_default()
                    .extend(batch);
                Ok(())
            })?;
        }
        Ok(true)
    }

    /// The reused segment in a partition's directory, with the end of the bytes that a start would keep. `None` if no segment is
    /// reused. `key` is `None` if the directory has no topic id.
    pub fn own_bytes(
        &self,
        dir: &Path,
        key: Option<TopicIdPartition>,
        start: &OpenState,
    ) -> io::Result<Option<ReusedLength>> {
        own_bytes(dir, start, self.receipts(key))
    }

    pub(crate) fn receipts(&self, key: Option<TopicIdPartition>) -> &[Receipt] {
        key.and_then(|key| self.receipts.get(&key))
            .map_or(&[], Vec::as_slice)
    }

    /// The batches that continue a log from `end` on, without a hole.
    pub fn batches_from(&self, key: TopicIdPartition, mut end: Offset) -> Vec<JournaledBatch> {
        let mut batches = self.batches.get(&key).cloned().unwrap_or_default();
        batches.retain(|batch| {
            let fits = batch.end_before <= end && batch.base_offset >= end;
            if fits {
                end = batch.next_offset;
            }
            fits
        });
        batches
    }

    /// The path of the journal's file that has the batch, and the bytes of the batch.
    pub fn read(&self, batch: &JournaledBatch) -> io::Result<(&Path, Vec<u8>)> {
        let (path, file) = self.files.get(batch.file).ok_or(io::ErrorKind::NotFound)?;
        let mut bytes = vec![0; batch.bytes];
        file.read_exact_at(&mut bytes, batch.position)?;
        if BatchHeader::peek(&bytes).map(BatchHeader::base_offset) != Some(batch.base_offset) {
            return Err(io::Error::other("a running broker has overwritten the journal"));
        }
        Ok((path, bytes))
    }
}
