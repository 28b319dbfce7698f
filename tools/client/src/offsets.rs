//! Which offsets partitions have: first, last, by time.

use std::collections::BTreeMap;

use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{BrokerId, ListOffsetsRequest};
use types::LeanCollect;

use super::brokers::Batch;
use super::{AskError, Cluster, Offsets, Topic, refused, retry};

/// Which offset of a partition is asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffsetSpec {
    Earliest,
    Latest,
    /// The first offset of the oldest open transaction; the end if there is none.
    LastStable,
    /// The first record at or after that many ms since the epoch; the end if there is none.
    AtTimestamp(i64),
}

impl OffsetSpec {
    fn code(self) -> i64 {
        match self {
            OffsetSpec::Latest | OffsetSpec::LastStable => -1,
            OffsetSpec::Earliest => -2,
            OffsetSpec::AtTimestamp(timestamp_ms) => timestamp_ms,
        }
    }
}

/// The offset of each partition; -1 where there is none (no record of that time).
#[reactor::boxed(?Send)]
pub async fn list_offsets(
    cluster: &Cluster,
    topic: &str,
    partitions: &[i32],
    spec: OffsetSpec,
) -> Result<BTreeMap<i32, i64>, AskError> {
    retry(cluster.timeout(), async || {
        let topic = cluster.topic(topic).await?;
        list_once(cluster, &topic, partitions, spec).await
    })
    .await
}

async fn list_once(
    cluster: &Cluster,
    topic: &Topic,
    partitions: &[i32],
    spec: OffsetSpec,
) -> Result<BTreeMap<i32, i64>, AskError> {
    for index in partitions {
        if !topic.partition(*index)?.has_leader() {
            return Err(AskError::NoLeader {
                topic: topic.name.clone(),
                partition: *index,
            });
        }
    }
    let is_wanted = |_: &str, index| partitions.contains(&index);
    let offsets = cluster
        .offsets_now(std::slice::from_ref(topic), is_wanted, spec)
        .await?;
    Ok(offsets
        .into_iter()
        .map(|((_, index), offset)| (index, offset))
        .lean_collect())
}

impl Cluster {
    /// One try at the offsets of many topics. Partitions without a leader are left out.
    pub async fn offsets_now(
        &self,
        topics: &[Topic],
        is_wanted: impl Fn(&str, i32) -> bool,
        spec: OffsetSpec,
    ) -> Result<Offsets, AskError> {
        let partition = |index| {
            ListOffsetsPartition::default()
                .with_partition_index(index)
                .with_current_leader_epoch(-1)
                .with_timestamp(spec.code())
        };
        let request = |batch: Batch| {
            let topics = batch.into_iter().map(|(name, indexes)| {
                ListOffsetsTopic::default()
                    .with_name(name)
                    .with_partitions(indexes.into_iter().map(partition).collect())
            });
            ListOffsetsRequest::default()
                .with_replica_id(BrokerId(-1))
                .with_isolation_level((spec == OffsetSpec::LastStable).into())
                .with_timeout_ms(self.timeout().as_millis() as i32)
                .with_topics(topics.collect())
        };
        let answers = self.ask_leaders(topics, is_wanted, request).await?;
        let mut offsets = Offsets::new();
        for topic in answers.iter().flat_map(|answer| &answer.topics) {
            let name = &*topic.name.0;
            for partition in &topic.partitions {
                let index = partition.partition_index;
                refused(format!("offset of {name}-{index}"), partition.error_code, None)?;
                offsets.insert((name.to_owned(), index), partition.offset);
            }
        }
        Ok(offsets)
    }
}
