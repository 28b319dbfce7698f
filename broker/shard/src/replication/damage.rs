//! The replicas of one shard that have lost fsynced records, from the discovery until they are in sync again.
//!
//! ```text
//!  found --> Unreported --controller--> Withdrawn --refetch--> CatchingUp --in the ISR--> repaired
//!                |                          |
//!                +--------------------------+--> Abandoned: no replica has the records
//! ```
//! An unreported or withdrawn replica does not follow. Its fetches would bring it back into the ISR. `super::damage_repair` has
//! the task that takes a replica through these stages.
//!
//! A bad range that no replica can supply is *given up*. Followers then get empty batches in its place, and coordinators skip it.
//! Both get its transaction markers, which the log rebuilds.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use engine::planted::{self, Bug};
use engine::upkeep::LostMarkers;
use metadata::controller::all_report_logs;
use metadata::image::{ClusterImage, PartitionImage};
use node::metrics::Snapshot;
use reactor::Instant;
use reactor::sync::Budget;
use types::{Offset, Timestamp, TopicIdPartition};

use super::damage_repair;
use super::loss::Loss;
use crate::partition::Partition;
use crate::shard::Shard;

/// For so long a damaged replica waits for another one that has its records. Meanwhile consumers of these records get a retriable
/// error. A guess: longer than a restarted broker needs to rejoin the ISR.
const GIVE_UP_AFTER: Duration = Duration::from_secs(30);

/// Reports of one shard in flight. A guess: the controller commits them together, and its queue stays open for others.
const REPORTS_AT_ONCE: usize = 32;

pub struct DamagedReplicas {
    entries: RefCell<BTreeMap<TopicIdPartition, Entry>>,
    /// Offsets that no replica had any more. They stay until the broker stops, or the topic is deleted.
    lost: RefCell<BTreeMap<TopicIdPartition, Range<Offset>>>,
    /// Bad ranges that no other replica can supply. They stay until the log has no damage.
    given_up: RefCell<BTreeMap<TopicIdPartition, GivenUp>>,
    /// Logs that must not take records before the journal has forgotten their earlier ones.
    needs_reset: RefCell<BTreeSet<TopicIdPartition>>,
    found_count: Cell<u64>,
    repair_count: Cell<u64>,
    pub(super) report_turns: Budget,
    /// The leader keeps one fetch session for the repairs of a shard.
    pub(super) refetch_turn: Budget,
    /// Salvage has its own session, because a repair may wait for the salvage of another broker.
    pub(super) salvage_turn: Budget,
}

#[derive(Default)]
struct GivenUp {
    ranges: Vec<Range<Offset>>,
    markers: LostMarkers,
}

