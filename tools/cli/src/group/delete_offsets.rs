//! `ringlog group delete-offsets`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use client::{AskError, Cluster, Group, GroupType, Offsets};
use operations::group::{OffsetChanges, checks};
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
        let is_share = found.kind == GroupType::Share;
        if is_share && self.topics.iter().any(|topic| topic.partitions.is_some()) {
            let text = format!("group {} is a share group: name whole topics", self.group);
            return Err(CliError::Usage(text));
        }
        let topics = self.partitions(cluster, &found, &committed).await?;
        let names: BTreeSet<String> = topics.keys().cloned().lean_collect();
        names
            .iter()
            .try_for_each(|topic| checks::unsubscribed(&found, topic))?;
        checks::readable(cluster, &names).await?;

        let keys = topics
            .iter()
            .flat_map(|(topic, partitions)| partitions.iter().map(|partition| (topic.clone(), *partition)));
        let partitions: BTreeSet<(String, i32)> = keys.lean_collect();
        let count = partitions
            .iter()
            .filter(|key| committed.contains_key(key))
            .count();
        let mut changes = OffsetChanges::default();
        changes.add("", &partitions, &committed, &Offsets::new());
        let change = format!(
            "Delete {count} of the offsets of group {} ({changes})",
            self.group
        );
        self.confirm.ask(cluster, &change)?;
        let outcome = match is_share {
            true => cluster.delete_share_offsets(&self.group, &names).await,
            false => cluster.delete_offsets(&self.group, &topics).await,
        };
        if let Err(cause) = outcome {
            let group = (&*self.group, found.kind);
            return Err(
                OffsetChanges::explain(cluster, group, &partitions, &committed, Vec::new(), cause)
                    .await
                    .into(),
            );
        }
        let mut table = Table::new(["TOPIC", "PARTITION", "OFFSET BEFORE"]);
        for key in partitions {
            table.row([json!(key.0), json!(key.1), json!(committed.get(&key))]);
        }
        Ok(table)
    }

    /// The partitions whose offsets are deleted. All of them exist.
    async fn partitions(
        &self,
        cluster: &Cluster,
        group: &Group,
        committed: &Offsets,
    ) -> Result<BTreeMap<String, Vec<i32>>, AskError> {
        let mut with_offsets: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        for (topic, partition) in committed.keys() {
            with_offsets.entry(topic.clone()).or_default().push(*partition);
        }
        let mut chosen: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        for (topic, partitions) in with_offsets.iter().filter(|_| self.all_topics) {
            // offsets outlive their topic for a while
            if group.is_input(topic) && cluster.has_topic(topic).await? {
                chosen.insert(topic.clone(), partitions.clone());
            }
        }
        for asked in &self.topics {
            let topic = cluster.topic(&asked.topic).await?;
            let chosen = chosen.entry(asked.topic.clone()).or_default();
            for partition in asked
                .partitions
                .as_ref()
                .or(with_offsets.get(&asked.topic))
                .into_iter()
                .flatten()
            {
                if !chosen.contains(partition) {
                    chosen.push(topic.partition(*partition)?.index);
                }
            }
        }
        Ok(chosen)
    }
}
