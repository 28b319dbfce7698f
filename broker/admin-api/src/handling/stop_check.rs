//! Passes the question whether nodes may stop to the controller, and hides the topics that the client may not describe.

use std::collections::BTreeMap;

use metadata::controller::Request;
use node::access::RequestContext;
use shard::Shard;
use types::{AclOperation, Refusal, RequestOf, ResourceType, StopCheck, StopQuestion};

use super::service_access::authorize;

pub async fn answer(
    shard: &Shard,
    context: &mut RequestContext,
    question: StopQuestion,
) -> Result<Vec<StopCheck>, Refusal> {
    context.audit_as("StopCheck");
    authorize(context, AclOperation::Describe, &[])?;
    let response = shard.call_controller(Request::CheckStop(question)).await;
    let response = response.map_err(|error| Refusal::new(error.code, error.message.unwrap_or_default()))?;
    let mut checks =
        <StopQuestion as RequestOf<Request>>::response(response).map_err(|code| Refusal::new(code, ""))?;
    let mut visible: BTreeMap<String, bool> = BTreeMap::new();
    for check in &mut checks {
        check.name_only(&mut |topic| {
            let is_allowed = || context.allows(AclOperation::Describe, ResourceType::Topic, topic);
            *visible.entry(topic.to_owned()).or_insert_with(is_allowed)
        });
    }
    Ok(checks)
}
