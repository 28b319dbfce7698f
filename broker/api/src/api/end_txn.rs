//! EndTxn: commits or aborts a transaction.

use std::rc::Rc;

use coordinator::TransactionResult;
use coordinator::transaction::{EndTransaction, TransactionVersion};
use kafka_protocol::messages::{EndTxnRequest, EndTxnResponse};
use shard::Shard;
use shard::coordinators::transactions;
use types::{AclOperation, ErrorCode, ProducerEpoch, ProducerId, ResourceType};

use super::Api;
use crate::request::{Call, Outcome};

pub static API: Api = Api::new(26, "EndTxn", (0, 5), |shard, call| Box::pin(answer(shard, call)))
    .needs(&[(AclOperation::Write, ResourceType::TransactionalId)]);

/// From this version on, each transaction has its own epoch (KIP-890).
const EPOCH_PER_TRANSACTION_SINCE: i16 = 5;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: EndTxnRequest = call.decode()?;
    let has_own_epoch = call.version() >= EPOCH_PER_TRANSACTION_SINCE;
    let id = request.transactional_id.to_string();
    let end = EndTransaction {
        transactional_id: id.clone(),
        producer_id: ProducerId(request.producer_id.0),
        producer_epoch: ProducerEpoch(request.producer_epoch),
        result: match request.committed {
            true => TransactionResult::Commit,
            false => TransactionResult::Abort,
        },
        version: match has_own_epoch {
            true => TransactionVersion::V2,
            false => TransactionVersion::V1,
        },
    };
    let ended = transactions::ask(&shard, &call.context, &id, end).await;
    let response = match ended.and_then(|answer| answer) {
        Ok((id, epoch)) if has_own_epoch => EndTxnResponse::default()
            .with_producer_id(id.0.into())
            .with_producer_epoch(epoch.0),
        Ok(_) => EndTxnResponse::default(),
        Err(code) => EndTxnResponse::default().with_error_code(for_client(code, call.version()).code()),
    };
    call.reply(&response)
}

/// Clients of AddPartitionsToTxn, AddOffsetsToTxn and EndTxn before version 2 do not know PRODUCER_FENCED.
pub fn for_client(code: ErrorCode, version: i16) -> ErrorCode {
    match code {
        ErrorCode::ProducerFenced if version < 2 => ErrorCode::InvalidProducerEpoch,
        code => code,
    }
}
