//! Requests to other replicas.

use std::cell::Cell;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use config::Endpoint;
use futures_util::future::LocalBoxFuture;
use kafka_protocol::protocol::Request as Message;
use metadata::quorum::{NoAnswer, Refusal, Request, Response, Voter};
use metadata::store::kraft::{QuorumNetwork, QuorumPeers, QuorumServer};
use net::client::ClientError;
use node::cluster::connection_pool::{ConnectionPool, Purpose, ask_voter};
use node::cluster::connector::Connector;
use reactor::Instant;

use super::voter_changes::{CHANGE_TIMEOUT, update};
use super::{Meeting, Replica, asks, bootstrap, describe, responses};

/// A rejected replica tries again several times a second.
const WARN_EVERY: Duration = Duration::from_secs(10);

/// Connects the replica to others, and lets the control listener find it.
#[derive(Debug)]
pub struct WireNetwork {
    pub meeting: Meeting,
    pub connector: Connector,
    /// `controller.quorum.bootstrap.servers`
    pub bootstrap_servers: Vec<Endpoint>,
}

impl QuorumNetwork for WireNetwork {
    fn open(&self, server: QuorumServer) -> Rc<dyn QuorumPeers> {
        let peers = WirePeers::new(Some(server.clone()), &self.connector);
        if !self.bootstrap_servers.is_empty() {
            let (servers, connector) = (self.bootstrap_servers.clone(), self.connector.clone());
            reactor::spawn(bootstrap::suggest_voters(server.clone(), servers, connector)).detach();
        }
        self.meeting.attach(Replica {
            server,
            connector: self.connector.clone(),
        });
        Rc::new(peers)
    }
}

/// Sends requests to the members of any cluster, for a caller that is no member.
pub fn peers(connector: &Connector) -> Rc<dyn QuorumPeers> {
    Rc::new(WirePeers::new(None, connector))
}

#[derive(Clone)]
struct WirePeers {
    /// The replica that asks.
    own: Option<QuorumServer>,
    connector: Connector,
    connections: Rc<ConnectionPool>,
    warned_at: Rc<Cell<Option<Instant>>>,
}

impl QuorumPeers for WirePeers {
    fn ask(&self, to: &Endpoint, request: Request) -> LocalBoxFuture<'static, Result<Response, NoAnswer>> {
        let (peers, to) = (self.clone(), to.clone());
        Box::pin(async move {
            let searching = peers.own.as_ref().filter(|own| own.needs_offers());
            if let Some(own) = searching {
                peers.learn_cluster(own, &to).await?;
            }
            let cluster_id = peers.cluster_id();
            let answer = peers.send(&to, cluster_id.as_deref(), &request).await?;
            if answer.as_ref().is_none_or(may_be_misrouted) {
                peers.connections.doubt(&to);
            }
            // A replica without an id may be rejected by another one that has learned the id sooner.
            if answer.is_none() && searching.is_none() {
                peers.warn(&to, "a member refuses this one: has it another cluster id?");
            }
            // Records of one cluster must not be stored under the id of another.
            let is_current = peers.cluster_id() == cluster_id;
            answer.filter(|_| is_current).ok_or(NoAnswer::Lost)
        })
    }

    fn update_voter(&self, to: &Endpoint, voter: Voter) -> LocalBoxFuture<'static, bool> {
        let (peers, to) = (self.clone(), to.clone());
        Box::pin(async move {
            let request = update(peers.cluster_id(), &voter);
            // On a connection of its own, because votes would wait behind the commit.
            let answer = ask_voter(&to, &peers.connector, CHANGE_TIMEOUT, &request).await;
            answer.is_ok_and(|response| response.error_code == 0)
        })
    }
}

impl WirePeers {
    fn new(own: Option<QuorumServer>, connector: &Connector) -> WirePeers {
        WirePeers {
            own,
            connector: connector.clone(),
            connections: Rc::new(ConnectionPool::new(connector.clone())),
            warned_at: Rc::default(),
        }
    }

    fn warn(&self, to: &Endpoint, message: &str) {
        let (now, last) = (reactor::now(), self.warned_at.get());
        if last.is_none_or(|last| now.saturating_since(last) >= WARN_EVERY) {
            self.warned_at.set(Some(now));
            tracing::warn!(host = to.host, port = to.port, "{message}");
        }
    }

    fn cluster_id(&self) -> Option<String> {
        self.own.as_ref()?.cluster_id()
    }

    /// Fails unless the member at `to` belongs to the cluster that `own` joins or founds.
    async fn learn_cluster(&self, own: &QuorumServer, to: &Endpoint) -> Result<(), NoAnswer> {
        let response = ask(&self.connections, to, Purpose::Elections, &describe::ask_offer()).await?;
        let offer = describe::read_offer(&response).ok_or(NoAnswer::Lost)?;
        if own.consider(to, &offer) {
            return Ok(());
        }
        self.connections.doubt(to);
        self.warn(
            to,
            "a member has other voters or another cluster id: check ringlog.store, or set ringlog.cluster.id to join it",
        );
        Err(NoAnswer::Lost)
    }

    /// `None`: the member has rejected the whole request.
    async fn send(
        &self,
        to: &Endpoint,
        cluster_id: Option<&str>,
        request: &Request,
    ) -> Result<Option<Response>, NoAnswer> {
        let connections = &self.connections;
        Ok(match request {
            Request::Vote(request) => {
                let message = asks::vote(cluster_id, request);
                let response = ask(connections, to, Purpose::Elections, &message).await?;
                responses::read_vote(&response).map(Response::Vote)
            }
            Request::BeginQuorumEpoch(request) => {
                let message = asks::begin(cluster_id, request);
                let response = ask(connections, to, Purpose::Elections, &message).await?;
                responses::read_begin(&response).map(Response::BeginQuorumEpoch)
            }
            Request::EndQuorumEpoch(request) => {
                let message = asks::end(cluster_id, request);
                let response = ask(connections, to, Purpose::Elections, &message).await?;
                responses::read_end(&response).map(Response::EndQuorumEpoch)
            }
            Request::Fetch(request) => {
                let message = asks::fetch(cluster_id, request);
                let response = ask(connections, to, Purpose::MetadataLog, &message).await?;
                responses::read_fetch(request, &response).map(Response::Fetch)
            }
            Request::FetchSnapshot(request) => {
                let message = asks::fetch_snapshot(cluster_id, request);
                let response = ask(connections, to, Purpose::MetadataLog, &message).await?;
                responses::read_fetch_snapshot(&response).map(Response::FetchSnapshot)
            }
        })
    }
}

async fn ask<R: Message>(
    connections: &ConnectionPool,
    to: &Endpoint,
    purpose: Purpose,
    request: &R,
) -> Result<R::Response, NoAnswer> {
    let answer = connections.ask(to, purpose, request).await;
    answer.map_err(|error| {
        tracing::debug!(host = to.host, port = to.port, %error, "a member of the quorum");
        no_answer(&error)
    })
}

/// Whether a member would give this response to a request that was meant for another one. Voters connect before they have an image,
/// so the connector cannot check whom they reach.
fn may_be_misrouted(response: &Response) -> bool {
    matches!(
        response.refusal(),
        Some(
            Refusal::NotLeader
                | Refusal::InvalidVoterKey
                | Refusal::UnknownLeaderEpoch
                | Refusal::InvalidRequest
        )
    )
}

fn no_answer(error: &ClientError) -> NoAnswer {
    match error {
        ClientError::Connect { kind, .. } if *kind == io::ErrorKind::ConnectionRefused => NoAnswer::Refused,
        _ => NoAnswer::Lost,
    }
}
