//! The cluster's controller, and whether the metadata log takes writes.

use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::{DescribeClusterRequest, DescribeClusterResponse};
use net::client::ClientError;
use net::control_state::{ControlState, TAG};

use super::{AskError, Cluster};

/// For the controller, which may be the one that does not answer: what another broker knows is told then.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(3);

impl Cluster {
    /// The state as the controller reports it, or else as the asked broker knows it. `None`: the cluster is not ringlog, or has an earlier
    /// version.
    pub(crate) async fn control_state(&self) -> Result<Option<ControlState>, AskError> {
        let Some(known) = self.known_state().await? else {
            return Ok(None);
        };
        let live = known.controller.filter(|id| self.brokers().contains_key(id));
        if let Some(controller) = live {
            let timeout = CONTROLLER_TIMEOUT.min(self.broker_timeout());
            let asked = self.ask_broker_within(timeout, controller, &request()).await;
            if let Some(own) = asked.ok().and_then(|answer| state(&answer)) {
                return Ok(Some(own));
            }
        }
        // Without a majority or a store, nobody can replace a controller that has died, so the brokers still name it.
        let controller = known.controller.filter(|_| known.refusal.is_none());
        Ok(Some(ControlState { controller, ..known }))
    }

    /// Other clusters are not asked ringlog's own questions.
    pub(crate) async fn is_ringlog(&self) -> Result<bool, AskError> {
        Ok(self.known_state().await?.is_some())
    }

    async fn known_state(&self) -> Result<Option<ControlState>, AskError> {
        match self.ask_any(&request()).await {
            Err(AskError::Connection(ClientError::NotServed { .. })) => Ok(None),
            answer => Ok(state(&answer?)),
        }
    }
}

fn request() -> DescribeClusterRequest {
    DescribeClusterRequest::default()
        .with_endpoint_type(1)
        .with_unknown_tagged_field(TAG, Bytes::new())
}

fn state(answer: &DescribeClusterResponse) -> Option<ControlState> {
    ControlState::decode(answer.unknown_tagged_fields.get(&TAG)?)
}
