//! A shard's requests to leaders on other brokers.
//!
//! A machine that has vanished closes no connection, and a broker with a hung disk gives no answer. So the metadata ends a request, too.

use kafka_protocol::protocol::Request;
use metadata::image::ClusterImage;
use node::cluster::connection_pool::Purpose;
use types::{BrokerId, PartitionId, TopicIdPartition};
use uuid::Uuid;

use super::Shard;

/// Another broker, as the leader of the partitions that a request concerns.
#[derive(Clone, Copy, Debug)]
pub struct RemoteLeader<'a> {
    id: BrokerId,
    partitions: &'a [TopicIdPartition],
}

impl<'a> RemoteLeader<'a> {
    pub fn new(id: BrokerId, partitions: &'a [TopicIdPartition]) -> RemoteLeader<'a> {
        RemoteLeader { id, partitions }
    }

    /// `None`: the request has failed, or the broker is fenced, has restarted, or has lost one of the partitions. It may have carried out
    /// the request all the same.
    pub async fn ask<R: Request>(self, shard: &Shard, purpose: Purpose, request: &R) -> Option<R::Response> {
        let process = self.leading_process(&shard.image())?;
        let address = shard.cluster.inter_broker_endpoint(self.id)?;
        let deposed = self.deposed(shard, process);
        let answer = shard
            .connections
            .ask_until(&address, process, purpose, request, deposed)
            .await?;
        if let Err(error) = &answer {
            tracing::debug!(leader = %self.id, ?purpose, %error, "a broker did not answer a request of this one");
        }
        answer.ok()
    }

    async fn deposed(self, shard: &Shard, process: Uuid) {
        while self.leading_process(&shard.image()) == Some(process) {
            shard.image_changed.notified().await;
        }
    }

    /// The broker's incarnation id, while it leads all the partitions.
    fn leading_process(self, image: &ClusterImage) -> Option<Uuid> {
        let broker = image.broker(self.id).filter(|broker| !broker.fenced)?;
        let leader_of = |key: &TopicIdPartition| image.partition(key.topic_id, key.partition)?.leader;
        let leads = self.partitions.iter().all(|key| leader_of(key) == Some(self.id));
        leads.then_some(broker.incarnation_id)
    }
}

/// The keys of these partitions of a topic; none if the topic does not exist.
pub(crate) fn partition_keys<'a>(
    image: &ClusterImage,
    topic: &str,
    indexes: impl IntoIterator<Item = &'a i32>,
) -> Vec<TopicIdPartition> {
    let Some(id) = image.topic_id(topic) else {
        return Vec::new();
    };
    indexes
        .into_iter()
        .map(|index| TopicIdPartition::new(id, PartitionId(*index)))
        .collect()
}
