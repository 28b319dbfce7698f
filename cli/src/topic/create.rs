//! `ringlog topic create`.

use clap::Args;
use client::{Cluster, NewTopic};
use config::Owner;
use serde_json::{Value, json};
use types::ErrorCode;

use crate::arguments::{ReplicaAssignment, parse_pair, parse_replica_assignment};
use crate::invocation::Answer;
use crate::target::Target;
use crate::units::PlainConfigs;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Create {
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// Number of partitions. -1: the broker's num.partitions.
    #[arg(long, short, value_name = "N", default_value_t = -1)]
    partitions: i32,
    /// Replicas of each partition. -1: the broker's default.replication.factor.
    #[arg(long, short, value_name = "N", default_value_t = -1)]
    replication_factor: i16,
    /// Brokers of each partition, with the preferred leader first, instead of the controller's choice:
    /// 1:2,2:3 for two partitions.
    #[arg(long, value_name = "BROKER:BROKER,...", value_parser = parse_replica_assignment, conflicts_with_all = ["partitions", "replication_factor"])]
    replica_assignment: Option<ReplicaAssignment>,
    /// A config of the topic; can be repeated. Times and sizes may have a unit: 7d, 2MB, 1GiB.
    #[arg(long = "config", short = 'c', value_name = "KEY=VALUE", value_parser = parse_pair)]
    configs: Vec<(String, String)>,
    /// Succeed if the topic already exists.
    #[arg(long)]
    if_not_exists: bool,
    #[command(flatten)]
    target: Target,
}

impl Create {
    pub fn run(self) -> Result<(), CliError> {
        let plain = PlainConfigs::of(Some(Owner::Topic), &self.configs)?;
        plain.show();
        let created = self
            .target
            .run(async |cluster| self.create(&cluster, &plain).await)?;
        output::emit(
            self.target.json,
            || self.to_json(created),
            || match created {
                true => format!("created topic {}", self.topic),
                false => format!("topic {} already exists", self.topic),
            },
        );
        Ok(())
    }

    /// Returns false if the topic existed.
    async fn create(&self, cluster: &Cluster, plain: &PlainConfigs) -> Result<bool, CliError> {
        let topic = NewTopic {
            name: &self.topic,
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            assignment: self.replica_assignment.as_ref().map_or(&[], |listed| &listed.0),
            configs: &plain.configs,
        };
        match cluster.create_topic(topic).await {
            Err(error) if self.if_not_exists && error.code() == Some(ErrorCode::TopicAlreadyExists) => {
                Ok(false)
            }
            Err(error) => Err(error.into()),
            Ok(()) => Ok(true),
        }
    }

    fn to_json(&self, created: bool) -> Value {
        json!({"topic": self.topic, "created": created})
    }
}

impl Answer for Create {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        let plain = PlainConfigs::of(Some(Owner::Topic), &self.configs)?;
        Ok(self.to_json(self.create(cluster, &plain).await?))
    }
}
