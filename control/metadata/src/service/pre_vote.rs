//! Decides whether a broker may replace a controller that does not answer it. A quorum has its own pre-vote.
//!
//! etcd and ZooKeeper let any broker take over. One that has lost the network to the others would depose each controller, and then
//! fence the healthy brokers. So it needs half of the brokers on its side. Without them it waits: a controller that lives fences it
//! meanwhile. A fenced broker needs most of all registered brokers, unless the controller's process or lease has ended.

use std::time::Duration;

use engine::planted::{self, Bug};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use types::ControllerEpoch;

use super::membership::PREDECESSOR_SESSIONS;
use super::peers::{PeerError, Peers};
use super::probe::control_endpoint;
use super::shared_state::SharedState;
use super::wire::{Question, Reply};
use crate::image::BrokerImage;

const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);

pub(super) async fn may_campaign(state: &SharedState, peers: &dyn Peers, session: Duration) -> bool {
    let Some(controller) = state.controller().filter(|known| known.controller != state.me.id) else {
        return true;
    };
    let Some(suspicion) = state.suspicion() else {
        return false;
    };
    if suspicion.is_gone || planted::is(Bug::CampaignsAlone) {
        return true;
    }
    let image = state.image();
    let is_fenced = image.node(state.me.id).is_none_or(|own| own.fenced);
    if !is_fenced && reactor::now().saturating_since(suspicion.silent_since) >= session * PREDECESSOR_SESSIONS
    {
        return true;
    }
    let counted = || {
        image
            .nodes()
            .values()
            .filter(|broker| is_fenced || !broker.fenced)
    };
    // In addition to this broker.
    let needed = (counted().count() - usize::from(!is_fenced)) / 2;
    let others = counted().filter(|broker| ![state.me.id, controller.controller].contains(&broker.id));
    let answers: FuturesUnordered<_> = others
        .map(|broker| agrees(peers, broker, controller.epoch))
        .collect();
    let agreed = answers
        .filter(|agrees| std::future::ready(agrees.unwrap_or(!is_fenced)))
        .take(needed)
        .count();
    reactor::timeout(ANSWER_TIMEOUT, agreed).await == Ok(needed)
}

/// `None` for a dead process or an earlier release, which have no opinion.
async fn agrees(peers: &dyn Peers, broker: &BrokerImage, epoch: ControllerEpoch) -> Option<bool> {
    let endpoint = control_endpoint(broker)?;
    let asked = async {
        peers
            .connect(&endpoint)
            .await?
            .ask(Question::Suspects(epoch).encode())
            .await
    };
    match asked.await.map(|reply| Reply::decode(&reply)) {
        Ok(Ok(Reply::Suspects(agrees))) => Some(agrees),
        Ok(_) | Err(PeerError::Refused) => None,
        Err(PeerError::Unreachable(_) | PeerError::Lost(_)) => Some(false),
    }
}
