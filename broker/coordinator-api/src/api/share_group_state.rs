//! The five requests of brokers about the stored progress of share groups (KIP-932).

use std::rc::Rc;

use api::Api;
use api::handling::brokers::require_broker;
use api::request::{Call, Outcome};
use coordinator::share::{Progress, Request, ShareKey, StateWrite};
use kafka_protocol::messages::{
    DeleteShareGroupStateRequest, DeleteShareGroupStateResponse, InitializeShareGroupStateRequest,
    InitializeShareGroupStateResponse, ReadShareGroupStateRequest, ReadShareGroupStateResponse,
    WriteShareGroupStateResponse as WriteResponse, delete_share_group_state_response,
    initialize_share_group_state_response, read_share_group_state_response, write_share_group_state_response,
};
use net::messages::{
    ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse, ShareStateSummaryPartition,
    ShareStateSummaryTopic, WriteShareGroupStateRequest, WriteShareGroupStateResponse,
};
use shard::Shard;
use shard::coordinators::share_states;
use types::{AclOperation, ErrorCode, ResourceType};
use uuid::Uuid;

const OF_BROKERS: &[(AclOperation, ResourceType)] = &[(AclOperation::ClusterAction, ResourceType::Cluster)];

pub static INITIALIZE: Api = Api::new(83, "InitializeShareGroupState", (0, 0), |shard, call| {
    Box::pin(initialize(shard, call))
})
.needs(OF_BROKERS)
.pipelined();
pub static READ: Api = Api::new(84, "ReadShareGroupState", (0, 0), |shard, call| {
    Box::pin(read(shard, call))
})
.needs(OF_BROKERS)
.pipelined();
pub static WRITE: Api = Api::new(85, "WriteShareGroupState", (0, 1), |shard, call| {
    Box::pin(write(shard, call))
})
.needs(OF_BROKERS)
.pipelined();
pub static DELETE: Api = Api::new(86, "DeleteShareGroupState", (0, 0), |shard, call| {
    Box::pin(delete(shard, call))
})
.needs(OF_BROKERS)
.pipelined();
pub static SUMMARY: Api = Api::new(87, "ReadShareGroupStateSummary", (0, 1), |shard, call| {
    Box::pin(summary(shard, call))
})
.needs(OF_BROKERS)
.pipelined();

/// Asks the coordinator on this broker: the sender looked for it here.
async fn ask(shard: &Rc<Shard>, call: &Call, request: Request) -> Result<Option<Progress>, ErrorCode> {
    require_broker(shard, &call.context)?;
    let key = request.key().clone();
    if key.partition < 0 {
        return Err(ErrorCode::InvalidRequest);
    }
    let image = shard.image();
    let topic = image
        .topic(key.topic_id)
        .ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if api::handling::locate::partition(topic, key.partition).is_none() {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    share_states::ask_here(shard, &key.to_string(), request).await
}

fn key(group: &str, topic_id: Uuid, partition: i32) -> ShareKey {
    ShareKey {
        group: group.into(),
        topic_id,
        partition,
    }
}

fn code<T>(result: &Result<T, ErrorCode>) -> i16 {
    result.as_ref().err().copied().unwrap_or_default().code()
}

async fn initialize(shard: Rc<Shard>, mut call: Call) -> Outcome {
    use initialize_share_group_state_response::{InitializeStateResult, PartitionResult};
    let request: InitializeShareGroupStateRequest = call.decode()?;
    let mut results = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let asked = Request::Initialize {
                key: key(&request.group_id, topic.topic_id, partition.partition),
                state_epoch: partition.state_epoch,
                start_offset: partition.start_offset,
            };
            let result = ask(&shard, &call, asked).await;
            let result = PartitionResult::default()
                .with_partition(partition.partition)
                .with_error_code(code(&result));
            partitions.push(result);
        }
        let result = InitializeStateResult::default()
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions);
        results.push(result);
    }
    call.reply(&InitializeShareGroupStateResponse::default().with_results(results))
}

