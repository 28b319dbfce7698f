//! `ringlog transaction find-hanging`.

use std::time::Duration;

use clap::Args;
use client::Cluster;
use serde_json::Value;

use super::producers::table;
use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::duration::parse_duration;
use crate::invocation::Answer;
use crate::output::{Table, View};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct FindHanging {
    /// Where to search. By default in all topics, also the internal ones.
    #[arg(value_name = "TOPIC[:PARTITION,..]", value_parser = parse_topic_partitions)]
    topic: Option<TopicPartitions>,
    /// Only transactions whose last record is at least so old. The default is that of transaction.max.timeout.ms.
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = parse_duration)]
    older_than: Duration,
    #[command(flatten)]
    target: Target,
}

impl FindHanging {
    pub fn run(self) -> Result<(), CliError> {
        let table = self.target.run(async |cluster| self.find(&cluster).await)?;
        View::table(&table, self.target.json).print();
        Ok(())
    }

    async fn find(&self, cluster: &Cluster) -> Result<Table, CliError> {
        let topic = self.topic.as_ref().map(|found| &*found.topic);
        let partitions = self.topic.as_ref().and_then(|found| found.partitions.as_deref());
        let hanging = cluster.hanging_transactions(topic, partitions, self.older_than);
        Ok(table(&hanging.await?))
    }
}

impl Answer for FindHanging {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        Ok(self.find(cluster).await?.to_json())
    }
}
