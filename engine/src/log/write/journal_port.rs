//! A log's connection to the journal of its directory and shard.
//!
//! Invariant: the log is at most once on each of the journal's two lists.

use std::ops::Deref;
use std::rc::Rc;

use bytes::Bytes;
use uuid::Uuid;
use zerocopy::IntoBytes;

use crate::format::Receipt;
use crate::journal::{EntryHeader, EntryKind, Journal, JournalFault, JournaledLog};
use types::{Offset, PartitionId, TopicIdPartition};

#[derive(Debug)]
pub(crate) struct JournalPort {
    journal: Journal,
    partition: TopicIdPartition,
    /// The list of logs that the next checkpoint syncs.
    dirty: Listing,
    /// The list of logs that get a turn to write their tails.
    unwritten: Listing,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Listing {
    Unlisted,
    /// The entry needs the log's handle, which adds it in [`JournalPort::register`].
    Due,
    Listed,
}

impl Listing {
    fn request(&mut self) {
        if *self == Listing::Unlisted {
            *self = Listing::Due;
        }
    }

    fn take_due(&mut self) -> bool {
        let is_due = *self == Listing::Due;
        if is_due {
            *self = Listing::Listed;
        }
        is_due
    }
}

impl Deref for JournalPort {
    type Target = Journal;

    fn deref(&self) -> &Journal {
        &self.journal
    }
}

impl JournalPort {
    /// `None` if entries could not name the partition. `name` is `topic-partition`.
    pub(crate) fn new(journal: &Journal, topic_id: Option<Uuid>, name: &str) -> Option<JournalPort> {
        let index = PartitionId(name.rsplit_once('-')?.1.parse().ok()?);
        Some(JournalPort {
            journal: journal.clone(),
            partition: TopicIdPartition::new(topic_id?, index),
            dirty: Listing::Unlisted,
            unwritten: Listing::Unlisted,
        })
    }

    pub(super) fn batch_header(&self, offset: Offset, gap: u32, batch: &[u8]) -> EntryHeader {
        let header = EntryHeader::new(EntryKind::Batch, self.partition, offset, batch.len());
        EntryHeader { gap, ..header }
    }

    /// Adds the batch to the journal's next write, and returns the sequence of that write.
    ///
    /// The first batch after a sync follows a receipt for its `recovery_point`. Without it, a replay that finds a hole before the batch
    /// could not distinguish lost records from a large batch that was never synced.
    pub(super) fn add_batch(
        &mut self,
        recovery_point: Option<Offset>,
        offset: Offset,
        gap: u32,
        batch: &Bytes,
    ) -> u64 {
        if let Some(synced) = recovery_point {
            self.push(&EntryHeader::receipt(self.partition, synced), Receipt::OF_SYNC);
        }
        self.dirty.request();
        self.push_batch(&self.batch_header(offset, gap, batch), batch)
    }

    /// Adds a receipt for `bytes` of a reused segment, which end at `offset`. Returns the sequence of its write.
    pub(super) fn add_receipt(&mut self, offset: Offset, receipt: &Receipt, bytes: u64) -> u64 {
        self.dirty.request();
        let header = EntryHeader::receipt(self.partition, offset);
        self.push_receipt(&header, receipt.as_bytes(), bytes)
    }

    /// Makes the journal forget its records of the log, which ends at `offset`.
    pub(crate) fn reset_at(&self, offset: Offset) -> impl Future<Output = Result<(), JournalFault>> + use<> {
        let (journal, partition) = (self.journal.clone(), self.partition);
        async move { journal.reset(partition, offset).await }
    }

    pub(crate) fn request_sync(&mut self) {
        self.dirty.request();
    }

    pub(super) fn note_synced(&mut self) {
        self.dirty = Listing::Unlisted;
    }

    pub(super) fn request_turn(&mut self) {
        self.unwritten.request();
    }

    pub(super) fn note_turn(&mut self) {
        self.unwritten = Listing::Unlisted;
    }

    /// Adds the log to the lists that it has requested.
    pub(crate) fn register<L: JournaledLog + 'static>(&mut self, log: &Rc<L>) {
        if self.dirty.take_due() {
            self.note_dirty(Rc::<L>::downgrade(log));
        }
        if self.unwritten.take_due() {
            self.note_unwritten(Rc::<L>::downgrade(log));
        }
    }
}
