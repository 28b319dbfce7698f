//! Leading: serves the log, commits records that a majority has on disk, and resigns without a majority.

use std::collections::BTreeMap;

use bytes::Bytes;
use reactor::Instant;
use thiserror::Error;
use types::Offset;

use super::core::Core;
use super::entry::{Body, ControlRecord, Entry};
use super::event::{Action, RequestId};
use super::membership::{PendingChange, dynamic_voters};
use super::message::{
    BeginQuorumEpoch, EndQuorumEpoch, FetchOutcome, FetchRequest, FetchResponse, FetchSnapshotRequest,
    FetchSnapshotResponse, LeaderView, Refusal, Request, Response,
};
use super::planted::{self, Bug};
use super::replica::ReplicaKey;
use super::role::Role;
use types::{BrokerId, ControllerEpoch};

/// Voters and observers whose progress is kept. Protects against requests that count through ids. Further
/// observers are served, but not described.
const REPLICAS_MAX: usize = 1024;

/// Invariant: `epoch_start` is the offset of the epoch's first record, a LeaderChange.
#[derive(Clone, Debug)]
pub(super) struct Leading {
    pub(super) epoch_start: Offset,
    pub(super) since: Instant,
    pub(super) replicas: BTreeMap<BrokerId, Progress>,
    waiting_fetches: Vec<WaitingFetch>,
    /// When the leader resigns, unless a majority is heard before.
    check_deadline: Instant,
    begin_epoch: Instant,
    pub(super) change: Option<PendingChange>,
}

/// Progress of another replica.
#[derive(Clone, Debug)]
pub(super) struct Progress {
    pub(super) key: ReplicaKey,
    /// Since when all requests with this id have named this directory.
    pub(super) directory_since: Instant,
    /// All records below are on its disk, and equal to this log's.
    pub(super) durable: Offset,
    pub(super) fetched_at: Instant,
    /// When an answer was last sent to the replica.
    answered_at: Instant,
    /// When the last answer that it has certainly received was sent.
    reached_at: Instant,
    /// When it last had the whole log, as Kafka reports it.
    pub(super) caught_up_at: Option<Instant>,
    /// End of this log at its last Fetch.
    end_then: Offset,
    /// The replica's disk is new, according to its own requests.
    pub(super) is_newcomer: bool,
}

impl Progress {
    /// Whether this replica's progress counts for `voter`.
    pub(super) fn counts_for(&self, voter: &ReplicaKey) -> bool {
        self.key.matches(voter) && (!self.is_newcomer || voter.has_directory())
    }
}

/// A Fetch that waits for new records or a new high watermark.
#[derive(Clone, Debug)]
struct WaitingFetch {
    id: RequestId,
    replica: BrokerId,
    offset: Offset,
    high_watermark: Offset,
    deadline: Instant,
}

/// Why a batch was not appended. Nothing has changed.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Error)]
pub enum ProposeError {
    #[error("epoch {0} has no leader here")]
    NotLeader(ControllerEpoch),
    #[error("the batch is for offset {given}, expected {due}")]
    Offset { given: Offset, due: Offset },
}

impl Leading {
    pub(super) fn next_deadline(&self) -> Instant {
        let waiting_fetches = self
            .waiting_fetches
            .iter()
            .map(|waiting_fetches| waiting_fetches.deadline);
        let change = self.change.iter().map(|change| change.deadline);
        waiting_fetches
            .chain(change)
            .fold(self.check_deadline.min(self.begin_epoch), Instant::min)
    }
}

