//! Authorization and auditing for the admin APIs of services, whose errors are [`Refusal`]s.

use audit::Change;
use node::access::RequestContext;
use types::{AclOperation, ErrorCode, Refusal, ResourceType};

/// Requires the operation on the cluster and on each of the topics.
pub fn authorize(
    context: &RequestContext,
    operation: AclOperation,
    topics: &[String],
) -> Result<(), Refusal> {
    let name = operation.name();
    let allowed = context.require_on_cluster(operation);
    allowed.map_err(|code| Refusal::new(code, format!("The request needs {name} on the cluster.")))?;
    topics.iter().try_for_each(|topic| {
        let allowed = context.require(operation, ResourceType::Topic, topic);
        allowed.map_err(|code| Refusal::new(code, format!("The request needs {name} on topic {topic}.")))
    })
}

/// Reports the change that a request has asked for, unless it has certainly failed.
pub fn audit<T>(context: &RequestContext, change: Option<&Change>, response: &Result<T, Refusal>) {
    match (change, response) {
        (Some(change), Ok(_)) => {
            let client_id = context.connection.client_id.borrow().clone();
            audit::changed(&context.requester(), change, &client_id);
        }
        (Some(_), Err(refusal)) if refusal.code == ErrorCode::RequestTimedOut => {
            audit::may_have_changed(&context.requester());
        }
        _ => {}
    }
}
