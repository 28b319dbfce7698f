//! OffsetDelete: deletes committed offsets of topics to which the group is not subscribed (KIP-496).

use std::collections::BTreeMap;
use std::rc::Rc;

use coordinator::group::{OffsetDeleteRequest as Delete, OffsetDeleteTopic, Request, Response};
use kafka_protocol::messages::offset_delete_request::OffsetDeleteRequestTopic;
use kafka_protocol::messages::offset_delete_response::{
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use kafka_protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse};
use metadata::image::ClusterImage;
use node::audit::Change;
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};

use super::Api;
use crate::handling::locate;
use crate::handling::reply::topic_name;
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(47, "OffsetDelete", (0, 0), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Delete, ResourceType::Group),
    (AclOperation::Read, ResourceType::Topic),
]);

/// By topic: the index and error code of each partition.
type Results = BTreeMap<String, Vec<(i32, i16)>>;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: OffsetDeleteRequest = call.decode()?;
    let group_id = request.group_id.to_string();
    if let Err(code) = call.context.authorize(ResourceType::Group, &group_id) {
        return call.reply(&OffsetDeleteResponse::default().with_error_code(code.code()));
    }
    let (permitted, denied): (Vec<_>, Vec<_>) = request.topics.into_iter().partition(|topic| {
        let permitted = call.context.authorize(ResourceType::Topic, &topic.name);
        permitted.is_ok()
    });
    let (topics, mut results) = split_by_existence(&shard.image(), permitted);
    for topic in denied {
        let code = ErrorCode::TopicAuthorizationFailed.code();
        let partitions = topic.partitions.iter();
        let partitions = partitions.map(|partition| (partition.partition_index, code));
        results
            .entry(topic.name.to_string())
            .or_default()
            .extend(partitions);
    }
    let delete = Delete {
        group_id: group_id.clone(),
        topics,
    };
    // Sent even if no partition is left: an unknown group is the first error to report.
    let deleted = match groups::ask(&shard, &call.context, &group_id, Request::OffsetDelete(delete)).await {
        Ok(Response::OffsetDelete(deleted)) => deleted,
        Ok(other) => return Err(Hangup::unexpected_response(&other)),
        Err(code) => return call.reply(&OffsetDeleteResponse::default().with_error_code(code.code())),
    };
    if !deleted.error_code.is_ok() {
        return call.reply(&OffsetDeleteResponse::default().with_error_code(deleted.error_code.code()));
    }
    for topic in deleted.topics {
        let partitions = topic.partitions.iter();
        let partitions = partitions.map(|partition| (partition.partition_index, partition.error_code.code()));
        results.entry(topic.name).or_default().extend(partitions);
    }
    let gone = results.iter().flat_map(|(topic, partitions)| {
        let gone = partitions
            .iter()
            .filter(|(_, code)| *code == ErrorCode::None.code());
        gone.map(move |(index, _)| format!("{topic}-{index}"))
    });
    let partitions = gone.collect::<Vec<_>>().join(", ");
    if !partitions.is_empty() {
        call.log(&Change::OffsetsDeleted {
            group: group_id,
            partitions,
        });
    }
    let topics = results.into_iter().map(|(name, partitions)| {
        let partitions = partitions.into_iter().map(|(index, code)| {
            OffsetDeleteResponsePartition::default()
                .with_partition_index(index)
                .with_error_code(code)
        });
        OffsetDeleteResponseTopic::default()
            .with_name(topic_name(&name))
            .with_partitions(partitions.collect())
    });
    call.reply(&OffsetDeleteResponse::default().with_topics(topics.collect()))
}

/// Splits the request into existing partitions, for the coordinator, and errors for the others. A misspelt
/// topic must not look deleted.
fn split_by_existence(
    image: &ClusterImage,
    asked: Vec<OffsetDeleteRequestTopic>,
) -> (Vec<OffsetDeleteTopic>, Results) {
    let (mut known, mut results) = (Vec::new(), Results::new());
    for topic in asked {
        let found = image.topic_by_name(&topic.name);
        let indexes = topic.partitions.iter().map(|partition| partition.partition_index);
        let (there, missing): (Vec<i32>, Vec<i32>) =
            indexes.partition(|index| found.is_some_and(|topic| locate::partition(topic, *index).is_some()));
        let name = topic.name.to_string();
        if !missing.is_empty() {
            let code = ErrorCode::UnknownTopicOrPartition.code();
            let missing = missing.into_iter().map(|index| (index, code));
            results.entry(name.clone()).or_default().extend(missing);
        }
        if !there.is_empty() {
            known.push(OffsetDeleteTopic {
                name,
                partition_indexes: there,
            });
        }
    }
    (known, results)
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::offset_delete_request::OffsetDeleteRequestPartition;
    use metadata::record::{PartitionRecord, Record, TopicRecord};
    use types::PartitionId;
    use uuid::Uuid;

    use super::*;

    /// Breaks in production: `kafka-consumer-groups --delete-offsets` reports "Successful" for a misspelt
    /// topic, and the consumer continues from its old offset.
    #[test]
    fn unknown_partitions_get_an_error() {
        let topic_id = Uuid::from_u128(7);
        let records = [
            Record::from(TopicRecord {
                name: "orders".to_owned(),
                topic_id,
                ..TopicRecord::default()
            }),
            Record::from(PartitionRecord {
                topic_id,
                partition_id: PartitionId(0),
                ..PartitionRecord::default()
            }),
        ];
        let (image, _) = ClusterImage::empty("c").apply(&records).unwrap();
        let asked = |name: &str, partitions: &[i32]| {
            let partitions = partitions
                .iter()
                .map(|index| OffsetDeleteRequestPartition::default().with_partition_index(*index));
            OffsetDeleteRequestTopic::default()
                .with_name(topic_name(name))
                .with_partitions(partitions.collect())
        };
        let (known, results) =
            split_by_existence(&image, vec![asked("orders", &[0, 5]), asked("oders", &[0])]);
        assert_eq!(known.len(), 1);
        assert_eq!(
            (&*known[0].name, &*known[0].partition_indexes),
            ("orders", &[0][..])
        );
        let expected = [
            ("oders".to_owned(), vec![(0, 3)]),
            ("orders".to_owned(), vec![(5, 3)]),
        ];
        assert_eq!(results, BTreeMap::from(expected));
    }
}