impl Core {
    /// Starts the epoch after a won election. The first record of the epoch, once committed, commits all
    /// records before it.
    pub(super) fn begin_leading(&mut self, now: Instant, granting: Vec<BrokerId>) {
        self.leave_role();
        self.leader = Some(self.node.id);
        self.leader_endpoint = None;
        self.dirty = true;
        let epoch_start = self.log.end();
        self.role = Role::Leader(Box::new(Leading {
            epoch_start,
            since: now,
            replicas: BTreeMap::new(),
            waiting_fetches: Vec::new(),
            check_deadline: now + self.timers.check_quorum(),
            begin_epoch: now,
            change: None,
        }));
        let mut records = vec![ControlRecord::LeaderChange {
            leader: self.node.id,
            voters: self.voters().ids().collect(),
            granting,
        }];
        if epoch_start == Offset::ZERO && self.is_dynamic() {
            let random = self.chance.next_u64();
            let log_id = self.voters().new_log_id(random);
            records.extend(dynamic_voters(self.voters().clone().of_log(Some(log_id))));
        }
        self.append_own(now, Entry::control(epoch_start, self.epoch, records));
        self.tick_leader(now);
    }

    /// Appends one batch. The host has encoded it for the log's end offset and this epoch.
    pub fn propose(
        &mut self,
        now: Instant,
        epoch: ControllerEpoch,
        base_offset: Offset,
        last_offset: Offset,
        batch: Bytes,
    ) -> Result<Vec<Action>, ProposeError> {
        if !self.is_leader() || epoch != self.epoch {
            return Err(ProposeError::NotLeader(epoch));
        }
        let due = self.log.end();
        if base_offset != due || last_offset < base_offset {
            let given = base_offset;
            return Err(ProposeError::Offset { given, due });
        }
        let entry = Entry {
            base_offset,
            last_offset,
            epoch,
            voters: None,
            body: Body::Batch(batch),
        };
        self.append_own(now, entry);
        self.tick_leader(now);
        Ok(self.finish())
    }

    /// Followers get the entry while it is still being written here: any majority may be the first to have it
    /// on disk.
    pub(super) fn append_own(&mut self, now: Instant, entry: Entry) {
        let entries = vec![entry];
        let write = self.log.append(&entries);
        self.actions.push(Action::Append { write, entries });
        let end = self.log.end();
        self.answer_parked(now, |waiting_fetches| waiting_fetches.offset < end);
    }

    pub(super) fn handle_fetch(&mut self, now: Instant, id: RequestId, request: FetchRequest) {
        if request.is_newcomer {
            self.newcomer_asks(now, request.replica);
        }
        let refusal = if request.epoch < self.epoch && !planted::is(Bug::StaleFetchCounts) {
            Some(Refusal::FencedLeaderEpoch)
        } else if request.epoch > self.epoch {
            Some(Refusal::UnknownLeaderEpoch)
        } else if !self.is_leader() {
            Some(Refusal::NotLeader)
        } else if request.replica.id == self.node.id {
            Some(Refusal::InvalidRequest)
        } else {
            None
        };
        if let Some(refusal) = refusal {
            self.answer_fetch(id, FetchOutcome::Refused(refusal));
            return;
        }
        self.heard_from(now, request.replica, request.offset);
        if let Role::Leader(leading) = &mut self.role
            && let Some(progress) = leading.replicas.get_mut(&request.replica.id)
        {
            progress.is_newcomer = request.is_newcomer;
        }
        if let Some(outcome) = self.divergence(&request) {
            self.answer_fetch(id, outcome);
            self.note_answer(now, request.replica.id);
            self.tick_leader(now);
            return;
        }
        self.note_progress(now, &request);
        self.advance_high_watermark(now);
        self.catch_up_reached(now);
        self.return_vote(now, request.replica.id);
        // The leader may have resigned, if the commit of its own removal was just reached.
        if !self.is_leader() {
            self.answer_fetch(id, FetchOutcome::Refused(Refusal::NotLeader));
            return;
        }
        self.park(now, id, &request);
        let (end, high_watermark) = (self.log.end(), self.high_watermark);
        self.answer_parked(now, |waiting_fetches| {
            waiting_fetches.offset < end || waiting_fetches.high_watermark < high_watermark
        });
        self.tick_leader(now);
    }

