//! Snapshots in the format of the embedded log's snapshot file. Their chunks are written one by one, and
//! count once `snap_head` names them.

use std::rc::Rc;

use types::{Offset, Timestamp};
use uuid::Uuid;

use super::keys::Keys;
use super::log::{Shared, StoreBackoff, StoreMetaLog};
use super::outage::no_space;
use super::value::SnapshotHead;
use crate::image::ClusterImage;
use crate::store::embedded;
use crate::store::error::{OpenError, SnapshotError};
use crate::store::kv::{KeyRange, Order, Outcome, Revision, Step, StoreError, Transaction};
use crate::store::meta_log::{Snapshot, SnapshotId};
use crate::store::quorum::Quorum;

const CHUNK_BYTES: usize = super::VALUE_BYTES_MAX;
/// Chunks per read.
pub(super) const CHUNKS_PER_RANGE: usize = 16;
/// Tries of a write without an answer. If all fail, the log keeps its length until the next snapshot.
const TRIES: u32 = 20;
/// Tries of a reader that finds chunks missing: another member may have made a newer snapshot meanwhile.
const READS: u32 = 10;

impl StoreMetaLog {
    /// See [`crate::store::MetaLog::snapshot`].
    pub async fn snapshot(&self) -> Result<Option<Snapshot>, OpenError> {
        let shared = self.shared();
        let mut backoff = StoreBackoff::default();
        let mut reads = 0;
        loop {
            shared.read_snapshot_head().await?;
            let head = shared.state.borrow().snapshot.clone();
            let Some((head, _)) = head else { return Ok(None) };
            let chunks = shared.read_chunks(&head).await;
            if chunks.len() == head.size_bytes {
                let path = shared.keys.chunk(&head.name, 0);
                let (snapshot, _) = embedded::decode_snapshot(head.id, path.as_ref(), &chunks)?;
                return Ok(Some(snapshot));
            }
            reads += 1;
            if reads >= READS {
                return Err(OpenError::SnapshotChunks {
                    name: head.name,
                    what: format!("{} of {} bytes", chunks.len(), head.size_bytes),
                });
            }
            backoff.pause("the snapshot is incomplete").await;
        }
    }

    /// Any member may write one. It counts if there is no later one. See
    /// [`crate::store::MetaLog::write_snapshot`].
    pub async fn write_snapshot(&self, image: ClusterImage) -> Result<SnapshotId, SnapshotError> {
        let shared = Rc::clone(self.shared());
        let position = image.position();
        let id = SnapshotId {
            end_offset: position.offset.next(),
            epoch: position.epoch,
        };
        let (end, cost) = {
            let state = shared.state.borrow();
            (state.end_offset, state.end_cost)
        };
        if id.end_offset > end {
            return Err(SnapshotError::PastEnd {
                offset: id.end_offset,
                end,
            });
        }
        let now = Timestamp(reactor::wall_ms());
        let encoded = reactor::background(move || {
            embedded::encode_snapshot(id, now, &Quorum::default(), &image.to_records())
        });
        let bytes = encoded.await?;
        let task = reactor::spawn(async move { shared.write_snapshot(id, cost, bytes).await });
        task.await
    }
}

/// Names sort by their offset.
pub(in crate::store) fn snapshot_name(id: SnapshotId, unique: Uuid) -> String {
    format!("{:020}-{:010}-{}", id.end_offset.0, id.epoch.0, unique.simple())
}

impl Shared {
    async fn read_chunks(&self, head: &SnapshotHead) -> Vec<u8> {
        let mut range = self.keys.chunks(&head.name);
        let mut bytes = Vec::new();
        loop {
            let found = self.range(&range, Order::Ascending, CHUNKS_PER_RANGE).await;
            let Some(last) = found.last() else { return bytes };
            range.from = format!("{}\0", last.key);
            for chunk in found {
                bytes.extend_from_slice(&chunk.value);
            }
        }
    }

