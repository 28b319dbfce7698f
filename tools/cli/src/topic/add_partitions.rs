//! `ringlog topic add-partitions`.

use clap::Args;
use operations::Parsed;

use crate::CliError;
use crate::arguments::{ReplicaAssignment, parse_replica_assignment};
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct AddPartitions {
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// New total number of partitions.
    #[arg(value_name = "TOTAL")]
    total: i32,
    /// Brokers of each new partition, with the preferred leader first: 1:2,2:3 for two partitions.
    #[arg(long, value_name = "BROKER:BROKER,...", value_parser = Parsed::by(parse_replica_assignment))]
    replica_assignment: Option<Parsed<ReplicaAssignment>>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(AddPartitions => topic::AddPartitions { topic, total, replica_assignment });

impl AddPartitions {
    pub fn run(self) -> Result<(), CliError> {
        let answer = self.target.change(&self.request(), &self.confirm)?;
        self.target.print(answer, |before| {
            format!("topic {}: {before} -> {} partitions", self.topic, self.total)
        });
        Ok(())
    }
}
