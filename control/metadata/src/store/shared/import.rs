//! Continues the log of another store in this one: [`Import::upload`] writes its last image as a snapshot, and [`Import::begin`] a head
//! at that snapshot's end.
//!
//! Any number of brokers may try to begin at once, and again after a crash. One transaction decides, and `moved` shows that one has
//! succeeded. The prefix must be unused, or have a log of this cluster that has ended. Such a log keeps its id, so that a broker that
//! was down for both moves follows it.

use std::ops::Range;
use std::time::Duration;

use engine::planted::{self, Bug};
use types::{BrokerId, Offset};
use uuid::Uuid;

use super::entry::{self, VALUE_BYTES_MAX};
use super::keys::Keys;
use super::log::StoreBackoff;
use super::open::{FOREIGN_KEYS, SharedConfig, new_id};
use super::outage::no_space;
use super::position::Position;
use super::snapshot::CHUNKS_PER_RANGE;
use super::value::{self, Epoch, Epochs, Head, SnapshotHead};
use crate::controller::{Upload, ends_log};
use crate::store::cluster_secret::SECRET_BYTES;
use crate::store::embedded::decode_snapshot;
use crate::store::error::OpenError;
use crate::store::kv::{KeyRange, KeyValue, Order, Outcome, Rejection, Step, Store, StoreError, Transaction};
use crate::store::meta_log::SnapshotId;

/// Longer than an election in the store. The controller decides nothing else while it waits so long during an upload.
const CALL_TIMEOUT: Duration = Duration::from_millis(2_500);

/// The prefix to which a cluster moves.
pub(in crate::store) struct Import<'a> {
    store: &'a Store,
    keys: Keys,
    cluster_id: &'a str,
}

/// The snapshot with which the log continues.
pub(in crate::store) struct FirstSnapshot {
    pub id: SnapshotId,
    pub name: String,
    /// `None`: the id of the ended log in the prefix, or a new one.
    pub log_id: Option<Uuid>,
}

/// The keys of a prefix that may be this cluster's.
struct Content {
    is_claimed: bool,
    /// The offset at which the last move has continued the log here, and its key.
    moved: Option<(Offset, KeyValue)>,
    head: Option<(Head, KeyValue)>,
    /// The store has a log that has not ended.
    is_active: bool,
}

/// The chunks of a snapshot as the store returns them.
#[derive(Default)]
struct Chunks {
    bytes: Vec<u8>,
    count: usize,
    /// Holds while the store has the last chunk.
    guard: Option<Step>,
}

