//! AddOffsetsToTxn: adds the offsets of a group to a transaction.

use std::rc::Rc;

use api::Api;
use api::handling::auto_create;
use api::request::{Call, Outcome};
use coordinator::partition_for;
use coordinator::transaction::{AddMode, AddPartitions, TransactionVersion};
use kafka_protocol::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use metadata::controller::InternalTopic;
use shard::Shard;
use shard::coordinators::transactions;
use types::{AclOperation, ErrorCode, ProducerEpoch, ProducerId, ResourceType};

pub static API: Api = Api::new(25, "AddOffsetsToTxn", (0, 4), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Write, ResourceType::TransactionalId),
    (AclOperation::Read, ResourceType::Group),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: AddOffsetsToTxnRequest = call.decode()?;
    let permitted = call
        .context
        .authorize(ResourceType::TransactionalId, &request.transactional_id)
        .and_then(|()| call.context.authorize(ResourceType::Group, &request.group_id));
    if let Err(code) = permitted {
        return call.reply(&AddOffsetsToTxnResponse::default().with_error_code(code.code()));
    }
    if shard.image().topic_by_name(InternalTopic::OFFSETS).is_none() {
        // Producers that only assign partitions never ask for the coordinator of their group.
        auto_create::create(&shard, &call, vec![InternalTopic::OFFSETS.to_owned()]).await;
    }
    let added = match add(&shard, &request) {
        Ok(add) => transactions::add_partitions(&shard, &call.context, add).await,
        Err(code) => Err(code),
    };
    let code = call.for_client(added.err().unwrap_or(ErrorCode::None));
    call.reply(&AddOffsetsToTxnResponse::default().with_error_code(code.code()))
}

fn add(shard: &Shard, request: &AddOffsetsToTxnRequest) -> Result<AddPartitions, ErrorCode> {
    let image = shard.image();
    let offsets = image
        .topic_by_name(InternalTopic::OFFSETS)
        .ok_or(ErrorCode::CoordinatorNotAvailable)?;
    let partition = partition_for(&request.group_id, offsets.partition_count() as i32);
    Ok(AddPartitions {
        transactional_id: request.transactional_id.to_string(),
        producer_id: ProducerId(request.producer_id.0),
        producer_epoch: ProducerEpoch(request.producer_epoch),
        partitions: [(InternalTopic::OFFSETS.to_owned(), [partition].into())].into(),
        mode: AddMode::Add(TransactionVersion::V1),
    })
}
