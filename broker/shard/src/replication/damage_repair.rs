//! The task that repairs one damaged replica: it reports the damage, fetches the records again, and lets the replica follow.
//!
//! The order prevents this loss: a replica truncates its damaged records while it is in the ISR. The leader dies, the replica is
//! elected, and the others truncate their logs to match.

use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::format::BadRange;
use engine::log::Flaw;
use engine::planted::{self, Bug};
use engine::replica::FollowerView;
use metadata::controller::{DamagedReplica, ReplicaDamage, ReportDamage, Request, Response};
use metadata::image::PartitionImage;
use reactor::Instant;
use types::{Backoff, BrokerId, Offset, TopicIdPartition};

use super::damage::{self, DamagedReplicas, Entry, Stage, can_repair, is_overdue};
use super::refetch::{Refetch, RefetchError};
use super::salvage::{self, Salvaged};
use crate::partition::Partition;
use crate::shard::Shard;

/// Pause before the next look at a stage.
const BACKOFF: Backoff = Backoff::from_millis(20, 500);

/// After this time an abandoned repair is tried again: a replica with the records may have returned. A guess.
const TRY_AGAIN_AFTER: Duration = Duration::from_secs(600);

/// The other replicas are asked this often for the same bad ranges. A guess.
const SALVAGE_EVERY: Duration = Duration::from_secs(3);

/// Runs until the entry with this number has ended, or another one has replaced it.
pub(super) async fn run(shard: Rc<Shard>, key: TopicIdPartition, number: u64) {
    let mut repair = Repair {
        shard: &shard,
        damaged: &shard.replication.damaged,
        key,
        number,
        failing_since: None,
        all_active_since: None,
        asked_for: Vec::new(),
        asked_at: None,
        salvaged: Salvaged::default(),
    };
    let mut backoff = BACKOFF;
    while let Some((entry, partition)) = repair.current() {
        repair.note_brokers(&partition);
        match entry.stage {
            Stage::Unreported => repair.report(&entry, &partition).await,
            Stage::Reported if shard.partitions.opened(&key).is_some() => repair.enter(Stage::Withdrawn),
            // The log moves the entry on when it has opened.
            Stage::Reported => drop(shard.visit_now(&key).await),
            Stage::Withdrawn => repair.refetch(&entry, &partition).await,
            Stage::CatchingUp => repair.end_if_in_sync(&entry, &partition).await,
            Stage::Abandoned => repair.end_if_due(&entry, &partition).await,
        }
        if repair.current().is_some_and(|(now, _)| now.stage == entry.stage) {
            reactor::sleep(backoff.next_delay()).await;
        } else {
            backoff = BACKOFF;
        }
    }
}

struct Repair<'a> {
    shard: &'a Rc<Shard>,
    damaged: &'a DamagedReplicas,
    key: TopicIdPartition,
    number: u64,
    /// Since when the leader fails to supply the records.
    failing_since: Option<Instant>,
    /// Since when all replicas are alive, as far as this task has looked.
    all_active_since: Option<Instant>,
    /// The bad ranges for which the other replicas were last asked, the time of their answers, and the result.
    asked_for: Vec<BadRange>,
    asked_at: Option<Instant>,
    salvaged: Salvaged,
}

