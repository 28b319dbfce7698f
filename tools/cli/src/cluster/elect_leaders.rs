//! `ringlog cluster elect-leaders`.

use clap::Args;
use operations::Parsed;
use operations::cluster::Elections;

use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct ElectLeaders {
    /// Topics, or some of their partitions. By default, all partitions.
    #[arg(value_name = "TOPIC[:PARTITION,...]", value_parser = Parsed::by(parse_topic_partitions), required_if_eq("unclean", "true"))]
    partitions: Vec<Parsed<TopicPartitions>>,
    /// Elect any live replica if no in-sync replica is left. Records that only other replicas have are lost.
    #[arg(long)]
    unclean: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(ElectLeaders => cluster::ElectLeaders { partitions, unclean });

impl ElectLeaders {
    pub fn run(self) -> Result<(), CliError> {
        let answer = self.target.change(&self.request(), &self.confirm)?;
        let Elections { table, failed, .. } =
            self.target
                .print(answer, |elections| match elections.table.is_empty() {
                    true => "every partition already has its preferred leader".to_owned(),
                    false => elections.table.to_string(),
                });
        match failed {
            0 => Ok(()),
            failed => Err(CliError::Some {
                failed,
                total: table.len(),
                what: "elections",
            }),
        }
    }
}
