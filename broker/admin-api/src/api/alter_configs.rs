//! AlterConfigs: the older API, which replaces all dynamic configs of a resource (KIP-133).

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use config::Resource;
use kafka_protocol::messages::alter_configs_response::AlterConfigsResourceResponse;
use kafka_protocol::messages::{AlterConfigsRequest, AlterConfigsResponse};
use metadata::controller::{AlterConfigs, AlterConfigsResource};
use shard::Shard;
use types::{AclOperation, ResourceType};

use crate::handling::{altered, changed_listeners, cordon};

pub static API: Api = Api::new(33, "AlterConfigs", (0, 2), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::AlterConfigs, ResourceType::Cluster),
    (AclOperation::AlterConfigs, ResourceType::Topic),
    (AclOperation::AlterConfigs, ResourceType::Group),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: AlterConfigsRequest = call.decode()?;
    let resources = request
        .resources
        .into_iter()
        .map(|resource| AlterConfigsResource {
            resource_type: resource.resource_type,
            name: resource.resource_name.to_string(),
            configs: resource
                .configs
                .into_iter()
                .map(|config| {
                    (
                        config.name.to_string(),
                        config.value.map(|value| value.to_string()),
                    )
                })
                .collect(),
        });
    let (resources, denied) = altered::permitted(&call, resources, |resource| {
        (resource.resource_type, resource.name.as_str())
    });
    let (resources, refused) = changed_listeners::checked(
        &shard,
        resources,
        |resource| (resource.resource_type, resource.name.as_str()),
        |view, current, resource| {
            let configs = resource.configs.iter();
            let configs: Vec<_> = configs
                .map(|(name, value)| (name.as_str(), value.as_deref()))
                .collect();
            view.replace(Resource::Broker, current, &configs)
        },
    )
    .await;
    let alter = AlterConfigs {
        resources,
        validate_only: request.validate_only,
    };
    let asked: Vec<(i8, String)> = alter
        .resources
        .iter()
        .map(|resource| (resource.resource_type, resource.name.clone()))
        .collect();
    let answered = call.control(&shard, alter).await;
    if answered.is_ok() {
        cordon::report(&shard).await;
    }
    let results = altered::results(asked, answered).into_iter();
    let results = results.chain(denied).chain(refused);
    let responses = results.map(|altered| {
        AlterConfigsResourceResponse::default()
            .with_resource_type(altered.resource_type)
            .with_resource_name(altered.name)
            .with_error_code(altered.code)
            .with_error_message(altered.message)
    });
    call.reply(&AlterConfigsResponse::default().with_responses(responses.collect()))
}
