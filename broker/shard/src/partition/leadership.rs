//! A partition's role: leader or follower, the ISR, and replication.

use std::rc::Rc;

use engine::replica::{FollowerFetch, Leader, LeaderAction, LogEnds};
use types::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionEpoch, ProducerId};

use super::acknowledgements::Unacknowledged;
use super::follower::Follower;
use super::partition::Partition;
use super::role::{Role, RoleChange, RoleFacts};

/// The ISR is smaller than the topic requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooFewInSync {
    pub in_sync: usize,
    pub minimum: usize,
}

impl Partition {
    pub fn leader_epoch(&self) -> i32 {
        self.leader_epoch.get()
    }

    pub fn leads(&self) -> bool {
        matches!(&*self.role.borrow(), Role::Leader(_))
    }

    /// Passes the leader's state to `look`. `None` if another broker leads.
    pub fn leading<T>(&self, look: impl FnOnce(&Leader) -> T) -> Option<T> {
        match &*self.role.borrow() {
            Role::Leader(leader) => Some(look(leader)),
            Role::Follower => None,
        }
    }

    pub(super) fn ends(&self) -> LogEnds {
        LogEnds {
            start: self.log.start_offset(),
            durable: self.log.committed_offset(),
            end: self.log.end_offset(),
        }
    }

    /// Takes the role that the image gives to this replica. Ignores images older than the current leader
    /// epoch.
    pub fn take_role(&self, mut facts: RoleFacts) -> RoleChange {
        let epoch = facts.state.leader_epoch;
        if epoch.0 < self.leader_epoch.get() {
            return RoleChange::None;
        }
        let is_same_epoch = epoch.0 == self.leader_epoch.replace(epoch.0);
        self.min_insync_max.set(facts.min_insync_max);
        self.mirror.mark.replace(facts.mirror.take());
        let (led, leads) = (self.leads(), facts.leads && !self.is_withdrawn());
        tracing::debug!(topic = %self.topic, partition = self.id.partition.0, leads, epoch = epoch.0, isr = ?facts.state.isr,
            high_watermark = %self.log.high_watermark(), end = %self.log.end_offset(), "new role");
        if leads && led && is_same_epoch {
            // A log that was about to close has missed the controller's rejections.
            self.notice_withdrawn_isr(facts.state.partition_epoch);
            let (now, ends) = (reactor::now(), self.ends());
            self.as_leader(|leader| leader.handle_state(now, ends, facts.state));
            return RoleChange::None;
        }
        if leads {
            self.lead(facts);
            // Waiting producers keep waiting in the new epoch: their records are in the leader's log.
            return RoleChange::BecameLeader;
        }
        self.retire();
        if led {
            RoleChange::BecameFollower
        } else {
            RoleChange::None
        }
    }

    /// Ends the current role. All waiting requests fail.
    pub fn retire(&self) {
        *self.role.borrow_mut() = Role::Follower;
        self.takes_writes.set(false);
        self.mirror.leadership_ended();
        self.followers.borrow_mut().clear();
        self.acknowledgements.leadership_ended(self.log.high_watermark());
        self.low_watermark_moved.notify_waiters();
        self.watchers.borrow_mut().fire_all();
    }

    pub(super) fn lead(&self, facts: RoleFacts) {
        let epoch = facts.state.leader_epoch;
        match self.is_mirror() {
            true => self.log.withdraw_empty_epoch(),
            false => self.log.begin_epoch(epoch),
        }
        if let Some(restored) = &self.config.borrow().remote.restored {
            let (id, first_epoch) = (
                ProducerId(restored.producer_id),
                LeaderEpoch(restored.leader_epoch),
            );
            self.log.forget_restored_producers(id, first_epoch);
        }
        let started_here = self.log.latest_epoch() == Some(epoch);
        let epoch_start = self.log.latest_epoch_start().filter(|_| started_here);
        let leader = Leader::new(
            reactor::now(),
            facts.own,
            facts.lag_max,
            facts.state,
            epoch_start.unwrap_or(self.log.end_offset()),
            self.ends(),
            self.log.high_watermark(),
            self.isr_changes.requested(&self.id).as_ref(),
        );
        *self.role.borrow_mut() = Role::Leader(Box::new(leader));
        self.begin_writes();
        self.acknowledgements.reached(self.log.high_watermark());
        self.watchers.borrow_mut().fire_all();
        self.advance();
        self.as_leader(|_| ());
        self.notify_followers();
    }

    /// Passes an event to the leader's rules, then executes their actions.
    pub(super) fn as_leader(&self, tell: impl FnOnce(&mut Leader)) {
        match &mut *self.role.borrow_mut() {
            Role::Leader(leader) => tell(leader),
            Role::Follower => return,
        }
        loop {
            let action = match &mut *self.role.borrow_mut() {
                Role::Leader(leader) => leader.poll_action(),
                Role::Follower => None,
            };
            match action {
                None => break,
                Some(LeaderAction::HighWatermark(offset)) => self.move_high_watermark(offset),
                Some(LeaderAction::AlterIsr(change)) => self.isr_changes.want(self.id, change),
            }
        }
        self.low_watermark_moved.notify_waiters();
    }