impl<'a> Import<'a> {
    pub(in crate::store) fn new(store: &'a Store, config: &SharedConfig, cluster_id: &'a str) -> Import<'a> {
        Import {
            store,
            keys: Keys::new(&config.prefix),
            cluster_id,
        }
    }

    /// Plans the upload of a log that ends at `end`, and writes the marker by which the other brokers recognise this store.
    pub(in crate::store) async fn mark(&self, end: Offset) -> Result<Upload, OpenError> {
        let content = self.content().await?;
        content.check_free(end)?;
        let upload = Upload {
            id: new_id(),
            log_id: content.log_id(),
        };
        self.create(&self.keys.move_check(upload.id), b"marker").await?;
        Ok(upload)
    }

    pub(in crate::store) async fn has_marker(&self, id: Uuid) -> Result<bool, OpenError> {
        Ok(self.read(&self.keys.move_check(id)).await?.is_some())
    }

    pub(in crate::store) async fn unmark(&self, id: Uuid) {
        self.delete(&only(self.keys.move_check(id))).await;
    }

    /// Tries whether this broker could write a log that ends at `end`, with a value of the largest size. Leaves no key.
    pub(in crate::store) async fn check(&self, broker: BrokerId, end: Offset) -> Result<(), OpenError> {
        self.content().await?.check_free(end)?;
        let key = self.keys.move_check(broker);
        let left = self.read(&key).await?;
        self.write(vec![put(key.clone(), left.as_ref(), vec![b'x'; VALUE_BYTES_MAX])])
            .await?;
        self.delete(&only(key)).await;
        Ok(())
    }

    /// Whether a move at or after `offset` has continued the log here.
    pub(in crate::store) async fn is_done(&self, offset: Offset) -> Result<bool, OpenError> {
        Ok(self.moved().await?.is_some_and(|(at, _)| at >= offset))
    }

    /// If a move has continued the log here, and that log has not ended: the offsets at which it began, and at which it ends now.
    pub(in crate::store) async fn active_log(&self) -> Result<Option<Range<Offset>>, OpenError> {
        if self.moved().await?.is_none() {
            return Ok(None);
        }
        let content = self.content().await?;
        let log = content.moved.zip(content.head).filter(|_| content.is_active);
        Ok(log.map(|((start, _), (head, _))| start..head.offset))
    }

    /// Writes the snapshot, and reads it back whole. No broker uses it before [`Import::begin`].
    pub(in crate::store) async fn upload(
        &self,
        first: &FirstSnapshot,
        bytes: &[u8],
    ) -> Result<(), OpenError> {
        let content = self.content().await?;
        if !planted::is(Bug::ImportReplacesLog) {
            content.check_free(first.id.end_offset)?;
        }
        // The cluster's id comes first, so that the chunks of an interrupted upload do not count as another program's.
        if !content.is_claimed {
            let value = value::encode_cluster_id(self.cluster_id);
            self.create(&self.keys.cluster_id(), &value).await?;
            self.content().await?;
        }
        let uploaded = async {
            for (number, chunk) in bytes.chunks(VALUE_BYTES_MAX).enumerate() {
                self.create(&self.keys.chunk(&first.name, number), chunk).await?;
            }
            match planted::is(Bug::CopyNotReadBack) || self.chunks(&first.name).await?.bytes == bytes {
                true => Ok(()),
                false => Err(OpenError::SnapshotChunks {
                    name: first.name.clone(),
                    what: "the store has lost a part while it was written".to_owned(),
                }),
            }
        };
        let uploaded = uploaded.await;
        if uploaded.is_err() {
            self.delete(&self.keys.chunks(&first.name)).await;
        }
        uploaded
    }

    /// Returns when the log continues here, with this snapshot or with that of a faster broker. Fails if the store lacks a part of it.
    pub(in crate::store) async fn begin(
        &self,
        first: &FirstSnapshot,
        secret: Option<&[u8; SECRET_BYTES]>,
    ) -> Result<(), OpenError> {
        let end = first.id.end_offset;
        loop {
            // Read before the content: once another broker has begun, a later snapshot may replace this one.
            let chunks = self.whole_chunks(first.id, &first.name).await?;
            let content = self.content().await?;
            if !planted::is(Bug::ImportReplacesLog) {
                if content.moved.as_ref().is_some_and(|(at, _)| *at >= end) {
                    break;
                }
                content.check_free(end)?;
            }
            let chunks = chunks.ok_or(OpenError::NotImported)?;
            if self
                .write(self.steps(&content, first, chunks, secret).await?)
                .await?
            {
                break;
            }
        }
        self.remove_leftovers(first).await
    }

    /// Reads the store's snapshot whole, before the broker leaves the previous store. Returns the position at its end.
    pub(in crate::store) async fn read_back(&self) -> Result<Position, OpenError> {
        let snapshot = self
            .decoded(self.keys.snapshot_head(), SnapshotHead::decode)
            .await?;
        let head = self.decoded(self.keys.log_head(), Head::decode).await?;
        let ((snapshot, _), (head, _)) = snapshot.zip(head).ok_or(OpenError::NotImported)?;
        if self.whole_chunks(snapshot.id, &snapshot.name).await?.is_none() {
            return Err(OpenError::SnapshotChunks {
                name: snapshot.name,
                what: "a part is missing or damaged".to_owned(),
            });
        }
        Ok(Position {
            store: self.store.name().to_owned(),
            log_id: head.log_id,
            end_offset: snapshot.id.end_offset,
            attempt: None,
        })
    }

    /// `None` unless the chunks are a whole snapshot.
    async fn whole_chunks(&self, id: SnapshotId, name: &str) -> Result<Option<Chunks>, OpenError> {
        let (chunks, path) = (self.chunks(name).await?, self.keys.chunk(name, 0));
        if planted::is(Bug::CopyNotReadBack) {
            return Ok(Some(chunks));
        }
        let checked = move || {
            decode_snapshot(id, path.as_ref(), &chunks.bytes)
                .ok()
                .map(|_| chunks)
        };
        Ok(reactor::background(checked).await)
    }

    /// Stops at the first chunk that is missing.
    async fn chunks(&self, name: &str) -> Result<Chunks, OpenError> {
        let (mut chunks, mut range) = (Chunks::default(), self.keys.chunks(name));
        loop {
            range.from = self.keys.chunk(name, chunks.count);
            let found = self.range(&range, Order::Ascending, CHUNKS_PER_RANGE).await?;
            if found.is_empty() {
                return Ok(chunks);
            }
            for KeyValue { key, value, version } in found {
                if key != self.keys.chunk(name, chunks.count) {
                    return Ok(chunks);
                }
                chunks.bytes.extend(value);
                chunks.count += 1;
                let version = Some(version);
                chunks.guard = Some(Step::Check { key, version });
            }
        }
    }

    async fn steps(
        &self,
        content: &Content,
        first: &FirstSnapshot,
        chunks: Chunks,
        secret: Option<&[u8; SECRET_BYTES]>,
    ) -> Result<Vec<Step>, OpenError> {
        let (keys, SnapshotId { end_offset, epoch }) = (&self.keys, first.id);
        let snapshot = SnapshotHead {
            id: first.id,
            name: first.name.clone(),
            chunk_count: chunks.count,
            size_bytes: chunks.bytes.len(),
            log_start: end_offset,
            cost: 0,
        };
        let head = Head {
            log_id: first.log_id.unwrap_or_else(|| content.log_id()),
            offset: end_offset,
            cost: 0,
        };
        let epochs = Epochs::default().with(Epoch {
            epoch,
            controller: BrokerId(-1),
            start: Offset(end_offset.0 - 1),
            attempt: Uuid::nil(),
        });
        let moved = content.moved.as_ref().map(|(_, found)| found);
        let mut steps = vec![
            put(keys.moved(), moved, value::encode_moved(end_offset)),
            put(
                keys.log_head(),
                content.head.as_ref().map(|(_, found)| found),
                head.encode(),
            ),
        ];
        // The store may have been emptied since the chunks were read.
        steps.extend(chunks.guard);
        let secret = secret.map(|bytes| (keys.secret(), value::encode_secret(bytes)));
        let replaced = [
            (keys.controller_epoch(), epochs.encode()),
            (keys.snapshot_head(), snapshot.encode()),
        ];
        for (key, value) in replaced.into_iter().chain(secret) {
            let found = self.read(&key).await?;
            steps.push(put(key, found.as_ref(), value));
        }
        let controller = self.read(&keys.controller()).await?;
        steps.extend(controller.map(|KeyValue { key, version, .. }| Step::Delete { key, version }));
        Ok(steps)
    }

    /// Removes the ended log and the keys of earlier attempts, or the chunks of `own` if the store has another snapshot.
    async fn remove_leftovers(&self, own: &FirstSnapshot) -> Result<(), OpenError> {
        let current = self
            .decoded(self.keys.snapshot_head(), SnapshotHead::decode)
            .await?;
        let ranges = match current {
            Some((current, _)) if current.name == own.name => {
                let from = self.keys.snapshots().from;
                let to = self.keys.chunks(&own.name).from;
                vec![
                    self.keys.entries(Offset::ZERO, own.id.end_offset),
                    KeyRange { from, to },
                    self.keys.move_checks(),
                ]
            }
            Some(_) => vec![self.keys.chunks(&own.name)],
            None => Vec::new(),
        };
        for range in ranges {
            self.delete(&range).await;
        }
        Ok(())
    }

    async fn moved(&self) -> Result<Option<(Offset, KeyValue)>, OpenError> {
        self.decoded(self.keys.moved(), value::decode_moved).await
    }

    async fn content(&self) -> Result<Content, OpenError> {
        // Read first: an import that succeeds during the other reads changes this key, and the next transaction fails.
        let moved = self.moved().await?;
        let others = self
            .range(&self.keys.all(), Order::Ascending, FOREIGN_KEYS)
            .await?;
        let owner = self
            .decoded(self.keys.cluster_id(), value::decode_cluster_id)
            .await?;
        match (
            &owner,
            others.into_iter().find(|found| self.keys.is_foreign(found)),
        ) {
            (Some((found, _)), _) if found != self.cluster_id => {
                let (own, found) = (self.cluster_id.to_owned(), found.clone());
                return Err(OpenError::OtherCluster { own, found });
            }
            (None, Some(KeyValue { key, .. })) => return Err(OpenError::ForeignKeys { key }),
            _ => {}
        }
        let head = self.decoded(self.keys.log_head(), Head::decode).await?;
        let start = moved.as_ref().map_or(Offset::ZERO, |(at, _)| *at);
        let is_active = match &head {
            Some((head, _)) => !self.has_ended(start, head.offset).await?,
            None => false,
        };
        Ok(Content {
            is_claimed: owner.is_some(),
            moved,
            head,
            is_active,
        })
    }

    /// Looks at the last entry with records. Leader changes may follow it.
    async fn has_ended(&self, start: Offset, mut end: Offset) -> Result<bool, OpenError> {
        while start < end {
            let entries = self.keys.entries(start, end);
            let last = self.range(&entries, Order::Descending, 1).await?.pop();
            let decoded =
                last.and_then(|last| entry::decode(self.keys.entry_offset(&last.key)?, &last.value).ok());
            match decoded {
                Some(batch) if batch.records.is_empty() => end = batch.base_offset,
                Some(batch) => return Ok(batch.records.iter().any(ends_log)),
                None => break,
            }
        }
        Ok(false)
    }

    async fn decoded<T>(
        &self,
        key: String,
        decode: fn(&[u8]) -> Result<T, value::ValueError>,
    ) -> Result<Option<(T, KeyValue)>, OpenError> {
        let Some(found) = self.read(&key).await? else {
            return Ok(None);
        };
        let value = decode(&found.value).map_err(|what| OpenError::Value { key, what })?;
        Ok(Some((value, found)))
    }

    async fn read(&self, key: &str) -> Result<Option<KeyValue>, OpenError> {
        retried(async || self.store.get_confirmed(key).await).await
    }

    async fn range(&self, range: &KeyRange, order: Order, limit: usize) -> Result<Vec<KeyValue>, OpenError> {
        retried(async || Ok(self.store.range(range, order, limit).await?.entries)).await
    }

    /// `false`: a key had another version, perhaps because an earlier sending has succeeded.
    async fn write(&self, steps: Vec<Step>) -> Result<bool, OpenError> {
        let transaction = Transaction { steps };
        retried(async || {
            Err(StoreError::Refused(
                match self.store.transact(&transaction).await {
                    Outcome::Done(_) => return Ok(true),
                    Outcome::Refused | Outcome::LeaseLost => return Ok(false),
                    Outcome::Unknown(why) => return Err(StoreError::Unavailable(why)),
                    Outcome::NoSpace(why) => no_space(self.store.name(), &why),
                    Outcome::Rejected(Rejection::Denied(why)) => why,
                    Outcome::Rejected(Rejection::TooLarge) => "a value is too large for it".to_owned(),
                },
            ))
        })
        .await
    }

    /// Writes a key that only this caller uses. ZooKeeper also rejects a write while another broker creates the folder.
    async fn create(&self, key: &str, value: &[u8]) -> Result<(), OpenError> {
        while !self
            .write(vec![put(key.to_owned(), None, value.to_vec())])
            .await?
            && self.read(key).await?.is_none()
        {}
        Ok(())
    }

    /// One try. The keys do no harm, and a later snapshot or move deletes them.
    async fn delete(&self, range: &KeyRange) {
        if let Err(error) = self.store.delete_range(range).await {
            tracing::warn!(%error, from = range.from, "unused keys were not deleted");
        }
    }
}

