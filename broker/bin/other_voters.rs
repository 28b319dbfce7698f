//! Asks the other voters for their state, before a rebuild makes one voter the only one. A rebuild would
//! split a live quorum in two. And another voter with a log may have records that this one lacks.

use std::fmt;
use std::time::Duration;

use cli::CliError;
use cli::target::on_reactor;
use config::Endpoint;
use futures_util::future::join;
use metadata::quorum::{FetchRequest, Holding, LeaderView, ReplicaKey, Request, VoterSet};
use node::cluster::connector::Connector;
use reactor::Socket;
use reactor::join_all;
use types::{BrokerId, ControllerEpoch, Offset};

/// TCP repeats a lost request for a connection after one and after three seconds.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);

/// A voter that prevents a rebuild.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Objection {
    voter: BrokerId,
    endpoint: Endpoint,
    reason: Reason,
}

#[derive(Debug, PartialEq, Eq)]
enum Reason {
    HasLeader(BrokerId),
    /// The voter has a log, and waits for a leader.
    HasLog,
    /// The voter's port accepts connections, but the voter does not report its state. It may be suspended, or
    /// ask for a secret or a certificate that this command lacks.
    IsRunning,
}

/// Asks every voter of the sets except `own`. A voter counts as gone only if its port accepts no connection.
pub(super) fn objections(
    own: BrokerId,
    connector: &Connector,
    known: [&VoterSet; 2],
) -> Result<Vec<Objection>, CliError> {
    let mut others: Vec<(BrokerId, Endpoint)> = Vec::new();
    for voter in known.into_iter().flat_map(VoterSet::iter) {
        let other = (voter.key.id, voter.endpoint.clone());
        if other.0 != own && !others.contains(&other) {
            others.push(other);
        }
    }
    // Epoch 0 never had a leader. So a current leader rejects the fetch, and does not count it as a sign of
    // life of this voter.
    let request = Request::Fetch(FetchRequest {
        last_crc: None,
        epoch: ControllerEpoch(0),
        replica: ReplicaKey::of(own),
        offset: Offset::ZERO,
        last_epoch: ControllerEpoch(0),
        high_watermark: Offset::ZERO,
        number: 0,
        is_newcomer: false,
    });
    on_reactor(async {
        let peers = membership::quorum_wire::peers(connector);
        let asked = others.into_iter().map(|(voter, endpoint)| {
            let answer = peers.ask(&endpoint, request.clone());
            async move {
                match join(answer, accepts_connections(&endpoint)).await {
                    (Ok(answer), _) => objection(voter, endpoint, answer.view()),
                    (Err(_), is_running) => is_running.then_some(Objection {
                        voter,
                        endpoint,
                        reason: Reason::IsRunning,
                    }),
                }
            }
        });
        join_all(asked).await.into_iter().flatten().collect()
    })
}

pub(super) async fn accepts_connections(endpoint: &Endpoint) -> bool {
    let Ok(addresses) = reactor::resolve(&endpoint.host, endpoint.port).await else {
        return false;
    };
    let connecting = reactor::connect_to_any(&addresses, Socket::connect);
    matches!(reactor::timeout(CONNECT_TIMEOUT, connecting).await, Ok(Ok(_)))
}

fn objection(voter: BrokerId, endpoint: Endpoint, view: &LeaderView) -> Option<Objection> {
    let has_log = match view.log {
        Holding::Log(_) => true,
        Holding::Nothing(_) => false,
        // Earlier releases do not report it: they have a log if there ever was a leader.
        Holding::Unknown => view.epoch > ControllerEpoch(0),
    };
    let reason = match view.leader {
        Some(leader) => Reason::HasLeader(leader),
        None if has_log => Reason::HasLog,
        None => return None,
    };
    Some(Objection {
        voter,
        endpoint,
        reason,
    })
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "voter {} at {} ", self.voter, self.endpoint)?;
        match self.reason {
            Reason::HasLeader(leader) if leader == self.voter => f.write_str("leads the quorum"),
            Reason::HasLeader(leader) => write!(f, "follows leader {leader}"),
            Reason::HasLog => f.write_str("also has metadata"),
            Reason::IsRunning => f.write_str(
                "is running but does not tell its state (it may need the secret or the certificates of --config)",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use types::DirectoryId;
    use uuid::Uuid;

    use super::*;

    /// Breaks in production: a live quorum is split in two, or the voter with fewer records becomes the only
    /// one.
    #[test]
    fn voters_with_a_leader_or_a_log_prevent_a_rebuild() {
        let endpoint = Endpoint::parse("h:9192").expect("an endpoint");
        let objection_text = |epoch, leader: Option<i32>, log| {
            let view = LeaderView {
                epoch: ControllerEpoch(epoch),
                leader: leader.map(BrokerId),
                endpoint: None,
                log,
            };
            objection(BrokerId(2), endpoint.clone(), &view).map(|objection| objection.to_string())
        };
        let nothing = Holding::Nothing(DirectoryId(Uuid::from_u128(7)));
        assert_eq!(objection_text(0, None, nothing), None);
        assert_eq!(objection_text(0, None, Holding::Unknown), None);
        let has_log = Some("voter 2 at h:9192 also has metadata".to_owned());
        assert_eq!(objection_text(3, None, Holding::Log(None)), has_log);
        assert_eq!(objection_text(3, None, Holding::Unknown), has_log);
        let leads = objection_text(3, Some(2), Holding::Log(None)).expect("it leads");
        assert!(leads.ends_with("leads the quorum"), "{leads}");
        // a voter with a new disk has no log yet, but knows the leader
        let follows = objection_text(3, Some(3), nothing).expect("it follows");
        assert!(follows.ends_with("follows leader 3"), "{follows}");
    }
}
