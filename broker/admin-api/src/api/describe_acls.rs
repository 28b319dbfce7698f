//! DescribeAcls: lists access control entries.

use std::collections::BTreeMap;
use std::rc::Rc;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use kafka_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use kafka_protocol::messages::{DescribeAclsRequest, DescribeAclsResponse};
use kafka_protocol::protocol::StrBytes;
use metadata::acl::AclFilter;
use shard::Shard;
use types::{AclOperation, ErrorCode, ResourceType};

use crate::handling::changed_acls::NO_AUTHORIZER;

pub static API: Api = Api::new(29, "DescribeAcls", (1, 3), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Cluster)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeAclsRequest = call.decode()?;
    let image = shard.image();
    let refuse = |code: ErrorCode, message: &str| {
        DescribeAclsResponse::default()
            .with_error_code(code.code())
            .with_error_message((!message.is_empty()).then(|| text(message)))
    };
    if let Err(code) = call.context.authorize_for_cluster() {
        return call.reply(&refuse(code, ""));
    }
    // Without an authorizer, operators still see what they have adopted from Kafka.
    if !call.context.has_authorizer() && image.acls().is_empty() {
        return call.reply(&refuse(ErrorCode::SecurityDisabled, NO_AUTHORIZER));
    }
    let filter = AclFilter {
        resource_type: request.resource_type_filter,
        resource_name: string(request.resource_name_filter),
        pattern_type: request.pattern_type_filter,
        principal: string(request.principal_filter),
        host: string(request.host_filter),
        operation: request.operation,
        permission_type: request.permission_type,
    };
    if let Err(error) = filter.check() {
        return call.reply(&refuse(ErrorCode::InvalidRequest, &error.to_string()));
    }
    let mut resources: BTreeMap<(i8, i8, &str), Vec<AclDescription>> = BTreeMap::new();
    let found = image.acls().iter().filter(|entry| filter.selects(entry));
    for entry in found {
        let resource = (
            entry.resource_type,
            entry.pattern_type,
            entry.resource_name.as_str(),
        );
        resources.entry(resource).or_default().push(
            AclDescription::default()
                .with_principal(text(entry.principal.as_str()))
                .with_host(text(entry.host.as_str()))
                .with_operation(entry.operation)
                .with_permission_type(entry.permission_type),
        );
    }
    let resources = resources
        .into_iter()
        .map(|((resource_type, pattern_type, name), acls)| {
            DescribeAclsResource::default()
                .with_resource_type(resource_type)
                .with_pattern_type(pattern_type)
                .with_resource_name(text(name))
                .with_acls(acls)
        });
    call.reply(&DescribeAclsResponse::default().with_resources(resources.collect()))
}

pub(super) fn string(text: Option<StrBytes>) -> Option<String> {
    text.map(|text| text.to_string())
}
