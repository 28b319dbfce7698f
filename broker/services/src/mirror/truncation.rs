//! `ringlog mirror resume --truncate`: the only request that removes records.

use std::collections::BTreeSet;

use config::{MirrorLink, MirrorStop};
use metadata::controller::{
    DeleteTopics, MirrorChange, Request, Response, TopicSelector, mirror_stop, mirror_topics,
};
use metadata::image::{ClusterImage, TopicImage};
use mirror::Refusal;
use types::{ErrorCode, LeanCollect, TopicIdPartition};

use super::host::Host;
use super::local;
use super::refusals::{invalid, of_controller, of_source};

/// Permits a truncation to the stopped partitions, and deletes the topics that only a new copy can repair.
pub async fn permit(
    host: &Host,
    image: &ClusterImage,
    link: &MirrorLink,
    names: Vec<String>,
) -> Result<(), Refusal> {
    let is_stale = |topic: &TopicImage| {
        let keys = topic
            .partitions
            .keys()
            .map(|index| TopicIdPartition::new(topic.id, *index));
        let mut stops = keys.filter_map(|key| mirror_stop(image, &link.name, key));
        stops.any(|recorded| matches!(recorded.stop, MirrorStop::Stale { .. }))
    };
    let named: BTreeSet<String> = names.iter().cloned().lean_collect();
    let stale = mirror_topics(image, &link.name).filter(|(topic, mark)| {
        mark.phase.copies() && (named.is_empty() || named.contains(&*topic.name)) && is_stale(topic)
    });
    let stale = Vec::from_iter(stale);
    if !stale.is_empty() {
        // The mirror may be the only copy. It is deleted only if the link can create it again.
        let (_, topics) = host.survey(link).await.map_err(of_source)?;
        let selection = link.selection().map_err(invalid)?;
        for (topic, mark) in &stale {
            let name = &*topic.name;
            let obstacle = if link.is_closed {
                "the link is being promoted, and takes no new topics. Run `ringlog mirror promote --cancel` first"
            } else if !selection.has_topic(name) {
                "the link's patterns no longer select it. Change them with `ringlog mirror alter`"
            } else if topics
                .get(name)
                .is_none_or(|there| there.id != mark.source_topic_id)
            {
                "the source no longer has it. Keep its records with `ringlog mirror failover`, or delete it"
            } else {
                continue;
            };
            let message = format!("Topic {name} cannot be copied anew: {obstacle}.");
            return Err(Refusal::new(ErrorCode::PolicyViolation, message));
        }
        delete(host, link, stale.iter().map(|(topic, _)| *topic).collect()).await?;
    }
    let others = names
        .iter()
        .filter(|name| !stale.iter().any(|(topic, _)| *topic.name == ***name));
    let others: Vec<String> = others.cloned().collect();
    // An empty list would mean all topics.
    if names.is_empty() || !others.is_empty() {
        let results = host.change(link, MirrorChange::AllowTruncation(others)).await;
        for topic in results.map_err(of_controller)? {
            topic.result.map_err(of_controller)?;
        }
    }
    Ok(())
}

async fn delete(host: &Host, link: &MirrorLink, topics: Vec<&TopicImage>) -> Result<(), Refusal> {
    let by_id = topics.iter().map(|topic| TopicSelector {
        name: None,
        id: topic.id,
    });
    let request = Request::DeleteTopics(DeleteTopics {
        topics: by_id.collect(),
    });
    let mut outcome = Ok(());
    if let Response::DeleteTopics(results) =
        local::control(&host.main, request).await.map_err(of_controller)?
    {
        for deleted in results {
            match deleted.result {
                Ok(()) => tracing::warn!(
                    link = link.name,
                    topic = deleted.name,
                    "deleted a stale mirror, to copy it anew"
                ),
                Err(error) => outcome = Err(of_controller(error)),
            }
        }
    }
    outcome
}
