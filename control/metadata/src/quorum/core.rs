//! One replica of the metadata log.

use std::collections::BTreeMap;
use std::time::Duration;

use reactor::Instant;
use types::{BrokerId, ControllerEpoch, Offset};

use super::addresses::Reached;
use super::event::{Action, Event, NoAnswer, RequestId};
use super::founding::{Founding, LostDisks};
use super::history::Seen;
use super::log_view::LogView;
use super::message::{LeaderView, Refusal, Request, Response};
use super::planted::{self, Bug};
use super::replica::ReplicaKey;
use super::role::{Fetching, Role};
use super::timers::Timers;
use super::voters::{VoterHistory, VoterSet};
use crate::store::SnapshotId;
use config::Endpoint;
use reactor::Chance;

#[derive(Clone, Debug)]
pub struct CoreConfig {
    pub node: ReplicaKey,
    /// The voters until the log names some.
    pub voters: VoterSet,
    /// The directory has partitions. If there are any but no log, the replica has lost its log.
    pub has_records: bool,
    pub timers: Timers,
    pub seed: u64,
}

/// State that must survive a crash, so that a replica never votes twice in one epoch. Kafka keeps the same in
/// `quorum-state`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ElectionState {
    pub epoch: ControllerEpoch,
    pub leader: Option<BrokerId>,
    pub voted: Option<ReplicaKey>,
}

/// The log as found on disk at the start; all of it is durable.
#[derive(Clone, Debug, Default)]
pub struct StartingLog {
    /// First readable offset, and the epoch of the record before it.
    pub start: SnapshotId,
    pub snapshot: Option<SnapshotId>,
    /// First offset of each epoch.
    pub epochs: Vec<(ControllerEpoch, Offset)>,
    pub end: Offset,
    /// Voters in the snapshot; `voters` are those in the log after it.
    pub snapshot_voters: Option<VoterSet>,
    pub voters: Vec<(Offset, VoterSet)>,
    /// A value of [`Core::seen`] in an earlier process.
    pub seen: Option<Seen>,
}

/// Invariants: a leader has itself as `leader`, and its `epoch` is the last one of its log. A follower has
/// another replica as leader. `high_watermark <= log.end()`, and never goes back.
#[derive(Clone, Debug)]
pub struct Core {
    pub(super) node: ReplicaKey,
    pub(super) timers: Timers,
    pub(super) chance: Chance,
    pub(super) epoch: ControllerEpoch,
    pub(super) voted: Option<ReplicaKey>,
    pub(super) leader: Option<BrokerId>,
    pub(super) leader_endpoint: Option<Endpoint>,
    pub(super) reached: BTreeMap<BrokerId, Reached>,
    /// See [`Core::suggest_voters`].
    pub(super) suggested: VoterSet,
    pub(super) log: LogView,
    pub(super) high_watermark: Offset,
    pub(super) seen: Option<Seen>,
    pub(super) role: Role,
    /// The host replaces the log by a snapshot. Until it reports the result, this replica neither fetches nor campaigns, whatever its
    /// role: it would write records for the old log's end behind the snapshot.
    pub(super) is_installing: bool,
    /// This replica's disk is new, and other replicas may rely on records that it lost. It has no vote, and
    /// its epoch is not persisted.
    pub(super) is_newcomer: bool,
    pub(super) has_records: bool,
    pub(super) founding: Founding,
    /// To be persisted before all other actions of this step.
    pub(super) founded: Option<VoterSet>,
    pub(super) lost_disks: LostDisks,
    /// Number of Fetches sent.
    pub(super) fetch_number: u64,
    /// The actions of the current step.
    pub(super) actions: Vec<Action>,
    /// The election state must be persisted before the actions.
    pub(super) dirty: bool,
}

