//! The partitions that a shard owns. Most are idle most of the time, so a partition costs a slot of a few
//! dozen bytes. Its log opens at the first use, and closes again when it is idle.
//!
//! ```text
//!           first use            log is open, no caller waits
//!  Closed ----------> Queued(queue)-----------------------------------> Open
//!    ^                  |  ^  |  open failed             after a pause     |
//!    |                  |  |  +-----------------------> Offline --+       |
//!    +------------------+  +--------------------------------------+       |
//!        log is closed     ^----------------------------------------------+
//!                                idle, or moving to another directory
//! ```

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::hash::BuildHasherDefault;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::directory::PartitionCheckpoint;
use hashbrown::HashMap;
use node::log_dirs::ClosedPartition;
use node::log_dirs::{DirIndex, LastState, LogDirs, Unclean};
use node::metrics::Traffic;
use reactor::Instant;
use reactor::sync::Budget;
use tiered::read::Reader;
use types::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition, TopicPartition};
use uuid::Uuid;

use super::open_queue::{OpenQueue, OpenTicket};
use super::scatter::KeyHasher;
use super::unread::Timestamps;
use crate::partition::{Partition, TopicMetrics};

/// Logs that one shard opens at a time. A guess: enough to overlap reads, few enough to save descriptors.
pub const OPENING_AT_ONCE: usize = 32;

/// Pause after a failed open, during which requests are rejected without another attempt.
const OFFLINE_PAUSE: Duration = Duration::from_secs(5);
/// Pause after the first failed open of a log. If the log still does not open then, see
/// [`super::directory_reports`].
const FIRST_OFFLINE_PAUSE: Duration = Duration::from_secs(1);

/// The state of one partition.
pub(super) enum Slot {
    /// The log is closed.
    Closed(ClosedPartition),
    /// The log is opening or closing. An open log with an empty queue counts as [`Slot::Open`].
    Queued(Rc<OpenQueue>),
    Open(Rc<Partition>),
    /// The log could not be opened. Clients get `KAFKA_STORAGE_ERROR`; the next attempt follows after a
    /// pause.
    Offline {
        closed: ClosedPartition,
        retry_at: Instant,
    },
    /// The partition is in a log directory that is missing. Only its id is known.
    Lost,
}

impl Slot {
    /// Becomes [`Slot::Open`] if the log is open and no caller waits.
    pub(super) fn settle(&mut self) {
        if let Slot::Queued(queue) = self
            && !queue.has_waiters()
            && let Some(partition) = queue.opened()
        {
            *self = Slot::Open(partition);
        }
    }

    /// Passes the stored state of the log to `look`, unless the log is open.
    pub(super) fn with_closed<T>(&self, look: impl FnOnce(&ClosedPartition) -> T) -> Option<T> {
        match self {
            Slot::Closed(closed) | Slot::Offline { closed, .. } => Some(look(closed)),
            Slot::Queued(queue) => Some(look(&queue.closed.borrow())),
            Slot::Open(_) | Slot::Lost => None,
        }
    }

    pub(super) fn opened(&self) -> Option<Rc<Partition>> {
        match self {
            Slot::Open(partition) => Some(partition.clone()),
            Slot::Queued(queue) => queue.opened(),
            Slot::Closed(_) | Slot::Offline { .. } | Slot::Lost => None,
        }
    }
}

/// Result of [`Partitions::enter`].
pub(super) enum Entry {
    Open(Rc<Partition>),
    Wait(OpenTicket),
    /// The caller must open the log, or call [`Partitions::opening_failed`].
    Begin(Rc<OpenQueue>, OpenTicket),
}

type NamedMetrics = (Arc<str>, Rc<TopicMetrics>);

/// See the module's documentation.
pub struct Partitions {
    pub(super) slots: RefCell<HashMap<TopicIdPartition, Slot, BuildHasherDefault<KeyHasher>>>,
    /// By topic: the counts must survive the closing of a log. Unused topics have no entry.
    metrics: RefCell<BTreeMap<Uuid, NamedMetrics>>,
    /// The counts of topics that were deleted.
    forgotten: Cell<Traffic>,
    pub(super) opening: Budget,
    /// Created by the first read of the bucket.
    pub(super) remote_reader: OnceCell<Rc<Reader>>,
    pub(super) timestamps: Timestamps,
    /// The broker is stopping: no more logs are opened.
    is_stopping: Cell<bool>,
}

