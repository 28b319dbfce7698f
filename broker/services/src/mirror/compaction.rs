//! Lets this broker's replicas compact the records that their source would compact, too.
//!
//! Timeline of the loss otherwise: the source stops compacting a topic. The mirror copies the next records, and the link fails before it
//! has copied that config. The mirror removes records that the source keeps. Each replica compacts by itself, so each broker asks.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use client::Cluster;
use config::{MirrorLink, TopicConfig};
use metadata::controller::{mirror_links, mirror_topics};
use metadata::image::{ClusterImage, ConfigResource};
use mirror::Problem;
use mirror::topics::{COMPACTION_CONFIGS, compacts_as_much};
use shard::{Shard, topic_config};
use uuid::Uuid;

use super::catalog::TOPICS_PER_REQUEST;
use super::host::Host;
use super::local;
use super::source::problem_of;

/// A compacted mirror with a replica on this broker.
struct Compacted {
    name: Arc<str>,
    id: Uuid,
    source_id: Uuid,
    config: TopicConfig,
}

/// Runs until it is aborted.
pub async fn run(host: Rc<Host>) {
    let mut kept: BTreeMap<Uuid, (MirrorLink, Cluster)> = BTreeMap::new();
    while let Some(image) = local::image(&host.main).await {
        let links = mirror_links(&image).filter(|link| !link.is_paused);
        let links = Vec::from_iter(links.map(|link| (compacted_mirrors(&host, &image, &link), link)));
        drop(image);
        let mut before = std::mem::take(&mut kept);
        for (topics, link) in links.into_iter().filter(|(topics, _)| !topics.is_empty()) {
            let source = before.remove(&link.id).filter(|(known, _)| *known == link);
            match Box::pin(confirm(&host, &link, source.map(|(_, source)| source), &topics)).await {
                Ok(source) => drop(kept.insert(link.id, (link, source))),
                // The link's status has the problem.
                Err(problem) => {
                    tracing::debug!(link = link.name, ?problem, "the compaction of mirrors waits")
                }
            }
        }
        drop(before);
        reactor::sleep(Duration::from_millis(host.node.config.mirror.refresh_ms)).await;
    }
}

fn compacted_mirrors(host: &Host, image: &ClusterImage, link: &MirrorLink) -> Vec<Compacted> {
    let (view, own) = (topic_config::view(&host.node, image), host.node.id);
    let copied = mirror_topics(image, &link.name).filter(|(topic, mark)| {
        mark.phase.copies() && topic.partitions.values().any(|one| one.replicas.contains(&own))
    });
    let mirrors = copied.map(|(topic, mark)| Compacted {
        name: topic.name.clone(),
        id: topic.id,
        source_id: mark.source_topic_id,
        config: view.topic(topic_config::overrides(
            image,
            &ConfigResource::topic(&topic.name),
        )),
    });
    mirrors
        .filter(|topic| topic.config.cleanup_policy.compact)
        .collect()
}

/// Notes the ends of the logs, and then reads the source's configs. So the records below these ends are older than those configs.
async fn confirm(
    host: &Host,
    link: &MirrorLink,
    kept: Option<Cluster>,
    topics: &[Compacted],
) -> Result<Cluster, Problem> {
    let source = host.source(link, kept).await?;
    for topics in topics.chunks(TOPICS_PER_REQUEST) {
        let ids = Vec::from_iter(topics.iter().map(|topic| topic.id));
        let note =
            move |shard: Rc<Shard>| async move { shard.replication.compactable.note_ends(&shard, &ids) };
        host.main.everywhere(note).await;
        let names = Vec::from_iter(topics.iter().map(|topic| &*topic.name));
        let configs = source.topic_configs(&names, Some(&COMPACTION_CONFIGS)).await;
        let mut configs = configs.map_err(|error| problem_of(&error))?;
        // DescribeConfigs knows only names, and the source may have replaced a topic.
        let found = source
            .known_topics(names)
            .await
            .map_err(|error| problem_of(&error))?;
        let mut ids = Vec::new();
        for topic in topics {
            let has_id = |id: Uuid| id == topic.source_id || id.is_nil() || topic.source_id.is_nil();
            if let Some(Ok(configs)) = configs.remove(&*topic.name)
                && found.iter().any(|one| one.name == *topic.name && has_id(one.id))
                && compacts_as_much(
                    &Vec::from_iter(configs.into_iter().map(Into::into)),
                    &topic.config,
                )
            {
                ids.push(topic.id);
            }
        }
        let confirm = move |shard: Rc<Shard>| async move { shard.replication.compactable.confirm(&ids) };
        host.main.everywhere(confirm).await;
    }
    Ok(source)
}