impl Core {
    pub fn new(now: Instant, config: CoreConfig, state: ElectionState, log: StartingLog) -> Core {
        let mut voters = VoterHistory::new(config.voters, log.snapshot_voters);
        for (offset, set) in log.voters {
            voters.push(offset, set);
        }
        let seen = log.seen;
        let log = LogView::new(log.start, log.snapshot, log.epochs, log.end, voters);
        // A log that was written without a quorum has epochs but no election state.
        let known = state.epoch >= log.last_epoch();
        let mut core = Core {
            node: config.node,
            timers: config.timers,
            chance: Chance::new(config.seed),
            epoch: state.epoch.max(log.last_epoch()),
            voted: state.voted.filter(|_| known),
            leader: None,
            leader_endpoint: None,
            reached: BTreeMap::new(),
            suggested: VoterSet::default(),
            high_watermark: log.snapshot().map_or(Offset::ZERO, |id| id.end_offset),
            log,
            seen: None,
            role: Role::Resigned { deadline: now },
            is_installing: false,
            is_newcomer: false,
            has_records: config.has_records,
            founding: Founding::new(now),
            founded: None,
            lost_disks: LostDisks::default(),
            fetch_number: 0,
            actions: Vec::new(),
            dirty: false,
        };
        core.recall(seen);
        if core.is_sole_voter() {
            core.high_watermark = core.log.end();
        }
        let has_log = core.log.end() > Offset::ZERO;
        core.is_newcomer = state.epoch == ControllerEpoch(0)
            && core.log.voters.initial().get(core.node.id).is_some()
            && !(has_log && (core.voters().names(&core.node) || core.is_sole_voter()));
        match state.leader.filter(|_| known) {
            // It may have lost records of that epoch that others have. It must not write other records at the
            // same offsets.
            Some(leader) if leader == core.node.id => {
                if planted::is(Bug::LeadsAfterRestart) {
                    core.begin_leading(now, Vec::new());
                } else {
                    core.detach(now);
                }
            }
            Some(leader) => core.follow(now, core.epoch, leader, None),
            None => core.detach(now),
        }
        core.dirty = false;
        core
    }

    /// Handles an event. Returns the actions to execute, in order.
    pub fn step(&mut self, now: Instant, event: Event) -> Vec<Action> {
        match event {
            Event::Tick => {}
            Event::Asked { id, request } => self.asked(now, id, request),
            Event::Answered {
                from,
                request,
                response,
            } => self.answered(now, from, &request, response),
            Event::Unanswered { to, request, why } => self.unanswered(now, to, &request, why),
            Event::Written { write } => self.written(now, write),
            Event::SnapshotWritten { id, log_start } => {
                if self.log.snapshot().is_none_or(|known| known < id) {
                    self.log.snapshot = Some(id);
                }
                self.log.forget_behind(log_start.min(self.high_watermark));
            }
            Event::SnapshotInstalled { id, voters } => self.snapshot_installed(now, id, voters),
            Event::SnapshotUnusable { .. } => self.snapshot_unusable(now),
            Event::Suspect(epoch) => self.suspect(now, epoch),
            Event::ResignFor(epoch, successor) => {
                if epoch == self.epoch {
                    self.resign_for(now, Some(successor));
                }
            }
            Event::Resign(epoch) => {
                if epoch == self.epoch && self.is_leader() {
                    self.resign(now);
                }
            }
            Event::Change { id, change } => self.change_voters(now, id, change),
        }
        self.admit_if_named();
        self.tick(now);
        self.track_history();
        self.remind(now);
        self.finish()
    }

    pub(super) fn finish(&mut self) -> Vec<Action> {
        let mut actions = std::mem::take(&mut self.actions);
        let founded = self.founded.take().map(Action::Found);
        if !self.is_epoch_tentative() && std::mem::take(&mut self.dirty) && !self.is_newcomer {
            actions.insert(0, Action::Persist(self.election_state()));
        }
        actions.splice(0..0, founded);
        actions
    }

    fn asked(&mut self, now: Instant, id: RequestId, request: Request) {
        match request {
            Request::Vote(request) => self.handle_vote(now, id, &request),
            Request::BeginQuorumEpoch(request) => self.handle_begin_epoch(now, id, request),
            Request::EndQuorumEpoch(request) => self.handle_end_epoch(now, id, &request),
            Request::Fetch(request) => self.handle_fetch(now, id, request),
            Request::FetchSnapshot(request) => self.handle_fetch_snapshot(now, id, &request),
        }
    }