impl Default for Partitions {
    fn default() -> Partitions {
        Partitions {
            slots: RefCell::default(),
            metrics: RefCell::default(),
            forgotten: Cell::default(),
            opening: Budget::new(OPENING_AT_ONCE),
            remote_reader: OnceCell::new(),
            timestamps: Timestamps::default(),
            is_stopping: Cell::new(false),
        }
    }
}

impl Partitions {
    /// Returns the partition, or a place in its queue. Fails with Kafka's error code if this shard does not
    /// have the partition, or cannot serve it.
    pub(super) fn enter(&self, key: &TopicIdPartition, dirs: &LogDirs) -> Result<Entry, ErrorCode> {
        let mut slots = self.slots.borrow_mut();
        let slot = slots.get_mut(key).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        slot.settle();
        let closed = match slot {
            Slot::Open(partition) if dirs.get(partition.dir()).is_online() => {
                return Ok(Entry::Open(partition.clone()));
            }
            Slot::Queued(queue) => return Ok(Entry::Wait(queue.join())),
            Slot::Closed(closed) => closed,
            Slot::Offline { closed, retry_at } if *retry_at <= reactor::now() => closed,
            Slot::Open(_) | Slot::Offline { .. } | Slot::Lost => return Err(ErrorCode::KafkaStorageError),
        };
        if self.is_stopping.get() || !dirs.get(closed.dir).is_online() {
            return Err(ErrorCode::KafkaStorageError);
        }
        let dir = closed.dir;
        let queue = OpenQueue::new(std::mem::replace(closed, ClosedPartition::new(dir)));
        *slot = Slot::Queued(queue.clone());
        let ticket = queue.join();
        Ok(Entry::Begin(queue, ticket))
    }

    /// Rejects callers from now on if a log would have to be opened for them.
    pub(super) fn stop(&self) {
        self.is_stopping.set(true);
    }

    pub fn is_stopping(&self) -> bool {
        self.is_stopping.get()
    }

    /// The partition if its log is open. Only for inspection and replication: this does not count as use.
    pub fn opened(&self, key: &TopicIdPartition) -> Option<Rc<Partition>> {
        match self.slots.borrow().get(key)? {
            Slot::Queued(queue) => queue.opened().or_else(|| queue.replicating()),
            slot => slot.opened(),
        }
    }

    pub fn opened_keys(&self) -> Vec<TopicIdPartition> {
        let slots = self.slots.borrow();
        let opened = slots.iter().filter(|(_, slot)| slot.opened().is_some());
        opened.map(|(key, _)| *key).collect()
    }

    /// All partitions with open logs. Drop them soon: a log cannot close while somebody holds its partition.
    pub fn all_opened(&self) -> Vec<Rc<Partition>> {
        self.slots.borrow().values().filter_map(Slot::opened).collect()
    }

    /// Whether this shard has a replica of the partition.
    pub fn has(&self, key: &TopicIdPartition) -> bool {
        self.slots.borrow().contains_key(key)
    }

    /// Whether the partition's log may have records.
    pub fn has_records(&self, key: &TopicIdPartition) -> bool {
        let slots = self.slots.borrow();
        let Some(slot) = slots.get(key) else { return false };
        match slot.opened() {
            Some(partition) => partition.log.end_offset() > partition.log.start_offset(),
            None => slot
                .with_closed(|closed| closed.last_state.is_some())
                .unwrap_or(true),
        }
    }

    /// End offset, last epoch and start offset of a closed log, as a follower names them. `None` if only opening the log can tell.
    pub fn known_end(&self, key: &TopicIdPartition) -> Option<(Offset, LeaderEpoch, Offset)> {
        match self.slots.borrow().get(key)? {
            Slot::Closed(closed) => match &closed.last_state {
                None => Some((Offset::ZERO, LeaderEpoch::NONE, Offset::ZERO)),
                Some(last_state) if last_state.state.clean => {
                    let (end, epoch) = last_state.end?;
                    Some((end, epoch, last_state.state.log_start?))
                }
                Some(_) => None,
            },
            _ => None,
        }
    }