impl Repair<'_> {
    /// Ask again after each wait.
    fn current(&self) -> Option<(Entry, Arc<PartitionImage>)> {
        let entry = self.damaged.entry(&self.key)?;
        let partition = self
            .shard
            .image()
            .partition(self.key.topic_id, self.key.partition)?
            .clone();
        (entry.number == self.number && !self.shard.partitions.is_stopping()).then_some((entry, partition))
    }

    fn enter(&self, stage: Stage) {
        let Some((_, partition)) = self.current() else {
            return;
        };
        self.damaged.set_stage(&self.key, stage);
        let leader = partition.leader.filter(|leader| *leader != self.shard.node.id);
        if let Some(leader) = leader {
            let fetchers = &self.shard.replication.fetchers;
            fetchers.follow(self.shard, self.key, leader, partition.leader_epoch);
        }
    }

    /// The open log, which stays open for a while.
    async fn open(&self) -> Option<Rc<Partition>> {
        let partition = self.shard.partition(&self.key).await.ok();
        partition.filter(|_| self.current().is_some())
    }

    async fn report(&mut self, entry: &Entry, partition: &PartitionImage) {
        let (own, is_loss) = (self.shard.node.id, entry.loss.is_some());
        let reported = if is_loss {
            Stage::Reported
        } else {
            Stage::Withdrawn
        };
        if !can_repair(&self.shard.image(), partition) {
            return self.enter(if is_loss { reported } else { Stage::Abandoned });
        }
        if !is_loss
            && partition
                .leader
                .is_none_or(|leader| leader == own && partition.isr == [own])
        {
            return self.lead_on(partition).await;
        }
        let Some(broker_epoch) = self.shard.node.session.broker_epoch() else {
            return;
        };
        let request = ReportDamage {
            broker_id: own,
            broker_epoch,
            replicas: vec![DamagedReplica {
                topic_id: self.key.topic_id,
                partition: self.key.partition,
                leader_epoch: partition.leader_epoch,
                damage: if is_loss {
                    ReplicaDamage::LostEnd
                } else {
                    ReplicaDamage::BadRange
                },
            }],
        };
        let _turn = self.damaged.report_turns.reserve(1).await;
        let answer = self.shard.call_controller(Request::ReportDamage(request)).await;
        if matches!(answer, Ok(Response::ReportDamage(accepted)) if accepted == [true]) {
            self.enter(reported);
        }
    }

    /// No other replica can take over, so this one serves what it has.
    async fn lead_on(&mut self, partition: &PartitionImage) {
        let Some(opened) = self.open().await else { return };
        let had_flaw = opened.log.first_flaw().is_some();
        if self.salvage(&opened, partition).await.is_none() {
            return;
        }
        if had_flaw && opened.log.first_flaw().is_none() {
            self.note_repaired(&opened);
        }
        // A follower that has got beyond the damage has the records, and will take over.
        let from = opened.log.first_flaw().map(|flaw| flaw.offsets().start);
        if opened.leading(|leader| leader.followers().all(|follower| follower.offset <= from)) == Some(true) {
            self.accept_gap(&opened);
        }
        if self.may_give_up(&opened) {
            self.give_up_as_leader(&opened, partition).await;
        }
        if opened.log.first_flaw().is_none() {
            self.enter(Stage::CatchingUp);
            self.damaged.end(&self.key);
        }
    }

    /// Patches the bad ranges that any replica can supply. `None` if the repair or the leader epoch has ended meanwhile.
    async fn salvage(&mut self, opened: &Rc<Partition>, partition: &PartitionImage) -> Option<()> {
        let mut ranges = opened.log.bad_ranges();
        let is_recent = |at| reactor::now().saturating_since(at) < SALVAGE_EVERY;
        if ranges != self.asked_for || !self.asked_at.is_some_and(is_recent) {
            self.asked_for.clone_from(&ranges);
            // A leader would ask for these as long as it leads.
            ranges
                .retain(|range| !(opened.leads() && self.damaged.is_given_up(&self.key, range.first_offset)));
            self.salvaged = salvage::run(self.shard, opened, partition, ranges).await;
            self.asked_at = Some(reactor::now());
        }
        let (_, current) = self.current()?;
        (current.leader_epoch == partition.leader_epoch).then_some(())
    }

    fn note_repaired(&self, opened: &Partition) {
        self.damaged.note_repaired();
        tracing::info!(topic = %opened.topic, partition = self.key.partition.0, "a damaged replica is repaired, and in sync again");
    }

    /// Gives up each bad range before whose end all followers fetch. None of them has its records, and none could ever get in sync.
    async fn give_up_as_leader(&self, opened: &Partition, partition: &PartitionImage) {
        let mut lost = Vec::new();
        for range in opened.log.bad_ranges() {
            let offsets = range.first_offset..range.next_offset;
            let lacks = |follower: FollowerView| {
                self.is_written_off(partition, follower.id)
                    || follower.offset.is_some_and(|offset| offset < offsets.end)
            };
            if opened.leading(|leader| leader.followers().all(lacks)) == Some(true) {
                lost.push(offsets);
            }
        }
        for offsets in self.give_up(opened, lost).await.unwrap_or_default() {
            self.damaged.note_lost(self.shard, self.key, offsets);
        }
    }

    /// Returns the ranges that were not given up before. `None` if the caller must try again.
    async fn give_up(&self, opened: &Partition, mut lost: Vec<Range<Offset>>) -> Option<Vec<Range<Offset>>> {
        lost.retain(|offsets| self.damaged.is_new(&self.key, offsets));
        if !lost.is_empty() {
            let markers = opened.log.lost_markers().await.inspect_err(|error| {
                tracing::warn!(topic = %opened.topic, partition = self.key.partition.0, %error, "cannot search for lost transaction markers");
            });
            self.current()?;
            self.damaged.give_up(self.key, &lost, markers.ok()?);
        }
        Some(lost)
    }

    fn is_active(&self, id: BrokerId) -> bool {
        self.shard
            .image()
            .broker(id)
            .is_some_and(|broker| broker.is_active())
    }

    /// Whether a reassignment replaces this dead replica. A wait for it would keep that reassignment from ever ending.
    fn is_written_off(&self, partition: &PartitionImage, id: BrokerId) -> bool {
        partition.removing_replicas.contains(&id) && !self.is_active(id)
    }

    fn note_brokers(&mut self, partition: &PartitionImage) {
        let is_present = |id: &BrokerId| self.is_active(*id) || self.is_written_off(partition, *id);
        let are_active = partition.replicas.iter().all(is_present);
        self.all_active_since = are_active.then(|| self.all_active_since.unwrap_or_else(reactor::now));
    }

    /// Whether each replica that has the records has had the time to get in sync, and to take over.
    fn have_all_had_time(&self) -> bool {
        self.all_active_since.is_some_and(is_overdue)
    }

    /// The schema registry would not see the loss in a copy, and would assign the lost ids again (invariant 16).
    fn may_give_up(&self, opened: &Partition) -> bool {
        self.have_all_had_time() && &*opened.topic != registry::TOPIC
    }

    /// Lets readers and followers pass a gap, if all replicas have had the time to supply its offsets.
    fn accept_gap(&self, opened: &Partition) {
        if let Some(Flaw::Gap(offsets)) = opened.log.first_flaw()
            && self.have_all_had_time()
        {
            opened.log.accept_gaps();
            self.damaged.note_lost(self.shard, self.key, offsets);
        }
    }

    async fn refetch(&mut self, entry: &Entry, partition: &PartitionImage) {
        let own = self.shard.node.id;
        let Some(leader) = partition.leader else { return };
        if leader == own {
            // All other logs were worse.
            return match &entry.loss {
                Some(loss) => {
                    let Some(opened) = self.open().await else { return };
                    self.damaged.note_lost(self.shard, self.key, loss.offsets.clone());
                    self.enter(Stage::CatchingUp);
                    self.damaged.end(&self.key);
                    opened.log.set_pending_refetch(None).await;
                }
                None => self.enter(Stage::Unreported),
            };
        }
        let may_be_elected = [
            &partition.isr,
            &partition.eligible_leader_replicas,
            &partition.last_known_elr,
        ];
        let is_reported = !may_be_elected.iter().any(|replicas| replicas.contains(&own));
        if !can_repair(&self.shard.image(), partition) {
            return self.enter(Stage::CatchingUp);
        }
        if !is_reported {
            return self.enter(Stage::Unreported);
        }
        let Some(opened) = self.open().await else { return };
        let refetch = Refetch::new(self.shard, &opened, leader, partition.leader_epoch);
        opened.log.set_scrub_paused(true);
        let refetched = refetch.run(entry.loss.as_ref()).await;
        opened.log.set_scrub_paused(false);
        let error = match refetched {
            Ok(()) => {
                opened.log.set_pending_refetch(None).await;
                return self.enter(Stage::CatchingUp);
            }
            Err(error) => error,
        };
        tracing::debug!(topic = %opened.topic, partition = self.key.partition.0, %error, "cannot repair a replica yet");
        if !matches!(error, RefetchError::LeaderDamaged) || self.current().is_none() {
            return;
        }
        // A replica that has just returned gets its time, too. Otherwise nothing would be given up before the next attempt.
        let is_waiting = self.all_active_since.is_some() && !self.have_all_had_time();
        let is_last = is_overdue(*self.failing_since.get_or_insert_with(reactor::now)) && !is_waiting;
        if self.salvage(&opened, partition).await.is_none() || !is_last || opened.log.first_flaw().is_none() {
            return;
        }
        if !self.salvaged.is_held_elsewhere {
            self.accept_gap(&opened);
        }
        let remaining = opened.log.bad_ranges();
        self.salvaged.lost.retain(|range| remaining.contains(range));
        let lost = self.salvaged.lost.iter();
        let mut lost = Vec::from_iter(lost.map(|range| range.first_offset..range.next_offset));
        if planted::is(Bug::OnlyFirstRangeGivenUp) {
            lost.truncate(1);
        }
        if self.may_give_up(&opened) && self.give_up(&opened, lost).await.is_none() {
            return;
        }
        tracing::error!(topic = %opened.topic, partition = self.key.partition.0, from = %entry.offsets.start, below = %entry.offsets.end,
            "cannot repair a replica, because the same records are damaged on the leader");
        opened.log.set_pending_refetch(None).await;
        self.enter(Stage::Abandoned);
    }

    async fn end_if_in_sync(&self, entry: &Entry, partition: &PartitionImage) {
        if !partition.isr.contains(&self.shard.node.id) {
            return;
        }
        let Some(opened) = self.open().await else { return };
        self.damaged.end(&self.key);
        match entry
            .loss
            .as_ref()
            .and_then(|loss| loss.not_recovered(&opened.log))
        {
            Some(offsets) => self.damaged.note_lost(self.shard, self.key, offsets),
            None => self.note_repaired(&opened),
        }
    }

    /// Ends an abandoned repair if retention has removed the damage, or if it is time to begin another one.
    async fn end_if_due(&mut self, entry: &Entry, partition: &PartitionImage) {
        // No leader was asked if this was the only replica. A new one then waits at the damage.
        let was_alone = self.failing_since.is_none();
        // A coordinator finds a later bad range only when it has passed the earlier ones, and then waits there.
        let has_new_range = self.shard.partitions.opened(&self.key).is_some_and(|opened| {
            let ranges = opened.log.bad_ranges();
            ranges.iter().any(|range| !self.asked_for.contains(range)) && !planted::is(Bug::LaterRangeWaits)
        });
        let has_waited = reactor::now().saturating_since(entry.found_at) >= TRY_AGAIN_AFTER;
        let own = self.shard.node.id;
        let must_hand_over = partition.leader == Some(own) && self.salvaged.is_held_elsewhere;
        let is_due = (was_alone || has_new_range || has_waited || must_hand_over)
            && can_repair(&self.shard.image(), partition);
        // Only an open log begins a repair, and an idle one has closed by now.
        let opened = match is_due && !planted::is(Bug::ClosedLogNotRepaired) {
            true => self.open().await,
            false => self.shard.partitions.opened(&self.key),
        };
        let Some(opened) = opened else { return };
        if is_due || opened.log.first_flaw().is_none() {
            self.damaged.end(&self.key);
            damage::check(self.shard, &opened);
        } else if opened.leads() && partition.isr == [own] && !was_alone {
            // A follower that has just returned may have the records, and be about to discard them.
            self.salvage(&opened, partition).await;
        }
    }
}
