//! AddPartitionsToTxn: adds partitions to a transaction, or asks whether they belong to it. Up to version 3 for
//! producers, later for the leaders of the partitions (KIP-890).

use std::collections::BTreeMap;
use std::rc::Rc;

use api::Api;
use api::handling::brokers::require_broker;
use api::handling::locate;
use api::handling::reply::topic_name;
use api::request::{Call, Outcome};
use coordinator::transaction::{AddMode, AddPartitions, Partitions, TransactionVersion};
use kafka_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use kafka_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use kafka_protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use metadata::image::ClusterImage;
use node::access::RequestContext;
use shard::Shard;
use shard::coordinators::transactions;
use types::{AclOperation, ErrorCode, LeanCollect, ProducerEpoch, ProducerId, ResourceType};

pub static API: Api = Api::new(24, "AddPartitionsToTxn", (0, 5), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Write, ResourceType::TransactionalId),
    (AclOperation::Write, ResourceType::Topic),
])
// A broker sends many over one connection. One that waits for a slow replica must not delay the others.
.pipelined();

const FOR_BROKERS_SINCE: i16 = 4;

/// The error code of each partition.
type Codes = BTreeMap<String, BTreeMap<i32, ErrorCode>>;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: AddPartitionsToTxnRequest = call.decode()?;
    if call.version() < FOR_BROKERS_SINCE {
        let add = AddPartitions {
            transactional_id: request.v3_and_below_transactional_id.to_string(),
            producer_id: ProducerId(request.v3_and_below_producer_id.0),
            producer_epoch: ProducerEpoch(request.v3_and_below_producer_epoch),
            partitions: partitions(&request.v3_and_below_topics),
            mode: AddMode::Add(TransactionVersion::V1),
        };
        let codes = match call
            .context
            .authorize(ResourceType::TransactionalId, &add.transactional_id)
        {
            Ok(()) => add_existing(&shard, &call.context, add).await,
            Err(code) => with_codes(&add.partitions, |_, _| code),
        };
        let topics = results(codes, &call);
        return call.reply(&AddPartitionsToTxnResponse::default().with_results_by_topic_v3_and_below(topics));
    }
    if let Err(code) = require_broker(&shard, &call.context) {
        return call.reply(&AddPartitionsToTxnResponse::default().with_error_code(code.code()));
    }
    let mut transactions = Vec::with_capacity(request.transactions.len());
    for transaction in request.transactions {
        let id = transaction.transactional_id.clone();
        let codes = add_existing(&shard, &call.context, of_broker(&transaction)).await;
        transactions.push(
            AddPartitionsToTxnResult::default()
                .with_transactional_id(id)
                .with_topic_results(results(codes, &call)),
        );
    }
    call.reply(&AddPartitionsToTxnResponse::default().with_results_by_transaction(transactions))
}

fn of_broker(transaction: &AddPartitionsToTxnTransaction) -> AddPartitions {
    AddPartitions {
        transactional_id: transaction.transactional_id.to_string(),
        producer_id: ProducerId(transaction.producer_id.0),
        producer_epoch: ProducerEpoch(transaction.producer_epoch),
        partitions: partitions(&transaction.topics),
        mode: match transaction.verify_only {
            true => AddMode::Verify,
            false => AddMode::Add(TransactionVersion::V2),
        },
    }
}

fn partitions(topics: &[AddPartitionsToTxnTopic]) -> Partitions {
    let mut partitions = Partitions::new();
    for topic in topics {
        let of_topic = partitions.entry(topic.name.to_string()).or_default();
        of_topic.extend(topic.partitions.iter().copied());
    }
    partitions
}

/// Adds all partitions or none. One that the producer may not use makes it fail for all.
async fn add_existing(shard: &Rc<Shard>, context: &RequestContext, add: AddPartitions) -> Codes {
    if let Some(codes) = refuse(context, &shard.image(), &add) {
        return codes;
    }
    let asked = add.partitions.clone();
    let answer = transactions::add_partitions(shard, context, add).await;
    with_codes(&asked, |topic, partition| match &answer {
        Err(code) => *code,
        Ok(missing)
            if missing
                .get(topic)
                .is_some_and(|missing| missing.contains(&partition)) =>
        {
            ErrorCode::TransactionAbortable
        }
        Ok(_) => ErrorCode::None,
    })
}