    /// The answer to a replica whose log differs before the fetched offset; `None` if the logs agree.
    fn divergence(&self, request: &FetchRequest) -> Option<FetchOutcome> {
        if planted::is(Bug::DivergenceIgnored) && request.offset <= self.log.end() {
            return None;
        }
        let start = self.log.start;
        let is_behind = request.offset < start.end_offset
            || request.last_epoch < start.epoch
            || (request.offset == start.end_offset && request.last_epoch != start.epoch);
        if is_behind && let Some(snapshot) = self.log.snapshot() {
            return Some(FetchOutcome::Snapshot(snapshot));
        }
        let (epoch, end_offset) = self.log.end_of_epoch(request.last_epoch);
        let agrees = epoch == request.last_epoch && request.offset <= end_offset;
        (!agrees).then_some(FetchOutcome::Diverging { epoch, end_offset })
    }

    /// `end`: the replica has all records below.
    fn heard_from(&mut self, now: Instant, key: ReplicaKey, end: Offset) {
        let is_voter = self.voters().contains(&key);
        let Role::Leader(leading) = &mut self.role else {
            return;
        };
        let is_new_disk = leading
            .replicas
            .get(&key.id)
            .is_some_and(|progress| progress.key.directory != key.directory);
        let since = leading.since;
        let has_room = leading.replicas.len() < REPLICAS_MAX || leading.replicas.contains_key(&key.id);
        if !is_voter && !has_room {
            return;
        }
        let progress = leading.replicas.entry(key.id).or_insert(Progress {
            key,
            directory_since: now,
            durable: Offset::ZERO,
            fetched_at: now,
            answered_at: since,
            reached_at: since,
            caught_up_at: None,
            end_then: Offset::ZERO,
            is_newcomer: false,
        });
        if is_new_disk {
            progress.key = key;
            progress.directory_since = now;
            progress.durable = Offset::ZERO;
            progress.answered_at = since;
        }
        // A replica repeats a Fetch whose answer was lost, but later. New records came with an answer.
        let is_prompt = now.saturating_since(progress.answered_at) < self.timers.until_repeated();
        if is_prompt || end > progress.durable {
            progress.reached_at = progress.answered_at;
        }
        progress.fetched_at = now;
    }

    fn note_answer(&mut self, now: Instant, replica: BrokerId) {
        if let Role::Leader(leading) = &mut self.role
            && let Some(progress) = leading.replicas.get_mut(&replica)
        {
            progress.answered_at = now;
        }
    }

    fn note_progress(&mut self, now: Instant, request: &FetchRequest) {
        let end = self.log.end();
        if let Role::Leader(leading) = &mut self.role
            && let Some(progress) = leading.replicas.get_mut(&request.replica.id)
        {
            // An old Fetch may arrive late.
            progress.durable = progress.durable.max(request.offset.min(end));
            if request.offset >= progress.end_then {
                progress.caught_up_at = Some(now);
            }
            progress.end_then = end;
        }
    }

    fn park(&mut self, now: Instant, id: RequestId, request: &FetchRequest) {
        let deadline = now + self.timers.fetch_wait;
        let replica = request.replica.id;
        // Only one Fetch per replica may wait: a new one replaces the previous one.
        self.answer_parked(now, |waiting_fetches| waiting_fetches.replica == replica);
        if let Role::Leader(leading) = &mut self.role {
            leading.waiting_fetches.push(WaitingFetch {
                id,
                replica,
                offset: request.offset,
                high_watermark: request.high_watermark,
                deadline,
            });
        }
    }

    fn answer_parked(&mut self, now: Instant, is_due: impl Fn(&WaitingFetch) -> bool) {
        let (view, high_watermark, end) = (self.view(), self.high_watermark, self.log.end());
        if let Role::Leader(leading) = &mut self.role {
            for waiting_fetches in leading
                .waiting_fetches
                .extract_if(.., |waiting_fetches| is_due(waiting_fetches))
            {
                if let Some(progress) = leading.replicas.get_mut(&waiting_fetches.replica) {
                    progress.answered_at = now;
                }
                self.actions.push(Action::AnswerRecords {
                    id: waiting_fetches.id,
                    view: view.clone(),
                    high_watermark,
                    from: waiting_fetches.offset,
                    end,
                });
            }
        }
    }

