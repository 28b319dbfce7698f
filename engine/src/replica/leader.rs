//! The leader of a partition: the offsets of its followers, the high watermark and the ISR.
//!
//! ```text
//! fetch of a follower --> handle_fetch --+--> HighWatermark(offset)   answers producers with acks=all
//! own disk            --> handle_durable +--> AlterIsr(..)            goes to the controller
//! metadata            --> handle_state   |
//! clock               --> handle_timer   +
//! ```
//! Only the metadata defines the ISR. While a change is pending, the high watermark waits for the old *and* the new
//! members. Otherwise acknowledged records could be lost: the controller adds a follower to the ISR, and its response
//! is lost. The leader still counts the old members only. Then the controller elects the new member, which lacks the
//! records acknowledged meanwhile. So a requested ISR outlives this state machine: the host repeats the request until
//! the controller decides, and passes it to a [`Leader`] that begins again in the same state of the partition.

use std::collections::VecDeque;
use std::time::Duration;

use reactor::Instant;

use crate::planted::{self, Bug};
use types::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionEpoch};

/// A follower that has copied its backlog still lacks what came meanwhile. It gets this time to reach the high watermark before producers
/// wait for it. A guess: a few large fetches.
const JOIN_UNAIDED_FOR: Duration = Duration::from_secs(1);

/// The offsets of the leader's own log at the time of an event.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct LogEnds {
    pub start: Offset,
    /// Everything below is on stable storage.
    pub durable: Offset,
    pub end: Offset,
}

/// The broker of a replica, as the metadata describes it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    pub id: BrokerId,
    /// `None`: not registered.
    pub broker_epoch: Option<BrokerEpoch>,
    /// Neither fenced nor shutting down.
    pub is_active: bool,
    /// The replica would delay the producers, so it joins the ISR only if the ISR is too small without it.
    pub is_impaired: bool,
}

/// The partition, as the metadata describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionState {
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
    /// Includes the leader.
    pub replicas: Vec<Replica>,
    pub isr: Vec<BrokerId>,
    /// `min.insync.replicas` of the topic.
    pub min_insync: usize,
}

impl PartitionState {
    /// A topic cannot require more in-sync replicas than the partition has.
    pub fn min_insync(&self) -> usize {
        self.min_insync.min(self.replicas.len())
    }

    pub fn is_under_min_isr(&self) -> bool {
        !planted::is(Bug::MinInsyncIgnored) && self.isr.len() < self.min_insync()
    }
}

/// The state of a follower, as its fetch request reports it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct FollowerFetch {
    pub replica: BrokerId,
    /// Epoch of the follower's registration (KIP-903); -1 if the request has none.
    pub broker_epoch: BrokerEpoch,
    /// Everything below is on its stable storage.
    pub offset: Offset,
    pub log_start: Offset,
    /// The end of the records that a stream has sent. Without a stream, it equals `offset`.
    pub sent_to: Offset,
}

/// A change of the ISR to request from the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterIsr {
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
    /// Members with the broker epoch in which each was in sync; -1 if the member has not fetched yet.
    pub isr: Vec<(BrokerId, BrokerEpoch)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaderAction {
    /// All records below this offset are committed.
    HighWatermark(Offset),
    AlterIsr(AlterIsr),
}

/// The progress of one follower.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct FollowerView {
    pub id: BrokerId,
    /// `None`: it has not fetched in this leader epoch.
    pub offset: Option<Offset>,
    pub log_start: Option<Offset>,
    pub is_in_sync: bool,
}

/// The lag of one follower, for operators.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct FollowerLag {
    pub id: BrokerId,
    /// Records that the follower lacks. If it has not fetched in this leader epoch, only the records of the epoch
    /// count, because its offset is unknown.
    pub records: u64,
    /// Time since the follower last had all records. Zero if it lacks none.
    pub behind_for: Duration,
}

/// Pause between a rejected change of the ISR and the next request. A guess: longer than the metadata with the reason
/// needs to arrive.
pub const ASK_AGAIN_AFTER: Duration = Duration::from_millis(200);

