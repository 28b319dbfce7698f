//! DeleteAcls: deletes the access control entries that filters select.

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use kafka_protocol::messages::{DeleteAclsRequest, DeleteAclsResponse};
use metadata::acl::{AclBinding, AclFilter};
use metadata::controller::DeleteAcls;
use shard::Shard;
use types::{AclOperation, ResourceType};

use super::describe_acls::string;
use crate::handling::changed_acls::change;

pub static API: Api = Api::new(31, "DeleteAcls", (1, 3), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DeleteAclsRequest = call.decode()?;
    let count = request.filters.len();
    let filters = request.filters.into_iter().map(filter).collect();
    let deleted = change(&shard, &call, DeleteAcls { filters }, count).await;
    let results = deleted.into_iter().map(|result| match result {
        Ok(bindings) => {
            let matching = bindings.into_iter().map(matching).collect();
            DeleteAclsFilterResult::default().with_matching_acls(matching)
        }
        Err(error) => {
            let (code, message) = code_and_message(Err(error));
            DeleteAclsFilterResult::default()
                .with_error_code(code)
                .with_error_message(message)
        }
    });
    call.reply(&DeleteAclsResponse::default().with_filter_results(results.collect()))
}

fn filter(filter: DeleteAclsFilter) -> AclFilter {
    AclFilter {
        resource_type: filter.resource_type_filter,
        resource_name: string(filter.resource_name_filter),
        pattern_type: filter.pattern_type_filter,
        principal: string(filter.principal_filter),
        host: string(filter.host_filter),
        operation: filter.operation,
        permission_type: filter.permission_type,
    }
}

fn matching(binding: AclBinding) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_resource_type(binding.resource_type)
        .with_resource_name(text(binding.resource_name))
        .with_pattern_type(binding.pattern_type)
        .with_principal(text(binding.principal))
        .with_host(text(binding.host))
        .with_operation(binding.operation)
        .with_permission_type(binding.permission_type)
}
