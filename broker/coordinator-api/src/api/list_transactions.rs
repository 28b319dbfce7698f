//! ListTransactions: the transactional ids that this broker coordinates (KIP-664).

use std::collections::BTreeSet;
use std::rc::Rc;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use coordinator::NamePattern;
use coordinator::transaction::{Transaction, TransactionState as State};
use kafka_protocol::messages::list_transactions_response::TransactionState;
use kafka_protocol::messages::{ListTransactionsResponse as Answer, TransactionalId};
use net::messages::{ListTransactionsRequest, ListTransactionsResponse};
use shard::Shard;
use shard::coordinators::transactions;
use types::{AclOperation, ErrorCode, LeanCollect, ResourceType};

pub static API: Api = Api::new(66, "ListTransactions", (0, 2), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::TransactionalId)]);

#[derive(Clone)]
struct Filter {
    states: Option<BTreeSet<State>>,
    producer_ids: BTreeSet<i64>,
    /// Only transactions that began before this time.
    began_before_ms: Option<i64>,
    pattern: Option<NamePattern>,
}

impl Filter {
    fn wants(&self, id: &str, transaction: &Transaction) -> bool {
        let is_state = |states: &BTreeSet<State>| states.contains(&transaction.state);
        self.states.as_ref().is_none_or(is_state)
            && (self.producer_ids.is_empty() || self.producer_ids.contains(&transaction.producer_id.0))
            && self
                .began_before_ms
                .is_none_or(|before| transaction.start.0 < before)
            && self.pattern.as_ref().is_none_or(|pattern| pattern.matches(id))
    }
}

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ListTransactionsRequest = call.decode()?;
    let is_asked_for_all = request.state_filters.is_empty();
    let (states, unknown): (Vec<_>, Vec<_>) = request
        .state_filters
        .into_iter()
        .partition(|state| State::from_name(state).is_some());
    let pattern = request.transactional_id_pattern.as_deref();
    let pattern = pattern
        .filter(|pattern| !pattern.is_empty())
        .map(NamePattern::compile);
    let Ok(pattern) = pattern.transpose() else {
        let code = ErrorCode::InvalidRegularExpression.code();
        return call.reply(&ListTransactionsResponse(Answer::default().with_error_code(code)));
    };
    let states = states.iter().filter_map(|state| State::from_name(state));
    let filter = Filter {
        states: (!is_asked_for_all).then(|| states.lean_collect()),
        producer_ids: request.producer_id_filters.into_iter().lean_collect(),
        began_before_ms: (request.duration_filter >= 0)
            .then(|| reactor::wall_ms().saturating_sub(request.duration_filter)),
        pattern,
    };
    let response = Answer::default().with_unknown_state_filters(unknown);
    let all = match transactions::list(&shard, &call.context).await? {
        Ok(all) => all,
        Err(code) => return call.reply(&ListTransactionsResponse(response.with_error_code(code.code()))),
    };
    let wanted = all.into_iter().filter(|(id, transaction)| {
        filter.wants(id, transaction) && call.context.may_see(ResourceType::TransactionalId, id)
    });
    let wanted = wanted.map(|(id, transaction)| {
        TransactionState::default()
            .with_transactional_id(TransactionalId(text(id)))
            .with_producer_id(transaction.producer_id.0.into())
            .with_transaction_state(text(transaction.state.name()))
    });
    let response = response.with_transaction_states(wanted.collect());
    call.reply(&ListTransactionsResponse(response))
}

#[cfg(test)]
mod tests {
    use types::{ProducerEpoch, ProducerId, Timestamp};

    use super::*;

    /// Breaks in production: `kafka-transactions find-hanging` misses the transaction that blocks consumers.
    #[test]
    fn filters_match_as_in_kafka() {
        let transaction = Transaction {
            producer_id: ProducerId(7),
            producer_epoch: ProducerEpoch(0),
            previous_producer_id: ProducerId::NONE,
            next_producer_id: ProducerId::NONE,
            timeout_ms: 60_000,
            state: State::Ongoing,
            partitions: Default::default(),
            last_update: Timestamp(5000),
            start: Timestamp(5000),
            version: coordinator::transaction::TransactionVersion::V1,
        };
        let all = Filter {
            states: None,
            producer_ids: BTreeSet::new(),
            began_before_ms: None,
            pattern: None,
        };
        assert!(all.wants("tx-1", &transaction));
        for (filter, is_wanted) in [
            ([State::Ongoing].into(), true),
            ([State::Empty].into(), false),
            (BTreeSet::new(), false), // only unknown state names
        ] {
            let states = Some(filter);
            let filter = Filter {
                states,
                ..all.clone()
            };
            assert_eq!(filter.wants("tx-1", &transaction), is_wanted);
        }
        for (id, is_wanted) in [(7, true), (8, false)] {
            let producer_ids = [id].into();
            let filter = Filter {
                producer_ids,
                ..all.clone()
            };
            assert_eq!(filter.wants("tx-1", &transaction), is_wanted);
        }
        for (before, is_wanted) in [(5001, true), (5000, false)] {
            let began_before_ms = Some(before);
            let filter = Filter {
                began_before_ms,
                ..all.clone()
            };
            assert_eq!(filter.wants("tx-1", &transaction), is_wanted);
        }
        for (pattern, is_wanted) in [("tx-.*", true), ("tx", false)] {
            let pattern = NamePattern::compile(pattern).ok();
            let filter = Filter {
                pattern,
                ..all.clone()
            };
            assert_eq!(filter.wants("tx-1", &transaction), is_wanted);
        }
    }
}
