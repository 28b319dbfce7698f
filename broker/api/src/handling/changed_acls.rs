//! Changes of access control entries: CreateAcls and DeleteAcls.

use metadata::controller::{ApiError, Request, Response};
use shard::Shard;
use types::ErrorCode;

use crate::request::{Call, Hangup};

/// Kafka's message.
pub const NO_AUTHORIZER: &str = "No Authorizer is configured.";

type Results<T> = Vec<Result<T, ApiError>>;

/// The controller's results for the `count` parts of a request. `results` returns other responses as the error.
pub async fn change<T: Clone>(
    shard: &Shard,
    call: &Call,
    request: Request,
    count: usize,
    results: fn(Response) -> Result<Results<T>, Response>,
) -> Result<Results<T>, Hangup> {
    if !call.context.has_authorizer() {
        let error = ApiError::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER);
        return Ok(vec![Err(error); count]);
    }
    match call.control(shard, request).await {
        Ok(response) => results(response).map_err(|other| Hangup::unexpected_response(&other)),
        Err(error) => Ok(vec![Err(error); count]),
    }
}
