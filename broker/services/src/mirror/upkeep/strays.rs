//! Watches the source for records beyond the ends at which its mirrors became writable.

use std::collections::BTreeMap;

use client::{Cluster, text};
use config::{MIRROR, MirrorLink, MirrorPhase, MirrorTopic};
use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use metadata::controller::{mirror_topics, promotion_ends};
use metadata::image::ClusterImage;
use mirror::{Problem, strays};

use super::board::Strays;
use super::rounds::METADATA_INTERVAL;
use super::source_ends::{self, Isolation};
use super::task::Upkeep;
use crate::mirror::host::Host;
use crate::mirror::local;
use crate::mirror::source::problem_of;

/// `resource_type` of DescribeConfigs.
const TOPIC: i8 = 2;
/// Each asks for one config, so the response is small.
const TOPICS_PER_REQUEST: usize = 1_000;

/// An alarm stays while the source does not answer. The loop of topics reports that failure.
pub async fn watch(host: &Host, upkeep: &Upkeep) {
    let mut kept = None;
    loop {
        upkeep.until(|view| view.has_promoted_topics).await;
        let view = upkeep.view();
        if let Some(image) = local::image(&host.main).await
            && let Ok(found) = Box::pin(look(host, &image, &view.link, &mut kept)).await
        {
            host.board.set_strays(&view.link, found);
        }
        reactor::sleep(host.interval(METADATA_INTERVAL)).await;
        if !upkeep.view().has_promoted_topics {
            host.board.set_strays(&view.link, BTreeMap::new());
        }
    }
}

async fn look(
    host: &Host,
    image: &ClusterImage,
    link: &MirrorLink,
    kept: &mut Option<Cluster>,
) -> Result<BTreeMap<String, Strays>, Problem> {
    let source = host.source(link, kept.take()).await?;
    let promoted = mirror_topics(image, &link.name).filter(|(_, mark)| !mark.phase.is_read_only());
    let promoted = Vec::from_iter(promoted);
    let names = Vec::from_iter(promoted.iter().map(|(topic, _)| &*topic.name));
    let reading = source_ends::read(&source, &names, &[Isolation::Uncommitted]).await?;
    let (mut earlier, mut found) = (host.board.strays(link), BTreeMap::new());
    for (topic, mark) in &promoted {
        let earlier = earlier
            .remove(&*topic.name)
            .map(|strays| strays.writes)
            .unwrap_or_default();
        let writes = match (
            reading.ends.get(&*topic.name),
            promotion_ends(image, &link.name, topic.id),
        ) {
            (Some(Ok(logs)), Some(promoted_ends)) if logs.are_source_of(mark) => {
                strays::find(&promoted_ends, logs, &earlier)
            }
            (Some(Err(_)), _) => earlier,
            _ => Vec::new(),
        };
        if !writes.is_empty() {
            let is_failover = matches!(
                mark.phase,
                MirrorPhase::Promoted {
                    is_failover: true,
                    ..
                }
            );
            found.insert(topic.name.to_string(), Strays { is_failover, writes });
        }
    }
    for (name, source_mark) in source_marks(&source, found.keys().cloned().collect()).await? {
        if image
            .topic_id(&name)
            .is_some_and(|id| strays::is_way_back(&source_mark, id))
        {
            found.remove(&name);
        }
    }
    *kept = (!reading.has_lost_source).then_some(source);
    Ok(found)
}

/// The marks that these topics have on the source. Only a ringlog cluster has any.
async fn source_marks(source: &Cluster, names: Vec<String>) -> Result<Vec<(String, MirrorTopic)>, Problem> {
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