impl GivenUp {
    /// The offsets from `from` to the end of its range.
    fn rest(&self, from: Offset) -> Option<Range<Offset>> {
        let range = self.ranges.iter().find(|range| range.contains(&from))?;
        (!planted::is(Bug::LostRangeNotGivenUp)).then_some(from..range.end)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// Differs between two entries of one partition.
    pub(super) number: u64,
    pub(super) offsets: Range<Offset>,
    /// `None`: the damage is inside the log, which knows it as a [`engine::log::Flaw`].
    pub(super) loss: Option<Loss>,
    pub(super) stage: Stage,
    pub(super) found_at: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Unreported,
    /// The controller knows the damage. A log with a [`Loss`] has yet to open.
    Reported,
    Withdrawn,
    CatchingUp,
    Abandoned,
}

/// Offsets that a replica lacks, for operators.
pub struct MissingOffsets {
    pub key: TopicIdPartition,
    pub offsets: Range<Offset>,
    /// No repair is under way, because no other replica has supplied the records.
    pub is_lost: bool,
}

impl Default for DamagedReplicas {
    fn default() -> Self {
        DamagedReplicas {
            entries: RefCell::default(),
            lost: RefCell::default(),
            given_up: RefCell::default(),
            needs_reset: RefCell::default(),
            found_count: Cell::new(0),
            repair_count: Cell::new(0),
            report_turns: Budget::new(REPORTS_AT_ONCE),
            refetch_turn: Budget::new(1),
            salvage_turn: Budget::new(1),
        }
    }
}

/// Whether the partition has other replicas, and all brokers know how to repair one.
pub fn can_repair(image: &ClusterImage, partition: &PartitionImage) -> bool {
    partition.replicas.len() > 1 && all_report_logs(image)
}

/// Verifies the segments of an open log in which reads have failed, and begins the repair of known damage.
pub fn check(shard: &Rc<Shard>, partition: &Rc<Partition>) {
    let (key, log, damaged) = (partition.id, &partition.log, &shard.replication.damaged);
    if log.has_suspect() && !partition.is_verifying.replace(true) {
        let (shard, partition) = (shard.clone(), partition.clone());
        reactor::spawn(async move {
            if let Ok(scrubbed) = partition.log.verify_suspect(Timestamp(reactor::wall_ms())).await {
                shard.metrics.upkeep.scrubbed(&scrubbed);
            }
            partition.is_verifying.set(false);
            check(&shard, &partition);
        })
        .detach();
    }
    if log.is_torn() && is_in_sync(shard, &key) {
        log.set_torn(false);
    }
    let Some(flaw) = log.first_flaw() else {
        damaged.given_up.borrow_mut().remove(&key);
        return partition.is_beyond_repair.set(false);
    };
    let entry = damaged.entry(&key);
    partition
        .is_beyond_repair
        .set(entry.as_ref().is_some_and(|entry| is_overdue(entry.found_at)));
    if entry.is_none() && !planted::is(Bug::BadRangeNotRepaired) {
        damaged.begin(shard, key, flaw.offsets(), None);
    }
}

/// Whether a wait for another replica, which began at `since`, has lasted too long.
pub(super) fn is_overdue(since: Instant) -> bool {
    reactor::now().saturating_since(since) >= GIVE_UP_AFTER
}

/// Until this process has registered, the ISR names its predecessor.
fn is_in_sync(shard: &Shard, key: &TopicIdPartition) -> bool {
    let image = shard.image();
    let partition = image.partition(key.topic_id, key.partition);
    !shard.node.session.is_fenced()
        && partition.is_some_and(|partition| partition.isr.contains(&shard.node.id))
}

impl DamagedReplicas {
    /// Whether the replica must not fetch from its leader.
    pub(super) fn is_withheld(&self, key: &TopicIdPartition) -> bool {
        let stage = self.entries.borrow().get(key).map(|entry| entry.stage);
        matches!(
            stage,
            Some(Stage::Unreported | Stage::Reported | Stage::Withdrawn)
        )
    }

    /// Whether the log must stay closed, because the controller does not know of its loss yet.
    pub fn is_unreported(&self, key: &TopicIdPartition) -> bool {
        let entries = self.entries.borrow();
        let entry = entries.get(key);
        entry.is_some_and(|entry| entry.loss.is_some() && entry.stage == Stage::Unreported)
    }

    /// Handles what opening a log has found. Returns whether the log may open now.
    ///
    /// Until the controller knows of a loss, the log stays closed and its checkpoints keep their offsets. So a restart finds a
    /// lost end again. The log itself keeps the offsets of other losses until their repair.
    pub fn admit(
        &self,
        shard: &Rc<Shard>,
        key: TopicIdPartition,
        loss: Option<Loss>,
        is_replicated: bool,
    ) -> bool {
        let is_reported = self
            .entry(&key)
            .is_some_and(|entry| entry.stage == Stage::Reported);
        match loss {
            Some(loss) if !is_reported && is_replicated => {
                shard.replication.fetchers.unfollow(&key);
                self.begin(shard, key, loss.offsets.clone(), Some(loss));
                return false;
            }
            Some(loss) if !is_reported => self.note_lost(shard, key, loss.offsets),
            None if !is_reported => return true,
            Some(_) | None => {}
        }
        self.needs_reset.borrow_mut().insert(key);
        true
    }

    /// The replica starts again with an empty log, because its directory has vanished.
    pub fn started_empty(&self, key: TopicIdPartition) {
        self.entries.borrow_mut().remove(&key);
        self.needs_reset.borrow_mut().insert(key);
        self.repair_count.set(self.repair_count.get() + 1);
    }

    /// Whether the journal and the checkpoints may still describe records that the log has lost.
    pub fn needs_reset(&self, key: &TopicIdPartition) -> bool {
        self.needs_reset.borrow().contains(key)
    }

    /// The log is open, and nothing describes its lost records any more.
    pub fn was_reset(&self, key: &TopicIdPartition) {
        self.needs_reset.borrow_mut().remove(key);
        if let Some(entry) = self.entries.borrow_mut().get_mut(key)
            && entry.stage == Stage::Reported
        {
            entry.stage = Stage::Withdrawn;
        }
    }

