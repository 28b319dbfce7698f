//! The records of one partition in the hands of one share group.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::OffsetReset;
use coordinator::MonotonicMs;
use coordinator::share::{
    AcknowledgementBatch, ChangeId, DeadLetter, InFlight, InFlightLimits, Progress, Request, ShareKey,
    StateWrite,
};
use engine::planted::{self, Bug};
use reactor::oneshot;
use reactor::sync::Notify;
use types::{ErrorCode, PartitionId, Timestamp, TopicIdPartition};

use super::connections;
use super::counters::{Counters, GroupCounters, GroupUsage};
use super::dead_letters;
use super::sessions::SessionKey;
use crate::coordinators::share_states;
use crate::partition::{FetchWaiter, Partition, ReadableEnd, Watchers};
use crate::shard::Shard;

/// Pause before released records are stored again, if their coordinator did not answer.
const STORE_AGAIN_AFTER: Duration = Duration::from_millis(200);

/// Settings of a share group (`share.*`).
#[derive(Clone, Copy, Debug)]
pub struct ShareGroupSettings {
    pub limits: InFlightLimits,
    pub offset_reset: OffsetReset,
    /// Whether records of open and aborted transactions are left out.
    pub read_committed: bool,
}

/// The share groups of a shard's partitions.
#[derive(Default)]
pub struct SharePartitions {
    known: RefCell<BTreeMap<ShareKey, Rc<SharePartition>>>,
    /// Two readers of new progress would both choose its first offset.
    loading: RefCell<BTreeSet<ShareKey>>,
    loaded: Notify,
    pub(super) dead_letter_memory: dead_letters::Memory,
    counters: Counters,
}

/// The key is being loaded while this exists.
struct Loading<'a>(&'a SharePartitions, ShareKey);

impl Drop for Loading<'_> {
    fn drop(&mut self) {
        self.0.loading.borrow_mut().remove(&self.1);
        self.0.loaded.notify_waiters();
    }
}

pub struct SharePartition {
    key: ShareKey,
    /// (state epoch, leader epoch): writes with older ones are rejected.
    epochs: (i32, i32),
    pub(super) rules: RefCell<InFlight>,
    /// The log keeps records in memory for the group while this exists. All members count as one reader.
    pub(super) presence: Arc<()>,
    /// Fetches that wait until records are available again.
    pub(super) watchers: RefCell<Watchers>,
    is_storing: Cell<bool>,
    stored: Notify,
    has_timer: Cell<bool>,
    /// The group had no members for a while, and may have got other offsets.
    was_unused: Cell<bool>,
    is_writing_dead_letters: Cell<bool>,
    pub(super) counters: Rc<GroupCounters>,
}

pub fn share_key(group: &Arc<str>, key: &TopicIdPartition) -> ShareKey {
    ShareKey {
        group: group.clone(),
        topic_id: key.topic_id,
        partition: key.partition.0,
    }
}