/// Invariants, asserted:
/// - high watermark <= own durable end <= own end; the high watermark never falls, unless an empty log starts over;
/// - the high watermark only rises to an offset that all members of the ISR, and all requested members, have reached;
/// - one change of the ISR is pending at a time, and it names the partition epoch of the state that it changes.
#[derive(Debug)]
pub struct Leader {
    own: BrokerId,
    lag_max: Duration,
    state: PartitionState,
    /// Where this leader epoch begins in the log. A follower below this offset may lack records that an earlier leader
    /// committed.
    epoch_start: Offset,
    log: LogEnds,
    high_watermark: Offset,
    followers: Vec<Follower>,
    /// The requested ISR, until new metadata confirms or replaces it.
    pending: Option<Vec<BrokerId>>,
    no_request_before: Option<Instant>,
    actions: VecDeque<LeaderAction>,
}

#[derive(Debug)]
struct Follower {
    broker: Replica,
    /// When this leader first saw the follower in the metadata.
    added_at: Instant,
    fetched: Option<FollowerFetch>,
    /// When the follower last had all records of our log.
    caught_up_at: Option<Instant>,
    /// From when on the high watermark may wait for it outside the ISR. `None`: it has left the ISR or restarted, and has not caught up
    /// since. `caught_up_at` then says nothing about its backlog.
    awaited_from: Option<Instant>,
    /// Time of the follower's last fetch, and the end of our log at that time. `None` also if it has left the ISR since. In a stream, an
    /// earlier fetch stays here while the records up to its end are on their way.
    last_fetch: Option<(Instant, Offset)>,
}

impl Follower {
    fn new(added_at: Instant, broker: Replica) -> Follower {
        Follower {
            broker,
            added_at,
            fetched: None,
            caught_up_at: None,
            awaited_from: Some(added_at),
            last_fetch: None,
        }
    }

    fn offset(&self) -> Offset {
        self.fetched.map_or(Offset::ZERO, |fetched| fetched.offset)
    }

    fn catch_up(&mut self, now: Instant, at: Instant) {
        self.caught_up_at = self.caught_up_at.max(Some(at));
        self.awaited_from.get_or_insert(now + JOIN_UNAIDED_FOR);
    }

    fn fall_behind(&mut self) {
        (self.last_fetch, self.awaited_from) = (None, None);
    }

    fn has_reached(&self, end: Offset) -> bool {
        self.fetched.is_some_and(|fetched| fetched.offset >= end)
    }

    fn is_caught_up(&self, now: Instant, end: Offset, lag_max: Duration) -> bool {
        let is_recent = |at| now.saturating_since(at) <= lag_max;
        self.has_reached(end) || self.caught_up_at.is_some_and(is_recent)
    }

    /// Whether the follower may join the ISR: its broker is active, and its fetch came from the registration in the
    /// metadata (KIP-903).
    fn is_eligible(&self) -> bool {
        let Some(fetched) = self.fetched else { return false };
        self.broker.is_active
            && (fetched.broker_epoch == BrokerEpoch::NONE
                || planted::is(Bug::BrokerEpochNotChecked)
                || self.broker.broker_epoch == Some(fetched.broker_epoch))
    }
}

impl Leader {
    /// This broker becomes the leader, or opens its log again. `high_watermark` is its last known value. `requested` is the last
    /// change that this broker has asked for, unless the controller has found it ineligible.
    pub fn new(
        now: Instant,
        own: BrokerId,
        lag_max: Duration,
        state: PartitionState,
        epoch_start: Offset,
        log: LogEnds,
        high_watermark: Offset,
        requested: Option<&AlterIsr>,
    ) -> Leader {
        let pending = requested
            .filter(|change| change.partition_epoch >= state.partition_epoch)
            .filter(|_| !planted::is(Bug::RequestedIsrForgotten))
            .map(|change| change.isr.iter().map(|(id, _)| *id).collect());
        let high_watermark = if planted::is(Bug::HighWatermarkFromLogEnd) {
            log.durable
        } else {
            high_watermark
        };
        let mut leader = Leader {
            own,
            lag_max,
            state: state.clone(),
            epoch_start,
            log,
            high_watermark: high_watermark.clamp(log.start, log.durable.max(log.start)),
            followers: Vec::new(),
            pending,
            no_request_before: None,
            actions: VecDeque::new(),
        };
        leader.set_state(now, state);
        // Members of the ISR get a full lag period to catch up.
        for follower in &mut leader.followers {
            if leader.state.isr.contains(&follower.broker.id) {
                follower.caught_up_at = Some(now);
            }
        }
        leader.review(now);
        leader
    }

    pub fn state(&self) -> &PartitionState {
        &self.state
    }

