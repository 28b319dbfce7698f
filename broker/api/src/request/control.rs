//! Passes a client's request to the controller. The broker that handles the request reports its changes to the audit trail.

use audit::{Asked, Change};
use metadata::controller::{ApiError, Request, Response};
use shard::Shard;
use types::{ErrorCode, RequestOf};

use super::Call;

impl Call {
    /// Sends a client's request to the controller, and logs the changes.
    pub async fn control<R: RequestOf<Request, Any = Response>>(
        &self,
        shard: &Shard,
        request: R,
    ) -> Result<R::Response, ApiError> {
        R::response(self.control_any(shard, request.into_request()).await?).map_err(ApiError::of)
    }

    /// The part of [`Call::control`] that all types of request share, so that it is compiled once.
    async fn control_any(&self, shard: &Shard, request: Request) -> Result<Response, ApiError> {
        self.context.authorize_for_cluster().map_err(ApiError::of)?;
        let asked = Asked::of(&request, &shard.image());
        let response = match self.ask_controller(shard, request).await {
            Err(error) if error.code == ErrorCode::RequestTimedOut && !matches!(asked, Asked::Nothing) => {
                audit::may_have_changed(&self.context.requester());
                return Err(error);
            }
            answered => answered?,
        };
        for change in asked.changes(&response) {
            self.log(&change);
        }
        Ok(response)
    }

    /// Logs a change that this client made, and records it in the audit topic.
    pub fn log(&self, change: &Change) {
        audit::changed(&self.context.requester(), change, &self.request.header.client_id);
    }
}
