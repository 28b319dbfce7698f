//! Asks the coordinator of a transaction before its first records are appended to a partition (KIP-890).

use std::rc::Rc;
use std::sync::Arc;

use coordinator::transaction::{
    AddMode, AddPartitions, Partitions, TransactionCoordinator, TransactionVersion,
};
use engine::batch::BatchProducer;
use engine::planted::{self, Bug};
use kafka_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use kafka_protocol::messages::{AddPartitionsToTxnRequest, TopicName, TransactionalId};
use kafka_protocol::protocol::StrBytes;
use node::cluster::connection_pool::Purpose;
use types::{ErrorCode, Sequence};

use super::{ask, transactions};
use crate::partition::{AppendTicket, Partition};
use crate::shard::{RemoteLeader, Shard};

/// The transaction that a producer names with its records.
#[derive(Clone, Debug)]
pub struct Claim {
    pub transactional_id: Arc<str>,
    /// With the second protocol the producer adds no partitions: the leader does.
    pub version: TransactionVersion,
}

impl Claim {
    /// `implicit_add_since`: the first version of the request in which the broker adds the partition to the transaction.
    pub fn new(transactional_id: &str, api_version: i16, implicit_add_since: i16) -> Claim {
        Claim {
            transactional_id: transactional_id.into(),
            version: match api_version >= implicit_add_since {
                true => TransactionVersion::V2,
                false => TransactionVersion::V1,
            },
        }
    }
}

/// Waits until the producer's batch may be appended. Keep the ticket until then.
///
/// # Errors
/// The code for the producer.
pub async fn confirm(
    shard: &Rc<Shard>,
    partition: &Partition,
    claim: &Claim,
    batch: &BatchProducer,
) -> Result<Option<AppendTicket>, ErrorCode> {
    let (producer_id, producer_epoch) = (batch.id, batch.epoch);
    let ticket = partition.transaction_ticket(producer_id, producer_epoch);
    let Some(mut ticket) = ticket.filter(|_| !planted::is(Bug::TransactionNotConfirmed)) else {
        return Ok(None);
    };
    (&mut ticket).await;
    if partition.log.has_open_transaction(producer_id, producer_epoch) {
        return Ok(Some(ticket)); // an earlier batch has opened it
    }
    let asked = ticket.asked(partition);
    let request = AddPartitions {
        transactional_id: claim.transactional_id.to_string(),
        producer_id,
        producer_epoch,
        partitions: [(partition.topic.to_string(), [partition.id.partition.0].into())].into(),
        mode: match claim.version {
            TransactionVersion::V1 => AddMode::Verify,
            TransactionVersion::V2 => AddMode::Add(TransactionVersion::V2),
        },
    };
    // With the second protocol, a transaction begins at sequence 0. The producer has to send that batch again.
    let has_gap = claim.version == TransactionVersion::V2
        && batch.base_sequence > Sequence(0)
        && !partition.log.has_producer(producer_id);
    if has_gap || partition.is_after_rejected(batch) {
        return Err(ErrorCode::OutOfOrderSequenceNumber);
    }
    let is_added = request.mode != AddMode::Verify;
    let ask = async || ask_coordinator(shard, &request).await;
    let answer = match is_added {
        true => transactions::after_markers(shard, ask).await,
        false => ask().await,
    };
    let confirmed = match answer {
        Ok(missing) if missing.is_empty() => Ok(()),
        Ok(_) => Err(ErrorCode::TransactionAbortable),
        Err(code) => Err(for_producer(code, is_added)),
    };
    confirmed.inspect_err(|_| partition.note_rejected(batch))?;
    ticket.check_answer(partition, asked, claim.version)?;
    Ok(Some(ticket))
}

/// Producers know the errors of coordinators only from other requests.
fn for_producer(code: ErrorCode, is_added: bool) -> ErrorCode {
    match code {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::ConcurrentTransactions if is_added => code,
        ErrorCode::ConcurrentTransactions
        | ErrorCode::NetworkException
        | ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::CoordinatorLoadInProgress => ErrorCode::NotEnoughReplicas,
        ErrorCode::ClusterAuthorizationFailed => ErrorCode::InvalidTxnState,
        code => code,
    }
}

/// Returns the partitions that do not belong to the transaction.
async fn ask_coordinator(shard: &Rc<Shard>, request: &AddPartitions) -> Result<Partitions, ErrorCode> {
    let key = ask::partition_of::<TransactionCoordinator>(shard, &request.transactional_id)?;
    let image = shard.image();
    let partition = image.partition(key.topic_id, key.partition);
    let leader = partition.and_then(|partition| partition.leader);
    let leader = leader.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    if leader != shard.node.id {
        return ask_there(shard, RemoteLeader::new(leader, &[key]), request).await;
    }
    transactions::add_partitions_as_broker(shard, coordinator::RequestContext::default(), request.clone())
        .await
}

async fn ask_there(
    shard: &Rc<Shard>,
    leader: RemoteLeader<'_>,
    request: &AddPartitions,
) -> Result<Partitions, ErrorCode> {
    let topics = request.partitions.iter().map(|(topic, partitions)| {
        AddPartitionsToTxnTopic::default()
            .with_name(TopicName(StrBytes::from_string(topic.clone())))
            .with_partitions(partitions.iter().copied().collect())
    });
    let transaction = AddPartitionsToTxnTransaction::default()
        .with_transactional_id(TransactionalId(StrBytes::from_string(
            request.transactional_id.clone(),
        )))
        .with_producer_id(request.producer_id.0.into())
        .with_producer_epoch(request.producer_epoch.0)
        .with_verify_only(request.mode == AddMode::Verify)
        .with_topics(topics.collect());
    let message = AddPartitionsToTxnRequest::default().with_transactions(vec![transaction]);
    let response = leader.ask(shard, Purpose::Transactions, &message).await;
    let response = response.ok_or(ErrorCode::NetworkException)?;
    if response.error_code != 0 {
        return Err(ErrorCode::from_code(response.error_code));
    }
    let results = response.results_by_transaction.into_iter();
    let topics = results.flat_map(|result| result.topic_results);
    for partition in topics.flat_map(|topic| topic.results_by_partition) {
        let code = ErrorCode::from_code(partition.partition_error_code);
        if !code.is_ok() {
            return Err(code);
        }
    }
    Ok(Partitions::new())
}
