//! DescribeProducers: the producers that a partition keeps state for (KIP-664).

use std::rc::Rc;

use api::Api;
use api::handling::by_partition::{self, AnsweredBy};
use api::handling::repeats::Repeats;
use api::request::{Call, Outcome};
use kafka_protocol::messages::describe_producers_response::{
    PartitionResponse, ProducerState, TopicResponse,
};
use kafka_protocol::messages::{DescribeProducersRequest, DescribeProducersResponse};
use metadata::controller::validate_topic_name;
use shard::Shard;
use types::{AclOperation, ErrorCode, ResourceType, TopicIdPartition};

pub static API: Api = Api::new(61, "DescribeProducers", (0, 0), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Read, ResourceType::Topic)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeProducersRequest = call.decode()?;
    let mut repeats = Repeats::default();
    let topics = request.topics.into_iter().map(|mut topic| {
        repeats.bound_partitions(&topic.name, &mut topic.partition_indexes);
        (topic.name, topic.partition_indexes)
    });
    let topics = topics.collect();
    let results = by_partition::run(
        &shard,
        &call.context,
        AnsweredBy::AnyReplica,
        topics,
        |index: &i32| (*index, Ok(())),
        producers,
    )
    .await?;
    let topics = results.into_iter().map(|(name, partitions)| {
        let is_valid = validate_topic_name(&name).is_ok();
        let partitions = partitions.into_iter().map(|(index, result)| {
            let answer = PartitionResponse::default().with_partition_index(index);
            match result {
                Ok(producers) => answer.with_active_producers(producers),
                Err(_) if !is_valid => answer.with_error_code(ErrorCode::InvalidTopicException.code()),
                Err(code) => answer.with_error_code(code.code()),
            }
        });
        TopicResponse::default()
            .with_name(name)
            .with_partitions(partitions.collect())
    });
    call.reply(&DescribeProducersResponse::default().with_topics(topics.collect()))
}

async fn producers(shard: Rc<Shard>, key: TopicIdPartition, (): ()) -> Result<Vec<ProducerState>, ErrorCode> {
    let partition = shard.replica_to_read(&key).await?;
    let state = |producer: engine::log::ProducerInfo| {
        ProducerState::default()
            .with_producer_id(producer.producer_id.0.into())
            .with_producer_epoch(i32::from(producer.epoch.0))
            .with_last_sequence(producer.last_sequence.0)
            .with_last_timestamp(producer.last_timestamp.0)
            .with_coordinator_epoch(producer.coordinator_epoch)
            .with_current_txn_start_offset(producer.current_transaction_start.map_or(-1, |offset| offset.0))
    };
    Ok(partition.log.producers().into_iter().map(state).collect())
}