async fn read(shard: Rc<Shard>, mut call: Call) -> Outcome {
    use read_share_group_state_response::{PartitionResult, ReadStateResult, StateBatch as Batch};
    let request: ReadShareGroupStateRequest = call.decode()?;
    let mut results = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let asked = Request::Read {
                key: key(&request.group_id, topic.topic_id, partition.partition),
                leader_epoch: partition.leader_epoch,
            };
            let found = ask(&shard, &call, asked).await;
            let result = PartitionResult::default()
                .with_partition(partition.partition)
                .with_error_code(code(&found));
            partitions.push(match found.ok().flatten() {
                Some(progress) => {
                    let batches = progress.batches.iter().map(|batch| {
                        Batch::default()
                            .with_first_offset(batch.first_offset)
                            .with_last_offset(batch.last_offset)
                            .with_delivery_state(batch.delivery_state)
                            .with_delivery_count(batch.delivery_count)
                    });
                    result
                        .with_state_epoch(progress.state_epoch)
                        .with_start_offset(progress.start_offset)
                        .with_state_batches(batches.collect())
                }
                None => result,
            });
        }
        let result = ReadStateResult::default()
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions);
        results.push(result);
    }
    call.reply(&ReadShareGroupStateResponse::default().with_results(results))
}

async fn write(shard: Rc<Shard>, mut call: Call) -> Outcome {
    use write_share_group_state_response::{PartitionResult, WriteStateResult};
    let request: WriteShareGroupStateRequest = call.decode()?;
    let mut results = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let asked = Request::Write {
                key: key(&request.group_id, topic.topic_id, partition.partition),
                write: StateWrite {
                    state_epoch: partition.state_epoch,
                    leader_epoch: partition.leader_epoch,
                    start_offset: partition.start_offset,
                    delivery_complete_count: partition.delivery_complete_count,
                    batches: partition.state_batches.clone(),
                },
            };
            let result = ask(&shard, &call, asked).await;
            let result = PartitionResult::default()
                .with_partition(partition.partition)
                .with_error_code(code(&result));
            partitions.push(result);
        }
        let result = WriteStateResult::default()
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions);
        results.push(result);
    }
    call.reply(&WriteShareGroupStateResponse(
        WriteResponse::default().with_results(results),
    ))
}

async fn delete(shard: Rc<Shard>, mut call: Call) -> Outcome {
    use delete_share_group_state_response::{DeleteStateResult, PartitionResult};
    let request: DeleteShareGroupStateRequest = call.decode()?;
    let mut results = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let asked = Request::Delete {
                key: key(&request.group_id, topic.topic_id, partition.partition),
            };
            let result = ask(&shard, &call, asked).await;
            let result = PartitionResult::default()
                .with_partition(partition.partition)
                .with_error_code(code(&result));
            partitions.push(result);
        }
        let result = DeleteStateResult::default()
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions);
        results.push(result);
    }
    call.reply(&DeleteShareGroupStateResponse::default().with_results(results))
}

async fn summary(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ReadShareGroupStateSummaryRequest = call.decode()?;
    let mut results = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let asked = Request::Summary {
                key: key(&request.group_id, topic.topic_id, partition.partition),
            };
            let found = ask(&shard, &call, asked).await;
            let error_code = code(&found);
            let progress = found.ok().flatten();
            let progress = progress.unwrap_or(Progress::new(0, 0, Progress::NOT_STARTED));
            partitions.push(ShareStateSummaryPartition {
                partition: partition.partition,
                error_code,
                error_message: None,
                state_epoch: progress.state_epoch,
                leader_epoch: progress.leader_epoch,
                start_offset: progress.start_offset,
                delivery_complete_count: progress.delivery_complete_count,
            });
        }
        results.push(ShareStateSummaryTopic {
            topic_id: topic.topic_id,
            partitions,
        });
    }
    call.reply(&ReadShareGroupStateSummaryResponse { results })
}
