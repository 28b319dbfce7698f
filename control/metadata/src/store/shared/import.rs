//! Continues the log of another store in this one: writes its last image as a snapshot, and a head at that snapshot's end.
//!
//! Any number of brokers may try at once, and again after a crash. One transaction decides, and `moved` shows that one has succeeded.
//! The prefix must be unused, or have a log of this cluster that has ended. Such a log keeps its id, so that a broker that was down
//! for both moves follows it.

use engine::planted::{self, Bug};
use types::{BrokerId, Offset};
use uuid::Uuid;

use super::entry::{self, VALUE_BYTES_MAX};
use super::keys::Keys;
use super::log::StoreBackoff;
use super::open::{SharedConfig, new_id, read, read_range};
use super::outage::no_space;
use super::value::{self, Epoch, Epochs, Head, SnapshotHead};
use crate::controller::ends_log;
use crate::store::cluster_secret::ClusterSecret;
use crate::store::error::OpenError;
use crate::store::kv::{KeyRange, KeyValue, Order, Outcome, Rejection, Step, Store, StoreError, Transaction};
use crate::store::meta_log::SnapshotId;

/// Keys read to find out whether another program uses the prefix.
const FOREIGN_KEYS: usize = 100;

/// The prefix to which a cluster moves.
pub(in crate::store) struct Import<'a> {
    store: &'a Store,
    keys: Keys,
    cluster_id: &'a str,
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

