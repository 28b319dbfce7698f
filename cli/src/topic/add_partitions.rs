//! `ringlog topic add-partitions`.

use clap::Args;
use client::{AskError, Cluster, Made, change, refused, text};
use kafka_protocol::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsTopic,
};
use kafka_protocol::messages::{BrokerId, CreatePartitionsRequest, TopicName};
use serde_json::{Value, json};
use types::ErrorCode;

use crate::arguments::{ReplicaAssignment, parse_replica_assignment};
use crate::invocation::Answer;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct AddPartitions {
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// New total number of partitions.
    #[arg(value_name = "TOTAL")]
    total: i32,
    /// Brokers of each new partition, with the preferred leader first: 1:2,2:3 for two partitions.
    #[arg(long, value_name = "BROKER:BROKER,...", value_parser = parse_replica_assignment)]
    replica_assignment: Option<ReplicaAssignment>,
    #[command(flatten)]
    target: Target,
}

impl AddPartitions {
    pub fn run(self) -> Result<(), CliError> {
        let before = self.target.run(async |cluster| self.add(&cluster).await)?;
        output::emit(
            self.target.json,
            || self.to_json(before),
            || format!("topic {}: {before} -> {} partitions", self.topic, self.total),
        );
        Ok(())
    }

    /// Returns the number of partitions before the change.
    async fn add(&self, cluster: &Cluster) -> Result<usize, CliError> {
        let before = cluster.topic(&self.topic).await?.partitions.len();
        let topic = CreatePartitionsTopic::default()
            .with_name(TopicName(text(&self.topic)))
            .with_count(self.total)
            .with_assignments(self.assignments());
        let request = CreatePartitionsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(cluster.timeout().as_millis() as i32);
        let named = self
            .replica_assignment
            .iter()
            .flat_map(|named| named.0.iter().flatten().copied());
        let made = change(cluster.timeout(), ErrorCode::InvalidPartitions, async || {
            let answer = cluster.ask_controller(&request).await?;
            let Some(found) = answer.results.first() else {
                let lacks = format!("topic {}", self.topic);
                return Err(AskError::Incomplete {
                    what: "CreatePartitions",
                    lacks,
                });
            };
            let grown = refused(
                format!("topic {}", self.topic),
                found.error_code,
                found.error_message.as_ref(),
            );
            match grown {
                Ok(()) => Ok(()),
                Err(refusal) => Err(cluster.judge_replicas(named.clone(), refusal).await),
            }
        });
        if let Made::Before(refusal) = made.await? {
            // The broker says that the number does not grow: either an earlier try has succeeded, or the
            // request is wrong.
            let now = cluster.topic(&self.topic).await?.partitions.len();
            if before == now || usize::try_from(self.total) != Ok(now) {
                return Err(refusal.into());
            }
        }
        Ok(before)
    }

    fn to_json(&self, before: usize) -> Value {
        json!({"topic": self.topic, "partitions_before": before, "partitions": self.total})
    }

    fn assignments(&self) -> Option<Vec<CreatePartitionsAssignment>> {
        let ReplicaAssignment(partitions) = self.replica_assignment.as_ref()?;
        let assignment = |brokers: &Vec<i32>| {
            CreatePartitionsAssignment::default()
                .with_broker_ids(brokers.iter().copied().map(BrokerId).collect())
        };
        Some(partitions.iter().map(assignment).collect())
    }
}

impl Answer for AddPartitions {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        Ok(self.to_json(self.add(cluster).await?))
    }
}