    #[allow(
        clippy::collapsible_match,
        reason = "adopting changes the state: no guard should"
    )]
    fn answered(&mut self, now: Instant, from: BrokerId, request: &Request, response: Response) {
        // The node has a new disk, and perhaps another log. Its epoch would depose the leader of this log.
        if response.refusal() == Some(Refusal::InvalidVoterKey) && !planted::is(Bug::OtherReplicaBelieved) {
            return;
        }
        let view = response.view().clone();
        match (request, response) {
            (Request::Vote(request), Response::Vote(response)) => {
                if !self.adopt(now, &view) {
                    self.vote_answered(now, from, request, &response);
                }
            }
            (Request::Fetch(_), Response::Fetch(_)) if self.is_outsider(from) => {
                // The node may have joined another cluster since. That must neither stop this replica nor change its epoch.
                if view.leader.is_some() && !self.is_other_log(&view) {
                    self.adopt(now, &view);
                }
            }
            (Request::Fetch(request), Response::Fetch(response)) => {
                // Epochs of another log mean nothing here. If persisted, they would depose this log's leader
                // after the next start.
                let is_past = !self.is_other_log(&view) && self.adopt(now, &view);
                self.note_holding(now, from, request, &view);
                if !is_past {
                    self.fetch_answered(now, from, request, response);
                }
            }
            (Request::FetchSnapshot(request), Response::FetchSnapshot(response)) => {
                if !self.adopt(now, &view) {
                    self.snapshot_answered(now, from, request, response.part);
                }
            }
            (Request::BeginQuorumEpoch(_), Response::BeginQuorumEpoch(_))
            | (Request::EndQuorumEpoch(_), Response::EndQuorumEpoch(_)) => {
                self.adopt(now, &view);
            }
            // the response does not match the request
            _ => {}
        }
    }

    fn unanswered(&mut self, now: Instant, to: BrokerId, request: &Request, why: NoAnswer) {
        let is_leader = self.leader == Some(to);
        match request {
            Request::Vote(request) => self.vote_unanswered(to, request),
            Request::Fetch(_) | Request::FetchSnapshot(_) => self.fetch_unanswered(now, to),
            Request::BeginQuorumEpoch(_) | Request::EndQuorumEpoch(_) => {}
        }
        if is_leader && why == NoAnswer::Refused {
            self.suspect(now, self.epoch);
        }
    }

    fn tick(&mut self, now: Instant) {
        match &self.role {
            _ if self.is_installing => {}
            Role::Unattached { deadline, discover } => {
                let (deadline, discover) = (*deadline, *discover);
                if now >= deadline && self.may_lead() {
                    self.become_prospective(now);
                } else if now >= discover {
                    self.discover(now);
                }
            }
            Role::Follower(_) => self.tick_follower(now),
            Role::Prospective(campaign) if now >= campaign.deadline => self.campaign_lost(now),
            Role::Candidate(campaign) if now >= campaign.deadline => self.campaign_lost(now),
            Role::Prospective(_) | Role::Candidate(_) => {}
            Role::Leader(_) => self.tick_leader(now),
            Role::Resigned { deadline } if now >= *deadline => self.detach(now),
            Role::Resigned { .. } => {}
        }
    }

    /// When [`Event::Tick`] is due, unless another event comes first.
    pub fn next_deadline(&self) -> Instant {
        match &self.role {
            _ if self.is_installing => Instant::from_nanos(u64::MAX),
            Role::Unattached { deadline, discover } if self.may_lead() => *deadline.min(discover),
            Role::Unattached { discover, .. } => *discover,
            Role::Follower(following) => match following.fetching {
                Fetching::Due(at) | Fetching::SnapshotDue(_, _, at) => at.min(following.deadline),
                Fetching::Asked(since) | Fetching::SnapshotAsked(_, _, since) => {
                    (since + self.timers.fetch_wait + self.timers.request).min(following.deadline)
                }
                // the replica waits for its disk, not for the leader
                Fetching::Writing(_) => Instant::from_nanos(u64::MAX),
            },
            Role::Prospective(campaign) | Role::Candidate(campaign) => campaign.deadline,
            Role::Leader(leading) => leading.next_deadline(),
            Role::Resigned { deadline } => *deadline,
        }
    }

    /// Adopts a newer epoch or leader that the sender of a message knows. Returns whether this changed the
    /// replica's role: then the rest of the message is outdated.
    pub(super) fn adopt(&mut self, now: Instant, view: &LeaderView) -> bool {
        let other = view.leader.filter(|leader| *leader != self.node.id);
        let endpoint = view.endpoint.clone();
        if view.epoch > self.epoch {
            match other {
                Some(leader) => self.follow(now, view.epoch, leader, endpoint),
                None => self.enter_epoch(now, view.epoch),
            }
            return true;
        }
        match other {
            Some(leader) if view.epoch == self.epoch && self.leader.is_none() => {
                self.follow(now, view.epoch, leader, endpoint);
                true
            }
            _ => false,
        }
    }

    /// Enters a higher epoch without a known leader.
    pub(super) fn enter_epoch(&mut self, now: Instant, epoch: ControllerEpoch) {
        debug_assert!(epoch > self.epoch);
        self.leave_role();
        self.epoch = epoch;
        self.voted = None;
        self.leader = None;
        self.leader_endpoint = None;
        self.dirty = true;
        self.detach(now);
    }

    /// Waits for a leader of this epoch, or until it may campaign itself.
    pub(super) fn detach(&mut self, now: Instant) {
        self.leave_role();
        if self.leader.take().is_some() {
            self.dirty = true;
        }
        self.leader_endpoint = None;
        let wait = match self.is_sole_voter() {
            true => Duration::ZERO,
            false => self.timers.election + self.chance.duration_below(self.timers.election),
        };
        self.role = Role::Unattached {
            deadline: now + wait,
            discover: now,
        };
    }

    /// The only voter: all records on its disk are committed, and no other replica can lead.
    fn is_sole_voter(&self) -> bool {
        self.voters().len() == 1 && self.is_voter()
    }

    /// The leadership, as sent with every answer.
    pub(super) fn view(&self) -> LeaderView {
        let leader = self.leader;
        let endpoint = leader.and_then(|id| self.endpoint_of(id));
        LeaderView {
            epoch: self.epoch,
            leader,
            endpoint,
            log: self.holding(),
        }
    }

    pub(super) fn election_state(&self) -> ElectionState {
        ElectionState {
            epoch: self.epoch,
            leader: self.leader,
            voted: self.voted,
        }
    }

    pub(super) fn fault(&mut self, what: String) {
        debug_assert!(planted::is_any(), "{what}");
        self.actions.push(Action::Fault(what));
    }

    pub fn node(&self) -> ReplicaKey {
        self.node
    }

    pub fn epoch(&self) -> ControllerEpoch {
        self.epoch
    }

    /// The leader of this epoch, if it is known.
    pub fn leader(&self) -> Option<BrokerId> {
        self.leader
    }

    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    pub fn log(&self) -> &LogView {
        &self.log
    }

    /// All records below this offset are committed: permanent, and equal on every replica.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    pub fn voters(&self) -> &VoterSet {
        self.log.voters.latest()
    }

    /// Whether the voters are in the log and can be changed: `kraft.version` 1.
    pub fn is_dynamic(&self) -> bool {
        self.log.voters.is_dynamic()
    }

    pub fn is_voter(&self) -> bool {
        self.voters().contains(&self.node)
    }

    /// Whether the voters have this node's id, but count an earlier disk of it.
    pub fn has_lost_vote(&self) -> bool {
        self.voters().get(self.node.id).is_some() && (self.is_newcomer || !self.is_voter())
    }

    /// Whether it takes part in elections. That includes a leader that removed itself and died before a
    /// majority of the others had the record: they cannot elect a leader without its log. Before the first
    /// epoch, a replica must know the founders to lead.
    pub fn may_lead(&self) -> bool {
        let knows_voters = self.log.end() > Offset::ZERO || self.is_dynamic();
        (!self.is_newcomer || planted::is(Bug::NewcomerVotes))
            && knows_voters
            && !self.has_lost_history()
            && self.log.voters.may_be_voter(&self.node, self.high_watermark)
    }
}
