//! `ringlog mirror resume --truncate`: the only request that removes records.

use std::collections::BTreeSet;

use config::{MirrorLink, MirrorStop};
use metadata::controller::{MirrorChange, mirror_stop, mirror_topics};
use metadata::image::{ClusterImage, TopicImage};
use mirror::Refusal;
use types::{ErrorCode, LeanCollect, TopicIdPartition};

use super::host::Host;
use super::refusals::{of_controller, of_source};

/// Permits a truncation to the stopped partitions.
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
        // The mirror may be the only copy. It is emptied only if the source can fill it again.
        let (_, topics) = host.list_source_topics(link).await.map_err(of_source)?;
        for (topic, mark) in &stale {
            if topics
                .get(&topic.name)
                .is_none_or(|there| there.id != mark.source_topic_id)
            {
                let message = format!(
                    "Topic {} cannot be copied anew: the source no longer has it. Keep its records with `ringlog mirror failover`, or \
                     delete it.",
                    topic.name
                );
                return Err(Refusal::new(ErrorCode::PolicyViolation, message));
            }
        }
    }
    let results = host.change(link, MirrorChange::AllowTruncation(names)).await;
    for topic in results.map_err(of_controller)? {
        topic.result.map_err(of_controller)?;
    }
    Ok(())
}