pub(super) fn now() -> MonotonicMs {
    let since = reactor::now().saturating_since(reactor::Instant::default());
    MonotonicMs(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

impl SharePartitions {
    /// The group's records on a partition that this shard leads. Reads the stored progress at the first use.
    ///
    /// # Errors
    /// The partition has another leader, or the progress cannot be read now.
    pub async fn get(
        &self,
        shard: &Rc<Shard>,
        partition: &Rc<Partition>,
        group: &Arc<str>,
        settings: &ShareGroupSettings,
    ) -> Result<Rc<SharePartition>, ErrorCode> {
        let key = share_key(group, &partition.id);
        let leader_epoch = partition.leader_epoch();
        let _loading = loop {
            if let Some(found) = self.find(&key, leader_epoch) {
                if found.was_unused.get() && !found.has_stored_epoch(shard).await? {
                    self.drop_fenced(&found);
                    continue;
                }
                found.was_unused.set(false);
                found.rules.borrow_mut().set_limits(settings.limits);
                return Ok(found);
            }
            let loaded = self.loaded.notified();
            if self.loading.borrow_mut().insert(key.clone()) {
                break Loading(self, key.clone());
            }
            loaded.await;
        };
        let read = Request::Read {
            key: key.clone(),
            leader_epoch,
        };
        let read = match share_states::ask(shard, read.clone()).await {
            // The group has just got the partition.
            Err(ErrorCode::InvalidRequest) => {
                share_states::begin(shard, &key).await?;
                share_states::ask(shard, read).await
            }
            read => read,
        };
        let mut progress = read
            .map_err(|code| match code {
                ErrorCode::FencedLeaderEpoch => ErrorCode::NotLeaderOrFollower,
                code => code,
            })?
            .ok_or(ErrorCode::CoordinatorNotAvailable)?;
        if progress.start_offset == Progress::NOT_STARTED {
            progress.start_offset = first_offset(shard, partition, settings.offset_reset).await?;
            // Otherwise, the next leader would start at its own latest offset, and skip records.
            let write = StateWrite {
                state_epoch: progress.state_epoch,
                leader_epoch,
                start_offset: progress.start_offset,
                delivery_complete_count: 0,
                batches: Vec::new(),
            };
            share_states::ask(
                shard,
                Request::Write {
                    key: key.clone(),
                    write,
                },
            )
            .await?;
        }
        let epochs = (progress.state_epoch, leader_epoch);
        let rules = InFlight::new(&progress, settings.limits);
        let loaded = SharePartition::new(key.clone(), epochs, rules, self.counters.of(group));
        let loaded = Rc::new(loaded);
        if let Some(former) = self.known.borrow_mut().insert(key, loaded.clone()) {
            former.watchers.borrow_mut().fire_all();
        }
        dead_letters::warn_if_disabled(shard, group);
        loaded.write_dead_letters(shard);
        Ok(loaded)
    }

    pub fn is_loaded(&self, partition: &Partition, group: &Arc<str>) -> bool {
        let key = share_key(group, &partition.id);
        self.find(&key, partition.leader_epoch()).is_some()
    }

    fn find(&self, key: &ShareKey, leader_epoch: i32) -> Option<Rc<SharePartition>> {
        let known = self.known.borrow();
        known
            .get(key)
            .filter(|found| found.epochs.1 == leader_epoch)
            .cloned()
    }

    /// Forgets a group that had no members on this broker at `since`. Nobody can acknowledge the records that were locked
    /// before: the members had to give up their partitions. New members may have got others meanwhile.
    pub async fn forget(&self, shard: &Rc<Shard>, group: &str, since: MonotonicMs) {
        for share in self.of_group(group) {
            let released = share.rules.borrow_mut().release_older(since);
            if let Some(change) = released {
                let _locks_end_otherwise = share.store(shard, change).await;
            }
        }
        let mut known = self.known.borrow_mut();
        known.retain(|key, share| {
            let is_of_group = *key.group == *group;
            share.was_unused.set(is_of_group || share.was_unused.get());
            !is_of_group || share.rules.borrow().has_work()
        });
    }

    fn of_group(&self, group: &str) -> Vec<Rc<SharePartition>> {
        let known = self.known.borrow();
        let of_group = known.iter().filter(|(key, _)| *key.group == *group);
        of_group.map(|(_, share)| share.clone()).collect()
    }

    /// Whether members still get their records from `share`. It may have been forgotten, or the partition has a new epoch.
    pub(super) fn is_current(&self, share: &Rc<SharePartition>, partition: &Partition) -> bool {
        let current = self.find(&share.key, partition.leader_epoch());
        current.is_some_and(|current| Rc::ptr_eq(&current, share))
    }

    /// Another broker leads the partition now. Members that wait here must ask there, also while all records are locked.
    pub fn leave(&self, partition: &TopicIdPartition) {
        let (mut known, first) = (self.known.borrow_mut(), share_key(&Arc::default(), partition));
        let is_left = |key: &&ShareKey| (key.topic_id, key.partition) == (first.topic_id, first.partition);
        while let Some(key) = known
            .range(&first..)
            .map(|(key, _)| key)
            .next()
            .filter(is_left)
            .cloned()
            && let Some(share) = known.remove(&key)
        {
            share.watchers.borrow_mut().fire_all();
        }
    }

    /// Usage of each group on this shard: the outcomes of its records, and how many its members hold now.
    pub fn usage(&self, shard: &Shard) -> Vec<(Arc<str>, GroupUsage)> {
        let image = shard.image();
        let mut usage = self.counters.usage(reactor::now());
        for (key, share) in self.known.borrow().iter() {
            let partition = image.partition(key.topic_id, PartitionId(key.partition));
            // Another leader may deliver the same records already.
            let is_led = partition.is_some_and(|partition| {
                partition.leader == Some(shard.node.id) && partition.leader_epoch.0 == share.epochs.1
            });
            if is_led && let Some(usage) = usage.get_mut(&key.group) {
                usage.in_flight += share.rules.borrow().locked_count() as u64;
            }
        }
        usage.into_iter().collect()
    }

    fn drop_fenced(&self, share: &Rc<SharePartition>) {
        let mut known = self.known.borrow_mut();
        if known
            .get(&share.key)
            .is_some_and(|current| Rc::ptr_eq(current, share))
        {
            known.remove(&share.key);
            share.watchers.borrow_mut().fire_all();
        }
    }
}

async fn first_offset(shard: &Shard, partition: &Partition, reset: OffsetReset) -> Result<i64, ErrorCode> {
    let log = &partition.log;
    Ok(match reset {
        OffsetReset::Latest => log.high_watermark().0,
        OffsetReset::Earliest => log.start_offset().0,
        OffsetReset::ByDuration { ms } => {
            let since = Timestamp(reactor::wall_ms().saturating_sub(i64::try_from(ms).unwrap_or(i64::MAX)));
            // Records may arrive during a search in the bucket. They are not too old.
            let end = log.high_watermark();
            let timeout = Duration::from_millis(shard.dynamic().remote_list_offsets_timeout_ms);
            let search = Box::pin(shard.offset_for_timestamp(partition, since));
            let Ok(Ok(found)) = reactor::timeout(timeout, search).await else {
                return Err(ErrorCode::KafkaStorageError);
            };
            found.map_or(end.0, |found| found.offset.0)
        }
    })
}

impl SharePartition {
    fn new(
        key: ShareKey,
        epochs: (i32, i32),
        rules: InFlight,
        counters: Rc<GroupCounters>,
    ) -> SharePartition {
        SharePartition {
            key,
            epochs,
            rules: RefCell::new(rules),
            presence: Arc::default(),
            watchers: RefCell::default(),
            is_storing: Cell::new(false),
            stored: Notify::new(),
            has_timer: Cell::new(false),
            was_unused: Cell::new(false),
            is_writing_dead_letters: Cell::new(false),
            counters,
        }
    }

    /// Whether the coordinator still has the progress with which this one began.
    async fn has_stored_epoch(&self, shard: &Rc<Shard>) -> Result<bool, ErrorCode> {
        let key = self.key.clone();
        let stored = share_states::ask(shard, Request::Summary { key }).await?;
        Ok(stored.is_some_and(|stored| stored.state_epoch == self.epochs.0))
    }

    /// Stores a change. The task goes on if the client disconnects.
    pub(super) fn store(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        change: ChangeId,
    ) -> oneshot::Receiver<Result<(), ErrorCode>> {
        let (done, is_done) = reactor::oneshot();
        let (share, shard) = (self.clone(), shard.clone());
        reactor::spawn(async move {
            let _client_may_be_gone = done.send(share.store_now(&shard, change).await);
        })
        .detach();
        is_done
    }

    async fn store_now(self: &Rc<Self>, shard: &Rc<Shard>, change: ChangeId) -> Result<(), ErrorCode> {
        while self.is_storing.get() {
            self.stored.notified().await;
        }
        self.is_storing.set(true);
        let write = self.rules.borrow().write(change, self.epochs);
        let request = Request::Write {
            key: self.key.clone(),
            write,
        };
        let result = share_states::ask(shard, request).await;
        self.is_storing.set(false);
        self.stored.notify_waiters();
        match result {
            Ok(_) => {
                let (has_news, archived) = {
                    let mut rules = self.rules.borrow_mut();
                    (rules.commit(change), rules.take_archived())
                };
                self.counters.add_archived(archived);
                if has_news {
                    self.watchers.borrow_mut().fire_all();
                }
                self.write_dead_letters(shard);
                Ok(())
            }
            Err(code) => {
                self.rules.borrow_mut().fail(change);
                let is_over = matches!(
                    code,
                    ErrorCode::FencedLeaderEpoch
                        | ErrorCode::FencedStateEpoch
                        | ErrorCode::UnknownTopicOrPartition
                );
                if is_over {
                    shard.share_partitions.drop_fenced(self);
                    return Err(ErrorCode::NotLeaderOrFollower);
                }
                Err(ErrorCode::CoordinatorNotAvailable)
            }
        }
    }

    /// Gives records back when their locks end. The task ends with the last lock.
    pub(super) fn watch_locks(self: &Rc<Self>, shard: &Rc<Shard>) {
        if self.has_timer.replace(true) {
            return;
        }
        let (share, shard) = (self.clone(), shard.clone());
        reactor::spawn(async move {
            while share.rules.borrow().has_locks() {
                let deadline = share.rules.borrow().next_deadline();
                let wait = deadline.map_or(STORE_AGAIN_AFTER, |deadline| {
                    Duration::from_millis(deadline.0.saturating_sub(now().0))
                });
                reactor::sleep(wait.max(Duration::from_millis(1))).await;
                let expired = share.rules.borrow_mut().expire(now());
                if let Some(change) = expired
                    && let Err(code) = share.store_now(&shard, change).await
                {
                    if code == ErrorCode::NotLeaderOrFollower {
                        break; // another leader delivers the records
                    }
                    reactor::sleep(STORE_AGAIN_AFTER).await;
                }
            }
            share.has_timer.set(false);
            connections::forget_unused(&shard, &share.key.group).await;
        })
        .detach();
    }

    /// Writes the records that the group has given up to its dead-letter queue. The task ends when there are no more.
    fn write_dead_letters(self: &Rc<Self>, shard: &Rc<Shard>) {
        if !self.rules.borrow().has_dead_letters() || self.is_writing_dead_letters.replace(true) {
            return;
        }
        let (share, shard) = (self.clone(), shard.clone());
        reactor::spawn(async move {
            let mut leads = true;
            while leads && share.rules.borrow().has_dead_letters() {
                let letters = share.rules.borrow_mut().take_dead_letters();
                let mut left = &letters[..];
                while leads && !left.is_empty() {
                    let settled = dead_letters::write(&shard, &share.key, share.epochs.1, left).await;
                    let (settled, later) = left.split_at(settled.unwrap_or(0));
                    leads = !settled.is_empty() && share.archive(&shard, settled).await;
                    left = later;
                }
            }
            share.is_writing_dead_letters.set(false);
            if !leads {
                shard.share_partitions.drop_fenced(&share); // its successor writes the records
            }
            connections::forget_unused(&shard, &share.key.group).await;
        })
        .detach();
    }

    /// Archives records that the dead-letter queue has, or did not take. Returns false if another broker leads the
    /// partition.
    async fn archive(self: &Rc<Self>, shard: &Rc<Shard>, settled: &[DeadLetter]) -> bool {
        loop {
            let change = self.rules.borrow_mut().archive(settled);
            let Some(change) = change else { return true };
            match self.store_now(shard, change).await {
                Ok(()) => return true,
                Err(ErrorCode::NotLeaderOrFollower) => return false,
                Err(_) => reactor::sleep(STORE_AGAIN_AFTER).await,
            }
        }
    }

    pub(super) fn watch(&self, waiter: Arc<FetchWaiter>) {
        self.watchers
            .borrow_mut()
            .watch(waiter, ReadableEnd::HighWatermark);
    }
}

/// Applies a member's acknowledgements for one partition.
///
/// # Errors
/// None of them counts.
pub async fn acknowledge(
    shard: &Rc<Shard>,
    partition: &TopicIdPartition,
    key: &SessionKey,
    settings: &ShareGroupSettings,
    batches: &[AcknowledgementBatch],
) -> Result<(), ErrorCode> {
    let partition = shard.led_partition_to_write(partition).await?;
    let share = shard
        .share_partitions
        .get(shard, &partition, &key.group, settings)
        .await?;
    let change = share
        .rules
        .borrow_mut()
        .acknowledge(now(), &key.member, batches)?;
    match change {
        Some(change) if planted::is(Bug::AcknowledgedBeforeStored) => {
            drop(share.store(shard, change));
            Ok(())
        }
        Some(change) => share
            .store(shard, change)
            .await
            .unwrap_or(Err(ErrorCode::CoordinatorNotAvailable)),
        None => Ok(()),
    }
}

/// Gives back what a member has on one partition. Without an answer of the coordinator, the locks end by themselves.
pub async fn release(shard: &Rc<Shard>, key: &TopicIdPartition, group: &Arc<str>, member: &str) {
    let key = share_key(group, key);
    let found = shard.share_partitions.known.borrow().get(&key).cloned();
    let Some(share) = found else { return };
    let released = share.rules.borrow_mut().release_member(member);
    if let Some(change) = released {
        let _locks_end_otherwise = share.store(shard, change).await;
    }
}

#[cfg(test)]
mod tests {
    use types::PartitionId;
    use uuid::Uuid;

    use super::*;

    /// Breaks in production: after the loss of a broker, members get no records until their fetches time out.
    #[test]
    fn members_learn_that_the_leader_has_changed() {
        reactor::run(reactor::Config::default(), async {
            let limits = InFlightLimits {
                lock_ms: 30_000,
                delivery_count: 5,
                records: 1,
                may_renew: true,
                has_dead_letters: false,
            };
            let partitions = [0, 1].map(|index| TopicIdPartition::new(Uuid::nil(), PartitionId(index)));
            let shares = SharePartitions::default();
            let waiting = partitions.map(|partition| {
                let key = share_key(&"group".into(), &partition);
                let rules = InFlight::new(&Progress::new(0, 0, 0), limits);
                let share = SharePartition::new(key.clone(), (0, 0), rules, Rc::default());
                let (waiter, woken) = FetchWaiter::once();
                share.watch(waiter);
                shares.known.borrow_mut().insert(key, Rc::new(share));
                woken
            });
            shares.leave(&partitions[0]);
            let [moved, _kept] = waiting;
            assert!(futures_util::FutureExt::now_or_never(moved).is_some());
            assert_eq!(shares.known.borrow().len(), 1);
        })
        .unwrap();
    }
}