/// Repeats a call for up to [`CALL_TIMEOUT`] while the store does not answer.
async fn retried<T>(call: impl AsyncFn() -> Result<T, StoreError>) -> Result<T, OpenError> {
    let (deadline, mut backoff) = (reactor::now() + CALL_TIMEOUT, StoreBackoff::default());
    loop {
        match call().await {
            Err(error @ StoreError::Unavailable(_)) if reactor::now() < deadline => {
                backoff.wait(&error).await
            }
            result => return result.map_err(OpenError::Store),
        }
    }
}

fn only(key: String) -> KeyRange {
    KeyRange {
        to: format!("{key}\0"),
        from: key,
    }
}

impl Content {
    fn log_id(&self) -> Uuid {
        self.head.as_ref().map_or_else(new_id, |(head, _)| head.log_id)
    }

    fn check_free(&self, end: Offset) -> Result<(), OpenError> {
        match self.is_active || self.head.as_ref().is_some_and(|(head, _)| head.offset > end) {
            true => Err(OpenError::InUse),
            false => Ok(()),
        }
    }
}

fn put(key: String, replaced: Option<&KeyValue>, value: Vec<u8>) -> Step {
    Step::Put {
        key,
        version: replaced.map(|found| found.version),
        value,
        lease: None,
    }
}
