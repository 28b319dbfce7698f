//! Following a leader: fetches its log, truncates diverging records, installs its snapshots.

use reactor::Instant;
use types::Offset;

use super::core::Core;
use super::entry::Entry;
use super::event::Action;
use super::message::{
    FetchOutcome, FetchRequest, FetchResponse, FetchSnapshotRequest, Refusal, Request, SnapshotPart,
};
use super::planted::{self, Bug};
use super::role::{Fetching, Following, Role};
use super::voters::VoterSet;
use crate::store::SnapshotId;
use config::Endpoint;
use types::{BrokerId, ControllerEpoch};

impl Core {
    /// Follows the leader of this epoch or of a higher one.
    pub(super) fn follow(
        &mut self,
        now: Instant,
        epoch: ControllerEpoch,
        leader: BrokerId,
        endpoint: Option<Endpoint>,
    ) {
        debug_assert!(epoch >= self.epoch && leader != self.node.id);
        self.leave_role();
        if epoch > self.epoch {
            self.voted = None;
        }
        self.dirty |= epoch != self.epoch || self.leader != Some(leader);
        self.epoch = epoch;
        self.leader = Some(leader);
        self.leader_endpoint = endpoint;
        let fetching = match self.log.pending_write() {
            Some(write) => Fetching::Writing(write),
            None => Fetching::Due(now),
        };
        self.role = Role::Follower(Following {
            deadline: now + self.timers.fetch + self.chance.duration_below(self.timers.fetch / 4),
            heard: None,
            leader_high_watermark: None,
            suspected: false,
            fetching,
        });
    }

    /// Whether the current leader has answered since `then`.
    pub fn has_heard_leader_since(&self, then: Instant) -> bool {
        match &self.role {
            Role::Follower(following) => following.heard.is_some_and(|heard| heard >= then),
            _ => false,
        }
    }

    /// Whether the current leader has accepted this log.
    pub fn is_log_accepted(&self) -> bool {
        matches!(&self.role, Role::Follower(following) if following.leader_high_watermark.is_some())
    }

    /// Whether the current leader has accepted this log, and has reported no committed record from `end` on.
    pub fn is_leader_committed_below(&self, end: Offset) -> bool {
        match &self.role {
            Role::Follower(following) => following.leader_high_watermark.is_some_and(|known| known <= end),
            _ => false,
        }
    }

    pub(super) fn tick_follower(&mut self, now: Instant) {
        let may_lead = self.may_lead();
        let timeout = self.timers.fetch_wait + self.timers.request;
        let Role::Follower(following) = &mut self.role else {
            return;
        };
        match following.fetching {
            Fetching::Writing(_) => return,
            _ if now >= following.deadline => {
                if may_lead {
                    self.become_prospective(now);
                } else {
                    self.detach(now);
                }
                return;
            }
            Fetching::Asked(since) if now >= since + timeout => following.fetching = Fetching::Due(now),
            Fetching::SnapshotAsked(id, position, since) if now >= since + timeout => {
                following.fetching = Fetching::SnapshotDue(id, position, now);
            }
            _ => {}
        }
        match following.fetching {
            Fetching::Due(at) if now >= at => {
                following.fetching = Fetching::Asked(now);
                let request = self.fetch_request();
                self.ask_leader(Request::Fetch(request));
            }
            Fetching::SnapshotDue(id, position, at) if now >= at => {
                following.fetching = Fetching::SnapshotAsked(id, position, now);
                let request = FetchSnapshotRequest {
                    epoch: self.epoch,
                    replica: self.node,
                    id,
                    position,
                };
                self.ask_leader(Request::FetchSnapshot(request));
            }
            _ => {}
        }
    }

    fn ask_leader(&mut self, request: Request) {
        if let Some(to) = self.leader {
            self.actions.push(Action::Ask { to, request });
        }
    }

    fn fetch_request(&mut self) -> FetchRequest {
        self.fetch_number += 1;
        FetchRequest {
            number: self.fetch_number,
            epoch: self.epoch,
            replica: self.node,
            offset: self.log.end(),
            last_epoch: self.log.last_epoch(),
            last_crc: None,
            high_watermark: self.high_watermark,
            is_newcomer: self.is_newcomer,
        }
    }

    /// Finds the leader: sends a Fetch to some voter, whose rejection names the leader. A replica without a
    /// log asks all possible voters.
    pub(super) fn discover(&mut self, now: Instant) {
        let is_new = self.log.end() == Offset::ZERO && (self.is_newcomer || self.may_found());
        let others: Vec<BrokerId> = match is_new {
            true => self.other_founders(),
            false => self.other_voters().map(|key| key.id).collect(),
        };
        let again = now + self.timers.fetch_wait;
        if let Role::Unattached { discover, .. } = &mut self.role {
            *discover = again;
        }
        // A Fetch acknowledges records, so send none while a write is in progress.
        if self.log.pending_write().is_some() {
            return;
        }
        if is_new {
            for to in others {
                let request = Request::Fetch(self.fetch_request());
                self.actions.push(Action::Ask { to, request });
            }
            self.found_if_agreed(now);
            return;
        }
        self.ask_any(&others);
        self.ask_outsider();
    }