    /// The replica was deleted.
    pub fn forget(&self, key: &TopicIdPartition) {
        self.entries.borrow_mut().remove(key);
        self.lost.borrow_mut().remove(key);
        self.given_up.borrow_mut().remove(key);
        self.needs_reset.borrow_mut().remove(key);
    }

    pub fn is_given_up(&self, key: &TopicIdPartition, offset: Offset) -> bool {
        let given_up = self.given_up.borrow();
        given_up
            .get(key)
            .is_some_and(|given_up| given_up.rest(offset).is_some())
    }

    /// The batch that a follower gets for a fetch at `from`, if that offset is given up.
    pub(super) fn filler(&self, partition: &Partition, from: Offset) -> Option<Bytes> {
        let given_up = self.given_up.borrow();
        let given_up = given_up.get(&partition.id)?;
        given_up.markers.filler(&partition.log, given_up.rest(from)?)
    }

    /// Whether [`DamagedReplicas::give_up`] would add anything with this range.
    pub(super) fn is_new(&self, key: &TopicIdPartition, offsets: &Range<Offset>) -> bool {
        let given_up = self.given_up.borrow();
        !offsets.is_empty()
            && given_up
                .get(key)
                .is_none_or(|given_up| !given_up.ranges.contains(offsets))
    }

    /// `markers` are those of the whole log.
    pub(super) fn give_up(&self, key: TopicIdPartition, ranges: &[Range<Offset>], markers: LostMarkers) {
        let mut given_up = self.given_up.borrow_mut();
        let given_up = given_up.entry(key).or_default();
        given_up.ranges.extend_from_slice(ranges);
        given_up.markers = markers;
    }

    pub fn missing_offsets(&self) -> Vec<MissingOffsets> {
        let (entries, lost) = (self.entries.borrow(), self.lost.borrow());
        let damaged = entries
            .iter()
            .map(|(key, entry)| (key, &entry.offsets, entry.stage == Stage::Abandoned));
        let all = damaged.chain(lost.iter().map(|(key, offsets)| (key, offsets, true)));
        all.map(|(key, offsets, is_lost)| MissingOffsets {
            key: *key,
            offsets: offsets.clone(),
            is_lost,
        })
        .collect()
    }

    pub fn collect(&self, out: &mut Snapshot) {
        out.gauge(
            "damaged_replicas",
            "Replicas on this broker that have lost records on their disk, and are not repaired yet.",
            &[],
            self.entries.borrow().len() as f64,
        );
        out.gauge(
            "partitions_with_lost_records",
            "Partitions that have lost the end of their log since this broker started, because no replica had it.",
            &[],
            self.lost.borrow().len() as f64,
        );
        out.counter(
            "replica_repairs",
            "Damaged replicas that were repaired from another replica.",
            &[],
            self.repair_count.get(),
        );
    }

    fn begin(&self, shard: &Rc<Shard>, key: TopicIdPartition, offsets: Range<Offset>, loss: Option<Loss>) {
        let number = self.found_count.replace(self.found_count.get() + 1);
        let entry = Entry {
            number,
            offsets,
            loss,
            stage: Stage::Unreported,
            found_at: reactor::now(),
        };
        self.entries.borrow_mut().insert(key, entry);
        shard.replication.log_reports.log_changed(&key);
        reactor::spawn(damage_repair::run(shard.clone(), key, number)).detach();
    }

    pub(super) fn entry(&self, key: &TopicIdPartition) -> Option<Entry> {
        self.entries.borrow().get(key).cloned()
    }

    pub(super) fn set_stage(&self, key: &TopicIdPartition, stage: Stage) {
        if let Some(entry) = self.entries.borrow_mut().get_mut(key) {
            entry.stage = stage;
        }
    }

    pub(super) fn end(&self, key: &TopicIdPartition) {
        self.entries.borrow_mut().remove(key);
    }

    pub(super) fn note_repaired(&self) {
        self.repair_count.set(self.repair_count.get() + 1);
    }

    pub(crate) fn note_lost(&self, shard: &Shard, key: TopicIdPartition, offsets: Range<Offset>) {
        let topic = &*shard.topic_name(&key);
        tracing::error!(topic, partition = key.partition.0, from = %offsets.start, below = %offsets.end,
            "the disk has lost records, and the log goes on without them");
        self.lost.borrow_mut().insert(key, offsets);
    }
}
