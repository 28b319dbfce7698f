//! `ringlog topic delete-records`.

use clap::Args;
use operations::Parsed;

use crate::CliError;
use crate::arguments::{TopicPartitions, parse_time, parse_topic_partitions};
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct DeleteRecords {
    /// All partitions of a topic, or some of them.
    #[arg(value_name = "TOPIC[:PARTITION,..]", value_parser = Parsed::by(parse_topic_partitions))]
    topic: Parsed<TopicPartitions>,
    /// Delete the records before this offset. -1: all current records.
    #[arg(long, value_name = "OFFSET", allow_hyphen_values = true, required_unless_present = "before_time", value_parser = clap::value_parser!(i64).range(-1..))]
    before: Option<i64>,
    /// Delete the records before the first one of this time or later (ISO 8601, ms since the epoch, or -7d for 7 days ago).
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, conflicts_with = "before", value_parser = Parsed::by(parse_time))]
    before_time: Option<Parsed<i64>>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(DeleteRecords => topic::DeleteRecords { topic, before, before_time });

impl DeleteRecords {
    pub fn run(self) -> Result<(), CliError> {
        let answer = self.target.change(&self.request(), &self.confirm)?;
        let deletions = self.target.print(answer, |deletions| deletions.table.to_string());
        match deletions.failures.len() {
            0 => Ok(()),
            failed => Err(CliError::Some {
                failed,
                total: deletions.table.len(),
                what: "partitions",
            }),
        }
    }
}