    /// The voters of this replica's log may all have been replaced.
    pub(super) fn ask_outsider(&mut self) {
        let outsiders = self.named_outsiders();
        if !outsiders.is_empty() && self.log.pending_write().is_none() {
            self.ask_any(&outsiders);
        }
    }

    fn ask_any(&mut self, nodes: &[BrokerId]) {
        let lot = self.chance.below(nodes.len() as u64) as usize;
        if let Some(to) = nodes.get(lot) {
            let request = Request::Fetch(self.fetch_request());
            self.actions.push(Action::Ask { to: *to, request });
        }
    }

    pub(super) fn fetch_unanswered(&mut self, now: Instant, to: BrokerId) {
        if self.leader != Some(to) {
            return;
        }
        let again = now + self.timers.retry;
        if let Role::Follower(following) = &mut self.role {
            following.fetching = match following.fetching {
                Fetching::Asked(_) => Fetching::Due(again),
                Fetching::SnapshotAsked(id, position, _) => Fetching::SnapshotDue(id, position, again),
                other => other,
            };
        }
    }

    pub(super) fn fetch_answered(
        &mut self,
        now: Instant,
        from: BrokerId,
        request: &FetchRequest,
        response: FetchResponse,
    ) {
        // The log has changed since the request, so the response is stale. It must not even report another log: its sender may be a
        // founder that has since lost the only copy of that log. A rival that still exists answers the next fetch, too.
        if (request.offset, request.last_epoch) != (self.log.end(), self.log.last_epoch()) {
            return;
        }
        let is_current = request.epoch == self.epoch
            && request.number == self.fetch_number
            && response.view.epoch == self.epoch
            && self.leader == Some(from);
        // If its epoch is an earlier one, no replica would follow it or report why.
        let is_leader = self.leader == Some(from) || response.view.leader == Some(from);
        if is_leader && self.is_other_log(&response.view) {
            // Without a commit, the sender may be a deposed first leader, whose id a later one has replaced.
            if response.high_watermark > Offset::ZERO {
                self.refuse_leader(
                    from,
                    "has another log: its cluster was founded again on empty disks",
                );
            }
            return;
        }
        let Role::Follower(following) = &mut self.role else {
            return;
        };
        if !is_current || !matches!(following.fetching, Fetching::Asked(_)) {
            return;
        }
        if let FetchOutcome::Refused(refusal) = &response.outcome {
            self.fetch_refused(now, from, *refusal);
            return;
        }
        following.heard = Some(now);
        following.suspected = false;
        following.deadline = now + self.timers.fetch + self.chance.duration_below(self.timers.fetch / 4);
        following.fetching = Fetching::Due(now);
        match response.outcome {
            FetchOutcome::Records(entries) => {
                following.leader_high_watermark = Some(response.high_watermark);
                self.take_records(entries, response.high_watermark);
            }
            FetchOutcome::Diverging { epoch, end_offset } => self.take_divergence(from, epoch, end_offset),
            FetchOutcome::Snapshot(id) => self.take_snapshot(now, from, id),
            FetchOutcome::Refused(_) => {}
        }
    }

    fn fetch_refused(&mut self, now: Instant, leader: BrokerId, refusal: Refusal) {
        let again = now + self.timers.retry;
        match (&mut self.role, refusal) {
            // it has resigned, and its answer proves it
            (Role::Follower(_), Refusal::NotLeader) => self.detach(now),
            (Role::Follower(_), Refusal::OtherRecords) => {
                let why =
                    "has other records at the same offset and epoch: its log has grown from an older copy";
                self.refuse_leader(leader, why);
            }
            (Role::Follower(following), _) => following.fetching = Fetching::Due(again),
            _ => {}
        }
    }

    fn take_records(&mut self, entries: Vec<Entry>, high_watermark: Offset) {
        let mut expected = (self.log.end(), self.log.last_epoch());
        for entry in &entries {
            let fits = entry.base_offset == expected.0
                && entry.last_offset >= entry.base_offset
                && entry.epoch >= expected.1
                && entry.epoch <= self.epoch;
            if !fits {
                tracing::warn!(
                    offset = entry.base_offset.0,
                    epoch = entry.epoch.0,
                    expected_offset = expected.0.0,
                    expected_epoch = expected.1.0,
                    "the leader sent records that do not continue the log"
                );
                return;
            }
            expected = (entry.last_offset.next(), entry.epoch);
        }
        if !entries.is_empty() {
            let write = self.log.append(&entries);
            self.actions.push(Action::Append { write, entries });
            if let Role::Follower(following) = &mut self.role
                && !planted::is(Bug::FollowerAcksUnsynced)
            {
                following.fetching = Fetching::Writing(write);
            }
        }
        let end = self.log.end();
        self.raise_high_watermark(if planted::is(Bug::HighWatermarkPastEnd) {
            high_watermark
        } else {
            high_watermark.min(end)
        });
    }

