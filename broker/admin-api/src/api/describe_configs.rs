//! DescribeConfigs: current values, their sources and their documentation.

use std::rc::Rc;

use api::Api;
use api::handling::reply::{optional, text};
use api::request::{Call, EncodedList, Outcome};
use config::{ConfigRow, Detail};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use kafka_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use kafka_protocol::protocol::StrBytes;
use metadata::image::{ClusterImage, ConfigResource, ResourceKind};
use shard::topic_config::{overrides, view};
use shard::{Shard, TimeSlice};
use types::{AclOperation, ErrorCode, ResourceType};

use crate::handling::{broker_loggers, config_permission};

pub static API: Api = Api::new(32, "DescribeConfigs", (1, 4), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::DescribeConfigs, ResourceType::Cluster),
    (AclOperation::DescribeConfigs, ResourceType::Topic),
    (AclOperation::DescribeConfigs, ResourceType::Group),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeConfigsRequest = call.decode()?;
    let image = shard.image();
    let mut left_bytes = shard.node.memory.work_bytes;
    let mut describe = |resource: &DescribeConfigsResource| {
        let answer = DescribeConfigsResult::default()
            .with_resource_type(resource.resource_type)
            .with_resource_name(resource.resource_name.clone());
        let permitted = config_permission::authorize(&call, resource.resource_type, &resource.resource_name);
        if let Err(code) = permitted {
            return answer.with_error_code(code.code());
        }
        if left_bytes == 0 {
            let why =
                "The response is too large for the memory of this broker. Describe fewer resources at once.";
            return answer
                .with_error_code(ErrorCode::InvalidRequest.code())
                .with_error_message(Some(StrBytes::from_static_str(why)));
        }
        let names = asked_names(resource);
        let detail = Detail {
            names: names.as_deref(),
            synonyms: request.include_synonyms,
            documentation: request.include_documentation,
        };
        let described = match ResourceKind::from_id(resource.resource_type) {
            Some(ResourceKind::BrokerLogger) => {
                broker_loggers::describe(&shard, &resource.resource_name, detail.names)
            }
            kind => rows(&shard, &image, (kind, resource), detail)
                .map(|rows| rows.into_iter().map(result).collect()),
        };
        match described {
            Ok(configs) => {
                left_bytes = left_bytes.saturating_sub(configs.iter().map(memory_bytes).sum());
                answer.with_configs(configs)
            }
            Err((code, message)) => answer
                .with_error_code(code.code())
                .with_error_message(Some(text(message))),
        }
    };
    let (mut results, mut slice) = (EncodedList::new(call.version()), TimeSlice::begin());
    for resource in request.resources {
        slice.pause_if_over().await;
        results.push(&describe(&resource))?;
    }
    call.reply_with_list(&results, |results| {
        DescribeConfigsResponse::default().with_results(results)
    })
}

/// The memory of one config in a response, decoded and encoded. A name of a few bytes asks for hundreds of configs.
fn memory_bytes(config: &DescribeConfigsResourceResult) -> usize {
    let length = |text: &Option<StrBytes>| text.as_deref().map_or(0, str::len);
    let of_value = size_of_val(config) + 2 * (config.name.len() + length(&config.value));
    of_value * (1 + config.synonyms.len()) + 2 * length(&config.documentation)
}

/// `None` for all: Kafka treats an empty list of names like null.
fn asked_names(resource: &DescribeConfigsResource) -> Option<Vec<&str>> {
    let names = resource.configuration_keys.as_ref()?;
    (!names.is_empty()).then(|| names.iter().map(|name| &**name).collect())
}

fn rows(
    shard: &Shard,
    image: &ClusterImage,
    (kind, asked): (Option<ResourceKind>, &DescribeConfigsResource),
    detail: Detail<'_>,
) -> Result<Vec<ConfigRow>, (ErrorCode, String)> {
    let view = view(&shard.node, image);
    let name: &str = &asked.resource_name;
    match kind {
        Some(ResourceKind::Topic) => {
            if metadata::controller::validate_topic_name(name).is_err() {
                return Err((
                    ErrorCode::InvalidTopicException,
                    format!("Topic name '{name}' is not valid."),
                ));
            }
            let Some(topic) = image.topic_by_name(name) else {
                return Err((ErrorCode::UnknownTopicOrPartition, String::new()));
            };
            let view = view.among(topic.replica_count_max());
            Ok(view.describe_topic(overrides(image, &ConfigResource::topic(name)), detail))
        }
        Some(ResourceKind::Broker) if name.is_empty() => Ok(view.describe_all_brokers(detail)),
        Some(ResourceKind::Broker) => match name.parse::<i32>() {
            Ok(id) if id == shard.node.id.0 => {
                let broker_count = metadata::controller::broker_count(image, 0);
                Ok(view.among(broker_count).describe_broker(detail))
            }
            Ok(_) => {
                let own = shard.node.id.0;
                Err((
                    ErrorCode::InvalidRequest,
                    format!("Unexpected broker id, expected {own} or empty string, but received {name}"),
                ))
            }
            Err(_) => Err((
                ErrorCode::InvalidRequest,
                format!("Broker id must be an integer, but it is: {name}"),
            )),
        },
        Some(ResourceKind::Group) if name.is_empty() => Err((
            ErrorCode::InvalidRequest,
            "Group name must not be empty".to_owned(),
        )),
        Some(ResourceKind::Group) => {
            Ok(view.describe_group(overrides(image, &ConfigResource::group(name)), detail))
        }
        Some(ResourceKind::ClientMetrics) if name.is_empty() => Err((
            ErrorCode::InvalidRequest,
            "A subscription to client metrics needs a name".to_owned(),
        )),
        Some(kind @ ResourceKind::ClientMetrics) => {
            Ok(view.describe_client_metrics(overrides(image, &ConfigResource::new(kind, name)), detail))
        }
        Some(kind @ ResourceKind::BrokerLogger) => Err((
            ErrorCode::InvalidRequest,
            format!("Resource type {} is not served by this broker", kind.name()),
        )),
        None => Err((
            ErrorCode::InvalidRequest,
            format!("Unsupported resource type: {}", asked.resource_type),
        )),
    }
}

fn result(row: ConfigRow) -> DescribeConfigsResourceResult {
    let synonyms = row.synonyms.into_iter().map(|synonym| {
        DescribeConfigsSynonym::default()
            .with_name(text(synonym.name))
            .with_value(optional(synonym.value))
            .with_source(synonym.source.code())
    });
    DescribeConfigsResourceResult::default()
        .with_name(text(row.name))
        .with_value(optional(row.value))
        .with_read_only(row.read_only)
        .with_config_source(row.source.code())
        .with_is_sensitive(row.sensitive)
        .with_synonyms(synonyms.collect())
        .with_config_type(row.kind_code)
        .with_documentation(row.documentation.map(text))
}
