//! Asks the controller whether nodes may stop now, and what their stop would cost.

use bytes::Bytes;
use net::activity::{self, Question};
use types::{ErrorCode, StopCheck, StopCost, StopQuestion};

use crate::service_api::ServiceApi;
use crate::{AskError, Cluster, retry};

const WHAT: &str = "the cost of a stop";

const API: ServiceApi = ServiceApi {
    what: WHAT,
    absent: || AskError::NotShown(WHAT),
    remedy_if_large: "name fewer nodes",
};

impl Cluster {
    /// For brokers or dedicated controllers that would stop together. Fails while no controller answers.
    #[reactor::boxed(?Send)]
    pub async fn check_stop(&self, nodes: &[i32]) -> Result<StopCheck, AskError> {
        // Asked first, because each denial is an event in the audit trail, and the console repeats the question.
        if !self.may_describe().await? {
            let cost = StopCost::lasting(
                "not_permitted",
                "this user may not describe the cluster, so the cost is unknown",
                "allow DESCRIBE on the cluster",
            );
            return Ok(StopCheck::new(nodes.to_vec(), vec![cost]));
        }
        let mut checks = self.check_stops(StopQuestion::Together(nodes.to_vec())).await?;
        checks.pop().ok_or_else(|| API.lacks("a result"))
    }

    /// Needs DESCRIBE on the cluster.
    #[reactor::boxed(?Send)]
    pub(crate) async fn check_stops(&self, stops: StopQuestion) -> Result<Vec<StopCheck>, AskError> {
        let question = Question::Stop { stops };
        retry(self.timeout(), async || {
            let mut answer = decoded(API.ask_any(self, &question).await);
            // For the rolling upgrade from 0.7.0: any upgraded broker can answer.
            for broker in self.brokers().into_keys() {
                if !matches!(answer, Err(AskError::NotShown(_))) {
                    break;
                }
                match decoded(API.ask_broker(self, broker, &question).await) {
                    Err(error) if error.is_lost_connection() => {}
                    other => answer = other,
                }
            }
            answer
        })
        .await
    }
}

fn decoded(json: Result<Bytes, AskError>) -> Result<Vec<StopCheck>, AskError> {
    match API.response(activity::decode(&json?)) {
        Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => Err((API.absent)()),
        checks => checks,
    }
}
