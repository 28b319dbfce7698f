//! CreateAcls: adds access control entries.

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::request::{Call, Outcome};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::create_acls_response::AclCreationResult;
use kafka_protocol::messages::{CreateAclsRequest, CreateAclsResponse};
use metadata::acl::AclBinding;
use metadata::controller::CreateAcls;
use shard::Shard;
use types::{AclOperation, ResourceType};

use crate::handling::changed_acls::change;

pub static API: Api = Api::new(30, "CreateAcls", (1, 3), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: CreateAclsRequest = call.decode()?;
    let count = request.creations.len();
    let bindings = request.creations.into_iter().map(binding).collect();
    let created = change(&shard, &call, CreateAcls { bindings }, count).await;
    let results = created.into_iter().map(|result| {
        let (code, message) = code_and_message(result);
        AclCreationResult::default()
            .with_error_code(code)
            .with_error_message(message)
    });
    call.reply(&CreateAclsResponse::default().with_results(results.collect()))
}

fn binding(creation: AclCreation) -> AclBinding {
    AclBinding {
        resource_type: creation.resource_type,
        resource_name: creation.resource_name.to_string(),
        pattern_type: creation.resource_pattern_type,
        principal: creation.principal.to_string(),
        host: creation.host.to_string(),
        operation: creation.operation,
        permission_type: creation.permission_type,
    }
}
