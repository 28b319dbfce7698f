//! WriteTxnMarkers: ends transactions in the partitions that this broker leads. Other brokers send it for decided
//! transactions, and administrators for hanging ones.

use std::collections::BTreeMap;
use std::rc::Rc;

use api::Api;
use api::handling::reply::topic_name;
use api::request::{Call, Outcome};
use coordinator::transaction::Partitions;
use kafka_protocol::messages::WriteTxnMarkersResponse as Response;
use kafka_protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use metadata::controller::mirror_mark;
use net::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use shard::Shard;
use shard::coordinators::markers;
use shard::partition::Marker;
use types::{AclOperation, ErrorCode, ProducerEpoch, ProducerId, ResourceType};

pub static API: Api = Api::new(27, "WriteTxnMarkers", (1, 2), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)])
.or_on_cluster(AclOperation::ClusterAction)
// A broker sends many over one connection. One that waits for a slow replica must not delay the others.
.pipelined();

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: WriteTxnMarkersRequest = call.decode()?;
    let permitted = call.context.authorize_for_cluster();
    let mut written = Vec::with_capacity(request.markers.len());
    for asked in request.markers {
        let marker = Marker {
            producer_id: ProducerId(asked.producer_id),
            producer_epoch: ProducerEpoch(asked.producer_epoch),
            is_committed: asked.is_committed,
            coordinator_epoch: asked.coordinator_epoch,
            has_own_epoch: asked.transaction_version >= 2,
        };
        let mut partitions = Partitions::new();
        for topic in asked.topics {
            let of_topic = partitions.entry(topic.name.to_string()).or_default();
            of_topic.extend(topic.partition_indexes);
        }
        let mut topics: BTreeMap<String, Vec<WritableTxnMarkerPartitionResult>> = BTreeMap::new();
        let results = match permitted {
            Ok(()) if call.context.principal.is_member() => {
                markers::write_here(&shard, marker, partitions).await
            }
            Ok(()) => write_for_operator(&shard, marker, partitions).await,
            Err(code) => refuse(partitions, code),
        };
        for (topic, partition, code) in results {
            let result = WritableTxnMarkerPartitionResult::default()
                .with_partition_index(partition)
                .with_error_code(code.code());
            topics.entry(topic).or_default().push(result);
        }
        let topics = topics.into_iter().map(|(topic, partitions)| {
            WritableTxnMarkerTopicResult::default()
                .with_name(topic_name(&topic))
                .with_partitions(partitions)
        });
        written.push(
            WritableTxnMarkerResult::default()
                .with_producer_id(asked.producer_id.into())
                .with_topics(topics.collect()),
        );
    }
    call.reply(&WriteTxnMarkersResponse(
        Response::default().with_markers(written),
    ))
}

/// A mirror drops markers. An operator must not believe that the transaction has ended there.
async fn write_for_operator(
    shard: &Rc<Shard>,
    marker: Marker,
    partitions: Partitions,
) -> Vec<(String, i32, ErrorCode)> {
    let image = shard.image();
    let is_mirror = |topic: &str| mirror_mark(&image, topic).is_some_and(|mark| mark.phase.is_read_only());
    let (mirrors, others): (Partitions, Partitions) =
        partitions.into_iter().partition(|(topic, _)| is_mirror(topic));
    let mut results = markers::write_here(shard, marker, others).await;
    results.extend(refuse(mirrors, ErrorCode::PolicyViolation));
    results
}

/// The response has no field for an error of the whole request.
fn refuse(partitions: Partitions, code: ErrorCode) -> Vec<(String, i32, ErrorCode)> {
    let partitions = partitions.into_iter().flat_map(|(topic, indexes)| {
        let indexes = indexes.into_iter();
        indexes.map(move |index| (topic.clone(), index, code))
    });
    partitions.collect()
}
