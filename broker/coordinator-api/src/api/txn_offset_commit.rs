//! TxnOffsetCommit: stores the offsets at which a group continues, if the transaction commits.

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use net::messages::{OffsetCommitTopicResponse, TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use shard::Shard;
use shard::coordinators::confirmation::Claim;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};

use crate::committed_offsets::CommittedOffsets;

pub static API: Api = Api::new(28, "TxnOffsetCommit", (0, 6), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Write, ResourceType::TransactionalId),
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Read, ResourceType::Topic),
]);

const IMPLICIT_ADD_SINCE: i16 = 5;
const TOPIC_ID_SINCE: i16 = 6;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let mut request: TxnOffsetCommitRequest = call.decode()?;
    let reply = |mut topics: Vec<OffsetCommitTopicResponse>| {
        for partition in topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            partition.error_code = call.for_client(partition.error_code);
        }
        call.reply(&TxnOffsetCommitResponse {
            throttle_time_ms: 0,
            topics,
        })
    };
    let permitted = call
        .context
        .authorize(ResourceType::TransactionalId, &request.transactional_id)
        .and_then(|()| call.context.authorize(ResourceType::Group, &request.group_id));
    if let Err(code) = permitted {
        return reply(CommittedOffsets::refuse_all(&request.topics, code));
    }
    let claim = Claim::new(&request.transactional_id, call.version(), IMPLICIT_ADD_SINCE);
    let offsets = CommittedOffsets::locate(&call.context, &shard.image(), request.topics, TOPIC_ID_SINCE);
    if offsets.topics.is_empty() {
        return reply(offsets.answer(Ok(Vec::new())));
    }
    // The coordinator would reject it, too, but only after the request had begun a transaction.
    if request.group_id.is_empty() {
        return reply(offsets.answer(Err(ErrorCode::InvalidGroupId)));
    }
    request.topics = offsets.topics.clone();
    let answer = groups::commit_in_transaction(&shard, &call.context, claim, request).await;
    reply(offsets.answer(answer))
}
