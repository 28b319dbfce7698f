//! All topics of a cluster, also if some of them have errors.

use std::collections::BTreeSet;

use kafka_protocol::messages::MetadataRequest;
use types::{AclOperation, LeanCollect, LeanSort};

use crate::{AskError, Cluster, Topic};

/// The first version of Metadata with the operations that a client may perform (KIP-430).
const VERSION_WITH_OPERATIONS: i16 = 8;

#[derive(Debug, Default)]
pub struct TopicListing {
    /// Empty if the broker does not tell.
    pub cluster_id: String,
    /// By name. Each has partitions, which are numbered from 0 without a gap.
    pub topics: Vec<Topic>,
    /// Topics that exist, but that the broker has not described completely.
    pub unavailable: BTreeSet<String>,
}

impl Cluster {
    /// The topics that the client may describe.
    #[reactor::boxed(?Send)]
    pub async fn list_topics(&self) -> Result<TopicListing, AskError> {
        let is_whole = |topic: &Topic| {
            let mut numbered = (0..).zip(&topic.partitions);
            !topic.partitions.is_empty() && numbered.all(|(index, partition)| partition.index == index)
        };
        let answer = self.metadata(None).await?;
        let mut listing = TopicListing {
            cluster_id: answer.cluster_id.map(|id| id.to_string()).unwrap_or_default(),
            ..TopicListing::default()
        };
        for topic in answer.topics {
            let name = topic.name.clone();
            match Topic::from_metadata(topic) {
                Ok(topic) if is_whole(&topic) => listing.topics.push(topic),
                _ => listing.unavailable.extend(name.map(|name| name.0.to_string())),
            }
        }
        listing.topics.lean_sort_by(|a, b| a.name.cmp(&b.name));
        listing.topics.dedup_by(|a, b| a.name == b.name);
        Ok(listing)
    }

    /// The topics that the client may describe but not read, as far as the broker tells.
    #[reactor::boxed(?Send)]
    pub async fn unreadable_topics(&self) -> Result<BTreeSet<String>, AskError> {
        let version = self.any().await?.version_of::<MetadataRequest>()?;
        let request = MetadataRequest::default()
            .with_topics(None)
            .with_allow_auto_topic_creation(false)
            .with_include_topic_authorized_operations(version >= VERSION_WITH_OPERATIONS);
        let topics = self.ask_any(&request).await?.topics.into_iter();
        // A listed topic allows at least DESCRIBE, so 0 and negative numbers mean that the broker does not tell.
        let lacks_read =
            |operations: i32| operations > 0 && operations & (1 << AclOperation::Read.code()) == 0;
        let unreadable = topics.filter(|topic| lacks_read(topic.topic_authorized_operations));
        Ok(unreadable
            .filter_map(|topic| Some(topic.name?.0.to_string()))
            .lean_collect())
    }
}