    /// Checks whether followers have fallen behind, because no fetch reports that.
    pub fn check_follower_lag(&self) {
        if self.leading(Leader::is_alone) == Some(false) {
            let (now, ends) = (reactor::now(), self.ends());
            self.as_leader(|leader| leader.handle_timer(now, ends));
        }
    }

    /// Tells the leader if the shard has withdrawn the ISR change that was requested in `partition_epoch`.
    pub fn notice_withdrawn_isr(&self, partition_epoch: PartitionEpoch) {
        if self.isr_changes.requested(&self.id).is_none() {
            self.as_leader(|leader| leader.handle_ineligible(reactor::now(), partition_epoch));
        }
    }

    /// Whether a fetch of this follower counts: see [`Leader::knows`].
    pub fn accepts_fetch_of(&self, replica: BrokerId, broker_epoch: BrokerEpoch) -> bool {
        self.leading(|leader| leader.knows(replica, broker_epoch)) == Some(true)
    }

    /// A follower has everything below its fetch offset on disk.
    pub fn follower_fetched(&self, fetch: FollowerFetch) {
        let (now, ends) = (reactor::now(), self.ends());
        self.as_leader(|leader| leader.handle_fetch(now, ends, fetch));
    }

    /// Notifies this follower of appends from now on.
    pub fn add_follower<F: Follower + 'static>(&self, follower: &Rc<F>) {
        let mut followers = self.followers.borrow_mut();
        followers.retain(|known| !known.is_closed());
        if !followers
            .iter()
            .any(|known| std::ptr::addr_eq(Rc::as_ptr(known), Rc::as_ptr(follower)))
        {
            followers.push(follower.clone());
        }
    }

    /// Tells all followers that there is data for them.
    pub fn notify_followers(&self) {
        for follower in &*self.followers.borrow() {
            follower.records_available(&self.id);
        }
    }

    /// Waits until every in-sync replica has everything below `up_to`.
    pub async fn replicated(&self, up_to: Offset) -> Result<(), Unacknowledged> {
        if !self.leads() {
            return Err(Unacknowledged);
        }
        self.acknowledgements.wait(up_to).await
    }

    /// A producer with `acks=1` or `acks=0` has appended the records below `end`.
    #[inline]
    pub fn note_leader_acks(&self, end: Offset) {
        self.leader_acks_end.set(self.leader_acks_end.get().max(end));
    }

    /// The end of the records that this leader or an earlier one may have acknowledged, if an in-sync replica may lack some of them.
    pub(crate) fn unreplicated_end(&self) -> Option<Offset> {
        let end = self.leading(Leader::epoch_start)?.max(self.leader_acks_end.get());
        (end > self.log.high_watermark()).then_some(end)
    }

    /// The log was truncated to `end`. Returns the number of offsets up to the last record of `acks=1` that it has lost.
    pub(crate) fn truncate_leader_acks(&self, end: Offset) -> u64 {
        let before = self.leader_acks_end.replace(self.leader_acks_end.get().min(end));
        u64::try_from(before.0 - end.0).unwrap_or(0)
    }

    /// Waits until every live replica has deleted everything below `offset` (KIP-107). Fails if this broker
    /// stops leading.
    pub async fn deleted_everywhere(&self, offset: Offset) -> Result<(), Unacknowledged> {
        loop {
            let moved = self.low_watermark_moved.notified();
            let low_watermark = self.leading(Leader::low_watermark).ok_or(Unacknowledged)?;
            if low_watermark >= offset {
                return Ok(());
            }
            moved.await;
        }
    }

    /// The lowest log start offset of the live replicas.
    pub fn low_watermark(&self) -> Offset {
        let start = self.log.start_offset();
        self.leading(|leader| {
            if leader.is_alone() {
                start
            } else {
                leader.low_watermark()
            }
        })
        .unwrap_or(start)
    }

    /// The log start offset was advanced by DeleteRecords: notifies followers and waiting fetches.
    pub fn log_start_moved(&self) {
        if self.leading(Leader::is_alone) == Some(false) {
            let (now, ends) = (reactor::now(), self.ends());
            self.as_leader(|leader| leader.handle_durable(now, ends));
            self.notify_followers();
        }
        self.wake_waiters();
    }

    /// acks=all needs `min.insync.replicas` copies, or all replicas if the partition has fewer. Those that a move adds are not required.
    pub fn check_in_sync(&self) -> Result<(), TooFewInSync> {
        let too_few = self.leading(|leader| {
            let state = leader.state();
            state.is_under_min_isr().then(|| TooFewInSync {
                in_sync: state.isr.len(),
                minimum: state.min_insync(),
            })
        });
        too_few.flatten().map_or(Ok(()), Err)
    }
}
