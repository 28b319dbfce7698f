//! Authorizes and audits the requests about the metadata store.

use audit::Change;
use metadata::controller::{Request, Response, StoreCommand};
use node::access::RequestContext;
use shard::Shard;
use types::{AclOperation, ErrorCode, Refusal, StoreAction, StoreStatus};

use super::service_access::{audit, authorize};

pub async fn answer(
    shard: &Shard,
    context: &mut RequestContext,
    action: StoreAction,
) -> Result<StoreStatus, Refusal> {
    context.audit_as("StoreAdmin");
    let operation = match action {
        StoreAction::Status => AclOperation::Describe,
        StoreAction::DryRun | StoreAction::Move => AclOperation::Alter,
    };
    authorize(context, operation, &[])?;
    let before = shard.node.control.store();
    let status = match shard
        .call_controller(Request::Store(StoreCommand::Survey(action)))
        .await
    {
        Ok(Response::Store(Some(status))) => Ok(status),
        Ok(_) => Err(Refusal::new(
            ErrorCode::UnknownServerError,
            "The answer has no status.",
        )),
        Err(error) => Err(Refusal::new(error.code, error.to_string())),
    };
    let change = match &status {
        _ if action != StoreAction::Move => None,
        Ok(status) if status.store == before => None,
        Ok(status) => Some(status.store.clone()),
        Err(_) => Some(String::new()),
    };
    audit(
        context,
        change.map(|to| Change::StoreMoved { to }).as_ref(),
        &status,
    );
    status
}
