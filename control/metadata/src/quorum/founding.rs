//! Founding a cluster, and joining one with an empty disk.
//!
//! A voter with a new disk has lost its votes and the records that it acknowledged. It is a **newcomer**: it
//! follows, but neither votes nor counts, until one of these proves that no replica relies on the lost data:
//!
//! - Every other initial voter has reported an empty disk, too, and no other replica has a log in which this
//!   node is a voter. Then they may found a cluster.
//! - A log, or a candidate with that log, names this very directory as a voter's (KIP-853). That disk has
//!   lost nothing. A leader [names the new directory](super::returned_voter) when it has caught up.
//!
//! Timeline of the loss that this prevents: two of three voters get new disks. They are a majority, elect one
//! of them and start an empty log. The third voter has every record, follows them, and truncates its log.
//!
//! Each voter reports its empty disk **twice**, the second time after all have reported once. With five
//! voters, once is not enough: W reports an empty disk, and then acknowledges the last record that makes a
//! majority. The leader loses its disk, and now reports an empty disk, too.
//!
//! Founders do not know voters that were added later, and cannot ask them. But those voters contact the
//! founder, as leaders or as candidates, and the founder gives them time for that
//! ([`Timers::before_founding`](super::Timers)). Timeline of the loss that this prevents: a cluster begins
//! with one voter, and two are added. The first one gets a new disk. As the only initial voter it founds a
//! second cluster, beside the one that the two others continue.
//!
//! The founders persist the voters with their directories before the first vote ([`Action::Found`]), and then
//! the epoch ([`Action::Persist`]). So a replica whose epoch is on disk may vote after a crash, and one that
//! knows the directories may lead.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use reactor::Instant;
use types::{BrokerId, ControllerEpoch, DirectoryId, Offset};
use uuid::Uuid;

use super::core::Core;
use super::message::{BeginQuorumEpoch, FetchRequest, Holding, LeaderView, Request, VoteRequest};
use super::planted::{self, Bug};
use super::replica::ReplicaKey;
use super::role::Role;
use super::voters::VoterSet;

/// How often a voter logs which voters it waits for, or that the others have lost their disks.
const REMINDER: Duration = Duration::from_secs(60);
/// Delay before the first message. Voters of a new cluster usually start within it.
const QUIET: Duration = Duration::from_secs(1);

/// Answers of the other initial voters to a voter with an empty disk.
#[derive(Clone, Debug, Default)]
pub(super) struct Founding {
    /// Directories that the voters reported as empty.
    reported: BTreeMap<BrokerId, DirectoryId>,
    /// Number of the last Fetch that was sent before all voters had reported.
    all_reported: Option<u64>,
    /// Voters that have reported again since.
    confirmed: BTreeSet<BrokerId>,
    holder: Option<Holder>,
    /// When this replica started. Members of an existing cluster may need time to contact it.
    began: Instant,
    reminder: Option<Instant>,
}

/// A voter that has a log.
#[derive(Copy, Clone, Debug)]
struct Holder {
    id: BrokerId,
    /// The id of its log, if known.
    log_id: Option<Uuid>,
}

impl Founding {
    pub(super) fn new(began: Instant) -> Founding {
        Founding {
            began,
            ..Founding::default()
        }
    }
}

/// Voters with new disks, seen by a voter that still has its log.
#[derive(Clone, Debug, Default)]
pub(super) struct LostDisks {
    since: BTreeMap<BrokerId, (DirectoryId, Instant)>,
    reminder: Option<Instant>,
}

impl Core {
    /// Whether this directory has neither records nor metadata, and has lost none.
    fn is_blank(&self) -> bool {
        self.log.end() == Offset::ZERO && !self.has_lost_history()
    }

    pub(super) fn holding(&self) -> Holding {
        match self.is_blank() {
            true => Holding::Nothing(self.node.directory),
            false => Holding::Log(self.voters().log_id()),
        }
    }

    /// Whether it is a possible founder that does not know yet whether it may found the cluster.
    pub(super) fn may_found(&self) -> bool {
        self.is_blank()
            && (self.is_newcomer || !self.is_dynamic())
            && self.log.voters.initial().get(self.node.id).is_some()
    }

    /// The initial voters except this one.
    pub(super) fn other_founders(&self) -> Vec<BrokerId> {
        let initial = self.log.voters.initial().ids();
        initial.filter(|id| *id != self.node.id).collect()
    }

    /// Another replica has answered a Fetch, and thereby reported what it has.
    pub(super) fn note_holding(
        &mut self,
        now: Instant,
        from: BrokerId,
        request: &FetchRequest,
        view: &LeaderView,
    ) {
        if !self.may_found() || !self.other_founders().contains(&from) {
            return;
        }
        let directory = match view.log {
            Holding::Nothing(directory) => directory,
            // An earlier release that never had a leader has an empty log, but does not report it.
            Holding::Unknown if view.epoch == ControllerEpoch(0) => DirectoryId::MIGRATING,
            Holding::Unknown => return self.heard_log(now, from, None),
            Holding::Log(log_id) => return self.heard_log(now, from, log_id),
        };
        let founding = &mut self.founding;
        founding.holder.take_if(|holder| holder.id == from);
        if founding.reported.insert(from, directory) != Some(directory) {
            founding.all_reported = None;
            founding.confirmed.clear();
        } else if founding.all_reported.is_some_and(|last| request.number > last) {
            founding.confirmed.insert(from);
        }
        self.found_if_agreed(now);
    }

