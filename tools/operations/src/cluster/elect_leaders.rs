//! `ringlog cluster elect-leaders`.

use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::elect_leaders_request::TopicPartitions as Asked;
use kafka_protocol::messages::{ElectLeadersRequest, ElectLeadersResponse, TopicName};
use serde_json::{Value, json};
use types::ErrorCode;

use crate::arguments::TopicPartitions;
use crate::{Answer, Context, Error, OPERAND, Parsed, Table, if_shown, request};

/// Kafka's codes of the election types.
const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

request! {
    #[derive(Default)]
    pub struct ElectLeaders: "cluster elect-leaders" -> Elections {
        partitions: Vec<Parsed<TopicPartitions>> => OPERAND,
        unclean: bool => "unclean",
    }
}

/// An election that has failed is a row with its reason, and no error.
pub struct Elections {
    pub table: Table,
    pub elected: usize,
    pub failed: usize,
}

impl ElectLeaders {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<Elections>, Error> {
        let asked = match self.partitions.is_empty() {
            true => None,
            false => Some(named(cluster, &self.partitions).await?),
        };
        if self.unclean {
            (cluster.confirm)("Elect leaders that may lack acknowledged records")?;
        }
        let request = ElectLeadersRequest::default()
            .with_election_type(if self.unclean { UNCLEAN } else { PREFERRED })
            .with_topic_partitions(asked)
            .with_timeout_ms(cluster.timeout().as_millis() as i32);
        let answer = retry(cluster.timeout(), async || {
            let answer = cluster.ask_controller(&request).await?;
            refused("election", answer.error_code, None)?;
            Ok(answer)
        });
        let elections = outcome(&answer.await?);
        Ok(Answer::new(elections.table.to_json(), elections))
    }
}

/// Lists the partitions one by one, because the request cannot name all partitions of a topic. One that does not exist stops all
/// elections.
async fn named(cluster: &Cluster, partitions: &[Parsed<TopicPartitions>]) -> Result<Vec<Asked>, AskError> {
    let mut asked = Vec::with_capacity(partitions.len());
    for named in partitions {
        let indexes = match &named.partitions {
            Some(indexes) => {
                // An election needs no permission on the topic.
                if let Some(topic) = if_shown(cluster.topic(&named.topic).await)? {
                    indexes
                        .iter()
                        .try_for_each(|index| topic.partition(*index).map(drop))?;
                }
                indexes.clone()
            }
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
fn outcome(answer: &ElectLeadersResponse) -> Elections {
    let mut table = Table::new(["TOPIC", "PARTITION", "OUTCOME", "REASON"]);
    let (mut elected, mut failed) = (0, 0);
    for topic in &answer.replica_election_results {
        for partition in &topic.partition_result {
            let code = ErrorCode::from_code(partition.error_code);
            let outcome = match code {
                ErrorCode::None => "elected",
                ErrorCode::ElectionNotNeeded => "not needed",
                code => code.name(),
            };
            let is_failure = !matches!(code, ErrorCode::None | ErrorCode::ElectionNotNeeded);
            elected += usize::from(code == ErrorCode::None);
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
    Elections {
        table,
        elected,
        failed,
    }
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
        let Elections {
            table,
            elected,
            failed,
        } = outcome(&ElectLeadersResponse::default().with_replica_election_results(vec![topic]));
        assert_eq!((table.len(), elected, failed), (3, 1, 1));
        assert_eq!(
            table.to_json()[2]["outcome"],
            json!("PREFERRED_LEADER_NOT_AVAILABLE")
        );
    }
}
