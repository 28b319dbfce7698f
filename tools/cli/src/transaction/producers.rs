//! `ringlog transaction producers`.

use clap::Args;
use operations::transaction::producers_table as table;

use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::output::View;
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