impl<'a> Import<'a> {
    pub(in crate::store) fn new(store: &'a Store, config: &SharedConfig, cluster_id: &'a str) -> Import<'a> {
        Import {
            store,
            keys: Keys::new(&config.prefix),
            cluster_id,
        }
    }

    /// Tries whether this broker could import a log that ends at `end`. Leaves no key.
    pub(in crate::store) async fn check(&self, broker: BrokerId, end: Offset) -> Result<(), OpenError> {
        let key = self.keys.move_check(broker);
        let left = self.store.get(&key).await.map_err(OpenError::Store)?;
        self.content().await?.check_free(end)?;
        self.write(vec![put(key.clone(), left.as_ref(), b"check".to_vec())])
            .await?;
        if let Some(KeyValue { key, version, .. }) = read(self.store, &key).await? {
            self.write(vec![Step::Delete { key, version }]).await?;
        }
        Ok(())
    }

    /// Whether a move at or after `offset` has continued the log here.
    pub(in crate::store) async fn is_done(&self, offset: Offset) -> Result<bool, OpenError> {
        Ok(self.moved().await?.is_some_and(|(at, _)| at >= offset))
    }

    /// Whether the cluster uses this store now, and has moved to it after `offset`.
    pub(in crate::store) async fn is_active_after(&self, offset: Offset) -> Result<bool, OpenError> {
        Ok(self.is_done(offset.next()).await? && self.content().await?.is_active)
    }

    /// Returns when the store has this snapshot, or that of a faster broker.
    pub(in crate::store) async fn run(
        &self,
        id: SnapshotId,
        bytes: &[u8],
        secret: &ClusterSecret,
    ) -> Result<(), OpenError> {
        let name = format!("{:020}-{:010}-{}", id.end_offset.0, id.epoch.0, new_id().simple());
        let snapshot = SnapshotHead {
            id,
            name,
            chunk_count: bytes.len().div_ceil(VALUE_BYTES_MAX),
            size_bytes: bytes.len(),
            log_start: id.end_offset,
            cost: 0,
        };
        loop {
            let content = self.content().await?;
            if !planted::is(Bug::ImportReplacesLog) {
                if content.moved.as_ref().is_some_and(|(at, _)| *at >= id.end_offset) {
                    break;
                }
                content.check_free(id.end_offset)?;
            }
            // The cluster's id comes first, so that the chunks of an interrupted import do not count as another program's.
            if !content.is_claimed {
                let value = value::encode_cluster_id(self.cluster_id);
                self.write(vec![put(self.keys.cluster_id(), None, value)]).await?;
                continue;
            }
            for (number, chunk) in bytes.chunks(VALUE_BYTES_MAX).enumerate() {
                let key = self.keys.chunk(&snapshot.name, number);
                // ZooKeeper also rejects a write while another broker creates the folder.
                while !self.write(vec![put(key.clone(), None, chunk.to_vec())]).await?
                    && read(self.store, &key).await?.is_none()
                {}
            }
            if self.write(self.steps(&content, &snapshot, secret).await?).await? {
                break;
            }
        }
        self.remove_leftovers(&snapshot).await
    }

    async fn steps(
        &self,
        content: &Content,
        snapshot: &SnapshotHead,
        secret: &ClusterSecret,
    ) -> Result<Vec<Step>, OpenError> {
        let (keys, SnapshotId { end_offset, epoch }) = (&self.keys, snapshot.id);
        let head = Head {
            log_id: content.head.as_ref().map_or_else(new_id, |(head, _)| head.log_id),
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
        let secret = secret
            .bytes()
            .map(|bytes| (keys.secret(), value::encode_secret(bytes)));
        let replaced = [
            (keys.controller_epoch(), epochs.encode()),
            (keys.snapshot_head(), snapshot.encode()),
        ];
        for (key, value) in replaced.into_iter().chain(secret) {
            let found = read(self.store, &key).await?;
            steps.push(put(key, found.as_ref(), value));
        }
        let controller = read(self.store, &keys.controller()).await?;
        steps.extend(controller.map(|KeyValue { key, version, .. }| Step::Delete { key, version }));
        Ok(steps)
    }

    /// Removes the ended log, and the chunks of `own` if another broker was faster. The next snapshot repeats that after a failure.
    async fn remove_leftovers(&self, own: &SnapshotHead) -> Result<(), OpenError> {
        let current = read(self.store, &self.keys.snapshot_head()).await?;
        let current = current.and_then(|found| SnapshotHead::decode(&found.value).ok());
        let ranges = match current {
            Some(current) if current.name == own.name => {
                let from = self.keys.snapshots().from;
                let to = self.keys.chunks(&own.name).from;
                vec![
                    self.keys.entries(Offset::ZERO, own.log_start),
                    KeyRange { from, to },
                ]
            }
            Some(_) => vec![self.keys.chunks(&own.name)],
            None => Vec::new(),
        };
        for range in ranges {
            if let Err(error) = self.store.delete_range(&range).await {
                tracing::warn!(%error, "old metadata was not deleted");
            }
        }
        Ok(())
    }

    async fn moved(&self) -> Result<Option<(Offset, KeyValue)>, OpenError> {
        self.decoded(self.keys.moved(), value::decode_moved).await
    }

    async fn content(&self) -> Result<Content, OpenError> {
        // Read first: an import that succeeds during the other reads changes this key, and the next transaction fails.
        let moved = self.moved().await?;
        let others = read_range(self.store, &self.keys.all(), FOREIGN_KEYS).await?;
        let owner = self
            .decoded(self.keys.cluster_id(), value::decode_cluster_id)
            .await?;
        let is_foreign = |found: &KeyValue| !found.value.is_empty() && !self.keys.is_move_check(&found.key);
        match (&owner, others.into_iter().find(is_foreign)) {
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
            let found = self.store.range(&entries, Order::Descending, 1).await;
            let last = found.map_err(OpenError::Store)?.entries.pop();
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
        let Some(found) = read(self.store, &key).await? else {
            return Ok(None);
        };
        let value = decode(&found.value).map_err(|what| OpenError::Value { key, what })?;
        Ok(Some((value, found)))
    }

    /// `false`: a key had another version, perhaps because an earlier sending has succeeded.
    async fn write(&self, steps: Vec<Step>) -> Result<bool, OpenError> {
        let (transaction, mut backoff) = (Transaction { steps }, StoreBackoff::default());
        let why = loop {
            match self.store.transact(&transaction).await {
                Outcome::Done(_) => return Ok(true),
                Outcome::Refused | Outcome::LeaseLost => return Ok(false),
                Outcome::Unknown(why) => backoff.pause(&why).await,
                Outcome::NoSpace(why) => break no_space(self.store.name(), &why),
                Outcome::Rejected(Rejection::Denied(why)) => break why,
                Outcome::Rejected(Rejection::TooLarge) => break "a value is too large for it".to_owned(),
            }
        };
        Err(OpenError::Store(StoreError::Refused(why)))
    }
}

impl Content {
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
