//! When each voter was last heard, and whether the log can therefore be written. For operators; elections use
//! their own timers.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

use reactor::Instant;
use types::{BrokerId, ControllerEpoch, Offset};

use super::host::Host;
use crate::quorum::{Event, NoAnswer, REMEDY, ReplicaState, Request, VoterSet};

/// More than a cluster has dedicated controllers that are no voters, so that those cannot displace all brokers.
const OBSERVERS_MAX: usize = 16;

/// The last contact with each voter, derived from this replica's events.
#[derive(Debug)]
pub(super) struct Contacts {
    /// Start of the silence of a voter that was never heard.
    began: Instant,
    /// A live voter is heard several times within this time.
    silence_timeout: Duration,
    known: RefCell<BTreeMap<BrokerId, Contact>>,
    /// The latest fetches of observers, the newest last.
    observers: RefCell<VecDeque<(BrokerId, Instant)>>,
    /// A leader that refuses this replica's fetches, because its own epoch is earlier.
    earlier_leader: Cell<Option<(BrokerId, ControllerEpoch)>>,
}

#[derive(Copy, Clone, Debug, Default)]
struct Contact {
    heard_at: Option<Instant>,
    /// Nothing listens at its address.
    is_refused: bool,
}

/// A voter that does not answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SilentVoter {
    pub id: BrokerId,
    pub address: String,
    pub is_refused: bool,
    pub since: Instant,
}

/// The quorum, according to a replica that knows no leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leaderless {
    pub epoch: ControllerEpoch,
    pub high_watermark: Offset,
    pub voters: Vec<ReplicaState>,
    pub voter_set: VoterSet,
    pub silent: Vec<SilentVoter>,
}

impl Contacts {
    pub(super) fn new(fetch_timeout: Duration) -> Contacts {
        Contacts {
            began: reactor::now(),
            silence_timeout: fetch_timeout * 2,
            known: RefCell::default(),
            observers: RefCell::default(),
            earlier_leader: Cell::default(),
        }
    }

    /// Notes a request, an answer or a missing answer. `epoch` is this replica's.
    pub(super) fn note(&self, now: Instant, event: &Event, voters: &VoterSet, epoch: ControllerEpoch) {
        self.note_earlier_leader(event);
        let (id, is_heard, is_refused) = match event {
            Event::Asked { request, .. } => (asker(request), true, false),
            Event::Answered { from, .. } => (*from, true, false),
            Event::Unanswered { to, why, .. } => (*to, false, *why == NoAnswer::Refused),
            _ => return,
        };
        if voters.get(id).is_none() {
            // An observer with a later epoch follows none of these voters, even if it reaches all of them.
            if fetch_epoch(event).is_some_and(|fetched| fetched <= epoch) {
                let mut observers = self.observers.borrow_mut();
                observers.retain(|(known, _)| *known != id);
                if observers.len() == OBSERVERS_MAX {
                    observers.pop_front();
                }
                observers.push_back((id, now));
            }
            return;
        }
        let mut known = self.known.borrow_mut();
        let contact = known.entry(id).or_default();
        contact.is_refused = is_refused;
        if is_heard {
            contact.heard_at = Some(now);
        }
    }

    fn note_earlier_leader(&self, event: &Event) {
        let others = |id: BrokerId| self.earlier_leader.get().filter(|(leader, _)| *leader != id);
        self.earlier_leader.set(match event {
            Event::Answered {
                from,
                request: Request::Fetch(fetch),
                response,
            } => match response.view() {
                view if view.epoch >= fetch.epoch => None,
                view if view.leader == Some(*from) => Some((*from, view.epoch)),
                _ => others(*from),
            },
            Event::Unanswered { to, .. } => others(*to),
            _ => return,
        });
    }

    pub(super) fn last_observer_fetch(&self, is_meant: &dyn Fn(BrokerId) -> bool) -> Option<Instant> {
        let observers = self.observers.borrow();
        observers.iter().rfind(|(id, _)| is_meant(*id)).map(|(_, at)| *at)
    }

