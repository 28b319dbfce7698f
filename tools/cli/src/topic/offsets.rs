//! `ringlog topic offsets`.

use clap::Args;
use client::{OffsetSpec, list_offsets};
use serde_json::json;

use crate::CliError;
use crate::arguments::{TopicPartitions, parse_any_time, parse_topic_partitions};
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Offsets {
    /// All partitions of a topic, or some of them.
    #[arg(value_name = "TOPIC[:PARTITION,..]", value_parser = parse_topic_partitions)]
    topic: TopicPartitions,
    /// Show the first offset at or after this time instead (ISO 8601, ms since the epoch, or -1h for an hour ago).
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_any_time)]
    at: Option<i64>,
    #[command(flatten)]
    target: Target,
}

impl Offsets {
    pub fn run(self) -> Result<(), CliError> {
        let table = self.target.run(async |cluster| {
            let topic = cluster.topic(&self.topic.topic).await?;
            let all = || topic.partitions.iter().map(|partition| partition.index).collect();
            let partitions: Vec<i32> = self.topic.partitions.clone().unwrap_or_else(all);
            let asked = async |spec| list_offsets(&cluster, &topic.name, &partitions, spec).await;
            if let Some(time) = self.at {
                let found = asked(OffsetSpec::AtTimestamp(time)).await?;
                let mut table = Table::new(["PARTITION", "OFFSET"]);
                for (partition, offset) in found {
                    table.row([
                        json!(partition),
                        if offset < 0 { json!("none") } else { json!(offset) },
                    ]);
                }
                return Ok(table);
            }
            let first = asked(OffsetSpec::Earliest).await?;
            let end = asked(OffsetSpec::Latest).await?;
            let mut table = Table::new(["PARTITION", "FIRST", "END", "RECORDS"]);
            for (partition, end) in end {
                let first = first.get(&partition).copied().unwrap_or(0);
                table.row([json!(partition), json!(first), json!(end), json!(end - first)]);
            }
            Ok(table)
        })?;
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        Ok(())
    }
}
