//! OffsetDelete: deletes committed offsets of topics to which the group is not subscribed (KIP-496).

use std::collections::BTreeMap;
use std::rc::Rc;

use api::Api;
use api::handling::locate;
use api::request::{Call, Outcome};
use audit::Change;
use metadata::image::ClusterImage;
use net::messages::{
    OffsetDeleteRequest, OffsetDeleteResponse, OffsetDeleteTopic, OffsetDeleteTopicResponse, PartitionError,
};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};

pub static API: Api = Api::new(47, "OffsetDelete", (0, 0), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Delete, ResourceType::Group),
    (AclOperation::Read, ResourceType::Topic),
]);

/// The result of each partition, by topic.
type Results = BTreeMap<String, Vec<PartitionError>>;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let OffsetDeleteRequest { group_id, topics } = call.decode()?;
    if let Err(code) = call.context.authorize(ResourceType::Group, &group_id) {
        return call.reply(&OffsetDeleteResponse::refused(code));
    }
    let (permitted, denied): (Vec<_>, Vec<_>) = topics.into_iter().partition(|topic| {
        let permitted = call.context.authorize(ResourceType::Topic, &topic.name);
        permitted.is_ok()
    });
    let (topics, mut results) = split_by_existence(&shard.image(), permitted);
    for topic in denied {
        let denied = errors(topic.partition_indexes, ErrorCode::TopicAuthorizationFailed);
        results.entry(topic.name).or_default().extend(denied);
    }
    let delete = OffsetDeleteRequest {
        group_id: group_id.clone(),
        topics,
    };
    // Sent even if no partition is left: an unknown group is the first error to report.
    let deleted = groups::ask(&shard, &call.context, delete).await;
    let deleted = deleted.unwrap_or_else(OffsetDeleteResponse::refused);
    if !deleted.error_code.is_ok() {
        return call.reply(&deleted);
    }
    for topic in deleted.topics {
        results.entry(topic.name).or_default().extend(topic.partitions);
    }
    let gone = results.iter().flat_map(|(topic, partitions)| {
        let gone = partitions.iter().filter(|partition| partition.error_code.is_ok());
        gone.map(move |partition| format!("{topic}-{}", partition.partition_index))
    });
    let partitions = gone.collect::<Vec<_>>().join(", ");
    if !partitions.is_empty() {
        call.log(&Change::OffsetsDeleted {
            group: group_id,
            partitions,
        });
    }
    let topics = results
        .into_iter()
        .map(|(name, partitions)| OffsetDeleteTopicResponse { name, partitions });
    call.reply(&OffsetDeleteResponse {
        topics: topics.collect(),
        ..Default::default()
    })
}

/// Splits the request into existing partitions, for the coordinator, and errors for the others. A misspelt
/// topic must not look deleted.
fn split_by_existence(
    image: &ClusterImage,
    asked: Vec<OffsetDeleteTopic>,
) -> (Vec<OffsetDeleteTopic>, Results) {
    let (mut known, mut results) = (Vec::new(), Results::new());
    for OffsetDeleteTopic {
        name,
        partition_indexes,
    } in asked
    {
        let found = image.topic_by_name(&name);
        let exists = |index: &i32| found.is_some_and(|topic| locate::partition(topic, *index).is_some());
        let (there, missing): (Vec<i32>, Vec<i32>) = partition_indexes.into_iter().partition(exists);
        if !missing.is_empty() {
            let missing = errors(missing, ErrorCode::UnknownTopicOrPartition);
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

fn errors(indexes: Vec<i32>, error_code: ErrorCode) -> impl Iterator<Item = PartitionError> {
    indexes.into_iter().map(move |partition_index| PartitionError {
        partition_index,
        error_code,
    })
}

#[cfg(test)]
mod tests {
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
        let asked = |name: &str, partitions: &[i32]| OffsetDeleteTopic {
            name: name.to_owned(),
            partition_indexes: partitions.to_vec(),
        };
        let (known, results) =
            split_by_existence(&image, vec![asked("orders", &[0, 5]), asked("oders", &[0])]);
        assert_eq!(known.len(), 1);
        assert_eq!(
            (&*known[0].name, &*known[0].partition_indexes),
            ("orders", &[0][..])
        );
        let unknown = |partition_index| {
            vec![PartitionError {
                partition_index,
                error_code: ErrorCode::UnknownTopicOrPartition,
            }]
        };
        let expected = [
            ("oders".to_owned(), unknown(0)),
            ("orders".to_owned(), unknown(5)),
        ];
        assert_eq!(results, BTreeMap::from(expected));
    }
}
