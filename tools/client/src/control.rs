//! The cluster's controller, its features, and whether the metadata log takes writes.

use std::time::Duration;

use bytes::Bytes;
use config::SettingsComparison;
use kafka_protocol::messages::{
    ApiVersionsRequest, ApiVersionsResponse, DescribeClusterRequest, DescribeClusterResponse,
};
use net::activity::{self, Question};
use net::client::{Client, ClientError};
use net::control_state::{ControlState, TAG};
use net::metadata_log::LogPage;
use types::ErrorCode;

use super::{AskError, Cluster, refused, retry, text};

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
            let call = async |client: &Client| client.call(&request()).await;
            let asked = self.call_within(timeout, controller, &call).await;
            if let Some(own) = asked.ok().and_then(|answer| state(&answer)) {
                return Ok(Some(own));
            }
        }
        // Without a majority or a store, nobody can replace a controller that has died, so the brokers still name it.
        let controller = known.controller.filter(|_| known.refusal.is_none());
        Ok(Some(ControlState {
            controller,
            controller_epoch: controller.and(known.controller_epoch),
            ..known
        }))
    }

    /// A warning if the metadata cannot change now. Brokers then go on naming the leaders and the ISR of before the failure, so a dead
    /// replica seems to be in sync. Asks only the broker that gives the metadata. `None` also if that broker does not tell.
    #[reactor::boxed(?Send)]
    pub async fn stale_metadata(&self) -> Option<String> {
        staleness(self.known_state().await.ok()??)
    }

    /// The APIs of any broker, and the features of the cluster. Asks once.
    #[reactor::boxed(?Send)]
    pub async fn versions(&self) -> Result<ApiVersionsResponse, AskError> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(text("ringlog"))
            .with_client_software_version(text(env!("CARGO_PKG_VERSION")));
        let answer = self.ask_any(&request).await?;
        refused("versions", answer.error_code, None)?;
        Ok(answer)
    }

    /// Some committed records of the metadata log, from offset `from` on. Needs CLUSTER_ACTION, and no controller.
    #[reactor::boxed(?Send)]
    pub async fn metadata_log(&self, from: i64) -> Result<LogPage, AskError> {
        const WHAT: &str = "the metadata log";
        let answer = self
            .ask_about_cluster(WHAT, &Question::MetadataLog { from })
            .await?;
        activity::decode(&answer).ok_or(AskError::NotShown(WHAT))
    }

    /// The settings that must agree, and differ between live brokers. Needs DESCRIBE_CONFIGS on the cluster.
    #[reactor::boxed(?Send)]
    pub async fn compare_settings(&self) -> Result<SettingsComparison, AskError> {
        const WHAT: &str = "the differences between brokers";
        let answer = self.ask_about_cluster(WHAT, &Question::Settings).await?;
        activity::decode(&answer).ok_or(AskError::NotShown(WHAT))
    }

    /// Asks a question that any broker can answer.
    async fn ask_about_cluster(&self, what: &'static str, question: &Question) -> Result<Bytes, AskError> {
        let request = DescribeClusterRequest::default()
            .with_endpoint_type(1)
            .with_unknown_tagged_field(activity::TAG, activity::encode(question));
        retry(self.timeout(), async || {
            let mut answer = self.ask_any(&request).await?;
            // An earlier release rejects a question that it does not know.
            if answer.error_code != ErrorCode::InvalidRequest.code() {
                refused(what, answer.error_code, None)?;
            }
            let answer = answer.unknown_tagged_fields.remove(&activity::TAG);
            answer.ok_or(AskError::NotShown(what))
        })
        .await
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

fn staleness(state: ControlState) -> Option<String> {
    let cause = match state.refusal {
        Some((reason, _)) => format!("the metadata log takes no writes ({reason})"),
        None if state.controller.is_none() => "no controller is active".to_owned(),
        None => return None,
    };
    Some(format!(
        "brokers, leaders and in-sync replicas may be out of date: {cause}"
    ))
}

fn request() -> DescribeClusterRequest {
    DescribeClusterRequest::default()
        .with_endpoint_type(1)
        .with_unknown_tagged_field(TAG, Bytes::new())
}

fn state(answer: &DescribeClusterResponse) -> Option<ControlState> {
    ControlState::decode(answer.unknown_tagged_fields.get(&TAG)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: all replicas seem to be in sync while most brokers are dead.
    #[test]
    fn metadata_is_stale_without_a_controller_that_can_write() {
        let of = |controller, refusal| {
            staleness(ControlState {
                controller,
                refusal,
                ..ControlState::default()
            })
        };
        assert_eq!(of(Some(1), None), None);
        assert!(of(None, None).unwrap().ends_with("no controller is active"));
        let refusal = ("no majority".to_owned(), Duration::ZERO);
        assert!(of(Some(1), Some(refusal)).unwrap().ends_with("(no majority)"));
    }
}
