//! `ringlog consume`: prints the records of a topic, with or without a consumer group.

mod from;
mod grouped;
mod printer;
mod shutdown;
mod standalone;

use clap::Args;

use self::from::{From, parse_from};
use self::printer::Printer;
use super::CliError;
use super::target::Target;

/// Print the records of a topic, until Ctrl-C or a given end.
#[derive(Debug, Args)]
pub struct Consume {
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// Where to start: earliest, latest, an offset, or a time (2026-01-31T12:00:00Z, or @ms since the epoch).
    /// With --group, this applies only to partitions without a committed offset.
    #[arg(long, short = 'o', value_name = "WHERE", default_value = "earliest", value_parser = parse_from)]
    from: From,
    /// Only these partitions.
    #[arg(long = "partition", short, value_name = "N", conflicts_with = "group")]
    partitions: Vec<i32>,
    /// Join this consumer group: share its partitions, and commit the offsets of printed records.
    #[arg(long, short, value_name = "GROUP")]
    group: Option<String>,
    /// Stop after this number of records.
    #[arg(long, short = 'n', value_name = "N")]
    count: Option<u64>,
    /// Stop at the current end of the topic.
    #[arg(long, short = 'e')]
    to_end: bool,
    /// Also print the key, followed by this text.
    #[arg(long, short = 'K', value_name = "TEXT")]
    key_separator: Option<String>,
    /// With --json, each record is one JSON object: topic, partition, offset, timestamp, key, value, headers.
    #[command(flatten)]
    target: Target,
}

impl Consume {
    pub fn run(self) -> Result<(), CliError> {
        // The reader of standard output can stop reading for ever, as a pager does.
        reactor::end_when_stuck();
        let printer = Printer::new(
            &self.topic,
            self.target.json,
            self.key_separator.clone(),
            self.count,
        );
        self.target.run(async |cluster| match &self.group {
            None => standalone::consume(&cluster, &self, printer).await,
            Some(group) => grouped::consume(&cluster, &self, group, printer).await,
        })
    }
}