/// The answer if the producer may not use one of the partitions.
fn refuse(context: &RequestContext, image: &ClusterImage, add: &AddPartitions) -> Option<Codes> {
    let mut refused: Codes = BTreeMap::new();
    for (name, partitions) in &add.partitions {
        let found = match add.mode {
            AddMode::Add(TransactionVersion::V1) => locate::by_name(context, image, name),
            // The leader of the partition asks. It has checked the producer.
            AddMode::Add(TransactionVersion::V2) | AddMode::Verify => image
                .topic_by_name(name)
                .ok_or(ErrorCode::UnknownTopicOrPartition),
        };
        let topic = match found {
            // Offsets are added by the name of their group.
            Ok(topic) if topic.is_internal() && add.mode == AddMode::Add(TransactionVersion::V1) => {
                Err(ErrorCode::TopicAuthorizationFailed)
            }
            found => found,
        };
        for partition in partitions {
            let found = topic.and_then(|topic| {
                locate::partition(topic, *partition).ok_or(ErrorCode::UnknownTopicOrPartition)
            });
            if let Err(code) = found {
                refused.entry(name.clone()).or_default().insert(*partition, code);
            }
        }
    }
    let code_of = |topic: &str, partition: i32| {
        let codes = refused.get(topic).and_then(|codes| codes.get(&partition));
        codes.copied().unwrap_or(ErrorCode::OperationNotAttempted)
    };
    (!refused.is_empty()).then(|| with_codes(&add.partitions, code_of))
}

fn with_codes(asked: &Partitions, code_of: impl Fn(&str, i32) -> ErrorCode) -> Codes {
    let topics = asked.iter().map(|(topic, partitions)| {
        let codes = partitions
            .iter()
            .map(|partition| (*partition, code_of(topic, *partition)));
        (topic.clone(), codes.lean_collect())
    });
    topics.lean_collect()
}

fn results(codes: Codes, call: &Call) -> Vec<AddPartitionsToTxnTopicResult> {
    let topics = codes.into_iter().map(|(topic, partitions)| {
        let partitions = partitions.into_iter().map(|(partition, code)| {
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(partition)
                .with_partition_error_code(call.for_client(code).code())
        });
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic_name(&topic))
            .with_results_by_partition(partitions.collect())
    });
    topics.collect()
}

#[cfg(test)]
mod tests {
    use metadata::record::{PartitionRecord, Record, TopicRecord};
    use node::access::fixtures::{context, denying, run};
    use types::{BrokerId, DirectoryId, PartitionId};
    use uuid::Uuid;

    use super::*;

    fn topic(name: &str, id: u128) -> [Record; 2] {
        let topic_id = Uuid::from_u128(id);
        let topic = TopicRecord {
            name: name.into(),
            topic_id,
            ..TopicRecord::default()
        };
        let partition = PartitionRecord {
            partition_id: PartitionId(0),
            topic_id,
            replicas: vec![BrokerId(1)],
            isr: vec![BrokerId(1)],
            leader: BrokerId(1),
            directories: vec![DirectoryId(topic_id)],
            ..PartitionRecord::default()
        };
        [topic.into(), partition.into()]
    }

    /// Breaks in production: half of a transaction is committed, and the producer does not know which.
    #[test]
    fn one_forbidden_topic_keeps_all_partitions_out() {
        let records = [topic("orders", 1), topic("salaries", 2)].concat();
        let (image, _) = ClusterImage::empty("cluster").apply(&records).unwrap();
        let names = ["missing", "orders", "salaries"];
        let add = |names: &[&str]| AddPartitions {
            transactional_id: "tx".into(),
            producer_id: ProducerId(1),
            producer_epoch: ProducerEpoch(0),
            partitions: names
                .iter()
                .map(|name| ((*name).to_owned(), [0].into()))
                .collect(),
            mode: AddMode::Add(TransactionVersion::V1),
        };
        let context = context(denying(&[(AclOperation::Write, ResourceType::Topic, "salaries")]));
        assert_eq!(refuse(&context, &image, &add(&["orders"])), None);
        let mut codes = Codes::new();
        run(async { codes = refuse(&context, &image, &add(&names)).unwrap() });
        let codes: Vec<ErrorCode> = names.iter().map(|name| codes[*name][&0]).collect();
        let expected = [
            ErrorCode::UnknownTopicOrPartition,
            ErrorCode::OperationNotAttempted,
            ErrorCode::TopicAuthorizationFailed,
        ];
        assert_eq!(codes, expected);
    }
}
