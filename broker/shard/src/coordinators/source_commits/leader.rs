//! The leader's side: answers from memory, and reads a log in the background if a question needs more of it.
//!
//! A leader reads each range once in its epoch, whichever producers the clients name and however often they ask.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use metadata::image::ClusterImage;
use net::source_commit::{Evidence, Partitions, Search};
use reactor::sync::Budget;
use types::{LeaderEpoch, PartitionId, TopicIdPartition};

use super::scan::{Promotion, Scan};
use crate::shard::{Shard, scatter};

/// Clients ask ten times a second, which is too often for a read that fails. A guess.
const READ_AGAIN_AFTER: Duration = Duration::from_secs(2);

/// The scans of the promoted partitions that a shard leads.
pub struct Scans {
    by_partition: RefCell<BTreeMap<(TopicIdPartition, LeaderEpoch), Rc<Scan>>>,
    /// A shard reads one log at a time.
    reading: Budget,
}

impl Default for Scans {
    fn default() -> Scans {
        Scans {
            by_partition: RefCell::default(),
            reading: Budget::new(1),
        }
    }
}

impl Scans {
    /// A log may be truncated, or become a mirror again, in any later leader epoch.
    pub fn on_image(&self, image: &ClusterImage) {
        self.by_partition.borrow_mut().retain(|(key, epoch), _| {
            image
                .partition(key.topic_id, key.partition)
                .is_some_and(|partition| partition.leader_epoch == *epoch)
        });
    }
}

/// The evidence of promoted partitions that this broker leads. Any other partition is [`Evidence::Pending`].
#[reactor::boxed(?Send)]
pub async fn evidence(shard: &Rc<Shard>, search: Search, partitions: Partitions) -> Evidence {
    let items = partitions
        .into_iter()
        .map(|(topic_id, index)| (TopicIdPartition::new(topic_id, PartitionId(index)), search));
    let look_up = |shard: Rc<Shard>, key: TopicIdPartition, search: Search| {
        std::future::ready(of_partition(&shard, key, search).unwrap_or(Evidence::Pending))
    };
    let found = scatter(shard, items.collect(), look_up).await;
    found.map_or(Evidence::Pending, |all| all.into_iter().max().unwrap_or_default())
}

fn of_partition(shard: &Rc<Shard>, key: TopicIdPartition, search: Search) -> Option<Evidence> {
    let image = shard.image();
    let partition = image.partition(key.topic_id, key.partition)?;
    let epoch = (partition.leader == Some(shard.node.id)).then_some(partition.leader_epoch)?;
    let scans = &shard.coordinators.source_scans.by_partition;
    let scan = scans.borrow_mut().entry((key, epoch)).or_default().clone();
    let found = scan.evidence(search);
    if found.is_none() && !scan.is_running.replace(true) {
        let shard = shard.clone();
        reactor::spawn(async move {
            if read(&shard, key, epoch, &scan, search.depth_bytes)
                .await
                .is_none()
            {
                reactor::sleep(READ_AGAIN_AFTER).await;
            }
            scan.is_running.set(false);
        })
        .detach();
    }
    found
}

#[reactor::boxed(?Send)]
async fn read(
    shard: &Rc<Shard>,
    key: TopicIdPartition,
    epoch: LeaderEpoch,
    scan: &Scan,
    depth_bytes: u64,
) -> Option<()> {
    let _permit = shard.coordinators.source_scans.reading.reserve(1).await;
    let partition = shard.visit(&key).await.ok()?;
    let promotion = Promotion::of(&shard.image(), &partition.topic)?;
    if !partition.leads() || partition.leader_epoch() != epoch.0 || partition.is_mirror() {
        return None;
    }
    let result = scan.read(&partition.log, promotion, depth_bytes).await;
    if let Err(error) = &result {
        tracing::warn!(topic = %partition.topic, partition = key.partition.0, %error,
            "cannot read the source's transactions for a repeated commit");
    }
    result.ok()
}
