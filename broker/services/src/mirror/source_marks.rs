//! Reads the marks of the source's topics.

use client::{Cluster, text};
use config::{MIRROR, MirrorTopic};
use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use mirror::Problem;

use super::source::problem_of;

/// `resource_type` of DescribeConfigs.
const TOPIC: i8 = 2;
/// Each asks for one config, so the response is small.
const TOPICS_PER_REQUEST: usize = 1_000;

/// The marks that these topics have on the source. Only a ringlog cluster has any.
pub async fn source_marks(
    source: &Cluster,
    names: Vec<String>,
) -> Result<Vec<(String, MirrorTopic)>, Problem> {
    let mut marks = Vec::new();
    for names in names.chunks(TOPICS_PER_REQUEST) {
        let resources = names.iter().map(|name| {
            DescribeConfigsResource::default()
                .with_resource_type(TOPIC)
                .with_resource_name(text(name))
                .with_configuration_keys(Some(vec![text(MIRROR)]))
        });
        let request = DescribeConfigsRequest::default().with_resources(resources.collect());
        let response = source
            .ask_any(&request)
            .await
            .map_err(|error| problem_of(&error))?;
        marks.extend(response.results.iter().filter_map(|result| {
            let config = result
                .configs
                .iter()
                .find(|config| config.name.as_str() == MIRROR)?;
            let mark = MirrorTopic::parse(config.value.as_ref()?.as_str()).ok()?;
            Some((result.resource_name.to_string(), mark))
        }));
    }
    Ok(marks)
}