    fn answer_fetch(&mut self, id: RequestId, outcome: FetchOutcome) {
        self.answer(id, self.fetch_response(outcome));
    }

    pub fn fetch_response(&self, outcome: FetchOutcome) -> Response {
        Response::Fetch(FetchResponse {
            view: self.view(),
            high_watermark: self.high_watermark,
            outcome,
        })
    }

    pub(super) fn handle_fetch_snapshot(
        &mut self,
        now: Instant,
        id: RequestId,
        request: &FetchSnapshotRequest,
    ) {
        let refusal = if request.epoch < self.epoch {
            Some(Refusal::FencedLeaderEpoch)
        } else if request.epoch > self.epoch {
            Some(Refusal::UnknownLeaderEpoch)
        } else if !self.is_leader() {
            Some(Refusal::NotLeader)
        } else if self.log.snapshot() != Some(request.id) {
            Some(Refusal::SnapshotNotFound)
        } else {
            None
        };
        let view = self.view();
        match refusal {
            Some(refusal) => {
                let part = Err(refusal);
                self.answer(id, Response::FetchSnapshot(FetchSnapshotResponse { view, part }));
            }
            None => {
                self.heard_from(now, request.replica, Offset::ZERO);
                self.actions.push(Action::AnswerSnapshot {
                    id,
                    view,
                    snapshot: request.id,
                    position: request.position,
                });
                self.note_answer(now, request.replica.id);
                self.tick_leader(now);
            }
        }
    }

    /// Commits records that a majority has on disk. Records of earlier epochs are committed only together
    /// with one of this epoch. Otherwise a later leader that lacks them could be elected (Raft, section
    /// 5.4.2).
    pub(super) fn advance_high_watermark(&mut self, now: Instant) {
        let Role::Leader(leading) = &self.role else {
            return;
        };
        let voters = self.voters();
        let own = if planted::is(Bug::LeaderCountsUnsynced) {
            self.log.end()
        } else {
            self.log.durable()
        };
        let mut ends: Vec<Offset> = voters
            .iter()
            .map(|voter| match leading.replicas.get(&voter.key.id) {
                _ if voter.key.matches(&self.node) => own,
                Some(progress) if progress.counts_for(&voter.key) => progress.durable,
                _ => Offset::ZERO,
            })
            .collect();
        ends.sort();
        let majority = voters.majority();
        let Some(committed) = ends.len().checked_sub(majority).and_then(|index| ends.get(index)) else {
            return;
        };
        let is_own_epoch = *committed > leading.epoch_start || planted::is(Bug::CommitsOlderEpoch);
        if *committed > self.high_watermark && is_own_epoch {
            let committed = *committed;
            self.high_watermark = committed;
            self.answer_parked(now, |waiting_fetches| waiting_fetches.high_watermark < committed);
            self.change_committed(now);
        }
    }

    pub(super) fn tick_leader(&mut self, now: Instant) {
        self.answer_parked(now, |waiting_fetches| waiting_fetches.deadline <= now);
        self.expire_change(now);
        let Some(heard) = self.majority_fetched(now) else {
            return;
        };
        let check_quorum = self.timers.check_quorum();
        let is_begin_due = match &mut self.role {
            Role::Leader(leading) => {
                leading.check_deadline = heard + check_quorum;
                leading.begin_epoch <= now
            }
            _ => return,
        };
        if heard + check_quorum <= now {
            tracing::warn!(
                epoch = self.epoch.0,
                "no majority of the voters fetches the log; resigning"
            );
            self.resign(now);
        } else if is_begin_due {
            self.tell_voters(now);
        }
    }

    /// When a majority was last reached. These voters elect no other leader before they have waited for this
    /// one in vain. `None` if it does not lead.
    pub fn majority_reached(&self, now: Instant) -> Option<Instant> {
        self.of_majority(now, |progress| progress.reached_at)
    }

    /// When a majority last sent a Fetch. `None` if it does not lead.
    pub(super) fn majority_fetched(&self, now: Instant) -> Option<Instant> {
        self.of_majority(now, |progress| progress.fetched_at)
    }

