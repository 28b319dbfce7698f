//! The first offsets and the ends of partitions, for the lag of groups.

use std::collections::BTreeMap;
use std::rc::Rc;

use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{ListOffsetsRequest as CrateRequest, TopicName};
use net::messages::ListOffsetsRequest;
use net::text;
use node::cluster::connection_pool::Purpose;
use types::{BrokerId, TopicIdPartition};

use crate::shard::{RemoteLeader, Shard, partition_keys, scatter};

/// Timestamps of ListOffsets requests for the end, and for the first offset.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// The first offset that consumers cannot read yet. `None` if its leader does not answer.
#[reactor::boxed(?Send)]
pub async fn end_offset(
    shard: &Rc<Shard>,
    name: &str,
    key: TopicIdPartition,
    leader: BrokerId,
) -> Option<i64> {
    if leader == shard.node.id {
        let found = scatter(shard, vec![(key, ())], |shard: Rc<Shard>, key, ()| async move {
            let partition = shard.led_partition(&key).await.ok()?;
            Some(partition.log.high_watermark().0)
        });
        return found.await.ok()?.into_iter().next()?;
    }
    let wanted = [(name.to_owned(), vec![key.partition.0])].into();
    let ends = end_offsets(shard, leader, &wanted).await;
    ends.into_values().next()
}

/// Asks another broker for the ends of partitions that it leads, by topic. Leaves out those that it does not tell.
#[reactor::boxed(?Send)]
pub async fn end_offsets(
    shard: &Rc<Shard>,
    leader: BrokerId,
    wanted: &BTreeMap<String, Vec<i32>>,
) -> BTreeMap<(String, i32), i64> {
    list_offsets(shard, leader, wanted, LATEST).await
}

/// Like [`end_offsets`], for the first offsets. The leader opens an idle log to tell it.
#[reactor::boxed(?Send)]
pub async fn start_offsets(
    shard: &Rc<Shard>,
    leader: BrokerId,
    wanted: &BTreeMap<String, Vec<i32>>,
) -> BTreeMap<(String, i32), i64> {
    list_offsets(shard, leader, wanted, EARLIEST).await
}

async fn list_offsets(
    shard: &Rc<Shard>,
    leader: BrokerId,
    wanted: &BTreeMap<String, Vec<i32>>,
    timestamp: i64,
) -> BTreeMap<(String, i32), i64> {
    let topics = wanted.iter().map(|(name, partitions)| {
        let partitions = partitions.iter().map(|index| {
            ListOffsetsPartition::default()
                .with_partition_index(*index)
                .with_current_leader_epoch(-1)
                .with_timestamp(timestamp)
        });
        ListOffsetsTopic::default()
            .with_name(TopicName(text(name)))
            .with_partitions(partitions.collect())
    });
    let request = CrateRequest::default()
        .with_replica_id((-1).into())
        .with_topics(topics.collect());
    let keys = wanted
        .iter()
        .flat_map(|(topic, indexes)| partition_keys(&shard.image(), topic, indexes));
    let keys: Vec<_> = keys.collect();
    let leader = RemoteLeader::new(leader, &keys);
    let Some(answer) = leader
        .ask(shard, Purpose::ShareStates, &ListOffsetsRequest(request))
        .await
    else {
        return BTreeMap::new();
    };
    let mut ends = BTreeMap::new();
    for topic in answer.0.topics {
        for partition in topic.partitions.iter().filter(|found| found.error_code == 0) {
            let key = (topic.name.to_string(), partition.partition_index);
            ends.insert(key, partition.offset);
        }
    }
    ends
}
