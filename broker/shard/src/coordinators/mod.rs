//! Runtime of the coordinators: gives the rules of the crate `coordinator` a log, a clock, the cluster image
//! and their clients.
//!
//! A coordinator runs on the shard that owns its partition. A new kind needs a row in [`Coordinators`] and a
//! file like `groups`.

mod ask;
mod commit_deadlines;
pub mod confirmation;
pub mod groups;
mod host;
mod hosts;
mod load;
pub mod markers;
pub mod producer_ids;
pub mod share_states;
pub mod source_commits;
pub mod transactions;

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use coordinator::group::GroupCoordinator;
use coordinator::share::ShareCoordinator;
use coordinator::transaction::TransactionCoordinator;
use hosts::{AnyHosts, Hosts};
use metadata::image::{ClusterImage, Delta};
use types::{ErrorCode, PartitionId};

use crate::partition::{Marker, Partition};
use crate::shard::Shard;

/// Pause after a failed load. A partition on a failed disk gets another leader meanwhile.
const LOAD_AGAIN_AFTER: Duration = Duration::from_secs(5);

/// The coordinators of a shard. There is a field for each internal topic that stores coordinators' state.
#[derive(Default)]
pub struct Coordinators {
    pub groups: Hosts<GroupCoordinator>,
    pub transactions: Hosts<TransactionCoordinator>,
    pub share_states: Hosts<ShareCoordinator>,
    source_scans: source_commits::Scans,
}

impl Coordinators {
    fn all(&self) -> [&dyn AnyHosts; 3] {
        [&self.groups, &self.transactions, &self.share_states]
    }

    fn of_topic(&self, topic: &str) -> Option<&dyn AnyHosts> {
        self.all().into_iter().find(|hosts| hosts.topic() == topic)
    }

    /// Whether coordinators store their state in this topic.
    pub fn use_topic(&self, topic: &str) -> bool {
        self.of_topic(topic).is_some()
    }

    pub fn is_loaded(&self, topic: &str, partition: PartitionId) -> bool {
        self.of_topic(topic)
            .is_some_and(|hosts| hosts.is_loaded(partition))
    }

    /// Loads the coordinator of a partition that this broker leads. After a failure it tries again in the background:
    /// transactions past their timeout need their coordinator, also if no client asks.
    pub async fn load(&self, shard: &Rc<Shard>, topic: &str, partition: PartitionId) {
        if self.try_load(shard, topic, partition).await {
            return;
        }
        let (shard, topic) = (shard.clone(), topic.to_owned());
        let again = async move {
            loop {
                reactor::sleep(LOAD_AGAIN_AFTER).await;
                let is_led = {
                    let image = shard.image();
                    let partitions = image.topic_by_name(&topic).map(|topic| &topic.partitions);
                    let found = partitions.and_then(|partitions| partitions.get(&partition));
                    found.is_some_and(|partition| partition.leader == Some(shard.node.id))
                };
                if !is_led || shard.coordinators.try_load(&shard, &topic, partition).await {
                    return;
                }
            }
        };
        reactor::spawn(again).detach();
    }

    /// Returns whether nothing is left to do.
    async fn try_load(&self, shard: &Rc<Shard>, topic: &str, partition: PartitionId) -> bool {
        let Some(hosts) = self.of_topic(topic) else {
            return true;
        };
        match hosts.load(shard.clone(), partition).await {
            Ok(()) | Err(ErrorCode::NotCoordinator | ErrorCode::UnknownTopicOrPartition) => true,
            Err(code) => {
                tracing::warn!(
                    topic,
                    partition = partition.0,
                    ?code,
                    "the coordinator was not loaded"
                );
                false
            }
        }
    }

    /// Loads the coordinator of a partition whose log has been opened again, for example after a move.
    pub fn load_opened(&self, shard: &Rc<Shard>, partition: &Partition) {
        let has_records = partition.log.end_offset() > partition.log.start_offset();
        if !has_records || !partition.leads() || !self.use_topic(&partition.topic) {
            return;
        }
        let (shard, topic, index) = (shard.clone(), partition.topic.clone(), partition.id.partition);
        reactor::spawn(async move { shard.coordinators.load(&shard, &topic, index).await }).detach();
    }

    /// Unloads the coordinator of a partition, if there is one: another broker leads it now, or its log closes.
    pub fn unload(&self, topic: &str, partition: PartitionId) {
        if let Some(hosts) = self.of_topic(topic) {
            hosts.unload(partition);
        }
    }

    /// Ends a producer's transaction in a coordinator's partition.
    async fn end_transaction(
        &self,
        shard: &Rc<Shard>,
        topic: &str,
        partition: PartitionId,
        marker: Marker,
    ) -> Result<(), ErrorCode> {
        let hosts = self.of_topic(topic).ok_or(ErrorCode::NotCoordinator)?;
        hosts.end_transaction(shard.clone(), partition, marker).await
    }

    pub fn on_image(&self, image: &Arc<ClusterImage>, delta: &Delta) {
        self.source_scans.on_image(image);
        for hosts in self.all() {
            hosts.on_image(image, delta);
        }
    }
}
