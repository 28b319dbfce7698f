//! `ringlog transaction abort`.

use clap::Args;

use crate::CliError;
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Abort {
    /// Abort the open transaction of this id in all its partitions. Its producer is fenced, and must start again.
    #[arg(
        value_name = "TRANSACTIONAL_ID",
        required_unless_present = "topic",
        conflicts_with = "topic"
    )]
    id: Option<String>,
    /// The topic of a hanging transaction, as `find-hanging` shows it.
    #[arg(long, requires_all = ["partition", "start_offset"])]
    topic: Option<String>,
    /// The partition of the hanging transaction.
    #[arg(long, conflicts_with = "id")]
    partition: Option<i32>,
    /// The first offset of the hanging transaction.
    #[arg(long, value_name = "OFFSET", conflicts_with = "id")]
    start_offset: Option<i64>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Abort => transaction::Abort { id, topic, partition, start_offset });

impl Abort {
    pub fn run(self) -> Result<(), CliError> {
        self.target
            .print(self.target.change(&self.request(), &self.confirm)?, String::clone);
        Ok(())
    }
}
