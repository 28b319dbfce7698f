//! Asks the registered process of a broker whether it still runs, before a new process replaces it (invariant 24).
//!
//! The lock on a log directory shows that the previous process has ended, unless the directory is a copy. A copy can also have the
//! same advertised address. Only the incarnation id tells the two processes apart.
//!
//! The address may lead to the copy or to a closed port while the original runs. So the controller asks only after the heartbeats have
//! stopped. A crash rarely waits for that: it breaks the connection, and the controller fences the broker at once.

use std::time::Duration;

use engine::planted::{self, Bug};

use super::peers::{PeerError, Peers};
use super::port::ServiceFault;
use super::probe::{Found, control_endpoint};
use super::wire::{Question, Reply};
use crate::controller::{CONTROL_LISTENER, PreviousShutdown, RegisterBroker};
use crate::image::{BrokerImage, ClusterImage};
use crate::store::Member;
use config::Endpoint;

/// The brokers replace a controller that is silent for so long.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The unfenced registration that the request would replace without the proof of a clean shutdown.
pub(super) fn replaced_by<'a>(request: &RegisterBroker, image: &'a ClusterImage) -> Option<&'a BrokerImage> {
    let needs_proof =
        request.previous_shutdown == PreviousShutdown::Unclean && !planted::is(Bug::CopyTakesLiveId);
    let registered = image.node(request.broker_id)?;
    (needs_proof && !registered.fenced && registered.incarnation_id != request.incarnation_id)
        .then_some(registered)
}

/// The controller's check. Without an answer, the registered process keeps the id until its session ends.
pub(super) async fn has_ended(peers: &dyn Peers, registered: &BrokerImage, request: &RegisterBroker) -> bool {
    let new = request.endpoints.iter().find(|new| new.name == CONTROL_LISTENER);
    let is_new_address = |at: &Endpoint| new.is_some_and(|new| new.host == at.host && new.port == at.port);
    // Kafka registers no control listener.
    let Some(endpoint) = control_endpoint(registered) else {
        return true;
    };
    match identify(peers, &endpoint, registered).await {
        Some(found) => found == Found::Gone,
        // A broker that was rolled back after a crash answers for itself.
        None => is_new_address(&endpoint),
    }
}

/// A starting member's check, before it can campaign in a shared store. Fails if the registered process answers for `timeout`.
///
/// Timeline without it: the original has lost the store, so it cannot depose a copy that becomes the controller. It sends that controller
/// no heartbeats either. The copy fences it, and registers.
pub(super) async fn await_end(
    peers: &dyn Peers,
    me: &Member,
    image: &ClusterImage,
    timeout: Duration,
) -> Result<(), ServiceFault> {
    let is_checked = |broker: &&BrokerImage| !broker.fenced && !planted::is(Bug::CopyReplacesController);
    let registered = image.node(me.id).map(AsRef::as_ref).filter(is_checked);
    let Some((registered, endpoint)) = registered.zip(registered.and_then(control_endpoint)) else {
        return Ok(());
    };
    let deadline = reactor::now() + timeout;
    while identify(peers, &endpoint, registered).await == Some(Found::Alive) {
        if reactor::now() >= deadline {
            return Err(ServiceFault::IdTaken(endpoint));
        }
        reactor::sleep(RETRY_PAUSE).await;
    }
    Ok(())
}

/// `None`: a process of 0.4.0 or earlier has answered, which cannot name its incarnation.
async fn identify(peers: &dyn Peers, endpoint: &Endpoint, registered: &BrokerImage) -> Option<Found> {
    let asked = async {
        let peer = peers.connect(endpoint).await?;
        peer.ask(Question::Identify.encode()).await
    };
    let reply = match reactor::timeout(ANSWER_TIMEOUT, asked).await {
        Ok(Ok(reply)) => Reply::decode(&reply),
        Ok(Err(PeerError::Refused)) => return Some(Found::Gone),
        Ok(Err(PeerError::Unreachable(_) | PeerError::Lost(_))) | Err(_) => return Some(Found::Unknown),
    };
    match reply {
        Ok(Reply::Process { incarnation_id, .. }) if incarnation_id == registered.incarnation_id => {
            Some(Found::Alive)
        }
        Ok(Reply::Process { broker_id, .. }) if broker_id == registered.id => Some(Found::Gone),
        Ok(Reply::Misunderstood(_)) => None,
        // A name server may give the address of another broker for a while.
        Ok(_) | Err(_) => Some(Found::Unknown),
    }
}