    pub fn epoch_start(&self) -> Offset {
        self.epoch_start
    }

    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The partition has no followers, so every record on the leader's disk is committed.
    pub fn is_alone(&self) -> bool {
        self.followers.is_empty()
    }

    /// Whether the high watermark waits for this follower. A throttle that delayed it would delay the producers.
    pub fn waits_for(&self, now: Instant, id: BrokerId) -> bool {
        self.counts(id) || self.follower(id).is_some_and(|one| self.is_joining(now, one))
    }

    pub fn has_pending_change(&self) -> bool {
        self.pending.is_some()
    }

    pub fn followers(&self) -> impl Iterator<Item = FollowerView> {
        self.followers.iter().map(|follower| FollowerView {
            id: follower.broker.id,
            offset: follower.fetched.map(|fetched| fetched.offset),
            log_start: follower.fetched.map(|fetched| fetched.log_start),
            is_in_sync: self.state.isr.contains(&follower.broker.id),
        })
    }

    pub fn lags(&self, now: Instant) -> impl Iterator<Item = FollowerLag> {
        self.followers.iter().map(move |follower| {
            let from = follower
                .fetched
                .map_or(self.epoch_start, |fetched| fetched.offset);
            let records = u64::try_from(self.log.end.0 - from.0).unwrap_or(0);
            let caught_up_at = follower.caught_up_at.unwrap_or(follower.added_at);
            FollowerLag {
                id: follower.broker.id,
                records,
                behind_for: match records {
                    0 => Duration::ZERO,
                    _ => now.saturating_since(caught_up_at),
                },
            }
        })
    }

    /// Whether a fetch is valid: it comes from a replica of the partition, and not from an older registration of its
    /// broker.
    pub fn knows(&self, replica: BrokerId, broker_epoch: BrokerEpoch) -> bool {
        self.follower(replica).is_some_and(|follower| {
            let known = follower.broker.broker_epoch;
            broker_epoch == BrokerEpoch::NONE
                || planted::is(Bug::BrokerEpochNotChecked)
                || known.is_none_or(|known| known <= broker_epoch)
        })
    }

    /// The lowest log start of all active replicas. DeleteRecords waits for it (KIP-107).
    pub fn low_watermark(&self) -> Offset {
        let live = self.followers.iter().filter(|follower| follower.broker.is_active);
        live.map(|follower| follower.fetched.map_or(Offset::ZERO, |fetched| fetched.log_start))
            .fold(self.log.start, Offset::min)
    }

    /// The metadata has changed the partition or its brokers.
    pub fn handle_state(&mut self, now: Instant, log: LogEnds, state: PartitionState) {
        debug_assert_eq!(
            state.leader_epoch, self.state.leader_epoch,
            "a new leader epoch has a new `Leader`"
        );
        self.log = log;
        if state.partition_epoch < self.state.partition_epoch {
            return;
        }
        if state.partition_epoch > self.state.partition_epoch {
            // The pending change was made, or another change replaced it.
            self.pending = None;
            self.no_request_before = None;
        }
        self.set_state(now, state);
        self.review(now);
    }

    fn set_state(&mut self, now: Instant, state: PartitionState) {
        let is_replica = |id| state.replicas.iter().any(|replica| replica.id == id);
        self.followers.retain(|follower| is_replica(follower.broker.id));
        let own = self.own;
        for replica in state.replicas.iter().filter(|replica| replica.id != own) {
            let Some(follower) = self.follower_mut(replica.id) else {
                self.followers.push(Follower::new(now, *replica));
                continue;
            };
            // A stopping broker goes on fetching after it has left the ISR.
            if std::mem::replace(&mut follower.broker, *replica).broker_epoch != replica.broker_epoch {
                follower.fall_behind();
            }
        }
        for follower in &mut self.followers {
            let id = &follower.broker.id;
            match (self.state.isr.contains(id), state.isr.contains(id)) {
                (false, true) => follower.caught_up_at = Some(now),
                (true, false) => follower.fall_behind(),
                (false, false) | (true, true) => {}
            }
        }
        self.state = state;
    }

    /// Records were appended.
    pub fn handle_append(&mut self, now: Instant, log: LogEnds) {
        for follower in &mut self.followers {
            if follower.has_reached(self.log.end) {
                follower.caught_up_at = Some(now);
            }
        }
        self.log = log;
    }

