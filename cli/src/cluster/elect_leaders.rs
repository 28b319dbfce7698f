//! `ringlog cluster elect-leaders`.

use clap::Args;
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::elect_leaders_request::TopicPartitions as Asked;
use kafka_protocol::messages::{ElectLeadersRequest, ElectLeadersResponse, TopicName};
use serde_json::{Value, json};
use types::ErrorCode;

use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::confirm::Confirm;
use crate::invocation::Answer;
use crate::output::{self, Table};
use crate::target::Target;

/// Kafka's codes of the election types.
const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

#[derive(Debug, Args)]
pub struct ElectLeaders {
    /// Topics, or some of their partitions. By default, all partitions.
    #[arg(value_name = "TOPIC[:PARTITION,...]", value_parser = parse_topic_partitions, required_if_eq("unclean", "true"))]
    partitions: Vec<TopicPartitions>,
    /// Elect any live replica if no in-sync replica is left. Records that only other replicas have are lost.
    #[arg(long)]
    unclean: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl ElectLeaders {
    pub fn run(self) -> Result<(), CliError> {
        let answer = self.target.run(async |cluster| {
            let asked = self.asked(&cluster).await?;
            if self.unclean {
                self.confirm
                    .ask(&cluster, "Elect leaders that may lack acknowledged records")?;
            }
            Ok(self.elect(&cluster, asked).await?)
        })?;
        let (table, failed) = outcome(&answer);
        output::emit(
            self.target.json,
            || table.to_json(),
            || match table.is_empty() {
                true => "every partition already has its preferred leader".to_owned(),
                false => table.to_string(),
            },
        );
        match failed {
            0 => Ok(()),
            failed => Err(CliError::Some {
                failed,
                total: table.len(),
                what: "elections",
            }),
        }
    }

    /// `None`: all partitions.
    async fn asked(&self, cluster: &Cluster) -> Result<Option<Vec<Asked>>, AskError> {
        match self.partitions.is_empty() {
            true => Ok(None),
            false => named(cluster, &self.partitions).await.map(Some),
        }
    }

    async fn elect(
        &self,
        cluster: &Cluster,
        asked: Option<Vec<Asked>>,
    ) -> Result<ElectLeadersResponse, AskError> {
        let request = ElectLeadersRequest::default()
            .with_election_type(if self.unclean { UNCLEAN } else { PREFERRED })
            .with_topic_partitions(asked)
            .with_timeout_ms(cluster.timeout().as_millis() as i32);
        let elected = retry(cluster.timeout(), async || {
            let answer = cluster.ask_controller(&request).await?;
            refused("election", answer.error_code, None)?;
            Ok(answer)
        });
        elected.await
    }
}

/// Elections that failed are rows with their reason, as in the output of the command.
impl Answer for ElectLeaders {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        let answer = self.elect(cluster, self.asked(cluster).await?).await?;
        Ok(outcome(&answer).0.to_json())
    }
}

/// Lists the partitions one by one, because the request cannot name all partitions of a topic.
async fn named(cluster: &Cluster, partitions: &[TopicPartitions]) -> Result<Vec<Asked>, AskError> {
    let mut asked = Vec::with_capacity(partitions.len());
    for named in partitions {
        let indexes = match &named.partitions {
            Some(indexes) => indexes.clone(),
            None => {
                let topic = cluster.topic(&named.topic).await?;
                topic.partitions.iter().map(|partition| partition.index).collect()
            }
        };
        asked.push(
            Asked::default()
                .with_topic(TopicName(text(&named.topic)))
                .with_partitions(indexes),
        );
    }
    Ok(asked)
}

/// A row per partition, and the number of failures. It is no failure if a partition already has the right
/// leader.
fn outcome(answer: &ElectLeadersResponse) -> (Table, usize) {
    let mut table = Table::new(["TOPIC", "PARTITION", "OUTCOME", "REASON"]);
    let mut failed = 0;
    for topic in &answer.replica_election_results {
        for partition in &topic.partition_result {
            let code = ErrorCode::from_code(partition.error_code);
            let outcome = match code {
                ErrorCode::None => "elected",
                ErrorCode::ElectionNotNeeded => "not needed",
                code => code.name(),
            };
            let is_failure = !matches!(code, ErrorCode::None | ErrorCode::ElectionNotNeeded);
            failed += usize::from(is_failure);
            let reason = partition.error_message.as_ref().filter(|_| is_failure);
            table.row([
                json!(&*topic.topic.0),
                json!(partition.partition_id),
                json!(outcome),
                reason.map_or(Value::Null, |reason| json!(&**reason)),
            ]);
        }
    }
    (table, failed)
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};

    use super::*;

    #[test]
    fn a_correct_leader_is_no_failure() {
        // Otherwise a nightly script that balances leaders would fail whenever there is nothing to do.
        let partition = |index, code| {
            PartitionResult::default()
                .with_partition_id(index)
                .with_error_code(code)
        };
        let topic = ReplicaElectionResult::default()
            .with_topic(TopicName(text("t")))
            .with_partition_result(vec![partition(0, 0), partition(1, 84), partition(2, 80)]);
        let (table, failed) =
            outcome(&ElectLeadersResponse::default().with_replica_election_results(vec![topic]));
        assert_eq!((table.len(), failed), (3, 1));
        assert_eq!(
            table.to_json()[2]["outcome"],
            json!("PREFERRED_LEADER_NOT_AVAILABLE")
        );
    }
}
