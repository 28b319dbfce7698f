//! `ringlog transaction find-hanging`.

use std::time::Duration;

use clap::Args;
use operations::Parsed;
use operations::duration::parse_duration;
use operations::transaction::{AGE_DEFAULT, producers_table};

use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::output::View;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct FindHanging {
    /// Where to search. By default in all topics, also the internal ones.
    #[arg(value_name = "TOPIC[:PARTITION,..]", value_parser = Parsed::by(parse_topic_partitions))]
    topic: Option<Parsed<TopicPartitions>>,
    /// Only transactions whose last record is at least so old. The default is that of transaction.max.timeout.ms.
    #[arg(long, value_name = "DURATION", default_value = AGE_DEFAULT, value_parser = Parsed::by(parse_duration))]
    older_than: Parsed<Duration>,
    #[command(flatten)]
    target: Target,
}

request!(FindHanging as flags => transaction::FindHanging {
    topic,
    older_than: Some(flags.older_than.clone()).filter(|age| age.text != AGE_DEFAULT),
});

impl FindHanging {
    pub fn run(self) -> Result<(), CliError> {
        let hanging = self.target.ask(&self.request())?.value;
        View::table(&producers_table(&hanging), self.target.json).print();
        Ok(())
    }
}
