//! Extends this broker's session while the cluster has no controller and cannot elect one: the last one is
//! dead, and the store rejects writes.
//!
//! Only a controller gives a broker's partitions to others, and a new one first waits a whole session for
//! every broker. So without a controller the session may be extended, counted from the moment before these
//! two questions:
//!
//! 1. Is the last controller's process gone, or does it answer that it is not the controller? Then it decides
//!    nothing more in its epoch.
//! 2. After that: does the store say that no later epoch has begun, and that this broker has the whole log?
//!
//! A controller that is merely silent may still reach other brokers, and may have fenced this one: then the
//! session ends.

use std::rc::Rc;
use std::time::Duration;

use super::membership::Membership;
use super::peers::PeerError;
use super::wire::{Question, Reply};
use crate::controller::{Request, has_log_ended};
use crate::store::Leadership;

impl Membership {
    /// Runs beside the heartbeats, and acts only while they get no answer.
    pub(super) async fn extend_without_controller(self: Rc<Self>) {
        loop {
            reactor::sleep(self.heartbeat_every).await;
            if self.state.is_stopping() || self.registration.borrow().is_none() {
                return;
            }
            let asked = reactor::now();
            // Ask the store twice per session, not with every heartbeat: it is in outage already.
            let is_due = !self.session.is_live(asked + self.session_timeout / 2);
            if is_due && self.has_partitions() && self.is_orphan().await {
                self.extend_session(asked, Duration::ZERO);
            }
        }
    }

    /// Asks the log too, which may be newer than the last heartbeat's answer.
    fn has_partitions(&self) -> bool {
        let image = self.state.image();
        let own = image.node(self.state.me.id);
        !self.session.is_fenced()
            && own.is_some_and(|own| !own.fenced && Some(own.epoch) == self.session.broker_epoch())
    }

    async fn is_orphan(&self) -> bool {
        if self.state.log().is_local() {
            return false; // there is no shared store to ask
        }
        let Some(last) = self.state.last_controller() else {
            return false;
        };
        // If this broker was the last controller, only the others know whether it was replaced.
        if last.controller == self.state.me.id || !self.has_stopped_leading(&last).await {
            return false;
        }
        // A log that has ended stays unchanged, while a controller works in the next store.
        if has_log_ended(&self.state.image()) {
            return false;
        }
        let (log, next) = (self.state.log(), self.state.offset().next());
        let is_unchanged = log.is_unchanged(last.epoch, next);
        reactor::timeout(self.silent_max(), is_unchanged)
            .await
            .unwrap_or(false)
    }

    async fn has_stopped_leading(&self, last: &Leadership) -> bool {
        if self.state.is_gone(last.epoch) {
            return true;
        }
        let (Some(peers), Some(heartbeat)) = (self.router.peers(), self.heartbeat()) else {
            return false;
        };
        let asked = async {
            let question = Question::Decide(Box::new(Request::BrokerHeartbeat(heartbeat)));
            peers.connect(&last.endpoint).await?.ask(question.encode()).await
        };
        match reactor::timeout(self.silent_max(), asked).await {
            Ok(Ok(reply)) => matches!(Reply::decode(&reply), Ok(Reply::NotController { .. })),
            Ok(Err(PeerError::Refused)) => {
                self.state.gone(last.epoch);
                true
            }
            Ok(Err(PeerError::Unreachable(_) | PeerError::Lost(_))) | Err(_) => false,
        }
    }
}
