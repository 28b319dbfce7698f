//! Checks whether a process is gone after its connection ended. A dead process's port refuses connections; a
//! live process answers.

use std::rc::Rc;
use std::time::Duration;

use super::broker_watch::BrokerWatch;
use super::peers::{PeerError, Peers};
use super::shared_state::SharedState;
use super::wire::{Question, Reply};
use crate::controller::CONTROL_LISTENER;
use crate::image::BrokerImage;
use config::Endpoint;
use types::BrokerId;

/// The kernel keeps the listener of a killed process for a moment, and accepts connections that nobody will
/// answer.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(10);
const ANSWER_TIMEOUT: Duration = Duration::from_millis(100);
/// Number of probes, after which the heartbeats decide.
const TRIES: u32 = 50;

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Found {
    Alive,
    Gone,
    /// No answer of any kind.
    Unknown,
}

/// The address of a registered broker's control thread.
pub(super) fn control_endpoint(broker: &BrokerImage) -> Option<Endpoint> {
    let endpoint = broker.endpoint(CONTROL_LISTENER)?;
    Some(Endpoint {
        host: endpoint.host.clone(),
        port: endpoint.port,
    })
}

/// Probes `broker` in the background, and reports to `watch` if its process is gone.
pub(super) fn begin(
    state: &Rc<SharedState>,
    watch: &Rc<BrokerWatch>,
    peers: &Rc<dyn Peers>,
    broker: BrokerId,
) {
    let image = state.image();
    let Some((endpoint, epoch)) = image
        .node(broker)
        .and_then(|broker| Some((control_endpoint(broker)?, broker.epoch)))
    else {
        return;
    };
    let (state, watch, peers) = (state.clone(), watch.clone(), peers.clone());
    reactor::spawn(async move {
        let found = ask(&*peers, &endpoint).await;
        let image = state.image();
        let is_same = image.node(broker).is_some_and(|now| now.epoch == epoch);
        if found == Found::Gone && is_same && state.leading().is_some() {
            match image.is_dedicated_controller(broker) {
                true => tracing::info!(controller = broker.0, "the controller's process is gone"),
                false => tracing::info!(broker = broker.0, "the broker's process is gone"),
            }
            watch.gone(broker);
        }
    })
    .detach();
}

pub(super) async fn ask(peers: &dyn Peers, endpoint: &Endpoint) -> Found {
    for _ in 0..TRIES {
        let asked = async {
            let peer = peers.connect(endpoint).await?;
            peer.ask(Question::Ping.encode()).await
        };
        match reactor::timeout(ANSWER_TIMEOUT, asked).await {
            Ok(Ok(reply)) if matches!(Reply::decode(&reply), Ok(Reply::Pong)) => {
                return Found::Alive;
            }
            Ok(Err(PeerError::Refused)) => return Found::Gone,
            Ok(Ok(_) | Err(_)) | Err(_) => reactor::sleep(ASK_AGAIN_AFTER).await,
        }
    }
    Found::Unknown
}
