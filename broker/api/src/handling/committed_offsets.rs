//! The topics of requests that commit offsets, and the answers for them.

use coordinator::group::{OffsetCommitPartition, OffsetCommitResponse, OffsetCommitTopic};
use metadata::image::ClusterImage;
use net::messages::{
    OffsetCommitPartition as AskedPartition, OffsetCommitPartitionResponse, OffsetCommitTopic as AskedTopic,
    OffsetCommitTopicResponse,
};
use node::access::RequestContext;
use types::{ErrorCode, LeaderEpoch, Offset};

use super::locate;
use super::reply::text;

pub struct CommittedOffsets {
    /// Topics and partitions that exist. The coordinator gets only these.
    pub topics: Vec<OffsetCommitTopic>,
    refused: Vec<OffsetCommitTopicResponse>,
}

impl CommittedOffsets {
    /// The answer to a client that may not use the group or the transaction.
    pub fn refuse_all(asked: &[AskedTopic], code: ErrorCode) -> Vec<OffsetCommitTopicResponse> {
        asked.iter().map(|topic| refuse(topic, code)).collect()
    }

    /// Finds the topics by their names, or by their ids in the versions since `topic_id_since`.
    pub fn locate(
        context: &RequestContext,
        image: &ClusterImage,
        asked: Vec<AskedTopic>,
        topic_id_since: i16,
    ) -> CommittedOffsets {
        let (mut topics, mut refused) = (Vec::with_capacity(asked.len()), Vec::new());
        for topic in asked {
            let found = match context.api_version >= topic_id_since {
                true => locate::by_id(context, image, topic.topic_id),
                false => locate::by_name(context, image, &topic.name),
            };
            let known = match found {
                Ok(known) => known,
                Err(code) => {
                    refused.push(refuse(&topic, code));
                    continue;
                }
            };
            let exists =
                |partition: &AskedPartition| locate::partition(known, partition.partition_index).is_some();
            let (good, bad): (Vec<_>, Vec<_>) = topic.partitions.into_iter().partition(exists);
            if !bad.is_empty() {
                let bad = AskedTopic {
                    name: topic.name,
                    topic_id: topic.topic_id,
                    partitions: bad,
                };
                refused.push(refuse(&bad, ErrorCode::UnknownTopicOrPartition));
            }
            if !good.is_empty() {
                topics.push(OffsetCommitTopic {
                    name: known.name.to_string(),
                    topic_id: Some(known.id),
                    partitions: good.into_iter().map(partition).collect(),
                });
            }
        }
        CommittedOffsets { topics, refused }
    }

    /// The response for all topics. `answer` is that of the coordinator, or its error for all.
    pub fn answer(self, answer: Result<OffsetCommitResponse, ErrorCode>) -> Vec<OffsetCommitTopicResponse> {
        let mut answered: Vec<OffsetCommitTopicResponse> = match answer {
            Ok(answer) => answer
                .topics
                .into_iter()
                .map(|topic| {
                    let partitions = topic.partitions.into_iter();
                    let codes = partitions.map(|partition| (partition.partition_index, partition.error_code));
                    respond(&topic.name, topic.topic_id, codes)
                })
                .collect(),
            Err(code) => self
                .topics
                .iter()
                .map(|topic| {
                    let partitions = topic.partitions.iter();
                    let codes = partitions.map(|partition| (partition.partition_index, code));
                    respond(&topic.name, topic.topic_id, codes)
                })
                .collect(),
        };
        answered.extend(self.refused);
        answered
    }
}

fn partition(asked: AskedPartition) -> OffsetCommitPartition {
    OffsetCommitPartition {
        partition_index: asked.partition_index,
        committed_offset: Offset(asked.committed_offset),
        committed_leader_epoch: LeaderEpoch(asked.committed_leader_epoch),
        committed_metadata: asked.committed_metadata.map(|metadata| metadata.to_string()),
    }
}

fn refuse(topic: &AskedTopic, code: ErrorCode) -> OffsetCommitTopicResponse {
    let partitions = topic.partitions.iter();
    let codes = partitions.map(|partition| (partition.partition_index, code));
    respond(&topic.name, Some(topic.topic_id), codes)
}

fn respond(
    name: &str,
    topic_id: Option<uuid::Uuid>,
    codes: impl Iterator<Item = (i32, ErrorCode)>,
) -> OffsetCommitTopicResponse {
    let partitions = codes.map(|(partition_index, code)| OffsetCommitPartitionResponse {
        partition_index,
        error_code: code.code(),
    });
    OffsetCommitTopicResponse {
        name: text(name),
        topic_id: topic_id.unwrap_or_default(),
        partitions: partitions.collect(),
    }
}
