//! DeleteRecords: advances a partition's log start offset (KIP-107).

use std::rc::Rc;
use std::time::Duration;

use api::Api;
use api::handling::by_partition::{self, AnsweredBy};
use api::request::{Call, Outcome};
use audit::Change;
use config::DELETE_PROTECTION;
use engine::log::DeleteRecordsError;
use kafka_protocol::messages::delete_records_request::DeleteRecordsPartition;
use kafka_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use kafka_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use metadata::controller::InternalTopic;
use metadata::image::ConfigResource;
use shard::{Shard, topic_config};
use types::{AclOperation, Offset, ResourceType};
use types::{ErrorCode, TopicIdPartition};

pub static API: Api = Api::new(21, "DeleteRecords", (0, 2), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Delete, ResourceType::Topic)]);

/// Deletes everything below the high watermark.
const HIGH_WATERMARK: i64 = -1;
/// The low watermark in a response with an error.
const NO_WATERMARK: i64 = -1;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DeleteRecordsRequest = call.decode()?;
    let topics = request
        .topics
        .into_iter()
        .map(|topic| (topic.name, topic.partitions))
        .collect();
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let ask =
        |partition: &DeleteRecordsPartition| (partition.partition_index, Ok((partition.offset, timeout)));
    let results = by_partition::run(
        &shard,
        &call.context,
        AnsweredBy::Leader,
        topics,
        ask,
        delete_before,
    )
    .await?;
    for (name, partitions) in &results {
        let starts = partitions.iter().filter_map(|(index, result)| {
            let low_watermark = result.as_ref().ok()?;
            Some(format!("{index}:{low_watermark}"))
        });
        let starts = starts.collect::<Vec<_>>().join(",");
        if !starts.is_empty() {
            call.log(&Change::RecordsDeleted {
                topic: name.to_string(),
                starts,
            });
        }
    }
    let topics = results.into_iter().map(|(name, partitions)| {
        let partitions = partitions.into_iter().map(|(index, result)| {
            let answer = DeleteRecordsPartitionResult::default().with_partition_index(index);
            match result {
                Ok(low_watermark) => answer.with_low_watermark(low_watermark),
                Err(code) => answer
                    .with_low_watermark(NO_WATERMARK)
                    .with_error_code(code.code()),
            }
        });
        DeleteRecordsTopicResult::default()
            .with_name(name)
            .with_partitions(partitions.collect())
    });
    call.reply(&DeleteRecordsResponse::default().with_topics(topics.collect()))
}

/// Kafka Streams trims its repartition topics with this request, and they have no retention. They would fill the disks if they inherited
/// the protection.
fn is_protected(shard: &Shard, topic: &str) -> bool {
    let image = shard.image();
    let own = topic_config::overrides(&image, &ConfigResource::topic(topic));
    topic_config::view(&shard.node, &image).deletion(own).is_protected
        && (own.contains_key(DELETE_PROTECTION) || !topic.ends_with("-repartition"))
}

/// Waits until the new log start is on the disk of every live replica (KIP-107). Otherwise a replica could serve the
/// records again, after a crash or as the next leader.
async fn delete_before(
    shard: Rc<Shard>,
    key: TopicIdPartition,
    (offset, timeout): (i64, Duration),
) -> Result<i64, ErrorCode> {
    let partition = shard.led_partition(&key).await?;
    if InternalTopic::is_one(&partition.topic) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let policy = partition.config().cleanup_policy;
    let holds_schemas = shard.node.registry.is_some() && *partition.topic == *InternalTopic::SCHEMAS;
    if holds_schemas
        || is_protected(&shard, &partition.topic)
        || partition.is_mirror()
        || (policy.compact && !policy.delete)
    {
        return Err(ErrorCode::PolicyViolation);
    }
    let high_watermark = partition.log.high_watermark();
    let before = if offset == HIGH_WATERMARK {
        high_watermark
    } else {
        Offset(offset)
    };
    if before.0 < 0 || before > high_watermark {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    let log_start = partition
        .log
        .delete_records_before(before)
        .map_err(|error| match error {
            DeleteRecordsError::AboveHighWatermark { .. } => ErrorCode::OffsetOutOfRange,
            DeleteRecordsError::Offline(_) => ErrorCode::KafkaStorageError,
        })?;
    partition.log_start_moved();
    // The followers sync at the same time.
    if let Err(fault) = partition.log.sync_start().await {
        tracing::warn!(topic = %partition.topic, partition = key.partition.0, %fault, "cannot sync the log start offset");
        shard.disk_failed(&partition);
        return Err(ErrorCode::KafkaStorageError);
    }
    if partition.low_watermark() < log_start {
        reactor::timeout(timeout, partition.deleted_everywhere(log_start))
            .await
            .map_err(|_| ErrorCode::RequestTimedOut)?
            .map_err(|_| ErrorCode::NotLeaderOrFollower)?;
    }
    // Another request may have moved the log start further, and still wait for the disk.
    Ok(partition
        .low_watermark()
        .min(partition.log.durable_start_offset())
        .0)
}