    fn heard_at(&self, id: BrokerId) -> Option<Instant> {
        self.known.borrow().get(&id)?.heard_at
    }

    fn is_silent(&self, now: Instant, id: BrokerId) -> bool {
        now.saturating_since(self.heard_at(id).unwrap_or(self.began)) > self.silence_timeout
    }

    /// Voters that do not answer. A dead process counts at once, a silent one after a while.
    fn silent(&self, now: Instant, own: BrokerId, voters: &VoterSet) -> Vec<SilentVoter> {
        let others = voters.iter().filter(|voter| voter.key.id != own);
        let silent = others.filter_map(|voter| {
            let id = voter.key.id;
            let contact = self.known.borrow().get(&id).copied().unwrap_or_default();
            (contact.is_refused || self.is_silent(now, id)).then(|| SilentVoter {
                id,
                address: voter.endpoint.to_string(),
                is_refused: contact.is_refused,
                since: contact.heard_at.unwrap_or(self.began),
            })
        });
        silent.collect()
    }
}

/// The sender's epoch, if the event is a request for the log.
fn fetch_epoch(event: &Event) -> Option<ControllerEpoch> {
    let Event::Asked { request, .. } = event else {
        return None;
    };
    match request {
        Request::Fetch(request) => Some(request.epoch),
        Request::FetchSnapshot(request) => Some(request.epoch),
        Request::Vote(_) | Request::BeginQuorumEpoch(_) | Request::EndQuorumEpoch(_) => None,
    }
}

fn asker(request: &Request) -> BrokerId {
    match request {
        Request::Vote(request) => request.candidate.id,
        Request::BeginQuorumEpoch(request) => request.leader,
        Request::EndQuorumEpoch(request) => request.leader,
        Request::Fetch(request) => request.replica.id,
        Request::FetchSnapshot(request) => request.replica.id,
    }
}

impl fmt::Display for SilentVoter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SilentVoter { id, address, .. } = self;
        match self.is_refused {
            true => write!(f, "voter {} at {address} refuses the connection", id.0),
            false => write!(f, "voter {} at {address} does not answer", id.0),
        }
    }
}

/// For a log message or an answer.
pub fn told(silent: &[SilentVoter]) -> String {
    let told: Vec<String> = silent.iter().map(SilentVoter::to_string).collect();
    told.join(", ")
}

impl Host {
    /// Why no change can be committed now, as far as this replica knows.
    pub(super) fn obstacle(&self) -> Option<String> {
        if let Some(fault) = &*self.fault.borrow() {
            return Some(fault.to_string());
        }
        let (core, now) = (self.core.borrow(), reactor::now());
        let own = self.member.id;
        let reason = match core.leader() {
            Some(leader) if leader == own && core.is_ready() => return None,
            Some(leader) if leader == own => {
                "a majority of the voters has not confirmed the leader".to_owned()
            }
            Some(leader) if !self.contacts.is_silent(now, leader) => return None,
            Some(leader) => format!("the quorum's leader, broker {}, does not answer", leader.0),
            None => match (core.lack(), self.contacts.earlier_leader.get()) {
                (_, Some((leader, epoch))) => {
                    return Some(format!(
                        "node {leader} leads the quorum in epoch {epoch}, but this node has reached epoch {}. If that lasts, the voters \
                         were restored from old copies, and this node may have the last copy of the metadata. {REMEDY}",
                        core.epoch()
                    ));
                }
                (Some(lack), None) => format!(
                    "{lack}, so it waits for a leader. If none comes, run `ringlog cluster rebuild-quorum` on the node with the newest \
                     metadata, which accepts the loss of later changes"
                ),
                (None, None) => format!("the quorum has no leader in epoch {}", core.epoch()),
            },
        };
        let silent = self.contacts.silent(now, own, core.voters());
        Some(match silent.is_empty() {
            true => reason,
            false => format!("{reason}: {}", told(&silent)),
        })
    }