    /// The end of the records that this leader may have acknowledged, if an in-sync replica may lack some of them.
    pub(crate) fn unreplicated_end(&self, key: &TopicIdPartition) -> Option<Offset> {
        let slots = self.slots.borrow();
        let slot = slots.get(key)?;
        if let Some(partition) = slot.opened() {
            return partition.unreplicated_end();
        }
        // A log that moves to another directory or fails is closed, although its followers may be behind.
        slot.with_closed(|closed| {
            let last_state = closed.last_state.as_ref()?;
            let (end, _) = last_state.end?;
            (last_state.high_watermark < Some(end)).then_some(end)
        })?
    }

    /// Passes the last state of a closed log to `look`. `None` if the log is open, or has nothing on disk.
    pub(crate) fn with_last_state<T>(
        &self,
        key: &TopicIdPartition,
        look: impl FnOnce(&LastState) -> T,
    ) -> Option<T> {
        match self.slots.borrow().get(key)? {
            Slot::Closed(closed) => closed.last_state.as_deref().map(look),
            _ => None,
        }
    }

    /// The remote part of a closed log, if it is tiered and was open in this run.
    pub fn known_remote_part(&self, key: &TopicIdPartition) -> Option<engine::format::RemotePart> {
        match self.slots.borrow().get(key)? {
            Slot::Closed(closed) => closed.last_state.as_ref()?.remote_part.as_deref().copied(),
            _ => None,
        }
    }

    /// The end of a closed log, if that is known and all its records are below the high watermark.
    pub(crate) fn settled_end(&self, key: &TopicIdPartition, dirs: &LogDirs) -> Option<Offset> {
        let (end, ..) = self.known_end(key)?;
        let is_settled = |closed: &ClosedPartition| {
            let (dir, last_state) = (dirs.get(closed.dir), closed.last_state.as_ref());
            dir.is_online()
                && !dir.replay().has(key)
                && last_state.is_none_or(|last| last.high_watermark == Some(end) && !last.has_failed)
        };
        self.slots
            .borrow()
            .get(key)?
            .with_closed(is_settled)?
            .then_some(end)
    }

    /// Records the high watermark that the leader reports for a closed log.
    pub fn raise_high_watermark(&self, key: &TopicIdPartition, high_watermark: Offset) {
        if let Some(Slot::Closed(closed)) = self.slots.borrow_mut().get_mut(key)
            && let Some(last_state) = &mut closed.last_state
            && let Some((end, _)) = last_state.end
        {
            last_state.high_watermark = last_state.high_watermark.max(Some(high_watermark.min(end)));
        }
    }

    pub fn count(&self) -> usize {
        self.slots.borrow().len()
    }

    /// Number of partitions that cannot be served.
    pub fn offline_count(&self, dirs: &LogDirs) -> usize {
        let slots = self.slots.borrow();
        let is_offline = |slot: &&Slot| match slot {
            Slot::Lost | Slot::Offline { .. } => true,
            Slot::Open(partition) => {
                !dirs.get(partition.dir()).is_online() || partition.log.fault().is_some()
            }
            Slot::Closed(closed) => !dirs.get(closed.dir).is_online(),
            Slot::Queued(_) => false,
        };
        slots.values().filter(is_offline).count()
    }

    pub(super) fn keys(&self) -> Vec<TopicIdPartition> {
        self.slots.borrow().keys().copied().collect()
    }

    /// The partition's directory and its entry for the checkpoint files. `None` if it has nothing on disk.
    pub(super) fn checkpoint(
        &self,
        key: &TopicIdPartition,
        topic: &str,
    ) -> Option<(DirIndex, PartitionCheckpoint)> {
        let slots = self.slots.borrow();
        let slot = slots.get(key)?;
        if let Some(partition) = slot.opened() {
            let name = TopicPartition::new(topic, key.partition);
            return Some((partition.dir(), PartitionCheckpoint::of(name, &partition.log)));
        }
        slot.with_closed(|closed| Some((closed.dir, closed.checkpoint(topic, key.partition)?)))?
    }

