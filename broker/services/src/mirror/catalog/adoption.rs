//! Finds out whether local topics are empty. Only the result under a fence is evidence: see [`MirrorChange::Fence`].

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use client::Cluster;
use config::MirrorLink;
use metadata::controller::{MirrorChange, fenced_topics, mirror_fence, mirror_mark};
use metadata::image::ClusterImage;
use mirror::topics::TopicContent;
use mirror::{Detail, MirrorRequest, MirrorResponse};
use node::Node;
use reactor::join_all;
use shard::Router;
use types::{BrokerId, LeaderEpoch, Offset, PartitionId};
use uuid::Uuid;

use super::plan::Change;
use crate::mirror::local;

/// How long leaders may take to learn of their new epochs, and the pause between two questions. Guesses.
const TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(100);
/// The ids of one question take less than half of its limit.
const TOPICS_PER_QUESTION: usize = 2_000;

/// Log ends, by the leader epoch in which they were reported.
type Ends = BTreeMap<(Uuid, PartitionId, LeaderEpoch), Offset>;

/// Makes the topics read-only, and returns the changes of those that are still empty. The caller lifts the remaining fences, and its next
/// pass reports the other topics.
pub(super) async fn fence(
    main: &Rc<Router>,
    node: &Arc<Node>,
    link: &MirrorLink,
    changes: Vec<Change>,
) -> Vec<Change> {
    let ids = changes.iter().filter_map(|change| change.topic.adopts).collect();
    if let Err(error) = local::command(main, link, MirrorChange::Fence(ids)).await {
        tracing::debug!(link = link.name, %error, "cannot fence empty topics");
        return Vec::new();
    }
    let names = Vec::from_iter(changes.iter().map(|change| change.topic.name.as_str()));
    let found = inspect(main, node, link, &names).await;
    let proven = changes
        .into_iter()
        .zip(found)
        .filter_map(|(mut change, (content, fence))| {
            change.topic.adopts = Some(fence?);
            (content == TopicContent::Empty).then_some(change)
        });
    proven.collect()
}

/// Ends each pass, also one that has not reached the source: an earlier controller may have died with a fence in place.
pub async fn lift_fences(main: &Rc<Router>, link: &MirrorLink) {
    let image = local::image(main).await;
    if image.is_some_and(|image| fenced_topics(&image, &link.name).next().is_some())
        && let Err(error) = local::command(main, link, MirrorChange::LiftFences).await
    {
        tracing::warn!(link = link.name, %error, "topics that were not adopted stay read-only until the next pass");
    }
}

/// For each topic: its content, and the fence under which its leaders have reported that.
pub(super) async fn inspect(
    main: &Rc<Router>,
    node: &Arc<Node>,
    link: &MirrorLink,
    names: &[&str],
) -> Vec<(TopicContent, Option<Uuid>)> {
    let mut found = vec![(TopicContent::Unknown, None); names.len()];
    if names.is_empty() {
        return found;
    }
    let Ok(cluster) = Box::pin(local::connect(node, main)).await else {
        return found;
    };
    let (deadline, mut unknown) = (reactor::now() + TIMEOUT, names.to_vec());
    let mut ends = Ends::new();
    while let Some(image) = local::image(main).await {
        ends.extend(ask_leaders(&cluster, &image, link, &unknown).await);
        // A mark changes only together with the leader epochs. So an end in the image's epoch was reported under the image's fence.
        let judge = |name: &&str| {
            (
                content(&image, link, name, &ends),
                mirror_fence(&image, &link.name, name),
            )
        };
        found = names.iter().map(judge).collect();
        let pairs = names.iter().zip(&found);
        unknown = pairs
            .filter_map(|(name, (content, _))| (*content == TopicContent::Unknown).then_some(*name))
            .collect();
        if unknown.is_empty() || reactor::now() >= deadline {
            break;
        }
        reactor::sleep(PAUSE).await;
    }
    found
}

fn content(image: &ClusterImage, link: &MirrorLink, name: &str, ends: &Ends) -> TopicContent {
    // Another pass has just adopted the topic, so its records are the source's.
    if mirror_mark(image, name).is_some_and(|mark| !link.id.is_nil() && mark.link_id == link.id) {
        return TopicContent::Empty;
    }
    let Some(topic) = image.topic_by_name(name) else {
        return TopicContent::Unknown;
    };
    TopicContent::of(topic.partitions.iter().map(|(index, partition)| {
        let end = ends.get(&(topic.id, *index, partition.leader_epoch));
        (end.copied(), partition.isr.len() == partition.replicas.len())
    }))
}

/// ListOffsets would show the high watermark, which a record with acks=1 may not have reached.
async fn ask_leaders(cluster: &Cluster, image: &ClusterImage, link: &MirrorLink, names: &[&str]) -> Ends {
    let mut led: BTreeMap<BrokerId, Vec<Uuid>> = BTreeMap::new();
    for topic in names.iter().filter_map(|name| image.topic_by_name(name)) {
        for leader in BTreeSet::from_iter(topic.partitions.values().filter_map(|partition| partition.leader))
        {
            led.entry(leader).or_default().push(topic.id);
        }
    }
    let questions = led.iter().flat_map(|(leader, ids)| {
        ids.chunks(TOPICS_PER_QUESTION).map(move |ids| async move {
            let request = MirrorRequest::Progress {
                link: link.name.clone(),
                topics: Some(ids.to_vec()),
                detail: Detail::Ends,
            };
            cluster.mirror_at(leader.0, &request).await
        })
    });
    let mut ends = Ends::new();
    for answer in join_all(questions).await {
        if let Ok(MirrorResponse::Progress(partitions)) = answer {
            ends.extend(
                partitions
                    .iter()
                    .map(|one| ((one.topic_id, one.partition, one.leader_epoch), one.end)),
            );
        }
    }
    ends
}
