//! `ringlog group delete-offsets`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use client::{Cluster, GroupType, Offsets};
use serde_json::json;
use types::LeanCollect;

use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::confirm::Confirm;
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
    confirm: Confirm,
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
        let found = cluster.group(&self.group).await?;
        let committed = cluster.committed_offsets(&self.group, found.kind).await?;
        let partitions = match self.all_topics {
            true => {
                let keys = committed.keys().filter(|(topic, _)| found.is_input(topic));
                keys.cloned().lean_collect()
            }
            false => self.named(&committed),
        };
        let change = format!(
            "Delete {} of the offsets of group {}",
            partitions.len(),
            self.group
        );
        self.confirm.ask(cluster, &change)?;
        if found.kind != GroupType::Share {
            // A topic without offsets is asked for, too: the broker says whether it exists.
            let named = self.topics.iter().map(|asked| (asked.topic.clone(), Vec::new()));
            let mut topics: BTreeMap<String, Vec<i32>> = named.lean_collect();
            for (topic, partition) in &partitions {
                topics.entry(topic.clone()).or_default().push(*partition);
            }
            cluster.delete_offsets(&self.group, &topics).await?;
        } else if self.topics.iter().any(|topic| topic.partitions.is_some()) {
            let text = format!("group {} is a share group: name whole topics", self.group);
            return Err(CliError::Usage(text));
        } else {
            let named = self.topics.iter().map(|topic| topic.topic.clone());
            let known = partitions.iter().map(|(topic, _)| topic.clone());
            let topics: BTreeSet<String> = named.chain(known).lean_collect();
            cluster.delete_share_offsets(&self.group, &topics).await?;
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
        named.lean_collect()
    }
}