    /// Another voter has a log. Not all messages contain the log's id.
    fn heard_log(&mut self, now: Instant, from: BrokerId, log_id: Option<Uuid>) {
        let founding = &mut self.founding;
        let known = founding.holder.filter(|holder| holder.id == from);
        if known.is_none() {
            founding.reminder = Some(now + QUIET);
        }
        let log_id = log_id.or(known.and_then(|holder| holder.log_id));
        founding.holder = Some(Holder { id: from, log_id });
        if self.is_newcomer {
            founding.reported.remove(&from);
        }
        founding.all_reported = None;
        founding.confirmed.clear();
    }

    /// A leader or a candidate that has a log contacts this node as a voter. If `voter` has another
    /// directory, it means this node's earlier disk.
    pub(super) fn heard_voter_request(&mut self, now: Instant, from: BrokerId, voter: Option<ReplicaKey>) {
        if self.may_found() && voter.is_none_or(|voter| voter.id == self.node.id) {
            self.heard_log(now, from, None);
        }
    }

    /// A member of a cluster with another id contacts this node as a voter. The id that an empty disk
    /// was given may differ from the id of its earlier cluster.
    pub fn heard_foreign(&mut self, now: Instant, request: &Request) {
        let (from, voter) = match request {
            Request::Vote(vote) if vote.end_offset > Offset::ZERO => (vote.candidate.id, vote.voter),
            Request::BeginQuorumEpoch(begun) => (begun.leader, begun.voter),
            _ => return,
        };
        let is_meant = voter.is_some_and(|voter| voter.id == self.node.id);
        if is_meant && self.may_found() && self.founding.holder.is_none() {
            tracing::warn!(
                voter = from.0,
                "a cluster with another id has this node as a voter: to join it, start on an empty \
                 directory, without ringlog.cluster.id or with that id"
            );
            self.heard_log(now, from, None);
        }
    }

    /// Follows the leader of a log that names this node with an earlier disk. An only initial voter has no
    /// other way to find it.
    pub(super) fn follow_without_vote(&mut self, now: Instant, request: &BeginQuorumEpoch) {
        let is_for_earlier_disk = request.voter.is_some_and(|voter| voter.id == self.node.id);
        if self.is_newcomer && is_for_earlier_disk {
            let view = LeaderView {
                epoch: request.epoch,
                leader: Some(request.leader),
                endpoint: request.endpoint.clone(),
                log: Holding::Unknown,
            };
            self.adopt(now, &view);
        }
    }

    pub(super) fn found_if_agreed(&mut self, now: Instant) {
        // If there is a leader, another founder was faster; its log names the founders.
        if !self.may_found() || self.leader.is_some() {
            return;
        }
        let others = self.other_founders().len();
        let needed = match planted::is(Bug::FoundsWithMajority) {
            true => others.div_ceil(2),
            false => others,
        };
        if !self.is_newcomer {
            // It has voted for a founder, and needs only the directories to lead. If a log exists, the
            // directories must be those that gave the log its id. With the new disk of a voter that had
            // acknowledged records, it would lead without these records.
            let is_of_log = |holder: Holder| holder.log_id.is_some_and(|id| self.founders().has_founded(id));
            if self.founding.reported.len() == others && self.founding.holder.is_none_or(is_of_log) {
                self.found(now);
            }
            return;
        }
        // Another founder may lose its log and report that. Other voters are not asked: their report holds
        // until the next start.
        if self.founding.holder.is_some() {
            return;
        }
        if self.founding.reported.len() >= needed && self.founding.all_reported.is_none() {
            self.founding.all_reported = Some(self.fetch_number);
            self.discover_at(now);
        }
        if self.founding.all_reported.is_none() || self.founding.confirmed.len() < needed {
            return;
        }
        let due = self.founding.began + self.timers.before_founding(others);
        if now < due && !planted::is(Bug::FoundsAtOnce) {
            self.discover_at(due);
            return;
        }
        self.found(now);
    }

    /// The initial voters with the directories that they have reported.
    fn founders(&self) -> VoterSet {
        let initial = self.log.voters.initial();
        initial.with_directories(|id| match id == self.node.id {
            true => Some(self.node.directory),
            false => self.founding.reported.get(&id).copied(),
        })
    }

    fn found(&mut self, now: Instant) {
        let voters = self.founders();
        self.founding = Founding::default();
        let log_id = voters.new_log_id(self.chance.next_u64());
        let voters = voters.of_log(Some(log_id));
        tracing::info!(%voters, "every initial voter has reported an empty disk: founding a cluster");
        self.log.voters = self.log.voters.replaced(Some(voters.clone()));
        self.founded = Some(voters);
        if self.is_newcomer {
            self.is_newcomer = false;
            // An earlier disk of this voter may have voted in any epoch that the others know.
            self.enter_epoch(now, ControllerEpoch(self.epoch.0.saturating_add(1)));
        }
        let soon = now + self.chance.duration_below(self.timers.hold_off);
        if let Role::Unattached { deadline, .. } = &mut self.role {
            *deadline = soon.min(*deadline);
        }
    }

