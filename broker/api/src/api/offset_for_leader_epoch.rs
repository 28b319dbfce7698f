//! OffsetForLeaderEpoch: the end offset of an epoch. A client uses it to detect that its position was
//! truncated (KIP-320).

use std::rc::Rc;

use kafka_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use kafka_protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use kafka_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};
use shard::Shard;
use shard::partition::check_leader_epoch;
use types::{AclOperation, LeaderEpoch, ResourceType};
use types::{ErrorCode, TopicIdPartition};

use super::Api;
use crate::handling::by_partition::{self, AnsweredBy};
use crate::request::{Call, Outcome};

pub static API: Api = Api::new(23, "OffsetForLeaderEpoch", (2, 4), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Topic)])
.or_on_cluster(AclOperation::ClusterAction);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: OffsetForLeaderEpochRequest = call.decode()?;
    let topics = request
        .topics
        .into_iter()
        .map(|topic| (topic.topic, topic.partitions))
        .collect();
    let ask = |partition: &OffsetForLeaderPartition| {
        (
            partition.partition,
            Ok((partition.current_leader_epoch, partition.leader_epoch)),
        )
    };
    let results = by_partition::run(
        &shard,
        &call.context,
        AnsweredBy::Leader,
        topics,
        ask,
        end_of_epoch,
    )
    .await?;
    let topics = results
        .into_iter()
        .map(|(topic, partitions)| {
            let partitions = partitions.into_iter().map(|(index, result)| {
                let answer = EpochEndOffset::default().with_partition(index);
                match result {
                    Ok((epoch, end)) => answer.with_leader_epoch(epoch).with_end_offset(end),
                    Err(code) => answer
                        .with_error_code(code.code())
                        .with_leader_epoch(-1)
                        .with_end_offset(-1),
                }
            });
            OffsetForLeaderTopicResult::default()
                .with_topic(topic)
                .with_partitions(partitions.collect())
        })
        .collect();
    call.reply(&OffsetForLeaderEpochResponse::default().with_topics(topics))
}

async fn end_of_epoch(
    shard: Rc<Shard>,
    key: TopicIdPartition,
    (known, wanted): (i32, i32),
) -> Result<(i32, i64), ErrorCode> {
    let partition = shard.led_partition(&key).await?;
    check_leader_epoch(known, partition.leader_epoch())?;
    // The request does not name the client's position, which may lie beyond the end of a mirror that lags.
    if partition.is_epoch_open(LeaderEpoch(wanted)) {
        return Ok((wanted, i64::MAX));
    }
    Ok(match partition.end_of_epoch(LeaderEpoch(wanted)) {
        Some((epoch, end)) => (epoch.0, end.0),
        None => (-1, -1),
    })
}
