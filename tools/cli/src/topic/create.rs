//! `ringlog topic create`.

use clap::Args;
use operations::Parsed;

use crate::arguments::{ReplicaAssignment, parse_pair, parse_replica_assignment};
use crate::request::{request, unless};
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Create {
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// Number of partitions. -1: the broker's num.partitions.
    #[arg(long, short, value_name = "N", default_value_t = -1)]
    partitions: i32,
    /// Replicas of each partition. -1: default.replication.factor, or else three if the cluster has the brokers.
    #[arg(long, short, value_name = "N", default_value_t = -1)]
    replication_factor: i16,
    /// Brokers of each partition, with the preferred leader first, instead of the controller's choice:
    /// 1:2,2:3 for two partitions.
    #[arg(long, value_name = "BROKER:BROKER,...", value_parser = Parsed::by(parse_replica_assignment), conflicts_with_all = ["partitions", "replication_factor"])]
    replica_assignment: Option<Parsed<ReplicaAssignment>>,
    /// A config of the topic; can be repeated. Times and sizes may have a unit: 7d, 2MB, 1GiB.
    #[arg(long = "config", short = 'c', value_name = "KEY=VALUE", value_parser = parse_pair)]
    configs: Vec<(String, String)>,
    /// Succeed if the topic already exists.
    #[arg(long)]
    if_not_exists: bool,
    #[command(flatten)]
    target: Target,
}

request!(Create as flags => topic::Create {
    topic, replica_assignment, configs, if_not_exists,
    partitions: unless(flags.partitions, -1),
    replication_factor: unless(flags.replication_factor, -1),
});

impl Create {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        request.plain()?.notes.iter().for_each(|note| output::note(note));
        self.target.show(&request, |created| match created {
            true => format!("created topic {}", self.topic),
            false => format!("topic {} already exists", self.topic),
        })
    }
}