    /// The latest time that a majority has reached, where this replica counts as now. `None` if it does not
    /// lead.
    fn of_majority(&self, now: Instant, time: impl Fn(&Progress) -> Instant) -> Option<Instant> {
        let Role::Leader(leading) = &self.role else {
            return None;
        };
        let voters = self.voters();
        let mut times: Vec<Instant> = voters
            .iter()
            .map(|voter| match leading.replicas.get(&voter.key.id) {
                _ if voter.key.matches(&self.node) => now,
                Some(progress) if progress.counts_for(&voter.key) => time(progress).max(leading.since),
                _ => leading.since,
            })
            .collect();
        times.sort();
        let index = times.len().checked_sub(voters.majority());
        Some(index.and_then(|index| times.get(index).copied()).unwrap_or(now))
    }

    /// Announces the leader to voters that send no Fetch.
    fn tell_voters(&mut self, now: Instant) {
        let interval = self.timers.begin_epoch();
        let others: Vec<ReplicaKey> = self.other_voters().collect();
        let endpoint = self.endpoint_of(self.node.id);
        let Role::Leader(leading) = &mut self.role else {
            return;
        };
        leading.begin_epoch = now + interval;
        for voter in others {
            let asks = leading
                .replicas
                .get(&voter.id)
                .is_some_and(|progress| now.saturating_since(progress.fetched_at) < interval);
            if asks {
                continue;
            }
            let request = Request::BeginQuorumEpoch(BeginQuorumEpoch {
                epoch: self.epoch,
                leader: self.node.id,
                endpoint: endpoint.clone(),
                voter: Some(voter),
            });
            self.actions.push(Action::Ask {
                to: voter.id,
                request,
            });
        }
    }

    /// Stops leading, and tells the possible successors.
    pub(super) fn resign(&mut self, now: Instant) {
        self.resign_for(now, None);
    }

    /// The successors campaign in the order of their logs' lengths, after the `preferred` one.
    pub(super) fn resign_for(&mut self, now: Instant, preferred: Option<BrokerId>) {
        let mut successors: Vec<(Offset, ReplicaKey)> = match &self.role {
            Role::Leader(leading) => self
                .other_voters()
                .map(|key| {
                    let progress = leading.replicas.get(&key.id);
                    (progress.map_or(Offset::ZERO, |progress| progress.durable), key)
                })
                .collect(),
            _ => return,
        };
        let rank = |&(end, key): &(Offset, ReplicaKey)| (Some(key.id) == preferred, end, key);
        successors.sort_by_key(|successor| std::cmp::Reverse(rank(successor)));
        let successors: Vec<ReplicaKey> = successors.into_iter().map(|(_, key)| key).collect();
        for voter in &successors {
            let request = Request::EndQuorumEpoch(EndQuorumEpoch {
                epoch: self.epoch,
                leader: self.node.id,
                successors: successors.clone(),
            });
            self.actions.push(Action::Ask {
                to: voter.id,
                request,
            });
        }
        self.leave_role();
        self.leader = None;
        self.dirty = true;
        // Longer than the successors need.
        self.role = Role::Resigned {
            deadline: now + self.timers.election * 2 + self.chance.duration_below(self.timers.election),
        };
    }

    /// Called before every change of role: answers requests that wait for the old one.
    pub(super) fn leave_role(&mut self) {
        if !self.is_leader() {
            return;
        }
        let view = LeaderView {
            leader: None,
            endpoint: None,
            epoch: self.epoch,
            log: self.holding(),
        };
        if let Role::Leader(leading) = &mut self.role {
            let waiting_fetches = std::mem::take(&mut leading.waiting_fetches);
            for waiting_fetches in waiting_fetches {
                let response = FetchResponse {
                    view: view.clone(),
                    high_watermark: self.high_watermark,
                    outcome: FetchOutcome::Refused(Refusal::NotLeader),
                };
                self.actions.push(Action::Answer {
                    id: waiting_fetches.id,
                    response: Response::Fetch(response),
                });
            }
        }
        self.abandon_change();
    }
}
