//! EndTxn: commits or aborts a transaction.

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use coordinator::TransactionResult;
use coordinator::transaction::{EndTransaction, TransactionVersion};
use kafka_protocol::messages::{EndTxnRequest, EndTxnResponse};
use shard::Shard;
use shard::coordinators::{source_commits, transactions};
use types::{AclOperation, ErrorCode, ProducerEpoch, ProducerId, ResourceType};

pub static API: Api = Api::new(26, "EndTxn", (0, 5), |shard, call| Box::pin(answer(shard, call)))
    .needs(&[(AclOperation::Write, ResourceType::TransactionalId)]);

/// From this version on, each transaction has its own epoch (KIP-890).
const EPOCH_PER_TRANSACTION_SINCE: i16 = 5;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: EndTxnRequest = call.decode()?;
    let has_own_epoch = call.version() >= EPOCH_PER_TRANSACTION_SINCE;
    let id = request.transactional_id.to_string();
    let (producer_id, producer_epoch) = (
        ProducerId(request.producer_id.0),
        ProducerEpoch(request.producer_epoch),
    );
    let end = EndTransaction {
        transactional_id: id.clone(),
        producer_id,
        producer_epoch,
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
    let ended = match ended.and_then(|answer| answer) {
        // Also if the id has another producer here: Flink reuses its ids, and may return to its savepoint after that.
        Err(ErrorCode::InvalidProducerIdMapping) if request.committed => {
            let proved = source_commits::prove(&shard, producer_id, producer_epoch).await;
            proved.map(|()| (producer_id, ProducerEpoch(producer_epoch.0.saturating_add(1))))
        }
        ended => ended,
    };
    let response = match ended {
        Ok((id, epoch)) if has_own_epoch => EndTxnResponse::default()
            .with_producer_id(id.0.into())
            .with_producer_epoch(epoch.0),
        Ok(_) => EndTxnResponse::default(),
        Err(code) => EndTxnResponse::default().with_error_code(call.for_client(code).code()),
    };
    call.reply(&response)
}