    /// Waits until all logs that are opening or closing have finished.
    pub(super) async fn await_queues(&self) {
        let queues: Vec<Rc<OpenQueue>> = {
            let slots = self.slots.borrow();
            let queues = slots.values().filter_map(|slot| match slot {
                Slot::Queued(queue) => Some(queue.clone()),
                _ => None,
            });
            queues.collect()
        };
        for queue in queues {
            queue.finished().await;
        }
    }

    /// Directories with a partition that may need recovery: it could not be opened, or was not used since a
    /// crash. Records of an unused partition are no longer in the journal: the start has copied them to the
    /// segments.
    pub(super) fn unclean_directories(&self) -> Vec<Unclean> {
        let mut unclean = Vec::new();
        for slot in self.slots.borrow().values() {
            let found = slot.with_closed(|closed| {
                let last_state = closed
                    .last_state
                    .as_ref()
                    .filter(|last_state| !last_state.state.clean)?;
                Some(Unclean {
                    dir: closed.dir,
                    needs_journal: last_state.is_missing || last_state.has_failed,
                })
            });
            if slot.opened().is_none() {
                unclean.extend(found.flatten());
            }
        }
        unclean
    }

    /// Calls `each` with the stored state of every partition whose slot is not open. A log with a queue may be opening, closing
    /// or moving, or may have just opened.
    pub(super) fn for_each_closed(&self, mut each: impl FnMut(&TopicIdPartition, &mut ClosedPartition)) {
        for (key, slot) in self.slots.borrow_mut().iter_mut() {
            match slot {
                Slot::Closed(closed) | Slot::Offline { closed, .. } => each(key, closed),
                Slot::Queued(queue) => each(key, &mut queue.closed.borrow_mut()),
                Slot::Open(_) | Slot::Lost => {}
            }
        }
    }

    /// Marks a partition as offline after a failed open. Returns whether the open before it had failed too.
    pub(super) fn opening_failed(&self, key: &TopicIdPartition, queue: &Rc<OpenQueue>) -> bool {
        let mut closed = queue
            .closed
            .replace_with(|closed| ClosedPartition::new(closed.dir));
        // It is unknown how far the open got: there may be a directory now.
        let last_state = closed.last_state.get_or_insert_default();
        let is_repeated = std::mem::replace(&mut last_state.has_failed, true);
        let pause = if is_repeated {
            OFFLINE_PAUSE
        } else {
            FIRST_OFFLINE_PAUSE
        };
        let mut slots = self.slots.borrow_mut();
        if let Some(slot) = slots.get_mut(key).filter(|slot| slot.waits_in(queue)) {
            *slot = Slot::Offline {
                closed,
                retry_at: reactor::now() + pause,
            };
        }
        drop(slots);
        queue.refuse(ErrorCode::KafkaStorageError);
        is_repeated
    }

    /// Drops the state of a partition whose directory was missing at the start, so that the replica can begin
    /// again in another directory. Returns whether the partition was missing.
    pub(super) fn forget_missing(&self, key: &TopicIdPartition, dirs: &LogDirs) -> bool {
        let mut slots = self.slots.borrow_mut();
        let is_missing = |closed: &ClosedPartition| {
            closed
                .last_state
                .as_ref()
                .is_some_and(|last_state| last_state.is_missing)
        };
        match slots.get_mut(key) {
            Some(Slot::Lost) => true,
            Some(slot @ (Slot::Closed(_) | Slot::Offline { .. }))
                if slot.with_closed(is_missing) == Some(true) =>
            {
                if let Some(dir) = slot.with_closed(|closed| closed.dir) {
                    dirs.get(dir).partition_removed();
                }
                *slot = Slot::Lost;
                true
            }
            _ => false,
        }
    }

