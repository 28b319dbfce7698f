//! IncrementalAlterConfigs: sets and deletes single configs, and changes the items of list configs (KIP-339).

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use config::{Change, Resource};
use kafka_protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use kafka_protocol::messages::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};
use metadata::controller::{
    AlteredResource, IncrementalAlterConfigs, IncrementalAlterConfigsResource, IncrementalOperation,
};
use metadata::image::ResourceKind;
use shard::Shard;
use types::{AclOperation, ResourceType};

use crate::handling::{altered, broker_loggers, changed_listeners, cordon};

pub static API: Api = Api::new(44, "IncrementalAlterConfigs", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::AlterConfigs, ResourceType::Cluster),
    (AclOperation::AlterConfigs, ResourceType::Topic),
    (AclOperation::AlterConfigs, ResourceType::Group),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: IncrementalAlterConfigsRequest = call.decode()?;
    let resources = request
        .resources
        .into_iter()
        .map(|resource| IncrementalAlterConfigsResource {
            resource_type: resource.resource_type,
            name: resource.resource_name.to_string(),
            operations: resource
                .configs
                .into_iter()
                .map(|config| IncrementalOperation {
                    name: config.name.to_string(),
                    operation: config.config_operation,
                    value: config.value.map(|value| value.to_string()),
                })
                .collect(),
        });
    let (resources, denied) = altered::permitted(&call, resources, |resource| {
        (resource.resource_type, resource.name.as_str())
    });
    let (loggers, resources): (Vec<_>, Vec<_>) = resources
        .into_iter()
        .partition(|resource| resource.resource_type == ResourceKind::BrokerLogger.id());
    let loggers = loggers.into_iter().map(|resource| AlteredResource {
        result: broker_loggers::alter(&shard, &call, &resource, request.validate_only),
        resource_type: resource.resource_type,
        name: resource.name,
    });
    let loggers = altered::results(Vec::new(), Ok(loggers.collect()));
    let (resources, refused) = changed_listeners::checked(
        &shard,
        resources,
        |resource| (resource.resource_type, resource.name.as_str()),
        |view, current, resource| {
            let operations = resource.operations.iter();
            let changes: Vec<_> = operations
                .filter_map(|one| {
                    let change = Change::from_code(one.operation, one.value.as_deref())?;
                    Some((one.name.as_str(), change))
                })
                .collect();
            view.alter(Resource::Broker, current, &changes)
        },
    )
    .await;
    let alter = IncrementalAlterConfigs {
        resources,
        validate_only: request.validate_only,
    };
    let asked: Vec<(i8, String)> = alter
        .resources
        .iter()
        .map(|resource| (resource.resource_type, resource.name.clone()))
        .collect();
    // Operators need other log levels most when the cluster has no controller.
    let answered = if asked.is_empty() {
        Ok(Vec::new())
    } else {
        call.control(&shard, alter).await
    };
    if answered.is_ok() && !asked.is_empty() {
        cordon::report(&shard).await;
    }
    let results = altered::results(asked, answered).into_iter();
    let results = results.chain(loggers).chain(denied).chain(refused);
    let responses = results.map(|altered| {
        AlterConfigsResourceResponse::default()
            .with_resource_type(altered.resource_type)
            .with_resource_name(altered.name)
            .with_error_code(altered.code)
            .with_error_message(altered.message)
    });
    call.reply(&IncrementalAlterConfigsResponse::default().with_responses(responses.collect()))
}