    fn take_snapshot(&mut self, now: Instant, leader: BrokerId, id: SnapshotId) {
        // A snapshot whose last epoch is before that of a committed record lacks that record, wherever it ends.
        let covered = self
            .seen
            .map(|seen| seen.position)
            .filter(|seen| seen.end_offset <= id.end_offset);
        let shared_end = match covered.is_some_and(|seen| id.epoch < seen.epoch) {
            true => self.log.end_of_epoch(id.epoch).1,
            false => id.end_offset,
        };
        if self.may_give_up(leader, shared_end)
            && let Role::Follower(following) = &mut self.role
        {
            following.fetching = Fetching::SnapshotDue(id, 0, now);
        }
    }

    /// The log diverges from the leader's before the fetched offset. Truncates to where they may agree, and
    /// fetches again.
    fn take_divergence(&mut self, leader: BrokerId, epoch: ControllerEpoch, end_offset: Offset) {
        let (_, own_end) = self.log.end_of_epoch(epoch);
        let end_offset = end_offset.min(own_end);
        if !self.may_give_up(leader, end_offset) {
            return;
        }
        if end_offset < self.log.end() {
            self.keep_log_if_rebuilt();
            self.log.truncate(end_offset);
            self.actions.push(Action::Truncate { end_offset });
        }
    }

    pub(super) fn snapshot_answered(
        &mut self,
        now: Instant,
        from: BrokerId,
        request: &FetchSnapshotRequest,
        part: Result<SnapshotPart, Refusal>,
    ) {
        let is_current = request.epoch == self.epoch && self.leader == Some(from);
        let Role::Follower(following) = &mut self.role else {
            return;
        };
        let Fetching::SnapshotAsked(id, position, _) = following.fetching else {
            return;
        };
        if !is_current || (request.id, request.position) != (id, position) {
            return;
        }
        match part {
            Ok(part) if part.id == id && part.position == position => {
                following.heard = Some(now);
                following.suspected = false;
                following.deadline = now + self.timers.fetch;
                let next = position.saturating_add(part.bytes.len() as u64);
                let is_complete = next >= part.size_bytes;
                following.fetching = match part.bytes.is_empty() {
                    _ if is_complete => Fetching::Due(now),
                    true => Fetching::SnapshotDue(id, next, now + self.timers.retry),
                    false => Fetching::SnapshotDue(id, next, now),
                };
                self.actions.push(Action::StoreSnapshot {
                    id,
                    position,
                    bytes: part.bytes,
                });
                if is_complete {
                    self.is_installing = true;
                    self.keep_log_if_rebuilt();
                    self.actions.push(Action::InstallSnapshot { id });
                }
            }
            // a newer snapshot may have replaced it: start again with a Fetch
            Ok(_) => following.fetching = Fetching::Due(now + self.timers.retry),
            Err(Refusal::NotLeader) => self.detach(now),
            Err(_) => following.fetching = Fetching::Due(now + self.timers.retry),
        }
    }

    pub(super) fn snapshot_installed(&mut self, now: Instant, id: SnapshotId, voters: Option<VoterSet>) {
        self.is_installing = false;
        if id.end_offset < self.high_watermark {
            self.fault(format!(
                "a snapshot of {} was installed, and {} records were committed",
                id.end_offset, self.high_watermark
            ));
            return;
        }
        self.log.replace(id, voters);
        self.raise_high_watermark(id.end_offset);
        if let Role::Follower(following) = &mut self.role {
            following.fetching = Fetching::Due(now);
            following.deadline = now + self.timers.fetch;
        }
    }

    pub(super) fn snapshot_unusable(&mut self, now: Instant) {
        self.is_installing = false;
        let again = now + self.timers.request;
        if let Role::Follower(following) = &mut self.role {
            following.fetching = Fetching::Due(again);
            following.deadline = again + self.timers.fetch;
        }
    }

    pub(super) fn written(&mut self, now: Instant, write: u64) {
        self.log.written(write);
        let pending = self.log.pending_write();
        if let Role::Follower(following) = &mut self.role {
            if let (Fetching::Writing(_), None) = (following.fetching, pending) {
                following.fetching = Fetching::Due(now);
                following.deadline =
                    now + self.timers.fetch + self.chance.duration_below(self.timers.fetch / 4);
            }
        } else {
            self.advance_high_watermark(now);
        }
    }

    pub(super) fn raise_high_watermark(&mut self, high_watermark: Offset) {
        self.high_watermark = self.high_watermark.max(high_watermark);
    }
}
