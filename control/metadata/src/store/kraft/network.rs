//! Connections between replicas. The root package, which has the network, implements them.

use std::fmt;
use std::rc::{Rc, Weak};
use std::time::Duration;

use futures_util::future::LocalBoxFuture;

use super::contacts::Leaderless;
use super::host::Host;
use super::identity::Offer;
use crate::quorum::{
    ChangeError, Description, NoAnswer, ReplicaKey, Request, Response, Voter, VoterChange, VoterSet,
};
use crate::store::meta_log::Leadership;
use config::Endpoint;
use types::BrokerId;

/// Sends requests to other replicas. Requests to one replica may overtake each other: a Fetch that waits at
/// the leader must not delay others.
pub trait QuorumPeers: 'static {
    fn ask(&self, to: &Endpoint, request: Request) -> LocalBoxFuture<'static, Result<Response, NoAnswer>>;

    /// Asks the leader at `to` to write a voter's new address. Returns whether the change is committed.
    fn update_voter(&self, to: &Endpoint, voter: Voter) -> LocalBoxFuture<'static, bool>;
}

/// Opens the network on the control thread, and passes requests of other replicas to `server`.
pub trait QuorumNetwork: Send + Sync + fmt::Debug {
    fn open(&self, server: QuorumServer) -> Rc<dyn QuorumPeers>;
}

/// The result of a change of the voters.
pub type ChangeOutcome = Result<(), ChangeError>;

/// Longer than any replica waits for an answer.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// This replica, as others call it. Valid as long as the log is open.
#[derive(Clone)]
pub struct QuorumServer(pub(super) Weak<Host>);

impl QuorumServer {
    /// `None` if there is no answer any more.
    pub async fn serve(&self, request: Request) -> Option<Response> {
        let host = self.0.upgrade()?;
        let answered = host.ask_core(request);
        drop(host);
        reactor::timeout(ANSWER_MAX, answered).await.ok()?.ok()
    }

    /// Whether a request that names this cluster may be served. Without a name it may, as in Kafka.
    pub fn admits(&self, cluster_id: Option<&str>, request: &Request) -> bool {
        let (Some(host), Some(cluster_id)) = (self.0.upgrade(), cluster_id) else {
            return true;
        };
        let is_admitted = host.identity.borrow_mut().admits(cluster_id, request);
        if !is_admitted {
            host.core.borrow_mut().heard_foreign(reactor::now(), request);
        }
        is_admitted
    }

    /// The id for this replica's requests.
    pub fn cluster_id(&self) -> Option<String> {
        Some(self.0.upgrade()?.identity.borrow().id().to_owned())
    }

    /// Whether this replica must pass the offer of another one to [`QuorumServer::consider`] before it fetches from it.
    pub fn needs_offers(&self) -> bool {
        let host = self.0.upgrade();
        host.is_some_and(|host| !host.identity.borrow().is_settled())
    }

    /// This replica's answer to the question of its cluster.
    pub fn offer(&self) -> Option<Offer> {
        let host = self.0.upgrade()?;
        let identity = host.identity.borrow();
        Some(Offer {
            id: identity.offered().to_owned(),
            is_settled: identity.is_settled(),
            leader: host.controller().map(|leadership| leadership.controller),
            voters: self.voters(),
        })
    }

    /// Whether this replica may fetch from the one at `from`, which has made this offer.
    pub fn consider(&self, from: &Endpoint, offer: &Offer) -> bool {
        self.0.upgrade().is_some_and(|host| {
            let leader = host.core.borrow().leader();
            host.identity.borrow_mut().consider(from, offer, leader)
        })
    }

    /// Whether this replica knows no leader that answers. `None` once the log is closed.
    pub fn seeks_leader(&self) -> Option<bool> {
        let host = self.0.upgrade().filter(|host| host.fault.borrow().is_none())?;
        Some(host.obstacle().is_some() && !host.core.borrow().is_leader())
    }

    /// Takes the offer of a bootstrap server: its voters may know the leader.
    pub fn suggest(&self, offer: &Offer) {
        let Some(host) = self
            .0
            .upgrade()
            .filter(|host| host.identity.borrow().id() == offer.id)
        else {
            return;
        };
        let voters = offer.voters.iter().map(|(id, endpoint)| Voter {
            key: ReplicaKey::of(*id),
            endpoint: endpoint.clone(),
        });
        host.core.borrow_mut().suggest_voters(VoterSet::new(voters));
    }

    /// Changes the voters if this replica leads; otherwise [`ChangeError::NotLeader`].
    pub async fn change_voters(&self, change: VoterChange) -> ChangeOutcome {
        let host = self.0.upgrade().ok_or(ChangeError::NotLeader)?;
        let changed = host.change_voters(change);
        drop(host);
        match reactor::timeout(ANSWER_MAX, changed).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) | Err(_) => Err(ChangeError::TimedOut),
        }
    }

    /// `None` if this replica does not lead.
    pub fn describe(&self) -> Option<Description> {
        self.0.upgrade()?.describe()
    }

    /// This replica's view of the quorum when there is no leader.
    pub fn leaderless(&self) -> Option<Leaderless> {
        Some(self.0.upgrade()?.leaderless())
    }

    /// Whether this is the replica of node `id`.
    pub fn is(&self, id: BrokerId) -> bool {
        self.0.upgrade().is_some_and(|host| host.member.id == id)
    }

    /// The voters in this replica's log, with their addresses.
    fn voters(&self) -> Vec<(BrokerId, Endpoint)> {
        let Some(host) = self.0.upgrade() else {
            return Vec::new();
        };
        let core = host.core.borrow();
        let voters = core.voters().iter();
        voters
            .map(|voter| (voter.key.id, voter.endpoint.clone()))
            .collect()
    }

    /// The leader, as far as this replica knows.
    pub fn leadership(&self) -> Option<Leadership> {
        self.0.upgrade()?.controller()
    }
}
