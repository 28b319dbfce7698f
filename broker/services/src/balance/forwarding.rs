//! Passes a client's request on to the controller's broker. That one answers it or rejects it, so no request travels in a circle.

use std::pin::pin;
use std::time::Duration;

use balancer::{BalanceRequest, BalanceResponse};
use client::AskError;
use futures_util::future::{Either, select};
use types::{BrokerId, ErrorCode, Refusal};

use super::host::{CONTROLLER_POLL, Host};

/// More than the controller's broker lets a status wait.
pub const STATUS_TIMEOUT: Duration = Duration::from_secs(4);
/// For previews and changes. Within the 30 s of a command, so that the command gets an error that it can retry.
const PLAN_TIMEOUT: Duration = Duration::from_secs(25);
/// Far more than a status with the greatest number of moves.
const STATUS_BYTES_MAX: usize = 16 << 20;

pub async fn forward(host: &Host, request: &BalanceRequest) -> Result<BalanceResponse, Refusal> {
    let control = &host.node.control;
    let controller = control.controller_broker().filter(|id| *id != host.node.id);
    let controller = controller.ok_or_else(no_controller)?;
    // A machine that has lost power does not close its connections.
    let replaced = pin!(async {
        while control.controller_broker() == Some(controller) {
            reactor::sleep(CONTROLLER_POLL).await;
        }
    });
    match select(Box::pin(ask(host, controller, request)), replaced).await {
        Either::Left((answer, _)) => answer.map_err(|error| refusal(controller, error)),
        Either::Right(_) => Err(Refusal::new(
            ErrorCode::RequestTimedOut,
            "The controller has changed before it answered. Try again.",
        )),
    }
}

/// Clients retry this.
pub fn no_controller() -> Refusal {
    let message = "The balancer runs on the controller, and no controller is active now. Try again.";
    Refusal::new(ErrorCode::NotController, message)
}

async fn ask(
    host: &Host,
    controller: BrokerId,
    request: &BalanceRequest,
) -> Result<BalanceResponse, AskError> {
    let shared = host.forwarder.get(&host.node, &host.main).await?;
    if matches!(request, BalanceRequest::Status { with_preview: false }) {
        return shared.forward_balance(controller.0, request).await;
    }
    // A connection answers in order, so a slow request gets its own.
    let own = shared.beside_with_limit(PLAN_TIMEOUT, STATUS_BYTES_MAX);
    let own = own.with_broker_timeout(PLAN_TIMEOUT);
    own.forward_balance(controller.0, request).await
}

fn refusal(controller: BrokerId, error: AskError) -> Refusal {
    match error {
        AskError::NoBalancer => Refusal::new(
            ErrorCode::UnsupportedVersion,
            format!(
                "The controller, broker {controller}, runs an earlier version without the balancer. Upgrade all brokers first."
            ),
        ),
        // The user's own ACLs have been checked here.
        AskError::Refused {
            code: code @ ErrorCode::ClusterAuthorizationFailed,
            ..
        } => Refusal::new(
            code,
            format!(
                "Broker {controller} rejects the forwarded request: the brokers' principal needs CLUSTER_ACTION on the cluster."
            ),
        ),
        AskError::Refused { code, message, .. } => Refusal::new(code, message.unwrap_or_default()),
        error => {
            let code = match error.leaves_outcome_open() {
                true => ErrorCode::RequestTimedOut,
                false => ErrorCode::NotController,
            };
            Refusal::new(
                code,
                format!("The controller, broker {controller}, does not answer: {error}."),
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use net::client::ClientError;

    use super::*;

    /// Breaks in production: a command gives up during a failover, or retries for half a minute what only an upgrade can change.
    #[test]
    fn only_a_missing_answer_is_retriable() {
        let code = |error| refusal(BrokerId(1), error).code;
        let timeout = AskError::from(ClientError::Timeout(STATUS_TIMEOUT));
        assert_eq!(code(timeout), ErrorCode::RequestTimedOut);
        assert!(code(AskError::UnknownBroker { broker: 1 }).is_retriable());
        assert!(!code(AskError::NoBalancer).is_retriable());
        let of_rules = Refusal::new(ErrorCode::PolicyViolation, "Broker 3 is a voter.");
        let forwarded = AskError::Refused {
            what: "balancer".to_owned(),
            code: of_rules.code,
            message: Some(of_rules.message.clone()),
        };
        assert_eq!(refusal(BrokerId(1), forwarded), of_rules);
    }
}