    /// The empty log of a mirror begins again at another offset, which may be lower. No record was committed, so the high watermark
    /// moves with the log.
    pub fn handle_start_over(&mut self, now: Instant, log: LogEnds) {
        debug_assert_eq!(log.start, log.end);
        (self.log, self.epoch_start, self.high_watermark) = (log, log.end, log.end);
        for follower in &mut self.followers {
            follower.fetched.take_if(|fetched| fetched.offset > log.end);
            follower.last_fetch = None;
            if self.state.isr.contains(&follower.broker.id) {
                follower.caught_up_at = Some(now);
            }
        }
    }

    /// The durable end of the leader's log has advanced.
    pub fn handle_durable(&mut self, now: Instant, log: LogEnds) {
        self.log = log;
        self.advance(now);
    }

    /// Like `handle_durable`, for a partition without followers. Returns the high watermark. Cheap, because the shard
    /// calls it after every append.
    pub fn handle_durable_alone(&mut self, log: LogEnds) -> Offset {
        debug_assert!(self.is_alone());
        self.log = log;
        self.high_watermark = self.high_watermark.max(log.durable);
        self.high_watermark
    }

    /// `min.insync.replicas` of the topic has changed.
    pub fn handle_min_insync(&mut self, now: Instant, log: LogEnds, min_insync: usize) {
        self.log = log;
        self.state.min_insync = min_insync;
        self.review(now);
    }

    /// A follower has fetched. The caller has checked [`Leader::knows`] and the leader epoch of the request.
    pub fn handle_fetch(&mut self, now: Instant, log: LogEnds, mut fetch: FollowerFetch) {
        self.log = log;
        let end = log.end;
        if planted::is(Bug::SentCountsAsDurable) {
            fetch.offset = fetch.sent_to;
        }
        let Some(follower) = self.follower_mut(fetch.replica) else {
            return;
        };
        if fetch.offset >= end {
            follower.catch_up(now, now);
        } else if let Some((at, end_then)) = follower.last_fetch
            && fetch.offset >= end_then
        {
            // It now has all records that existed at its previous fetch, so it keeps up, however fast the log grows.
            follower.catch_up(now, at);
        }
        // A busy stream always has further records in flight, so no report would reach the end at the one before it.
        let is_on_its_way =
            |(_, end_then): (Instant, Offset)| fetch.offset < end_then && end_then <= fetch.sent_to;
        if !follower.last_fetch.is_some_and(is_on_its_way) {
            follower.last_fetch = Some((now, end));
        }
        follower.fetched = Some(fetch);
        self.review(now);
    }

    /// Asks the controller to remove followers that have lagged for too long.
    pub fn handle_timer(&mut self, now: Instant, log: LogEnds) {
        self.log = log;
        self.review(now);
        if !self.may_request(now) {
            return;
        }
        let end = self.log.end;
        let is_behind = |follower: &Follower| !follower.is_caught_up(now, end, self.lag_max);
        let lags = |id: &BrokerId| self.follower(*id).is_some_and(is_behind);
        let (out, isr): (Vec<BrokerId>, Vec<BrokerId>) = self.state.isr.iter().copied().partition(lags);
        if !out.is_empty() {
            self.request_isr(isr);
        }
    }

    /// When [`Leader::handle_timer`] may have something to do.
    pub fn next_deadline(&self) -> Option<Instant> {
        let lagging = self.followers.iter().filter(|follower| {
            self.state.isr.contains(&follower.broker.id) && follower.offset() < self.log.end
        });
        lagging
            .map(|follower| follower.caught_up_at.unwrap_or_default() + self.lag_max)
            .min()
    }

    /// The controller has found a member ineligible, and will never make the change that was requested in `partition_epoch`. Any other
    /// rejection is no event: the change may have been made, so the requested members count until new metadata arrives.
    pub fn handle_ineligible(&mut self, now: Instant, partition_epoch: PartitionEpoch) {
        if partition_epoch == self.state.partition_epoch && self.pending.take().is_some() {
            self.no_request_before = Some(now + ASK_AGAIN_AFTER);
        }
    }

    pub fn poll_action(&mut self) -> Option<LeaderAction> {
        self.actions.pop_front()
    }

    fn follower(&self, id: BrokerId) -> Option<&Follower> {
        self.followers.iter().find(|one| one.broker.id == id)
    }

    fn follower_mut(&mut self, id: BrokerId) -> Option<&mut Follower> {
        self.followers.iter_mut().find(|one| one.broker.id == id)
    }

