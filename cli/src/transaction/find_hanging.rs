//! `ringlog transaction find-hanging`.

use std::time::Duration;

use clap::Args;

use super::producers::table;
use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::duration::parse_duration;
use crate::output::View;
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
        let topic = self.topic.as_ref().map(|found| &*found.topic);
        let partitions = self.topic.as_ref().and_then(|found| found.partitions.as_deref());
        let hanging = self.target.run(async |cluster| {
            Ok(cluster
                .hanging_transactions(topic, partitions, self.older_than)
                .await?)
        })?;
        View::table(&table(&hanging), self.target.json).print();
        Ok(())
    }
}
