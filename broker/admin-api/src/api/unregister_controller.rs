//! UnregisterController: removes a dedicated controller that will not come back (KIP-1312).

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::request::{Call, Outcome};
use metadata::controller::{ApiError, unregister_controller};
use net::messages::{UnregisterControllerRequest, UnregisterControllerResponse};
use shard::Shard;
use types::{AclOperation, BrokerId, ResourceType};

pub static API: Api = Api::of_quorum(94, "UnregisterController", (0, 0), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: UnregisterControllerRequest = call.decode()?;
    let result = unregister(&shard, &call, BrokerId(request.controller_id)).await;
    let mut response = UnregisterControllerResponse::default();
    (response.error_code, response.error_message) = code_and_message(result);
    call.reply(&response)
}

async fn unregister(shard: &Shard, call: &Call, id: BrokerId) -> Result<(), ApiError> {
    let request = unregister_controller(id, &shard.image()).map_err(|unknown| {
        // A client without the ACL must not learn which ids are controllers.
        call.context
            .authorize_for_cluster()
            .map_or_else(ApiError::of, |()| unknown)
    })?;
    call.control(shard, request).await
}