    /// Whether this replica may vote, given the directory that the candidate knows for it.
    pub(super) fn is_known_to(&mut self, request: &VoteRequest) -> bool {
        if !self.is_newcomer {
            return true;
        }
        let is_named = self.node.has_directory() && request.voter == Some(self.node);
        if is_named && !request.pre_vote {
            self.admit();
            let candidate = request.candidate;
            self.founding.reported.insert(candidate.id, candidate.directory);
        }
        is_named
    }

    /// Ends the newcomer state if the log now names this directory.
    pub(super) fn admit_if_named(&mut self) {
        if self.is_newcomer && self.log.end() > Offset::ZERO && self.voters().names(&self.node) {
            self.admit();
        }
    }

    fn admit(&mut self) {
        self.is_newcomer = false;
        self.dirty = true;
    }

    /// A newcomer sent a Fetch. If this replica's disk is empty, too, the sender may be another founder that
    /// has just started.
    pub(super) fn newcomer_asks(&mut self, now: Instant, key: ReplicaKey) {
        if self.may_found() {
            // React once to each of its directories. Otherwise two voters that wait for a third would trigger
            // each other endlessly.
            if self.founding.reported.get(&key.id) != Some(&key.directory) {
                self.discover_at(now);
            }
            return;
        }
        let is_replaced = self.voters().get(key.id).is_some() && !self.voters().names(&key);
        if self.is_blank() || !is_replaced {
            return;
        }
        let known = self.lost_disks.since.get(&key.id);
        if known.is_none_or(|(directory, _)| *directory != key.directory) {
            self.lost_disks.since.insert(key.id, (key.directory, now));
            self.lost_disks.reminder = None;
            tracing::warn!(voter = %key, "a voter has come back with an empty disk: it has no vote until it has caught up, and a majority of the voters runs without it");
        }
    }

    /// Logs which voters a founder waits for, or that this voter is the last one with a log.
    pub(super) fn remind(&mut self, now: Instant) {
        if self.is_newcomer || self.may_found() {
            match self.founding.reminder {
                None => self.founding.reminder = Some(now + QUIET),
                Some(due) if due <= now => {
                    self.founding.reminder = Some(now + REMINDER);
                    self.remind_newcomer();
                }
                Some(_) => {}
            }
            return;
        }
        if self.lost_disks.since.is_empty() {
            return;
        }
        let voters = self.log.voters.latest();
        self.lost_disks.since.retain(|id, (directory, _)| {
            voters.get(*id).is_some() && !voters.names(&ReplicaKey::new(*id, *directory))
        });
        let is_due = self.lost_disks.reminder.is_none_or(|due| due <= now);
        let left = voters.len() - self.lost_disks.since.len().min(voters.len());
        if left >= voters.majority() || !is_due {
            return;
        }
        self.lost_disks.reminder = Some(now + REMINDER);
        let since = self.lost_disks.since.iter();
        let since: Vec<String> = since
            .map(|(id, (_, since))| format!("{id} for {} s", now.saturating_since(*since).as_secs()))
            .collect();
        tracing::error!(
            empty = since.join(", "),
            of = self.voters().len(),
            "most voters have lost their disks: this voter keeps its data and waits. Stop it and run \
             `ringlog cluster rebuild-quorum` on its directory"
        );
    }

    fn remind_newcomer(&self) {
        if self.log.end() > Offset::ZERO {
            // The leader returns the vote by itself, unless the node was removed from the voters.
            if self.voters().get(self.node.id).is_none() {
                tracing::warn!(
                    "this node is no voter any more, although its configuration lists it: `ringlog cluster add-voter` adds it"
                );
            }
        } else if let Some(holder) = self.founding.holder {
            tracing::warn!(
                voter = holder.id.0,
                "the disk of this voter is new, and another voter has the metadata of the cluster: not \
                 founding a second one"
            );
        } else if self.has_lost_history() {
            tracing::warn!(
                "this directory has been in a cluster, but has no metadata log: not founding a cluster, because \
                 another node may have the log"
            );
        } else {
            let silent = self.other_founders().into_iter();
            let silent = silent.filter(|id| !self.founding.reported.contains_key(id));
            let silent: Vec<i32> = silent.map(|id| id.0).collect();
            // All have reported, or there is no other voter: it will found a cluster in a moment.
            if silent.is_empty() {
                return;
            }
            tracing::warn!(
                waiting_for = ?silent,
                "waiting until every initial voter has reported an empty disk, to found a cluster"
            );
        }
    }

    pub(super) fn discover_at(&mut self, at: Instant) {
        if let Role::Unattached { discover, .. } = &mut self.role {
            *discover = (*discover).min(at);
        }
    }
}
