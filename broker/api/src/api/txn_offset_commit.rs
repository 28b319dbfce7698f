//! TxnOffsetCommit: stores the offsets at which a group continues, if the transaction commits.

use std::rc::Rc;

use coordinator::group::{OffsetCommitResponse as Answer, Response, TxnOffsetCommitRequest as Commit};
use net::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use shard::Shard;
use shard::coordinators::confirmation::{Claim, Since};
use shard::coordinators::groups;
use types::{AclOperation, ProducerEpoch, ProducerId, ResourceType};

use super::Api;
use crate::handling::committed_offsets::CommittedOffsets;
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(28, "TxnOffsetCommit", (0, 6), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Write, ResourceType::TransactionalId),
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Read, ResourceType::Topic),
]);

const TRANSACTIONS_SINCE: Since = Since {
    abortable: 4,
    implicit_add: 5,
};
const TOPIC_ID_SINCE: i16 = 6;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: TxnOffsetCommitRequest = call.decode()?;
    let permitted = call
        .context
        .authorize(ResourceType::TransactionalId, &request.transactional_id)
        .and_then(|()| call.context.authorize(ResourceType::Group, &request.group_id));
    if let Err(code) = permitted {
        return call.reply(&TxnOffsetCommitResponse {
            topics: CommittedOffsets::refuse_all(&request.topics, code),
            ..Default::default()
        });
    }
    let claim = Claim::new(&request.transactional_id, call.version(), &TRANSACTIONS_SINCE);
    let offsets = CommittedOffsets::locate(&call.context, &shard.image(), request.topics, TOPIC_ID_SINCE);
    let answer = if offsets.topics.is_empty() {
        Ok(Answer::default())
    } else {
        let commit = Commit {
            group_id: request.group_id.to_string(),
            producer_id: ProducerId(request.producer_id),
            producer_epoch: ProducerEpoch(request.producer_epoch),
            generation_id: request.generation_id_or_member_epoch,
            member_id: request.member_id.to_string(),
            group_instance_id: request.group_instance_id.map(|id| id.to_string()),
            topics: offsets.topics.clone(),
        };
        match groups::commit_in_transaction(&shard, &call.context, claim, commit).await {
            Ok(Response::TxnOffsetCommit(answer)) => Ok(answer),
            Ok(other) => return Err(Hangup::unexpected_response(&other)),
            Err(code) => Err(code),
        }
    };
    call.reply(&TxnOffsetCommitResponse {
        topics: offsets.answer(answer),
        ..Default::default()
    })
}
