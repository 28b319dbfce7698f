//! Acknowledgements of a share group's member, which ShareFetch and ShareAcknowledge carry.

use std::collections::BTreeMap;
use std::rc::Rc;

use coordinator::share::{Acknowledgement, AcknowledgementBatch};
use net::fetch::LeaderIdAndEpoch;
use net::messages::{ShareAcknowledgementBatch, ShareTopic};
use node::access::RequestContext;
use shard::shares::sessions::SessionKey;
use shard::shares::{self, ShareGroupSettings};
use shard::{Shard, ShardGone, scatter};
use types::{ErrorCode, PartitionId, TopicIdPartition};
use uuid::Uuid;

use super::locate;

/// Acknowledgements by topic and partition. An error is that of the request's bytes.
pub type Asked = Vec<(Uuid, i32, Result<Vec<AcknowledgementBatch>, ErrorCode>)>;

const MEMBER_ID_CHARS_MAX: usize = 36;

/// Checks the ids with which a request names its session.
pub fn check_ids(key: &SessionKey) -> Result<(), ErrorCode> {
    match key.group.is_empty() || key.member.is_empty() || key.member.chars().count() > MEMBER_ID_CHARS_MAX {
        true => Err(ErrorCode::InvalidRequest),
        false => Ok(()),
    }
}

/// The acknowledgements of a request. Renewals have to be announced (`IsRenewAck`).
pub fn asked(topics: &[ShareTopic], is_renew_ack: bool) -> Asked {
    let partitions = topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|partition| (topic.topic_id, partition))
    });
    partitions
        .filter(|(_, partition)| !partition.acknowledgement_batches.is_empty())
        .map(|(topic, partition)| {
            let batches = partition.acknowledgement_batches.iter();
            let batches = batches.map(|batch| read(batch, is_renew_ack));
            (topic, partition.partition_index, batches.collect())
        })
        .collect()
}

fn read(batch: &ShareAcknowledgementBatch, is_renew_ack: bool) -> Result<AcknowledgementBatch, ErrorCode> {
    let types = batch.acknowledge_types.iter().map(|code| {
        Acknowledgement::of_code(*code).filter(|kind| is_renew_ack || *kind != Acknowledgement::Renew)
    });
    Ok(AcknowledgementBatch {
        first_offset: batch.first_offset,
        last_offset: batch.last_offset,
        types: types.collect::<Option<_>>().ok_or(ErrorCode::InvalidRequest)?,
    })
}

/// Where the client finds the partition, after NOT_LEADER_OR_FOLLOWER.
pub fn leader_of(shard: &Shard, topic: Uuid, index: i32) -> Option<LeaderIdAndEpoch> {
    let image = shard.image();
    let partition = locate::partition(image.topic(topic)?, index)?;
    Some(LeaderIdAndEpoch {
        leader_id: partition.leader?.0,
        leader_epoch: partition.leader_epoch.0,
    })
}

/// The partition, if this broker leads it.
pub fn locate(
    shard: &Shard,
    context: &RequestContext,
    topic: Uuid,
    partition: i32,
) -> Result<TopicIdPartition, ErrorCode> {
    let image = shard.image();
    let topic = locate::by_id(context, &image, topic)?;
    locate::led_here(shard, topic, partition)
}

/// Applies the acknowledgements on the shards of their partitions. Returns the error of each partition.
pub async fn apply(
    shard: &Rc<Shard>,
    context: &RequestContext,
    key: &SessionKey,
    settings: ShareGroupSettings,
    asked: Asked,
) -> Result<BTreeMap<(Uuid, i32), ErrorCode>, ShardGone> {
    let mut codes = BTreeMap::new();
    let mut items = Vec::new();
    for (topic, partition, batches) in asked {
        match locate(shard, context, topic, partition).and_then(|found| Ok((found, batches?))) {
            Ok((found, batches)) => items.push((found, (key.clone(), settings, batches))),
            Err(code) => drop(codes.insert((topic, partition), code)),
        }
    }
    let keys: Vec<TopicIdPartition> = items.iter().map(|(key, _)| *key).collect();
    type Item = (SessionKey, ShareGroupSettings, Vec<AcknowledgementBatch>);
    let done = scatter(
        shard,
        items,
        |shard, partition, (key, settings, batches): Item| async move {
            shares::acknowledge(&shard, &partition, &key, &settings, &batches).await
        },
    );
    for (key, result) in keys.into_iter().zip(done.await?) {
        let TopicIdPartition {
            topic_id,
            partition: PartitionId(partition),
        } = key;
        codes.insert((topic_id, partition), result.err().unwrap_or_default());
    }
    Ok(codes)
}
