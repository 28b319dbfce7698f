//! Changes of access control entries: CreateAcls and DeleteAcls.

use api::request::Call;
use metadata::controller::{ApiError, Request, Response};
use shard::Shard;
use types::{ErrorCode, RequestOf};

/// Kafka's message.
pub const NO_AUTHORIZER: &str = "No Authorizer is configured.";

type Results<T> = Vec<Result<T, ApiError>>;

/// The controller's results for the `count` parts of a request.
pub async fn change<T: Clone>(
    shard: &Shard,
    call: &Call,
    request: impl RequestOf<Request, Any = Response, Response = Results<T>>,
    count: usize,
) -> Results<T> {
    let results = match call.context.has_authorizer() {
        true => call.control(shard, request).await,
        false => Err(ApiError::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER)),
    };
    results.unwrap_or_else(|error| vec![Err(error); count])
}
