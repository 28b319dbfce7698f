//! `ringlog topic delete-records`.

use std::collections::BTreeMap;

use clap::Args;
use client::{AskError, Cluster, Isolation, refused, retry, text};
use kafka_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use kafka_protocol::messages::{DeleteRecordsRequest, TopicName};
use serde_json::{Value, json};

use super::parse_time;
use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::confirm::Confirm;
use crate::invocation::Answer;
use crate::offset_target::{Filter, OffsetTarget};
use crate::output::{self, Table, time};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct DeleteRecords {
    /// All partitions of a topic, or some of them.
    #[arg(value_name = "TOPIC[:PARTITION,..]", value_parser = parse_topic_partitions)]
    topic: TopicPartitions,
    /// Delete the records before this offset. -1: all current records.
    #[arg(long, value_name = "OFFSET", allow_hyphen_values = true, required_unless_present = "before_time", value_parser = clap::value_parser!(i64).range(-1..))]
    before: Option<i64>,
    /// Delete the records before the first one of this time or later (ISO 8601, ms since the epoch, or -7d for 7 days ago).
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, conflicts_with = "before", value_parser = parse_time)]
    before_time: Option<i64>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl DeleteRecords {
    pub fn run(self) -> Result<(), CliError> {
        let table = self.target.run(async |cluster| {
            let before = self.offsets(&cluster).await?;
            let limit = match (self.before_time, self.before) {
                (Some(ms), _) => format!("the records before {}", time::format(ms)),
                (None, Some(offset @ 0..)) => format!("the records before offset {offset}"),
                (None, _) => "all records".to_owned(),
            };
            let (count, topic) = (before.len(), &self.topic.topic);
            let change = format!("Delete {limit} in {count} of the partitions of {topic}");
            self.confirm.ask(&cluster, &change)?;
            self.delete(&cluster, &before).await
        })?;
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        Ok(())
    }

    async fn delete(&self, cluster: &Cluster, before: &BTreeMap<i32, i64>) -> Result<Table, CliError> {
        let deleted = retry(cluster.timeout(), async || {
            delete(cluster, &self.topic.topic, before).await
        });
        let mut table = Table::new(["PARTITION", "FIRST OFFSET"]);
        for (partition, offset) in deleted.await? {
            table.row([json!(partition), json!(offset)]);
        }
        Ok(table)
    }

    /// The offset of each partition before which records are deleted. "All records" also gets a fixed offset:
    /// with -1, the broker would use the new end of the log at each retry, and delete records that were
    /// produced after a lost response.
    async fn offsets(&self, cluster: &Cluster) -> Result<BTreeMap<i32, i64>, AskError> {
        let topic = cluster.topic(&self.topic.topic).await?;
        let all = || topic.partitions.iter().map(|partition| partition.index).collect();
        let partitions: Vec<i32> = self.topic.partitions.clone().unwrap_or_else(all);
        let offset_target = match (self.before_time, self.before) {
            (Some(ms), _) => OffsetTarget::Time(ms),
            (None, Some(offset @ 0..)) => OffsetTarget::Offset(offset),
            (None, _) => OffsetTarget::Latest,
        };
        let all_records = Filter {
            isolation: Isolation::ReadUncommitted,
            matcher: None,
            decoder: None,
        };
        offset_target
            .offsets(cluster, &topic, &partitions, all_records)
            .await
    }
}

impl Answer for DeleteRecords {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        let before = self.offsets(cluster).await?;
        Ok(self.delete(cluster, &before).await?.to_json())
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
            refused(format!("{}-{index}", topic.name), partition.error_code, None)?;
            low_watermarks.insert(index, partition.low_watermark);
        }
    }
    Ok(low_watermarks)
}
