//! `ringlog transaction producers`.

use clap::Args;
use client::ProducerState;
use serde_json::json;

use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::output::{Table, View, time};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Producers {
    /// All partitions of a topic, or some of them.
    #[arg(value_name = "TOPIC[:PARTITION,..]", value_parser = parse_topic_partitions)]
    topic: TopicPartitions,
    #[command(flatten)]
    target: Target,
}

impl Producers {
    pub fn run(self) -> Result<(), CliError> {
        let TopicPartitions { topic, partitions } = &self.topic;
        let producers = self
            .target
            .run(async |cluster| Ok(cluster.producers(Some(topic), partitions.as_deref()).await?))?;
        View::table(&table(&producers), self.target.json).print();
        Ok(())
    }
}

pub fn table(producers: &[ProducerState]) -> Table {
    let mut table = Table::new([
        "TOPIC",
        "PARTITION",
        "START OFFSET",
        "PRODUCER ID",
        "EPOCH",
        "COORDINATOR EPOCH",
        "LAST SEQUENCE",
        "LAST RECORD",
    ]);
    for producer in producers {
        let last_ms = Some(producer.last_timestamp_ms).filter(|ms| *ms >= 0);
        table.row([
            json!(producer.topic),
            json!(producer.partition),
            json!(producer.start_offset),
            json!(producer.producer_id),
            json!(producer.producer_epoch),
            json!(producer.coordinator_epoch),
            json!(producer.last_sequence),
            json!(last_ms.map(time::format)),
        ]);
    }
    table
}
