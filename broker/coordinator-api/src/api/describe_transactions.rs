//! DescribeTransactions: the transactions of transactional ids that this broker coordinates (KIP-664).

use std::rc::Rc;

use api::Api;
use api::handling::repeats;
use api::handling::reply::{text, topic_name};
use api::request::{Call, Outcome};
use coordinator::transaction::{DescribeTransaction, Transaction};
use kafka_protocol::messages::describe_transactions_response::{TopicData, TransactionState};
use kafka_protocol::messages::{DescribeTransactionsRequest, DescribeTransactionsResponse, TransactionalId};
use node::access::RequestContext;
use shard::Shard;
use shard::coordinators::transactions;
use types::{AclOperation, ErrorCode, ResourceType};

pub static API: Api = Api::new(65, "DescribeTransactions", (0, 0), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Describe, ResourceType::TransactionalId),
    (AclOperation::Describe, ResourceType::Topic),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeTransactionsRequest = call.decode()?;
    let mut states = Vec::new();
    for transactional_id in repeats::bounded(request.transactional_ids) {
        let id = transactional_id.to_string();
        let found = transactions::ask(&shard, &call.context, &id, DescribeTransaction(id.clone())).await;
        let found = found.and_then(|found| {
            found?
                .into_iter()
                .next()
                .ok_or(ErrorCode::TransactionalIdNotFound)
        });
        let state = match found {
            Ok((_, transaction)) => state(&call.context, transaction),
            Err(code) => TransactionState::default().with_error_code(code.code()),
        };
        states.push(state.with_transactional_id(TransactionalId(text(id))));
    }
    call.reply(&DescribeTransactionsResponse::default().with_transaction_states(states))
}

fn state(context: &RequestContext, transaction: Transaction) -> TransactionState {
    let topics = transaction.partitions.into_iter();
    let visible = topics.filter(|(topic, _)| context.may_see(ResourceType::Topic, topic));
    let topics = visible.map(|(topic, partitions)| {
        TopicData::default()
            .with_topic(topic_name(&topic))
            .with_partitions(partitions.into_iter().collect())
    });
    TransactionState::default()
        .with_transaction_state(text(transaction.state.name()))
        .with_transaction_timeout_ms(transaction.timeout_ms)
        .with_transaction_start_time_ms(transaction.start.0)
        .with_producer_id(transaction.producer_id.0.into())
        .with_producer_epoch(transaction.producer_epoch.0)
        .with_topics(topics.collect())
}
