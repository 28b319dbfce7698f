//! The state that the balancer's tasks on the main thread share.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use balancer::Steps;
use metadata::controller::{ApiError, BalanceCommand, Request, Response};
use metadata::image::ClusterImage;
use node::Node;
use reactor::Instant;
use reactor::sync::Budget;
use shard::Router;
use types::{ControllerEpoch, ErrorCode, Refusal};

use super::forwarding;
use super::metrics::BalancerMetrics;
use super::term::Term;
use crate::Broker;
use crate::local::{self, KeptClient};

/// The session and the controller can change without a new image.
pub const CONTROLLER_POLL: Duration = Duration::from_millis(500);

pub struct Host {
    pub node: Arc<Node>,
    pub main: Rc<Router>,
    pub metrics: Arc<BalancerMetrics>,
    /// The latest term, until its task ends.
    pub term: RefCell<Option<Rc<Term>>>,
    /// One slot. A decommission holds it from its check until the image has the order, so that the next check sees that order.
    pub orders: Budget,
    /// One slot, so that previews use at most one core.
    pub previews: Budget,
    /// The result of the last preview, and when it was ready.
    pub last_preview: RefCell<Option<(Instant, Steps)>>,
    /// For requests to the controller's broker.
    pub forwarder: KeptClient,
}

impl Host {
    pub fn new(broker: &Broker<'_>, metrics: Arc<BalancerMetrics>) -> Host {
        Host {
            node: broker.node.clone(),
            main: broker.main.clone(),
            metrics,
            term: RefCell::default(),
            orders: Budget::new(1),
            previews: Budget::new(1),
            last_preview: RefCell::default(),
            forwarder: KeptClient::new(forwarding::STATUS_TIMEOUT),
        }
    }

    /// The epoch in which this broker is the controller, or its stand-in. Without a live session, another broker may have succeeded it.
    pub fn controller_epoch(&self) -> Option<ControllerEpoch> {
        let control = &self.node.control;
        let standing_in = control.stand_in().filter(|(id, _)| *id == self.node.id);
        let leading = control.leading().or(standing_in.map(|(_, epoch)| epoch));
        leading.filter(|_| self.node.session.is_live(reactor::now()))
    }

    /// Fails while the broker stops.
    pub async fn image(&self) -> Result<Arc<ClusterImage>, Refusal> {
        local::image(&self.main).await.ok_or_else(Refusal::busy)
    }

    /// Sends a command that was decided in `epoch`, unless that has ended. Resolves when all shards of this broker have the change.
    pub async fn command(
        &self,
        epoch: ControllerEpoch,
        command: BalanceCommand,
    ) -> Result<Vec<Result<(), ApiError>>, ApiError> {
        if self.controller_epoch() != Some(epoch) {
            let message = "The controller has changed. Try again.";
            return Err(ApiError::new(ErrorCode::NotController, message));
        }
        match local::control(&self.main, Request::Balance(command)).await? {
            Response::Balance(results) => Ok(results),
            _ => Err(local::other_response()),
        }
    }
}
