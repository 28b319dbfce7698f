//! The topics of requests that commit offsets, and the answers for them.

use std::collections::BTreeMap;

use api::handling::locate;
use metadata::image::ClusterImage;
use net::messages::{OffsetCommitPartition, OffsetCommitTopic, OffsetCommitTopicResponse};
use node::access::RequestContext;
use types::ErrorCode;

pub struct CommittedOffsets {
    /// Topics and partitions that exist. The coordinator gets only these.
    pub topics: Vec<OffsetCommitTopic>,
    refused: Vec<OffsetCommitTopicResponse>,
}

impl CommittedOffsets {
    /// The answer to a client that may not use the group or the transaction.
    pub fn refuse_all(asked: &[OffsetCommitTopic], code: ErrorCode) -> Vec<OffsetCommitTopicResponse> {
        asked.iter().map(|topic| topic.refused(code)).collect()
    }

    /// Finds the topics by their names, or by their ids in the versions since `topic_id_since`.
    pub fn locate(
        context: &RequestContext,
        image: &ClusterImage,
        asked: Vec<OffsetCommitTopic>,
        topic_id_since: i16,
    ) -> CommittedOffsets {
        let (mut topics, mut refused) = (Vec::with_capacity(asked.len()), Vec::new());
        for mut topic in asked {
            let found = match context.api_version >= topic_id_since {
                true => locate::by_id(context, image, topic.topic_id),
                false => locate::by_name(context, image, &topic.name),
            };
            let known = match found {
                Ok(known) => known,
                Err(code) => {
                    refused.push(topic.refused(code));
                    continue;
                }
            };
            // The request has only one of name and id.
            (*known.name).clone_into(&mut topic.name);
            topic.topic_id = known.id;
            let exists = |partition: &OffsetCommitPartition| {
                locate::partition(known, partition.partition_index).is_some()
            };
            let (good, bad): (Vec<_>, Vec<_>) = topic.partitions.into_iter().partition(exists);
            topic.partitions = bad;
            if !topic.partitions.is_empty() {
                refused.push(topic.refused(ErrorCode::UnknownTopicOrPartition));
            }
            if !good.is_empty() {
                topic.partitions = good;
                topics.push(topic);
            }
        }
        CommittedOffsets { topics, refused }
    }

    /// The response for all topics. `answer` is that of the coordinator, or its error for all. It names each topic once,
    /// because clients keep the results in a map by topic.
    pub fn answer(
        self,
        answer: Result<Vec<OffsetCommitTopicResponse>, ErrorCode>,
    ) -> Vec<OffsetCommitTopicResponse> {
        let answered = answer.unwrap_or_else(|code| Self::refuse_all(&self.topics, code));
        if self.refused.is_empty() {
            return answered;
        }
        let mut topics = BTreeMap::new();
        for mut topic in answered.into_iter().chain(self.refused) {
            let partitions = std::mem::take(&mut topic.partitions);
            let merged = topics
                .entry((topic.name.clone(), topic.topic_id))
                .or_insert(topic);
            merged.partitions.extend(partitions);
        }
        topics.into_values().collect()
    }
}
