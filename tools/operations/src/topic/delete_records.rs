//! `ringlog topic delete-records`.

use std::collections::BTreeMap;

use client::{AskError, Cluster, Isolation, refused, retry, text};
use kafka_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use kafka_protocol::messages::{DeleteRecordsRequest, TopicName};
use serde_json::json;
use types::ErrorCode;

use crate::arguments::TopicPartitions;
use crate::records::{Filter, OffsetTarget};
use crate::{Answer, Context, Error, OPERAND, Parsed, Table, request, time};

request! {
    pub struct DeleteRecords: "topic delete-records" -> Table {
        topic: Parsed<TopicPartitions> => OPERAND,
        /// -1: all current records.
        before: Option<i64> => "before",
        before_time: Option<Parsed<i64>> => "before-time",
    }
}

impl DeleteRecords {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<Table>, Error> {
        let (limit, records) = match (&self.before_time, self.before) {
            (Some(ms), _) => (
                OffsetTarget::Time(ms.value),
                format!("the records before {}", time::format(ms.value)),
            ),
            (None, Some(offset @ 0..)) => (
                OffsetTarget::Offset(offset),
                format!("the records before offset {offset}"),
            ),
            (None, _) => (OffsetTarget::Latest, "all records".to_owned()),
        };
        let before = &self.offsets(cluster, limit).await?;
        let (count, topic) = (before.len(), &self.topic.topic);
        (cluster.confirm)(&format!(
            "Delete {records} in {count} of the partitions of {topic}"
        ))?;
        let deleted = retry(cluster.timeout(), async || {
            delete(cluster, &self.topic.topic, before).await
        });
        let mut table = Table::new(["PARTITION", "FIRST OFFSET"]);
        for (partition, offset) in deleted.await? {
            table.row([json!(partition), json!(offset)]);
        }
        Ok(table.into())
    }

    /// The offset of each partition before which records are deleted. "All records" also gets a fixed offset:
    /// with -1, the broker would use the new end of the log at each retry, and delete records that were
    /// produced after a lost response.
    async fn offsets(&self, cluster: &Cluster, limit: OffsetTarget) -> Result<BTreeMap<i32, i64>, AskError> {
        let topic = cluster.topic(&self.topic.topic).await?;
        let all = || topic.partitions.iter().map(|partition| partition.index).collect();
        let partitions: Vec<i32> = self.topic.partitions.clone().unwrap_or_else(all);

        let all_records = Filter {
            isolation: Isolation::ReadUncommitted,
            matcher: None,
            decoder: None,
        };
        limit.offsets(cluster, &topic, &partitions, all_records).await
    }
}

/// Deletes the records of each partition before its offset. Returns the first remaining offsets.
async fn delete(
    cluster: &Cluster,
    topic: &str,
    before: &BTreeMap<i32, i64>,
) -> Result<BTreeMap<i32, i64>, AskError> {
    let topic = cluster.topic(topic).await?;
    let mut by_leader: BTreeMap<i32, Vec<DeleteRecordsPartition>> = BTreeMap::new();
    for (index, offset) in before {
        let partition = topic.partition(*index)?;
        if partition.leader < 0 {
            return Err(AskError::NoLeader {
                topic: topic.name.clone(),
                partition: *index,
            });
        }
        let asked = DeleteRecordsPartition::default()
            .with_partition_index(*index)
            .with_offset(*offset);
        by_leader.entry(partition.leader).or_default().push(asked);
    }
    let mut low_watermarks = BTreeMap::new();
    for (leader, partitions) in by_leader {
        let asked = DeleteRecordsTopic::default()
            .with_name(TopicName(text(&topic.name)))
            .with_partitions(partitions);
        let request = DeleteRecordsRequest::default()
            .with_topics(vec![asked])
            .with_timeout_ms(cluster.timeout().as_millis() as i32);
        let answer = cluster.ask_broker(leader, &request).await?;
        for partition in answer.topics.into_iter().flat_map(|topic| topic.partitions) {
            let index = partition.partition_index;
            // The response has no field for a message.
            let reason = (partition.error_code == ErrorCode::PolicyViolation.code())
                .then(|| text("the topic is only compacted, is a read-only mirror, or holds the schemas"));
            refused(
                format!("{}-{index}", topic.name),
                partition.error_code,
                reason.as_ref(),
            )?;
            low_watermarks.insert(index, partition.low_watermark);
        }
    }
    Ok(low_watermarks)
}
