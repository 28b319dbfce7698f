//! `ringlog group delete-offsets`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::{GroupId, OffsetDeleteRequest, TopicName};
use serde_json::json;

use super::committed::offsets_of;
use super::described::described_group;
use super::list::Type;
use super::offsets_file::Offsets;
use super::share_offsets;
use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct DeleteOffsets {
    #[arg(value_name = "GROUP")]
    group: String,
    /// Topics, or some of their partitions. Share groups have offsets of whole topics.
    #[arg(value_name = "TOPIC[:PARTITION,..]", required_unless_present = "all_topics", value_parser = parse_topic_partitions)]
    topics: Vec<TopicPartitions>,
    /// All topics for which the group has offsets. Of an application of Kafka Streams, only its inputs.
    #[arg(long, conflicts_with = "topics")]
    all_topics: bool,
    #[command(flatten)]
    target: Target,
}

impl DeleteOffsets {
    pub fn run(self) -> Result<(), CliError> {
        let table = self.target.run(async |cluster| self.delete(&cluster).await)?;
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        Ok(())
    }

    async fn delete(&self, cluster: &Cluster) -> Result<Table, CliError> {
        let found = described_group(cluster, &self.group).await?;
        let committed = offsets_of(cluster, &self.group, found.kind).await?;
        let partitions = match self.all_topics {
            true => {
                let keys = committed.keys().filter(|(topic, _)| found.is_input(topic));
                keys.cloned().collect()
            }
            false => self.named(&committed),
        };
        if found.kind != Type::Share {
            self.delete_committed(cluster, &partitions).await?;
        } else if self.topics.iter().any(|topic| topic.partitions.is_some()) {
            let text = format!("group {} is a share group: name whole topics", self.group);
            return Err(CliError::Usage(text));
        } else {
            let named = self.topics.iter().map(|topic| topic.topic.clone());
            let known = partitions.iter().map(|(topic, _)| topic.clone());
            let topics: BTreeSet<String> = named.chain(known).collect();
            share_offsets::delete(cluster, &self.group, &topics).await?;
        }
        let mut table = Table::new(["TOPIC", "PARTITION", "OFFSET BEFORE"]);
        for key in partitions {
            table.row([json!(key.0), json!(key.1), json!(committed.get(&key))]);
        }
        Ok(table)
    }

    fn named(&self, committed: &Offsets) -> BTreeSet<(String, i32)> {
        let named = self.topics.iter().flat_map(|asked| {
            let all = || {
                let of_topic = committed.keys().filter(|(topic, _)| *topic == asked.topic);
                of_topic.map(|(_, partition)| *partition).collect()
            };
            let partitions: Vec<i32> = asked.partitions.clone().unwrap_or_else(all);
            let topic = asked.topic.clone();
            partitions
                .into_iter()
                .map(move |partition| (topic.clone(), partition))
        });
        named.collect()
    }

    async fn delete_committed(
        &self,
        cluster: &Cluster,
        partitions: &BTreeSet<(String, i32)>,
    ) -> Result<(), AskError> {
        // A topic without offsets is asked for, too: the broker says whether it exists.
        let mut topics: BTreeMap<&str, Vec<OffsetDeleteRequestPartition>> = BTreeMap::new();
        for asked in &self.topics {
            topics.entry(&asked.topic).or_default();
        }
        for (topic, partition) in partitions {
            let partition = OffsetDeleteRequestPartition::default().with_partition_index(*partition);
            topics.entry(topic).or_default().push(partition);
        }
        let topics = topics.into_iter().map(|(topic, partitions)| {
            OffsetDeleteRequestTopic::default()
                .with_name(TopicName(text(topic)))
                .with_partitions(partitions)
        });
        let request = OffsetDeleteRequest::default()
            .with_group_id(GroupId(text(&self.group)))
            .with_topics(topics.collect());
        retry(cluster.timeout(), async || {
            let answer = cluster.ask_coordinator(&self.group, &request).await?;
            refused(format!("group {}", self.group), answer.error_code, None)?;
            for topic in &answer.topics {
                for partition in &topic.partitions {
                    let what = format!("offset of {}-{}", &*topic.name.0, partition.partition_index);
                    refused(what, partition.error_code, None)?;
                }
            }
            Ok(())
        })
        .await
    }
}