    /// The number of voters that answer, including this one, and of all voters. `None` if another replica
    /// leads: only the leader hears all.
    pub(super) fn voters_answering(&self) -> Option<(usize, usize)> {
        let core = self.core.borrow();
        if core.leader().is_some_and(|leader| leader != self.member.id) {
            return None;
        }
        let silent = self
            .contacts
            .silent(reactor::now(), self.member.id, core.voters());
        Some((core.voters().len() - silent.len(), core.voters().len()))
    }

    /// This replica's view of a quorum without a leader.
    pub(super) fn leaderless(&self) -> Leaderless {
        let (core, now) = (self.core.borrow(), reactor::now());
        let state = |voter: &crate::quorum::Voter| {
            let is_own = voter.key.matches(&core.node());
            ReplicaState {
                key: voter.key,
                end_offset: if is_own { core.log().end() } else { Offset::NONE },
                fetched_at: if is_own {
                    Some(now)
                } else {
                    self.contacts.heard_at(voter.key.id)
                },
                caught_up_at: None,
            }
        };
        Leaderless {
            epoch: core.epoch(),
            high_watermark: core.high_watermark(),
            voters: core.voters().iter().map(state).collect(),
            voter_set: core.voters().clone(),
            silent: self.contacts.silent(now, self.member.id, core.voters()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quorum::{EndQuorumEpoch, ReplicaKey, RequestId, Voter};
    use config::Endpoint;

    /// Breaks in production: an operator looks for the failure at a healthy voter, or at none.
    #[test]
    fn silent_voters_are_reported_after_a_while_dead_ones_at_once() {
        let at = |ms: u64| Instant::default() + Duration::from_millis(ms);
        let voters = VoterSet::new((1..=4).map(|id| Voter {
            key: ReplicaKey::of(BrokerId(id)),
            endpoint: Endpoint {
                host: "h".to_owned(),
                port: 9190 + u16::try_from(id).unwrap(),
            },
        }));
        let contacts = Contacts {
            began: at(0),
            silence_timeout: Duration::from_secs(1),
            known: RefCell::default(),
            observers: RefCell::default(),
            earlier_leader: Cell::default(),
        };
        let request = || {
            Request::EndQuorumEpoch(EndQuorumEpoch {
                epoch: ControllerEpoch(1),
                leader: BrokerId(2),
                successors: Vec::new(),
            })
        };
        let asked = Event::Asked {
            id: RequestId(1),
            request: request(),
        };
        let unanswered = |to, why| Event::Unanswered {
            to: BrokerId(to),
            request: request(),
            why,
        };
        let silent = |now| {
            let silent = contacts.silent(at(now), BrokerId(1), &voters);
            (told(&silent), silent.first().map(|first| first.since))
        };
        assert_eq!(silent(900), (String::new(), None), "nobody has had the time yet");
        contacts.note(at(900), &asked, &voters, ControllerEpoch(1));
        contacts.note(
            at(950),
            &unanswered(3, NoAnswer::Refused),
            &voters,
            ControllerEpoch(1),
        );
        contacts.note(
            at(950),
            &unanswered(4, NoAnswer::Lost),
            &voters,
            ControllerEpoch(1),
        );
        contacts.note(
            at(950),
            &unanswered(77, NoAnswer::Refused),
            &voters,
            ControllerEpoch(1),
        );
        let refused = "voter 3 at h:9193 refuses the connection";
        assert_eq!(silent(960), (refused.to_owned(), Some(at(0))));
        let both = format!("{refused}, voter 4 at h:9194 does not answer");
        assert_eq!(silent(1500).0, both);
        let all = format!("voter 2 at h:9192 does not answer, {both}");
        assert_eq!(silent(2500), (all, Some(at(900))));
    }
}