    async fn write_snapshot(
        &self,
        id: SnapshotId,
        cost: u64,
        bytes: Vec<u8>,
    ) -> Result<SnapshotId, SnapshotError> {
        let unreadable = |error: OpenError| SnapshotError::Store(error.to_string());
        self.read_snapshot_head().await.map_err(unreadable)?;
        let older = self.state.borrow().snapshot.clone();
        if let Some((older, _)) = &older
            && older.id.end_offset >= id.end_offset
        {
            return Ok(older.id);
        }
        let name = snapshot_name(
            id,
            Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64()),
        );
        let chunks: Vec<&[u8]> = bytes.chunks(CHUNK_BYTES).collect();
        for (number, chunk) in chunks.iter().enumerate() {
            let step = Step::Put {
                key: self.keys.chunk(&name, number),
                version: None,
                value: chunk.to_vec(),
                lease: None,
            };
            // If a repeated write is rejected, the first one succeeded: no other member uses this name.
            self.settle_snapshot(step).await?;
        }
        let old_end = older
            .as_ref()
            .map_or(Offset::ZERO, |(older, _)| older.id.end_offset);
        let log_start = self.keep_from(old_end).await;
        let head = SnapshotHead {
            id,
            name: name.clone(),
            chunk_count: chunks.len(),
            size_bytes: bytes.len(),
            log_start,
            cost: cost.saturating_sub(self.cost_after(id.end_offset)),
        };
        // The head releases the entries and the older snapshot (invariant 29).
        if self.read_chunks(&head).await != bytes {
            self.delete(&self.keys.chunks(&name)).await;
            return Err(SnapshotError::Store(
                "it does not return the snapshot as written".to_owned(),
            ));
        }
        let step = Step::Put {
            key: self.keys.snapshot_head(),
            version: older.as_ref().map(|(_, version)| *version),
            value: head.encode(),
            lease: None,
        };
        self.settle_snapshot(step).await?;
        self.read_snapshot_head().await.map_err(unreadable)?;
        let current = self
            .state
            .borrow()
            .snapshot
            .as_ref()
            .map(|(head, _)| head.clone());
        match current {
            Some(current) if current.name == name => {
                self.forget_behind(&current).await;
                Ok(id)
            }
            // another member was faster with a newer snapshot
            Some(other) => {
                self.delete(&self.keys.chunks(&name)).await;
                Ok(other.id)
            }
            None => Err(SnapshotError::Store("snap_head is missing".to_owned())),
        }
    }

    /// Retries one step until its result is certain: applied or rejected.
    async fn settle_snapshot(&self, step: Step) -> Result<(), SnapshotError> {
        let transaction = Transaction { steps: vec![step] };
        let mut backoff = StoreBackoff::default();
        let mut why = String::new();
        for _ in 0..TRIES {
            match self.transact(&transaction).await {
                Outcome::Done(_) | Outcome::Refused => return Ok(()),
                Outcome::Unknown(said) => {
                    backoff.pause(&said).await;
                    why = said;
                }
                // If it was applied after all, the next snapshot deletes or replaces it.
                Outcome::NoSpace(why) => return Err(SnapshotError::Store(no_space(self.store.name(), &why))),
                Outcome::LeaseLost => return Err(SnapshotError::Store("lease".to_owned())),
                Outcome::Rejected(rejection) => return Err(SnapshotError::Store(format!("{rejection:?}"))),
            }
        }
        Err(SnapshotError::Store(why))
    }

    /// Cost of the entries after a snapshot's end. Counts the cached entries, which are complete on members
    /// that make snapshots.
    fn cost_after(&self, end: Offset) -> u64 {
        let state = self.state.borrow();
        let behind = state.cached.iter().filter(|(batch, _)| batch.base_offset >= end);
        behind.map(|(_, cost)| cost).sum()
    }

    /// New start of the log. Keeps entries back to the previous snapshot for members that are slightly
    /// behind, including an entry that contains the snapshot's end.
    async fn keep_from(&self, old_end: Offset) -> Offset {
        let before = self.keys.entries(Offset::ZERO, old_end);
        let last = self.range(&before, Order::Descending, 1).await;
        match last.first().map(|found| self.decode_entry(found)) {
            Some(Ok((batch, _))) if batch.last_offset >= old_end => batch.base_offset,
            Some(_) | None => old_end,
        }
    }

    /// Deletes replaced entries and chunks. After an interruption, the next snapshot deletes the rest.
    async fn forget_behind(&self, head: &SnapshotHead) {
        self.delete(&self.keys.entries(Offset::ZERO, head.log_start))
            .await;
        let all = self.keys.snapshots();
        let own = self.keys.chunks(&head.name);
        for range in [
            KeyRange {
                from: all.from,
                to: own.from,
            },
            // Names begin with the offset, so later names belong to a snapshot that is still being written.
        ] {
            self.delete(&range).await;
        }
        if let Ok(found) = self.store.range(&self.keys.followed(), Order::Ascending, 1).await {
            self.forget_history(found.revision).await;
        }
    }

    async fn forget_history(&self, before: Revision) {
        let compacting = async {
            self.check_only_ringlog().await?;
            self.store.forget_history(before).await
        };
        match compacting.await {
            Ok(()) => self.is_history_refused.set(false),
            // This fails after every snapshot, so log it only once.
            Err(StoreError::Refused(why)) if !self.is_history_refused.replace(true) => {
                tracing::warn!(
                    why,
                    "this broker does not compact etcd's history. Unless another program does, start etcd with --auto-compaction-retention 1"
                );
            }
            Err(error) => tracing::debug!(%error, "the store's history was not compacted"),
        }
    }

    /// A compaction deletes the history of all keys. Other ringlog clusters need none, but another program may. A key is ringlog's if it
    /// has one of ringlog's names, under a prefix that has a log. Each cluster costs about ten pairs of reads.
    async fn check_only_ringlog(&self) -> Result<(), StoreError> {
        let foreign = || StoreError::Refused("it has another program's keys".to_owned());
        let mut from = "\0".to_owned();
        while let Some(key) = self.store.first_key_in_history(&from).await? {
            let (owner, next) = Keys::owning(&key).ok_or_else(foreign)?;
            self.store.get(&owner.log_head()).await?.ok_or_else(foreign)?;
            from = next;
        }
        Ok(())
    }

    async fn delete(&self, range: &KeyRange) {
        let mut backoff = StoreBackoff::default();
        for _ in 0..TRIES {
            match self.store.delete_range(range).await {
                Ok(()) => return,
                Err(error @ StoreError::Unavailable(_)) => backoff.wait(&error).await,
                Err(error @ StoreError::Refused(_)) => {
                    tracing::warn!(%error, "old metadata was not deleted");
                    return;
                }
            }
        }
    }
}
