//! Authorizes the requests of the admin API of mirrors, passes them to the service, and reports changes to the audit trail.

use audit::Change;
use config::MirrorLink;
use mirror::{LinkChange, MirrorRequest, MirrorResponse, Refusal, RollbackStep, status};
use node::access::RequestContext;
use serde_json::Value;
use service_calls::{MirrorCall, MirrorHandle};
use shard::Shard;
use types::{AclOperation, ErrorCode, ResourceType};

use super::service_access;

pub async fn answer(
    shard: &Shard,
    context: &mut RequestContext,
    request: Value,
) -> Result<MirrorResponse, Refusal> {
    context.audit_as("MirrorAdmin");
    let request: MirrorRequest = serde_json::from_value(request).map_err(|_| {
        let message =
            "The broker does not know this request about mirrors. Use a command of the broker's version.";
        Refusal::new(ErrorCode::InvalidRequest, message)
    })?;
    authorize(context, &request)?;
    let change = change_of(&request);
    let call = MirrorCall {
        request,
        visible_topics: context.for_coordinator().visible_topics,
    };
    let mut response = shard.node.extensions.get::<MirrorHandle>().ask(call).await;
    service_access::audit(context, change.as_ref(), &response);
    if let Ok(MirrorResponse::Status(links)) = &mut response {
        let may_describe = |of, name: &str| context.allows(AclOperation::Describe, of, name);
        for link in links {
            status::hide(
                link,
                |topic| may_describe(ResourceType::Topic, topic),
                |group| may_describe(ResourceType::Group, group),
            );
        }
    }
    response
}

/// A check changes nothing, but it makes the broker connect to an address of the user's choice, with the broker's files.
fn authorize(context: &RequestContext, request: &MirrorRequest) -> Result<(), Refusal> {
    let (operation, topics): (_, &[String]) = match request {
        MirrorRequest::Status { topics, .. } => (AclOperation::Describe, topics),
        MirrorRequest::Progress { .. } | MirrorRequest::LinkTask { .. } => (AclOperation::ClusterAction, &[]),
        MirrorRequest::Check(_)
        | MirrorRequest::Create(_)
        | MirrorRequest::Alter { .. }
        | MirrorRequest::Pause { .. }
        | MirrorRequest::Resume { .. }
        | MirrorRequest::Rehearse { .. }
        | MirrorRequest::Promote { .. }
        | MirrorRequest::CancelPromotion { .. }
        | MirrorRequest::Failover { .. }
        | MirrorRequest::Rollback { .. }
        | MirrorRequest::Delete { .. } => (AclOperation::Alter, &[]),
    };
    service_access::authorize(context, operation, topics)
}

/// `None`: the request changes nothing.
fn change_of(request: &MirrorRequest) -> Option<Change> {
    let (action, link, details) = match request {
        MirrorRequest::Create(link) => ("create", &link.name, settings(link)),
        MirrorRequest::Alter { link, change } => ("alter", link, changed_settings(change)),
        MirrorRequest::Pause { link } => ("pause", link, String::new()),
        MirrorRequest::Resume {
            link,
            topics,
            truncates,
        } => match truncates {
            true => ("truncate", link, named(topics)),
            false => ("resume", link, String::new()),
        },
        MirrorRequest::Promote { link, topics } => ("promote", link, named(topics)),
        MirrorRequest::CancelPromotion { link, topics } => ("cancel-promotion", link, named(topics)),
        MirrorRequest::Failover { link, topics } => ("failover", link, named(topics)),
        MirrorRequest::Rollback { link, topics, step } => match step {
            RollbackStep::Begin => ("rollback", link, named(topics)),
            RollbackStep::Cancel => ("cancel-rollback", link, named(topics)),
            RollbackStep::Discard => ("discard", link, named(topics)),
            RollbackStep::Describe | RollbackStep::Ends | RollbackStep::CheckDiscard => return None,
        },
        MirrorRequest::Delete { link } => ("delete", link, String::new()),
        MirrorRequest::Check(_)
        | MirrorRequest::Rehearse { .. }
        | MirrorRequest::Status { .. }
        | MirrorRequest::Progress { .. }
        | MirrorRequest::LinkTask { .. } => return None,
    };
    let operation = match request {
        MirrorRequest::Create(_) => AclOperation::Create,
        MirrorRequest::Delete { .. } => AclOperation::Delete,
        _ => AclOperation::Alter,
    };
    Some(Change::MirrorChanged {
        action,
        operation,
        link: link.clone(),
        details,
    })
}

fn named(topics: &[String]) -> String {
    match topics.is_empty() {
        true => "all topics".to_owned(),
        false => format!("topics {}", topics.join(", ")),
    }
}

/// The settings that differ from their defaults. A link holds no secret.
fn settings(link: &MirrorLink) -> String {
    let unnamed = MirrorLink {
        name: String::new(),
        ..link.clone()
    };
    differences(
        serde_json::json!(unnamed),
        &serde_json::json!(MirrorLink::default()),
    )
}

fn changed_settings(change: &LinkChange) -> String {
    differences(
        serde_json::json!(change),
        &serde_json::json!(LinkChange::default()),
    )
}

fn differences(mut fields: Value, defaults: &Value) -> String {
    if let Some(fields) = fields.as_object_mut() {
        fields.retain(|name, value| defaults.get(name) != Some(&*value));
    }
    fields.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the audit trail does not say to which address a link was pointed, or who removed records.
    #[test]
    fn a_change_names_what_the_user_has_asked_for() {
        let described = |request: MirrorRequest| match change_of(&request)? {
            Change::MirrorChanged {
                action,
                link,
                details,
                ..
            } => Some(format!("{action} {link} {details}")),
            _ => None,
        };
        let link = Box::new(MirrorLink {
            name: "old".to_owned(),
            source: "kafka:9092".to_owned(),
            ..MirrorLink::default()
        });
        assert_eq!(described(MirrorRequest::Check(link.clone())), None);
        assert_eq!(
            described(MirrorRequest::Create(link)).as_deref(),
            Some(r#"create old {"source":"kafka:9092"}"#)
        );
        let resume = MirrorRequest::Resume {
            link: "old".to_owned(),
            topics: vec!["a".to_owned(), "b".to_owned()],
            truncates: true,
        };
        assert_eq!(described(resume).as_deref(), Some("truncate old topics a, b"));
    }
}
