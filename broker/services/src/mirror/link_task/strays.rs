//! Watches the source for records beyond the ends at which its mirrors became writable.

use std::collections::BTreeMap;

use client::Cluster;
use config::{MirrorLink, MirrorPhase};
use metadata::controller::{mirror_topics, promotion_ends};
use metadata::image::ClusterImage;
use mirror::{Problem, strays};

use super::reports::TopicStrayWrites;
use super::rounds::METADATA_INTERVAL;
use super::source_ends::{self, Isolation};
use super::task::LinkTask;
use crate::mirror::host::Host;
use crate::mirror::local;
use crate::mirror::source_marks::source_marks;

/// An alarm stays while the source does not answer. The loop of topics reports that failure.
pub async fn watch(host: &Host, link_task: &LinkTask) {
    let mut kept = None;
    loop {
        link_task.until(|view| view.has_promoted_topics).await;
        let view = link_task.view();
        if let Some(image) = local::image(&host.main).await
            && let Ok(found) = Box::pin(find_strays(host, &image, &view.link, &mut kept)).await
        {
            host.reports.set_strays(&view.link, found);
        }
        reactor::sleep(host.interval(METADATA_INTERVAL)).await;
        if !link_task.view().has_promoted_topics {
            host.reports.set_strays(&view.link, BTreeMap::new());
        }
    }
}

async fn find_strays(
    host: &Host,
    image: &ClusterImage,
    link: &MirrorLink,
    kept: &mut Option<Cluster>,
) -> Result<BTreeMap<String, TopicStrayWrites>, Problem> {
    let source = host.source(link, kept.take()).await?;
    let promoted = mirror_topics(image, &link.name)
        .filter(|(_, mark)| !mark.phase.is_read_only() && !mark.is_in_rollback);
    let promoted = Vec::from_iter(promoted);
    let names = Vec::from_iter(promoted.iter().map(|(topic, _)| &*topic.name));
    let reading = source_ends::read(&source, &names, &[Isolation::Uncommitted]).await?;
    let (mut earlier, mut found) = (host.reports.strays(link), BTreeMap::new());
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
            found.insert(topic.name.to_string(), TopicStrayWrites { is_failover, writes });
        }
    }
    for (name, source_mark) in source_marks(&source, found.keys().cloned().collect()).await? {
        if let Some((topic, mark)) = promoted.iter().find(|(topic, _)| *topic.name == *name)
            && strays::is_way_back(&source_mark, topic.id)
            && !strays::was_promoted_before(source_mark.phase, mark.phase)
        {
            found.remove(&name);
        }
    }
    *kept = (!reading.has_lost_source).then_some(source);
    Ok(found)
}