    /// Whether a change of the ISR may be requested now.
    fn may_request(&self, now: Instant) -> bool {
        self.pending.is_none() && self.no_request_before.is_none_or(|at| now >= at)
    }

    /// Whether the high watermark waits for a replica, because it is in the ISR or in the requested one.
    fn counts(&self, id: BrokerId) -> bool {
        if planted::is(Bug::PendingMembersNotCounted) {
            return self.state.isr.contains(&id);
        }
        if planted::is(Bug::ShrinkWithoutAnswer)
            && let Some(isr) = &self.pending
        {
            return isr.contains(&id);
        }
        self.state.isr.contains(&id) || self.pending.as_ref().is_some_and(|isr| isr.contains(&id))
    }

    /// Advances the high watermark and adds followers to the ISR, if the last event allows it.
    fn review(&mut self, now: Instant) {
        self.advance(now);
        self.expand(now);
    }

    /// Below `min.insync.replicas` the high watermark does not advance (KIP-966). Otherwise a committed record might be
    /// on none of the replicas that remain.
    fn advance(&mut self, now: Instant) {
        if self.state.is_under_min_isr() {
            return;
        }
        let mut offset = self.log.durable;
        let last = self.followers.last().map(|follower| follower.broker.id);
        for follower in &self.followers {
            if planted::is(Bug::OneMemberNotCounted) && Some(follower.broker.id) == last {
                continue;
            }
            if follower.offset() < offset
                && (self.counts(follower.broker.id) || self.is_joining(now, follower))
            {
                offset = follower.offset();
            }
        }
        if offset <= self.high_watermark {
            return;
        }
        assert!(
            offset <= self.log.durable && self.log.durable <= self.log.end,
            "high watermark {offset} <= durable {} <= end {}",
            self.log.durable,
            self.log.end
        );
        self.high_watermark = offset;
        match self.actions.back_mut() {
            Some(LeaderAction::HighWatermark(last)) => *last = offset,
            _ => self.actions.push_back(LeaderAction::HighWatermark(offset)),
        }
    }

    /// Whether a follower keeps up and may join the ISR. The high watermark waits for it as for a member. Otherwise a
    /// leader alone in the ISR would always be one disk write ahead, and no follower could ever join.
    fn is_joining(&self, now: Instant, follower: &Follower) -> bool {
        !planted::is(Bug::PendingMembersNotCounted)
            && self.is_welcome(follower)
            && follower.awaited_from.is_some_and(|from| now >= from)
            && follower.is_caught_up(now, self.log.end, self.lag_max)
    }

    /// A follower that has left the ISR and lacks records must fetch again. Its old position may still equal the high watermark, because
    /// that has waited for it.
    fn is_welcome(&self, follower: &Follower) -> bool {
        follower.is_eligible()
            && (follower.last_fetch.is_some() || follower.offset() >= self.log.end)
            && (!follower.broker.is_impaired || self.state.is_under_min_isr())
    }

    fn expand(&mut self, now: Instant) {
        if !self.may_request(now) {
            return;
        }
        let from = self.high_watermark.max(self.epoch_start);
        let may_join = |follower: &&Follower| {
            !self.state.isr.contains(&follower.broker.id)
                && self.is_welcome(follower)
                && follower.offset() >= from
        };
        let joining = self.followers.iter().filter(may_join);
        let joining: Vec<BrokerId> = joining.map(|follower| follower.broker.id).collect();
        if !joining.is_empty() {
            self.request_isr([&self.state.isr[..], &joining].concat());
        }
    }

    fn request_isr(&mut self, isr: Vec<BrokerId>) {
        debug_assert!(
            isr.contains(&self.own),
            "a leader does not remove itself from the ISR"
        );
        let epoch_of = |id: &BrokerId| {
            if *id == self.own {
                let own = self.state.replicas.iter().find(|replica| replica.id == *id);
                return own.and_then(|own| own.broker_epoch).unwrap_or(BrokerEpoch::NONE);
            }
            let fetched = self.follower(*id).and_then(|follower| follower.fetched);
            fetched.map_or(BrokerEpoch::NONE, |fetched| fetched.broker_epoch)
        };
        let alter = AlterIsr {
            leader_epoch: self.state.leader_epoch,
            partition_epoch: self.state.partition_epoch,
            isr: isr.iter().map(|id| (*id, epoch_of(id))).collect(),
        };
        self.pending = Some(isr);
        self.actions.push_back(LeaderAction::AlterIsr(alter));
    }
}

#[cfg(test)]
mod tests;
