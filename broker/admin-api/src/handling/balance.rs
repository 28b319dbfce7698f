//! Authorizes the requests of the balancer's admin API, passes them to the service, and reports decommissions to the audit trail.

use api::handling::brokers::require_broker;
use audit::Change;
use balancer::{BalanceRequest, BalanceResponse, Selection, Status};
use bytes::Bytes;
use net::activity;
use node::access::RequestContext;
use serde_json::Value;
use service_calls::{BalanceCall, BalanceHandle};
use shard::Shard;
use types::{AclOperation, ErrorCode, Refusal, ResourceType};

use super::service_access::{audit, authorize};

/// The encoded response or refusal.
pub async fn answer(
    shard: &Shard,
    context: &mut RequestContext,
    request: Value,
    is_forwarded: bool,
) -> Bytes {
    context.audit_as("BalancerAdmin");
    let call = serde_json::from_value(request).map(|request| BalanceCall {
        request,
        is_forwarded,
    });
    let response = match call {
        Ok(call) => respond(shard, context, call).await,
        Err(_) => Err(Refusal::new(
            ErrorCode::InvalidRequest,
            "The broker does not know this request to the balancer. Use a command of the broker's version.",
        )),
    };
    match matches!(response, Ok(BalanceResponse::Report(_))) {
        // A report has up to some megabytes.
        true => reactor::background_low_priority(move || activity::encode(&response)).await,
        false => activity::encode(&response),
    }
}

async fn respond(
    shard: &Shard,
    context: &RequestContext,
    call: BalanceCall,
) -> Result<BalanceResponse, Refusal> {
    let (operation, topics) = needs(&call);
    authorize(context, operation, topics)?;
    let balancer = shard.node.extensions.get::<BalanceHandle>();
    // The broker that the client has asked audits the request and hides topics, because only it knows the user.
    if call.is_forwarded {
        require_broker(shard, context)
            .map_err(|code| Refusal::new(code, "Only a broker may forward a request."))?;
        return balancer.ask(call).await;
    }
    let change = change_of(&call.request);
    let mut response = balancer.ask(call).await;
    audit(context, change.as_ref(), &response);
    if let Ok(BalanceResponse::Status(status)) = &mut response {
        hide(status, |topic| {
            context.allows(AclOperation::Describe, ResourceType::Topic, topic)
        });
    }
    response
}

/// The operation that the client needs on the cluster, and the topics on which it needs the same one.
fn needs(call: &BalanceCall) -> (AclOperation, &[String]) {
    match &call.request {
        _ if call.is_forwarded => (AclOperation::ClusterAction, &[]),
        BalanceRequest::Report => (AclOperation::ClusterAction, &[]),
        BalanceRequest::Status { .. } => (AclOperation::Describe, &[]),
        BalanceRequest::Decommission { .. } | BalanceRequest::CancelDecommission { .. } => {
            (AclOperation::Alter, &[])
        }
        BalanceRequest::NoteThrottles { topics, .. } => (AclOperation::AlterConfigs, topics.as_slice()),
    }
}

/// `None`: the request changes nothing, or it only announces changes of configs, which have their own events.
fn change_of(request: &BalanceRequest) -> Option<Change> {
    match request {
        BalanceRequest::Decommission {
            selection,
            validate_only: false,
        } => Some(Change::DecommissionRequested {
            subject: subject(selection),
        }),
        BalanceRequest::CancelDecommission { selection } => Some(Change::DecommissionCancelled {
            subject: subject(selection),
        }),
        BalanceRequest::Decommission { .. }
        | BalanceRequest::Status { .. }
        | BalanceRequest::NoteThrottles { .. }
        | BalanceRequest::Report => None,
    }
}

fn subject(selection: &Selection) -> String {
    match selection {
        Selection::Brokers(ids) => {
            let brokers = ids.iter().map(|id| format!("broker {id}"));
            Vec::from_iter(brokers).join(", ")
        }
        Selection::From(id) => format!("all brokers from {id} on"),
        Selection::Directory { broker, path } => format!("log directory {path} of broker {broker}"),
    }
}

/// Removes the names of topics that the user may not describe. Counts stay.
fn hide(status: &mut Status, may_describe: impl Fn(&str) -> bool) {
    let preview = status.preview.as_mut().map(|preview| &mut preview.first);
    let lists = [&mut status.running, &mut status.planned.first];
    for steps in lists.into_iter().chain(preview) {
        steps.retain(|step| may_describe(&step.topic));
    }
    for obstacle in &mut status.obstacles {
        obstacle.partitions.retain(|(topic, _)| may_describe(topic));
    }
}

#[cfg(test)]
mod tests {
    use balancer::{Cause, Obstacle, StepStatus, Steps};
    use config::BalanceGoal;

    use super::*;

    fn decommission(validate_only: bool) -> BalanceRequest {
        BalanceRequest::Decommission {
            selection: Selection::Brokers(vec![4, 5]),
            validate_only,
        }
    }

    /// Breaks in production: a user who may only describe the cluster learns the names of all topics.
    #[test]
    fn a_status_names_only_topics_that_the_user_may_describe() {
        let topics = ["orders", "salaries"];
        let steps = Vec::from(topics.map(|topic| StepStatus {
            topic: topic.to_owned(),
            partition: 0,
            goal: BalanceGoal::Load,
            reason: String::new(),
            from: vec![1],
            to: vec![2],
            directory: None,
            bytes: 1,
            copied_bytes: 0,
        }));
        let planned = Steps {
            count: 2,
            bytes: 2,
            first: steps.clone(),
        };
        let mut status = Status {
            running: steps,
            preview: Some(planned.clone()),
            planned,
            obstacles: vec![Obstacle {
                goal: BalanceGoal::Heal,
                cause: Cause::NoLeader,
                broker: None,
                message: String::new(),
                partition_count: 2,
                partitions: topics.map(|topic| (topic.to_owned(), 0)).into(),
            }],
            ..Status::default()
        };
        hide(&mut status, |topic| topic == "orders");
        let json = serde_json::json!(status).to_string();
        assert_eq!(
            (json.matches("orders").count(), json.contains("salaries")),
            (4, false)
        );
        assert_eq!(
            (status.planned.count, status.obstacles[0].partition_count),
            (2, 2)
        );
    }

    /// Breaks in production: a user passes a request off as forwarded, and so escapes the audit trail and sees all topics.
    #[test]
    fn only_brokers_forward_requests() {
        let operation = |request, is_forwarded| {
            let call = BalanceCall {
                request,
                is_forwarded,
            };
            needs(&call).0
        };
        let status = BalanceRequest::Status { with_preview: false };
        assert_eq!(operation(status.clone(), false), AclOperation::Describe);
        assert_eq!(operation(decommission(true), false), AclOperation::Alter);
        for request in [status, decommission(false)] {
            assert_eq!(operation(request, true), AclOperation::ClusterAction);
        }
    }

    /// Breaks in production: the audit trail lacks a decommission, or has one that was only a dry run.
    #[test]
    fn a_decommission_is_a_change_and_its_dry_run_is_none() {
        let subject = "broker 4, broker 5".to_owned();
        let requested = Change::DecommissionRequested { subject };
        assert_eq!(change_of(&decommission(false)), Some(requested));
        assert_eq!(change_of(&decommission(true)), None);
    }
}