    /// Offline partitions whose pause is over.
    pub(super) fn due_for_retry(&self) -> Vec<TopicIdPartition> {
        let now = reactor::now();
        let slots = self.slots.borrow();
        let is_due = |slot: &Slot| matches!(slot, Slot::Offline { retry_at, .. } if *retry_at <= now);
        slots
            .iter()
            .filter(|(_, slot)| is_due(slot))
            .map(|(key, _)| *key)
            .collect()
    }

    /// Makes new callers wait for an open partition, so that its log can be closed or moved. `None` if it is
    /// in use.
    pub(super) fn block_if_unused(
        &self,
        key: &TopicIdPartition,
        may: impl FnOnce(&Partition) -> bool,
    ) -> Option<(Rc<OpenQueue>, Rc<Partition>)> {
        let mut slots = self.slots.borrow_mut();
        let slot = slots.get_mut(key)?;
        slot.settle();
        let Slot::Open(partition) = slot else { return None };
        if Rc::strong_count(partition) > 1 || !may(partition) {
            return None;
        }
        let queue = OpenQueue::new(partition.to_closed());
        let partition = partition.clone();
        *slot = Slot::Queued(queue.clone());
        Some((queue, partition))
    }

    /// The topic's metrics; created at its first use.
    pub(super) fn metrics(&self, topic_id: Uuid, name: &Arc<str>) -> Rc<TopicMetrics> {
        let mut metrics = self.metrics.borrow_mut();
        let entry = metrics
            .entry(topic_id)
            .or_insert_with(|| (name.clone(), Rc::default()));
        entry.1.clone()
    }

    /// Metrics of all topics that were used since the start.
    pub fn all_metrics(&self) -> Vec<NamedMetrics> {
        self.metrics.borrow().values().cloned().collect()
    }

    /// The sum over all topics since the start. It is added up here, so that no append or read has to.
    pub fn traffic(&self) -> Traffic {
        let mut sum = self.forgotten.get();
        for (_, metrics) in self.metrics.borrow().values() {
            sum += metrics.traffic();
        }
        sum
    }

    pub(super) fn forget_metrics(&self, topic_id: Uuid) {
        if let Some((_, metrics)) = self.metrics.borrow_mut().remove(&topic_id) {
            let mut sum = self.forgotten.get();
            sum += metrics.traffic();
            self.forgotten.set(sum);
        }
    }
}

impl Slot {
    pub(super) fn waits_in(&self, queue: &Rc<OpenQueue>) -> bool {
        matches!(self, Slot::Queued(other) if Rc::ptr_eq(other, queue))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partition::Origin;
    use crate::partition::tests::{facts, fetched, one_record, partition, reopened};

    /// Breaks in production: the leader changes during or after a move to another disk, and the successor lacks records of `acks=1`.
    #[test]
    fn records_that_followers_lack_are_known_while_the_log_is_closed_and_afterwards() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let (partition, leader) = (partition(temp.path()).await, facts(1, true, &[1, 2, 3]));
            partition.take_role(leader.clone());
            let appended = partition.append(one_record(), Origin::Client).unwrap();
            partition.commit(appended.commit_offset()).await.unwrap();
            let (partitions, key) = (Partitions::default(), partition.id);
            let unreplicated_in = |slot| {
                partitions.slots.borrow_mut().insert(key, slot);
                partitions.unreplicated_end(&key)
            };
            let failed = Slot::Offline {
                closed: partition.to_closed(),
                retry_at: reactor::now(),
            };
            assert_eq!(unreplicated_in(failed), Some(Offset(1)));
            assert_eq!(
                unreplicated_in(Slot::Closed(partition.to_closed())),
                Some(Offset(1))
            );

            let moved = Rc::new(reopened(partition, temp.path(), leader).await);
            assert_eq!(unreplicated_in(Slot::Open(moved.clone())), Some(Offset(1)));
            for follower in [2, 3] {
                moved.follower_fetched(fetched(follower, 1));
            }
            assert_eq!(unreplicated_in(Slot::Open(moved.clone())), None);
            assert_eq!(unreplicated_in(Slot::Closed(moved.to_closed())), None);
        })
        .unwrap();
    }
}
